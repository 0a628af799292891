"""When a run cordons early, pauses, goes on without a new snapshot, and bypasses the cache, as tables."""

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    FAILED,
    LEASE,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    list_events,
    make_other_pod,
    summarize,
)
from zktui.core.interfaces import NoResponse, Success
from zktui.core.kube.objects import Taint
from zktui.maintenance.engine import cordon_ahead, node_steps, pause, state_machine
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.model.run import NodeStep, PodStep, RunStatus
from zktui.maintenance.state.effects import ReadSnapshot, ReplyInput, TimerInput, UpdateLease
from zktui.maintenance.state.lease_record import encode_record
from zktui.maintenance.state.run_state import PauseReason, StepContext, Surroundings

NEXT = THREE.at(NodeStep.ACQUIRE)
AHEAD = NEXT.at(name="node-3").change(cordon_ahead=("node-3",))


@for_each(
    {
        "planned": (AHEAD, "cordon node-3"),
        "by a later node of the plan": (
            AHEAD.at(NodeStep.VERIFIED, "node-4")
            .change(node_runs=(THREE.at(NodeStep.VERIFIED, "node-4").node_runs[1], *AHEAD.node_runs))
            .run(current=1),
            "cordon node-3",
        ),
        "turned off": (AHEAD.given(cordon_ahead=False), "cordon node-1"),
        "done": (AHEAD.state(cordon_ahead_done=frozenset({"node-3"})), "cordon node-1"),
        "after one that is not in the run": (AHEAD.change(cordon_ahead=("node-2", "node-3")), "cordon node-3"),
        "replaced": (AHEAD.node("node-3", uid="new"), "cordon node-1"),
        "stale list": (AHEAD.pod("zk-0", node="node-4").read("nodes", STALE), "claim"),
        "retry not due": (AHEAD.state(cordon_retry_at=NOW + 1), "claim"),
        "retry due": (AHEAD.state(cordon_retry_at=NOW), "cordon node-3"),
        "unannounced": (AHEAD.unannounced, "claim"),
    }
)
def test_early_cordon(case, expected):
    assert summarize(case.apply(node_steps.advance_node, has_leases=True)) == expected


def test_cordon_in_doubt_stays_so_while_the_node_is_schedulable():
    case = NEXT.state(unconfirmed_cordons=frozenset({"node-1"}))
    assert case.apply(cordon_ahead.resolve_unconfirmed_cordon, THREE.nodes[0]).state.unconfirmed_cordons


EARLY = NEXT.at(name="node-3", cordoned_by_us=True).state(cordon_ahead_done=frozenset({"node-3"}))


@for_each(
    {
        "still cordoned": (EARLY.cordoned_by(RUN_ID, "node-3"), ("node-3",)),
        "uncordoned": (EARLY, ()),
        "stale list": (EARLY.read("nodes", STALE), ("node-3",)),
        "replaced": (EARLY.cordoned_by(RUN_ID, "node-3").node("node-3", uid="new"), ()),
        "not yet confirmed": (EARLY.state(cordon_ahead_done=frozenset()), ("node-3",)),
        "left cordoned": (EARLY.state(cordon_ahead_done=frozenset()).at(NodeStep.LEFT_CORDONED, "node-3"), ()),
        "current node": (NEXT.at(cordoned_by_us=True).state(cordon_ahead_done=frozenset({"node-1"})), ("node-1",)),
    }
)
def test_other_cordons_of_the_run_are_followed(case, expected):
    ctx = case.apply(cordon_ahead.track_other_cordons)
    cordon_ahead.track_other_cordons(ctx)
    assert (ctx.run.cordoned, len(list_events(ctx))) == (expected, 0 if expected else 1)


DRAINING = THREE.own_cordon(NodeStep.DRAIN).track("zk-0")
MOVED = DRAINING.track("zk-0", PodStep.DELETED).pod("zk-0", node="node-4")
UPDATING = {"surroundings": Surroundings(updates=frozenset({"zk"}))}
AUTOSCALED = {"taints": (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)}


