"""One storage drill from its claim to its report; and the end of one that was cut off."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from pathlib import Path

from msgspec.structs import replace

from zktui.core.discovery.workloads import detect_ensemble
from zktui.core.interfaces import ClusterContext, Rejection, Reply, Success, failure_reason
from zktui.core.kube.objects import Pod
from zktui.core.kube.unstructured import Document, get_replicas, get_text
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.engine.monitor import MemberMonitor, create_monitor
from zktui.maintenance.gates.blockers import require_acknowledged
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.run import Gate, JournalEvent
from zktui.maintenance.state.journal import JOURNAL_ERROR_HINT, FileJournal, JournalError
from zktui.maintenance.state.lease import LEASE_SECONDS, OperationKind, format_holder, generate_run_id
from zktui.maintenance.state.lease_lock import LeaseLock
from zktui.operations.checks.inventory.collect import STATEFULSETS
from zktui.operations.drills import storage_recovery as written
from zktui.operations.drills.model import DrillPorts, StorageOutcome, StorageReview, Tell
from zktui.operations.drills.storage_recovery import Undo
from zktui.operations.drills.storage_review import evaluate, kubectl_for, made_by_zktui
from zktui.util.concurrency import await_despite_cancellation

STEP = 0.5
GONE = 120.0
"""Seconds for which the deletion, and the pods' grace with it, is waited for before it is applied again anyhow."""
WHOLE = 300.0
TRIES = 5
"""How often a creation is tried whose outcome nobody knows, with a look in between."""


