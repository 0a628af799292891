"""Tests of the state machine between evictions: fresh reads, handling of rejections, and eviction order."""

from collections.abc import Callable
from typing import Any

from tests.unit.maintenance.engine.helpers import delete_first_member, list_advice
from tests.unit.maintenance.engine.scenarios import Scenario, at_step, has_event, make_scenario, trigger_once
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS, HOLDER, read_snapshot
from tests.unit.maintenance.sim.cluster import SimWorld
from zktui.core.interfaces import NoResponse, Rejection, Reply, StatusCause
from zktui.maintenance.engine.state_machine import create_state
from zktui.maintenance.model.run import CommandKind, NodeStep
from zktui.maintenance.planner.build_plan import build_plan
from zktui.maintenance.state.effects import Change, EvictPod
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.scope import SnapshotScope

WEBHOOK_MESSAGE = 'admission webhook "keeper.example" denied the request: the operator moves it itself'


def reject_evictions(scenario: Scenario, name: str, make_rejection: Callable[[], Rejection], times: int) -> list[float]:
    """Make the API server reject the pod's first `times` evictions. Return a live list of the attempts' times."""
    apply_change, attempts = scenario.first_engine.apply_change, list[float]()

    def apply_or_reject(change: Change) -> Reply[Any]:
        if isinstance(change, EvictPod) and change.pod.name == name:
            attempts.append(scenario.now)
            if len(attempts) <= times:
                return make_rejection()
        return apply_change(change)

    scenario.first_engine.apply_change = apply_or_reject
    return attempts


def make_pdb_rejection() -> Rejection:
    cause = StatusCause("DisruptionBudget", "The disruption budget zk-pdb needs 2 healthy pods and has 2 currently")
    return Rejection(429, "TooManyRequests", "Cannot evict pod", 0.0, (cause,), retry_after=10)


def test_snapshot_is_fresh_before_each_eviction_and_retry() -> None:
    ages: list[float] = []

    def hook(s: Scenario) -> None:
        effect = s.state.pending_effect
        if isinstance(effect, EvictPod) and s.state.snapshot is not None and s.state.scope is not None:
            assert s.state.scope.for_gates
            snapshot = s.state.snapshot
            report_times = [snapshot.reports[p.uid].at for p in snapshot.get_member_pods(s.state.ensembles[0])]
            budgets_read_at = snapshot.budgets["default"].at
            ages.append(s.now - min(snapshot.pods[s.state.ensembles[0].key].at, budgets_read_at, *report_times))

    scenario = make_scenario(("node-1",), hook)
    attempts = reject_evictions(scenario, "zk-0", make_pdb_rejection, 2)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert len(attempts) == 3 and max(ages) <= 2.0


def test_webhook_denial_is_reported_and_externally_moved_pod_counts_as_done() -> None:
    """Strimzi's drain cleaner denies the eviction, and its operator recreates the pod elsewhere."""

    scenario = make_scenario(
        ("node-1",), trigger_once(has_event("reply", outcome="held", names="keeper.example"), delete_first_member)
    )
    attempts = reject_evictions(scenario, "zk-0", lambda: Rejection(403, "Forbidden", WEBHOOK_MESSAGE, 0.0), 99)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert len(attempts) == 1, "the eviction of a terminating pod was retried"
    assert scenario.world.nodes["node-1"].unschedulable is False


def test_terminating_namespace_is_reported_and_pod_deletion_is_awaited() -> None:
    cause = StatusCause("NamespaceTerminating", "namespace default is being terminated")
    scenario = make_scenario(
        ("node-1",), trigger_once(has_event("reply", outcome="held", names=cause.message), delete_first_member)
    )
    attempts = reject_evictions(scenario, "zk-0", lambda: Rejection(403, "Forbidden", "forbidden", 0.0, (cause,)), 99)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE and len(attempts) == 1


def test_forbidden_eviction_fails_run_with_verb_and_resource() -> None:
    scenario = make_scenario(("node-1",))
    reject_evictions(
        scenario, "zk-0", lambda: Rejection(403, "Forbidden", 'cannot create resource "pods/eviction"', 0.0), 99
    )
    scenario.run()
    assert scenario.state.run.status is RunStatus.FAILED
    assert scenario.state.run.reason_code == "forbidden" and "create pods/eviction" in scenario.state.run.message
    assert "kubectl uncordon node-1" in list_advice(scenario.state.run)


def test_blocked_member_does_not_delay_member_of_other_ensemble() -> None:
    """zk-1 cannot be evicted while zk-0 is frozen, which does not affect keeper-1 on the same node."""
    scenario = make_scenario(("node-2",))
    world = scenario.world
    SimWorld(scenario.rng, 3, ordered=False, parent=world, name="keeper", random_placement=False)
    ensembles = scenario.ensembles
    snapshot = read_snapshot(
        world, SnapshotScope(ensembles, tuple(world.nodes), for_gates=True, for_drain_filters=True)
    )
    scenario.plan = build_plan(snapshot, ("node-2",), FAST_OPTIONS, ensembles)
    scenario.first_engine.state = create_state("run-1", scenario.plan, ensembles, HOLDER)
    frozen = world.find_pod("zk-0")
    assert frozen is not None
    scenario.hook = trigger_once(at_step(NodeStep.DRAIN), lambda s: s.world.freeze(frozen, 20))
    scenario.run()
    evicted = [key.name for key in world.evicted if not key.name.startswith("web")]
    assert evicted == ["keeper-1", "zk-1"]
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message


def test_lost_eviction_is_not_retried_after_node_is_skipped() -> None:
    """The API server never received the eviction. Once the run finds that out, the pod stays in place."""
    scenario = make_scenario(("node-1",))
    apply_change, lost = scenario.first_engine.apply_change, list[Change]()

    def drop_member_eviction(change: Change) -> Reply[Any]:
        if isinstance(change, EvictPod) and change.pod.name == "zk-0":
            lost.append(change)
            return NoResponse("connection reset", scenario.now)
        return apply_change(change)

    scenario.first_engine.apply_change = drop_member_eviction
    scenario.hook = trigger_once(
        has_event("reply", pod="zk-0", outcome="unknown"), lambda s: s.send_command(CommandKind.SKIP)
    )
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE, scenario.state.run.message
    assert len(lost) == 1, "the eviction was retried"
    assert scenario.state.run.cordoned == ()
