"""Chapter 11 over plans that the engine's own planning makes of a simulated cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plans import DRAIN, Edit, budgets, planned, pods, same, world
from tests.unit.maintenance.sim.cluster import World
from tests.unit.operations.checks.inventories import healthy
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.run import Finding, FindingLevel, Gate, GateName, GateStatus, Options, Plan, RemedyKind
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation
from zktui.operations.checks.inventory.drain_preview import DRAIN_OPTIONS, DrainPreview, preview_drain
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckResult
from zktui.operations.checks.rules.maintenance import check_maintenance

NODES = ("node-1", "node-2", "node-3")


def foreseen(table: World, edit: Edit = same, options: Options = DRAIN) -> Inventory:
    def plan(*names: str) -> Plan:
        made = planned(table, names, options, edit)
        # The simulated servers tick fast: sessions through them may be shorter than a client's way to the next.
        return replace(made, findings=tuple(f for f in made.findings if f.code != "session-timeout"))

    whole = plan(*NODES)
    alone = {name: plan(name) for name in NODES}
    return replace(healthy(), drain_preview=Lookup(DrainPreview(whole, alone), ""))


def judged(table: World, edit: Edit = same, options: Options = DRAIN) -> tuple[Check, Check]:
    start, order = check_maintenance(foreseen(table, edit, options))
    return start, order


def mode(table: World, name: str, now: ServerMode) -> Edit:
    uid = next(p.uid for p in table.members() if p.name == name)

    def edit(facts: ClusterSnapshot) -> ClusterSnapshot:
        return replace(facts, reports={**facts.reports, uid: replace(facts.reports[uid], mode=now)})

    return edit


def test_a_healthy_ensemble_could_start_and_the_leaders_node_goes_last() -> None:
    start, order = judged(world())
    assert (start.result, order.result) == (CheckResult.PASS, CheckResult.PASS)
    assert start.evidence[0].text == (
        "go: nothing in the review of node-2 says stop; its budget allows 1 disruption; "
        "3 evictions and 1 election for all of its nodes"
    )
    assert order.evidence[0].text.startswith("node-2 first: zktui maintain node-2; node-1 (zk-0) last")
    assert [(e.member, e.text) for e in order.evidence[1:]] == [
        ("zk-1", "1. node-2: lands on node-4"),
        ("zk-2", "2. node-3: lands on node-2"),
        ("zk-0", "3. node-1: lands on node-3"),
    ]
    assert (start.fix_commands, order.fix_commands) == ((), ())
    assert {c.chapter for c in (start, order)} == {Chapter.MAINTENANCE}


def test_nothing_is_known_without_a_review() -> None:
    blind = replace(healthy(), drain_preview=Lookup[DrainPreview](None, "no member is on a node"))
    for check in check_maintenance(blind):
        assert check.result is CheckResult.UNKNOWN
        assert check.evidence[0].text == "no member is on a node"


def test_nowhere_to_land_is_a_warning() -> None:
    start, order = judged(world(spare=0))
    assert start.result is CheckResult.PASS
    assert order.result is CheckResult.WARN
    assert "nowhere to land" in order.evidence[1].text


def test_a_voter_that_is_down_can_be_drained_first() -> None:
    table = world()
    start, order = judged(table, mode(table, "zk-2", ServerMode.LOOKING))
    assert (start.result, order.result) == (CheckResult.WARN, CheckResult.PASS)
    assert [e.text for e in start.evidence] == ["default/zk: 2 of 3 voters serve (can lose none) → the others serve"]
    assert order.evidence[0].text.startswith("node-3 first")


def test_a_voter_that_is_down_on_another_node_keeps_a_run_waiting() -> None:
    table = world()
    table.named("zk-2").node = "node-4"
    start, order = judged(table, mode(table, "zk-2", ServerMode.LOOKING))
    assert (start.result, order.result) == (CheckResult.FAIL, CheckResult.WARN)
    assert order.evidence[0].text.startswith("none now; once it could start, ")
    assert "2 of 3 voters serve (can lose none) → the others serve" in start.evidence[0].text
    assert "What would unblock it: the others serve" in start.advice
    gate = start.evidence[1]
    assert (gate.member, gate.result) == ("zk-1", CheckResult.WARN)
    assert gate.text.startswith("its gate quorum is closed: 1 of 3 serve without zk-1")


@pytest.mark.parametrize(
    ("choice", "needs"),
    [("--accept-outage", RemedyKind.OPTION), ("type zk-1 to discard its data", RemedyKind.CONFIRMATION)],
)
def test_a_gate_that_a_choice_opens_is_no_fault(choice: str, needs: RemedyKind) -> None:
    """As a finding that names an option: one voter is an outage that can be accepted."""
    inventory = foreseen(world())
    seen = inventory.drain_preview.value
    assert seen is not None
    first = next(n.name for n in seen.combined.nodes if n.members)
    shut = Gate(GateName.QUORUM, GateStatus.BLOCKED, "any eviction is an outage", 0.0, remedy=choice, remedy_kind=needs)

    def closed(plan: Plan) -> Plan:
        return replace(
            plan,
            nodes=tuple(replace(n, members=tuple(replace(m, gates=(shut,)) for m in n.members)) for n in plan.nodes),
        )

    alone = {**seen.by_node, first: closed(seen.by_node[first])}
    start, _ = check_maintenance(replace(inventory, drain_preview=Lookup(replace(seen, by_node=alone), "")))
    assert (start.result, start.evidence[0].text) == (
        CheckResult.WARN,
        f"its gate quorum is closed: any eviction is an outage → {choice}",
    )


def test_quorum_that_is_lost_and_one_that_is_not_known() -> None:
    table = world()
    lost = [mode(table, name, ServerMode.LOOKING) for name in ("zk-0", "zk-1", "zk-2")]
    start, _ = judged(table, lambda facts: lost[0](lost[1](lost[2](facts))))
    assert start.result is CheckResult.FAIL
    assert "no quorum now" in start.evidence[0].text
    start, _ = judged(table, lambda facts: replace(facts, configs={}))
    assert CheckResult.UNKNOWN in {e.result for e in start.evidence}


@pytest.mark.parametrize(
    ("changes", "result", "words"),
    [
        ((), CheckResult.WARN, "no budget covers it"),
        (
            ({"desired_healthy": 3, "disruptions_allowed": 0, "max_unavailable": "0"},),
            CheckResult.FAIL,
            "its gate budget is closed",
        ),
        (({"disruptions_allowed": 0, "current_healthy": 2},), CheckResult.WARN, "its gate budget is closed"),
    ],
)
def test_budgets(changes: tuple[dict[str, Any], ...], result: CheckResult, words: str) -> None:
    table = world()
    edit = budgets(*(lambda b, c=c: replace(b, **c) for c in changes))(table)  # pyright: ignore
    start, _ = judged(table, edit)
    assert start.result is result
    assert any(words in e.text for e in start.evidence)


def test_two_budgets_stop_the_members_they_both_cover() -> None:
    table = world()
    start, order = judged(table, budgets(lambda b: b, lambda b: replace(b, name="other", uid="o"))(table))
    assert (start.result, order.result) == (CheckResult.FAIL, CheckResult.FAIL)
    assert start.evidence[0].text.startswith("not on any of its nodes")
    assert order.evidence[0].text == "no node can be drained now"
    assert "more than one budget (other, zk-pdb)" in order.evidence[1].text
    assert "let one budget cover it" in order.advice


def test_a_node_that_is_not_ready_is_not_the_first() -> None:
    table = world()
    table.nodes["node-2"].ready = False
    _, order = judged(table)
    assert order.result is CheckResult.FAIL
    assert order.evidence[0].text.startswith("node-3 first:")
    stopped = next(e for e in order.evidence if e.member == "zk-1")
    assert (stopped.result, "node-2 is not Ready" in stopped.text) == (CheckResult.FAIL, True)


def test_what_an_option_would_let_go_is_a_warning_and_no_fault() -> None:
    _, order = judged(world(), options=Options())
    assert order.result is CheckResult.WARN
    assert any("→ --ignore-daemonsets" in e.text for e in order.evidence)
    assert order.evidence[0].text.startswith("node-2 first")


def test_what_i_may_not_do_somebody_else_may() -> None:
    inventory = foreseen(world())
    seen = inventory.drain_preview.value
    assert seen is not None
    stop = Finding(FindingLevel.STOP, "not permitted: patch nodes", "ask for a role that allows it", "permission")
    refused = replace(seen, combined=replace(seen.combined, findings=(stop,)))
    start, order = check_maintenance(replace(inventory, drain_preview=Lookup(refused, "")))
    assert (start.result, order.result) == (CheckResult.WARN, CheckResult.PASS)
    assert start.evidence[0].text == "not permitted: patch nodes → ask for a role that allows it"


def test_what_may_not_be_read_is_not_known() -> None:
    inventory = foreseen(world())
    seen = inventory.drain_preview.value
    assert seen is not None
    need = "permission to get leases.coordination.k8s.io"
    lease = Finding(FindingLevel.STOP, "lease can't be read", need, "permission", remedy_kind=RemedyKind.PERMISSION)
    refused = replace(seen, combined=replace(seen.combined, findings=(lease,)))
    start, _ = check_maintenance(replace(inventory, drain_preview=Lookup(refused, "")))
    assert start.result is CheckResult.UNKNOWN

    def denied(facts: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](facts.at, None, "budgets can't be read", denied=True)
        return replace(facts, budgets=dict.fromkeys(facts.budgets, forbidden))

    start, _ = judged(world(), denied)
    assert {e.result for e in start.evidence if "can't be read" in e.text} == {CheckResult.UNKNOWN}


def test_commands_that_unblock_are_lines_to_copy() -> None:
    table = world()
    inventory = foreseen(table, pods(table, lambda p: p))
    seen = inventory.drain_preview.value
    assert seen is not None
    look = "kubectl rollout status sts/zk"
    stop = Finding(FindingLevel.STOP, "a rolling update is in progress", look, "updating", command=look)
    alone = {name: replace(each, findings=(*each.findings, stop)) for name, each in seen.by_node.items()}
    stopped = DrainPreview(replace(seen.combined, findings=(stop, stop)), alone)
    start, order = check_maintenance(replace(inventory, drain_preview=Lookup(stopped, "")))
    assert start.fix_commands == ("kubectl rollout status sts/zk",)
    assert start.result is CheckResult.FAIL
    assert order.result is CheckResult.WARN
    assert [e.result for e in order.evidence[1:]] == [CheckResult.PASS] * 3, "what stops all of it is told once"


class Desk:
    """Reviews a world in which zk-1 is away for the first `away` rounds of reviews."""

    def __init__(self, away: int = 0) -> None:
        self.away = away
        self.asked: list[tuple[str, ...]] = []
        self.at_once = self.most = 0

    async def review(self, nodes: Sequence[str], options: Options) -> Plan:
        assert options == DRAIN_OPTIONS
        self.asked.append(tuple(nodes))
        self.at_once += 1
        self.most = max(self.most, self.at_once)
        await asyncio.sleep(0)
        self.at_once -= 1
        table = world()
        edit = mode(table, "zk-1", ServerMode.UNREACHABLE) if len(self.asked) <= 4 * self.away else same
        return planned(table, tuple(nodes), options, edit)


async def test_every_node_is_reviewed_alone_and_all_of_them_together() -> None:
    desk = Desk()
    seen = await preview_drain(desk, healthy().pods)
    assert seen is not None
    assert desk.asked == [NODES, *((name,) for name in NODES)]
    assert desk.most == 2
    assert [n.name for n in seen.by_node["node-2"].nodes] == ["node-2"]
    assert await preview_drain(desk, [replace(p, node="") for p in healthy().pods]) is None


@pytest.mark.parametrize(("away", "rounds", "codes"), [(1, 2, set[str]()), (2, 3, set[str]()), (9, 3, {"degraded"})])
async def test_a_member_that_answered_late_is_asked_again(away: int, rounds: int, codes: set[str]) -> None:
    desk = Desk(away)
    seen = await preview_drain(desk, healthy().pods)
    assert seen is not None
    assert len(desk.asked) == 4 * rounds
    assert {f.code for f in seen.combined.findings} & {"degraded", "no-quorum"} == codes
