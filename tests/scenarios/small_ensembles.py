"""Ensembles of any size whose members may share a node, for scenarios that restart members."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios import shapes
from tests.scenarios.cluster import CLUSTER_KIND, CommandResult, ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import list_pods, run_kubectl
from tests.scenarios.shapes import Shape

LABELS = {"app": "zk"}
QUICK_FLAGS = ("--yes", "--dwell", "1s")
ACCEPT_DEGRADED = ("--acknowledge", "degraded")


def accept_no_return(namespace: str) -> list[str]:
    """Return the flags with which a rollout gives three members a template that fits no node."""
    return [f"--acknowledge=no-return:{namespace}/zk-{ordinal}" for ordinal in range(3)]


def make_shape(namespace: str, replicas: int = 3, strategy: str = "RollingUpdate") -> Shape:
    """Return an ensemble whose members may share a node. A single replica has no server lines and runs standalone."""
    servers = {n + 1: f"zk-{n}.zk-hs.{namespace}.svc.cluster.local:{shapes.PEER_PORTS}" for n in range(replicas)}
    config = shapes.make_zoo_cfg(servers if replicas > 1 else {}, clientPort="2181", syncLimit="2")
    config = config.replace("whitelist=srvr", "whitelist=srvr,conf")
    probe = {"tcpSocket": {"port": 2181}, "periodSeconds": 1}
    server = shapes.make_container("zookeeper", "zookeeper:3.9", {"client": 2181}, readinessProbe=probe)
    pod = shapes.make_pod_template(LABELS, config, [server], {"app": "none"})
    pod["spec"]["terminationGracePeriodSeconds"] = 2
    statefulset = shapes.make_stateful_set("zk", "zk-hs", replicas, pod)
    statefulset["spec"]["updateStrategy"] = {"type": strategy}
    objects = [
        shapes.make_service("zk-hs", LABELS),
        shapes.make_pdb("zk", LABELS, maxUnavailable=replicas // 2),
        statefulset,
    ]
    return Shape(namespace, objects, "app=zk", ["zk-hs"], members=replicas)


def run_zktui(cluster: ScenarioCluster, shape: Shape, *arguments: str) -> CommandResult:
    return cluster.zktui("-n", shape.name, *arguments)


def wait_for_serving(cluster: ScenarioCluster, shape: Shape, count: int) -> dict[str, Any]:
    """Wait until `count` voters are serving under a leader, and return the Ready members by name."""

    def read_members() -> dict[str, Any] | None:
        for ensemble in run_zktui(cluster, shape, "status", "-o", "json").json()["ensembles"]:
            if (ensemble["quorum"]["health"], ensemble["quorum"]["serving"]) == ("quorum", count):
                return {member["pod"]: member for member in ensemble["members"] if member["ready"]}
        return None

    return wait_for(
        f"{count} serving voters", lambda: (members := read_members()) and len(members) >= count and members
    )


def list_uids(cluster: ScenarioCluster, shape: Shape) -> dict[str, str]:
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in list_pods(cluster, shape)}


@contextmanager
def deploy_any_size(cluster: ScenarioCluster, shape: Shape, folder: Path) -> Iterator[None]:
    """Apply a shape with any number of members, and delete its StatefulSet afterwards."""
    if CLUSTER_KIND != "embedded":
        pytest.skip("not on real nodes: the test needs the demo's faults or its volume provisioner")
    apply_shape(cluster, shape, folder)
    try:
        wait_for_serving(cluster, shape, shape.members)
        yield
    finally:
        run_kubectl(cluster, "-n", shape.name, "delete", "statefulset", "zk")


def apply_shape(cluster: ScenarioCluster, shape: Shape, folder: Path) -> None:
    path = folder / "manifest.json"
    path.write_text(json.dumps(shape.to_manifest()))
    run_kubectl(cluster, "apply", "-f", str(path))
