"""The tutorial's maintenance chapter run with kubectl, and what zktui reports at each step."""

import uuid
from typing import Any

import pytest

from tests.scenarios.api import PDB_DENIAL_MESSAGE, RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import NODES
from tests.scenarios.waits import get_pod, index_members, kubectl, read_nodes, wait_for_healthy, wait_for_serving
from tests.scenarios.znode_client import ZnodeTestClient

pytestmark = pytest.mark.real


def drain(cluster: ScenarioCluster, node: str, *flags: str, code: int = 0) -> str:
    return kubectl(cluster, "drain", node, "--ignore-daemonsets", "--delete-emptydir-data", *flags, code=code)


def test_pdb_blocks_third_drain_until_node_is_uncordoned(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient
) -> None:
    before = index_members(wait_for_healthy(cluster))
    first, second, third = (before[f"zk-{ordinal}"] for ordinal in range(3))
    (spare,) = set(NODES) - {member["node"] for member in before.values()}
    path = f"/hello-{uuid.uuid4().hex[:8]}"
    znodes.create(first, path, b"world")

    output = drain(cluster, first["node"])
    assert f"node/{first['node']} cordoned" in output
    assert "pod/zk-0 evicted" in output
    assert f"node/{first['node']} drained" in output
    moved = index_members(wait_for_serving(cluster))
    assert moved["zk-0"]["node"] == spare
    assert {n: m["uid"] for n, m in moved.items() if n != "zk-0"} == {n: before[n]["uid"] for n in ("zk-1", "zk-2")}
    assert read_nodes(cluster)[first["node"]]["unschedulable"] is True

    assert "pod/zk-1 evicted" in drain(cluster, second["node"])
    condition = wait_for("zk-1 to be unschedulable", lambda: find_unschedulable_condition(api, "zk-1"))
    assert condition["message"].startswith("0/4 nodes are available: ")
    assert "2 node(s) didn't match pod anti-affinity rules" in condition["message"]
    assert "2 node(s) were unschedulable" in condition["message"]

    # The PDB allows no disruption for the third drain, and zktui reports that before it touches the node.
    for result in (
        cluster.zktui("maintain", third["node"], "--plan"),
        cluster.zktui("maintain", third["node"], "--yes", "--timeout", "5s"),
    ):
        assert result.code == 3, result
    assert read_nodes(cluster)[third["node"]]["unschedulable"] is False
    output = drain(cluster, third["node"], "--timeout=4s", code=1)
    assert PDB_DENIAL_MESSAGE in output
    assert get_pod(api, "zk-2")["metadata"]["uid"] == third["uid"]
    assert read_nodes(cluster)[third["node"]]["unschedulable"] is True, "kubectl leaves the node cordoned"
    ensemble = cluster.read_ensemble()
    assert (ensemble["quorum"]["serving"], ensemble["quorum"]["canLose"]) == (2, 0)
    for name in ("zk-0", "zk-2"):
        assert znodes.get(index_members(ensemble)[name], path) == b"world"

    assert kubectl(cluster, "uncordon", first["node"]) == f"node/{first['node']} uncordoned\n"
    moved = index_members(wait_for_serving(cluster))
    assert moved["zk-1"]["node"] == first["node"]
    assert znodes.get(moved["zk-1"], path) == b"world"

    assert "pod/zk-2 evicted" in drain(cluster, third["node"])
    wait_for("zk-2 to be unschedulable", lambda: find_unschedulable_condition(api, "zk-2"))
    for node in (second["node"], third["node"]):
        kubectl(cluster, "uncordon", node)
    after = wait_for_healthy(cluster)
    for member in after["members"]:
        assert znodes.get(member, path) == b"world"


def find_unschedulable_condition(api: RawApiClient, name: str) -> Any | None:
    """Return the pod's PodScheduled condition if the scheduler has no node for it, else None."""
    pod = get_pod(api, name)
    if pod["status"].get("phase") != "Pending":
        return None
    conditions = pod["status"].get("conditions", ())
    return next((c for c in conditions if c["type"] == "PodScheduled" and c.get("reason") == "Unschedulable"), None)
