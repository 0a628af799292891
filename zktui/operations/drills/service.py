"""The service through which front ends review and run drills. They need nothing else from this package."""

from pathlib import Path

from zktui.core.interfaces import ClusterContext
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills import kill_process, storage_review
from zktui.operations.drills.kill_process import ProcessDrill
from zktui.operations.drills.model import (
    DrillClients,
    DrillEventCallback,
    ProcessOutcome,
    ProcessReview,
    StorageOutcome,
    StorageReview,
)
from zktui.operations.drills.recreate_statefulset import StorageDrill
from zktui.operations.drills.storage_recovery import DrillRecovery, list_unfinished_drills
from zktui.safety.gates.restart_checks import require_acknowledged
from zktui.safety.model.errors import READ_ONLY_REASON, ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.util.structs import replace


class DrillService:
    """Reviews and runs drills. A method that runs a drill returns only when the drill has ended."""

    def __init__(
        self,
        clients: DrillClients,
        *,
        state_dir: Path,
        holder: str,
        read_only: bool,
        read_only_reason: str = READ_ONLY_REASON,
        context: ClusterContext,
    ) -> None:
        """Create the service. `holder` identifies the user in the Lease, and drill files go to `state_dir`/drills.

        `context` is used to build kubectl commands for this cluster.
        """
        self._clients = replace(clients, read_only=read_only)
        self._state_dir = state_dir
        self._holder = holder
        self._context = context
        self.read_only = read_only
        self.read_only_reason = read_only_reason

    async def review_process(self, ensemble: Ensemble, member: str) -> ProcessReview:
        """Check whether this member's server can be killed now. This changes nothing and never raises."""
        return await kill_process.review_process_drill(self._clients, ensemble, member)

    async def run_process_drill(
        self,
        review: ProcessReview,
        confirmation: str,
        on_event: DrillEventCallback,
        *,
        acknowledged: frozenset[str] = frozenset(),
    ) -> ProcessOutcome:
        """Check the gates again and wait for them if necessary, kill the server, and monitor it until it rejoins.

        Raises `RunStartError` if nothing was done, `ReadOnlyError`, or `ConfirmationMissingError` if `confirmation`
        does not match the review's.
        """
        self._require_allowed(confirmation, review.confirmation)
        require_acknowledged(review.findings, acknowledged)
        if not review.can_start:
            gates = review.blocked_gates
            reason = review.blockers[0] if review.blockers else gates[0].evidence
            remedy = gates[0].remedy if gates else ""
            raise RunStartError(f"Cannot start the drill. {reason}.", remedy)

        drill = ProcessDrill(
            clients=self._clients,
            review=review,
            state_dir=self._state_dir,
            holder=self._holder,
            on_event=on_event,
            acknowledged=acknowledged,
        )
        return await drill.run()

    async def review_storage(
        self, ensemble: Ensemble, *, orphan: bool = True, accept_outage: bool = False
    ) -> StorageReview:
        """Check whether the StatefulSet can be deleted and recreated now. This changes nothing and never raises."""
        return await storage_review.review_storage_drill(
            self._clients, ensemble, orphan=orphan, accept_outage=accept_outage
        )

    async def run_storage_drill(
        self,
        review: StorageReview,
        confirmation: str,
        on_event: DrillEventCallback,
        *,
        accept_outage: bool = False,
        acknowledged: frozenset[str] = frozenset(),
    ) -> StorageOutcome:
        """Delete the StatefulSet, recreate it, and verify its data.

        The recovery files are on disk before the deletion. After the deletion, a cancellation waits until the
        StatefulSet exists again. Raises `RunStartError` if nothing was deleted, `ReadOnlyError`, or
        `ConfirmationMissingError`.
        """
        self._require_allowed(confirmation, review.confirmation)
        if not review.can_start:
            raise RunStartError(f"Cannot start the drill. {review.blockers[0]}.", "Nothing was deleted.")
        require_acknowledged(review.findings, acknowledged)

        key = review.ensemble.key
        for unfinished in self.list_unfinished():
            if (unfinished.namespace, unfinished.name) == (key.namespace, key.name):
                message = f"An earlier storage drill on {key.name} is unfinished ({unfinished.folder})."
                raise RunStartError(message, f"Finish it first: {unfinished.finish_command}")

        drill = StorageDrill.from_review(self._clients, review, self._state_dir, self._holder, self._context, on_event)
        return await drill.run(review, acknowledged, accept_outage=accept_outage)

    def list_unfinished(self) -> tuple[DrillRecovery, ...]:
        """Return this cluster's interrupted storage drills from the state directory, oldest first. Never raises."""
        return list_unfinished_drills(self._state_dir, self._context)

    async def finish(self, recovery: DrillRecovery, on_event: DrillEventCallback) -> StorageOutcome:
        """Finish an interrupted drill: recreate the StatefulSet if it is missing, verify the data, and clean up.

        Raises `RunStartError` or `ReadOnlyError`.
        """
        self._require_writable()
        return await StorageDrill.from_interrupted(self._clients, recovery, self._holder, on_event).finish()

    def _require_writable(self) -> None:
        if self.read_only:
            raise ReadOnlyError(self.read_only_reason, "Nothing was changed.")

    def _require_allowed(self, confirmation: str, expected: str) -> None:
        self._require_writable()
        if confirmation != expected:
            raise ConfirmationMissingError(f"Not confirmed. Type {expected} to confirm.", "Nothing was changed.")
