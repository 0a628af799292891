"""The second half of a restart: follow the evicted member until its replacement has rejoined."""

from collections.abc import Awaitable, Callable

from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.types import Member, ServerMode
from zktui.operations.restart.model import (
    RestartClients,
    RestartControls,
    RestartEndedError,
    RestartReview,
    RestartStatus,
)
from zktui.operations.summary import ProgressKind
from zktui.safety.gates.data_loss import format_data_loss_code, is_only_copy, is_voter
from zktui.safety.gates.member_health import describe_difference
from zktui.safety.gates.phrases import describe_sync_state
from zktui.safety.gates.splits import describe_split_ending, find_two_leaders_stop
from zktui.safety.monitor.member_monitor import GATE_POLL_INTERVAL, MemberMonitor
from zktui.safety.snapshot.recreation import build_replacement_tracker, find_successors, record_siblings
from zktui.util.text import format_duration, summarize_names

FAST_POLL_INTERVAL = 0.2
"""The seconds between two polls while an election is to be expected, which is the resolution of the measured outage."""
FAST_POLL_SECONDS = 60.0


class RejoinWait:
    """Waits for the replacement of one pod. Call `observe_original` after each poll that precedes its eviction."""

    def __init__(
        self,
        clients: RestartClients,
        review: RestartReview,
        monitor: MemberMonitor,
        pod: Pod,
        controls: RestartControls,
        emit: Callable[[str, ProgressKind], None],
    ) -> None:
        self._clock = clients.clock
        self._timeout = review.request.timeout
        self._options = review.safety.options
        self._monitor = monitor
        self._pod = pod
        self._controls = controls
        self._emit = emit
        self._tracker = build_replacement_tracker(pod)
        self._watermark: Watermark | None = None
        """How much data the member held last, if no other voter has a copy."""
        self._stranded_since: float | None = None
        self.successor: Member | None = None

    def observe_original(self) -> None:
        snapshot = self._monitor.snapshot
        ensemble = self._monitor.ensemble
        member = self._monitor.find_member(self._pod.uid)
        if member is None:
            return
        if self._tracker is not None:
            self._tracker = record_siblings(self._tracker, self._pod.key, snapshot.get_member_pods(ensemble))
        if is_only_copy(snapshot, ensemble, self._pod):
            self._watermark = take_watermark(member.report, self._watermark)

    async def wait(self, on_poll: Callable[[], Awaitable[None]]) -> str:
        """Return the line that says that the member has rejoined. Raises `RestartEndedError`."""
        monitor = self._monitor
        started_at = self._clock.now()
        while True:
            await monitor.poll(for_gates=self._can_learn_voters())
            await on_poll()
            self.successor = self._find_successor()
            self._check_data()

            period = monitor.ensemble.stabilization_period
            is_in_sync = self.successor is not None and monitor.has_rejoined(self.successor.pod)
            if self.successor is not None and monitor.has_rejoined(self.successor.pod, period):
                return f"{self._describe_subject()} rejoined, {describe_sync_state(is_compared=monitor.compares_data)}"

            elapsed = self._clock.now() - started_at
            self._end_if_over(elapsed, self._timeout + (period if is_in_sync else 0.0))
            self._emit(f"Waiting for {self._pod.name} to rejoin: {self._describe_state()}", ProgressKind.WAIT)
            is_eventful = not is_in_sync and elapsed < FAST_POLL_SECONDS
            await self._clock.sleep(FAST_POLL_INTERVAL if is_eventful else GATE_POLL_INTERVAL)

    def _can_learn_voters(self) -> bool:
        """Return whether the voter list is unknown, as it may be without a quorum, and a leader could report it now."""
        snapshot = self._monitor.snapshot
        leader = snapshot.find_leader(self._monitor.ensemble)
        has_leader = leader is not None and leader.mode is ServerMode.LEADER
        return has_leader and snapshot.get_config(self._monitor.ensemble) is None

    def _find_successor(self) -> Member | None:
        pods = self._monitor.snapshot.get_member_pods(self._monitor.ensemble)
        successors = find_successors(self._pod.key, self._tracker, pods)
        successor = next((pod for pod in successors if not pod.is_terminating), None)
        return self._monitor.find_member(successor.uid) if successor is not None else None

    def _end_if_over(self, elapsed: float, timeout: float) -> None:
        name = self._pod.name
        if self._controls.should_stop():
            message = f"Stopped waiting. {name} was evicted and has not rejoined yet: {self._describe_state()}"
            raise RestartEndedError(RestartStatus.STOPPED, message)
        if elapsed >= timeout:
            message = f"{name} was evicted and did not rejoin within {format_duration(timeout)}"
            raise RestartEndedError(
                RestartStatus.BLOCKED, self._monitor.add_causes(f"{message}: {self._describe_state()}")
            )
        if absent := self._list_lasting_absences():
            message = f"{self._describe_subject()} runs again, but has no quorum without {summarize_names(absent)}"
            raise RestartEndedError(RestartStatus.BLOCKED, self._monitor.add_causes(message))

    def _list_lasting_absences(self) -> list[str]:
        """Return the silent voters, once the successor has lacked them for an election for the stabilization period.

        Waiting any longer would only keep the Lease from their restarts.
        """
        monitor = self._monitor
        voters = [member for member in monitor.snapshot.list_members(monitor.ensemble) if is_voter(member)]
        absent = [voter for voter in voters if voter.role in (ServerMode.UNREACHABLE, ServerMode.UNKNOWN)]
        is_looking = self.successor is not None and self.successor.role is ServerMode.LOOKING
        if not is_looking or 2 * len(absent) < len(voters):
            self._stranded_since = None
            return []

        now = self._clock.now()
        if self._stranded_since is None:
            self._stranded_since = now
        is_lasting = now - self._stranded_since >= monitor.ensemble.stabilization_period
        return [voter.pod.name for voter in absent] if is_lasting else []

    def _check_data(self) -> None:
        """End the restart if the member has come back with other data, unless that was acknowledged."""
        name = self._pod.name
        if split := find_two_leaders_stop(self._monitor.snapshot, self._monitor.ensemble):
            raise RestartEndedError(RestartStatus.FAILED, f"{name} was evicted, and {describe_split_ending(split)}")
        if (comparison := self._monitor.difference) is not None:
            difference = describe_difference(self._monitor.ensemble, comparison)
            raise RestartEndedError(RestartStatus.FAILED, f"{name} was evicted and has not rejoined. {difference}")

        current = take_watermark(self.successor.report) if self.successor is not None else None
        if self._watermark is None or current is None:
            return
        check = compare_watermarks(self._watermark, current)
        self._watermark = None
        if check.warning:
            self._emit(f"Warning: {name} may have lost data: {check.warning}.", ProgressKind.WARNING)
        if check.loss and self._options.accepts(format_data_loss_code(self._pod)):
            self._emit(f"{name} has lost data, as acknowledged: {check.loss}.", ProgressKind.WARNING)
        elif check.loss:
            message = f"{name} was evicted and has lost data: {check.loss}. Restore it from a backup"
            raise RestartEndedError(RestartStatus.FAILED, message)

    def _describe_subject(self) -> str:
        if self.successor is None or self.successor.pod.name == self._pod.name:
            return self._pod.name
        return f"{self.successor.pod.name}, the replacement of {self._pod.name},"

    def _describe_state(self) -> str:
        pods = self._monitor.snapshot.pods[self._monitor.ensemble.key]
        if pods.value is None:
            return pods.reason
        if self.successor is not None:
            return f"the new pod is {self._monitor.describe_absence(self.successor.pod)}"
        if original := self._monitor.find_member(self._pod.uid):
            return f"the old pod is terminating{format_finalizer_hint(original.pod)}"
        return "the new pod has not been created"
