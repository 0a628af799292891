"""A rolling update that never stops a member while the ensemble needs it.

The StatefulSet controller asks no budget when it replaces pods, and under Parallel it deletes every old pod that is
not Ready at once (seen on Kubernetes 1.37). So the update is held by its partition from the start, and let go by one
ordinal at a time, each only while the shared quorum, settled and alone gates are open (`maintenance.gates`).
Under OnDelete the members are evicted here, one after another, the leader last. All the while the lease is held, by
which nobody else moves members.
"""

from __future__ import annotations

import enum
from collections.abc import Callable
from dataclasses import dataclass

from msgspec import Struct

from zktui.core import command_hints
from zktui.core.interfaces import ApiResource, NoResponse, Rejection, Success, failure_reason
from zktui.core.kube.availability import describe_not_yet_available, find_pods_not_yet_available
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.unstructured import Document, get_replicas, get_text
from zktui.core.zookeeper.data_watermark import DataCheck, Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.types import Ensemble, Member, parse_ordinal
from zktui.maintenance.engine.monitor import create_monitor
from zktui.maintenance.gates.blockers import check_restarts, require_acknowledged
from zktui.maintenance.gates.data_loss import format_data_loss_code, is_only_copy
from zktui.maintenance.gates.evaluate import MovedMember
from zktui.maintenance.model.errors import LeaseDeniedError, RunStartError, UnacknowledgedFindingError
from zktui.maintenance.model.run import Gate, GateName, GateStatus, Options, PodStep
from zktui.maintenance.state.lease import OperationKind, format_holder, generate_run_id
from zktui.maintenance.state.lease_lock import LeaseLock
from zktui.operations.rollout.member_order import (
    describe_order,
    find_member_to_repair,
    gone,
    order,
    seen_by_controller,
    targets,
)
from zktui.operations.rollout.partition import carried_out, holding, merged, original_partition, partitioned, released
from zktui.operations.rollout.preconditions import NO_WAIVERS, Code, Waivers
from zktui.operations.rollout.progress import Progress
from zktui.operations.rollout.snapshot import Ports, Snapshot, take_snapshot
from zktui.util.text import format_count, join_names

STATEFULSETS = ApiResource("/apis/apps/v1", "statefulsets")
LOOK_EVERY = 1.0
MEMBER_TIMEOUT = 300.0
"""Seconds for one member to be gone and back, and for the ensemble to become fit for the next."""


class Status(enum.StrEnum):
    DONE = "done"
    STOPPED = "stopped"
    """On request; what was not replaced yet is held."""
    BLOCKED = "blocked"
    """A gate stayed closed, or a member did not come back; what was not replaced yet is held."""
    FAILED = "failed"


class Told(Struct, frozen=True):
    """One line of what goes on. `member` empty: about the whole."""

    wall: float
    text: str
    member: str = ""


class End(Struct, frozen=True):
    """How it ended; figures are of the readings, about one each second."""

    status: Status
    message: str
    seconds: float
    replaced: tuple[str, ...] = ()
    left: tuple[str, ...] = ()
    """Members that still run the old template."""
    elections: int = 0
    lowest: int | None = None
    """The fewest voters that were known to serve at any reading; None when none was complete."""
    forbidden: bool = False
    unreached: bool = False
    """It was that low only while running members could not be asked: more may have served."""
    rollback: bool = False
    """The update went back to an earlier template, so an undo would restore the rejected one."""

    @property
    def figures(self) -> str:
        """`46 s, 2 elections, 2 voters serving at worst`."""
        worst = "" if self.lowest is None else f", {format_count(self.lowest, 'voter')} serving at worst"
        if self.lowest is not None and self.unreached:
            worst = f", {format_count(self.lowest, 'voter')} known to serve at worst (not all could be reached)"
        return f"{self.seconds:.0f} s, {format_count(self.elections, 'election')}{worst}"


class _Ended(Exception):
    def __init__(self, status: Status, message: str, *, forbidden: bool = False) -> None:
        super().__init__(message)
        self.status = status
        self.forbidden = forbidden


@dataclass
class _Attempt:
    """The state of replacing one member, until its pod is deleted."""

    pod: PodKey | None = None
    """The pod that was released or evicted."""
    place: int | None = None
    """The partition that releases this pod, once it has been set."""
    may_evict: bool = True
    watermark: Watermark | None = None
    """How much data the member held last, if no other voter holds a copy."""
    status: str = ""
    """What the attempt is waiting for."""
    topic: str = ""


