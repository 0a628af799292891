"""A deleted member's pod lingers, and `zktui deploy` upgrades the released manifest to one that does."""

import json
import time
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.deploying import SMALL_RESOURCES, deploy, list_pod_uids, namespace
from tests.scenarios.waits import PODS_PATH, get_container_status, get_pod, is_ready, kubectl, wait_for_healthy
from zktui.demo.cluster import load_manifest

__all__ = ["namespace"]
RELEASED_MANIFEST = Path(__file__).parents[1] / "golden/stored/4ae89d2/manifests/zookeeper.yaml"


def list_programs(api: RawApiClient, namespace: str, pod: str) -> list[str]:
    """Return the programs of PID 1 and its children."""
    rows = [line.split() for line in api.exec(namespace, pod, "ps", "-efww").out.splitlines()[1:]]
    return [Path(row[7]).name for row in rows if "1" in row[1:3]]


@pytest.mark.real
def test_deleted_member_stays_for_five_seconds(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    uid, deleted_at = get_pod(api, "zk-0")["metadata"]["uid"], time.monotonic()
    api.delete(f"{PODS_PATH}/zk-0")
    wait_for("the pod to be deleted", lambda: get_pod(api, "zk-0")["metadata"].get("uid") != uid)
    assert time.monotonic() - deleted_at >= 5
    wait_for_healthy(cluster)


@pytest.mark.real
def test_lingering_pod_refuses_connections(api: RawApiClient, namespace: str) -> None:
    """The pod lingers until the test ends its `sleep`, so that nothing depends on timing."""
    *_, config_map, stateful_set = load_manifest()
    spec = stateful_set["spec"]["template"]["spec"]
    (container,) = spec["containers"]
    container["command"][2] = container["command"][2].replace("--servers=3", "--servers=1")
    container["env"][-1]["value"] = "600"
    del container["resources"]
    spec |= {"hostname": "zk-0", "subdomain": "zk-hs", "terminationGracePeriodSeconds": 700}
    spec["volumes"].append({"name": "datadir", "emptyDir": {}})
    path = f"/api/v1/namespaces/{namespace}"
    api.create(f"{path}/configmaps", config_map)
    api.create(f"{path}/pods", {"metadata": {"name": "zk-0"}, "spec": spec})
    try:
        wait_for("the server to start", lambda: is_ready(api.get(f"{path}/pods/zk-0")))
        assert list_programs(api, namespace, "zk-0") == ["bash", "java"]
        api.delete(f"{path}/pods/zk-0")
        wait_for("the server to stop", lambda: list_programs(api, namespace, "zk-0") == ["bash", "sleep"])
        assert "Connection refused" in api.exec(namespace, "zk-0", "/opt/scripts/zookeeper-ready", "2181").err
        api.exec(namespace, "zk-0", "pkill", "-9", "sleep")  # it inherits the ignored SIGTERM
    finally:
        api.delete(f"{path}/pods/zk-0", grace=1)
        api.wait_for_deletion(f"{path}/pods/zk-0")


def test_deploy_upgrades_released_manifest(
    cluster: ScenarioCluster, api: RawApiClient, namespace: str, tmp_path: Path
) -> None:
    def apply(*objects: Any) -> None:
        path = tmp_path / "objects.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        kubectl(cluster, "apply", "-n", namespace, "--server-side", "--field-manager=zktui", "-f", str(path))

    def read_state() -> tuple[str, str, str]:
        checked = cluster.zktui("check", "process-failure", "-n", namespace, "-o", "json")
        assert checked.code == 0, checked
        results = {check["code"]: check["result"] for check in checked.json()["ensembles"][0]["checks"]}
        plan = cluster.zktui("maintain", "--ensemble-nodes", "--plan", "-n", namespace, "-o", "json").json()
        return results["process-failure.tree"], results["process-failure.linger"], plan["clients"]["linger"]

    def count_ready(restarts: int) -> int:
        pods = api.get(f"/api/v1/namespaces/{namespace}/pods")["items"]
        restarted = sum(get_container_status(pod).get("restartCount", 0) for pod in pods) == restarts
        return sum(map(is_ready, pods)) if restarted else 0

    released = list(yaml.safe_load_all(RELEASED_MANIFEST.read_text()))
    released[-1]["spec"]["template"]["spec"]["containers"][0]["resources"] = {
        "requests": {"cpu": SMALL_RESOURCES[1], "memory": SMALL_RESOURCES[3]}
    }
    apply(*released)
    wait_for("three Ready members", lambda: count_ready(0) == 3)
    tree, linger, coverage = read_state()
    assert (tree, linger) == ("pass", "warn")
    assert coverage in ("none", "mixed"), "the plan also covers the default ensemble if it shares the nodes"
    before = list_pod_uids(api, namespace)

    deploy(cluster, namespace, *SMALL_RESOURCES, "--yes")
    assert not set(before.values()) & set(list_pod_uids(api, namespace).values())
    assert read_state() == ("pass", "pass", "all")
    assert api.exec(namespace, "zk-0", "pkill", "java").code in (0, 137)  # the container can exit before pkill does
    wait_for("the server to restart", lambda: count_ready(1) == 3)
    status = get_container_status(api.get(f"/api/v1/namespaces/{namespace}/pods/zk-0"))
    assert status["lastState"]["terminated"]["exitCode"] == 143
