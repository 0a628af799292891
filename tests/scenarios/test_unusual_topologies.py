"""Ensembles that are easy to misjudge: bound to the pod IP, in two namespaces, crowded, split, or standalone."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import CLUSTER_KIND, ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import (
    EXIT_NO_GO,
    SHORT_WAIT_FLAGS,
    deploy_shape,
    find_pod_node,
    list_evicted_pods,
    list_pods,
    run_kubectl,
)
from tests.scenarios.fault_proxy import FaultProxy
from tests.scenarios.shapes import (
    PEER_PORTS,
    Shape,
    make_container,
    make_pdb,
    make_pod_template,
    make_service,
    make_stateful_set,
    make_zoo_cfg,
)

LABELS = {"app": "zk"}
embedded_only = pytest.mark.skipif(CLUSTER_KIND != "embedded", reason="not on real nodes: needs the demo's volumes")


def format_host(namespace: str, ordinal: int) -> str:
    return f"zk-{ordinal}.zk-hs.{namespace}.svc.cluster.local"


def make_shape(namespace: str, config: str, replicas: int = 3, **annotations: str) -> Shape:
    probe = {"tcpSocket": {"port": 2181}, "periodSeconds": 1}
    server = make_container("zookeeper", "zookeeper:3.9", {"client": 2181}, readinessProbe=probe)
    workload = make_stateful_set(
        "zk", "zk-hs", replicas, make_pod_template(LABELS, config, [server], LABELS, **annotations)
    )
    workload["spec"]["updateStrategy"] = {"type": "OnDelete"}
    objects = [make_service("zk-hs", LABELS), make_pdb("zk", LABELS, maxUnavailable=1), workload]
    return Shape(namespace, objects, "app=zk", ["zk-hs"])


def make_bound_shape(namespace: str, *, admin_server: bool) -> Shape:
    """Return a shape whose client port is bound to the pod's address.

    The real image cannot fill in `{ip}`, so there each server line binds the client port to the pod's name.
    """
    hosts = {n + 1: format_host(namespace, n) for n in range(3)}
    admin = {"admin__enableServer": str(admin_server).lower()}
    if CLUSTER_KIND == "real":
        return make_shape(
            namespace, make_zoo_cfg({n: f"{host}:{PEER_PORTS};{host}:2181" for n, host in hosts.items()}, **admin)
        )
    lines = {n: f"{host}:{PEER_PORTS}" for n, host in hosts.items()}
    return make_shape(namespace, make_zoo_cfg(lines, clientPort="2181", clientPortAddress="{ip}", **admin))


def wait_for_voters(cluster: ScenarioCluster, serving: int, *flags: str) -> list[Any]:
    def read_ensembles() -> list[Any] | None:
        result = cluster.zktui(*flags, "status", "-o", "json")
        ensembles: list[Any] = result.json()["ensembles"] if result.code == 0 else []
        ready = all(member["ready"] for ensemble in ensembles for member in ensemble["members"])
        return ensembles if ready and {ensemble["quorum"]["serving"] for ensemble in ensembles} == {serving} else None

    return wait_for(f"{serving} serving voters", read_ensembles)


def read_status_without_exec(cluster: ScenarioCluster, folder: Path, namespace: str) -> Any:
    with FaultProxy(cluster.kubeconfig, folder / "proxy", [("^(GET|POST) .*/exec", "forbidden")] * 1000) as proxy:
        result = cluster.zktui("--kubeconfig", str(proxy.kubeconfig), "-n", namespace, "status", "-o", "json")
    return result.json()["ensembles"][0]


def test_members_bound_to_pod_ip_are_queried_by_exec(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_bound_shape("podip", admin_server=False)
    with deploy_shape(empty_cluster, shape, folder):
        (ensemble,) = wait_for_voters(empty_cluster, 3, "-n", shape.name)
        assert all("clientPortAddress" in member["note"] for member in ensemble["members"])

        without_exec = read_status_without_exec(empty_cluster, folder, shape.name)
        assert without_exec["quorum"]["health"] == "unknown"
        assert all("clientPortAddress" in member["message"] for member in without_exec["members"])

        leader = next(member for member in ensemble["members"] if member["role"] == "leader")
        result = empty_cluster.zktui(
            "-n", shape.name, "maintain", leader["node"], "--yes", *SHORT_WAIT_FLAGS, "-o", "jsonl"
        )
        assert result.code == 0, result
        assert list_evicted_pods(result) == [leader["pod"]]


def test_members_bound_to_pod_ip_are_queried_by_admin_server(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_bound_shape("podip-admin", admin_server=True)
    with deploy_shape(empty_cluster, shape, folder):
        wait_for_voters(empty_cluster, 3, "-n", shape.name)
        ensemble = read_status_without_exec(empty_cluster, folder, shape.name)
        assert (ensemble["quorum"]["health"], ensemble["quorum"]["serving"]) == ("quorum", 3)
        assert {member["source"] for member in ensemble["members"]} == {"AdminServer"}


@embedded_only
def test_ensemble_across_two_namespaces_is_drained_one_member_at_a_time(
    empty_cluster: ScenarioCluster, folder: Path
) -> None:
    """Both namespaces have their zk-0 on the drained node, so a pod's name alone identifies nothing."""
    hosts = [*(format_host("east", n) for n in range(3)), *(format_host("west", n) for n in range(2))]
    config = make_zoo_cfg({n: f"{host}:{PEER_PORTS}" for n, host in enumerate(hosts, start=1)}, clientPort="2181")
    east, west = make_shape("east", config), make_shape("west", config, 2, first_id="4")
    with deploy_shape(empty_cluster, east, folder):
        node = find_pod_node(empty_cluster, east, "zk-0")
        path = folder / "west.json"
        west.objects[-1]["spec"]["replicas"] = 1
        path.write_text(json.dumps(west.to_manifest()))
        others = [f"node-{n}" for n in range(1, 5) if f"node-{n}" != node]
        run_kubectl(empty_cluster, "cordon", *others)
        try:
            run_kubectl(empty_cluster, "apply", "-f", str(path))
            wait_for(
                "west/zk-0 to be scheduled",
                lambda: any(p["spec"].get("nodeName") for p in list_pods(empty_cluster, west)),
            )
            run_kubectl(empty_cluster, "uncordon", *others)
            run_kubectl(empty_cluster, "-n", "west", "scale", "statefulset", "zk", "--replicas=2")
            namesakes = [ensemble["members"][0] for ensemble in wait_for_voters(empty_cluster, 5, "-A")]
            assert [(member["pod"], member["node"]) for member in namesakes] == [("zk-0", node)] * 2
            plan = empty_cluster.zktui("-A", "maintain", node, "--plan")
            assert plan.code == 0 and not re.search("cannot (resolve|connect)|Not checked", plan.out), plan

            # With one part selected, the voters of the other still count, and the parts' common name is unambiguous.
            (part,) = empty_cluster.zktui("-A", "--ensemble", "west/zk", "status", "-o", "json").json()["ensembles"]
            assert (part["namespace"], part["quorum"]["serving"]) == ("west", 5), part
            east_nodes = {find_pod_node(empty_cluster, east, f"zk-{n}") for n in range(3)}
            east_only = min(east_nodes - {member["node"] for member in part["members"]})
            for selection in ("east/zk", "zk"):
                plan = empty_cluster.zktui("-A", "--ensemble", selection, "maintain", east_only, "--plan")
                assert plan.code == 0, plan

            # The run is killed after its first eviction, and resumed without -A.
            command = [sys.executable, "-m", "zktui", "-A", "maintain", node, "--yes", *SHORT_WAIT_FLAGS, "-o", "jsonl"]
            with subprocess.Popen(command, env=empty_cluster.build_env(), stdout=subprocess.PIPE, text=True) as run:
                assert run.stdout is not None
                events: list[Any] = []
                for line in run.stdout:
                    events.append(json.loads(line))
                    if events[-1]["kind"] == "gone":
                        run.kill()
                        break
                run.wait(CLUSTER_DEADLINE)
            resumed = empty_cluster.zktui("-n", "west", "resume", "--yes", "-o", "jsonl")
            assert resumed.code == 0, resumed
            events += resumed.json_lines()
            moves = [event for event in events if event["kind"] in ("evict", "rejoined")]
            assert [event["kind"] for event in moves] == ["evict", "rejoined"] * 2, "one member at a time"
            assert {event["uid"] for event in events if event["kind"] == "evict"} == {m["uid"] for m in namesakes}
            quorums = [event["data"] for event in events if event["kind"] == "quorum"]
            assert {quorum["voters"] for quorum in quorums} == {5}
            assert quorums[-1]["serving"] == 5
            # Neither the output nor the report calls both of them zk-0.
            assert all("st/zk-0" in event["text"] for event in moves), moves
            report = empty_cluster.zktui("-n", "west", "runs", "last").out
            assert "east/zk-0 → " in report and "west/zk-0 → " in report, report
        finally:
            run_kubectl(empty_cluster, "delete", "namespace", "west", "--grace-period=1")


