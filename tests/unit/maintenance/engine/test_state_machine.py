"""Tests of the state machine's transitions, one scenario at a time, driven without asyncio."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.cases import unpack_evictions
from tests.unit.maintenance.engine.helpers import delete_first_member, list_advice, uncordon_externally
from tests.unit.maintenance.engine.scenarios import (
    Scenario,
    at_step,
    auto_resume,
    combine_hooks,
    has_event,
    make_scenario,
    trigger_once,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, HOLDER
from tests.unit.maintenance.schedules.sim_engine import SimEngine
from tests.unit.maintenance.sim.cluster import NAMESPACE, SimPod
from zktui.core.interfaces import Rejection, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import MemberReport, ServerMode, Zxid
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep
from zktui.maintenance.report.model import build_report
from zktui.maintenance.state.effects import (
    Change,
    CordonNode,
    CreateLease,
    EvictPod,
    Input,
    ReadSnapshot,
    SnapshotInput,
    UpdateLease,
)
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.safety.snapshot.cluster_snapshot import Observation


def is_creating_lease(s: Scenario) -> bool:
    return isinstance(s.state.pending_effect, CreateLease)


def is_evicting(s: Scenario, prefix: str = "zk-") -> bool:
    return any(eviction.pod.name.startswith(prefix) for eviction in unpack_evictions(s.state.pending_effect))


def test_other_pods_are_evicted_before_members() -> None:
    scenario = make_scenario(("node-1",)).run()
    evicted = [k.name for k in scenario.world.evicted]
    assert evicted == ["web-1", "zk-0"]


def test_replaced_node_with_same_name_is_not_modified() -> None:
    scenario = make_scenario(
        ("node-1",), trigger_once(at_step(NodeStep.HOLD), lambda s: s.delete_node("node-1", replaced=True))
    ).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert not scenario.find_events("uncordon", node="node-1", unschedulable=False)
    assert scenario.world.nodes["node-1"].version == 99


def test_node_deleted_during_hold_needs_no_uncordon_and_run_succeeds() -> None:
    scenario = make_scenario(
        ("node-1",), trigger_once(at_step(NodeStep.HOLD), lambda s: s.delete_node("node-1", replaced=False))
    ).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.find_events("note", "node-gone", node="node-1")
    assert not scenario.find_events("uncordon", unschedulable=False)


def test_node_deleted_before_drain_is_not_reported_as_skipped_by_user() -> None:
    delete_node = trigger_once(at_step(NodeStep.HOLD), lambda s: s.delete_node("node-2", replaced=False))
    scenario = make_scenario(("node-4", "node-2"), delete_node).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.find_events("note", "node-gone", node="node-2")
    assert scenario.state.run.nodes[-1].step is NodeStep.SKIPPED and "node-2" in scenario.state.run.reason
    assert not scenario.find_events("skip") and not scenario.find_events("note", "node-skipped")


def test_node_deleted_during_drain_is_not_reported_as_held(snapshot) -> None:
    """A deleted node must not be described as cordoned, empty and a candidate for removal."""
    delete_node = trigger_once(lambda s: is_evicting(s, "web-1"), lambda s: s.delete_node("node-1", replaced=False))
    scenario = make_scenario(("node-1",), delete_node).run()
    assert scenario.state.run.status is RunStatus.DONE
    (hold,) = scenario.find_events("hold")
    assert hold.text == snapshot


def test_run_fails_when_next_node_is_not_ready() -> None:
    def mark_not_ready(s: Scenario) -> None:
        s.world.nodes["node-2"].ready = False

    hook = trigger_once(at_step(NodeStep.HOLD), mark_not_ready)
    scenario = make_scenario(("node-4", "node-2"), hook, replace(FAST_OPTIONS, timeout=20)).run()
    assert scenario.state.run.status is RunStatus.FAILED
    assert scenario.state.run.reason_code == "node-not-ready" and "node-2" in scenario.state.run.message


def test_external_cordon_is_never_undone() -> None:
    def cordon(s: Scenario) -> None:
        s.world.nodes["node-4"].unschedulable = True
        s.world.nodes["node-4"].version += 1

    cordon_hook, resume_hook = trigger_once(is_creating_lease, cordon), auto_resume()
    scenario = make_scenario(("node-4",), combine_hooks(cordon_hook, resume_hook)).run()
    assert scenario.find_events("pause", "disruption", names="node-4")
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.world.nodes["node-4"].unschedulable
    assert not scenario.find_events("uncordon", node="node-4", unschedulable=False)
    assert "all uncordoned" not in scenario.state.run.message


def test_rejected_cordon_fails_run() -> None:
    scenario = make_scenario(("node-1",))
    apply_change = scenario.first_engine.apply_change

    def reject_cordon(change: Change) -> Reply[Any]:
        if isinstance(change, CordonNode):
            return Rejection(403, "Forbidden", 'cannot patch resource "nodes"', scenario.now)
        return apply_change(change)

    scenario.first_engine.apply_change = reject_cordon
    scenario.run()
    assert scenario.state.run.status is RunStatus.FAILED
    assert (scenario.state.run.reason_code, scenario.state.run.cordoned) == ("cordon-rejected", ())


@pytest.mark.parametrize("step", [PodStep.TERMINATING, PodStep.UNSCHEDULABLE, PodStep.SCHEDULED])
def test_wait_for_member_names_its_dead_node_at_once(step: PodStep) -> None:
    """Only node-1 fits zk-0. The node fails before the pod is deleted, before it is scheduled, or before it starts."""
    waits: list[tuple[str, str]] = []

    def hook(s: Scenario) -> None:
        node, run = s.world.nodes["node-1"], s.state.run
        member = next((p for p in run.nodes[0].pods if p.member), None)
        if member is None or member.step is not step or waits:
            return
        if node.ready and (step is PodStep.TERMINATING or s.step is NodeStep.REJOIN):
            node.ready, failed_at[0] = False, s.now
        elif not node.ready and s.state.snapshot is not None and s.state.snapshot.at > failed_at[0]:
            waits.append((run.message, member.note))
            s.send_command(CommandKind.ABORT)

    failed_at = [0.0]
    scenario = make_scenario(("node-1",), hook, scenario_class=partial(Scenario, spare_nodes=0))
    scenario.world.startup_factor = 10  # The simulated pod would start even on a dead node.
    scenario.run()
    ((message, note),) = waits
    assert message == f"zk-0 is {note}" and "node-1" in note and "NotReady" in note


def test_timeout_fails_run_and_reports_cordoned_nodes() -> None:
    def break_next_start(s: Scenario) -> None:
        s.world.never_starting.add("zk-0")

    scenario = make_scenario(
        ("node-1",), trigger_once(at_step(NodeStep.DRAIN), break_next_start), replace(FAST_OPTIONS, timeout=20)
    ).run()
    run = scenario.state.run
    assert (run.status, run.reason_code) == (RunStatus.FAILED, "timeout") and "zk-0" in run.reason
    assert "kubectl uncordon node-1" in list_advice(run) and "kubectl" not in run.message
    assert scenario.world.nodes["node-1"].unschedulable, "the failed run undid its cordon"


@pytest.mark.parametrize("step", [NodeStep.PENDING, NodeStep.DRAIN])
def test_wait_for_unreadable_node_is_limited_by_timeout(step: NodeStep) -> None:
    class UnreadableNodeScenario(Scenario):
        unreadable = False

        def deliver(self, engine: SimEngine, event: Input) -> None:
            self.unreadable = self.unreadable or self.step is step
            if self.unreadable and isinstance(event, SnapshotInput):
                failed_read = Observation[Any](event.snapshot.at, None, "the API server did not answer in time")
                snapshot = replace(event.snapshot, target_nodes=dict.fromkeys(event.snapshot.target_nodes, failed_read))
                event = replace(event, snapshot=snapshot)
            super().deliver(engine, event)

    scenario = make_scenario(
        ("node-1",), options=replace(FAST_OPTIONS, timeout=20), scenario_class=UnreadableNodeScenario
    ).run()
    assert scenario.state.run.status is RunStatus.FAILED
    assert scenario.state.run.reason_code == "timeout" and "20s" in scenario.state.run.reason
    assert "did not answer in time" in scenario.state.run.message


def test_terminating_pod_is_not_evicted() -> None:
    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.CORDON), delete_first_member)).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert all(k.name != "zk-0" for k in scenario.world.evicted)
    assert scenario.find_events("note", "already-terminating", pod="zk-0") or scenario.find_events(
        "gone", pod="zk-0", evicted=False
    )


@pytest.mark.slow
def test_overdue_pod_is_reported_and_never_force_deleted() -> None:
    overdue: list[str] = []

    def delay_termination(s: Scenario) -> None:
        pod = s.world.find_pod("zk-0")
        assert pod is not None
        pod.deleted_at = s.now + 60

    def hook(s: Scenario) -> None:
        terminating = [p for n in s.state.run.nodes for p in n.pods if p.step is PodStep.TERMINATING and p.member]
        if terminating and not overdue:
            delay_once(s)
        if s.state.run.blocked_gates:
            overdue.append(s.state.run.blocked_gates[0].evidence)

    delay_once = trigger_once(lambda s: True, delay_termination)
    scenario = make_scenario(("node-1",), hook).run()
    assert overdue and re.fullmatch(r"zk-0 \D+4\ds\D+10s\D*", overdue[0]), "the wait and the grace period are named"
    assert scenario.state.run.status is RunStatus.DONE


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("name", "waited"), [("web-1", False), ("zk-0", True)])
def test_skip_wait_for_delete_timeout_does_not_apply_to_members(name: str, waited: bool) -> None:
    """kubectl drain also stops waiting for such a pod, but a member might still be writing."""

    def delay_termination(s: Scenario) -> None:
        pod = s.world.find_pod(name)
        assert pod is not None
        pod.deleted_at = s.now + 60

    hook = trigger_once(lambda s: any(k.name == name for k in s.world.evicted), delay_termination)
    scenario = make_scenario(("node-1",), hook, replace(FAST_OPTIONS, skip_wait_for_delete_timeout=5)).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert bool(scenario.find_events("note", "delete-timeout")) is not waited
    assert (scenario.now > 60) is waited


def test_uid_conflict_replans_without_evicting_successor() -> None:
    """The pod is recreated elsewhere between the snapshot and the eviction, which gives a 409."""
    scenario = make_scenario(("node-1",))
    apply_change = scenario.first_engine.apply_change
    replaced_uids: list[str] = []

    def recreate_then_apply(change: Change) -> Reply[Any]:
        pod = scenario.world.find_pod("zk-0")
        if isinstance(change, EvictPod) and change.pod.name == "zk-0" and pod is not None and not replaced_uids:
            replaced_uids.append(pod.uid)
            pod.deleted_at = scenario.now
            scenario.world.advance(scenario.now + 2)
        return apply_change(change)

    scenario.first_engine.apply_change = recreate_then_apply
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.find_events("reply", pod="zk-0", outcome="replan") or scenario.find_events(
        "reply", pod="zk-0", outcome="gone"
    )
    assert all(key.name != "zk-0" for key in scenario.world.evicted), "the successor was evicted"


def test_nodes_are_reordered_when_leader_changes() -> None:
    def elect(s: Scenario) -> None:
        old_leader = s.world.leader
        target = s.world.find_pod("zk-1")
        assert target is not None
        s.world.leader = target.uid
        assert old_leader != target.uid

    scenario = make_scenario(("node-4", "node-2", "node-3"), trigger_once(at_step(NodeStep.HOLD), elect))
    assert scenario.plan.nodes[0].name == "node-4"
    scenario.run()
    order = [n.name for n in scenario.state.run.nodes]
    assert order == ["node-4", "node-3", "node-2"], "node-2 hosts the new leader and must be last"


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("leader_case", ["changed", "unresponsive"])
def test_node_found_to_host_leader_while_gated_is_moved_last(leader_case: str) -> None:
    """Otherwise the leader is evicted first and its successor must be evicted too, which costs an extra election."""
    scenario = make_scenario(("node-1", "node-2", "node-3"))
    initial_leader = "zk-2" if leader_case == "changed" else "zk-0"
    scenario.world.leader = next(p.uid for p in scenario.world.list_members() if p.name == initial_leader)
    get_report = scenario.world.get_report

    def get_patched_report(pod: SimPod) -> MemberReport:
        report = get_report(pod)
        unresponsive = pod.name == ("zk-1" if leader_case == "changed" else "zk-0") and scenario.now < 6
        return replace(report, mode=ServerMode.UNREACHABLE) if unresponsive else report

    def elect(s: Scenario) -> None:
        target = s.world.find_pod("zk-0")
        assert target is not None
        s.world.leader = target.uid

    scenario.world.get_report = get_patched_report
    scenario.plan = replace(scenario.plan, nodes=tuple(sorted(scenario.plan.nodes, key=lambda node: node.name)))
    scenario.state = create_state("run-1", scenario.plan, (scenario.world.get_ensemble(),), HOLDER)
    scenario.hook = trigger_once(lambda s: s.now > 3 and s.step is NodeStep.ACQUIRE, elect)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert [key.name for key in scenario.world.evicted if key.name.startswith("zk-")][-1] == "zk-0"
    assert scenario.state.run.nodes[-1].name == "node-1"
    assert sum(event.kind == "cordon" for event in scenario.first_engine.journal) == 3, (
        "a node was cordoned before its gates opened"
    )


def test_external_disruption_pauses_run_once() -> None:
    def mark_disrupted(s: Scenario) -> None:
        pod = s.world.find_pod("zk-2")
        assert pod is not None
        s.world.disruption_targets.add(pod.uid)

    scenario = make_scenario(("node-1",), trigger_once(is_creating_lease, mark_disrupted))
    scenario.horizon = 40
    scenario.run()
    assert scenario.state.run.status is RunStatus.ABORTED
    assert len(scenario.find_events("pause", "disruption", names="zk-2")) == 1
    assert all(not k.name.startswith("zk-") for k in scenario.world.evicted)


def test_override_requires_pod_name_and_opens_one_gate_for_one_pod(snapshot) -> None:
    messages: list[str] = []

    def hook(s: Scenario) -> None:
        blocked = [g.name for g in s.state.run.blocked_gates]
        if GateName.SCHEDULABLE in blocked and not messages:
            s.send_command(CommandKind.OVERRIDE, gate=GateName.SCHEDULABLE, confirmation="yes")
            messages.append(s.state.run.message)
            s.send_command(CommandKind.OVERRIDE, gate=GateName.ALONE, confirmation="zk-0")
            messages.append(s.state.run.message)
            s.send_command(CommandKind.OVERRIDE, gate=GateName.SCHEDULABLE, confirmation="zk-0")

    scenario = make_scenario(("node-1",), hook, replace(FAST_OPTIONS, hold=Hold(HoldKind.LEAVE)))
    scenario.world.nodes["node-4"].unschedulable = True
    scenario.run()
    assert messages == snapshot
    (override,) = scenario.find_events("override")
    assert (override.pod, override.data["gate"]) == ("zk-0", GateName.SCHEDULABLE)
    assert scenario.state.run.status is RunStatus.DONE


def test_lease_loss_fails_run() -> None:
    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.DRAIN), lambda s: s.steal_lease())).run()
    assert scenario.state.run.status is RunStatus.FAILED
    assert scenario.state.run.reason_code == "taken-over" and "bob" in scenario.state.run.message
    assert scenario.world.leases[NAMESPACE].holder == "bob", "the run released another holder's Lease"


def test_external_uncordon_during_drain_pauses_run() -> None:
    def uncordon(s: Scenario) -> None:
        s.world.nodes["node-1"].unschedulable = False
        s.world.nodes["node-1"].version += 1

    scenario = make_scenario(("node-1",), trigger_once(lambda s: is_evicting(s, "web"), uncordon))
    scenario.horizon = 30
    scenario.run()
    assert scenario.find_events("pause", "foreign-uncordon", node="node-1")
    assert all(not k.name.startswith("zk-") for k in scenario.world.evicted)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("kind", [CommandKind.PAUSE, CommandKind.ABORT])
def test_pause_and_abort_are_acknowledged_immediately_at_any_time(kind: CommandKind) -> None:
    acknowledged: list[bool] = []

    def hook(s: Scenario) -> None:
        if (
            s.now > len(acknowledged)
            and not s.state.run.status.has_ended
            and s.state.closing is None
            and not acknowledged
        ):
            s.send_command(kind)
            run = s.state.run
            acknowledged.append(run.aborting or run.pausing or run.status is RunStatus.PAUSED)

    for moment in (0.0, 1.0, 3.0, 6.0, 9.0):
        acknowledged.clear()
        scenario = make_scenario(("node-1",), lambda s, m=moment: hook(s) if s.now >= m else None)
        scenario.horizon = 30
        scenario.run()
        assert acknowledged == [True]


def test_abort_while_closing_is_acknowledged_and_has_no_effect() -> None:
    acknowledged: list[bool] = []

    def hook(s: Scenario) -> None:
        if s.state.closing is not None and not s.state.run.status.has_ended:
            s.send_command(CommandKind.ABORT)
            acknowledged.append(s.state.run.aborting)

    scenario = make_scenario(("node-1",), hook)
    scenario.run()
    assert acknowledged and all(acknowledged)
    assert scenario.state.run.status is RunStatus.DONE
    assert not scenario.find_events("abort")


def test_cordoned_replacement_node_is_not_uncordoned() -> None:
    def replace_with_cordoned_node(s: Scenario) -> None:
        s.delete_node("node-1", replaced=True)
        s.world.nodes["node-1"].unschedulable = True

    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.HOLD), replace_with_cordoned_node)).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.world.nodes["node-1"].unschedulable and scenario.world.nodes["node-1"].version == 99


def test_external_cordon_after_external_uncordon_is_left_in_place() -> None:
    def cordon_externally(s: Scenario) -> None:
        node = s.world.nodes["node-1"]
        node.unschedulable, node.version = True, node.version + 1

    hook = combine_hooks(
        trigger_once(at_step(NodeStep.HOLD), lambda s: uncordon_externally(s, "node-1")),
        trigger_once(has_event("note", "foreign-uncordon"), cordon_externally),
    )
    scenario = make_scenario(("node-1",), hook, replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 10))).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.world.nodes["node-1"].unschedulable
    assert scenario.state.run.cordoned == ()


def test_member_rejoins_only_after_stabilization_period() -> None:
    times: dict[str, float] = {}

    def hook(s: Scenario) -> None:
        pod = s.world.find_pod("zk-0")
        if pod is not None and pod.created_at > 0 and pod.joined:
            times.setdefault("since", s.now)
        rejoined = [p for n in s.state.run.nodes for p in n.pods if p.step is PodStep.REJOINED]
        if rejoined:
            times.setdefault("rejoined", s.now)

    make_scenario(("node-1",), hook, replace(FAST_OPTIONS, dwell=7)).run()
    assert times["rejoined"] - times["since"] >= 7


def test_member_rejoins_only_once_caught_up() -> None:
    """The member is Ready and serving, but its zxid stays behind the leader's in the same epoch."""
    scenario = make_scenario(("node-1",))
    scenario.world.leader = next(p.uid for p in scenario.world.list_members() if p.name == "zk-2")
    get_report = scenario.world.get_report

    def get_lagging_report(pod: SimPod) -> MemberReport:
        report = get_report(pod)
        behind = pod.name == "zk-0" and pod.created_at > 0 and report.mode.is_serving
        return replace(report, zxid=Zxid(scenario.world.epoch << 32 | 1)) if behind else report

    scenario.world.get_report = get_lagging_report
    scenario.world.sync_succeeds = False
    scenario.horizon = 40
    scenario.run()
    assert scenario.state.run.status is RunStatus.ABORTED
    assert not scenario.find_events("rejoined")
    assert any("zxid" in p.note for n in scenario.state.run.nodes for p in n.pods)


