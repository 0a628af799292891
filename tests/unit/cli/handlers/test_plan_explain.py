"""The plan as it is printed: in full with --explain, and as a document."""

from __future__ import annotations

from typing import Any, cast

from msgspec.structs import replace

from tests.unit.maintenance.plans import ALL, DRAIN, budgets, planned, world
from zktui.cli.handlers import plan_explain
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.cli.handlers.plan import build_plan_document, format_plan, format_verdict
from zktui.maintenance.model.run import Finding, FindingLevel
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation


def test_explain_tells_each_landing_each_gate_and_each_step() -> None:
    told = plan_explain.format_explanation(planned(world(), ALL))
    assert "zk-1, follower" in told
    assert "not on node-3: zk-2 is there, and anti-affinity keeps them apart" in told
    assert "✓ quorum: 2 of 3 serve without zk-1, majority is 2" in told
    assert "… alone: the lease in default is to be taken" in told
    assert "default/daemon-2, stay: managed by DaemonSet" in told
    rows = [" ".join(line.split()) for line in told.splitlines()]
    assert "7 node-2 evict zk-1 1 → 0 2, majority 2" in rows
    assert "8 node-4 serves again zk-1 0 → 1 3, majority 2" in rows


def test_figures_of_clients_agree_with_their_words() -> None:
    found = planned(world(), ("node-2",))
    (member,) = found.nodes[0].members
    told = replace(member, connections=1, watches=2, ephemerals=None)
    nodes = (replace(found.nodes[0], members=(told,)),)
    assert "client impact: 1 connection, 2 watches\n" in plan_explain.format_explanation(replace(found, nodes=nodes))
    silent = (replace(nodes[0], members=(replace(told, connections=None, watches=None),)),)
    assert "client impact" not in plan_explain.format_explanation(replace(found, nodes=silent))


def test_the_plan_says_what_its_order_saves_and_what_clients_feel() -> None:
    told = format_plan(planned(world(), ALL))
    assert "up to 1 eviction and 1 election fewer than in the order given" in told
    assert "away for about 4 s; the shortest session timeout known is 1 s" in told


def test_a_plan_that_is_to_be_accepted_is_no_go_until_it_is() -> None:
    table = world()
    edit = budgets()(table)
    found = planned(table, ("node-2",), edit=edit)
    assert format_verdict(found) == "no-go until this is accepted: --acknowledge no-budget"
    assert get_plan_exit_code(found) == 3 and build_plan_document(found)["go"] is False
    assert build_plan_document(found)["unacknowledged"] == ["no-budget"]
    known = planned(table, ("node-2",), replace(DRAIN, acknowledged=frozenset({"no-budget"})), edit)
    assert get_plan_exit_code(known) == 0 and build_plan_document(known)["go"] is True


def test_members_of_several_namespaces_are_told_apart() -> None:
    found = planned(world(), ("node-2",))
    (node,) = found.nodes
    (member,) = node.members
    lost = replace(member, findings=(Finding(FindingLevel.WARN, "its data is lost"),))
    other = replace(lost, pod=member.pod._replace(namespace="other"), findings=())
    assert f"! {member.pod.name}" not in format_plan(replace(found, nodes=(replace(node, members=(lost,)),)))
    told = format_plan(replace(found, nodes=(replace(node, members=(lost, other)),)))
    assert "! default/zk-1: its data is lost" in told and "other/zk-1 " in told


def test_the_document_has_the_steps_and_who_feels_them() -> None:
    told = build_plan_document(planned(world(), ("node-2",)))
    steps = told["steps"]
    assert isinstance(steps, list)
    assert [step["action"] for step in steps if isinstance(step, dict)] == [
        "cordon",
        "evict",
        "evict",
        "return",
        "hold",
        "uncordon",
    ]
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
    nodes = told["nodes"]
    assert isinstance(nodes, list) and isinstance(nodes[0], dict)
    members = nodes[0]["members"]
    assert isinstance(members, list) and isinstance(members[0], dict)
    assert members[0]["connections"] is None
    gates = members[0]["gates"]
    assert isinstance(gates, list) and len(gates) == 6
    assert {"clientGapSeconds", "shortestSessionTimeoutSeconds", "cordonedAhead", "saves"} <= told.keys()


def test_what_could_not_be_read_is_neither_none_nor_nowhere() -> None:
    """A missing right on budgets is not "no budget", on nodes not "nowhere to land", on pods not "no member"."""

    def denied(facts: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](facts.at, None, "forbidden", denied=True)
        return replace(facts, nodes=forbidden, budgets=dict.fromkeys(facts.budgets, forbidden))

    found = planned(world(), ("node-2",), edit=denied)
    told = format_plan(found)
    assert "no budget" not in told and "nowhere: it waits" not in told
    assert told.count("not known") >= 2
    (node,) = cast("list[dict[str, Any]]", build_plan_document(found)["nodes"])
    (member,) = node["members"]
    assert (member["landing"], member["waitsForUncordon"], member["disruptionsAllowed"]) == (None, None, None)

    def unlisted(facts: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](facts.at, None, "forbidden", denied=True)
        return replace(facts, pods_by_node={"node-2": forbidden}, pods=dict.fromkeys(facts.pods, forbidden))

    found = planned(world(), ("node-2",), edit=unlisted)
    assert "no member of the ensemble runs here" not in format_plan(found)
    assert "whether a member runs here is not known" in format_plan(found)
    (node,) = cast("list[dict[str, Any]]", build_plan_document(found)["nodes"])
    assert node["members"] is None
    assert "nothing runs here" not in plan_explain.format_explanation(found)
