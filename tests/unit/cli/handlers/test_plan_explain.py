"""The printed plan: its verdict, its summaries, the --explain output and the JSON."""

import re

import pytest
from msgspec.structs import replace

from tests.real_names import EKS, GKE
from tests.unit.maintenance.plan_helpers import (
    ALL_NODES,
    PLAN_OPTIONS,
    edit_budgets,
    make_drain_plan,
    make_named_world,
    make_world,
)
from zktui.cli.handlers.maintain import format_plan, get_plan_exit_code
from zktui.cli.handlers.plan_json import plan_to_json
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Options, Until
from zktui.maintenance.model.plan import DrainAction, PlanStep, PlanStepKind
from zktui.maintenance.planner.document.details import MAX_REASONS
from zktui.maintenance.planner.document.findings import get_remedy
from zktui.maintenance.planner.document.verdict import VerdictKind, build_verdict
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.safety.model.gate import GateName
from zktui.safety.model.placement import Placement
from zktui.safety.review.clients import SESSION_TIMEOUT_CODE
from zktui.safety.snapshot.cluster_snapshot import Observation


def format_rows(plan, *, explain=False):
    return [" ".join(line.split()) for line in format_plan(plan, explain=explain).splitlines()]


def with_member(plan, **changes):
    (node,) = plan.nodes
    return replace(plan, nodes=(replace(node, members=(replace(node.members[0], **changes),)),))


def test_explain_adds_rejected_nodes_gates_and_steps():
    plan = make_drain_plan(make_world(), ALL_NODES)
    member = plan.nodes[1].members[0]
    details = [
        f"node-3: {dict(member.placement.rejections)['node-3']}",
        *(gate.summary for gate in member.gates),
        "default/daemon-2",
        "default/web-2",
        "7 evict zk-1 node-2 1 → 0 2/3 up",
        "8 rejoin zk-1 node-4 0 → 1 3/3 up",
    ]
    assert len(member.gates) == len(GateName)
    for explain in (False, True):
        text = "\n".join(format_rows(plan, explain=explain))
        assert text.startswith(build_verdict(plan).summary)
        assert [detail in text for detail in details] == [explain] * len(details)


def test_blockers_precede_warnings_and_the_table():
    findings = (Finding(FindingLevel.INFO, "[i]"), Finding(FindingLevel.WARN, "[w]"), Finding(FindingLevel.STOP, "[s]"))
    text = format_plan(replace(make_drain_plan(make_world(), ("node-2",)), findings=findings))
    assert re.findall(r"\[.]|MEMBER", text) == ["[s]", "[w]", "MEMBER", "[i]"]


def test_client_counts_are_pluralized_and_omitted_if_unknown():
    plan = with_member(make_drain_plan(make_world(), ("node-2",)), connections=1, watches=2, ephemerals=None)
    assert "Clients 1 connection, 2 watches" in format_rows(plan, explain=True)


def test_member_without_client_counts_is_not_shown_as_having_none():
    plan = with_member(make_drain_plan(make_world(), ("node-2",)), connections=None, watches=None, ephemerals=None)
    assert "Clients not reported" in format_rows(plan, explain=True)


def test_leader_is_shown_to_disconnect_the_clients_of_all_members():
    plan = make_drain_plan(make_world(), ("node-2",))
    follower = with_member(plan, mode=ServerMode.FOLLOWER, connections=417)
    leader = with_member(plan, mode=ServerMode.LEADER, connections=417)
    assert "417" in format_plan(follower)
    assert "417" not in format_plan(leader)
    assert "all members; its own: 417" in " ".join(format_rows(leader, explain=True))


def test_session_timeout_is_shown_only_as_a_warning():
    plan = replace(make_drain_plan(make_world(), ("node-2",)), findings=(), session_timeout=37.0)
    assert plan.client_impact.describe() in format_plan(plan) and "37s" not in format_plan(plan)
    warned = replace(
        plan, findings=(Finding(FindingLevel.WARN, "Sessions of 37s may expire", code=SESSION_TIMEOUT_CODE),)
    )
    assert [row[0] for row in format_rows(warned) if "37s" in row] == ["!"]