def _patch_readiness(scenario: Scenario, is_ready: Callable[[float], bool]) -> None:
    """Make the readiness of zk-0's successor a function of how long it has been serving."""
    to_api_pod, serving_times = scenario.world.to_api_pod, list[float]()

    def to_patched_pod(pod: SimPod) -> Pod:
        api_pod = to_api_pod(pod)
        if pod.name != "zk-0" or pod.created_at <= 0 or not pod.joined:
            return api_pod
        serving_times.append(scenario.now)
        return replace(api_pod, ready=is_ready(scenario.now - serving_times[0]))

    scenario.world.to_api_pod = to_patched_pod


def _measure_rejoin_delay(scenario: Scenario) -> float:
    """Run the scenario, and return the seconds from when zk-0's successor starts serving until it has rejoined."""
    times: dict[str, float] = {}

    def hook(s: Scenario) -> None:
        pod = s.world.find_pod("zk-0")
        if pod is not None and pod.created_at > 0 and pod.joined:
            times.setdefault("serves", s.now)
        if any(p.step is PodStep.REJOINED for n in s.state.run.nodes for p in n.pods):
            times.setdefault("rejoined", s.now)

    scenario.hook = hook
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    return times["rejoined"] - times["serves"]


def test_stabilization_starts_at_serving_and_overlaps_readiness_delay() -> None:
    """The readiness probe reports two seconds later what `srvr` already shows, which must not add to the wait."""
    scenario = make_scenario(("node-1",), options=replace(FAST_OPTIONS, dwell=7))
    _patch_readiness(scenario, lambda seconds: seconds >= 3)
    assert 7 <= _measure_rejoin_delay(scenario) < 8


