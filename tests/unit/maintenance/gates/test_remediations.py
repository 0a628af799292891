"""What zktui does about a dead end when it is asked to: by its own word, and never while that could harm."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_state_machine import QUICK, Stage, both, in_step, once, resuming, stage
from tests.unit.maintenance.plans import DRAIN, budgets, codes, pods, world
from tests.unit.maintenance.schedules.runner import read
from tests.unit.maintenance.sim.cluster import EPOCH, NAMESPACE, World
from tests.unit.maintenance.sim.fakes import bench
from zktui.core.kube.objects import Lease, Taint
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.gates.remediations import (
    RemediationRejectedError,
    build_out_of_service_action,
    find_discard_action,
    find_stranded_claims,
    plan_remediation,
)
from zktui.maintenance.model.errors import ReadOnlyError, RunStartError
from zktui.maintenance.model.run import Action, ActionKind, CommandKind, FindingLevel, GateName, NodeStep, RunStatus
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.maintenance.state.effects import CreateBudget, DeleteClaim, DeletePod, TaintNode
from zktui.maintenance.state.journal import read_journal

OFF = "powered off"
BUDGET = Action(ActionKind.CREATE_BUDGET, f"{NAMESPACE}/zk", "make a budget")


def facts_of(table: World) -> ClusterSnapshot:
    return read(table, SnapshotScope((table.ensemble(),), tuple(table.nodes), for_gates=True, for_drain_filters=True))


def widowed() -> World:
    """zk-1's node, to which its volume is tied, is gone for good, and zk-1 waits."""
    table = world(tied=True, ordered=False)
    del table.nodes["node-2"]
    pod = table.named("zk-1")
    assert pod is not None
    table.delete(pod)
    table.advance(10)
    waiting = table.named("zk-1")
    assert waiting is not None and not waiting.node and table.quorum()
    return table


def discard(table: World) -> Action:
    facts = facts_of(table)
    pod = next(p for p in facts.get_member_pods(table.ensemble()) if p.name == "zk-1")
    found = find_discard_action(pod, facts)
    assert found is not None
    return found


# -- a node that is dead --


def test_a_node_that_is_not_ready_is_refused_with_the_offer_to_take_it_out_of_service() -> None:
    table = world()
    table.nodes["node-2"].ready = False
    found = build_plan(facts_of(table), ("node-2",), DRAIN, EPOCH, (table.ensemble(),))
    stop = next(f for f in found.stops if f.code == "not-ready")
    assert stop.action == build_out_of_service_action("node-2")
    assert stop.action is not None and stop.action.confirmation == OFF
    change = plan_remediation(stop.action, OFF, facts_of(table), (), table.now)
    assert [(type(c), c.node.name, c.taint) for c in change if isinstance(c, TaintNode)] == [
        (TaintNode, "node-2", Taint("node.kubernetes.io/out-of-service", "NoExecute", "nodeshutdown"))
    ]


@pytest.mark.parametrize(
    ("typed", "ready", "name", "why"),
    [
        ("yes", False, "node-2", "type “powered off”"),
        (OFF, True, "node-2", "node-2 is Ready"),
        (OFF, False, "node-9", "node-9 does not exist"),
    ],
)
def test_a_node_is_taken_out_of_service_by_its_word_and_only_when_it_is_dead(
    typed: str, ready: bool, name: str, why: str
) -> None:
    table = world()
    table.nodes["node-2"].ready = ready
    with pytest.raises(RemediationRejectedError, match=why):
        plan_remediation(build_out_of_service_action(name), typed, facts_of(table), (table.ensemble(),), table.now)


