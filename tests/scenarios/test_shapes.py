"""Maintenance of every common ensemble shape, verified independently by each member's `srvr`."""

import shlex
from pathlib import Path

import pytest

from tests.scenarios.check_reports import SIGNAL_CODES
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.extra_ensembles import (
    EXIT_NO_GO,
    NODES,
    SHORT_WAIT_FLAGS,
    assert_no_outage_except_elections,
    deploy_shape,
    find_pod_node,
    list_evicted_pods,
    list_pods,
    run_kubectl,
    run_maintenance,
)
from tests.scenarios.shapes import MOVABLE_SHAPES, make_deployments_shape, make_weighted_shape

REAL_SHAPE = "deployments-with-claims"
"""Its members are replaced by ReplicaSets, and each has its own Service. The other drains use a StatefulSet."""
OTHER_SHAPES = [name for name in MOVABLE_SHAPES if name != REAL_SHAPE]


@pytest.mark.parametrize("shape_name", [pytest.param(REAL_SHAPE, marks=pytest.mark.real), *OTHER_SHAPES])
def test_maintain_all_nodes_causes_one_election_and_no_outage(
    empty_cluster: ScenarioCluster, folder: Path, shape_name: str
) -> None:
    shape = MOVABLE_SHAPES[shape_name]()
    with deploy_shape(empty_cluster, shape, folder):
        result, stats = run_maintenance(empty_cluster, shape, folder, *NODES)
    assert result.code == 0, result
    assert len(list_evicted_pods(result)) == len({*stats.evictions}) == len(stats.evictions) == 3
    assert stats.elections == 1
    assert_no_outage_except_elections(stats)
    assert stats.writes.is_durable, stats.writes


def test_evicting_member_with_majority_weight_requires_accept_outage(
    empty_cluster: ScenarioCluster, folder: Path
) -> None:
    shape = make_weighted_shape("clickhouse", 10, 1, 1)
    with deploy_shape(empty_cluster, shape, folder):
        member_nodes = {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in list_pods(empty_cluster, shape)}
        light, heavy = ("zookeeper-1", "zookeeper-2"), "zookeeper-0"
        result, stats = run_maintenance(empty_cluster, shape, folder, *(member_nodes[name] for name in light))
        assert result.code == 0, result
        assert sorted(list_evicted_pods(result)) == sorted(stats.evictions) == [*light]
        assert stats.elections <= 1
        assert_no_outage_except_elections(stats)

        node = find_pod_node(empty_cluster, shape, heavy)
        rejected = empty_cluster.zktui("-n", shape.name, "maintain", node, "--yes", *SHORT_WAIT_FLAGS)
        assert rejected.code == EXIT_NO_GO, rejected
        assert "--accept-outage" in rejected.out + rejected.err
        result, stats = run_maintenance(empty_cluster, shape, folder, node, "--accept-outage")
        assert result.code == 0, result
        assert list_evicted_pods(result) == [*stats.evictions] == [heavy]
        assert stats.whole_since is not None


def test_emptydir_member_requires_delete_emptydir_data(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_deployments_shape(claims=False)
    with deploy_shape(empty_cluster, shape, folder):
        args = (list_pods(empty_cluster, shape)[0]["spec"]["nodeName"], "--acknowledge", "no-budget")
        rejected = empty_cluster.zktui("-n", shape.name, "maintain", *args, "--yes", *SHORT_WAIT_FLAGS)
        assert rejected.code == EXIT_NO_GO, rejected
        assert "--delete-emptydir-data" in rejected.out + rejected.err
        result, stats = run_maintenance(empty_cluster, shape, folder, *args, "--delete-emptydir-data")
        assert result.code == 0, result
        assert len(list_evicted_pods(result)) == len(stats.evictions) == 1
        assert_no_outage_except_elections(stats)
        assert stats.writes.is_durable, "the new member must have synced all writes"


@pytest.mark.sample
def test_checks_pass_on_deployments_and_offer_valid_patches(empty_cluster: ScenarioCluster, folder: Path) -> None:
    shape = make_deployments_shape(claims=True)
    with deploy_shape(empty_cluster, shape, folder):
        chapters = ("deploy", "identity", "discovery", "storage", "node-failure", "process")
        wait_for("three serving voters", lambda: "3/3" in empty_cluster.zktui("-n", shape.name, "status").out)
        result = empty_cluster.zktui("-n", shape.name, "check", *chapters, "-o", "json")
        (ensemble,) = result.json()["ensembles"]
        failed = {check["code"] for check in ensemble["checks"] if check["result"] in ("fail", "unknown")}
        assert failed <= {"process.user"}, "only the image's default user may fail a check"
        skipped = {check["code"] for check in ensemble["skipped"]} - SIGNAL_CODES
        skipped.discard("process.usage")  # The demo's containers have no cgroups.
        assert skipped == {"deploy.management", "identity.hostname"}
        commands = [shlex.split(line) for check in ensemble["checks"] for line in check["patch"]]
        assert {tuple(args[3:6]) for args in commands} >= {("patch", "deployment", f"zoo{n}") for n in (1, 2, 3)}
        for args in commands:
            run_kubectl(empty_cluster, *args[1:], "--dry-run=server")
