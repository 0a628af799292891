"""Ensembles that were misjudged: bound to the pod IP, spread over two namespaces, split, or no ensemble at all."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import CLUSTER, Stage, eventually
from tests.scenarios.extra_ensembles import NO_GO, SHORT, evicted, playing, pods, typed
from tests.scenarios.fault_proxy import Between
from tests.scenarios.shapes import PEERS, Shape, budget, container, service, stateful_set, template, zoo_cfg

LABELS = {"app": "zk"}
embedded_only = pytest.mark.skipif(CLUSTER != "embedded", reason="not on real nodes: it needs the demo's volumes")


def format_host(namespace: str, ordinal: int) -> str:
    return f"zk-{ordinal}.zk-hs.{namespace}.svc.cluster.local"


def build_shape(namespace: str, config: str, replicas: int = 3, **annotations: str) -> Shape:
    probe = {"tcpSocket": {"port": 2181}, "periodSeconds": 1}
    server = container("zookeeper", "zookeeper:3.9", {"client": 2181}, readinessProbe=probe)
    workload = stateful_set("zk", "zk-hs", replicas, template(LABELS, config, [server], LABELS, **annotations))
    workload["spec"]["updateStrategy"] = {"type": "OnDelete"}
    objects = [service("zk-hs", LABELS), budget("zk", LABELS, maxUnavailable=1), workload]
    return Shape(namespace, objects, "app=zk", ["zk-hs"])


def build_bound_shape(namespace: str, *, admin_server: bool) -> Shape:
    """The real image cannot fill in `{ip}`, so there each server line binds the client port to the pod's name."""
    hosts = {n + 1: format_host(namespace, n) for n in range(3)}
    admin = {"admin__enableServer": str(admin_server).lower()}
    if CLUSTER == "real":
        return build_shape(namespace, zoo_cfg({n: f"{host}:{PEERS};{host}:2181" for n, host in hosts.items()}, **admin))
    lines = {n: f"{host}:{PEERS}" for n, host in hosts.items()}
    return build_shape(namespace, zoo_cfg(lines, clientPort="2181", clientPortAddress="{ip}", **admin))


def wait_for_voters(stage: Stage, serving: int, *flags: str) -> list[Any]:
    def read() -> list[Any] | None:
        result = stage.zktui(*flags, "status", "-o", "json")
        ensembles: list[Any] = result.json()["ensembles"] if result.code == 0 else []
        ready = all(member["ready"] for ensemble in ensembles for member in ensemble["members"])
        return ensembles if ready and {ensemble["quorum"]["serving"] for ensemble in ensembles} == {serving} else None

    return eventually(f"{serving} serving voters", read)


def read_status_without_exec(stage: Stage, folder: Path, namespace: str) -> Any:
    with Between(stage.kubeconfig, folder / "between", [("^(GET|POST) .*/exec", "forbidden")] * 1000) as between:
        result = stage.zktui("--kubeconfig", str(between.kubeconfig), "-n", namespace, "status", "-o", "json")
    return result.json()["ensembles"][0]


def test_bound_to_the_pod_ip(theatre: Stage, folder: Path) -> None:
    shape = build_bound_shape("podip", admin_server=False)
    with playing(theatre, shape, folder):
        (ensemble,) = wait_for_voters(theatre, 3, "-n", shape.name)
        assert all("clientPortAddress" in member["note"] for member in ensemble["members"])

        blind = read_status_without_exec(theatre, folder, shape.name)
        assert blind["quorum"]["health"] == "unknown"
        assert all("clientPortAddress" in member["message"] for member in blind["members"])

        leader = next(member for member in ensemble["members"] if member["role"] == "leader")
        result = theatre.zktui("-n", shape.name, "maintain", leader["node"], "--yes", *SHORT, "-o", "jsonl")
        assert result.code == 0, result
        assert evicted(result) == [leader["pod"]]


def test_bound_to_the_pod_ip_with_admin_server(theatre: Stage, folder: Path) -> None:
    shape = build_bound_shape("podip-admin", admin_server=True)
    with playing(theatre, shape, folder):
        wait_for_voters(theatre, 3, "-n", shape.name)
        ensemble = read_status_without_exec(theatre, folder, shape.name)
        assert (ensemble["quorum"]["health"], ensemble["quorum"]["serving"]) == ("quorum", 3)
        assert {member["source"] for member in ensemble["members"]} == {"AdminServer"}


