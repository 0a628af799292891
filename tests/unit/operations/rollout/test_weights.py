"""Tests for rollouts under a hierarchical quorum, where stopping one heavily weighted member can be an outage."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_config
from tests.unit.operations.rollout.helpers import get_problem_codes, plan_update
from tests.unit.operations.rollout.simulator import RolloutSimulator


@pytest.mark.parametrize(
    ("weights", "members"),
    [
        ((10, 1, 1), ["zk-0"]),
        ((3, 2, 2), []),
    ],
)
async def test_member_required_for_weighted_quorum_is_an_outage(monkeypatch, weights, members) -> None:
    config = make_config(3)
    pairs = zip(config.servers, weights, strict=True)
    weighted = replace(config, servers=tuple(replace(server, group=1, weight=weight) for server, weight in pairs))
    monkeypatch.setattr("tests.unit.operations.rollout.simulator.make_config", lambda _: weighted)

    plan = await plan_update(RolloutSimulator())

    assert get_problem_codes(plan) == ["outage"] * len(members)
    assert all(name in stop.text for name, stop in zip(members, plan.review.problems, strict=True))
