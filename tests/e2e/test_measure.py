"""A rolling maintenance of all four nodes of the real cluster, measured by the external quorum monitor."""

from pathlib import Path

import pytest

from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import measure_once
from tests.e2e.scenario_cluster import RealCluster
from tests.e2e.shapes import PROJECT_SHAPE

MAX_ELECTION_SECONDS = 5.0
"""The time without a leader that one election may take on a busy machine. On an idle one it is under a second."""


@pytest.mark.weekly
def test_rolling_maintenance_costs_three_evictions_and_one_election(
    live_cluster: RealCluster, short_tmp_path: Path
) -> None:
    # Recently Ready members only add time, because zktui waits out their stabilization period before it evicts.
    run = measure_once(
        DrainHarness(live_cluster), PROJECT_SHAPE, "headless", short_tmp_path / "run", settle_seconds=0.0
    )

    assert run.evictions == 3
    assert run.elections == 1
    # There is exactly one outage. All members were serving just before it, and it lasts no longer than an election.
    ((serving_before, epochs, seconds),) = run.trouble
    assert (serving_before, epochs) == (3, 1)
    assert run.below_majority <= seconds < MAX_ELECTION_SECONDS
    assert run.acknowledged > 100
    assert (run.lost, run.unchecked) == (0, 0)
    nodes = live_cluster.kubectl("get", "nodes", "-o", "json").json()["items"]
    assert not [node for node in nodes if is_cordoned(node)]


def is_cordoned(node: dict[str, dict[str, object]]) -> bool:
    return bool(node["spec"].get("unschedulable"))
