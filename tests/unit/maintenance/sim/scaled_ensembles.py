"""Ensembles whose voters are not simply counted: grown ones, whose servers still count by the file with which they were
started before, and those with weights."""

from __future__ import annotations

import math
import random

from tests.unit.maintenance.schedules.invariants import Judge
from tests.unit.maintenance.schedules.operators import Operator
from tests.unit.maintenance.sim.cluster import SimPod, World
from zktui.core.zookeeper.quorum import majority_size
from zktui.core.zookeeper.types import parse_ordinal
from zktui.maintenance.model.run import GateName

SHARE = 0.3
"""Of the ensembles that are large enough."""
BEFORE = 3


def grow(world: World, seed: int) -> None:
    """Let some members count three voters where there are five or more. Its own numbers: other schedules stay."""
    rng = random.Random(seed * 7919 + 5)
    if world.voters < 5 or world.outside or rng.random() >= SHARE:
        return
    for pod in world.members():
        if parse_ordinal(pod.name) < BEFORE and rng.random() < 0.6:
            pod.counts = BEFORE
    if rng.random() < 0.5:
        _never_joined(world)


def weigh(world: World, seed: int) -> None:
    """Give the voters of some ensembles weights. Its own numbers: other schedules stay."""
    rng = random.Random(seed * 6143 + 11)
    plain = not world.outside and not any(pod.counts for pod in world.members())
    if plain and world.voters > 2 and rng.random() < SHARE / 2:
        heavy = rng.choice((2, 3, 10))
        world.weights = (*(rng.choice((1, 1, 1, 0, heavy)) for _ in range(world.voters - 1)), heavy)
        world.leader = next(p.uid for p in world.members() if parse_ordinal(p.name) == world.voters - 1)


def _never_joined(world: World) -> None:
    """The new ones never came up, and no budget keeps anybody: what the others count is all that does."""
    world.budget_count = 0
    before = [pod for pod in world.members() if parse_ordinal(pod.name) < BEFORE]
    for pod in world.members():
        if parse_ordinal(pod.name) >= BEFORE:
            pod.up_at, pod.joined, pod.true_since, pod.last_true = math.inf, False, math.inf, -math.inf
    able = [pod for pod in before if world.enough(pod, before)]
    world.leader = able[-1].uid


class CountingJudge(Judge):
    """Whoever stays must be a quorum by the count of each of those who stay, and by their weight."""

    def _quorum_stays(self, op: Operator, pod: SimPod) -> None:
        world = self.world.of(pod)
        if world.weights:
            self._weight_stays(op, world, pod)
            return
        if not any(p.counts for p in world.members()):
            super()._quorum_stays(op, pod)
            return
        if self._typed(op, pod, GateName.QUORUM):
            return
        stay = [p for p in world.members() if p.uid != pod.uid and world.votes(p) and self._served(p)]
        assert stay, f"{pod.name} goes, and nobody stays"
        ids = {parse_ordinal(p.name) for p in stay}
        for other in stay:
            counted = world.counted(other)
            left = len(counted & ids)
            assert left >= majority_size(len(counted)), (
                f"{pod.name} goes: {other.name} counts {len(counted)}, {left} serve"
            )

    def _weight_stays(self, op: Operator, world: World, pod: SimPod) -> None:
        others = [p for p in world.members() if p.uid != pod.uid and world.votes(p)]
        everyone, half = sum(world.weights), sum(world.weights) / 2
        spared = not world.votes(pod) or everyone - world.weigh([pod]) > half
        if self._typed(op, pod, GateName.QUORUM) or (op.plan.options.accept_outage and not spared):
            return
        stay = world.weigh([p for p in others if self._served(p)])
        assert stay > half, f"{pod.name} goes, and those who stay and serve weigh {stay} of {everyone}"
