"""Compare `zktui status` with the actual state of the cluster."""

import json
import re

import pytest

from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import require_kubectl

pytestmark = pytest.mark.real


@pytest.mark.smoke
@pytest.mark.e2e_smoke
def test_status_lists_every_member_with_role(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("status", "-o", "json")
    assert result.code == 0
    document = result.json()
    (ensemble,) = document["ensembles"]
    assert (ensemble["namespace"], ensemble["name"]) == ("default", "zk")
    roles = sorted(m["role"] for m in ensemble["members"])
    assert roles == ["follower", "follower", "leader"]
    assert [m["pod"] for m in ensemble["members"]] == ["zk-0", "zk-1", "zk-2"]
    assert [m["myid"] for m in ensemble["members"]] == [1, 2, 3]
    assert len({m["uid"] for m in ensemble["members"]}) == 3
    assert len({m["node"] for m in ensemble["members"]}) == 3
    assert all(m["ready"] and m["zxid"].startswith("0x") and m["source"] for m in ensemble["members"])
    assert ensemble["leader"] == next(m["pod"] for m in ensemble["members"] if m["role"] == "leader")
    assert ensemble["quorum"]["health"] == "quorum"
    assert (ensemble["quorum"]["voters"], ensemble["quorum"]["serving"], ensemble["quorum"]["canLose"]) == (3, 3, 1)
    (budget,) = ensemble["budgets"]
    assert (budget["name"], budget["disruptionsAllowed"]) == ("zk-pdb", 1)
    assert (budget["currentHealthy"], budget["desiredHealthy"], budget["expectedPods"]) == (3, 2, 3)
    assert [n["name"] for n in document["nodes"]] == ["node-1", "node-2", "node-3", "node-4"]
    assert document["stale"] == []
    assert ensemble["problems"] == []


def test_status_agrees_with_kubectl(cluster: ScenarioCluster) -> None:
    require_kubectl()
    pods = {p["metadata"]["name"]: p for p in json.loads(cluster.kubectl("get", "pods", "-o", "json").out)["items"]}
    for member in cluster.read_ensemble()["members"]:
        pod = pods[member["pod"]]
        assert (pod["metadata"]["uid"], pod["spec"]["nodeName"]) == (member["uid"], member["node"])
    budget = json.loads(cluster.kubectl("get", "pdb", "zk-pdb", "-o", "json").out)["status"]
    (reported,) = cluster.read_ensemble()["budgets"]
    for key in ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"):
        assert budget[key] == reported[key]


def test_status_text_shows_quorum_and_pdb(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("status")
    assert result.code == 0
    assert re.search(rf"default/zk .*3/3 up, leader {cluster.read_ensemble()['leader']}\b", result.out), result
    (pdb_line,) = (line for line in result.out.splitlines() if "zk-pdb" in line)
    assert re.findall(r"\d+", pdb_line) == ["1", "3", "2", "3"], "allowed disruptions; healthy, required, expected pods"
    assert result.err == ""


def test_global_flags_work_before_or_after_command(cluster: ScenarioCluster) -> None:
    before = cluster.zktui("--all-namespaces", "status", "-o", "json").json()
    after = cluster.zktui("status", "--all-namespaces", "-o", "json").json()
    assert [e["name"] for e in before["ensembles"]] == [e["name"] for e in after["ensembles"]] == ["zk"]
