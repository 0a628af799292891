"""Simulated ensembles whose quorum is not a simple majority.

In a scaled-up ensemble, some servers still have the voter list that they were started with. In a weighted ensemble,
votes are unequal.
"""

import math
import random

from tests.unit.maintenance.schedules.invariants import InvariantChecker
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.cluster import SimPod, SimWorld
from zktui.core.zookeeper.quorum import majority_size
from zktui.core.zookeeper.types import parse_ordinal
from zktui.safety.model.gate import GateName

SCALED_PROBABILITY = 0.3
"""The probability that an ensemble that is large enough was scaled up."""
ORIGINAL_SIZE = 3


def maybe_scale_up(world: SimWorld, seed: int) -> None:
    """Give some members a stale list of three voters, in some ensembles of five or more.

    This uses its own random generator, so that other schedules do not change.
    """
    rng = random.Random(seed * 7919 + 5)
    if world.voter_count < 5 or world.external_voters or rng.random() >= SCALED_PROBABILITY:
        return
    for pod in world.list_members():
        if parse_ordinal(pod.name) < ORIGINAL_SIZE and rng.random() < 0.6:
            pod.configured_voters = ORIGINAL_SIZE
    if rng.random() < 0.5:
        _stop_added_members(world)


def maybe_assign_weights(world: SimWorld, seed: int) -> None:
    """Assign weights to the voters of some ensembles.

    This uses its own random generator, so that other schedules do not change.
    """
    rng = random.Random(seed * 6143 + 11)
    plain = not world.external_voters and not any(pod.configured_voters for pod in world.list_members())
    if plain and world.voter_count > 2 and rng.random() < SCALED_PROBABILITY / 2:
        heavy = rng.choice((2, 3, 10))
        world.weights = (*(rng.choice((1, 1, 1, 0, heavy)) for _ in range(world.voter_count - 1)), heavy)
        world.leader = next(p.uid for p in world.list_members() if parse_ordinal(p.name) == world.voter_count - 1)


def _stop_added_members(world: SimWorld) -> None:
    """Make the added members never start, and remove the PDB, so that only the voter lists can block an eviction."""
    world.budget_count = 0
    original = [pod for pod in world.list_members() if parse_ordinal(pod.name) < ORIGINAL_SIZE]
    for pod in world.list_members():
        if parse_ordinal(pod.name) >= ORIGINAL_SIZE:
            pod.up_at, pod.joined, pod.serving_since, pod.last_serving_at = math.inf, False, math.inf, -math.inf
    candidates = [pod for pod in original if world.is_quorum(pod, original)]
    world.leader = candidates[-1].uid


class VoterViewChecker(InvariantChecker):
    """A checker that requires the remaining voters to be a quorum by weight, and under each of their voter lists."""

    def _assert_quorum_remains(self, engine: SimEngine, pod: SimPod) -> None:
        world = self.world.get_owner_world(pod)
        if world.weights:
            self._assert_weight_remains(engine, world, pod)
            return
        if not any(p.configured_voters for p in world.list_members()):
            super()._assert_quorum_remains(engine, pod)
            return
        if self._is_overridden(engine, pod, GateName.QUORUM):
            return
        remaining = [p for p in world.list_members() if p.uid != pod.uid and world.is_voter(p) and self._was_serving(p)]
        assert remaining, f"{pod.name} is evicted, but no other voter is serving"
        ids = {parse_ordinal(p.name) for p in remaining}
        for other in remaining:
            voter_ids = world.get_voter_ordinals(other)
            serving_count = len(voter_ids & ids)
            assert serving_count >= majority_size(len(voter_ids)), (
                f"{pod.name} is evicted, but {other.name} counts {len(voter_ids)} voters, {serving_count} serving"
            )

    def _assert_weight_remains(self, engine: SimEngine, world: SimWorld, pod: SimPod) -> None:
        others = [p for p in world.list_members() if p.uid != pod.uid and world.is_voter(p)]
        total_weight, half = sum(world.weights), sum(world.weights) / 2
        dispensable = not world.is_voter(pod) or total_weight - world.sum_weights([pod]) > half
        if self._is_overridden(engine, pod, GateName.QUORUM) or (engine.plan.options.accept_outage and not dispensable):
            return
        remaining_weight = world.sum_weights([p for p in others if self._was_serving(p)])
        assert remaining_weight > half, (
            f"{pod.name} goes, and those who stay and serve weigh {remaining_weight} of {total_weight}"
        )
