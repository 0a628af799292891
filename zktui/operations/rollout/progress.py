"""Collects the figures of a rollout from its polls, and reports each change of a member or of the quorum."""

from __future__ import annotations

from collections.abc import Callable

from zktui.core.zookeeper.quorum import QuorumHealth, is_conclusive
from zktui.operations.rollout.member_order import member_words, quorum_words
from zktui.operations.rollout.snapshot import Snapshot


class Progress:
    """Holds what the polls have shown so far. `on_change` gets a line and the pod that it is about, or ""."""

    def __init__(self, on_change: Callable[[str, str], None]) -> None:
        self._on_change = on_change
        self._members: dict[str, str] = {}
        self._quorum = ""
        self._epoch: int | None = None
        self.elections = 0
        self.lowest: tuple[int, bool] | None = None
        """The fewest voters that served, and whether a running member could not be asked then."""
        self.latest: Snapshot | None = None

    def record(self, reading: Snapshot, now: float) -> None:
        quorum = reading.quorum
        self.latest = reading
        if quorum.epoch is not None:
            self.elections += self._epoch is not None and quorum.epoch > self._epoch
            self._epoch = quorum.epoch
        if quorum.voters and quorum.health is not QuorumHealth.UNKNOWN:
            running = (m for m in reading.members if m.pod.phase == "Running" and not m.pod.is_terminating)
            serving = quorum.serving, not all(is_conclusive(m.report, now) for m in running)
            self.lowest = min(self.lowest or serving, serving)
        summary = quorum_words(reading)
        members = {m.pod.name: member_words(reading, m) for m in reading.members}
        for name, state in members.items():
            if self._members.get(name) != state:
                self._on_change(f"{name}  {state}  |  {summary}", name)
        if members == self._members and summary != self._quorum:
            self._on_change(summary, "")
        self._members, self._quorum = members, summary