class StorageDrill:
    """Its times are seconds since the deletion was sent, or since `finish` was begun."""

    def __init__(self, ports: DrillPorts, undo: Undo, journal: FileJournal, lease: LeaseLock, tell: Tell) -> None:
        self._ports = ports
        self._undo = undo
        self._journal = journal
        self._lease = lease
        self._tell = tell
        self._zero = ports.clock.now()
        self._zxid: int | None = None
        self._begun = False
        """It may be deleted: from here on nothing stops what brings it back."""
        self._found = StorageOutcome(undo.name, undo.folder)

    @classmethod
    def prepared(
        cls, ports: DrillPorts, reviewed: StorageReview, state: Path, holder: str, place: ClusterContext, tell: Tell
    ) -> StorageDrill:
        """A new one, with its journal. Raises CannotBegin."""
        assert reviewed.document is not None, "a review that may go has read it"
        ensemble, drill = reviewed.ensemble, generate_run_id(ports.clock.timestamp())
        undo = Undo(
            state / "drills" / f"{drill}-storage",
            ensemble.namespace,
            ensemble.name,
            ensemble.key.uid,
            f"/zktui-drill-{drill}",
            f"written by zktui before its storage drill {drill}",
            ensemble.container,
            place.server,
            kubectl_for(place, ensemble.namespace),
            made_by_zktui(reviewed.document),
            written.manifest_of(reviewed.document),
        )
        mine = format_holder(holder, OperationKind.DRILL, drill)
        lease = LeaseLock(ports.cluster, ports.clock, ensemble.namespace, mine, observations=ports.seen)
        return cls(ports, undo, _journal(undo.journal), lease, tell)

    @classmethod
    def cut_off(cls, ports: DrillPorts, undo: Undo, holder: str, tell: Tell) -> StorageDrill:
        """One whose program has died. Raises CannotBegin while that lives."""
        if undo.under_way:
            raise RunStartError(f"The drill in {undo.folder} is under way on this machine.", "Wait for its end.")
        part = len(list(undo.folder.glob("*.jsonl"))) + 1
        journal = _journal(undo.folder / f"journal.{part}.jsonl")
        mine = format_holder(holder, OperationKind.DRILL, undo.folder.name.removesuffix("-storage"))
        return cls(
            ports,
            undo,
            journal,
            LeaseLock(ports.cluster, ports.clock, undo.namespace, mine, observations=ports.seen),
            tell,
        )

    async def carry_out(
        self, reviewed: StorageReview, acknowledged: frozenset[str], *, accept_outage: bool
    ) -> StorageOutcome:
        """Raises CannotBegin as long as nothing was deleted."""
        try:
            await self._lease.acquire()
            fresh = await self._again(reviewed, acknowledged, accept_outage=accept_outage)
            assert fresh.document is not None, "it may go"
            self._undo = replace(self._undo, manifest=written.manifest_of(fresh.document))
            written.write(self._undo)
            await self._leave_mark(fresh)
            # Once it is deleted it is created again, whoever loses patience meanwhile.
            swapping = asyncio.ensure_future(self._swap(fresh))
            return await await_despite_cancellation(swapping)
        except RunStartError as refused:
            self._say("refused", refused.message)
            raise
        finally:
            await self._lease.release()
            self._journal.close()

    async def finish(self) -> StorageOutcome:
        """Create it again where it is not there, look for what was written, and clear up."""
        try:
            wait = f"once the lease of the one that was cut off has run out, {LEASE_SECONDS:.0f} s at most"
            self._say("finish", f"bring the drill of {self._undo.name} to its end, {wait}")
            await self._lease.acquire()
            self._zero = self._ports.clock.now()
            if written.cleared(self._undo):
                written.over(self._undo)
            read = await self._read()
            if isinstance(read, Rejection) and read.is_not_found:
                self._begun = True
                await self._create()
            elif not isinstance(read, Success):
                raise RunStartError(f"{self._undo.name} can't be read: {failure_reason(read)}.", "Look again later.")
            elif get_text(read.value, "metadata", "uid") == self._undo.uid:
                return await self._not_deleted()
            else:
                self._say("note", f"{self._undo.name} is there again")
            return await self._look_for_data(marked=not written.cleared(self._undo))
        finally:
            await self._lease.release()
            self._journal.close()

    async def _not_deleted(self) -> StorageOutcome:
        """It was cut off before it had deleted anything: what it has written is all there is to clear up."""
        self._say("note", f"{self._undo.name} was not deleted")
        return await self._look_for_data(marked=False)

    # --- before ---------------------------------------------------------------------------------------------------

    async def _again(
        self, reviewed: StorageReview, acknowledged: frozenset[str], *, accept_outage: bool
    ) -> StorageReview:
        """Wait until every gate is open, and return the review of that moment. Raises CannotBegin."""
        monitor, fresh = create_monitor(self._ports, reviewed.ensemble), reviewed

        async def read_gates() -> Sequence[Gate]:
            nonlocal fresh
            fresh = await evaluate(
                self._ports, monitor, self._lease, orphan=reviewed.orphan, accept_outage=accept_outage
            )
            if not fresh.go:
                raise RunStartError(f"Not now: {fresh.refusals[0]}.", "Nothing was deleted.")
            require_acknowledged(fresh.findings, acknowledged)
            return [gate for gate in fresh.gates if not gate.is_open][:1]  # The members' gates repeat each other.

        await monitor.wait_for_gates(self._lease, read_gates, lambda text: self._say("wait", text))
        return fresh

    async def _leave_mark(self, fresh: StorageReview) -> None:
        undo = self._undo
        self._say("mark", f"create {undo.path} through {fresh.pods[0].name}")
        made = await self._ports.rounds.create(fresh.ensemble, fresh.pods[0], undo.path, undo.data.encode())
        if not isinstance(made, Success):
            await self._remove_mark(fresh.ensemble, fresh.pods)
            written.over(undo)
            raise RunStartError(
                f"Nothing can be written to be found again: {failure_reason(made)}.", "Nothing was deleted."
            )
        self._zxid = int(made.value.zxid)
        self._say("mark", f"it was acknowledged with zxid {made.value.zxid}")

    # --- deleted, and created again -------------------------------------------------------------------------------

    async def _swap(self, fresh: StorageReview) -> StorageOutcome:
        undo = self._undo
        how = "its pods stay" if fresh.orphan else "its pods go with it"
        self._say("delete", f"delete StatefulSet {undo.name} ({how}); the way back: {undo.folder / written.BY_HAND}")
        self._begun = True
        self._zero = self._ports.clock.now()
        reply = await self._ports.objects.delete(
            STATEFULSETS, undo.namespace, undo.name, uid=undo.uid, orphan=fresh.orphan
        )
        if isinstance(reply, Rejection) and not reply.is_not_found:
            await self._remove_mark(fresh.ensemble, fresh.pods)
            written.over(undo)
            raise RunStartError(f"It was not deleted: {reply.message}.", "Nothing was changed.")
        if not await self._is_gone(fresh.ensemble, () if fresh.orphan else fresh.pods):
            self._say("note", f"it, or a pod of it, is still there after {GONE:.0f} s")
        await self._create()
        return await self._look_for_data(expected=fresh.pods if fresh.orphan else ())

    async def _is_gone(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> bool:
        """It and, where they go with it, its pods."""
        while self._since() < GONE:
            await self._keep()
            read = await self._read()
            if isinstance(read, Rejection) and read.is_not_found:
                selector = str(ensemble.statefulset.selector or "")
                listed = await self._ports.cluster.list_pods(self._undo.namespace, selector)
                uids = {p.uid for p in listed.value} if isinstance(listed, Success) else None
                if uids is not None and not any(p.uid in uids for p in pods):
                    self._found = replace(self._found, gone=self._since())
                    self._say(
                        "gone", f"{self._undo.name} is gone{' with its pods' if pods else ''}", seconds=self._found.gone
                    )
                    return True
            await self._ports.clock.sleep(STEP)
        return False

    async def _create(self) -> None:
        """As it was. A creation whose outcome is not known is looked at before it is sent again."""
        undo = self._undo
        for _ in range(TRIES):
            self._say("create", f"create StatefulSet {undo.name} again, as it was")
            reply = await self._send(undo.manifest)
            if isinstance(reply, Success) or (isinstance(reply, Rejection) and reply.reason == "AlreadyExists"):
                break
            self._say("reply", f"it was not created: {failure_reason(reply)}")
            await self._ports.clock.sleep(STEP * 4)
            if isinstance(await self._read(), Success):
                break
        else:
            self._found = replace(self._found, why=f"{undo.name} could not be created again: see {undo.folder}")
            return
        self._found = replace(self._found, applied=self._since())
        self._say("applied", f"{undo.name} is there again", seconds=self._found.applied)

    async def _send(self, manifest: Document) -> Reply[Document]:
        """By apply where its fields were zktui's own, so that they are so again; else it is created, so that what
        `kubectl apply` had noted down in it stays true."""
        if self._undo.applied:
            return await self._ports.objects.apply(STATEFULSETS, manifest)
        return await self._ports.objects.create(STATEFULSETS, manifest)

    # --- after ----------------------------------------------------------------------------------------------------

    async def _look_for_data(self, expected: tuple[Pod, ...] = (), *, marked: bool = True) -> StorageOutcome:
        """`expected` pods have to be those of before. Where it is not `marked`, there may be nothing to find."""
        if self._found.why:
            self._say("result", self._found.why, well=False)
            return self._found
        ensemble, pods = await self._until_whole()
        if ensemble is None:
            why = f"{self._undo.name} was not whole within {WHOLE:.0f} s: see {self._undo.folder}"
            self._found = replace(self._found, why=why)
            self._say("result", why, well=False)
            return self._found
        other = [p.name for p in pods if expected and p.uid not in {e.uid for e in expected}]
        if other:
            self._say("note", f"{', '.join(other)} was recreated, though its pods were to stay")
        found: list[str] = []
        missing: list[str] = []
        for pod in pods:
            why = await self._lacks(ensemble, pod) if marked else ""
            missing.extend([f"{pod.name}: {why}"] if why else [])
            found.extend([] if why else [pod.name])
            if marked:
                self._say("data", f"{pod.name} {'has not what was written: ' + why if why else 'has what was written'}")
        self._found = replace(self._found, found=tuple(found), missing=tuple(missing), looked=marked)
        if not missing and await self._remove_mark(ensemble, pods):
            written.over(self._undo)
        told = "the data is there" if marked else "nothing was left to find"
        self._say("result", told if self._found.well else "not all of it is there", well=self._found.well)
        return self._found

    async def _lacks(self, ensemble: Ensemble, pod: Pod) -> str:
        reply = await self._ports.rounds.read(ensemble, pod, self._undo.path)
        if not isinstance(reply, Success):
            return failure_reason(reply)
        if reply.value.data != self._undo.data.encode():
            return "it holds something else"
        other = self._zxid is not None and int(reply.value.zxid) != self._zxid
        return f"it was made by another transaction (zxid {reply.value.zxid})" if other else ""

    async def _until_whole(self) -> tuple[Ensemble | None, tuple[Pod, ...]]:
        """Wait until every member of the StatefulSet that exists now passes the rejoin check."""
        deadline = self._ports.clock.now() + WHOLE
        monitor: MemberMonitor | None = None
        async with AsyncExitStack() as stack:
            while self._ports.clock.now() < deadline:
                await self._keep()
                owner = await self._ports.cluster.get_statefulset(self._undo.namespace, self._undo.name)
                ensemble = detect_ensemble(owner.value) if isinstance(owner, Success) else None
                if ensemble is not None:
                    if monitor is None or monitor.ensemble.key != ensemble.key:
                        monitor = create_monitor(self._ports, ensemble)
                        await stack.enter_async_context(monitor.reporting_causes(lambda text: self._say("note", text)))
                    pods = (await monitor.poll()).get_member_pods(ensemble)
                    if len(pods) == get_replicas(self._undo.manifest) and monitor.have_all_rejoined():
                        self._found = replace(self._found, whole=self._since())
                        self._say("whole", f"all {len(pods)} members serve", seconds=self._found.whole)
                        return ensemble, tuple(sorted(pods, key=lambda pod: pod.name))
                await self._ports.clock.sleep(STEP)
        return None, ()

    async def _remove_mark(self, ensemble: Ensemble, pods: tuple[Pod, ...]) -> bool:
        for pod in pods:
            reply = await self._ports.rounds.delete(ensemble, pod, self._undo.path)
            if isinstance(reply, Success):
                self._say(written.CLEARED, f"{self._undo.path} is deleted")
                return True
        self._say("note", f"{self._undo.path} could not be deleted")
        return False

    # --- small things ---------------------------------------------------------------------------------------------

    async def _read(self) -> Reply[Document]:
        return await self._ports.objects.read(STATEFULSETS, self._undo.namespace, self._undo.name)

    async def _keep(self) -> None:
        if self._lease.lease is None:
            return
        try:
            await self._lease.renew()
        except RunStartError as lost:
            self._say("note", lost.message)  # what was begun is ended all the same

    def _since(self) -> float:
        return self._ports.clock.now() - self._zero

    def _say(self, kind: str, text: str, **data: str | float | bool | None) -> None:
        """Raises CannotBegin where it can't be kept, as long as nothing was begun."""
        event = JournalEvent(0, self._ports.clock.timestamp(), kind, text, data=dict(data))
        try:
            event = self._journal.append(event)
        except JournalError as error:
            if not self._begun:
                raise RunStartError(str(error), "Nothing was deleted.") from error
        self._tell(event)


def _journal(path: Path) -> FileJournal:
    try:
        return FileJournal(path)
    except JournalError as error:
        raise RunStartError(str(error), JOURNAL_ERROR_HINT) from error
