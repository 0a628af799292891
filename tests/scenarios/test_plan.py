"""Maintenance plans: node selection, predicted cost, required acknowledgments, and the annotations of a cordon."""

from typing import Any

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import PDB_PATH, PDBS_PATH, SHORT_DWELL, read_nodes, wait_for_healthy


@pytest.mark.real
def test_ensemble_nodes_plan_simulates_every_step(cluster: ScenarioCluster) -> None:
    before = wait_for_healthy(cluster)
    result = cluster.zktui("maintain", "--ensemble-nodes", "--plan", "-o", "json")
    assert result.code == 0, result
    plan = result.json()
    leader = next(m for m in before["members"] if m["role"] == "leader")
    names = [node["name"] for node in plan["nodes"]]
    assert set(names) == {"node-1", "node-2", "node-3", "node-4"}, (
        "the first evicted member can move only to the empty node"
    )
    assert names[0] not in {member["node"] for member in before["members"]}
    assert plan["nodes"][-1]["name"] == leader["node"]
    assert (plan["evictions"], plan["elections"]) == (3, 1)
    moves = [s for s in plan["steps"] if s["member"]]
    assert [(s["action"], s["allowedBefore"], s["allowedAfter"], s["servingVoters"]) for s in moves] == [
        ("evict", 1, 0, 2),
        ("return", 0, 1, 3),
    ] * 3
    assert plan["clientGapSeconds"] > 0 and plan["shortestSessionTimeoutSeconds"] == 4.0, "min_session_timeout=4000"
    for node in plan["nodes"]:
        for member in node["members"]:
            assert member["connections"] <= 1, "only a readiness probe may count, not zktui's own connections"
            assert isinstance(member["watches"], int)
            assert member["ephemerals"] is None, "cons and dump are disabled, and mntr counts the whole ensemble"
            assert {gate["standing"] for gate in member["gates"]} <= {"ok", "waiting"}
    wait_for_healthy(cluster)


def test_plan_combines_named_nodes_with_selector_and_explains(cluster: ScenarioCluster) -> None:
    result = cluster.zktui(
        "maintain", "node-1", "-l", "kubernetes.io/hostname in (node-2,node-3)", "--plan", "--explain"
    )
    assert result.code == 0, result
    for expected in ("3 nodes", "Simulation", "Pre-eviction checks", "anti-affinity with zk-"):
        assert expected in result.out
    no_match = cluster.zktui("maintain", "-l", "zone=moon", "--plan")
    assert no_match.code == 3 and "zone=moon" in no_match.err


def test_ensemble_without_pdb_requires_acknowledgment(cluster: ScenarioCluster, api: RawApiClient) -> None:
    original_pdb = api.get(PDB_PATH)
    member = next(m for m in wait_for_healthy(cluster)["members"] if m["role"] == "follower")
    api.delete(PDB_PATH)
    try:
        plan = cluster.zktui("maintain", member["node"], "--plan", "-o", "json")
        assert plan.code == 3 and plan.json()["unacknowledged"] == ["no-budget"]
        rejected = cluster.zktui("maintain", member["node"], "--yes", *SHORT_DWELL)
        assert rejected.code == 3 and "--acknowledge no-budget" in rejected.err
        assert wait_for_healthy(cluster)["members"] and read_nodes(cluster)[member["node"]]["unschedulable"] is False
        accepted = cluster.zktui("maintain", member["node"], "--yes", *SHORT_DWELL, "--acknowledge", "no-budget")
        assert accepted.code == 0, accepted
    finally:
        restored_pdb = {**original_pdb, "metadata": {"name": "zk-pdb", "namespace": "default"}, "status": {}}
        api.create(PDBS_PATH, restored_pdb)
        wait_for("the PDB to allow a disruption", lambda: api.get(PDB_PATH)["status"].get("disruptionsAllowed") == 1)
    wait_for_healthy(cluster)


def test_plan_rejects_member_covered_by_two_pdbs(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """The API server would respond to each eviction with 500."""
    before = wait_for_healthy(cluster)
    member = next(m for m in before["members"] if m["role"] == "follower")
    spec = api.get(PDB_PATH)["spec"]
    api.create(PDBS_PATH, {"metadata": {"name": "another"}, "spec": spec})
    try:
        plan = cluster.zktui("maintain", member["node"], "--plan", "-o", "json")
        assert plan.code == 3 and plan.json()["go"] is False
        (planned,) = plan.json()["nodes"][0]["members"]
        assert "two-budgets" in [finding["code"] for finding in planned["findings"]]
        rejected = cluster.zktui("maintain", member["node"], "--yes", *SHORT_DWELL)
        assert rejected.code == 3 and "(another, zk-pdb)" in rejected.out
    finally:
        api.delete(f"{PDBS_PATH}/another")
        api.wait_for_deletion(f"{PDBS_PATH}/another")
    wait_for("the PDB to allow a disruption", lambda: api.get(PDB_PATH)["status"].get("disruptionsAllowed") == 1)
    assert [m["uid"] for m in wait_for_healthy(cluster)["members"]] == [m["uid"] for m in before["members"]]


def test_keep_node_annotates_cordon_with_run_and_autoscaler_opt_outs(
    cluster: ScenarioCluster, api: RawApiClient
) -> None:
    used = {m["node"] for m in wait_for_healthy(cluster)["members"]}
    empty = next(n for n in ("node-1", "node-2", "node-3", "node-4") if n not in used)
    path = f"/api/v1/nodes/{empty}"
    existing_annotations = {"cluster-autoscaler.kubernetes.io/scale-down-disabled": "false"}
    api.patch(path, {"metadata": {"annotations": existing_annotations}})
    leave_result = cluster.zktui(
        "maintain", empty, "--yes", *SHORT_DWELL, "--keep-node", "--hold", "leave", "-o", "jsonl"
    )
    try:
        assert leave_result.code == 0, leave_result
        annotations = get_annotations(api, path)
        runs = list((cluster.folder / "state" / "zktui" / "runs").glob("*.jsonl"))
        assert annotations["zktui/run"] in {run.stem for run in runs}
        assert annotations["karpenter.sh/do-not-disrupt"] == "true"
        assert annotations["cluster-autoscaler.kubernetes.io/scale-down-disabled"] == "true"
        plan = cluster.zktui("maintain", empty, "--plan", "-o", "json").json()
        cordoned = next(f for f in plan["nodes"][0]["findings"] if f["code"] == "was-cordoned")
        assert annotations["zktui/run"] in cordoned["message"]
    finally:
        api.patch(path, {"spec": {"unschedulable": None}})
        keys_to_remove = ("zktui/run", "zktui/kept", "karpenter.sh/do-not-disrupt", *existing_annotations)
        api.patch(path, {"metadata": {"annotations": dict.fromkeys(keys_to_remove)}})

    hold_result = cluster.zktui("maintain", empty, "--yes", *SHORT_DWELL, "--keep-node", "-o", "jsonl")
    assert hold_result.code == 0, hold_result
    assert not any(key.startswith(("zktui/", "karpenter.sh/")) for key in get_annotations(api, path))
    wait_for_healthy(cluster)


def get_annotations(api: RawApiClient, path: str) -> dict[str, Any]:
    return api.get(path)["metadata"].get("annotations") or {}


def test_plan_is_single_line_in_jsonl(cluster: ScenarioCluster) -> None:
    result = cluster.zktui("maintain", "--ensemble-nodes", "--plan", "-o", "jsonl")
    assert [line["kind"] for line in result.json_lines()] == ["Plan"]
