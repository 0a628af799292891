"""A kubectl test of an ensemble of three Deployments, each with a PVC, and an observer owned by a custom set."""

import json
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.embedded.helpers import run_kubectl, start_empty_cluster
from tests.scenarios.cluster import ScenarioCluster, wait_for

VOTERS = ("zoo1", "zoo2", "zoo3")
PORTS = "2888:3888"
ZOO_CFG = f"""tickTime=2000
initLimit=10
syncLimit=5
dataDir=/data
clientPort=2281
4lw.commands.whitelist=srvr
server.1=zoo1:{PORTS}
server.2=zoo2:{PORTS}
server.3=zoo3:{PORTS}
server.4=seer-0.seer:{PORTS}:observer
"""
JVM_FLAGS = "-Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=0"
"""Java caches an address for 30 s by default, but a recreated pod has a new one."""
CUSTOM_SET_OWNER = {
    "apiVersion": "example.org/v1",
    "kind": "ServerSet",
    "name": "seer",
    "uid": "5e70",
    "controller": True,
}


def make_pod_template(server: str, server_id: int, **volume: Any) -> Any:
    """Return the metadata and spec of a pod whose image is unknown to the demo."""
    annotations = {"zktui.demo/zoo.cfg": ZOO_CFG, "zktui.demo/first-id": str(server_id), "zktui.demo/jvm": JVM_FLAGS}
    mounts = [{"name": "data", "mountPath": "/data"}]
    container = {"name": "server", "image": "example.org/any:1", "command": ["run.sh"], "volumeMounts": mounts}
    spec = {"containers": [container], "volumes": [{"name": "data", **volume}]}
    return {"metadata": {"labels": {"server": server}, "annotations": annotations}, "spec": spec}


def make_manifest() -> list[Any]:
    objects: list[Any] = []
    for server in (*VOTERS, "seer"):
        spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"server": server}}
        ports = [{"name": "client", "port": 2281}]
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": server}}
        objects.append({**service, "spec": {**spec, "ports": ports}})
    for number, server in enumerate(VOTERS, 1):
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        named = {"metadata": {"name": server}}
        objects.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **named, "spec": claim})
        pod = make_pod_template(server, number, persistentVolumeClaim={"claimName": server})
        spec = {"selector": {"matchLabels": {"server": server}}, "template": pod}
        objects.append({"apiVersion": "apps/v1", "kind": "Deployment", **named, "spec": spec})
    observer = make_pod_template("seer", 4, emptyDir={})
    observer["metadata"] |= {"name": "seer-0", "ownerReferences": [CUSTOM_SET_OWNER]}
    observer["spec"] |= {"hostname": "seer-0", "subdomain": "seer"}
    return [*objects, {"apiVersion": "v1", "kind": "Pod", **observer}]


@pytest.fixture
def empty_cluster(tmp_path: Path) -> Generator[ScenarioCluster]:
    with start_empty_cluster(tmp_path, nodes=4) as cluster:
        yield cluster


def get_pods_by_server(cluster: ScenarioCluster) -> dict[str, Any]:
    """Return the pod of each server, or an empty dict unless each has exactly one pod."""
    pods = json.loads(run_kubectl(cluster, "get", "pods", "-o", "json"))["items"]
    by_server = {pod["metadata"]["labels"]["server"]: pod for pod in pods}
    return by_server if len(pods) == len(by_server) == 4 else {}


def read_modes(cluster: ScenarioCluster) -> list[str]:
    """Return the sorted modes that the servers report, or an empty list unless all four are serving."""
    modes: list[str] = []
    for pod in get_pods_by_server(cluster).values():
        result = cluster.kubectl("exec", pod["metadata"]["name"], "--", "sh", "-c", "echo srvr | nc localhost 2281")
        modes += [line.removeprefix("Mode: ") for line in result.out.splitlines() if line.startswith("Mode: ")]
    return sorted(modes) if len(modes) == 4 else []


def drain_server(cluster: ScenarioCluster, server: str) -> tuple[Any, Any]:
    """Drain the server's pod from its node, and return the pod before and after."""
    before = get_pods_by_server(cluster)[server]
    run_kubectl(cluster, "exec", before["metadata"]["name"], "--", "touch", "/data/mark")
    node = before["spec"]["nodeName"]
    run_kubectl(cluster, "drain", node, f"--pod-selector=server={server}", "--delete-emptydir-data")
    modes = wait_for("all four to serve again", lambda: read_modes(cluster))
    assert modes == ["follower", "follower", "leader", "observer"]
    run_kubectl(cluster, "uncordon", node)
    after = get_pods_by_server(cluster)[server]
    assert after["metadata"]["uid"] != before["metadata"]["uid"]
    assert after["spec"]["nodeName"] != node
    return before, after


def test_pods_of_any_owner_serve_and_rejoin_after_drain(empty_cluster: ScenarioCluster, tmp_path: Path) -> None:
    path = tmp_path / "manifest.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": make_manifest()}))
    run_kubectl(empty_cluster, "apply", "-f", str(path))
    assert wait_for("a quorum", lambda: read_modes(empty_cluster)) == ["follower", "follower", "leader", "observer"]
    for server in VOTERS:
        output = run_kubectl(empty_cluster, "rollout", "status", f"deploy/{server}")
        assert f'deployment "{server}" successfully rolled out' in output

    before, after = drain_server(empty_cluster, "zoo1")
    assert after["metadata"]["name"] != before["metadata"]["name"]
    files = run_kubectl(empty_cluster, "exec", after["metadata"]["name"], "--", "ls", "/data").split()
    assert {"mark", "myid", "version-2"} <= {*files}, "the PVC's data must survive the drain"

    before, after = drain_server(empty_cluster, "seer")
    assert after["metadata"]["name"] == before["metadata"]["name"] == "seer-0"
    assert "mark" not in run_kubectl(empty_cluster, "exec", "seer-0", "--", "ls", "/data").split()
