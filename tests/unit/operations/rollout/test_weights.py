"""A rollout stops every member: by groups and weights that may be an outage."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.unit.operations.rollout.simulator import World
from zktui.operations.rollout.preconditions import find_obstacles
from zktui.operations.rollout.snapshot import read_snapshot


@pytest.mark.parametrize(
    ("weights", "told"),
    [
        ((10, 1, 1), ["by groups and weights, stopping zk-0 is an outage"]),
        ((3, 2, 2), []),
    ],
)
async def test_a_member_without_which_there_is_no_quorum_is_named(weights: tuple[int, ...], told: list[str]) -> None:
    world = World()
    reading = await read_snapshot(world.ensemble(), world.ports())
    assert reading.config is not None
    pairs = zip(reading.config.servers, weights, strict=True)
    weighed = replace(reading.config, servers=tuple(replace(s, group=1, weight=w) for s, w in pairs))
    found = await find_obstacles(replace(reading, config=weighed), world.ports())
    assert [(o.code, o.text) for o in found] == [("outage", text) for text in told]
