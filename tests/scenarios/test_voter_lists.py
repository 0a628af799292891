"""Ensembles whose members list different or missing voters. A removal must be safe under every voter list."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import (
    EXIT_NO_GO,
    NODES,
    SHORT_WAIT_FLAGS,
    assert_no_outage_except_elections,
    deploy_shape,
    list_evicted_pods,
    list_pods,
    run_kubectl,
    run_maintenance,
)
from tests.scenarios.shapes import Shape, make_scaled_shape
from tests.scenarios.waits import wait_for_healthy


def read_ensemble(cluster: ScenarioCluster, shape: Shape) -> Any:
    (ensemble,) = cluster.zktui("-n", shape.name, "status", "-o", "json").json()["ensembles"]
    return ensemble


def wait_for_voters(cluster: ScenarioCluster, shape: Shape, serving: int, voters: int) -> Any:
    """Wait until zktui reports these numbers of serving and total voters, and return the ensemble."""

    def probe() -> Any:
        ensemble = read_ensemble(cluster, shape)
        quorum = ensemble["quorum"]
        return ensemble if (quorum["serving"], quorum["voters"]) == (serving, voters) else None

    return wait_for(f"{serving} of {voters} voters to serve", probe, interval=1.0)


def test_no_eviction_while_only_three_of_five_voters_serve(empty_cluster: ScenarioCluster, folder: Path) -> None:
    """The ensemble grows from three to five with nodes for only three. Losing one more member would be an outage."""
    with deploy_shape(empty_cluster, make_scaled_shape(3, 3), folder) as apply_shape:
        wait_for_voters(empty_cluster, make_scaled_shape(3, 3), 3, 3)
        run_kubectl(empty_cluster, "-n", "grown", "delete", "statefulset", "zookeeper")
        run_kubectl(empty_cluster, "-n", "grown", "wait", "--for=delete", "pods", "--selector=app=zookeeper")
        run_kubectl(empty_cluster, "cordon", NODES[-1])
        five = make_scaled_shape(5, 5)
        apply_shape(five, 3)
        wait_for_voters(empty_cluster, five, 3, 5)
        before = list_running_pods(empty_cluster, five)
        for name, node in before.values():
            plan = empty_cluster.zktui("-n", "grown", "maintain", node, "--plan")
            assert plan.code == EXIT_NO_GO, plan
            assert name in plan.out and "3/5 up" in plan.out, plan
        result = empty_cluster.zktui(
            "-n", "grown", "maintain", node, "--yes", "--timeout", "6", *SHORT_WAIT_FLAGS, "-o", "jsonl"
        )
        assert result.code != 0 and list_evicted_pods(result) == [], result
        assert list_running_pods(empty_cluster, five) == before
        run_kubectl(empty_cluster, "uncordon", NODES[-1])


def list_running_pods(cluster: ScenarioCluster, shape: Shape) -> dict[str, tuple[str, str]]:
    """Map the UID of each running pod to its name and node."""
    return {
        pod["metadata"]["uid"]: (pod["metadata"]["name"], pod["spec"]["nodeName"])
        for pod in list_pods(cluster, shape)
        if pod["status"].get("phase") == "Running"
    }


def test_maintenance_keeps_quorum_when_old_members_lack_new_voter(empty_cluster: ScenarioCluster, folder: Path) -> None:
    """After a scale-up without a restart, the old members still list three voters, and the new member lists four."""
    four = make_scaled_shape(4, 4)
    with deploy_shape(empty_cluster, make_scaled_shape(3, 3), folder) as apply_shape:
        wait_for_voters(empty_cluster, make_scaled_shape(3, 3), 3, 3)
        apply_shape(four, 4)
        wait_for_voters(empty_cluster, four, 4, 4)
        result, stats = run_maintenance(empty_cluster, four, folder, *NODES)
    assert result.code == 0, result
    assert len(list_evicted_pods(result)) == len(stats.evictions) == 4
    assert_no_outage_except_elections(stats)
    assert stats.writes.is_durable, stats.writes


@pytest.mark.real
def test_growth_by_two_voters_is_refused_and_can_be_taken_back(cluster: ScenarioCluster) -> None:
    wait_for_healthy(cluster)
    uids = ("get", "pods", "zk-0", "zk-1", "zk-2", "-o", "jsonpath={.items[*].metadata.uid}")
    before = run_kubectl(cluster, *uids)
    pointer = "/spec/template/spec/containers/0/command/2"
    command = run_kubectl(cluster, "get", "sts/zk", "-o", "jsonpath={.spec.template.spec.containers[0].command[2]}")
    growth = [
        {"op": "replace", "path": "/spec/replicas", "value": 5},
        {"op": "replace", "path": pointer, "value": command.replace("--servers=3", "--servers=5")},
    ]

    assert cluster.zktui("rollout", "pause", "zk").code == 0
    run_kubectl(cluster, "patch", "sts/zk", "--type=json", "-p", json.dumps(growth))
    try:
        wait_for("the new pods", lambda: cluster.kubectl("get", "pods", "zk-3", "zk-4").code == 0)
        resume = cluster.zktui("rollout", "resume", "zk", "--yes", "--spare", "0", "--acknowledge", "degraded")
        assert resume.code == EXIT_NO_GO and "scale statefulset/zk --replicas=3" in resume.err, resume
        for advisor in ("status", "where", "check"):
            assert "rollout resume" not in cluster.zktui(advisor).out
    finally:
        run_kubectl(cluster, "scale", "statefulset/zk", "--replicas=3")
        wait_for(
            "the new pods to end", lambda: not run_kubectl(cluster, "get", "pods", "zk-3", "zk-4", "--ignore-not-found")
        )
        wait_for_healthy(cluster)
        undo = cluster.zktui("rollout", "undo", "zk", "--yes")
        run_kubectl(cluster, "delete", "pvc", "datadir-zk-3", "datadir-zk-4")

    assert undo.code == 0, undo
    assert run_kubectl(cluster, *uids) == before
    assert cluster.zktui("rollout", "status", "zk").code == 0