def test_other_pods_are_listed_by_what_happens_to_them():
    plan = make_drain_plan(make_world(), ("node-2",))
    (node,) = plan.nodes
    actions = {"a": DrainAction.SKIP, "b": DrainAction.EVICT, "c": DrainAction.REFUSE}
    others = tuple(
        replace(node.others[0], pod=node.others[0].pod._replace(name=name), action=action, findings=())
        for name, action in actions.items()
    )
    rows = format_rows(replace(plan, nodes=(replace(node, others=others),)), explain=True)
    refused, evicted, staying = (row for row in rows if re.search(r"default/[abc]\b", row))
    assert refused.endswith("Refused: default/c") and evicted.endswith("Evicted: default/b") and "default/a" in staying


def test_order_is_explained():
    plan = make_drain_plan(make_world(), ALL_NODES)
    assert plan.order_reasons and plan.savings
    assert all(text in format_plan(plan) for text in (*plan.order_reasons, plan.savings))


def test_member_that_fits_on_no_other_node_is_told_apart_from_one_that_fits():
    plan = make_drain_plan(make_world(), ("node-2",))
    stranded = with_member(plan, placement=Placement((), (("node-4", "cordoned"),)))
    fits, waits = (next(row for row in format_rows(each) if row.startswith("1 node-2")) for each in (plan, stranded))
    assert "node-4" in fits and "node-4" not in waits and "Pending" in waits


def test_other_pods_share_a_step_unless_they_wait_for_a_pdb():
    steps = [PlanStep("n", PlanStepKind.EVICT, f"web-{n}", "shop", waits_for_pdb=n == 3) for n in range(5)]
    rows = format_rows(replace(make_drain_plan(make_world(), ("node-4",)), steps=tuple(steps)), explain=True)
    expected = ["1 evict 3 other pods n", "2 evict web-3 n waits", "3 evict web-4 n"]
    assert [row for row in rows if re.match(r"\d evict", row)] == expected


def test_plan_is_blocked_until_finding_is_acknowledged():
    sim = make_world()
    edit = edit_budgets()(sim)
    plan = make_drain_plan(sim, ("node-2",), edit=edit)
    assert build_verdict(plan).kind is VerdictKind.UNACKNOWLEDGED
    assert format_plan(plan).count("--acknowledge no-budget") == 1
    assert get_plan_exit_code(plan) == 3 and plan_to_json(plan)["go"] is False
    assert plan_to_json(plan)["unacknowledged"] == ["no-budget"]
    acknowledged = make_drain_plan(sim, ("node-2",), replace(PLAN_OPTIONS, acknowledged=frozenset({"no-budget"})), edit)
    assert get_plan_exit_code(acknowledged) == 0 and plan_to_json(acknowledged)["go"] is True
    assert "--acknowledge" not in format_plan(acknowledged)


@pytest.mark.parametrize(
    ("remedy", "shown"),
    [
        ("--acknowledge a:b/c", ""),
        ("fix it; or --acknowledge a:b/c", "fix it"),
        ("fix it; to accept the loss, --acknowledge a:b/c", "fix it"),
        ("fix it or --acknowledge a:b/c", "fix it or --acknowledge a:b/c"),
    ],
)
def test_remedy_loses_only_its_acknowledge_clause(remedy, shown):
    assert get_remedy(Finding(FindingLevel.STOP, "", remedy, "a:b/c", needs_acknowledgment=True)) == shown


def test_findings_name_their_member_with_its_namespace_if_there_are_several():
    plan = with_member(make_drain_plan(make_world(), ("node-2",)), findings=(Finding(FindingLevel.WARN, "see zk-10"),))
    assert "! zk-1: see zk-10." in format_rows(plan)
    (node,) = plan.nodes
    other = replace(node.members[0], pod=node.members[0].pod._replace(namespace="other"), findings=())
    text = format_plan(replace(plan, nodes=(replace(node, members=(*node.members, other)),)))
    assert "! default/zk-1: see zk-10." in text and "other/zk-1 " in text