@embedded_only
def test_two_namespaces(theatre: Stage, folder: Path) -> None:
    """Both namespaces have their zk-0 on the drained node, so a pod's name alone identifies nothing."""
    hosts = [*(format_host("east", n) for n in range(3)), *(format_host("west", n) for n in range(2))]
    config = zoo_cfg({n: f"{host}:{PEERS}" for n, host in enumerate(hosts, start=1)}, clientPort="2181")
    east, west = build_shape("east", config), build_shape("west", config, 2, first_id="4")
    with playing(theatre, east, folder):
        node = next(pod for pod in pods(theatre, east) if pod["metadata"]["name"] == "zk-0")["spec"]["nodeName"]
        path = folder / "west.json"
        west.objects[-1]["spec"]["replicas"] = 1
        path.write_text(json.dumps(west.manifest()))
        others = [f"node-{n}" for n in range(1, 5) if f"node-{n}" != node]
        typed(theatre, "cordon", *others)
        try:
            typed(theatre, "apply", "-f", str(path))
            eventually("west/zk-0 on a node", lambda: any(p["spec"].get("nodeName") for p in pods(theatre, west)))
            typed(theatre, "uncordon", *others)
            typed(theatre, "-n", "west", "scale", "statefulset", "zk", "--replicas=2")
            namesakes = [ensemble["members"][0] for ensemble in wait_for_voters(theatre, 5, "-A")]
            assert [(member["pod"], member["node"]) for member in namesakes] == [("zk-0", node)] * 2
            plan = theatre.zktui("-A", "maintain", node, "--plan")
            assert plan.code == 0, plan

            # The run is killed after its first eviction, and resumed without -A.
            command = [sys.executable, "-m", "zktui", "-A", "maintain", node, "--yes", *SHORT, "-o", "jsonl"]
            with subprocess.Popen(command, env=theatre.environment(), stdout=subprocess.PIPE, text=True) as run:
                assert run.stdout is not None
                events: list[Any] = []
                for line in run.stdout:
                    events.append(json.loads(line))
                    if events[-1]["kind"] == "gone":
                        run.kill()
                        break
                run.wait(CLUSTER_DEADLINE)
            resumed = theatre.zktui("-n", "west", "resume", "--yes", "-o", "jsonl")
            assert resumed.code == 0, resumed
            events += resumed.documents()
            steps = [event["kind"] for event in events if event["kind"] in ("evict", "rejoined")]
            assert steps == ["evict", "rejoined"] * 2, "one member at a time"
            assert {event["uid"] for event in events if event["kind"] == "evict"} == {m["uid"] for m in namesakes}
            quorums = [event["data"] for event in events if event["kind"] == "quorum"]
            assert {quorum["voters"] for quorum in quorums} == {5}
            assert quorums[-1]["serving"] == 5
        finally:
            typed(theatre, "delete", "namespace", "west", "--grace-period=1")


def test_standalone_servers_and_split_brain(theatre: Stage, folder: Path) -> None:
    separate = build_shape("split", zoo_cfg({}, clientPort="2181"))
    lines = {n + 1: f"{format_host('split', n)}:{PEERS}" for n in range(3)}
    with playing(theatre, separate, folder) as play:
        message = "zk-0, zk-1 and zk-2 run in standalone mode: they are separate servers with separate data"
        eventually("three separate servers", lambda: message in theatre.zktui("-n", "split", "status").out)
        plan = theatre.zktui("-n", "split", "maintain", pods(theatre, separate)[0]["spec"]["nodeName"], "--plan")
        assert plan.code == NO_GO, plan
        assert "separate servers with separate data" in " ".join(plan.out.split())
        assert "can't be read" not in plan.out, plan

        play(build_shape("split", zoo_cfg(lines, clientPort="2181")), 3)
        typed(theatre, "-n", "split", "delete", "pod", "zk-1", "zk-2", "--wait=false")
        (ensemble,) = wait_for_voters(theatre, 2, "-n", "split")
        (warning,) = ensemble["warnings"]
        assert warning.startswith("zk-0 runs in standalone mode and holds separate data")
        assert warning in theatre.zktui("-n", "split", "status").out