@for_each(
    {
        "calm": (DRAINING, False),
        "disruption": (DRAINING.node("node-2", **AUTOSCALED), True),
        "during the hold": (MOVED.at(NodeStep.HOLD).node("node-2", **AUTOSCALED), False),
        "during the uncordon": (MOVED.at(NodeStep.UNCORDON).node("node-2", **AUTOSCALED), False),
        "autoscaler on the drained node": (MOVED.node(**AUTOSCALED), False),
        "before its drain": (DRAINING.node(**AUTOSCALED), True),
        "during its cordon": (MOVED.at(NodeStep.CORDON).node(**AUTOSCALED), True),
        "update before the cordon": (NEXT.state(pods_listed=True, **UPDATING), True),
        "update before an eviction": (DRAINING.track("zk-2", PodStep.SKIPPED).state(**UPDATING), True),
        "update before the pods are listed": (MOVED.state(pods_listed=False, **UPDATING), True),
        "update after the last eviction": (MOVED.state(**UPDATING), False),
        "update after the drain": (MOVED.at(NodeStep.DRAINED).state(pods_listed=False, **UPDATING), False),
        "a member waits for the node": (DRAINING.pending("zk-2").state(**UPDATING), False),
        "that the run has not cordoned": (NEXT.pending("zk-2").state(**UPDATING), True),
        "a member is being scheduled": (DRAINING.pod("zk-2", node="").state(**UPDATING), True),
        "a member has been scheduled": (DRAINING.pod("zk-2", reason="Unschedulable").state(**UPDATING), True),
    }
)
def test_pause_for_a_disruption(case, expected):
    ctx = case.context
    assert pause.pause_for_disruption(ctx) is expected is (ctx.run.status is RunStatus.PAUSED)


def paused(case, code, subject="node-1", **state):
    return case.run(status=RunStatus.PAUSED).state(
        pause_cause=PauseReason(code, subject, ""), **{"has_terminal": False} | state
    )


TAINT = ("taint", "node-2 ToBeDeletedByClusterAutoscaler")
STILL_TAINTED = paused(NEXT.node("node-2", **AUTOSCALED), *TAINT)


@for_each(
    {
        "cause is gone": (paused(NEXT, *TAINT), "claim"),
        "which needs no fresh list": (paused(NEXT.read("nodes", STALE), *TAINT), "claim"),
        "at a terminal": (paused(NEXT, *TAINT, has_terminal=True), "pause"),
        "which has no limit": (
            paused(NEXT, *TAINT, has_terminal=True).given(timeout=9).waited("the pause", 9),
            "pause",
        ),
        "cause remains": (STILL_TAINTED.waited("the pause", 9), "pause"),
        "until --timeout": (STILL_TAINTED.given(timeout=9).waited("the pause", 9), "block timeout"),
        "nodes unreadable": (paused(NEXT.read("nodes", FAILED), *TAINT), "pause"),
        "pods unreadable": (paused(NEXT.read("pods", FAILED), *TAINT), "pause"),
        "cordon lifted": (paused(NEXT, "cordon"), "claim"),
        "by a stale list": (paused(NEXT.read("nodes", STALE), "cordon"), "pause"),
        "still uncordoned": (paused(NEXT, "foreign-uncordon"), "pause"),
        "cordoned again": (paused(NEXT.cordoned_by(""), "foreign-uncordon"), "claim"),
        "deleted": (paused(NEXT.remove("node-1"), "foreign-uncordon"), "claim"),
        "pod still refused": (paused(NEXT.add(make_other_pod("bare", owner=None)), "pod-not-evictable"), "pause"),
        "pod is gone": (paused(NEXT, "pod-not-evictable"), "claim"),
        "elections in excess": (paused(NEXT, "elections", elections=99), "pause"),
        "no longer": (paused(NEXT, "elections"), "claim"),
        "for lack of a leader": (paused(NEXT.down("zk-1"), "elections"), "pause"),
        "update goes on": (paused(NEXT, pause._UPDATE_CODE, "zk", **UPDATING), "pause"),
        "update is over": (paused(NEXT, pause._UPDATE_CODE, "zk"), "claim"),
        "update waits for the node": (
            paused(DRAINING.pending("zk-2"), pause._UPDATE_CODE, "zk", has_terminal=True, **UPDATING),
            "drain",
        ),
        "another cause does not yield to that": (paused(DRAINING.pending("zk-2"), *TAINT, has_terminal=True), "pause"),
    }
)
def test_end_of_a_pause(case, expected):
    assert summarize(case.apply(pause.advance_pause)).strip() == expected


def test_pause_by_a_signal_is_limited_by_the_timeout():
    ctx = NEXT.run(status=RunStatus.PAUSED).state(has_terminal=False).given(timeout=9).context
    for ctx.now in (NOW, NOW + 9):
        pause.advance_pause(ctx)
    assert summarize(ctx) == "block timeout"


