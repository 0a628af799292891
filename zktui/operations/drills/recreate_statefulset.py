"""Runs a storage drill, which deletes and recreates a StatefulSet, and finishes an interrupted one."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import ClusterContext, Rejection, Reply, Success, failure_reason
from zktui.core.kube.api_resources import STATEFULSETS
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Unstructured, get_replicas, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.operations.drills import storage_recovery
from zktui.operations.drills.model import DrillClients, DrillEventCallback, StorageOutcome, StorageReview
from zktui.operations.drills.storage_recovery import DrillRecovery
from zktui.operations.drills.storage_review import (
    build_kubectl_prefix,
    is_applied_by_zktui,
    review_storage_again,
)
from zktui.safety.gates.member_health import describe_difference
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.journal.file import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.safety.lease.holder import LEASE_SECONDS, OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.review import Review
from zktui.safety.monitor.member_monitor import MemberMonitor, create_monitor
from zktui.safety.review.last_check import wait_until_clear
from zktui.util.concurrency import await_despite_cancellation
from zktui.util.structs import replace
from zktui.util.text import format_duration

POLL_INTERVAL = 0.5
DELETION_TIMEOUT = 120.0
"""The seconds to wait for the deletion, including the pods' grace period, before recreating the set regardless."""
RECOVERY_TIMEOUT = 300.0
MAX_CREATE_ATTEMPTS = 5
"""How often the creation is attempted. The StatefulSet is read between attempts, in case one took effect."""


