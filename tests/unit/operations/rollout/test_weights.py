"""Tests for rollouts under a hierarchical quorum, where stopping one heavily weighted member can be an outage."""

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.operations.rollout.preconditions import find_obstacles
from zktui.operations.rollout.snapshot import read_snapshot


@pytest.mark.parametrize(
    ("weights", "members"),
    [
        ((10, 1, 1), ["zk-0"]),
        ((3, 2, 2), []),
    ],
)
async def test_member_required_for_weighted_quorum_is_obstacle(weights: tuple[int, ...], members: list[str]) -> None:
    sim = RolloutSimulator()
    snapshot = await read_snapshot(sim.make_ensemble(), sim.make_clients())
    assert snapshot.config is not None
    pairs = zip(snapshot.config.servers, weights, strict=True)
    weighted = replace(snapshot.config, servers=tuple(replace(s, group=1, weight=w) for s, w in pairs))
    obstacles = await find_obstacles(replace(snapshot, config=weighted), sim.make_clients())
    assert [o.code for o in obstacles] == ["outage"] * len(members)
    assert all(name in o.text for name, o in zip(members, obstacles, strict=True))
