"""The first half of a restart: wait until all six gates are open, and evict the member."""

from collections.abc import Callable, Sequence

from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.restart.model import (
    LEADER,
    EvictionState,
    RestartClients,
    RestartControls,
    RestartEndedError,
    RestartReview,
    RestartStatus,
)
from zktui.operations.summary import ProgressKind
from zktui.safety.gates.phrases import describe_eviction_budget
from zktui.safety.lease.lock import LeaseLock
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.eviction_result import EvictionOutcome, classify_reply
from zktui.safety.model.finding import PERMISSION_CODE, Finding
from zktui.safety.model.gate import Gate, GateName
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import GATE_POLL_INTERVAL, MemberMonitor
from zktui.safety.monitor.quorum_tally import ANNOUNCE_AFTER
from zktui.safety.review.gate_findings import describe_remedy, find_first_blocker
from zktui.safety.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.util.structs import replace
from zktui.util.text import format_duration


class GatedEviction:
    """Evicts the member of a review. Every attempt follows a fresh read on which all gates were open."""

    def __init__(
        self,
        clients: RestartClients,
        review: RestartReview,
        monitor: MemberMonitor,
        locks: Sequence[LeaseLock],
        controls: RestartControls,
        emit: Callable[[str, ProgressKind], None],
    ) -> None:
        assert review.member is not None, "a review without problems has a member"
        self._clients = clients
        self._review = review
        self._monitor = monitor
        self._locks = locks
        self._controls = controls
        self._emit = emit
        self._options = review.safety.options
        self._attempts = 0
        self._retry_at = 0.0
        self._rejection: str | None = None
        self._blocked_since: float | None = None
        self.member = review.member
        """The member as it was last read."""
        self.state = EvictionState.NOT_EVICTED

    async def evict(self, on_poll: Callable[[], None]) -> None:
        """Return once the pod is being deleted. `on_poll` follows each read of the pod. Raises `RestartEndedError`."""
        clock = self._clients.clock
        timeout = self._review.request.timeout
        started_at = clock.now()
        while True:
            self._end_if_stopped()
            is_renewed = await self._renew_leases()
            gates = await self._read_gates()
            if self.state is EvictionState.EVICTED:
                return
            on_poll()

            self._end_if_blocked(gates)
            self._end_if_stopped()
            closed = _find_awaited_gate(gates)
            if self._controls.should_wait():
                awaited = "your answer"
                started_at = clock.now()
            elif closed is not None:
                awaited = f'check "{closed.name.label}": {closed.evidence}'
            elif not is_renewed:
                awaited = "the renewal of the Lease"
            elif clock.now() >= self._retry_at and await self._send():
                return
            else:
                awaited = f"the eviction to be accepted: {self._rejection}"

            if clock.now() - started_at >= timeout:
                hint = describe_remedy(closed) if closed is not None else ""
                message = f"Timed out after {format_duration(timeout)} waiting for {awaited}"
                raise RestartEndedError(RestartStatus.BLOCKED, message, hint)
            self._emit(f"Waiting for {awaited}", ProgressKind.WAIT)
            await clock.sleep(GATE_POLL_INTERVAL)

    def _end_if_stopped(self) -> None:
        if self._controls.should_stop():
            raise RestartEndedError(RestartStatus.STOPPED, "Stopped on request")

    async def _renew_leases(self) -> bool:
        try:
            renewals = [await lock.renew() for lock in self._locks]
        except RunStartError as error:
            raise RestartEndedError(RestartStatus.BLOCKED, error.message.rstrip(".")) from error
        return all(renewals)

    async def _read_gates(self) -> Sequence[Gate]:
        """Read the member again, and return its gates. Raises `RestartEndedError` if the review no longer holds."""
        monitor = self._monitor
        pod = self.member.pod
        snapshot = await monitor.poll_for_stop(Way.EVICTION, [pod], self._options, storage_max_age=STORAGE_MAX_AGE)

        member = monitor.find_member(pod.uid)
        is_listed = snapshot.pods[monitor.ensemble.key].value is not None
        if member is not None and not member.pod.is_terminating:
            self.member = member
            self._check_role(member)
        elif is_listed and self._attempts:
            # A reply was lost, or a webhook has refused the eviction and had an operator delete the pod instead.
            self.state = EvictionState.EVICTED
            self._emit(f"{pod.name} is being deleted", ProgressKind.STEP)
        elif is_listed:
            raise RestartEndedError(RestartStatus.BLOCKED, f"Someone else has deleted {pod.name} since the review")

        evicted = frozenset({pod.uid}) if self._attempts else frozenset[str]()
        request = monitor.build_gate_input(pod, Way.EVICTION, self._options, self._locks)
        accepted = self._review.safety.accepted_disruptions
        return monitor.evaluate_gates(replace(request, evicted=evicted, accepted_disruptions=accepted))

    def _check_role(self, member: Member) -> None:
        """End the restart if it would cause an election that the review did not show, or miss the leader."""
        name = member.pod.name
        if member.role is ServerMode.LEADER and self._review.is_follower:
            message = f"{name} has become the leader since the review, so its restart would cause an election"
            raise RestartEndedError(RestartStatus.BLOCKED, message, "Review the restart again.")
        if member.role is ServerMode.FOLLOWER and self._review.request.member == LEADER:
            raise RestartEndedError(RestartStatus.BLOCKED, f"{name} is no longer the leader")

    def _end_if_blocked(self, gates: Sequence[Gate]) -> None:
        """End the restart for a blocked gate that outlasts a late reply or an election."""
        now = self._clients.clock.now()
        blocker = find_first_blocker(self._monitor.snapshot, self.member, gates)
        if blocker is None:
            self._blocked_since = None
        elif self._blocked_since is None:
            self._blocked_since = now
        elif now - self._blocked_since >= ANNOUNCE_AFTER:
            raise _build_blocked_error(blocker)

    async def _send(self) -> bool:
        """Send one eviction, and return whether it was accepted."""
        pod = self.member.pod
        if not self._attempts:
            budget = describe_eviction_budget(self._monitor.snapshot, pod)
            self._emit(f"Evicting {pod.name}{budget}", ProgressKind.STEP)
        self._attempts += 1
        result = classify_reply(await self._clients.cluster.evict(pod.key), self._attempts)

        if result.outcome is EvictionOutcome.GRANTED:
            self.state = EvictionState.EVICTED
            return True
        if result.outcome is EvictionOutcome.FORBIDDEN:
            raise RestartEndedError(RestartStatus.FORBIDDEN, result.describe(pod.name))
        if result.outcome is EvictionOutcome.UNKNOWN:
            self.state = EvictionState.UNKNOWN

        if result.message != self._rejection:
            self._emit(result.describe(pod.name), ProgressKind.STEP)
        self._rejection = result.message
        self._retry_at = self._clients.clock.now() + result.retry_delay
        return False


def _find_awaited_gate(gates: Sequence[Gate]) -> Gate | None:
    """Return a closed gate. The PDB's comes last, because any other also explains why it allows no disruption."""
    closed = (gate for gate in gates if not gate.is_open)
    return min(closed, key=lambda gate: gate.name is GateName.BUDGET, default=None)


def _build_blocked_error(blocker: Finding) -> RestartEndedError:
    status = RestartStatus.FORBIDDEN if blocker.code == PERMISSION_CODE else RestartStatus.BLOCKED
    return RestartEndedError(status, blocker.text, blocker.advice, blocker.command or None)