def test_member_does_not_rejoin_until_ready() -> None:
    scenario = make_scenario(("node-1",), options=replace(FAST_OPTIONS, dwell=7))
    _patch_readiness(scenario, lambda seconds: seconds >= 15)
    assert 15 <= _measure_rejoin_delay(scenario) < 16


def test_lost_readiness_restarts_stabilization() -> None:
    scenario = make_scenario(("node-1",), options=replace(FAST_OPTIONS, dwell=7))
    _patch_readiness(scenario, lambda seconds: not 4 <= seconds < 6)
    assert 11 <= _measure_rejoin_delay(scenario) < 12.5


@pytest.mark.parametrize(("gap", "min_delay", "max_delay"), [(0.6, 7.0, 8.0), (4.0, 14.0, 16.0)])
def test_only_sustained_unresponsiveness_restarts_stabilization(gap: float, min_delay: float, max_delay: float) -> None:
    """The previous reply counts as evidence for 2 s. After that, the member's state is unknown."""
    scenario = make_scenario(("node-1",), options=replace(FAST_OPTIONS, dwell=7))
    serving_times: list[float] = []
    get_report = scenario.world.get_report

    def get_patched_report(pod: SimPod) -> MemberReport:
        report = get_report(pod)
        if pod.name != "zk-0" or pod.created_at <= 0 or not pod.joined:
            return report
        serving_times.append(scenario.now)
        unresponsive = 3.0 <= scenario.now - serving_times[0] < 3.0 + gap
        return replace(report, mode=ServerMode.UNREACHABLE) if unresponsive else report

    scenario.world.get_report = get_patched_report
    assert min_delay - gap <= _measure_rejoin_delay(scenario) < max_delay