class StorageDrill:
    """One storage drill. Its times are seconds since the deletion was sent, or since `finish` started."""

    def __init__(
        self,
        clients: DrillClients,
        recovery: DrillRecovery,
        journal: FileJournal,
        lease: LeaseLock,
        on_event: DrillEventCallback,
    ) -> None:
        self._clients = clients
        self._recovery = recovery
        self._journal = journal
        self._lease = lease
        self._on_event = on_event
        self._started_at = clients.clock.now()
        self._zxid: int | None = None
        self._committed = False
        """Whether the StatefulSet may have been deleted. From then on, nothing may stop its recreation."""
        self._compares_data = True
        self._outcome = StorageOutcome(recovery.name, recovery.folder)

    @classmethod
    def from_review(
        cls,
        clients: DrillClients,
        review: StorageReview,
        state_dir: Path,
        holder: str,
        context: ClusterContext,
        on_event: DrillEventCallback,
    ) -> StorageDrill:
        """Create a new drill with its journal. Raises `RunStartError`."""
        assert review.document is not None, "a review that can start has the StatefulSet"
        ensemble = review.ensemble
        drill_id = generate_run_id(clients.clock.timestamp())
        recovery = DrillRecovery(
            folder=state_dir / "drills" / f"{drill_id}-storage",
            namespace=ensemble.namespace,
            name=ensemble.name,
            uid=ensemble.key.uid,
            path=f"/zktui-drill-{drill_id}",
            data=f"written by zktui before its storage drill {drill_id}",
            container=ensemble.container,
            server=context.server,
            kubectl=build_kubectl_prefix(context, ensemble.namespace),
            applied=is_applied_by_zktui(review.document),
            manifest=storage_recovery.to_manifest(review.document),
        )
        identity = format_holder(holder, OperationKind.DRILL, drill_id)
        lease = LeaseLock(
            clients.cluster, clients.clock, ensemble.namespace, identity, observations=clients.lease_observations
        )
        return cls(clients, recovery, _open_journal(recovery.journal), lease, on_event)

    @classmethod
    def from_interrupted(
        cls, clients: DrillClients, recovery: DrillRecovery, holder: str, on_event: DrillEventCallback
    ) -> StorageDrill:
        """Load a drill whose process has died. Raises `RunStartError` if that process is still running."""
        if recovery.is_running:
            raise RunStartError(
                f"The drill in {recovery.folder} is still running on this machine.", "Wait for it to end."
            )

        part = len(list(recovery.folder.glob("*.jsonl"))) + 1
        journal = _open_journal(recovery.folder / f"journal.{part}.jsonl")
        identity = format_holder(holder, OperationKind.DRILL, recovery.folder.name.removesuffix("-storage"))
        lease = LeaseLock(
            clients.cluster, clients.clock, recovery.namespace, identity, observations=clients.lease_observations
        )
        return cls(clients, recovery, journal, lease, on_event)

    async def run(self, review: StorageReview) -> StorageOutcome:
        """Run the drill. Raises `RunStartError` only if nothing was deleted."""
        self._compares_data = review.safety.options.compares_data
        try:
            await self._lease.acquire()
            latest = await self._wait_for_gates(review)
            assert latest.document is not None, "a review that can start has the StatefulSet"
            self._recovery = replace(self._recovery, manifest=storage_recovery.to_manifest(latest.document))
            await asyncio.to_thread(storage_recovery.write_recovery_files, self._recovery)
            await self._create_test_znode(latest)

            # Once the StatefulSet is deleted it must be recreated, even if the caller cancels.
            task = asyncio.ensure_future(self._delete_and_recreate(latest))
            return await await_despite_cancellation(task)
        except RunStartError as error:
            self._emit(JournalKind.REFUSED, error.message)
            raise
        finally:
            await self._lease.release()
            self._journal.close()

    async def finish(self) -> StorageOutcome:
        """Recreate the StatefulSet if it is missing, verify the test znode, and clean up."""
        try:
            wait = f"waiting up to {format_duration(LEASE_SECONDS)} for its Lease to expire"
            self._emit(JournalKind.FINISH, f"Finishing the drill on {self._recovery.name} ({wait})")
            await self._lease.acquire()
            self._started_at = self._clients.clock.now()
            if storage_recovery.is_cleared(self._recovery):
                storage_recovery.mark_finished(self._recovery)

            reply = await self._read_statefulset()
            if isinstance(reply, Rejection) and reply.is_not_found:
                self._committed = True
                await self._recreate()
            elif not isinstance(reply, Success):
                message = f"Cannot read StatefulSet {self._recovery.name}: {failure_reason(reply)}."
                raise RunStartError(message, "Nothing was changed. Try again later.")
            elif get_text(reply.value, "metadata", "uid") == self._recovery.uid:
                return await self._finish_without_deletion()
            else:
                self._emit(JournalKind.NOTE, f"StatefulSet {self._recovery.name} was already recreated")
            return await self._verify_data(has_test_znode=not storage_recovery.is_cleared(self._recovery))
        finally:
            await self._lease.release()
            self._journal.close()

    async def _finish_without_deletion(self) -> StorageOutcome:
        """Finish a drill that was interrupted before the deletion, so that only its test znode needs cleaning up."""
        self._emit(JournalKind.NOTE, f"StatefulSet {self._recovery.name} was not deleted")
        return await self._verify_data(has_test_znode=False)

    # --- preparation ---

    async def _wait_for_gates(self, review: StorageReview) -> StorageReview:
        """Wait until every gate is open, and return the review from that moment. Raises `RunStartError`."""
        monitor = create_monitor(self._clients, review.ensemble)
        monitor.compares_data = self._compares_data and not review.orphan
        latest = review

        async def read_review() -> Review:
            nonlocal latest
            latest = await review_storage_again(self._clients, monitor, self._lease, review)
            return latest.safety

        on_wait = partial(self._emit, JournalKind.WAIT)
        await wait_until_clear(monitor, self._clients.clock, [self._lease], read_review, on_wait)
        return latest

    async def _create_test_znode(self, review: StorageReview) -> None:
        recovery = self._recovery
        self._emit(JournalKind.TEST_ZNODE, f"Creating test znode {recovery.path} on {review.pods[0].name}")
        reply = await self._clients.write_checker.create(
            review.ensemble, review.pods[0], recovery.path, recovery.data.encode()
        )
        if not isinstance(reply, Success):
            await self._delete_test_znode(review.ensemble, review.pods)
            storage_recovery.mark_finished(recovery)
            message = f"Cannot create the test znode: {failure_reason(reply)}."
            raise RunStartError(message, "Nothing was deleted.")

        self._zxid = int(reply.value.zxid)
        self._emit(JournalKind.TEST_ZNODE, f"Test znode created (zxid {reply.value.zxid})")

    # --- deletion and recreation ---

    async def _delete_and_recreate(self, review: StorageReview) -> StorageOutcome:
        recovery = self._recovery
        cascade_note = "keeping its pods" if review.orphan else "with its pods"
        instructions = recovery.folder / storage_recovery.INSTRUCTIONS_FILE
        text = f"Deleting StatefulSet {recovery.name} ({cascade_note}). Recovery steps: {instructions}"
        self._emit(JournalKind.DELETE, text)

        self._committed = True
        self._started_at = self._clients.clock.now()
        reply = await self._clients.objects.delete(
            STATEFULSETS, recovery.namespace, recovery.name, uid=recovery.uid, orphan=review.orphan
        )
        if isinstance(reply, Rejection) and not reply.is_not_found:
            await self._delete_test_znode(review.ensemble, review.pods)
            storage_recovery.mark_finished(recovery)
            raise RunStartError(f"Cannot delete StatefulSet {recovery.name}: {reply.message}.", "Nothing was changed.")

        deleted_pods = () if review.orphan else review.pods
        if not await self._wait_for_deletion(review.ensemble, deleted_pods):
            self._emit(
                JournalKind.NOTE,
                f"The StatefulSet or one of its pods still exists after {format_duration(DELETION_TIMEOUT)}",
            )
        await self._recreate()
        return await self._verify_data(expected_pods=review.pods if review.orphan else ())

    async def _wait_for_deletion(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> bool:
        """Return whether the StatefulSet and the given pods were deleted within `DELETION_TIMEOUT`."""
        while self._get_elapsed() < DELETION_TIMEOUT:
            await self._renew_lease()
            if await self._is_deleted(ensemble, pods):
                self._outcome = replace(self._outcome, deleted=self._get_elapsed())
                message = f"StatefulSet {self._recovery.name} deleted"
                if pods:
                    message += " with its pods"
                self._emit(JournalKind.DELETED, message, seconds=self._outcome.deleted)
                return True
            await self._clients.clock.sleep(POLL_INTERVAL)
        return False

    async def _is_deleted(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> bool:
        """Return whether the StatefulSet and the given pods are known to be gone."""
        reply = await self._read_statefulset()
        if not (isinstance(reply, Rejection) and reply.is_not_found):
            return False

        selector = str(ensemble.statefulset.selector or "")
        pods_reply = await self._clients.cluster.list_pods(self._recovery.namespace, selector)
        if not isinstance(pods_reply, Success):
            return False
        existing_uids = {pod.uid for pod in pods_reply.value}
        return not any(pod.uid in existing_uids for pod in pods)

    async def _recreate(self) -> None:
        """Recreate the StatefulSet from its manifest. After a failed attempt, read it before trying again."""
        recovery = self._recovery
        for _ in range(MAX_CREATE_ATTEMPTS):
            self._emit(JournalKind.CREATE, f"Recreating StatefulSet {recovery.name}")
            reply = await self._send_manifest(recovery.manifest)
            if isinstance(reply, Success) or (isinstance(reply, Rejection) and reply.reason == "AlreadyExists"):
                break
            self._emit(JournalKind.REPLY, f"Create request failed: {failure_reason(reply)}")
            await self._clients.clock.sleep(POLL_INTERVAL * 4)
            if isinstance(await self._read_statefulset(), Success):
                break
        else:
            error = f"StatefulSet {recovery.name} could not be recreated. See {recovery.folder}"
            self._outcome = replace(self._outcome, error=error)
            return

        self._outcome = replace(self._outcome, recreated=self._get_elapsed())
        self._emit(JournalKind.RECREATED, f"StatefulSet {recovery.name} recreated", seconds=self._outcome.recreated)

    async def _send_manifest(self, manifest: Unstructured) -> Reply[Unstructured]:
        """Send the manifest by server-side apply if zktui managed the fields, so that it manages them again.

        Otherwise create the object, so that the annotation from `kubectl apply` stays accurate.
        """
        if self._recovery.applied:
            return await self._clients.objects.apply(STATEFULSETS, manifest)
        return await self._clients.objects.create(STATEFULSETS, manifest)

    # --- verification ---

    async def _verify_data(self, expected_pods: tuple[Pod, ...] = (), *, has_test_znode: bool = True) -> StorageOutcome:
        """Wait for the members, check the test znode through each, and clean up.

        `expected_pods` should not have been recreated. Without `has_test_znode`, the znode may be absent and is not
        checked.
        """
        if self._outcome.error:
            self._emit(JournalKind.RESULT, self._outcome.error, well=False)
            return self._outcome

        ensemble, pods = await self._wait_for_recovery()
        if ensemble is None:
            timeout = format_duration(RECOVERY_TIMEOUT)
            reason = f"{self._recovery.name} did not recover within {timeout}. See {self._recovery.folder}"
            self._outcome = replace(self._outcome, error=reason)
            self._emit(JournalKind.RESULT, reason, well=False)
            return self._outcome

        expected_uids = {pod.uid for pod in expected_pods}
        recreated = [pod.name for pod in pods if pod.uid not in expected_uids]
        if expected_pods and recreated:
            self._emit(JournalKind.NOTE, f"Pods recreated unexpectedly: {', '.join(recreated)}")

        if has_test_znode:
            await self._verify_test_znode(ensemble, pods)
        else:
            self._outcome = replace(self._outcome, verified=tuple(pod.name for pod in pods), data_checked=False)

        if not self._outcome.missing and await self._delete_test_znode(ensemble, pods):
            storage_recovery.mark_finished(self._recovery)

        if not self._outcome.succeeded:
            message = "Data not verified on all members"
        elif has_test_znode:
            message = "Data verified on all members"
        else:
            message = "No test znode left to verify"
        self._emit(JournalKind.RESULT, message, well=self._outcome.succeeded)
        return self._outcome

    async def _verify_test_znode(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> None:
        """Read the test znode through each member, and record the results in the outcome."""
        verified: list[str] = []
        missing: list[str] = []
        for pod in pods:
            if error := await self._find_data_error(ensemble, pod):
                missing.append(f"{pod.name}: {error}")
                self._emit(JournalKind.DATA, f"Test znode on {pod.name}: {error}")
            else:
                verified.append(pod.name)
                self._emit(JournalKind.DATA, f"Test znode on {pod.name}: verified")
        self._outcome = replace(self._outcome, verified=tuple(verified), missing=tuple(missing), data_checked=True)

    async def _find_data_error(self, ensemble: Ensemble, pod: Pod) -> str:
        reply = await self._clients.write_checker.read(ensemble, pod, self._recovery.path)
        if not isinstance(reply, Success):
            return failure_reason(reply)
        if reply.value.data != self._recovery.data.encode():
            return "data differs"
        zxid_differs = self._zxid is not None and int(reply.value.zxid) != self._zxid
        return f"created by a different transaction (zxid {reply.value.zxid})" if zxid_differs else ""

    async def _wait_for_recovery(self) -> tuple[Ensemble | None, tuple[Pod, ...]]:
        """Wait until every member of the StatefulSet that exists now passes the rejoin check."""
        deadline = self._clients.clock.now() + RECOVERY_TIMEOUT
        monitor: MemberMonitor | None = None
        async with AsyncExitStack() as stack:
            while self._clients.clock.now() < deadline:
                await self._renew_lease()
                owner = await self._clients.cluster.get_statefulset(self._recovery.namespace, self._recovery.name)
                ensemble = detect_ensemble(owner.value) if isinstance(owner, Success) else None
                if ensemble is None:
                    await self._clients.clock.sleep(POLL_INTERVAL)
                    continue

                if monitor is None or monitor.ensemble.key != ensemble.key:
                    monitor = create_monitor(self._clients, ensemble)
                    monitor.compares_data = self._compares_data
                    await stack.enter_async_context(monitor.reporting_causes(partial(self._emit, JournalKind.NOTE)))

                snapshot = await monitor.poll()
                pods = snapshot.get_member_pods(ensemble)
                if (comparison := monitor.difference) is not None:
                    self._outcome = replace(self._outcome, error=describe_difference(ensemble, comparison))
                    monitor.compares_data = False  # The drill has failed, but must still delete its test znode.
                if len(pods) == get_replicas(self._recovery.manifest) and monitor.have_all_rejoined():
                    self._outcome = replace(self._outcome, recovered=self._get_elapsed())
                    message = f"{len(pods)}/{len(pods)} members up"
                    self._emit(JournalKind.ALL_UP, message, seconds=self._outcome.recovered)
                    return ensemble, tuple(sorted(pods, key=lambda pod: pod.name))
                await self._clients.clock.sleep(POLL_INTERVAL)
        return None, ()

    async def _delete_test_znode(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> bool:
        for pod in pods:
            reply = await self._clients.write_checker.delete(ensemble, pod, self._recovery.path)
            if isinstance(reply, Success):
                self._emit(JournalKind.CLEARED, f"Test znode {self._recovery.path} deleted")
                return True
        self._emit(JournalKind.NOTE, f"Cannot delete test znode {self._recovery.path}")
        return False

    # --- helpers ---

    async def _read_statefulset(self) -> Reply[Unstructured]:
        return await self._clients.objects.read(STATEFULSETS, self._recovery.namespace, self._recovery.name)

    async def _renew_lease(self) -> None:
        if self._lease.lease is None:
            return
        try:
            await self._lease.renew()
        except RunStartError as error:
            self._emit(JournalKind.NOTE, error.message)  # a started drill is finished regardless

    def _get_elapsed(self) -> float:
        return self._clients.clock.now() - self._started_at

    def _emit(self, kind: JournalKind, text: str, **data: str | float | bool | None) -> None:
        """Journal an event and pass it to the callback.

        A journal error raises `RunStartError` only before the deletion.
        """
        event = JournalEvent(seq=0, timestamp=self._clients.clock.timestamp(), kind=kind, text=text, data=dict(data))
        try:
            event = self._journal.append(event)
        except JournalError as error:
            if not self._committed:
                raise RunStartError(str(error), "Nothing was deleted.") from error
        self._on_event(event)


def _open_journal(path: Path) -> FileJournal:
    try:
        return FileJournal(path)
    except JournalError as error:
        raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error