def test_a_node_that_dies_in_mid_drain_blocks_and_its_pods_are_let_go_by_the_typed_word() -> None:
    """The eviction was granted; the kubelet that should end the pod is gone."""

    def die(s: Stage) -> None:
        s.world.nodes["node-1"].ready = False
        pod = s.world.named("zk-0")
        assert pod is not None
        pod.gone_at = pod.up_at = float("inf")

    def revive(s: Stage) -> None:
        s.world.nodes["node-1"].ready = True

    def act(s: Stage) -> None:
        blocked = [
            g for g in s.state.run.blocked_gates if g.action is not None and g.action.kind is ActionKind.OUT_OF_SERVICE
        ]
        if blocked and blocked[0].action is not None:
            s.first.tell(CommandKind.REMEDIATE, action=blocked[0].action, confirmation="yes")
            assert s.state.run.message == "Not done: type “powered off”"
            s.first.tell(CommandKind.REMEDIATE, action=blocked[0].action, confirmation=OFF)

    granted = once(lambda s: s.said("evict zk-0: 201"), die)
    taken = once(lambda s: any("is not Ready" in g.evidence for g in s.state.run.blocked_gates), act)
    back = once(lambda s: s.said("Waiting for node-1 to become Ready"), revive)
    played = stage(("node-1",), both(granted, taken, back, resuming())).play()
    assert played.state.run.status is RunStatus.DONE, played.state.run.message
    assert not played.world.nodes["node-1"].taints, "the node is back in service, although its hold was over"
    assert played.said("act       taint node-1 with node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")
    assert not played.said("pause     node-1 carries the taint"), "what we have done ourselves is no stranger's doing"


def test_nothing_more_is_evicted_from_a_node_that_is_not_ready_any_more() -> None:
    def die(s: Stage) -> None:
        s.world.nodes["node-1"].ready = False

    seen: list[str] = []

    def when(s: Stage) -> None:
        seen.extend(g.evidence for g in s.state.run.blocked_gates if g.name is GateName.RECOVERY)

    made = stage(("node-1",), both(once(in_step(NodeStep.DRAIN), die), when))
    made.horizon = 20
    made.play()
    assert made.world.evicted == []
    assert any("node-1 is not Ready: its kubelet can't end pods" in text for text in seen)


# -- a member whose node is gone for good --


def test_a_member_tied_to_a_node_that_is_gone_can_be_made_anew_while_all_others_serve() -> None:
    table = widowed()
    facts = facts_of(table)
    offer = discard(table)
    assert offer.confirmation == "zk-1"
    changes = plan_remediation(offer, "zk-1", facts, (table.ensemble(),), table.now)
    assert [type(change) for change in changes] == [DeleteClaim, DeletePod], (
        "the pod goes last: it makes its claim anew"
    )
    found = build_plan(facts, ("node-1",), DRAIN, EPOCH, (table.ensemble(),))
    assert "lost-volume" in codes(found, FindingLevel.WARN)


def test_a_members_data_is_not_given_up_while_another_does_not_serve() -> None:
    table = widowed()
    uid = next(p.uid for p in table.members() if p.name == "zk-2")
    facts = facts_of(table)
    facts = replace(facts, reports={**facts.reports, uid: replace(facts.reports[uid], mode=ServerMode.LOOKING)})
    with pytest.raises(RemediationRejectedError, match="zk-2: not serving, and zk-1's data is deleted only while"):
        plan_remediation(discard(table), "zk-1", facts, (table.ensemble(),), table.now)
    with pytest.raises(RemediationRejectedError, match="only while all others serve"):
        plan_remediation(discard(table), "zk-1", facts_of(table), (table.ensemble(),), table.now + 5)


def test_a_members_data_is_given_up_only_by_its_name_and_when_its_node_is_gone() -> None:
    table = widowed()
    with pytest.raises(RemediationRejectedError, match="type “zk-1”"):
        plan_remediation(discard(table), "zk-2", facts_of(table), (table.ensemble(),), table.now)
    offer = discard(table)
    healthy = world(tied=True)
    with pytest.raises(RemediationRejectedError, match="no volume of zk-1 is tied to a node that is gone"):
        plan_remediation(offer, "zk-1", facts_of(healthy), (healthy.ensemble(),), healthy.now)


def test_a_cordoned_node_is_not_gone_for_good() -> None:
    """zk-1 waits for its node's uncordon: nothing is lost, and nothing is offered."""
    table = world(tied=True, ordered=False)
    table.nodes["node-2"].unschedulable = True
    pod = table.named("zk-1")
    assert pod is not None
    table.delete(pod)
    table.advance(10)
    facts = facts_of(table)
    waiting = next(p for p in facts.get_member_pods(table.ensemble()) if p.name == "zk-1")
    assert not waiting.node and find_stranded_claims(waiting, facts) == ()


