"""Tests of `zktui demo --break`, observed through zktui itself. Each test leaves the ensemble healthy."""

import subprocess
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, run_command, wait_for
from tests.scenarios.waits import PODS_PATH, index_members, kubectl, require_kubectl, wait_for_healthy


def run_break(cluster: ScenarioCluster, fault: str, code: int = 0) -> str:
    result = cluster.zktui("demo", "--break", fault)
    assert result.code == code, result
    return result.out.strip() if code == 0 else result.err.strip()


@pytest.fixture(autouse=True)
def healthy_cluster(cluster: ScenarioCluster) -> Generator[None]:
    wait_for_healthy(cluster)
    yield
    run_break(cluster, "nothing")
    wait_for_healthy(cluster)


def read_role(cluster: ScenarioCluster, pod: str) -> str:
    return index_members(cluster.read_ensemble())[pod]["role"]


def read_restart_count(cluster: ScenarioCluster, pod: str) -> int:
    return index_members(cluster.read_ensemble())[pod]["restarts"]


@pytest.mark.sample
def test_killed_leader_restarts(cluster: ScenarioCluster) -> None:
    leader = cluster.find_member("leader")["pod"]
    assert run_break(cluster, "kill-member=leader").startswith(leader)
    wait_for("the leader to restart", lambda: read_restart_count(cluster, leader) >= 1, DEADLINE)


def test_frozen_leader_is_replaced(cluster: ScenarioCluster) -> None:
    leader = cluster.find_member("leader")["pod"]
    assert run_break(cluster, "freeze-member=leader") == f"{leader} is frozen"
    assert "frozen " + leader in run_break(cluster, "list")
    others = [pod for pod in ("zk-0", "zk-1", "zk-2") if pod != leader]
    wait_for("another leader", lambda: "leader" in [read_role(cluster, pod) for pod in others])
    assert run_break(cluster, f"thaw-member={leader}").startswith(leader)


def test_partitioned_member_stops_serving(cluster: ScenarioCluster) -> None:
    follower = cluster.find_member("follower")["pod"]
    assert run_break(cluster, f"cut-member={follower}").startswith(follower)
    wait_for("the follower to stop serving", lambda: read_role(cluster, follower) not in ("leader", "follower"))
    wait_for("only two members to be serving", lambda: cluster.read_ensemble()["quorum"]["serving"] == 2)
    assert run_break(cluster, f"join-member={follower}").startswith(follower)


def test_stopped_node_stops_its_member_and_restarts_same_pod(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member = cluster.find_member("follower")
    pod, node = member["pod"], member["node"]
    assert f"{node} is stopped" in run_break(cluster, f"stop-node={node}")
    wait_for("only two members to be serving", lambda: cluster.read_ensemble()["quorum"]["serving"] == 2)

    def read_ready_status() -> str:
        conditions = api.get(f"/api/v1/nodes/{node}")["status"]["conditions"]
        return next(condition["status"] for condition in conditions if condition["type"] == "Ready")

    wait_for("the node to be Unknown", lambda: read_ready_status() == "Unknown")
    uid = api.get(f"{PODS_PATH}/{pod}")["metadata"]["uid"]
    assert f"{node} is started" in run_break(cluster, f"start-node={node}")
    wait_for("the node to be Ready", lambda: read_ready_status() == "True")
    assert api.get(f"{PODS_PATH}/{pod}")["metadata"]["uid"] == uid, "the pod must be restarted, not recreated"


def run_node_command(cluster: ScenarioCluster, command: str, node: str) -> None:
    result = run_command(["sh", "-c", command.replace("{node}", node)], cluster.build_env())
    assert result.code == 0, result


def test_rebooted_node_restarts_its_member_and_stays_ready(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member = cluster.find_member("follower")
    pod, node = member["pod"], member["node"]
    nodes = api.get("/api/v1/nodes")
    before = next(item for item in nodes["items"] if item["metadata"]["name"] == node)
    run_node_command(cluster, cluster.get_reboot_command(), node)
    for event in api.watch("/api/v1/nodes", nodes["metadata"]["resourceVersion"], int(DEADLINE)):
        status = event["object"]["status"]
        assert ("Ready", "True") in [(condition["type"], condition["status"]) for condition in status["conditions"]]
        is_same_node = event["object"]["metadata"]["uid"] == before["metadata"]["uid"]
        if is_same_node and status["nodeInfo"]["bootID"] != before["status"]["nodeInfo"]["bootID"]:
            break
    else:
        pytest.fail(f"{node} did not report a new boot ID")
    wait_for("the member to restart", lambda: read_restart_count(cluster, pod) == member["restarts"] + 1)
    assert index_members(wait_for_healthy(cluster))[pod]["uid"] == member["uid"]


def test_member_of_replaced_node_serves_on_the_new_node_with_its_volume(tmp_path: Path) -> None:
    """There is no spare node, so only the replacement can take the member."""
    own = ScenarioCluster(tmp_path, 1, 1)
    try:
        own.wait_for_quorum()
        assert own.zktui("znode", "create", "/kept", "value").code == 0
        run_node_command(own, own.get_replace_command(), "node-1")
        wait_for("zk-0 on node-2", lambda: [m["node"] for m in own.read_ensemble()["members"]] == ["node-2"])
        own.wait_for_quorum()
        assert own.zktui("znode", "get", "/kept").out.strip() == "value"
    finally:
        own.stop()


def test_api_server_failure_and_restart(cluster: ScenarioCluster) -> None:
    assert "600s" in run_break(cluster, "fail-api=600")
    assert cluster.zktui("status").code != 0
    assert run_break(cluster, "nothing") == "all faults are cleared"
    run_break(cluster, "restart-api=1")
    wait_for("the API server to recover", lambda: cluster.zktui("status").code == 0, DEADLINE)


def test_unknown_fault_is_rejected(cluster: ScenarioCluster) -> None:
    assert "unknown fault nonsense" in run_break(cluster, "nonsense", code=2)


def test_pkill_in_pod_kills_only_its_server(cluster: ScenarioCluster, host_jvm: subprocess.Popen[bytes]) -> None:
    require_kubectl()
    before = {pod: member["restarts"] for pod, member in index_members(cluster.read_ensemble()).items()}
    assert kubectl(cluster, "exec", "zk-1", "--", "pkill", "java") == ""
    wait_for("zk-1 to restart", lambda: read_restart_count(cluster, "zk-1") > before["zk-1"])
    assert kubectl(cluster, "exec", "zk-1", "--", "sh", "-c", "pkill java") == ""
    wait_for("zk-1 to restart again", lambda: read_restart_count(cluster, "zk-1") > before["zk-1"] + 1)
    after = {pod: member["restarts"] for pod, member in index_members(wait_for_healthy(cluster)).items()}
    assert {pod: after[pod] - before[pod] for pod in before} == {"zk-0": 0, "zk-1": 2, "zk-2": 0}
    assert host_jvm.poll() is None, "a JVM outside the cluster was killed"
    # The host's JVM is also invisible from inside the pod.
    assert "HostSleeper" not in kubectl(cluster, "exec", "zk-1", "--", "ps", "-ef")