class Rolling:
    """One rolling update. `run` once."""

    def __init__(
        self,
        ensemble: Ensemble,
        ports: Ports,
        tell: Callable[[Told], None],
        *,
        timeout: float = MEMBER_TIMEOUT,
        dwell: float | None = None,
        lease: LeaseLock | None = None,
        stopped: Callable[[], bool] = lambda: False,
        waivers: Waivers = NO_WAIVERS,
        rollback: bool = False,
    ) -> None:
        """`timeout` seconds for each member; `dwell` seconds for which it has to serve before the next one goes.

        `lease` where it is held already. Once `stopped`, it ends after what is in flight. `rollback` says that the
        update goes back to an earlier template.
        """
        self._ensemble = ensemble
        self._ports = ports
        self._tell = tell
        self._timeout = timeout
        self._chosen_dwell = dwell
        self._waivers = waivers
        self._rollback = rollback
        self._monitor = create_monitor(ports, ensemble)
        self._stopped = stopped
        self._lease = lease or hold_of(ports, ensemble, self._say)
        self._sure = False
        """The lease was renewed for the last reading: a change may follow it."""
        self._held: int | None = None
        self._document: Document = {}
        """The StatefulSet as the server told it last: in the answer to a patch, too."""
        self._progress = Progress(self._say)
        self._replaced: list[str] = []
        self._moved: set[str] = set()
        """Names of the pods that were deleted, including those that a repair recreated at an older revision."""
        self._evicted: set[str] = set()
        """UIDs of the pods for which an eviction was sent."""
        self._lowest = 0
        """The lowest ordinal to replace. The StatefulSet's own partition keeps those below it."""

    @property
    def _dwell(self) -> float:
        return self._monitor.ensemble.stabilization_period if self._chosen_dwell is None else self._chosen_dwell

    async def run(self, change: Document | None) -> End:
        """Send `change` (a strategic merge patch of the StatefulSet; None: the update that is open) and roll it out.

        The gates before it are the caller's (`reading.obstacles`). Never raises.
        """
        begun = self._ports.clock.now()
        try:
            message = await self._alone(change or {})
            status, forbidden = Status.DONE, False
        except _Ended as ended:
            message, status, forbidden = str(ended), ended.status, ended.forbidden
            if status is Status.BLOCKED:
                message = self._monitor.add_causes(message)
        last = self._progress.latest
        left = tuple(m.pod.name for m in last.members if last.old(m)) if last is not None else ()
        seconds = self._ports.clock.now() - begun
        lowest, unreached = self._progress.lowest or (None, False)
        return End(
            status,
            message,
            seconds,
            tuple(self._replaced),
            left,
            self._progress.elections,
            lowest,
            forbidden,
            unreached,
            self._rollback,
        )

    async def _alone(self, change: Document) -> str:
        """With the lease, from before the first change until after the last."""
        try:
            await self._lease.acquire()
        except RunStartError as busy:
            denied = isinstance(busy, LeaseDeniedError)
            raise _Ended(Status.BLOCKED, f"{busy.message} Nothing was changed", forbidden=denied) from busy
        try:
            if self._stopped():
                raise _Ended(Status.STOPPED, "stopped on request: nothing was changed")
            async with self._monitor.reporting_causes(self._say):
                return await self._run(change)
        finally:
            await self._lease.release()

    async def _run(self, change: Document) -> str:
        ensemble, ports = self._ensemble, self._ports
        found = await ports.objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
        if not isinstance(found, Success):
            raise _Ended(
                Status.FAILED,
                f"StatefulSet {ensemble.name} could not be read: {failure_reason(found)}. It is as it was",
            )
        self._document = found.value
        by_hand = get_text(found.value, "spec", "updateStrategy", "type") == "OnDelete"
        kept = original_partition(found.value)
        if by_hand:
            if change:
                await self._patch(change)
        else:
            await self._patch(merged(change, holding(found.value)))
            self._held = get_replicas(found.value)
        reading = await self._until("the controller to see the change", _is_current)
        self._lowest = reading.statefulset.first_ordinal + (0 if by_hand else kept)
        if outdated := targets(reading, self._lowest):
            self._say(describe_order(reading, outdated, rollback=self._rollback))
        while await self._replace_next():
            pass
        if not by_hand:
            await self._patch(released(self._document))
        names = format_count(len(self._replaced), "member was replaced", "members were replaced")
        return f"{names}." if self._replaced else "No member had to be replaced."

    async def _replace_next(self) -> bool:
        """Replace the next outdated member, and wait until it is back. Return False when none is left.

        Until a pod is really deleted, the choice and the gates are evaluated again at each poll. When a gate closes,
        the update is held again.
        """
        started, attempt = self._ports.clock.now(), _Attempt()
        while True:
            reading = await self._look()
            if attempt.pod is not None and gone(reading, attempt.pod.name, attempt.pod.uid):
                await self._release_again(reading, attempt)
                self._moved.add(attempt.pod.name)
                await self._wait_until_back(attempt.pod, attempt.watermark)
                return True
            if _is_current(reading) and not targets(reading, self._lowest):
                return False
            timeout = self._timeout + self._dwell + reading.statefulset.min_ready_seconds
            if self._stopped() or self._ports.clock.now() - started > timeout:
                await self._hold_again(attempt)
                if self._stopped():
                    raise _Ended(Status.STOPPED, "stopped on request")
                raise _Ended(Status.BLOCKED, f"gave up after {timeout:.0f} s: {attempt.status}")
            if attempt.pod is None or attempt.pod.uid not in self._evicted:
                await self._advance(reading, attempt)
            await self._ports.clock.sleep(LOOK_EVERY)

    async def _hold_again(self, attempt: _Attempt) -> None:
        """Take back the release of a pod that still runs, so that the controller cannot delete it later, ungated."""
        if attempt.place is not None and attempt.place == self._held:
            await self._hold_at(attempt.place + 1)

    async def _release_again(self, reading: Snapshot, attempt: _Attempt) -> None:
        """Lower the partition again if the controller deleted the pod just before the update was held.

        Otherwise the pod would be recreated with the old template, and restarted twice.
        """
        if attempt.pod is None or attempt.place is None or attempt.place == self._held:
            return
        member = reading.member(attempt.pod.name)
        if member is None or member.pod.is_terminating or not reading.old(member):
            await self._hold_at(attempt.place)

    async def _advance(self, reading: Snapshot, attempt: _Attempt) -> None:
        """Act on one poll: release or evict the next member if its gates are open, and hold the update if not."""
        member = self._choose(reading)
        gate = self._find_closed_gate(reading, member) if member is not None else None
        if member is None or member.pod.key != attempt.pod or gate is not None:
            await self._hold_again(attempt)
        if member is not None and gate is not None:
            remedy = f"; it needs: {gate.remedy}" if gate.remedy else ""
            message = f"{member.pod.name} waits for the {gate.name} gate: {gate.evidence}{remedy}"
            self._report(attempt, message, member.pod.name, topic=f"{member.pod.name} {gate.name} {gate.status}")
        elif member is not None and _is_current(reading):
            await self._move(reading, member, attempt)
        else:
            attempt.status = reading.why or "the controller has not seen the change"

    async def _move(self, reading: Snapshot, member: Member, attempt: _Attempt) -> None:
        """Have a member that has just passed the gates deleted."""
        pod, sts = member.pod, reading.statefulset
        on_delete = self._held is None
        repair = not on_delete and member is not targets(reading, self._lowest)[0]
        if attempt.pod != pod.key:
            attempt.pod, attempt.place, attempt.may_evict, attempt.watermark = pod.key, None, True, None
            how = f"is down, so it is recreated first, at {sts.current_revision}" if repair else "is being replaced"
            self._say(f"{pod.name} {how}.", pod.name)
        if is_only_copy(reading.facts, reading.ensemble, pod):
            attempt.watermark = take_watermark(member.report, attempt.watermark)
        if attempt.may_evict:
            attempt.status = f"{pod.name} was not deleted"
        if not (on_delete or repair or attempt.place == self._held):
            attempt.place = parse_ordinal(pod.name) - sts.first_ordinal
            await self._hold_at(attempt.place)
            return
        # Under OrderedReady the controller waits for an unready pod, even for the one that it has to replace.
        stuck = sts.pod_management == "OrderedReady" and not pod.ready
        if on_delete or repair or stuck:
            if attempt.may_evict and not pod.is_terminating:
                await self._evict(pod, attempt)
        elif unready := [m.pod.name for m in reading.members if m is not member and not m.pod.ready]:
            message = f"the StatefulSet controller does not replace {pod.name} while {join_names(unready)} is not Ready"
            self._report(attempt, message, pod.name, topic=message)

    def _choose(self, reading: Snapshot) -> Member | None:
        """Return the outdated member to replace next."""
        outdated = targets(reading, self._lowest)
        if not outdated:
            return None
        if self._held is None:
            return reading.member(order(reading, outdated, by_hand=True)[0][0])
        highest, *lower = outdated
        untried = [member for member in lower if member.pod.name not in self._moved]
        return find_member_to_repair(reading, untried, rollback=self._rollback) or highest

    def _find_closed_gate(self, reading: Snapshot, member: Member) -> Gate | None:
        """Return the first gate that keeps this member from being replaced now. Raises _Ended at a data-loss stop."""
        pod, waivers = member.pod, self._waivers
        if not self._sure:
            return Gate(GateName.ALONE, GateStatus.WAITING, "the lease can't be renewed", reading.at)
        accept_outage = any(obstacle.code is Code.OUTAGE for obstacle in waivers.overridden)
        gates = self._monitor.evaluate_gates(
            pod,
            Options(accept_outage=accept_outage, spare=waivers.spare, dwell=self._dwell),
            self._lease,
            # A member that does not come up on the new template keeps that template from reaching healthy members.
            moved=self._list_updated(reading) if reading.well(member) else (),
            evicted=frozenset(self._evicted),
            accepted_disruptions=frozenset(o.text for o in waivers.overridden if o.code is Code.DISRUPTED),
        )
        if closed := next((gate for gate in gates if not gate.is_open), None):
            return closed
        # The controller would wait for such a member, and then act on a decision as old as that wait.
        if unavailable := describe_not_yet_available(reading.statefulset, [m.pod for m in reading.members], pod.uid):
            return Gate(GateName.RECOVERY, GateStatus.WAITING, unavailable, reading.at)
        try:
            require_acknowledged(check_restarts(reading.facts, reading.ensemble, (pod,)), waivers.acknowledged)
        except UnacknowledgedFindingError as stop:
            raise _Ended(Status.BLOCKED, f"{stop.message} {stop.hint}".rstrip(".")) from stop
        return None

    def _list_updated(self, reading: Snapshot) -> tuple[MovedMember, ...]:
        """Return the members that have the new template, in the form that the settled gate takes."""
        pods = [m.pod for m in reading.members if not reading.old(m)]
        steps = {True: PodStep.REJOINED, False: PodStep.SCHEDULED}
        return tuple(
            MovedMember(p.name, reading.ensemble.key.uid, steps[self._monitor.has_rejoined(p)], p.uid) for p in pods
        )

    async def _hold_at(self, place: int) -> None:
        self._held = place
        await self._patch(partitioned(place))

    async def _evict(self, pod: Pod, attempt: _Attempt) -> None:
        """Send one eviction. One whose answer is lost is not sent again, because the next polls show its outcome."""
        reply = await self._ports.cluster.evict(pod.key)
        if not isinstance(reply, Rejection) or reply.is_not_found:
            self._evicted.add(pod.uid)
            if isinstance(reply, NoResponse):
                self._report(attempt, f"whether {pod.name} was evicted is not known: {reply.error}", pod.name)
            return
        delete = command_hints.format_kubectl("delete", "pod", pod.name, namespace=pod.namespace)
        refusal = reply.message.rstrip(".") + ("" if self._held is None else f". To delete it by hand: {delete}")
        if reply.code == 429:
            self._report(attempt, f"{pod.name} may not go yet: {refusal}", pod.name)
            await self._ports.clock.sleep(max(0.0, (reply.retry_after or 0.0) - LOOK_EVERY))
        elif reply.is_forbidden and self._held is not None:  # A RollingUpdate does not require the right to evict.
            attempt.may_evict = False
            self._report(attempt, f"{pod.name} was not evicted: {refusal}", pod.name)
        else:
            raise _Ended(Status.BLOCKED, f"{pod.name} was not evicted: {refusal}", forbidden=reply.is_forbidden)

    def _report(self, attempt: _Attempt, status: str, member: str, *, topic: str = "") -> None:
        """Record what the attempt waits for, and print it unless the last line had the same `topic`."""
        if not topic or topic != attempt.topic:
            self._say(f"{status}.", member)
        attempt.status, attempt.topic = status, topic

    async def _wait_until_back(self, old: PodKey, watermark: Watermark | None) -> None:
        """Wait until the pod's successor passes the rejoin check, and the controller counts it as available."""
        name, started = old.name, self._ports.clock.now()
        while True:
            reading = await self._look()
            member = reading.member(name)
            pod = member.pod if member is not None and member.pod.uid != old.uid else None
            if member is not None and pod and watermark is not None and (returned := take_watermark(member.report)):
                self._check_data(old, compare_watermarks(watermark, returned))
                watermark = None
            unavailable = find_pods_not_yet_available(reading.statefulset, [m.pod for m in reading.members])
            if member is not None and pod and self._monitor.has_rejoined(pod, self._dwell) and pod not in unavailable:
                if not reading.old(member):
                    self._replaced.append(name)
                return
            timeout = self._timeout
            if pod is not None and self._monitor.has_rejoined(pod):
                timeout += self._dwell + reading.statefulset.min_ready_seconds
            if self._ports.clock.now() - started > timeout:
                state = reading.why or ("not recreated" if pod is None else self._monitor.describe_absence(pod))
                raise _Ended(Status.BLOCKED, f"waited {timeout:.0f} s in vain for {name} to be back: {state}")
            await self._pause()

    def _check_data(self, pod: PodKey, check: DataCheck) -> None:
        """Report what the only copy of the data has lost. Raises _Ended unless that loss was acknowledged."""
        if check.warning:
            self._say(f"Warning: {pod.name} may have lost data: {check.warning}.", pod.name)
        if check.loss and format_data_loss_code(pod) not in self._waivers.acknowledged:
            raise _Ended(Status.FAILED, f"{pod.name} has lost data: {check.loss}. Restore it from a backup")
        if check.loss:
            self._say(f"{pod.name} has lost data, as acknowledged: {check.loss}.", pod.name)

    async def _until(self, what: str, holds: Callable[[Snapshot], bool]) -> Snapshot:
        end = self._ports.clock.now() + self._timeout
        while not holds(reading := await self._look()):
            if self._ports.clock.now() > end:
                detail = f" ({reading.why})" if reading.why else ""
                raise _Ended(Status.BLOCKED, f"waited {self._timeout:.0f} s in vain for {what}{detail}")
            await self._pause()
        return reading

    async def _pause(self) -> None:
        if self._stopped():
            raise _Ended(Status.STOPPED, "stopped on request")
        await self._ports.clock.sleep(LOOK_EVERY)

    async def _look(self) -> Snapshot:
        """Renew the lease, read, and tell what has changed since the last reading."""
        try:
            self._sure = await self._lease.renew()
        except RunStartError as lost:
            raise _Ended(Status.BLOCKED, lost.message.rstrip(".")) from lost
        reading = await take_snapshot(self._monitor, self._ports.clock)
        if reading.replaced:
            raise _Ended(Status.FAILED, reading.why)
        partition = reading.statefulset.partition
        settled = reading.members and seen_by_controller(reading.statefulset)
        if self._held is not None and settled and partition != self._held:
            raise _Ended(
                Status.STOPPED, f"someone else has set the partition to {partition}: the update is left to them"
            )
        self._progress.record(reading, self._ports.clock.now())
        return reading

    def _say(self, words: str, member: str = "") -> None:
        self._tell(Told(self._ports.clock.timestamp(), words, member))

    async def _patch(self, patch: Document) -> None:
        """Of this very StatefulSet. Where the answer is lost, a reading shows whether it was carried out."""
        ensemble, objects = self._ensemble, self._ports.objects
        body = merged(patch, {"metadata": {"uid": ensemble.statefulset.uid}})
        reply = await objects.patch(STATEFULSETS, ensemble.namespace, ensemble.name, body)
        if isinstance(reply, Rejection):
            so_far = ". Nothing was changed" if self._held is None else ""
            why = f"The change was refused: {reply.message.rstrip('.')}{so_far}"
            raise _Ended(Status.FAILED, why, forbidden=reply.is_forbidden)
        if not isinstance(reply, Success):
            found = await objects.read(STATEFULSETS, ensemble.namespace, ensemble.name)
            if not isinstance(found, Success) or not carried_out(patch, self._document, found.value):
                status = command_hints.format_zktui("rollout", "status", ensemble.name, namespace=ensemble.namespace)
                why = f"Whether the change was carried out is not known: {reply.error}. See {status}"
                raise _Ended(Status.FAILED, why)
            reply = found
        self._document = reply.value


def _is_current(reading: Snapshot) -> bool:
    """Whether the read succeeded and the controller has observed the latest change.

    Only such a read shows which pods are outdated, and so whether the partition may be released.
    """
    return not reading.failed and seen_by_controller(reading.statefulset)


def hold_of(ports: Ports, ensemble: Ensemble, tell: Callable[[str], object]) -> LeaseLock:
    """The lease for one rolling update; `tell` hears why taking it takes a while."""
    mine = format_holder(ports.who, OperationKind.ROLLOUT, generate_run_id(ports.clock.timestamp()))
    return LeaseLock(ports.cluster, ports.clock, ensemble.namespace, mine, tell, ports.seen)
