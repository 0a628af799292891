"""A member goes before a pod that may be waiting for it, and gets its node back if that pod never leaves."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.core.builders import make_budget
from tests.unit.maintenance.cases import FAILED, NOW, THREE, after, list_events, make_other_pod, summarize
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import advance_time, is_cordoned, resume_by_id
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, make_harness
from tests.unit.maintenance.sim.guarded_pods import GuardKind, add_guarded_pod
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.drain import evict, give_back
from zktui.maintenance.model.node_work import NodeHealth, NodeWork
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.waits import Awaited
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.eviction_result import EvictionOutcome
from zktui.safety.model.unknown_servers import ReplacementTracker
from zktui.tui.maintenance.panels.safety import build_run_headline

DISK_PDB = make_budget(
    name="disk",
    selector=Selector.from_labels({"app": "disk"}),
    min_available="1",
    max_unavailable="",
    expected_pods=1,
    disruptions_allowed=0,
)


def refused(case, **fields):
    fields = {"last_outcome": EvictionOutcome.BLOCKED_BY_PDB, "retry_at": NOW + 1, **fields}
    return case.track("disk-1", PodStep.GATE, **fields)


DRAINING = THREE.own_cordon(NodeStep.DRAIN).add(make_other_pod("disk-1"), make_other_pod("web-1"))
DUE = (
    refused(DRAINING.change(budgets=(DISK_PDB, *THREE.budgets)))
    .track("zk-0")
    .track("web-1", PodStep.DELETED)
    .waited(Awaited.SINGLE_POD_BUDGETS, 15)
)
NO_ROOM = DUE.remove("node-4").planned_for()
RESUMED = NO_ROOM.start_state(continued_node="node-1")
WAS_DRAINED = NodeHealth(NodeInfo(), NodeInfo())
GOES, WAITS, STAYS = "evict zk-0", "drain", "block member-needs-node"


@for_each(
    {
        "single-pod PDB has refused for 15 s": (DUE, GOES),
        "single-pod PDB has refused for 14 s": (DUE.waited(Awaited.SINGLE_POD_BUDGETS, 14), WAITS),
        "member goes before a retry": (refused(DUE, retry_at=NOW), GOES),
        "retries go on while a gate is closed": (refused(DUE, retry_at=NOW).down("zk-2"), "evict disk-1"),
        "retries go on after the member": (refused(DUE, retry_at=NOW).track("zk-0", PodStep.DELETED), "evict disk-1"),
        "PDB covers two pods": (DUE.budget(expected_pods=2), WAITS),
        "PDB has maxUnavailable": (DUE.budget(min_available="", max_unavailable="0"), WAITS),
        "PDB has opened": (DUE.budget(disruptions_allowed=1), WAITS),
        "PDB's status is stale": (DUE.budget(generation=9), WAITS),
        "PDB cannot be read": (DUE.read("budgets", FAILED), WAITS),
        "refusal came from a webhook": (refused(DUE, last_outcome=EvictionOutcome.REJECTED), WAITS),
        "refused pod is an unknown server": (refused(DUE, unknown_server=ReplacementTracker()), WAITS),
        "another pod is still terminating": (DUE.track("web-1", PodStep.TERMINATING), WAITS),
        "--timeout comes first": (DUE.given(timeout=15).pod_waited("disk-1", 16), "block timeout"),
        "member with another node needs no way back": (DUE.at(cordoned_by_us=False), GOES),
        "no other node, under the run's own cordon": (NO_ROOM, GOES),
        "no other node, under someone else's cordon": (NO_ROOM.at(cordoned_by_us=False), STAYS),
        "no other node, and no refused pod": (NO_ROOM.at(cordoned_by_us=False).track("disk-1", PodStep.DELETED), GOES),
        "no other node, after the node was ready": (NO_ROOM.at(work=NodeWork()), STAYS),
        "no other node, drained before but never ready": (NO_ROOM.at(health=WAS_DRAINED), GOES),
        "no other node, resumed with a pod of the first drain": (RESUMED, GOES),
        "no other node, resumed with only a later pod": (refused(RESUMED, is_late=True), STAYS),
        "no other node, resumed in a second drain": (RESUMED.at(health=WAS_DRAINED), STAYS),
    }
)
def test_member_goes_before_a_refused_pod(case, expected):
    assert summarize(case.apply(evict.advance_drain)) == expected


@for_each(
    {
        "first attempt": (DUE, ["member-first", "evict"]),
        "retry": (DUE.track("zk-0", attempts=1), ["evict"]),
        "member goes last": (DUE.track("disk-1", PodStep.DELETED), ["evict"]),
    }
)
def test_reason_is_journaled_once(case, expected):
    assert list_events(case.apply(evict.advance_drain)) == expected


def test_fifteen_seconds_start_over_when_the_pdb_closes_again():
    opened = DUE.budget(disruptions_allowed=1).apply(evict.advance_drain)
    assert summarize(after(opened, DUE).apply(evict.advance_drain)) == WAITS


def test_fifteen_seconds_start_over_with_a_new_drain():
    ctx = DUE.drain_state(pods_listed=False).apply(node_steps.advance_node, has_leases=True)
    assert summarize(ctx) == WAITS


def test_announced_member_is_put_back_if_the_pod_leaves_after_all():
    case = (
        DUE.track("zk-0", PodStep.GATE)
        .state(intent=Intent(IntentVerb.EVICT, "uid-zk-0"))
        .track("disk-1", PodStep.TERMINATING)
    )
    ctx = case.apply(evict.advance_drain)
    assert (ctx.state.intent, ctx.node.pods[1].step) == (None, PodStep.PENDING)


PENDING = DUE.track("zk-0", PodStep.UNSCHEDULABLE).drain_state(evicted=frozenset({"uid-zk-0"}))
OVERDUE = PENDING.waited(Awaited.GIVE_BACK_FOR_REFUSAL, 120)
TIMED_OUT = PENDING.given(timeout=30).pod_waited("disk-1", 31)
LEAVING = TIMED_OUT.track("zk-0", PodStep.TERMINATING)
DELETED_BY_OTHERS = OVERDUE.drain_state(evicted=frozenset())
GIVEN_BACK = "uncordon node-1"


@for_each(
    {
        "member has been gone for 120 s": (OVERDUE, GIVEN_BACK),
        "member has been gone for 119 s": (PENDING.waited(Awaited.GIVE_BACK_FOR_REFUSAL, 119), WAITS),
        "member's termination does not count": (OVERDUE.track("zk-0", PodStep.TERMINATING).planned_for(), WAITS),
        "member has found another node": (
            OVERDUE.track("zk-0", PodStep.SCHEDULED, successor_node="node-4").planned_for(),
            WAITS,
        ),
        "pod is leaving at last": (OVERDUE.track("disk-1", PodStep.TERMINATING), WAITS),
        "pod is now refused for another reason": (refused(OVERDUE, last_outcome=EvictionOutcome.REJECTED), GIVEN_BACK),
        "someone else deleted the member": (DELETED_BY_OTHERS, GIVEN_BACK),
        "someone else deleted a member that waited behind another PDB": (
            DELETED_BY_OTHERS.budget(expected_pods=3),
            WAITS,
        ),
        "--timeout with a Pending member": (TIMED_OUT, GIVEN_BACK),
        "--timeout with a running member": (TIMED_OUT.track("zk-0").planned_for(), WAITS),
        "--timeout with a terminating member that has no other node": (LEAVING.planned_for(), GIVEN_BACK),
        "--timeout with a terminating member that has lost its other node": (
            LEAVING.planned_for("node-4").drain_state(stranded=frozenset({"uid-zk-0"})),
            GIVEN_BACK,
        ),
        "--timeout with a terminating member that has another node": (LEAVING.planned_for("node-4"), WAITS),
        "deleted pod has no --timeout": (PENDING.given(timeout=30).pod_waited("web-1", 31), WAITS),
        "queued pod has no --timeout": (PENDING.given(timeout=30).track("web-1").pod_waited("web-1", 31), WAITS),
        "accepted outage": (OVERDUE.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True), GIVEN_BACK),
        "resumed with a pod of the first drain": (OVERDUE.start_state(continued_node="node-1"), GIVEN_BACK),
        "resumed with only a later pod": (refused(OVERDUE, is_late=True).start_state(continued_node="node-1"), WAITS),
        "someone else's cordon": (OVERDUE.at(cordoned_by_us=False), WAITS),
        "cordon is not confirmed yet": (OVERDUE.at(NodeStep.CORDON), "cordon"),
    }
)
def test_node_is_given_back_to_a_member_that_went_first(case, expected):
    assert summarize(case.apply(give_back.advance_give_back, has_leases=True)) == expected


@for_each(
    {
        "member is Pending": (PENDING, "Waiting to evict default/disk-1."),
        "member is terminating": (LEAVING, "Waiting for zk-0 to terminate."),
    }
)
def test_wizard_names_what_the_drain_waits_for(case, expected):
    assert build_run_headline(case.context.run, None, NOW).message == expected


# --- whole runs

NODE = "node-1"
OPTIONS = replace(FAST_OPTIONS, accept_outage=True, acknowledged=frozenset({"budget-never"}))
WORLDS = {
    "no spare node": {"spare_nodes": 0},
    "local volumes": {"local_volumes": True},
    "accepted outage": {"replicas": 2, "spare_nodes": 0},
}


async def start_guarded_run(tmp_path, kind, options=OPTIONS, **world):
    harness = make_harness(tmp_path, ordered=False, **world)
    harness.members = FakeQuorumBoundMemberClient(harness.world, harness.clock)
    harness.service = harness.create_service(tmp_path, None)
    add_guarded_pod(harness.world, NODE, kind)
    return harness, await start_run(harness, (NODE,), options)


async def wait_until_member_is_gone(harness):
    uid = harness.world.find_pod("zk-0").uid
    await harness.clock.advance_until(lambda: uid not in harness.world.pods)


async def interrupt_and_resume(harness):
    await harness.run_until_complete(harness.service.detach())
    await resume_by_id(harness, harness.service.engine.run.id)


async def assert_given_back(harness, timeout):
    run = await wait_for_run_end(harness, timeout)
    assert (run.reason_code, get_exit_code(run), is_cordoned(harness, NODE)) == ("node-given-back", 3, False)
    await harness.run_until_complete(harness.clock.sleep(30))
    assert harness.world.find_pod("zk-0").joined


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("world", [{}, *WORLDS.values()], ids=["spare node", *WORLDS])
async def test_storage_pod_leaves_after_the_member(tmp_path, world):
    harness, _ = await start_guarded_run(tmp_path, GuardKind.STORAGE, **world)
    assert (await wait_for_run_end(harness, timeout=90)).status is RunStatus.DONE
    assert [pod.name.partition(".")[0] for pod in harness.world.evicted] == ["web-1", "zk-0", "storage"]


@pytest.mark.slow
@pytest.mark.parametrize("is_resumed", [False, True])
@pytest.mark.parametrize("world", WORLDS.values(), ids=WORLDS)
async def test_pdb_that_never_opens_costs_the_member_two_minutes(tmp_path, world, is_resumed):
    harness, _ = await start_guarded_run(tmp_path, GuardKind.SINGLETON, **world)
    await wait_until_member_is_gone(harness)
    if is_resumed:
        await interrupt_and_resume(harness)
    await advance_time(harness, 115)
    assert is_cordoned(harness, NODE)
    await assert_given_back(harness, timeout=30)


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("timeout", [19, 20, 21, 60])
async def test_timeout_never_leaves_the_member_without_its_node(tmp_path, timeout):
    harness, _ = await start_guarded_run(
        tmp_path, GuardKind.SINGLETON, replace(OPTIONS, timeout=timeout), spare_nodes=0
    )
    await assert_given_back(harness, timeout + 5)


@pytest.mark.slow
async def test_resume_after_a_give_back_waits_again_and_finishes_once_the_pdb_opens(tmp_path):
    harness, engine = await start_guarded_run(tmp_path, GuardKind.SINGLETON, spare_nodes=0)
    await assert_given_back(harness, timeout=150)
    await resume_by_id(harness, engine.run.id)
    await advance_time(harness, 14)
    assert harness.cluster.calls.count("evict zk-0") == 1
    harness.world.guards.clear()
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_pod_that_a_resume_found_stays_no_proof_in_the_next_resume(tmp_path):
    harness, _ = await start_guarded_run(tmp_path, GuardKind.SINGLETON, spare_nodes=0)
    await advance_time(harness, 5)
    harness.world.guards.clear()
    add_guarded_pod(harness.world, NODE, GuardKind.SINGLETON)
    await interrupt_and_resume(harness)
    await advance_time(harness, 10)
    await interrupt_and_resume(harness)
    run = await wait_for_run_end(harness)
    assert (run.reason_code, get_exit_code(run)) == ("member-needs-node", 3)
    assert "evict zk-0" not in harness.cluster.calls and "may protect storage" in run.reason


@pytest.mark.slow
async def test_advice_to_uncordon_and_resume_finishes_the_drain(tmp_path):
    harness = make_harness(tmp_path, spare_nodes=0)
    add_guarded_pod(harness.world, NODE, GuardKind.STORAGE)
    harness.world.kubectl_cordon(NODE, unschedulable=True)
    await start_run(harness, (NODE,), replace(FAST_OPTIONS, timeout=300))
    run = await wait_for_run_end(harness)
    assert "uncordon it and resume" in run.reason

    harness.world.kubectl_cordon(NODE, unschedulable=False)
    await resume_by_id(harness, run.id)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
