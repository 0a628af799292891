"""High latency to the API server or to one member must not be mistaken for an outage."""

from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.latency_proxy import LatencyProxy


@pytest.mark.parametrize("round_trip", [0.4, 0.7, 0.8])
def test_status_sees_quorum_despite_high_latency(cluster: ScenarioCluster, folder: Path, round_trip: float) -> None:
    with LatencyProxy(cluster.kubeconfig, folder / "proxy", round_trip) as proxy:
        result = cluster.zktui("status", "-o", "json", KUBECONFIG=str(proxy.kubeconfig))
    (ensemble,) = result.json()["ensembles"]
    quorum = ensemble["quorum"]
    assert (quorum["health"], quorum["serving"]) == ("quorum", 3), f"{result.out}{result.err}"
    assert sorted(m["role"] for m in ensemble["members"]) == ["follower", "follower", "leader"]


def test_slow_port_forward_to_leader_is_not_quorum_loss(cluster: ScenarioCluster, folder: Path) -> None:
    leader = cluster.find_member("leader")["pod"]
    delays = {rf"/pods/{leader}/portforward": 2.5}
    with LatencyProxy(cluster.kubeconfig, folder / "proxy", slow_requests=delays) as proxy:
        result = cluster.zktui("status", "-o", "json", KUBECONFIG=str(proxy.kubeconfig))
    (ensemble,) = result.json()["ensembles"]
    roles = {m["pod"]: m["role"] for m in ensemble["members"]}
    assert ensemble["quorum"]["health"] != "no quorum", result
    assert roles.pop(leader) == "unknown"
    assert set(roles.values()) == {"follower"}, f"{result.out}{result.err}"


def test_client_probe_reports_no_failures_despite_high_latency(cluster: ScenarioCluster, folder: Path) -> None:
    with LatencyProxy(cluster.kubeconfig, folder / "proxy", 0.8) as proxy:
        result = cluster.zktui("probe", "--for", "8s", "-o", "jsonl", KUBECONFIG=str(proxy.kubeconfig))
    assert result.json_lines()[-1]["failures"] == 0, result