def test_suggested_command_spreads_crowded_voters(empty_cluster: ScenarioCluster, folder: Path) -> None:
    lines = {n + 1: f"{format_host('soft', n)}:{PEER_PORTS}" for n in range(3)}
    shape = make_shape("soft", make_zoo_cfg(lines, clientPort="2181"))
    rules = shape.objects[-1]["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"]
    (term,) = rules.pop("requiredDuringSchedulingIgnoredDuringExecution")
    rules["preferredDuringSchedulingIgnoredDuringExecution"] = [{"weight": 1, "podAffinityTerm": term}]

    def list_nodes() -> list[str]:
        return [pod["spec"]["nodeName"] for pod in list_pods(empty_cluster, shape)]

    with deploy_shape(empty_cluster, shape, folder):
        wait_for_voters(empty_cluster, 3, "-n", "soft")
        assert len(set(list_nodes())) == 3
        (spare,) = {f"node-{n}" for n in range(1, 5)} - set(list_nodes())
        run_kubectl(empty_cluster, "cordon", spare)
        try:
            crowding = empty_cluster.zktui(
                "-n", "soft", "maintain", list_nodes()[0], "--yes", *SHORT_WAIT_FLAGS, "-o", "jsonl"
            )
        finally:
            run_kubectl(empty_cluster, "uncordon", spare)
        plan, *_, result = crowding.json_lines()
        assert crowding.code == 0 and "node-quorum" in json.dumps(plan), crowding
        (crowded,) = result["crowdedNodes"]
        assert list_nodes().count(crowded["node"]) == 2
        status = empty_cluster.zktui("-n", "soft", "status").out
        command = next(line for line in status.splitlines() if line.startswith("  $ zktui "))
        spreading = empty_cluster.zktui(*shlex.split(command)[2:], "--yes", "-o", "jsonl")
        assert spreading.code == 0, spreading
        assert len(list_evicted_pods(spreading)) == 1 and len(set(list_nodes())) == 3
        assert spreading.json_lines()[-1]["crowdedNodes"] == []


