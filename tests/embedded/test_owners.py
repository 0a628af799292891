"""An ensemble of three Deployments, each with a claim, and an observer that belongs to a custom set, by kubectl."""

from __future__ import annotations

import json
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.cluster import Stage, eventually, kubectl_program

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
JVM = "-Dsun.net.inetaddr.ttl=1 -Dsun.net.inetaddr.negative.ttl=0"
"""Java keeps an address for 30 s, and a pod that comes back has another."""
SET = {"apiVersion": "example.org/v1", "kind": "ServerSet", "name": "seer", "uid": "5e70", "controller": True}


def template(server: str, number: int, **volume: Any) -> Any:
    """Metadata and spec of a pod whose image is nobody's here."""
    notes = {"zktui.demo/zoo.cfg": ZOO_CFG, "zktui.demo/first-id": str(number), "zktui.demo/jvm": JVM}
    mounts = [{"name": "data", "mountPath": "/data"}]
    container = {"name": "server", "image": "example.org/any:1", "command": ["run.sh"], "volumeMounts": mounts}
    spec = {"containers": [container], "volumes": [{"name": "data", **volume}]}
    return {"metadata": {"labels": {"server": server}, "annotations": notes}, "spec": spec}


def manifest() -> list[Any]:
    found: list[Any] = []
    for server in (*VOTERS, "seer"):
        spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": {"server": server}}
        ports = [{"name": "client", "port": 2281}]
        service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": server}}
        found.append({**service, "spec": {**spec, "ports": ports}})
    for number, server in enumerate(VOTERS, 1):
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        about = {"metadata": {"name": server}}
        found.append({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **about, "spec": claim})
        pod = template(server, number, persistentVolumeClaim={"claimName": server})
        spec = {"selector": {"matchLabels": {"server": server}}, "template": pod}
        found.append({"apiVersion": "apps/v1", "kind": "Deployment", **about, "spec": spec})
    seer = template("seer", 4, emptyDir={})
    seer["metadata"] |= {"name": "seer-0", "ownerReferences": [SET]}
    seer["spec"] |= {"hostname": "seer-0", "subdomain": "seer"}
    return [*found, {"apiVersion": "v1", "kind": "Pod", **seer}]


@pytest.fixture
def bare(tmp_path: Path) -> Generator[Stage]:
    if kubectl_program() is None:
        pytest.skip("kubectl is not on the PATH, and not built yet (make e2e)")
    playing = Stage(tmp_path, 4, 0)
    try:
        eventually("the kubeconfig", playing.kubeconfig.exists, DEADLINE)
        yield playing
    finally:
        playing.strike()


def typed(stage: Stage, *words: str) -> str:
    ended = stage.kubectl(*words)
    assert ended.code == 0, ended
    return ended.out


def pods(stage: Stage) -> dict[str, Any]:
    """The one pod of each server; empty while there are others."""
    found = json.loads(typed(stage, "get", "pods", "-o", "json"))["items"]
    named = {pod["metadata"]["labels"]["server"]: pod for pod in found}
    return named if len(found) == len(named) == 4 else {}


def modes(stage: Stage) -> list[str]:
    """What the servers say that they are, once all of them serve."""
    found: list[str] = []
    for pod in pods(stage).values():
        asked = stage.kubectl("exec", pod["metadata"]["name"], "--", "sh", "-c", "echo srvr | nc localhost 2281")
        found += [line.removeprefix("Mode: ") for line in asked.out.splitlines() if line.startswith("Mode: ")]
    return sorted(found) if len(found) == 4 else []


def evicted(stage: Stage, server: str) -> tuple[Any, Any]:
    """The server's pod before and after its node is drained of it."""
    before = pods(stage)[server]
    typed(stage, "exec", before["metadata"]["name"], "--", "touch", "/data/mark")
    node = before["spec"]["nodeName"]
    typed(stage, "drain", node, f"--pod-selector=server={server}", "--delete-emptydir-data")
    assert eventually("all four to serve again", lambda: modes(stage)) == ["follower", "follower", "leader", "observer"]
    typed(stage, "uncordon", node)
    after = pods(stage)[server]
    assert after["metadata"]["uid"] != before["metadata"]["uid"]
    assert after["spec"]["nodeName"] != node
    return before, after


def test_pods_of_any_owner_serve_and_come_back(bare: Stage, tmp_path: Path) -> None:
    path = tmp_path / "manifest.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": manifest()}))
    typed(bare, "apply", "-f", str(path))
    assert eventually("a quorum", lambda: modes(bare)) == ["follower", "follower", "leader", "observer"]
    for server in VOTERS:
        assert f'deployment "{server}" successfully rolled out' in typed(bare, "rollout", "status", f"deploy/{server}")

    before, after = evicted(bare, "zoo1")
    assert after["metadata"]["name"] != before["metadata"]["name"]
    files = typed(bare, "exec", after["metadata"]["name"], "--", "ls", "/data").split()
    assert {"mark", "myid", "version-2"} <= {*files}, "the claim's disk came along"

    before, after = evicted(bare, "seer")
    assert after["metadata"]["name"] == before["metadata"]["name"] == "seer-0"
    assert "mark" not in typed(bare, "exec", "seer-0", "--", "ls", "/data").split()
