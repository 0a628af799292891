"""What a run owes to ZooKeeper servers of no known ensemble, judged from outside: by what the simulated cluster was."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.unit.maintenance.sim.cluster import World
from tests.unit.maintenance.sim.servers import SimPod
from tests.unit.maintenance.sim.unknown_servers import Crew
from zktui.maintenance.model.run import Plan

READY_FOR = 10.0
"""Seconds, as docs/maintenance.md has it, for which one that can't be asked must have been Ready."""


def code_of(crew: Crew, name: str) -> str:
    return f"unknown-zookeeper:{crew.namespace}/{name}"


@dataclass
class CrewJudge:
    """`window`: seconds within which what was true may have been seen."""

    world: World
    window: float
    gone: dict[str, list[SimPod]] = field(default_factory=dict[str, list[SimPod]])
    """By run: those that it has evicted."""

    def reviewed(self, plan: Plan, names: Iterable[str]) -> None:
        """The plan stops for each that nobody has accepted by its name."""
        for crew in self.world.crews:
            for pod in crew.pods:
                known = pod.node in names and pod.deleting is None
                accepted = code_of(crew, pod.name) in plan.options.acknowledged
                assert not known or accepted or not plan.can_start, f"go, and nobody has accepted that {pod.name} goes"

    def evicted(self, run_id: str, pod: SimPod) -> None:
        self.gone.setdefault(run_id, []).append(pod)

    def may_go(self, run_id: str, crew: Crew, pod: SimPod, accepted: frozenset[str], *, typed: bool) -> None:
        assert self._has_its_word(crew, pod, accepted), f"{pod.name} goes, and nobody has accepted it by its name"
        if typed:
            return
        for other in self.gone.get(run_id, ()):
            assert other.crew is not None
            if other is not pod:
                assert self._is_replaced(other.crew, other), f"{pod.name} goes, and {other.name} is not replaced"
        for other in crew.pods if crew.kind else ():  # Bare pods have no owner, so nothing relates them.
            serves = other is pod or self._is_there(crew, other)
            assert serves, f"{pod.name} goes, and {other.name}, of the same owner, does not serve"

    def _has_its_word(self, crew: Crew, pod: SimPod, accepted: frozenset[str]) -> bool:
        """Its own, or that of one that it came after."""
        if code_of(crew, pod.name) in accepted:
            return True
        before = [(uid, name) for uid, name in crew.ever.items() if _born(uid) < _born(pod.uid)]
        return any(code_of(crew, name) in accepted and uid not in self.world.pods for uid, name in before)

    def _is_replaced(self, crew: Crew, gone: SimPod) -> bool:
        """As many as the owner wants have served, or were Ready for long, since it went."""
        if gone.uid in self.world.pods:
            return False
        after = [pod for pod in crew.pods if _born(pod.uid) > _born(gone.uid)]
        return any(self._is_there(crew, pod, READY_FOR) for pod in after)

    def _is_there(self, crew: Crew, pod: SimPod, ready_for: float = 0.0) -> bool:
        lately = self.world.now - self.window
        if pod.deleting is not None and pod.deleting_at < lately:
            return False
        if crew.askable:
            return pod.last_true >= lately
        return crew.ready_since.get(pod.uid, float("inf")) <= self.world.now - ready_for + self.window


def _born(uid: str) -> int:
    return int(uid.rpartition("-")[2])