@pytest.mark.parametrize("names", [EKS, GKE], ids=["eks", "gke"])
def test_plan_of_a_reboot_fits_a_small_terminal(names):
    options = replace(PLAN_OPTIONS, exec=ExecCommand("ssh {node} reboot"), until=Until.REBOOTED, hold=NO_HOLD)
    plan = make_drain_plan(make_named_world(names.nodes[:4]), names.nodes[:4], options)
    healthy = replace(
        plan, findings=tuple(f for f in plan.findings if f.level is FindingLevel.INFO), client_impact=None
    )
    lines = format_plan(healthy, width=80).splitlines()
    assert len(lines) < 23 and max(map(len, lines)) <= 80
    assert all(f"$ ssh {name} reboot" in "".join(lines) for name in names.nodes[:4])
    assert "…" not in format_plan(healthy) + format_plan(healthy, explain=True, width=80).split("Eviction of")[0]


def test_every_changed_option_is_shown():
    options = Options(
        force=True,
        keep_node=True,
        probe=False,
        probe_writes=True,
        spare=2,
        dwell=30.0,
        skip_wait_for_delete_timeout=60,
        pod_selector="tier=5",
    )
    plan = make_drain_plan(make_world(), ("node-4",))

    def get_flags(options):
        rows = [row for row in format_rows(replace(plan, options=options)) if row.startswith("Options:")]
        return set(re.findall(r"--\S+", " ".join(rows)))

    assert get_flags(options) == {
        "--force",
        "--keep-node",
        "--no-probe",
        "--probe-writes",
        "--spare=2",
        "--dwell=30",
        "--skip-wait-for-delete-timeout=60",
        "--pod-selector=tier=5",
    }
    assert get_flags(Options()) == set()


def test_text_summarizes_nodes_that_explain_and_json_list():
    world = make_named_world(GKE.nodes)
    plan = make_drain_plan(world, GKE.nodes, Options())
    text, explanation, document = format_plan(plan), format_plan(plan, explain=True), plan_to_json(plan)
    assert sum(name in text for name in GKE.nodes) == 5
    assert all(name in explanation for name in GKE.nodes)
    assert (text.count("✗"), explanation.count("✗ Pod")) == (1, 30)
    assert [len(node["others"]) for node in document["nodes"]] == [2] * 30
    member = document["nodes"][-1]["members"][0]
    assert len(member["landing"]) + len(member["notOn"]) == 30


def test_empty_node_with_a_warning_keeps_its_row():
    world = make_named_world(GKE.nodes)
    world.nodes[GKE.nodes[15]].unschedulable = True
    assert any(f"{GKE.nodes[15]} Cordoned" in row for row in format_rows(make_drain_plan(world, GKE.nodes)))


def test_reasons_for_rejection_are_bounded():
    plan = make_drain_plan(make_world(), ("node-2",))
    plan = with_member(plan, placement=Placement((), tuple((name, f"{n}m free") for n, name in enumerate(GKE.nodes))))
    assert format_plan(plan, explain=True).count("m free") == MAX_REASONS


def test_json_has_steps_and_client_impact() -> None:
    document = plan_to_json(make_drain_plan(make_world(), ("node-2",)))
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
    assert {"clientGapSeconds", "shortestSessionTimeoutSeconds", "saves"} <= document.keys()


def test_failed_reads_are_shown_as_unknown_instead_of_empty():
    def deny_nodes_and_budgets(snapshot):
        forbidden = Observation(snapshot.at, None, "forbidden", denied=True)
        return replace(snapshot, nodes=forbidden, budgets=dict.fromkeys(snapshot.budgets, forbidden))

    plan = make_drain_plan(make_world(), ("node-2",), edit=deny_nodes_and_budgets)
    assert any(row.startswith("1 node-2 zk-1 follower unknown unknown") for row in format_rows(plan))
    (member,) = plan_to_json(plan)["nodes"][0]["members"]
    assert (member["landing"], member["waitsForUncordon"], member["disruptionsAllowed"]) == (None, None, None)

    def deny_pods(snapshot):
        forbidden = Observation(snapshot.at, None, "forbidden", denied=True)
        return replace(snapshot, pods_by_node={"node-2": forbidden}, pods=dict.fromkeys(snapshot.pods, forbidden))

    plan = make_drain_plan(make_world(), ("node-2",), edit=deny_pods)
    assert "1 node-2 unknown" in format_rows(plan)
    assert format_rows(plan)[1] == "1 node", "the number of evictions is unknown"
    assert plan_to_json(plan)["nodes"][0]["members"] is None