def test_one_snapshot_between_rejoin_and_next_cordon() -> None:
    """Every snapshot delays the run. The snapshot that shows the rejoin is not counted."""
    snapshot_counts: dict[str, int] = {}

    def hook(s: Scenario) -> None:
        if s.find_events("rejoined", pod="zk-0"):
            snapshot_counts.setdefault("rejoin", s.snapshot_count)
        if isinstance(s.state.pending_effect, CordonNode) and s.state.pending_effect.node.name == "node-2":
            snapshot_counts.setdefault("next", s.snapshot_count)

    scenario = make_scenario(("node-1", "node-2"), hook, replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 0.0))).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert snapshot_counts["next"] - snapshot_counts["rejoin"] == 1


@pytest.mark.parametrize("age", [0.5, 1.7, 9.0])
def test_uncordon_override_waits_for_no_snapshot(age: float) -> None:
    """Only the Lease renewal precedes the uncordon, because the request carries the node's resourceVersion."""
    snapshot_counts: list[int] = []

    def hook(s: Scenario) -> None:
        s.world.nodes["node-1"].powered_off_at = 0.0
        if s.state.run.awaiting_node and s.state.pending_effect is None and not snapshot_counts:
            assert s.state.snapshot is not None
            s.first_engine.clock_offset += s.state.snapshot.at + age - s.first_engine.now  # age the snapshot
            snapshot_counts.append(s.snapshot_count)
            s.send_command(CommandKind.UNCORDON, confirmation="node-1")
            assert isinstance(s.state.pending_effect, UpdateLease)
        if (
            isinstance(s.state.pending_effect, CordonNode)
            and not s.state.pending_effect.unschedulable
            and len(snapshot_counts) == 1
        ):
            snapshot_counts.append(s.snapshot_count)

    scenario = make_scenario(("node-1",), hook).run()
    assert scenario.state.run.status is RunStatus.DONE
    assert snapshot_counts[1] == snapshot_counts[0]