def test_standalone_servers_and_split_brain_are_reported(empty_cluster: ScenarioCluster, folder: Path) -> None:
    separate = make_shape("split", make_zoo_cfg({}, clientPort="2181"))
    lines = {n + 1: f"{format_host('split', n)}:{PEER_PORTS}" for n in range(3)}
    with deploy_shape(empty_cluster, separate, folder) as apply_shape:
        message = "zk-0, zk-1 and zk-2 run in standalone mode"
        wait_for("three separate servers", lambda: message in empty_cluster.zktui("-n", "split", "status").out)
        plan = empty_cluster.zktui(
            "-n", "split", "maintain", list_pods(empty_cluster, separate)[0]["spec"]["nodeName"], "--plan"
        )
        assert plan.code == EXIT_NO_GO, plan
        assert message in " ".join(plan.out.split()), plan
        assert "cannot read" not in plan.out.lower(), plan

        apply_shape(make_shape("split", make_zoo_cfg(lines, clientPort="2181")), 3)
        run_kubectl(empty_cluster, "-n", "split", "delete", "pod", "zk-1", "zk-2", "--wait=false")
        (ensemble,) = wait_for_voters(empty_cluster, 2, "-n", "split")
        (warning,) = ensemble["warnings"]
        assert warning.startswith("zk-0 ") and "split brain" in warning
        assert warning in empty_cluster.zktui("-n", "split", "status").out
