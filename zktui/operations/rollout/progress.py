"""Collects a rollout's statistics from its polls, and reports each change of a member or of the quorum."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive
from zktui.operations.rollout.member_order import describe_member, describe_quorum
from zktui.operations.rollout.snapshot import RolloutSnapshot


class RolloutProgress:
    """The statistics of the polls so far. `on_change` receives a line and the name of its pod, or ""."""

    def __init__(self, on_change: Callable[[str, str], None]) -> None:
        self._on_change = on_change
        self._members: dict[str, str] = {}
        self._quorum = ""
        self._epoch: int | None = None
        self.elections = 0
        self.min_serving: tuple[int, bool] | None = None
        """The fewest voters that were serving, and whether a running member was unreachable at that time."""
        self.latest: RolloutSnapshot | None = None

    def record(self, snapshot: RolloutSnapshot, now: float) -> None:
        quorum = snapshot.quorum
        self.latest = snapshot
        if quorum.epoch is not None:
            self.elections += self._epoch is not None and quorum.epoch > self._epoch
            self._epoch = quorum.epoch
        if quorum.voters and quorum.health is not QuorumHealth.UNKNOWN:
            running = (m for m in snapshot.members if m.pod.phase == "Running" and not m.pod.is_terminating)
            serving = quorum.serving, not all(is_conclusive(m.report, now) for m in running)
            self.min_serving = min(self.min_serving or serving, serving)
        summary = describe_quorum(snapshot)
        members = {m.pod.name: describe_member(snapshot, m) for m in snapshot.members}
        for name, state in members.items():
            if self._members.get(name) != state:
                self._on_change(f"{name}: {state}", name)
        if summary != self._quorum:
            self._on_change(summary, "")
        self._members, self._quorum = members, summary