def test_no_snapshot_is_read_right_after_hold_is_stored() -> None:
    """A user who sees the hold and presses the key would have to wait for that snapshot."""
    read_pending: list[bool] = []

    def hook(s: Scenario) -> None:
        stored = (
            s.state.leases.renewed_at
            and s.state.leases.stored_record
            and not isinstance(s.state.pending_effect, UpdateLease)
        )
        if s.step is NodeStep.HOLD and '"step":"hold"' in s.state.leases.stored_record and stored and not read_pending:
            read_pending.append(isinstance(s.state.pending_effect, ReadSnapshot))

    make_scenario(("node-1",), hook).run()
    assert read_pending == [False]


def test_eviction_directly_follows_snapshot_read() -> None:
    """The PDB, the pod and the members are read again right before each eviction, even after a Lease renewal."""
    effect_names: list[str] = []
    last_pairs: list[list[str]] = []

    def hook(s: Scenario) -> None:
        effect = s.state.pending_effect
        if effect is not None and (not effect_names or effect_names[-1] != type(effect).__name__):
            effect_names.append(type(effect).__name__)
        if isinstance(effect, EvictPod):
            last_pairs.append(effect_names[-2:])

    make_scenario(("node-1", "node-2"), hook).run()
    assert last_pairs and all(pair == ["ReadSnapshot", "EvictPod"] for pair in last_pairs), last_pairs


