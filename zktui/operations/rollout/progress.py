"""Collects a rollout's statistics from its polls, and reports each change of a member or of the quorum."""

from collections.abc import Callable

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive
from zktui.operations.rollout.member_order import describe_member, describe_quorum
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import ProgressKind
from zktui.safety.model.client_sessions import ExpiryStep, SessionCount, StepExpiries
from zktui.safety.monitor.quorum_periods import Poll
from zktui.safety.monitor.quorum_tally import ANNOUNCE_AFTER, QuorumTally
from zktui.safety.monitor.session_counter import SessionCounter


class RolloutProgress:
    """The statistics of the polls so far. `on_change` receives a line, the name of its pod or "", and its kind."""

    def __init__(self, on_change: Callable[[str, str, ProgressKind], None], sessions: SessionCounter) -> None:
        self._on_change = on_change
        self._sessions = sessions
        self._reported_steps: tuple[StepExpiries, ...] = ()
        self._members: dict[str, str] = {}
        self._quorum = ""
        self._leader = ""
        self._expected_at: float | None = None
        """When the ensemble last had a quorum, and lacked no more than the member that was restarting."""
        self._is_announced: bool = False
        self._pods: dict[str, PodKey] = {}
        """Every pod seen so far, by UID."""
        self.released: set[str] = set()
        """The UIDs of the pods whose restart passed the gates."""
        self.restarted: list[PodKey] = []
        """The pods that were deleted, by zktui or otherwise, in order."""
        self.tally = QuorumTally()
        self.min_serving: tuple[int, bool] | None = None
        """The fewest voters that were serving, and whether a running member was unreachable at that time."""
        self.latest: RolloutSnapshot | None = None
        self.latest_read: RolloutSnapshot | None = None
        """The latest snapshot whose reads succeeded."""

    def list_unchecked(self) -> tuple[str, ...]:
        """Return the name of each pod that was deleted although zktui had not released it."""
        return tuple(pod.name for pod in self.restarted if pod.uid not in self.released)

    def count_sessions(self) -> SessionCount:
        """Return the expired sessions so far. New ones belong to the restart that began last."""
        if not self.restarted:
            return self._sessions.count(ExpiryStep.START, "")
        return self._sessions.count(ExpiryStep.RESTART, self.restarted[-1].name)

    def record(self, snapshot: RolloutSnapshot, now: float) -> None:
        self.latest = snapshot
        self._report_expiries()
        self._sessions.update(snapshot.cluster_snapshot, self.released)

        self.tally.record(snapshot.quorum, Poll(start=snapshot.at, end=now))
        if not snapshot.failed:
            self.latest_read = snapshot

        self._track_restarts(snapshot, now)
        self._track_min_serving(snapshot, now)
        self._report_members(snapshot)
        self._report_quorum(snapshot, now)

    def _track_restarts(self, snapshot: RolloutSnapshot, now: float) -> None:
        pods = [member.pod for member in snapshot.members]
        newly_deleted: list[PodKey] = []
        if not snapshot.failed:
            self._pods |= {pod.uid: pod.key for pod in pods}
            running = {pod.uid for pod in pods if not pod.is_terminating}
            newly_deleted = [pod for pod in self._pods.values() if pod.uid not in running and pod not in self.restarted]

        self.restarted += newly_deleted
        if newly_deleted or any(pod.is_terminating for pod in pods):
            self._sessions.ledger.record_disruption(now)

    def _track_min_serving(self, snapshot: RolloutSnapshot, now: float) -> None:
        quorum = snapshot.quorum
        if not quorum.voters or quorum.health is QuorumHealth.UNKNOWN:
            return

        running = (member for member in snapshot.members if member.pod.phase == "Running")
        started = (member for member in running if not member.pod.is_terminating)
        is_uncertain = not all(is_conclusive(member.report, now) for member in started)
        serving = (quorum.serving, is_uncertain)
        if self.min_serving is None or serving < self.min_serving:
            self.min_serving = serving

    def _report_members(self, snapshot: RolloutSnapshot) -> None:
        states = {member.pod.name: describe_member(snapshot, member) for member in snapshot.members}
        for member in snapshot.members:
            pod = member.pod
            if self._members.get(pod.name) != states[pod.name]:
                is_unexpected = pod.is_terminating and pod.uid not in self.released
                kind = ProgressKind.STEP if is_unexpected else ProgressKind.DETAIL
                self._on_change(f"{pod.name}: {states[pod.name]}", pod.name, kind)
        self._members = states

    def _report_quorum(self, snapshot: RolloutSnapshot, now: float) -> None:
        """Report a new leader, a lasting state that one restart does not explain, and its end. The rest is detail."""
        quorum = snapshot.quorum
        summary = describe_quorum(snapshot)
        if self._leader and quorum.leader not in ("", self._leader):
            self._on_change(f"Leader changed: {self._leader} → {quorum.leader}", "", ProgressKind.STEP)

        is_expected = quorum.health is QuorumHealth.QUORUM and quorum.serving >= quorum.voters - 1
        if self._expected_at is None or is_expected:
            self._expected_at = now
        is_lasting = now - self._expected_at >= ANNOUNCE_AFTER
        if summary != self._quorum or is_lasting != self._is_announced:
            kind = ProgressKind.STEP if is_lasting or self._is_announced else ProgressKind.DETAIL
            self._on_change(summary, "", kind)

        self._quorum = summary
        self._is_announced = is_lasting
        self._leader = quorum.leader or self._leader

    def _report_expiries(self) -> None:
        steps = self.count_sessions().steps
        for step in steps:
            if step not in self._reported_steps:
                self._on_change(step.describe(), step.subject, ProgressKind.STEP)
        self._reported_steps = steps
