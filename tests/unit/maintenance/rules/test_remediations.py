"""Tests of remediations, which each require their own confirmation and are rejected whenever they could cause harm."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import raises_rejection
from tests.unit.maintenance.engine.scenarios import (
    Scenario,
    at_step,
    auto_resume,
    combine_hooks,
    has_event,
    make_scenario,
    trigger_once,
)
from tests.unit.maintenance.plan_helpers import PLAN_OPTIONS, edit_budgets, edit_members, get_finding_codes, make_world
from tests.unit.maintenance.rules.stranded_members import (
    get_discard_action,
    make_stranded_member_world,
    read_full_snapshot,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.cluster import NAMESPACE
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.kube.objects import Lease, Taint
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.rules.remediations import plan_remediation
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, TaintNode
from zktui.maintenance.state.journal import read_journal
from zktui.safety.gates.repairs import build_out_of_service_action, find_discard_action, find_stranded_claims
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import LeaseHeldError, ReadOnlyError, RunStartError
from zktui.safety.model.finding import Action, ActionKind, FindingLevel
from zktui.safety.model.gate import GateName

POWERED_OFF = "powered off"
CREATE_BUDGET_ACTION = Action(ActionKind.CREATE_BUDGET, f"{NAMESPACE}/zk", "make a budget")


# -- dead nodes --


def test_not_ready_node_blocks_plan_and_offers_out_of_service() -> None:
    world = make_world()
    world.nodes["node-2"].ready = False
    plan = build_plan(read_full_snapshot(world), ("node-2",), PLAN_OPTIONS, (world.get_ensemble(),))
    stop = next(f for f in plan.stops if f.code == "not-ready")
    assert stop.action == build_out_of_service_action("node-2")
    assert stop.action is not None and stop.action.confirmation == POWERED_OFF
    changes = plan_remediation(stop.action, POWERED_OFF, read_full_snapshot(world), (), world.now)
    assert [(type(c), c.node.name, c.taint) for c in changes if isinstance(c, TaintNode)] == [
        (TaintNode, "node-2", Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown"))
    ]


@pytest.mark.parametrize(
    ("confirmation", "ready", "name", "reason"),
    [
        ("yes", False, "node-2", "confirmation"),
        (POWERED_OFF, True, "node-2", "node-ready"),
        (POWERED_OFF, False, "node-9", "node-not-found"),
    ],
)
def test_out_of_service_requires_confirmation_and_dead_node(
    confirmation: str, ready: bool, name: str, reason: str
) -> None:
    world = make_world()
    world.nodes["node-2"].ready = ready
    with raises_rejection(reason):
        plan_remediation(
            build_out_of_service_action(name),
            confirmation,
            read_full_snapshot(world),
            (world.get_ensemble(),),
            world.now,
        )


def test_node_dying_during_drain_blocks_until_taken_out_of_service() -> None:
    """The eviction was granted, but the kubelet that should stop the pod is dead."""

    def kill_node(s: Scenario) -> None:
        s.world.nodes["node-1"].ready = False
        pod = s.world.find_pod("zk-0")
        assert pod is not None
        pod.deleted_at = pod.up_at = float("inf")

    def revive_node(s: Scenario) -> None:
        s.world.nodes["node-1"].ready = True

    def remediate(s: Scenario) -> None:
        blocked = [
            g for g in s.state.run.blocked_gates if g.action is not None and g.action.kind is ActionKind.OUT_OF_SERVICE
        ]
        if blocked and blocked[0].action is not None:
            s.first_engine.send_command(CommandKind.REMEDIATE, action=blocked[0].action, confirmation="yes")
            assert s.state.requests.action is None and POWERED_OFF in s.state.run.message
            s.first_engine.send_command(CommandKind.REMEDIATE, action=blocked[0].action, confirmation=POWERED_OFF)

    kill_hook = trigger_once(has_event("reply", pod="zk-0", outcome="granted"), kill_node)
    remediate_hook = trigger_once(lambda s: any("NotReady" in g.evidence for g in s.state.run.blocked_gates), remediate)
    revive_hook = trigger_once(has_event("note", "awaiting-node", names="Ready"), revive_node)
    scenario = make_scenario(("node-1",), combine_hooks(kill_hook, remediate_hook, revive_hook, auto_resume())).run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert not scenario.world.nodes["node-1"].taints, "the taint must be removed even after the hold has ended"
    assert scenario.find_events("act", names="node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
    assert not scenario.find_events("pause", names="out-of-service"), "the run paused for its own taint"


def test_nothing_is_evicted_after_node_becomes_not_ready() -> None:
    def kill_node(s: Scenario) -> None:
        s.world.nodes["node-1"].ready = False

    evidence: list[str] = []

    def collect_evidence(s: Scenario) -> None:
        evidence.extend(g.evidence for g in s.state.run.blocked_gates if g.name is GateName.NO_ROLLOUT)

    scenario = make_scenario(
        ("node-1",), combine_hooks(trigger_once(at_step(NodeStep.DRAIN), kill_node), collect_evidence)
    )
    scenario.horizon = 20
    scenario.run()
    assert scenario.world.evicted == []
    assert any("node-1" in text and "NotReady" in text for text in evidence)


# -- members whose node was deleted --


def test_stranded_member_can_be_discarded_while_all_others_serve() -> None:
    world = make_stranded_member_world()
    snapshot = read_full_snapshot(world)
    action = get_discard_action(world)
    assert action.confirmation == "zk-1"
    changes = plan_remediation(action, "zk-1", snapshot, (world.get_ensemble(),), world.now)
    assert [type(change) for change in changes] == [DeleteClaim, DeletePod], (
        "the pod must be deleted last, so that its PVC is recreated"
    )
    plan = build_plan(snapshot, ("node-1",), PLAN_OPTIONS, (world.get_ensemble(),))
    assert "lost-volume" in get_finding_codes(plan, FindingLevel.WARN)


def test_discard_is_rejected_while_another_member_is_not_serving() -> None:
    world = make_stranded_member_world()
    uid = next(p.uid for p in world.list_members() if p.name == "zk-2")
    snapshot = read_full_snapshot(world)
    snapshot = replace(
        snapshot, reports={**snapshot.reports, uid: replace(snapshot.reports[uid], mode=ServerMode.LOOKING)}
    )
    with raises_rejection("members-down", match="zk-2"):
        plan_remediation(get_discard_action(world), "zk-1", snapshot, (world.get_ensemble(),), world.now)
    with raises_rejection("members-down"):
        plan_remediation(
            get_discard_action(world), "zk-1", read_full_snapshot(world), (world.get_ensemble(),), world.now + 5
        )


def test_discard_requires_pod_name_and_deleted_node() -> None:
    world = make_stranded_member_world()
    with raises_rejection("confirmation", match="zk-1"):
        plan_remediation(
            get_discard_action(world), "zk-2", read_full_snapshot(world), (world.get_ensemble(),), world.now
        )
    action = get_discard_action(world)
    healthy = make_world(local_volumes=True)
    with raises_rejection("no-stranded-volume"):
        plan_remediation(action, "zk-1", read_full_snapshot(healthy), (healthy.get_ensemble(),), healthy.now)


def test_member_of_cordoned_node_is_not_stranded() -> None:
    """zk-1 only waits for its node to be uncordoned, so nothing is lost and nothing is offered."""
    world = make_world(local_volumes=True, ordered=False)
    world.nodes["node-2"].unschedulable = True
    pod = world.find_pod("zk-1")
    assert pod is not None
    world.delete_pod(pod)
    world.advance(10)
    snapshot = read_full_snapshot(world)
    pending_pod = next(p for p in snapshot.get_member_pods(world.get_ensemble()) if p.name == "zk-1")
    assert not pending_pod.node and find_stranded_claims(pending_pod, snapshot) == ()


def test_run_offers_discard_when_node_is_deleted_during_hold() -> None:
    def remediate(s: Scenario) -> None:
        action = next(g.action for g in s.state.run.blocked_gates if g.action is not None)
        s.first_engine.send_command(CommandKind.REMEDIATE, action=action, confirmation=action.confirmation)

    delete_hook = trigger_once(at_step(NodeStep.HOLD), lambda s: s.delete_node("node-1", replaced=False))
    remediate_hook = trigger_once(lambda s: any(g.action is not None for g in s.state.run.blocked_gates), remediate)
    scenario = make_scenario(("node-1",), combine_hooks(delete_hook, remediate_hook))
    scenario.world.local_volumes = True
    scenario.plan = build_plan(
        read_full_snapshot(scenario.world), ("node-1",), FAST_OPTIONS, (scenario.world.get_ensemble(),)
    )
    scenario.first_engine.state = create_state(
        "run-1", scenario.plan, (scenario.world.get_ensemble(),), scenario.first_engine.holder
    )
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert scenario.find_events("act", names="default/data-zk-0") and scenario.find_events("act", names="default/zk-0")


# -- PDBs --


def test_create_budget_is_allowed_only_if_no_pdb_covers_ensemble() -> None:
    world = make_world()
    snapshot = edit_budgets()(world)(read_full_snapshot(world))
    changes = plan_remediation(CREATE_BUDGET_ACTION, "", snapshot, (world.get_ensemble(),), world.now)
    assert [type(change) for change in changes] == [CreateBudget]
    change = changes[0]
    assert isinstance(change, CreateBudget)
    assert (change.budget.name, change.budget.max_unavailable, str(change.budget.selector)) == ("zk-pdb", "1", "app=zk")
    with raises_rejection("budget-exists", match="zk-pdb"):
        plan_remediation(CREATE_BUDGET_ACTION, "", read_full_snapshot(world), (world.get_ensemble(),), world.now)


def test_pending_pod_without_known_volumes_gets_no_discard_action() -> None:
    world = make_world()
    snapshot = edit_members(world, lambda p: replace(p, node="", phase="Pending"))(read_full_snapshot(world))
    pod = snapshot.get_member_pods(world.get_ensemble())[0]
    assert find_discard_action(pod, snapshot, world.get_ensemble()) is None


# -- outside a run --


async def test_service_applies_and_journals_remediation(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    harness.world.nodes["node-2"].ready = False
    message = await harness.run_until_complete(
        harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF)
    )
    assert "node-2" in message and "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute" in message
    assert harness.cluster.calls == ["taint node-2 node.kubernetes.io/out-of-service"]
    events = read_journal(next((tmp_path / "acts").glob("*.jsonl")))
    assert [event.kind for event in events] == ["act", "reply"]


async def test_service_rejects_remediation_with_reason_and_changes_nothing(tmp_path: Path) -> None:
    harness = make_harness(tmp_path)
    with pytest.raises(RunStartError, check=lambda error: error.__cause__.code == "node-ready"):
        await harness.run_until_complete(harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF))
    with pytest.raises(RunStartError, check=lambda error: error.__cause__.code == "confirmation"):
        await harness.run_until_complete(harness.service.remediate(build_out_of_service_action("node-2"), ""))
    assert harness.cluster.calls == []
    with pytest.raises(ReadOnlyError):
        await make_harness(tmp_path, read_only=True).service.remediate(
            build_out_of_service_action("node-2"), POWERED_OFF
        )


@pytest.mark.parametrize("skew", [0.0, 600.0], ids=["no skew", "local clock ahead"])
async def test_remediation_is_rejected_while_another_run_renews_lease(tmp_path: Path, skew: float) -> None:
    """If the local clock runs ahead, the Lease of a live run appears to have expired long ago."""
    harness = make_harness(tmp_path)
    harness.world.nodes["node-2"].ready = False
    other_lease = Lease(NAMESPACE, "zktui-maintenance", "l", holder="bob@desk/7 (run-9)", duration=40)

    async def renew() -> None:
        for number in range(9):
            renewed_at = harness.clock.timestamp() - skew
            harness.world.leases[NAMESPACE] = replace(other_lease, resource_version=str(number), renewed_at=renewed_at)
            await harness.clock.sleep(10)

    renewal_task = asyncio.create_task(renew())
    with pytest.raises(LeaseHeldError, match=r"bob@desk/7 \(run-9\)"):
        await harness.run_until_complete(harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF))
    assert harness.cluster.calls == []
    await harness.run_until_complete(renewal_task)
    await harness.run_until_complete(harness.service.remediate(build_out_of_service_action("node-2"), POWERED_OFF))
    assert "taint node-2 node.kubernetes.io/out-of-service" in harness.cluster.calls, "the Lease is no longer renewed"


def test_run_rejects_action_that_it_did_not_offer() -> None:
    def remediate(s: Scenario) -> None:
        s.first_engine.send_command(CommandKind.REMEDIATE, action=Action(ActionKind.ABORT, "", "abort"))
        requests.append(s.state.requests.action)

    requests: list[object] = []
    scenario = make_scenario(("node-4",), trigger_once(at_step(NodeStep.HOLD), remediate)).run()
    assert requests == [None] and not scenario.find_events("act")