def test_finished_run_keeps_reading_until_quorum_is_observed() -> None:
    """Otherwise the report would end with an unknown state for an ensemble that has long recovered."""

    def freeze(s: Scenario) -> None:
        s.world.freeze(s.world.pods[s.world.leader], 4.0)

    scenario = make_scenario(
        ("node-1",),
        trigger_once(at_step(NodeStep.HOLD), freeze),
        replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 3.0)),
    )
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    quorum_events = [event for event in scenario.first_engine.journal if event.kind == "quorum"]
    assert any(event.data["health"] != "quorum" for event in quorum_events), "the outage was not observed"
    assert quorum_events[-1].data["health"] == "quorum"
    assert not [outage for outage in build_report(scenario.first_engine.journal).outages if not outage.has_ended]


def test_run_ends_although_ensemble_stays_unhealthy() -> None:
    def freeze(s: Scenario) -> None:
        for pod in s.world.list_members():
            if pod.uid != s.world.leader:
                s.world.freeze(pod, 100.0)

    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.HOLD), freeze))
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert any(not outage.has_ended for outage in build_report(scenario.first_engine.journal).outages)


def test_run_ends_only_once_no_member_is_looking() -> None:
    """A member that joins an election too late stays in LOOKING after the others finish, and retries later."""
    left_at: list[float] = []

    def delay_join(s: Scenario) -> None:
        other = s.world.find_pod("zk-1")
        assert other is not None and other.uid != s.world.leader
        other.joined, other.join_delay, other.up_at = False, 30.0, s.now
        left_at.append(s.now)

    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.HOLD), delay_join))
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert scenario.state.run.ended_at is not None and left_at
    assert scenario.state.run.ended_at >= left_at[0] + 30.0


def test_run_does_not_wait_forever_for_looking_member() -> None:
    def prevent_join(s: Scenario) -> None:
        other = s.world.find_pod("zk-1")
        assert other is not None and other.uid != s.world.leader
        other.joined, other.join_delay = False, 1e6

    scenario = make_scenario(("node-1",), trigger_once(at_step(NodeStep.HOLD), prevent_join))
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
