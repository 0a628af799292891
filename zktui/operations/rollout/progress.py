"""Collects a rollout's statistics from its polls, and reports each change of a member or of the quorum."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive
from zktui.maintenance.engine.quorum_tracker import ANNOUNCE_AFTER
from zktui.maintenance.engine.session_counter import SessionCounter
from zktui.maintenance.model.client_sessions import ExpiryStep, SessionCount, StepExpiries
from zktui.operations.rollout.member_order import describe_member, describe_quorum
from zktui.operations.rollout.snapshot import RolloutSnapshot
from zktui.operations.summary import ProgressKind


class RolloutProgress:
    """The statistics of the polls so far. `on_change` receives a line, the name of its pod or "", and its kind."""

    def __init__(self, on_change: Callable[[str, str, ProgressKind], None], sessions: SessionCounter) -> None:
        self._on_change = on_change
        self._sessions = sessions
        self._reported_steps: tuple[StepExpiries, ...] = ()
        self._members: dict[str, str] = {}
        self._quorum = self._leader = ""
        self._expected_at: float | None = None
        """When the ensemble last had a quorum, and lacked no more than the member that was restarting."""
        self._is_announced: bool = False
        self._epoch: int | None = None
        self._polled_at: float | None = None
        self._pods: dict[str, PodKey] = {}
        """Every pod seen so far, by UID."""
        self.released: set[str] = set()
        """The UIDs of the pods whose restart passed the gates."""
        self.restarted: list[PodKey] = []
        """The pods that were deleted, by zktui or otherwise, in order."""
        self.seconds = dict.fromkeys(QuorumHealth, 0.0)
        """The time that the quorum spent in each state."""
        self.elections = 0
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
        quorum = snapshot.quorum
        self.latest = snapshot
        self._report_expiries()
        self._sessions.update(snapshot.cluster_snapshot, self.released)
        restart_count = len(self.restarted)
        self.seconds[quorum.health] += 0.0 if self._polled_at is None else now - self._polled_at
        self._polled_at = now
        if not snapshot.failed:
            self.latest_read = snapshot
            self._pods |= {m.pod.uid: m.pod.key for m in snapshot.members}
            running = {m.pod.uid for m in snapshot.members if not m.pod.is_terminating}
            self.restarted += [p for p in self._pods.values() if p.uid not in running and p not in self.restarted]
        if self.restarted[restart_count:] or any(m.pod.is_terminating for m in snapshot.members):
            self._sessions.ledger.record_disruption(now)
        if quorum.epoch is not None:
            if self._epoch is not None and quorum.epoch > self._epoch:
                # Each election starts an epoch, even between two polls. A standalone server's epoch is 0.
                self.elections += quorum.epoch - self._epoch if self._epoch else 1
            self._epoch = quorum.epoch
        if quorum.voters and quorum.health is not QuorumHealth.UNKNOWN:
            started = (m for m in snapshot.members if m.pod.phase == "Running" and not m.pod.is_terminating)
            serving = quorum.serving, not all(is_conclusive(m.report, now) for m in started)
            self.min_serving = min(self.min_serving or serving, serving)
        self._report_members(snapshot)
        self._report_quorum(snapshot, now)

    def _report_members(self, snapshot: RolloutSnapshot) -> None:
        states = {m.pod.name: describe_member(snapshot, m) for m in snapshot.members}
        for pod in (m.pod for m in snapshot.members if self._members.get(m.pod.name) != states[m.pod.name]):
            kind = ProgressKind.STEP if pod.is_terminating and pod.uid not in self.released else ProgressKind.DETAIL
            self._on_change(f"{pod.name}: {states[pod.name]}", pod.name, kind)
        self._members = states

    def _report_quorum(self, snapshot: RolloutSnapshot, now: float) -> None:
        """Report a new leader, a lasting state that one restart does not explain, and its end. The rest is detail."""
        quorum, summary = snapshot.quorum, describe_quorum(snapshot)
        if self._leader and quorum.leader not in ("", self._leader):
            self._on_change(f"Leader changed: {self._leader} → {quorum.leader}", "", ProgressKind.STEP)
        if self._expected_at is None or (quorum.health is QuorumHealth.QUORUM and quorum.serving >= quorum.voters - 1):
            self._expected_at = now
        is_lasting = now - self._expected_at >= ANNOUNCE_AFTER
        if summary != self._quorum or is_lasting != self._is_announced:
            self._on_change(summary, "", ProgressKind.STEP if is_lasting or self._is_announced else ProgressKind.DETAIL)
        self._quorum, self._is_announced = summary, is_lasting
        self._leader = quorum.leader or self._leader

    def _report_expiries(self) -> None:
        steps = self.count_sessions().steps
        for step in steps:
            if step not in self._reported_steps:
                self._on_change(step.describe(), step.subject, ProgressKind.STEP)
        self._reported_steps = steps
