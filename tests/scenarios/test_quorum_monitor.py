"""The independent quorum monitor must detect real disruptions, or its measurements would be meaningless."""

from pathlib import Path

from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import kubectl, require_kubectl, wait_for_healthy


def test_monitor_detects_election(cluster: ScenarioCluster, folder: Path) -> None:
    require_kubectl()
    wait_for_healthy(cluster)
    harness = DrainHarness(cluster)
    leader = harness.find_leader()
    before = harness.list_members()[leader]
    with monitor_ensemble(harness, folder / "client.log") as monitoring:
        kubectl(cluster, "delete", "pod", "--wait=false", leader)
        harness.wait_for_successor(before)

    stats = monitoring.stats
    assert stats is not None
    assert stats.evictions == (leader,)
    assert stats.elections == 1
    assert stats.leaders[0] == leader and len(stats.leaders) == 2
    assert stats.without_leader > 0
    assert [episode.serving_before for episode in stats.episodes] == [3]
    assert stats.whole_since is not None
    assert stats.writes.acknowledged > 0 and stats.writes.is_durable
    assert stats.writes.lost.keys() == {"zk-0", "zk-1", "zk-2"}
    assert stats.writes.longest_gap >= stats.without_leader / 2


def test_monitor_detects_loss_of_majority(cluster: ScenarioCluster, folder: Path) -> None:
    require_kubectl()
    wait_for_healthy(cluster)
    harness = DrainHarness(cluster)
    leader = harness.find_leader()
    followers = [member for name, member in harness.list_members().items() if name != leader]
    with monitor_ensemble(harness, folder / "client.log") as monitoring:
        # kubectl can wait forever for a pod that is replaced between its lookup by name and the start of its watch.
        kubectl(cluster, "delete", "pod", "--wait=false", *(member.name for member in followers))
        for member in followers:
            harness.wait_for_successor(member)

    stats = monitoring.stats
    assert stats is not None
    assert sorted(stats.evictions) == sorted(member.name for member in followers)
    assert stats.below_majority > 0
    assert stats.writes.is_durable
