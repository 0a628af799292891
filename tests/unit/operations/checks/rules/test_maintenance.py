"""Tests for the maintenance checks (chapter 11), using the real planner on a simulated cluster."""

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.plan_helpers import (
    PLAN_OPTIONS,
    SnapshotEdit,
    edit_budgets,
    edit_members,
    make_drain_plan,
    make_world,
    no_edit,
)
from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.operations.checks.builders import list_names, list_numbers, make_healthy_inventory
from tests.unit.operations.checks.rules.samples import NODES, make_preview_inventory
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Plan
from zktui.operations.checks.inventory.drain_preview import DRAIN_OPTIONS, DrainPreview, preview_drain
from zktui.operations.checks.inventory.model import Inventory, Lookup
from zktui.operations.checks.model import Chapter, Check, CheckResult
from zktui.operations.checks.rules.maintenance import check_maintenance
from zktui.safety.model.finding import Finding, FindingLevel, RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation


def run_maintenance_checks(
    cluster: SimWorld, edit: SnapshotEdit = no_edit, options: Options = PLAN_OPTIONS
) -> tuple[Check, Check]:
    start, order = check_maintenance(make_preview_inventory(cluster, edit, options))
    return start, order


def get_finding(inventory: Inventory, code: str) -> Finding:
    preview = inventory.drain_preview.value
    assert preview is not None
    return next(finding for finding in preview.combined.findings if finding.code == code)


def list_node_stops(inventory: Inventory, node: str) -> Sequence[Finding]:
    preview = inventory.drain_preview.value
    assert preview is not None
    return preview.by_node[node].stops


@pytest.mark.parametrize(("timeout", "result"), [(3.0, CheckResult.WARN), (4.0, CheckResult.PASS)])
def test_start_warns_of_session_timeout_only_if_lingering_would_not_help(timeout: float, result: CheckResult) -> None:
    plans = {name: make_drain_plan(make_world(), (name,)) for name in NODES}
    combined = make_drain_plan(make_world(), NODES)
    findings = tuple(finding for finding in combined.findings if finding.code == "session-timeout")
    assert findings
    preview = DrainPreview(replace(combined, findings=findings, session_timeout=timeout), plans)
    start, _ = check_maintenance(replace(make_healthy_inventory(), drain_preview=Lookup(preview, "")))
    assert start.result is result