@for_each({"not accepted": ("", "pause foreign-uncordon"), "accepted by a resume": ("node-1", "claim")})
def test_uncordon_by_someone_else(case, expected):
    ctx = DRAINING.state(accepted_uncordon=case).apply(pause.on_foreign_uncordon, "")
    assert (summarize(ctx), ctx.state.pods_listed, ctx.state.accepted_uncordon) == (expected, False, "")


def take_step(case, event):
    state, effects = state_machine.step(case.context.state, event, NOW)
    return StepContext(state, NOW, list(effects))


HELD = MOVED.track("zk-0", PodStep.REJOINED).at(NodeStep.HOLD)
COMMAND_DUE = HELD.given(exec=ExecCommand("reboot")).at(work=NodeWork())


@for_each(
    {
        "waiting at the gates": (DRAINING, (True, False, False)),
        "eviction announced": (DRAINING.state(intent=("evict", "uid-zk-0")), (True, True, False)),
        "pods to be listed": (DRAINING.state(pods_listed=False), (True, False, True)),
        "before the cordon": (NEXT, (True, False, False)),
        "Lease in doubt": (HELD.state(leases={}), (True, True, False)),
        "command due": (COMMAND_DUE, (True, True, True)),
        "repair due": (HELD.state(pending_remediations=(None,)), (True, True, False)),
        "member stranded": (MOVED.track("zk-0", PodStep.UNSCHEDULABLE).at(NodeStep.REJOIN), (True, False, False)),
        "during the hold": (HELD.track("zk-0", PodStep.UNSCHEDULABLE), (False, False, False)),
        "member moving": (MOVED, (False, False, False)),
        "paused": (MOVED.state(pause_cause=PauseReason("", "", "")), (True, False, False)),
    }
)
def test_next_snapshot(case, expected):
    """The result is whether it reads for the gates, bypasses the cache for them, and does so for the node's pods."""
    (read,) = (effect for effect in take_step(case, TimerInput()).effects if isinstance(effect, ReadSnapshot))
    assert (read.scope.for_gates, read.scope.uncached, read.scope.uncached_node_pods) == expected


def announcing(case, *intent):
    case = case.state(intent=intent)
    return case.state(pending_record=encode_record(case.context.state, comparable=True))


CORDON = announcing(NEXT.track("zk-0"), "cordon", "node-1")
UNCORDON = announcing(HELD.at(NodeStep.UNCORDON, durations=((NodeStep.HOLD, 0.0),)), "uncordon", "node-1")
EXTRA = announcing(
    DRAINING.cordoned_by(RUN_ID, "node-4").at(name="node-4").state(extra_uncordon="node-4"), "uncordon", "node-4"
)
RENEWED = Success(LEASE, NOW)


def aged(case, seconds):
    return case.also_read(at=NOW - seconds)


@for_each(
    {
        "cordon": ((aged(CORDON, 1), RENEWED), "cordon node-1"),
        "snapshot too old": ((aged(CORDON, 1.1), RENEWED), "claim"),
        "renewal failed": ((CORDON, NoResponse("timed out", NOW)), "claim"),
        "aborting": ((CORDON.run(aborting=True), RENEWED), "fail "),
        "paused": ((CORDON.run(status=RunStatus.PAUSED), RENEWED), "pause "),
        "skip requested": ((CORDON.state(skipping="node-1"), RENEWED), "claim"),
        "abandoning": ((CORDON.state(abandoning=True), RENEWED), "claim"),
        "repair under way": ((CORDON.state(pending_remediations=(None,)), RENEWED), "claim"),
        "uncordon": ((aged(UNCORDON, 9), RENEWED), "uncordon node-1"),
        "never an eviction": ((announcing(DRAINING, "evict", "uid-zk-0"), RENEWED), "drain"),
        "another node": ((EXTRA, RENEWED), "uncordon node-4"),
        "with someone else's cordon": ((EXTRA.cordoned_by("", "node-4"), RENEWED), "drain"),
        "as confirmed": (
            (EXTRA.cordoned_by("", "node-4").state(extra_uncordon_confirmed=True), RENEWED),
            "uncordon node-4",
        ),
        "that is schedulable": (
            (EXTRA.node("node-4", unschedulable=False).state(extra_uncordon_confirmed=True), RENEWED),
            "drain",
        ),
    }
)
def test_change_that_follows_its_announcement_without_a_new_snapshot(case, expected):
    ctx = take_step(case[0], ReplyInput(UpdateLease(LEASE), case[1]))
    sent = [type(effect).__name__ for effect in ctx.effects if type(effect).__name__ in ("CordonNode", "EvictPod")]
    assert (summarize(ctx), len(sent)) == (expected, "cordon node" in expected)
