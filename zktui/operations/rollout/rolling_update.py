"""A rolling update that never stops a member while the ensemble needs it.

The StatefulSet controller ignores PDBs when it replaces pods, and under Parallel it deletes all old pods that are not
Ready at once (seen on Kubernetes 1.37). The update is therefore held by its partition from the start, and released one
ordinal at a time, only while the next member's gates are open (`safety.gates`).

Under OnDelete this module evicts the members one by one, the leader last. The Lease is held throughout, so that no
other run moves members. If another client changes the partition, the strategy or the template, this module only
watches from then on (`takeover`).
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from zktui.core.advice import command_hints
from zktui.core.diagnosis.facts import NamespacedName
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.managers import find_manager
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.data_watermark import Watermark, take_watermark
from zktui.core.zookeeper.ensemble_health import HealthFault
from zktui.core.zookeeper.types import Ensemble, Member, parse_ordinal
from zktui.operations.rollout.apply import ApplyResult
from zktui.operations.rollout.detour import find_detour
from zktui.operations.rollout.member_gates import MemberGates
from zktui.operations.rollout.member_order import (
    describe_order,
    describe_quorum,
    is_pod_deleted,
    list_outdated,
    list_repairs,
    plan_order,
)
from zktui.operations.rollout.partition import (
    build_release_patch,
    get_original_partition,
    is_paused,
)
from zktui.operations.rollout.preconditions import (
    build_resume_options,
    is_resumable,
    list_resume_stops,
)
from zktui.operations.rollout.progress import RolloutProgress
from zktui.operations.rollout.rejoin import Departure, RejoinWaiter
from zktui.operations.rollout.result import (
    ABORT_STATUSES,
    SPLIT_CAUSES,
    AbortCause,
    RolloutAbortedError,
    RolloutResult,
    RolloutStatus,
)
from zktui.operations.rollout.snapshot import POLL_INTERVAL, RolloutClients, RolloutSnapshot
from zktui.operations.rollout.takeover import (
    ChangeOutcome,
    Takeover,
    watch_restarts,
)
from zktui.operations.rollout.target import RolloutTarget, describe_unchanged
from zktui.operations.summary import ProgressEvent, ProgressKind
from zktui.safety.gates.data_loss import is_only_copy
from zktui.safety.gates.member_health import describe_difference, describe_ending
from zktui.safety.gates.phrases import describe_budget, describe_sync_state
from zktui.safety.gates.quorum_rule import is_possibly_serving
from zktui.safety.gates.splits import describe_split_ending, find_two_leaders_stop
from zktui.safety.lease.holder import OperationKind, format_holder, generate_run_id
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import LeaseDeniedError, RunStartError
from zktui.safety.model.gate import Gate, GateStatus
from zktui.safety.model.review import NO_REVIEW, Review
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import create_monitor
from zktui.safety.monitor.session_counter import SessionCounter
from zktui.safety.review.gate_findings import describe_remedy
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.util.text import format_count, format_duration, join_names

MEMBER_TIMEOUT = 300.0
"""Seconds for one member to be deleted and rejoin, and for the ensemble to become ready for the next."""
_DETOUR_CAUSES = (AbortCause.TIMEOUT, AbortCause.NOT_REJOINED, AbortCause.REQUESTED)


@dataclass
class _Attempt:
    """The state of replacing one member."""

    pod: PodKey | None = None
    """The pod that was released or evicted."""
    partition: int | None = None
    """The partition that releases this pod, once it has been set."""
    may_evict: bool = True
    is_deleted: bool = False
    watermark: Watermark | None = None
    """How much data the member held last, if no other voter holds a copy."""
    status: str = ""
    """The condition that the attempt is waiting for."""
    topic: str = ""

    def start_over(self, pod: PodKey) -> None:
        self.pod = pod
        self.partition = None
        self.may_evict = True
        self.watermark = None


class RollingUpdate:
    """One rolling update. Call `run` only once."""

    def __init__(
        self,
        ensemble: Ensemble,
        clients: RolloutClients,
        on_progress: Callable[[ProgressEvent], None],
        *,
        timeout: float = MEMBER_TIMEOUT,
        lease: LeaseLock | None = None,
        should_stop: Callable[[], bool] = lambda: False,
        should_wait: Callable[[], bool] = lambda: False,
        review: Review = NO_REVIEW,
        way: Way = Way.REVISION,
    ) -> None:
        """Prepare the update.

        `timeout` is the seconds allowed for each member. Pass `lease` if it is already held. Once `should_stop` returns
        True, the update ends after the step in progress. While `should_wait` does, no member is restarted, and no time
        counts toward the timeout. `review` has what the user has accepted.
        """
        self._clients = clients
        self._on_progress = on_progress
        self._timeout = timeout
        self._options = review.options
        self._rollback = way is Way.ROLLBACK
        self._monitor = create_monitor(clients, ensemble)
        self._monitor.compares_data = review.options.compares_data
        self._should_stop = should_stop
        self._should_wait = should_wait
        self._lease = lease or create_lease_lock(clients, ensemble, self._emit)
        self._gates = MemberGates(self._monitor, self._lease, review, way)
        self._target = RolloutTarget(ensemble, clients.objects)
        self._takeover: Takeover | None = None
        self._sessions = SessionCounter(clients.members, clients.clock, clients.logs, ensemble)
        self._progress = RolloutProgress(self._emit, self._sessions)
        self._replaced: list[str] = []
        self._moved: set[str] = set()
        """Names of the pods that were deleted, including those that a repair recreated at an older revision."""
        self._absent: list[Departure] = []
        """The pods whose successors have not rejoined. There are several only while an outage is repaired."""
        self._rejoins = RejoinWaiter(
            monitor=self._monitor,
            gates=self._gates,
            options=review.options,
            timeout=timeout,
            poll=self._poll,
            sleep=self._sleep_or_stop,
            check_difference=self._check_difference,
            emit=self._emit,
        )
        self._restarting: NamespacedName | None = None
        self._has_announced_detour = False
        self._min_ordinal = 0
        """The lowest ordinal to replace. The StatefulSet's own partition keeps those below it."""

    async def run(self, change: Unstructured | None, applied: ApplyResult | None = None) -> RolloutResult:
        """Apply a strategic merge patch to the StatefulSet and roll it out. With None, continue the open update.

        `applied` is the result of a deploy that has just held the update and changed the template. The caller must
        have had the update reviewed. Never raises.
        """
        started_at = self._clients.clock.now()
        try:
            message = await self._run_with_lease(change or {}, applied)
            status = RolloutStatus.DONE
            cause = None
            forbidden = False
        except RolloutAbortedError as aborted:
            message = str(aborted)
            cause = aborted.cause
            forbidden = aborted.forbidden
            status = ABORT_STATUSES[cause]
            if status is RolloutStatus.BLOCKED:
                message = self._monitor.add_causes(message)

        last = self._progress.latest_read
        outdated: tuple[str, ...] = ()
        if last is not None:
            outdated = tuple(member.pod.name for member in last.members if last.is_outdated(member))
        seconds = self._clients.clock.now() - started_at
        min_serving, uncertain = self._progress.min_serving or (None, False)
        detour = None
        if last is not None and cause in _DETOUR_CAUSES:
            detour = find_detour(last, self._target.document)
        changed = self._target.change is not None or applied is not None
        return RolloutResult(
            status=status,
            message=message,
            seconds=seconds,
            replaced=tuple(self._replaced),
            outdated=outdated,
            elections=self._progress.tally.elections,
            min_serving=min_serving,
            forbidden=forbidden,
            min_serving_uncertain=uncertain,
            rollback=self._rollback,
            cause=cause,
            manager=str(find_manager(self._target.document) or ""),
            takeover=self._takeover,
            changed=changed,
            paused=is_paused(self._target.document),
            resume_options=build_resume_options(last, self._options),
            resume_stops=list_resume_stops(last),
            sessions=self._progress.count_sessions() if changed else None,
            is_resumable=cause not in SPLIT_CAUSES and (last is None or is_resumable(last)),
            detour=detour,
        )

    async def _run_with_lease(self, change: Unstructured, applied: ApplyResult | None) -> str:
        """Run the update, holding the Lease from before the first change until after the last."""
        try:
            await self._lease.acquire()
        except RunStartError as error:
            denied = isinstance(error, LeaseDeniedError)
            message = f"{error.message} Nothing was changed"
            raise RolloutAbortedError(AbortCause.LEASE, message, forbidden=denied) from error

        try:
            if self._should_stop():
                raise RolloutAbortedError(AbortCause.REQUESTED, f"Stop was requested. {describe_unchanged(applied)}")
            async with self._monitor.reporting_causes(self._emit):
                try:
                    return await self._roll_out(change, applied)
                except RolloutAbortedError as aborted:
                    if aborted.cause is AbortCause.PARTITION_CHANGED:
                        await self._watch_takeover(str(aborted))
                    raise
        finally:
            await self._sessions.close()
            await self._lease.release()

    async def _roll_out(self, change: Unstructured, applied: ApplyResult | None) -> str:
        await self._poll()  # Without the pods and the epoch from before the change, an immediate restart is missed.
        original = await self._target.begin(change, applied)
        on_delete = self._target.partition is None

        snapshot = await self._wait_until("the StatefulSet controller to observe the change", self._target.is_current)
        self._min_ordinal = snapshot.statefulset.first_ordinal + (0 if on_delete else get_original_partition(original))
        if outdated := list_outdated(snapshot, self._min_ordinal):
            self._emit(describe_order(snapshot, outdated, rollback=self._rollback), kind=ProgressKind.DETAIL)
        while await self._replace_next():
            pass
        await self._wait_for_absent_members()

        if not on_delete:
            await self._target.patch(build_release_patch(self._target.document))
        updated = format_count(len(self._replaced), "member")
        return f"Updated {updated}." if self._replaced else "No member needed a restart."

    async def _replace_next(self) -> bool:
        """Replace the next outdated member, and wait until it has rejoined. Return False when none is left."""
        attempt = _Attempt()
        try:
            return await self._run_attempt(attempt)
        except RolloutAbortedError as aborted:
            if aborted.cause in SPLIT_CAUSES and not attempt.is_deleted:
                await self._hold_again(attempt)
            raise

    async def _run_attempt(self, attempt: _Attempt) -> bool:
        """Evaluate the choice and the gates at each poll until a pod is deleted. A closed gate holds the update."""
        await self._sessions.read_now()  # A member's count dies with it. This is also the last read of the rollout.
        snapshot = await self._poll(storage_max_age=0.0)

        # A hung member can make those reads outlast a short timeout, which would then end before any gate is checked.
        started_at = self._clients.clock.now()
        while True:
            if attempt.pod is not None and is_pod_deleted(snapshot, attempt.pod.name, attempt.pod.uid):
                attempt.is_deleted = True
                await self._release_again(snapshot, attempt)
                self._moved.add(attempt.pod.name)
                self._absent.append(Departure(attempt.pod, self._clients.clock.now(), attempt.watermark))
                await self._wait_for_absent_members()
                return True
            if self._target.is_current(snapshot) and not list_outdated(snapshot, self._min_ordinal):
                return False

            timeout = self._timeout + self._gates.get_grace(snapshot)
            if self._should_stop() or self._clients.clock.now() - started_at > timeout:
                await self._hold_again(attempt)
                if self._should_stop():
                    raise RolloutAbortedError(AbortCause.REQUESTED, "Stop was requested")
                message = f"Timed out after {format_duration(timeout)}. {attempt.status}"
                raise RolloutAbortedError(AbortCause.TIMEOUT, message)

            is_leaving = attempt.pod is not None and attempt.pod.uid in self._gates.evicted
            if not is_leaving and self._should_wait():
                await self._hold_again(attempt)
                attempt.status = "Waiting for your answer"
                started_at = self._clients.clock.now()
            elif not is_leaving:
                await self._advance(snapshot, attempt)
            self._emit(attempt.status, kind=ProgressKind.WAIT)
            await self._clients.clock.sleep(POLL_INTERVAL)
            snapshot = await self._poll(STORAGE_MAX_AGE)

    async def _hold_again(self, attempt: _Attempt) -> None:
        """Take back the release of a pod that still runs, so that the controller cannot delete it later, ungated."""
        self._restarting = None
        if attempt.pod is not None and attempt.partition is not None and attempt.partition == self._target.partition:
            await self._target.set_partition(attempt.partition + 1)
            self._progress.released.discard(attempt.pod.uid)

    async def _release_again(self, snapshot: RolloutSnapshot, attempt: _Attempt) -> None:
        """Lower the partition again if the controller deleted the pod just before the update was held.

        Otherwise the pod would be recreated with the old template, and restarted twice.
        """
        if attempt.pod is None or attempt.partition is None or attempt.partition == self._target.partition:
            return
        member = snapshot.find_member(attempt.pod.name)
        if member is None or member.pod.is_terminating or not snapshot.is_outdated(member):
            await self._target.set_partition(attempt.partition)

    async def _advance(self, snapshot: RolloutSnapshot, attempt: _Attempt) -> None:
        """Act on one poll: release or evict the next member if its gates are open, and hold the update if not."""
        member = self._choose_next(snapshot)
        gate = self._gates.find_closed_gate(snapshot, member) if member is not None else None
        if member is None or member.pod.key != attempt.pod or gate is not None:
            await self._hold_again(attempt)
            self._check_difference()

        if member is not None and gate is not None:
            self._announce_detour(snapshot)
            self._report_closed_gate(attempt, member.pod.name, gate)
        elif member is not None and self._target.is_current(snapshot):
            await self._release_member(snapshot, member, attempt)
        else:
            attempt.status = snapshot.error or "The StatefulSet controller has not observed the change"

    def _announce_detour(self, snapshot: RolloutSnapshot) -> None:
        """Spare the user of a repair the timeout, if the rollout waits for a member that it cannot reach."""
        if self._has_announced_detour or not self._options.accepts(HealthFault.DEGRADED):
            return
        if self._gates.outage.is_ongoing and snapshot.statefulset.pod_management == "Parallel":
            return  # The members above it need no quorum to be replaced.
        detour = find_detour(snapshot, self._target.document)
        if detour is not None and not list_repairs(snapshot, list_outdated(snapshot, 0), rollback=self._rollback):
            self._has_announced_detour = True
            self._emit(detour.describe())

    def _report_closed_gate(self, attempt: _Attempt, member: str, gate: Gate) -> None:
        advice = describe_remedy(gate) if gate.code is not None else gate.remedy
        remedy = f" ({advice})" if advice else ""
        message = f"{member} is waiting for check '{gate.name.label}': {gate.evidence}{remedy}"
        topic = f"{member} {gate.name} {gate.status}"
        kind = ProgressKind.STEP if gate.status is GateStatus.BLOCKED else ProgressKind.DETAIL
        self._report_waiting(attempt, message, member, topic=topic, kind=kind)

    async def _release_member(self, snapshot: RolloutSnapshot, member: Member, attempt: _Attempt) -> None:
        """Release or evict a member that has just passed the gates."""
        pod = member.pod
        sts = snapshot.statefulset
        self._sessions.start_reads()
        self._restarting = (pod.namespace, pod.name)
        on_delete = self._target.partition is None
        repair = not on_delete and member is not list_outdated(snapshot, self._min_ordinal)[0]

        if attempt.pod != pod.key:
            attempt.start_over(pod.key)
            note = f" first, at revision {sts.current_revision}, because it is down" if repair else ""
            self._emit(f"Restarting {pod.name}{note}{describe_budget(snapshot.cluster_snapshot, pod)}", pod.name)
        if is_only_copy(snapshot.cluster_snapshot, snapshot.ensemble, pod):
            attempt.watermark = take_watermark(member.report, attempt.watermark)

        if attempt.may_evict:
            attempt.status = f"Pod {pod.name} was not deleted yet"
        is_released = attempt.partition == self._target.partition
        if not (on_delete or repair or is_released):
            attempt.partition = parse_ordinal(pod.name) - sts.first_ordinal
            self._progress.released.add(pod.uid)
            await self._target.set_partition(attempt.partition)
            return

        # Under OrderedReady the controller waits for an unready pod, even for the one that it has to replace.
        # Without a quorum, it waits for the other pods.
        stuck = (sts.pod_management == "OrderedReady" and not pod.ready) or self._gates.outage.is_ongoing
        if on_delete or repair or stuck:
            if attempt.may_evict and not pod.is_terminating:
                await self._evict(pod, attempt, is_serving=is_possibly_serving(member))
            return

        unready = [other.pod.name for other in snapshot.members if other is not member and not other.pod.ready]
        if unready:
            message = f"The StatefulSet controller will not replace {pod.name}. Not Ready: {join_names(unready)}"
            self._report_waiting(attempt, message, pod.name, topic=message)

    def _choose_next(self, snapshot: RolloutSnapshot) -> Member | None:
        """Return the outdated member to replace next."""
        outdated = list_outdated(snapshot, self._min_ordinal)
        if not outdated:
            return None
        if self._target.partition is None:
            order = plan_order(snapshot, outdated, on_delete=True)
            return snapshot.find_member(order.names[0])
        repairs = list_repairs(snapshot, outdated, rollback=self._rollback)
        return next((member for member in repairs if member.pod.name not in self._moved), outdated[0])

    async def _evict(self, pod: Pod, attempt: _Attempt, *, is_serving: bool) -> None:
        """Send one eviction. It is not repeated if its reply is lost, because the next polls show the outcome."""
        reply = await self._clients.cluster.evict(pod.key)
        if not isinstance(reply, Rejection) or reply.is_not_found:
            self._gates.evicted.add(pod.uid)
            self._progress.released.add(pod.uid)
            if isinstance(reply, NoResponse):
                self._report_waiting(attempt, f"Eviction of {pod.name} has an unknown outcome: {reply.error}", pod.name)
            return

        delete_command = command_hints.format_kubectl("delete", "pod", pod.name, namespace=pod.namespace)
        hint = "" if is_serving else f". To delete the pod manually: {delete_command}"
        rejection = reply.message.rstrip(".") + hint
        if reply.code == 429:
            self._report_waiting(attempt, f"Eviction of {pod.name} refused, retrying: {rejection}", pod.name)
            await self._clients.clock.sleep(max(0.0, (reply.retry_after or 0.0) - POLL_INTERVAL))
        elif reply.is_forbidden and self._target.partition is not None:
            # A RollingUpdate does not require permission to evict.
            attempt.may_evict = False
            self._report_waiting(attempt, f"Eviction of {pod.name} refused: {rejection}", pod.name)
        else:
            message = f"Eviction of {pod.name} refused: {rejection}"
            raise RolloutAbortedError(AbortCause.EVICTION_REJECTED, message, forbidden=reply.is_forbidden)

    def _report_waiting(
        self, attempt: _Attempt, status: str, member: str, *, topic: str = "", kind: ProgressKind = ProgressKind.STEP
    ) -> None:
        """Record what the attempt waits for, and emit it unless the last line had the same `topic`."""
        if not topic or topic != attempt.topic:
            self._emit(status, member, kind)
        attempt.status = status
        attempt.topic = topic

    async def _wait_for_absent_members(self) -> None:
        """Wait until all replaced members have rejoined, the latest first, unless a quorum takes more of them."""
        while self._absent:
            departure = self._absent[-1]
            name = departure.pod.name
            self._restarting = (departure.pod.namespace, name)
            rejoin = await self._rejoins.wait(departure, self._min_ordinal)
            if rejoin is None:
                self._emit(f"{name} runs, and has no quorum without further members", name)
                return
            self._absent.pop()
            self._record_rejoin(rejoin.snapshot, rejoin.successor, departure.at)

    def _record_rejoin(self, snapshot: RolloutSnapshot, member: Member, started_at: float) -> None:
        name = member.pod.name
        self._restarting = None
        if not snapshot.is_outdated(member) and name not in self._replaced:
            self._replaced.append(name)
        state = describe_sync_state(is_compared=self._monitor.compares_data)
        text = f"{name} rejoined, {state} ({format_duration(self._clients.clock.now() - started_at)})"
        self._emit(text + describe_budget(snapshot.cluster_snapshot, member.pod), name)

    def _check_difference(self) -> None:
        """Abort the rollout if the members have different data. An undo only warns, since it may remove the cause."""
        comparison = self._monitor.difference
        if comparison is None:
            return
        if not self._rollback:
            raise RolloutAbortedError(AbortCause.DATA_DIFFERS, describe_ending(self._monitor.ensemble, comparison))
        self._warn(describe_difference(self._monitor.ensemble, comparison))
        self._monitor.compares_data = False

    async def _wait_until(self, description: str, condition: Callable[[RolloutSnapshot], bool]) -> RolloutSnapshot:
        deadline = self._clients.clock.now() + self._timeout
        while not condition(snapshot := await self._poll()):
            if self._clients.clock.now() > deadline:
                detail = f" ({snapshot.error})" if snapshot.error else ""
                message = f"Timed out after {format_duration(self._timeout)} waiting for {description}{detail}"
                raise RolloutAbortedError(AbortCause.TIMEOUT, message)
            self._emit(f"Waiting for {description}", kind=ProgressKind.WAIT)
            await self._sleep_or_stop()
        return snapshot

    async def _sleep_or_stop(self) -> None:
        if self._should_stop():
            raise RolloutAbortedError(AbortCause.REQUESTED, "Stop was requested")
        await self._clients.clock.sleep(POLL_INTERVAL)

    async def _poll(self, storage_max_age: float | None = None) -> RolloutSnapshot:
        """Renew the Lease, read a snapshot, and report the changes since the previous one."""
        await self._gates.renew_lease()
        snapshot = await self._observe(storage_max_age)
        if snapshot.recreated:
            raise RolloutAbortedError(AbortCause.RECREATED, snapshot.error)
        if reason := await self._target.takeover_reason(snapshot):
            raise RolloutAbortedError(AbortCause.PARTITION_CHANGED, reason)
        if split := find_two_leaders_stop(snapshot.cluster_snapshot, snapshot.ensemble):
            raise RolloutAbortedError(AbortCause.TWO_LEADERS, describe_split_ending(split))
        return snapshot

    async def _observe(self, storage_max_age: float | None = None) -> RolloutSnapshot:
        snapshot = await self._gates.read_snapshot(storage_max_age, replaced=self._moved)
        self._progress.record(snapshot, self._clients.clock.now())
        return snapshot

    async def _watch_takeover(self, reason: str) -> None:
        """Follow the members until the restarts end, and record what happened. The Lease keeps other runs out."""
        progress = self._progress
        clock = self._clients.clock

        async def poll() -> RolloutSnapshot:
            with suppress(RunStartError):  # Watching needs no Lease.
                await self._lease.renew()
            return await self._observe()

        self._warn(f"{reason}. zktui no longer controls this rollout, and only watches it")
        finished = await watch_restarts(
            poll, progress, clock, on_warning=self._warn, should_stop=self._should_stop, timeout=self._timeout
        )

        snapshot = progress.latest or await poll()
        outcome = ChangeOutcome.UNKNOWN
        if await self._target.refresh_document() and self._target.change is not None:
            outcome = self._target.change.evaluate(self._target.document, snapshot.statefulset.update_revision)
            await self._target.clean_up(snapshot, self._min_ordinal)

        restarted = tuple(pod.name for pod in progress.restarted)
        self._replaced = list(dict.fromkeys(restarted))
        loss = progress.tally.sum_outages()
        self._takeover = Takeover(
            change=outcome,
            finished=finished,
            restarted=restarted,
            unchecked=progress.list_unchecked(),
            seconds_without_quorum=loss.seconds,
            seconds_unknown=loss.seconds_unknown,
            quorum=describe_quorum(snapshot),
        )

    def _emit(self, message: str, member: str = "", kind: ProgressKind = ProgressKind.STEP) -> None:
        self._on_progress(ProgressEvent(self._clients.clock.timestamp(), message, member, kind, self._restarting))

    def _warn(self, message: str) -> None:
        self._emit(f"Warning: {message}.", kind=ProgressKind.WARNING)


def create_lease_lock(clients: RolloutClients, ensemble: Ensemble, on_progress: Callable[[str], object]) -> LeaseLock:
    """Return the Lease lock for one rolling update. `on_progress` receives the reason for any wait to acquire it."""
    holder = format_holder(clients.identity, OperationKind.ROLLOUT, generate_run_id(clients.clock.timestamp()))
    return LeaseLock(
        cluster=clients.cluster,
        clock=clients.clock,
        namespace=ensemble.namespace,
        holder=holder,
        on_progress=on_progress,
        observations=clients.lease_observations,
    )
