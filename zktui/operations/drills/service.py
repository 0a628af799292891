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
from zktui.safety.model.errors import READ_ONLY_REASON, ConfirmationMissingError, ReadOnlyError, RunStartError
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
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

    async def review_process(
        self, ensemble: Ensemble, member: str, options: StopOptions = DEFAULT_OPTIONS
    ) -> ProcessReview:
        """Check whether this member's server can be killed now. This changes nothing and never raises."""
        return await kill_process.review_process_drill(self._clients, ensemble, member, options)

    async def run_process_drill(
        self,
        review: ProcessReview,
        confirmation: str,
        on_event: DrillEventCallback,
    ) -> ProcessOutcome:
        """Check the gates again and wait for them if necessary, kill the server, and monitor it until it rejoins.

        Raises `RunStartError` if nothing was done, `ReadOnlyError`, or `ConfirmationMissingError` if `confirmation`
        does not match the review's.
        """
        self._require_allowed(confirmation, review.confirmation)
        review.safety.require_start()

        drill = ProcessDrill(
            clients=self._clients,
            review=review,
            state_dir=self._state_dir,
            holder=self._holder,
            on_event=on_event,
        )
        return await drill.run()

    async def review_storage(
        self, ensemble: Ensemble, options: StopOptions = DEFAULT_OPTIONS, *, orphan: bool = True
    ) -> StorageReview:
        """Check whether the StatefulSet can be deleted and recreated now. This changes nothing and never raises."""
        return await storage_review.review_storage_drill(self._clients, ensemble, options, orphan=orphan)

    async def run_storage_drill(
        self,
        review: StorageReview,
        confirmation: str,
        on_event: DrillEventCallback,
    ) -> StorageOutcome:
        """Delete the StatefulSet, recreate it, and verify its data.

        The recovery files are on disk before the deletion. After the deletion, a cancellation waits until the
        StatefulSet exists again. Raises `RunStartError` if nothing was deleted, `ReadOnlyError`, or
        `ConfirmationMissingError`.
        """
        self._require_allowed(confirmation, review.confirmation)
        review.safety.require_start()

        key = review.ensemble.key
        for unfinished in self.list_unfinished():
            if (unfinished.namespace, unfinished.name) == (key.namespace, key.name):
                message = f"An earlier storage drill on {key.name} is unfinished ({unfinished.folder})."
                raise RunStartError(message, f"Finish it first: {unfinished.finish_command}")

        drill = StorageDrill.from_review(self._clients, review, self._state_dir, self._holder, self._context, on_event)
        return await drill.run(review)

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
