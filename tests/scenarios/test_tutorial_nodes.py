"""The tutorial's "Tolerating Node Failure" and "Surviving Maintenance", as zktui checks them."""

import re
from typing import Any

from tests.scenarios.api import RawApiClient
from tests.scenarios.check_reports import list_messages, run_chapter
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.nodes import ZONE_LABEL, get_member_nodes, list_spare_nodes, one_zone_per_node, patch_nodes
from tests.scenarios.waits import PDBS_PATH, PODS_PATH


def list_failure_outcomes(check: Any) -> list[tuple[str, ...]]:
    """Return the result, the node or zone, its members, and the voters that remain up, for each simulated failure."""
    pattern = re.compile(r"(\S+) \((zk-.*?)\) .*?(\d/\d) up")
    return [(item["result"], *pattern.findall(item["message"])[0]) for item in check["evidence"]]


def test_node_checks_report_placement_and_anti_affinity(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member_nodes = get_member_nodes(cluster)
    checks = run_chapter(cluster, "node-failure")
    placement = {evidence["member"]: evidence["message"] for evidence in checks["placement"]["evidence"]}
    actual = {
        p["metadata"]["name"]: p["spec"]["nodeName"] for p in api.get(f"{PODS_PATH}?labelSelector=app%3Dzk")["items"]
    }
    assert member_nodes == actual
    assert {pod: message.partition(",")[0] for pod, message in placement.items()} == actual
    assert checks["anti-affinity"]["result"] == "pass"
    assert [message.partition(":")[0] for message in list_messages(checks["anti-affinity"])] == ["required"]
    assert sorted(list_failure_outcomes(checks["single-node"])) == sorted(
        ("pass", node, pod, "2/3") for pod, node in member_nodes.items()
    )


def test_zone_check_warns_when_one_zone_holds_majority(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member_nodes = get_member_nodes(cluster)
    two_zones = {node: {ZONE_LABEL: "east" if pod != "zk-2" else "west"} for pod, node in member_nodes.items()}
    with patch_nodes(api, "labels", two_zones):
        checks = run_chapter(cluster, "node-failure")
        assert checks["single-zone"]["result"] == "warn"
        assert list_failure_outcomes(checks["single-zone"]) == [
            ("warn", "east", "zk-0, zk-1", "1/3"),
            ("pass", "west", "zk-2", "2/3"),
        ]
        assert f"{member_nodes['zk-2']}, zone west" in list_messages(checks["placement"])
    three_zones = {node: {ZONE_LABEL: f"zone-{pod}"} for pod, node in member_nodes.items()}
    with patch_nodes(api, "labels", three_zones):
        assert run_chapter(cluster, "node-failure")["single-zone"]["result"] == "pass"


def test_maintenance_check_warns_when_move_puts_quorum_into_one_zone(
    cluster: ScenarioCluster, api: RawApiClient
) -> None:
    member_nodes = get_member_nodes(cluster)
    leader = cluster.find_member("leader")
    # The first follower to move can only go to a spare node, which shares the leader's zone.
    shared = {node: {ZONE_LABEL: "shared"} for node in (leader["node"], *list_spare_nodes(api, member_nodes))}
    with one_zone_per_node(api), patch_nodes(api, "labels", shared):
        start = run_chapter(cluster, "maintenance")["start"]
    assert start["result"] == "warn"
    assert any("zone shared" in message for message in list_messages(start)), start


def test_maintenance_check_order_matches_plan(cluster: ScenarioCluster, api: RawApiClient) -> None:
    member_nodes = get_member_nodes(cluster)
    with one_zone_per_node(api):
        checks = run_chapter(cluster, "maintenance")
    assert checks["start"]["result"] == "pass"
    assert "PDB allows 1 disruption" in list_messages(checks["start"])[0]
    # The check must report the same order and placements as the maintenance plan.
    plan = cluster.zktui("maintain", *member_nodes.values(), "--ignore-daemonsets", "--plan", "-o", "json").json()
    order = [node["name"] for node in plan["nodes"]]
    first, *steps = list_messages(checks["order"])
    assert f"(zktui maintain {order[0]})" in first
    placements = {member["pod"]: member["landing"] for node in plan["nodes"] for member in node["members"]}
    assert [re.findall(r"^\d+|node-\d+", step) for step in steps] == [
        [str(number), node, *placements[pod]]
        for number, node in enumerate(order, 1)
        for pod in (next(name for name, member_node in member_nodes.items() if member_node == node),)
    ]


def test_maintenance_check_warns_without_spare_node_and_fails_with_two_pdbs(
    cluster: ScenarioCluster, api: RawApiClient
) -> None:
    member_nodes = get_member_nodes(cluster)
    with patch_nodes(api, "spec", {name: {"unschedulable": True} for name in list_spare_nodes(api, member_nodes)}):
        checks = run_chapter(cluster, "maintenance")
        assert checks["order"]["result"] == "warn"
        # Only the first member has no free node. Each later one moves to the node drained before its own.
        assert "Pending" in list_messages(checks["order"])[1]
    budget = api.get(f"{PDBS_PATH}/zk-pdb")
    second = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "another"},
        "spec": {"maxUnavailable": 1, "selector": budget["spec"]["selector"]},
    }
    api.create(PDBS_PATH, second)
    try:
        checks = run_chapter(cluster, "maintenance", code=1)
        assert checks["start"]["result"] == checks["order"]["result"] == "fail"
        assert {evidence["result"] for evidence in checks["order"]["evidence"]} == {"fail"}
        assert "one PDB" in checks["order"]["advice"]
    finally:
        api.delete(f"{PDBS_PATH}/another")
    with one_zone_per_node(api):
        assert run_chapter(cluster, "maintenance")["start"]["result"] == "pass"
