"""The printed plan: the summary, the --explain output and the JSON document."""

from __future__ import annotations

from typing import Any, cast

from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import ALL_NODES, PLAN_OPTIONS, edit_budgets, make_drain_plan, make_world
from zktui.cli.handlers import plan_explain
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.cli.handlers.plan_format import build_plan_document, format_plan, format_verdict
from zktui.maintenance.model.run import Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation


def test_explain_lists_placements_gates_and_steps() -> None:
    text = plan_explain.format_explanation(make_drain_plan(make_world(), ALL_NODES))
    assert "zk-1, follower" in text
    assert "not on node-3: zk-2 is there, and anti-affinity keeps them apart" in text
    assert "✓ quorum: 2 of 3 serve without zk-1, majority is 2" in text
    assert "… alone: the lease in default is to be taken" in text
    assert "default/daemon-2, stay: managed by DaemonSet" in text
    rows = [" ".join(line.split()) for line in text.splitlines()]
    assert "7 node-2 evict zk-1 1 → 0 2, majority 2" in rows
    assert "8 node-4 serves again zk-1 0 → 1 3, majority 2" in rows


def test_client_impact_pluralizes_and_omits_unknown_counts() -> None:
    plan = make_drain_plan(make_world(), ("node-2",))
    (member,) = plan.nodes[0].members
    with_counts = replace(member, connections=1, watches=2, ephemerals=None)
    nodes = (replace(plan.nodes[0], members=(with_counts,)),)
    assert "client impact: 1 connection, 2 watches\n" in plan_explain.format_explanation(replace(plan, nodes=nodes))
    nodes_without_counts = (replace(nodes[0], members=(replace(with_counts, connections=None, watches=None),)),)
    assert "client impact" not in plan_explain.format_explanation(replace(plan, nodes=nodes_without_counts))


def test_plan_shows_order_savings_and_client_impact() -> None:
    text = format_plan(make_drain_plan(make_world(), ALL_NODES))
    assert "up to 1 eviction and 1 election fewer than in the order given" in text
    assert "Shortest known session timeout: 1 s." in text


def test_plan_is_no_go_until_finding_is_acknowledged() -> None:
    sim = make_world()
    edit = edit_budgets()(sim)
    plan = make_drain_plan(sim, ("node-2",), edit=edit)
    assert format_verdict(plan) == "no-go until this is accepted: --acknowledge no-budget"
    assert get_plan_exit_code(plan) == 3 and build_plan_document(plan)["go"] is False
    assert build_plan_document(plan)["unacknowledged"] == ["no-budget"]
    options = replace(PLAN_OPTIONS, acknowledged=frozenset({"no-budget"}))
    acknowledged_plan = make_drain_plan(sim, ("node-2",), options, edit)
    assert get_plan_exit_code(acknowledged_plan) == 0 and build_plan_document(acknowledged_plan)["go"] is True


def test_members_in_several_namespaces_get_qualified_names() -> None:
    plan = make_drain_plan(make_world(), ("node-2",))
    (node,) = plan.nodes
    (member,) = node.members
    warned = replace(member, findings=(Finding(FindingLevel.WARN, "its data is lost"),))
    other = replace(warned, pod=member.pod._replace(namespace="other"), findings=())
    assert f"! {member.pod.name}" not in format_plan(replace(plan, nodes=(replace(node, members=(warned,)),)))
    text = format_plan(replace(plan, nodes=(replace(node, members=(warned, other)),)))
    assert "! default/zk-1: its data is lost" in text and "other/zk-1 " in text


def test_plan_document_has_steps_and_client_impact() -> None:
    document = build_plan_document(make_drain_plan(make_world(), ("node-2",)))
    steps = document["steps"]
    assert isinstance(steps, list)
    actions = [step["action"] for step in steps if isinstance(step, dict)]
    assert actions == ["cordon", "evict", "evict", "return", "hold", "uncordon"]
    assert steps[2] == {
        "action": "evict",
        "node": "node-2",
        "namespace": "default",
        "pod": "zk-1",
        "member": True,
        "allowedBefore": 1,
        "allowedAfter": 0,
        "servingVoters": 2,
        "majority": 2,
        "waits": False,
    }
    nodes = document["nodes"]
    assert isinstance(nodes, list) and isinstance(nodes[0], dict)
    members = nodes[0]["members"]
    assert isinstance(members, list) and isinstance(members[0], dict)
    assert members[0]["connections"] is None
    gates = members[0]["gates"]
    assert isinstance(gates, list) and len(gates) == 6
    assert {"clientGapSeconds", "shortestSessionTimeoutSeconds", "cordonedAhead", "saves"} <= document.keys()


def test_failed_reads_are_shown_as_unknown_instead_of_empty() -> None:
    """A denied read of PDBs, nodes or pods is not shown as "no budget", "nowhere" or "no member"."""

    def deny_nodes_and_budgets(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](snapshot.at, None, "forbidden", denied=True)
        return replace(snapshot, nodes=forbidden, budgets=dict.fromkeys(snapshot.budgets, forbidden))

    plan = make_drain_plan(make_world(), ("node-2",), edit=deny_nodes_and_budgets)
    text = format_plan(plan)
    assert "no budget" not in text and "nowhere: it waits" not in text
    assert text.count("not known") >= 2
    (node,) = cast("list[dict[str, Any]]", build_plan_document(plan)["nodes"])
    (member,) = node["members"]
    assert (member["landing"], member["waitsForUncordon"], member["disruptionsAllowed"]) == (None, None, None)

    def deny_pods(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](snapshot.at, None, "forbidden", denied=True)
        return replace(snapshot, pods_by_node={"node-2": forbidden}, pods=dict.fromkeys(snapshot.pods, forbidden))

    plan = make_drain_plan(make_world(), ("node-2",), edit=deny_pods)
    assert "no member of the ensemble runs here" not in format_plan(plan)
    assert "whether a member runs here is not known" in format_plan(plan)
    (node,) = cast("list[dict[str, Any]]", build_plan_document(plan)["nodes"])
    assert node["members"] is None
    assert "nothing runs here" not in plan_explain.format_explanation(plan)
