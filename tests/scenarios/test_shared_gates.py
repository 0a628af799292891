"""Rollouts and drills beside a frozen, a standalone or an unschedulable member."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios import shapes
from tests.scenarios.cluster import CLUSTER, Ended, Stage, eventually
from tests.scenarios.extra_ensembles import NO_GO, playing, pods, typed
from tests.scenarios.shapes import Shape

LABELS = {"app": "zk"}
QUICK = ("--yes", "--dwell", "1s")


def create_ensemble(namespace: str, replicas: int = 3, strategy: str = "RollingUpdate") -> Shape:
    """Return an ensemble whose members may share a node. A single replica has no server lines and runs standalone."""
    servers = {n + 1: f"zk-{n}.zk-hs.{namespace}.svc.cluster.local:{shapes.PEERS}" for n in range(replicas)}
    config = shapes.zoo_cfg(servers if replicas > 1 else {}, clientPort="2181", syncLimit="2")
    config = config.replace("whitelist=srvr", "whitelist=srvr,conf")
    probe = {"tcpSocket": {"port": 2181}, "periodSeconds": 1}
    server = shapes.container("zookeeper", "zookeeper:3.9", {"client": 2181}, readinessProbe=probe)
    pod = shapes.template(LABELS, config, [server], {"app": "none"})
    pod["spec"]["terminationGracePeriodSeconds"] = 2
    statefulset = shapes.stateful_set("zk", "zk-hs", replicas, pod)
    statefulset["spec"]["updateStrategy"] = {"type": strategy}
    objects = [shapes.service("zk-hs", LABELS), shapes.budget("zk", LABELS, maxUnavailable=replicas // 2), statefulset]
    return Shape(namespace, objects, "app=zk", ["zk-hs"], members=replicas)


def run(stage: Stage, shape: Shape, *arguments: str) -> Ended:
    return stage.zktui("-n", shape.name, *arguments)


def wait_for_serving(stage: Stage, shape: Shape, count: int) -> dict[str, Any]:
    """Wait until `count` voters serve under a leader, and return the members by name."""

    def read_members() -> dict[str, Any] | None:
        for ensemble in run(stage, shape, "status", "-o", "json").json()["ensembles"]:
            if (ensemble["quorum"]["health"], ensemble["quorum"]["serving"]) == ("quorum", count):
                return {member["pod"]: member for member in ensemble["members"] if member["ready"]}
        return None

    return eventually(
        f"{count} serving voters", lambda: (members := read_members()) and len(members) >= count and members
    )


def list_uids(stage: Stage, shape: Shape) -> dict[str, str]:
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods(stage, shape)}


@contextmanager
def deployed(stage: Stage, shape: Shape, folder: Path) -> Iterator[None]:
    """Apply a shape with any number of members, and delete its StatefulSet afterwards."""
    if CLUSTER != "embedded":
        pytest.skip("not on real nodes: it needs the demo's faults or its volume provisioner")
    apply(stage, shape, folder)
    try:
        wait_for_serving(stage, shape, shape.members)
        yield
    finally:
        typed(stage, "-n", shape.name, "delete", "statefulset", "zk")


def apply(stage: Stage, shape: Shape, folder: Path) -> None:
    path = folder / "manifest.json"
    path.write_text(json.dumps(shape.manifest()))
    typed(stage, "apply", "-f", str(path))


def test_undo_repairs_the_member_that_cannot_start_first(theatre: Stage, folder: Path) -> None:
    shape = create_ensemble("stuck")
    with playing(theatre, shape, folder):
        before = wait_for_serving(theatre, shape, 3)
        assert run(theatre, shape, "rollout", "pause").code == 0
        apart = {"affinity": shapes.apart(LABELS), "nodeSelector": {"kubernetes.io/hostname": before["zk-2"]["node"]}}
        patch = json.dumps({"spec": {"template": {"spec": apart}}})
        typed(theatre, "-n", shape.name, "patch", "statefulset", "zk", "-p", patch)
        stuck = run(theatre, shape, "rollout", "resume", *QUICK, "--timeout", "30s")
        assert stuck.code == NO_GO, stuck
        assert "zk-1 is down: FailedScheduling" in stuck.out, stuck

        undone = run(theatre, shape, "rollout", "undo", *QUICK, "--override", "zk", "-o", "json")
        assert undone.code == 0, undone
        assert undone.json()["replaced"] == ["zk-1", "zk-2"]
        assert wait_for_serving(theatre, shape, 3)["zk-0"]["uid"] == before["zk-0"]["uid"]
        assert not any("nodeSelector" in pod["spec"] for pod in pods(theatre, shape))


def test_a_standalone_member_is_not_restarted_without_its_code(theatre: Stage, folder: Path) -> None:
    shape = create_ensemble("grow", 1, "OnDelete")
    with deployed(theatre, shape, folder):
        apply(theatre, create_ensemble("grow", 3, "OnDelete"), folder)
        assert wait_for_serving(theatre, shape, 2)["zk-0"]["role"] == "standalone"
        eventually("all pods to be Ready", lambda: len(wait_for_serving(theatre, shape, 2)) == 3)
        before = list_uids(theatre, shape)
        for command in (
            ("drill", "process", "zk-0", "--yes"),
            ("rollout", "restart", *QUICK, "--override", "zk"),
            ("set-resources", "--requests", "cpu=10m", *QUICK, "--override", "zk"),
        ):
            refused = run(theatre, shape, *command)
            assert refused.code == NO_GO, refused
            assert "--acknowledge data-loss:grow/zk-0" in refused.err, refused
        assert list_uids(theatre, shape) == before
        assert not any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods(theatre, shape))

        accept = ("--override", "zk", "--acknowledge", "data-loss:grow/zk-0")
        joined = run(theatre, shape, "rollout", "resume", *QUICK, *accept, "-o", "json")
        assert (joined.code, joined.json()["replaced"]) == (0, ["zk-0"]), joined
        wait_for_serving(theatre, shape, 3)


def test_five_voters_with_a_frozen_one_keep_their_spare(theatre: Stage, folder: Path) -> None:
    """No healthy member goes while one is frozen, but the frozen one itself does: it makes no evidence stale."""
    shape = create_ensemble("default", 5)
    with deployed(theatre, shape, folder):
        assert theatre.zktui("demo", "--break", "freeze-member=zk-0").code == 0
        wait_for_serving(theatre, shape, 4)
        before = list_uids(theatre, shape)

        held = run(theatre, shape, "rollout", "restart", *QUICK, "--override", "zk", "--timeout", "5s")
        assert held.code == NO_GO, held
        assert "3 of 5 serve without zk-4, majority is 3 and 1 to spare" in held.out, held
        assert list_uids(theatre, shape) == before

        on_delete = {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}}
        typed(theatre, "patch", "statefulset", "zk", "-p", json.dumps(on_delete))
        resumed = run(theatre, shape, "rollout", "resume", *QUICK, "--override", "zk", "-o", "json")
        assert resumed.code == 0, resumed
        assert (resumed.json()["replaced"][0], resumed.json()["left"]) == ("zk-0", [])