def test_a_node_lost_in_hold_leaves_a_member_that_the_run_offers_to_make_anew() -> None:
    def act(s: Stage) -> None:
        action = next(g.action for g in s.state.run.blocked_gates if g.action is not None)
        s.first.tell(CommandKind.REMEDIATE, action=action, confirmation=action.confirmation)

    lost = once(in_step(NodeStep.HOLD), lambda s: s.lose_node("node-1", replaced=False))
    offered = once(lambda s: any(g.action is not None for g in s.state.run.blocked_gates), act)
    made = stage(("node-1",), both(lost, offered))
    made.world.tied = True
    made.plan = build_plan(facts_of(made.world), ("node-1",), QUICK, 0, (made.world.ensemble(),))
    made.first.state = create_state("run-1", made.plan, (made.world.ensemble(),), made.first.holder)
    made.play()
    assert made.state.run.status is RunStatus.DONE, made.state.run.message
    assert made.said("act       delete claim default/data-zk-0") and made.said("act       delete pod default/zk-0")


# -- a budget --


def test_a_budget_is_offered_where_none_covers_the_ensemble() -> None:
    table = world()
    facts = budgets()(table)(facts_of(table))
    changes = plan_remediation(BUDGET, "", facts, (table.ensemble(),), table.now)
    assert [type(change) for change in changes] == [CreateBudget]
    made = changes[0]
    assert isinstance(made, CreateBudget)
    assert (made.budget.name, made.budget.max_unavailable, str(made.budget.selector)) == ("zk-pdb", "1", "app=zk")
    with pytest.raises(RemediationRejectedError, match="zk-pdb covers it already"):
        plan_remediation(BUDGET, "", facts_of(table), (table.ensemble(),), table.now)


def test_a_pod_that_waits_is_no_reason_to_offer_anything_without_its_volumes_known() -> None:
    table = world()
    facts = pods(table, lambda p: replace(p, node="", phase="Pending"))(facts_of(table))
    pod = facts.get_member_pods(table.ensemble())[0]
    assert find_discard_action(pod, facts) is None


# -- outside of a run --


async def test_the_desk_does_it_with_each_change_in_a_journal_before_it_is_sent(tmp_path: Path) -> None:
    table = bench(tmp_path)
    table.world.nodes["node-2"].ready = False
    told = await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), OFF))
    assert told == "Done: taint node-2 with node.kubernetes.io/out-of-service=nodeshutdown:NoExecute."
    assert table.cluster.calls == ["taint node-2 node.kubernetes.io/out-of-service"]
    kept = read_journal(next((tmp_path / "acts").glob("*.jsonl")))
    assert [event.kind for event in kept] == ["act", "reply"]


async def test_the_desk_refuses_in_words_and_changes_nothing(tmp_path: Path) -> None:
    table = bench(tmp_path)
    with pytest.raises(RunStartError, match="node-2 is Ready"):
        await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), OFF))
    with pytest.raises(RunStartError, match="type “powered off”"):
        await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), ""))
    assert table.cluster.calls == []
    with pytest.raises(ReadOnlyError):
        await bench(tmp_path, read_only=True).desk.remediate(build_out_of_service_action("node-2"), OFF)


@pytest.mark.parametrize("ahead", [0.0, 600.0], ids=["one clock", "our clock runs ahead"])
async def test_while_another_run_renews_its_lease_nothing_is_done(tmp_path: Path, ahead: float) -> None:
    """By an operator's clock that runs ahead a live run's lease had expired long ago."""
    table = bench(tmp_path)
    table.world.nodes["node-2"].ready = False
    bob = Lease(NAMESPACE, "zktui-maintenance", "l", holder="bob@desk/7 (run-9)", duration=40)

    async def renew() -> None:
        for number in range(9):
            renewed = table.clock.timestamp() - ahead
            table.world.leases[NAMESPACE] = replace(bob, resource_version=str(number), renewed_at=renewed)
            await table.clock.sleep(10)

    living = asyncio.create_task(renew())
    with pytest.raises(RunStartError, match=r"bob@desk/7 \(run-9\) holds the lease"):
        await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), OFF))
    assert table.cluster.calls == []
    await table.finish(living)
    await table.finish(table.desk.remediate(build_out_of_service_action("node-2"), OFF))
    assert "taint node-2 node.kubernetes.io/out-of-service" in table.cluster.calls, "nobody renews it any more"


def test_a_run_refuses_what_is_none_of_its_offers() -> None:
    def when(s: Stage) -> None:
        s.first.tell(CommandKind.REMEDIATE, action=Action(ActionKind.ABORT, "", "abort"))
        words.append(s.state.run.message)

    words: list[str] = []
    stage(("node-4",), once(in_step(NodeStep.HOLD), when)).play()
    assert words == ["There is no such thing that zktui could do"]