def override_mode(cluster: SimWorld, name: str, mode: ServerMode) -> SnapshotEdit:
    uid = next(p.uid for p in cluster.list_members() if p.name == name)

    def edit(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        return replace(snapshot, reports={**snapshot.reports, uid: replace(snapshot.reports[uid], mode=mode)})

    return edit


def test_healthy_ensemble_passes_and_leader_node_is_last() -> None:
    start, order = run_maintenance_checks(make_world())
    assert (start.result, order.result) == (CheckResult.PASS, CheckResult.PASS)
    assert (list_names(start.evidence[0].text), list_numbers(start.evidence[0].text)) == (["node-2"], [1, 3, 1])
    assert "zktui maintain node-2" in order.evidence[0].text
    assert [(e.member, list_names(e.text)) for e in order.evidence[1:]] == [
        ("zk-1", ["node-2", "node-4"]),
        ("zk-2", ["node-3", "node-2"]),
        ("zk-0", ["node-1", "node-3"]),
    ]
    assert (start.fix_commands, order.fix_commands) == ((), ())
    assert {c.chapter for c in (start, order)} == {Chapter.MAINTENANCE}


def test_checks_are_unknown_without_drain_preview() -> None:
    inventory = replace(make_healthy_inventory(), drain_preview=Lookup[DrainPreview](None, "no member is on a node"))
    for check in check_maintenance(inventory):
        assert check.result is CheckResult.UNKNOWN
        assert check.evidence[0].text == "no member is on a node"


def test_no_node_to_reschedule_on_warns() -> None:
    start, order = run_maintenance_checks(make_world(spare_nodes=0))
    assert start.result is CheckResult.PASS
    assert order.result is CheckResult.WARN
    assert [e.result for e in order.evidence[1:]] == [CheckResult.WARN] * 3


def test_node_of_down_voter_can_be_drained_first() -> None:
    cluster = make_world()
    inventory = make_preview_inventory(cluster, override_mode(cluster, "zk-2", ServerMode.LOOKING))
    start, order = check_maintenance(inventory)
    assert (start.result, order.result) == (CheckResult.WARN, CheckResult.PASS)
    assert [get_finding(inventory, "degraded").text in e.text for e in start.evidence] == [True]
    assert "zktui maintain node-3" in order.evidence[0].text


def test_down_voter_on_another_node_blocks_start() -> None:
    cluster = make_world()
    cluster.find_pod("zk-2").node = "node-4"
    inventory = make_preview_inventory(cluster, override_mode(cluster, "zk-2", ServerMode.LOOKING))
    start, order = check_maintenance(inventory)
    assert (start.result, order.result) == (CheckResult.FAIL, CheckResult.WARN)
    degraded = get_finding(inventory, "degraded")
    assert order.evidence[0].result is CheckResult.WARN
    assert degraded.text in start.evidence[0].text
    assert degraded.remedy.removesuffix(".") in start.advice
    gate = start.evidence[1]
    assert (gate.member, gate.result) == ("zk-1", CheckResult.WARN)
    assert GateName.QUORUM.label in gate.text


@pytest.mark.parametrize(
    ("remedy", "remedy_kind"),
    [("--accept-outage", RemedyKind.OPTION), ("type zk-1 to discard its data", RemedyKind.CONFIRMATION)],
)
def test_gate_that_user_can_override_only_warns(remedy: str, remedy_kind: RemedyKind) -> None:
    """The user can accept the outage of evicting a sole voter, as with a finding that names an option."""
    inventory = make_preview_inventory(make_world())
    preview = inventory.drain_preview.value
    assert preview is not None
    first_node = next(n.name for n in preview.combined.nodes if n.members)
    blocked_gate = Gate(
        GateName.QUORUM, GateStatus.BLOCKED, "any eviction is an outage", 0.0, remedy=remedy, remedy_kind=remedy_kind
    )

    def with_blocked_gate(plan: Plan) -> Plan:
        return replace(
            plan,
            nodes=tuple(
                replace(n, members=tuple(replace(m, gates=(blocked_gate,)) for m in n.members)) for n in plan.nodes
            ),
        )

    by_node = {**preview.by_node, first_node: with_blocked_gate(preview.by_node[first_node])}
    start, _ = check_maintenance(replace(inventory, drain_preview=Lookup(replace(preview, by_node=by_node), "")))
    assert start.result is CheckResult.WARN
    assert all(part in start.evidence[0].text for part in (GateName.QUORUM.label, blocked_gate.evidence))
    assert remedy in start.advice


def test_lost_quorum_fails_and_unknown_quorum_is_unknown() -> None:
    cluster = make_world()
    edits = [override_mode(cluster, name, ServerMode.LOOKING) for name in ("zk-0", "zk-1", "zk-2")]
    inventory = make_preview_inventory(cluster, lambda snapshot: edits[0](edits[1](edits[2](snapshot))))
    start, _ = check_maintenance(inventory)
    assert start.result is CheckResult.FAIL
    assert get_finding(inventory, "no-quorum").text in start.evidence[0].text
    start, _ = run_maintenance_checks(cluster, lambda snapshot: replace(snapshot, configs={}))
    assert CheckResult.UNKNOWN in {e.result for e in start.evidence}


@pytest.mark.parametrize(
    ("changes", "result", "is_gate_closed"),
    [
        ((), CheckResult.WARN, False),
        (
            ({"desired_healthy": 3, "disruptions_allowed": 0, "max_unavailable": "0"},),
            CheckResult.FAIL,
            True,
        ),
        (({"disruptions_allowed": 0, "current_healthy": 2},), CheckResult.WARN, True),
    ],
)
def test_missing_or_blocking_pdb_is_reported(
    changes: tuple[dict[str, Any], ...], result: CheckResult, is_gate_closed: bool
) -> None:
    cluster = make_world()
    edit = edit_budgets(*(lambda b, c=c: replace(b, **c) for c in changes))(cluster)  # pyright: ignore
    start, _ = run_maintenance_checks(cluster, edit)
    assert start.result is result
    assert any(e.member and GateName.BUDGET.label in e.text for e in start.evidence) is is_gate_closed


def test_overlapping_pdbs_block_every_node() -> None:
    cluster = make_world()
    edit = edit_budgets(lambda b: b, lambda b: replace(b, name="other", uid="o"))(cluster)
    inventory = make_preview_inventory(cluster, edit)
    start, order = check_maintenance(inventory)
    assert (start.result, order.result) == (CheckResult.FAIL, CheckResult.FAIL)
    assert [(e.member, e.result) for e in (start.evidence[0], order.evidence[0])] == [("", CheckResult.FAIL)] * 2
    assert all(name in order.evidence[1].text for name in ("other", "zk-pdb"))
    assert list_node_stops(inventory, "node-2")[0].remedy.removesuffix(".") in order.advice


def test_not_ready_node_is_not_drained_first() -> None:
    cluster = make_world()
    cluster.nodes["node-2"].ready = False
    inventory = make_preview_inventory(cluster)
    _, order = check_maintenance(inventory)
    assert order.result is CheckResult.FAIL
    assert "zktui maintain node-3" in order.evidence[0].text
    evidence = next(e for e in order.evidence if e.member == "zk-1")
    assert evidence.result is CheckResult.FAIL
    assert list_node_stops(inventory, "node-2")[0].text in evidence.text


def test_blocker_lifted_by_option_only_warns() -> None:
    _, order = run_maintenance_checks(make_world(), options=Options())
    assert order.result is CheckResult.WARN
    assert "--ignore-daemonsets" in order.advice
    assert "zktui maintain node-2" in order.evidence[0].text


def test_missing_write_permission_only_warns() -> None:
    inventory = make_preview_inventory(make_world())
    preview = inventory.drain_preview.value
    assert preview is not None
    stop = Finding(FindingLevel.STOP, "not permitted: patch nodes", "ask for a role that allows it", "permission")
    denied_preview = replace(preview, combined=replace(preview.combined, findings=(stop,)))
    start, order = check_maintenance(replace(inventory, drain_preview=Lookup(denied_preview, "")))
    assert (start.result, order.result) == (CheckResult.WARN, CheckResult.PASS)
    assert stop.text in start.evidence[0].text and stop.remedy in start.advice


def test_denied_read_is_unknown() -> None:
    inventory = make_preview_inventory(make_world())
    preview = inventory.drain_preview.value
    assert preview is not None
    remedy = "permission to get leases.coordination.k8s.io"
    finding = Finding(FindingLevel.STOP, "lease can't be read", remedy, "permission", remedy_kind=RemedyKind.PERMISSION)
    denied_preview = replace(preview, combined=replace(preview.combined, findings=(finding,)))
    start, _ = check_maintenance(replace(inventory, drain_preview=Lookup(denied_preview, "")))
    assert start.result is CheckResult.UNKNOWN

    def deny_pdb_reads(snapshot: ClusterSnapshot) -> ClusterSnapshot:
        forbidden = Observation[Any](snapshot.at, None, "denied by the test", denied=True)
        return replace(snapshot, budgets=dict.fromkeys(snapshot.budgets, forbidden))

    start, _ = run_maintenance_checks(make_world(), deny_pdb_reads)
    assert {e.result for e in start.evidence if "denied by the test" in e.text} == {CheckResult.UNKNOWN}


def test_unblocking_commands_are_offered_as_fixes() -> None:
    cluster = make_world()
    inventory = make_preview_inventory(cluster, edit_members(cluster, lambda p: p))
    preview = inventory.drain_preview.value
    assert preview is not None
    command = "kubectl rollout status sts/zk"
    stop = Finding(FindingLevel.STOP, "a rolling update is in progress", command, "updating", command=command)
    by_node = {name: replace(plan, findings=(*plan.findings, stop)) for name, plan in preview.by_node.items()}
    blocked_preview = DrainPreview(replace(preview.combined, findings=(stop, stop)), by_node)
    start, order = check_maintenance(replace(inventory, drain_preview=Lookup(blocked_preview, "")))
    assert start.fix_commands == ("kubectl rollout status sts/zk",)
    assert start.result is CheckResult.FAIL
    assert order.result is CheckResult.WARN
    assert [e.result for e in order.evidence[1:]] == [CheckResult.PASS] * 3, (
        "a blocker of the whole drain is reported only once"
    )


class FakeMaintenanceService:
    """A service whose reviews show zk-1 as unreachable for the first `down_rounds` rounds."""

    def __init__(self, down_rounds: int = 0) -> None:
        self.down_rounds = down_rounds
        self.requests: list[tuple[str, ...]] = []
        self.in_flight = self.max_in_flight = 0

    async def review(self, nodes: Sequence[str], options: Options, facts: object) -> Plan:
        assert options == DRAIN_OPTIONS
        self.requests.append(tuple(nodes))
        self.in_flight += 1
        self.max_in_flight = max(self.max_in_flight, self.in_flight)
        await asyncio.sleep(0)
        self.in_flight -= 1
        cluster = make_world()
        edit = (
            override_mode(cluster, "zk-1", ServerMode.UNREACHABLE)
            if len(self.requests) <= 4 * self.down_rounds
            else no_edit
        )
        return make_drain_plan(cluster, tuple(nodes), options, edit)


async def test_preview_drain_reviews_nodes_together_and_individually() -> None:
    service = FakeMaintenanceService()
    preview = await preview_drain(service, make_healthy_inventory().pods, {})
    assert preview is not None
    assert service.requests == [NODES, *((name,) for name in NODES)]
    assert service.max_in_flight == 2
    assert [n.name for n in preview.by_node["node-2"].nodes] == ["node-2"]
    assert await preview_drain(service, [replace(p, node="") for p in make_healthy_inventory().pods], {}) is None


@pytest.mark.parametrize(
    ("down_rounds", "rounds", "codes"), [(1, 2, set[str]()), (2, 3, set[str]()), (9, 3, {"degraded"})]
)
async def test_preview_drain_retries_while_member_is_unreachable(
    down_rounds: int, rounds: int, codes: set[str]
) -> None:
    service = FakeMaintenanceService(down_rounds)
    preview = await preview_drain(service, make_healthy_inventory().pods, {})
    assert preview is not None
    assert len(service.requests) == 4 * rounds
    assert {f.code for f in preview.combined.findings} & {"degraded", "no-quorum"} == codes
