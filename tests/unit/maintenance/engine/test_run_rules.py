"""When a run lifts another node's cordon, pauses, goes on without a new snapshot, and bypasses the cache, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    LEASE,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    list_announcements,
    list_events,
    make_other_pod,
    summarize,
)
from zktui.core.interfaces import NoResponse, Success
from zktui.core.kube.objects import Taint
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine import node_steps, state_machine
from zktui.maintenance.engine.ensembles.observe import observe
from zktui.maintenance.engine.lifecycle import pause
from zktui.maintenance.engine.nodes import cordon_owner
from zktui.maintenance.model.node_checks import Baseline, CheckWait
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand, NodeCheck, Until
from zktui.maintenance.model.outcome import UnplannedKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.state.effects import (
    Change,
    CommandInput,
    CordonNode,
    CreateLease,
    DeletePod,
    EvictPod,
    ExecEffect,
    ReadSnapshot,
    ReplyInput,
    SnapshotInput,
    TimerInput,
    UpdateLease,
)
from zktui.maintenance.state.intent import Intent, IntentVerb
from zktui.maintenance.state.lease_record import encode_record
from zktui.maintenance.state.run_state import ForbiddenPeriod, QuorumObservation, StepContext, Surroundings
from zktui.maintenance.state.waits import Awaited
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import Action, ActionKind
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.model.workload import Workload

NEXT = THREE.at(NodeStep.ACQUIRE)
"""node-1 is about to be cordoned. Until then, its step is "claim"."""
WEB = make_other_pod("web-1", namespace="web")
QUEUED = NEXT.request_state(extra_uncordons=("node-3",))
AHEAD = QUEUED.at(name="node-3", cordoned_by_us=True).cordoned_by(RUN_ID, "node-3").given(keep_node=False)


@for_each(
    {
        "own cordon is lifted first": (AHEAD, "uncordon node-3"),
        "it is lifted during a hold too": (AHEAD.own_cordon(NodeStep.HOLD), "uncordon node-3"),
        "later node is never cordoned": (NEXT.at(name="node-3"), "cordon node-1"),
        "someone else's cordon stays": (AHEAD.cordoned_by("", "node-3"), "cordon node-1"),
        "replaced node is left alone": (AHEAD.node("node-3", uid="new"), "cordon node-1"),
        "node that was not queued stays cordoned": (AHEAD.request_state(extra_uncordons=()), "cordon node-1"),
        "next queued node is waited for": (AHEAD.request_state(extra_uncordons=("node-2", "node-3")), "claim"),
        "node whose turn has come keeps its cordon": (
            NEXT.own_cordon(NodeStep.DRAIN).track("zk-0").request_state(extra_uncordons=("node-1",)),
            "evict zk-0",
        ),
        "unreadable node does not hold up the run": (AHEAD.read("target_nodes", FAILED, "node-3"), "cordon node-1"),
        "uncordon waits for the retry delay": (AHEAD.cordon_state(retry_at=NOW + 1), "claim"),
        "uncordon waits until the Lease announces it": (AHEAD.unannounced, "claim"),
    }
)
def test_queued_uncordon_of_a_later_node(case, expected):
    assert summarize(case.apply(state_machine._advance, has_leases=True)) == expected


def test_cordon_in_doubt_stays_so_while_the_node_is_schedulable():
    case = NEXT.cordon_state(unconfirmed=frozenset({"node-1"}))
    ctx = case.apply(cordon_owner.resolve_unconfirmed_cordon, THREE.nodes[0])
    assert list_events(ctx) == []
    cordon_owner.resolve_unconfirmed_cordon(ctx, THREE.cordoned_by(RUN_ID).nodes[0])
    assert (list_events(ctx), ctx.run.cordoned) == (["own-cordon-confirmed"], ("node-1",))


EARLY = NEXT.at(name="node-3", cordoned_by_us=True)
EARLY_IN_DOUBT = EARLY.cordon_state(unconfirmed=frozenset({"node-3"}))


@for_each(
    {
        "early cordon that is in place stays the run's": (EARLY.cordoned_by(RUN_ID, "node-3"), ("node-3",)),
        "early cordon that someone lifted is disowned": (EARLY, ()),
        "stale node list disowns nothing": (EARLY.read("nodes", STALE), ("node-3",)),
        "cordon of a replaced node is disowned": (EARLY.cordoned_by(RUN_ID, "node-3").node("node-3", uid="new"), ()),
        "unconfirmed early cordon may still arrive": (EARLY_IN_DOUBT, ("node-3",)),
        "lifted cordon of a node that was left cordoned is disowned": (
            EARLY_IN_DOUBT.at(NodeStep.LEFT_CORDONED, "node-3"),
            (),
        ),
        "current node is not checked": (
            NEXT.at(cordoned_by_us=True),
            ("node-1",),
        ),
    }
)
def test_nodes_that_still_count_as_cordoned_by_the_run(case, expected):
    ctx = case.apply(cordon_owner.track_other_cordons)
    cordon_owner.track_other_cordons(ctx)
    assert (ctx.run.cordoned, len(list_events(ctx))) == (expected, 0 if expected else 1)


@for_each(
    {
        "node is still cordoned": (NEXT.node(unschedulable=True), True),
        "node was uncordoned": (NEXT, False),
        "node was deleted": (NEXT.remove("node-1"), False),
    }
)
def test_cordon_of_unknown_owner_is_reported_while_it_lasts(case, expected):
    assert case.at(has_unknown_cordon=True).apply(cordon_owner.track_other_cordons).node.has_unknown_cordon is expected


DRAINING = THREE.own_cordon(NodeStep.DRAIN).track("zk-0")
MOVED = DRAINING.track("zk-0", PodStep.DELETED).pod("zk-0", node="node-4")
SCALE_DOWN = {"taints": (Taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),)}


def updating(case):
    """Let a rolling update of the members be in progress."""
    return case.observed_state(surroundings=Surroundings(updates=frozenset({"zk"})))


@for_each(
    {
        "drain without a disruption": (DRAINING, False),
        "autoscaler taints another member's node during the drain": (DRAINING.node("node-2", **SCALE_DOWN), True),
        "autoscaler taints a node during the hold": (MOVED.at(NodeStep.HOLD).node("node-2", **SCALE_DOWN), False),
        "autoscaler taints a node during the uncordon": (
            MOVED.at(NodeStep.UNCORDON).node("node-2", **SCALE_DOWN),
            False,
        ),
        "autoscaler taints the drained node": (MOVED.node(**SCALE_DOWN), False),
        "autoscaler taints the current node before it is drained": (DRAINING.node(**SCALE_DOWN), True),
        "autoscaler taints the current node during its cordon": (MOVED.at(NodeStep.CORDON).node(**SCALE_DOWN), True),
        "rolling update before the cordon": (updating(NEXT.drain_state(pods_listed=True)), True),
        "rolling update before an eviction": (updating(DRAINING.track("zk-2", PodStep.SKIPPED)), True),
        "rolling update before the pods are listed": (updating(MOVED.drain_state(pods_listed=False)), True),
        "rolling update after the last eviction": (updating(MOVED), False),
        "rolling update after the drain": (updating(MOVED.at(NodeStep.DRAINED).drain_state(pods_listed=False)), False),
        "rolling update while a member waits for the cordoned node": (updating(DRAINING.pending("zk-2")), False),
        "rolling update with an unschedulable member before the cordon": (updating(NEXT.pending("zk-2")), True),
        "rolling update while a member is being scheduled": (updating(DRAINING.pod("zk-2", node="")), True),
        "rolling update after a stuck member got a node": (
            updating(DRAINING.pod("zk-2", reason="Unschedulable")),
            True,
        ),
    }
)
def test_whether_a_disruption_pauses_the_run(case, expected):
    ctx = case.context
    assert pause.pause_for_disruption(ctx) is expected is (ctx.run.status is RunStatus.PAUSED)


def in_two_namespaces(case):
    """Let the run have a second ensemble, which has no pods and whose Lease it does not hold."""
    other = replace(case.ensemble, statefulset=replace(case.ensemble.statefulset, namespace="other", uid="other"))
    return case.state(ensembles=(case.ensemble, other))


def paused(case, code, subject="node-1", has_terminal=False):
    return case.run(status=RunStatus.PAUSED).pause_state(
        cause=PauseReason(code, subject, ""), has_terminal=has_terminal
    )


TAINT = ("taint", "node-2 ToBeDeletedByClusterAutoscaler")
UPDATE = (UnplannedKind.UPDATE.value, "zk")
STILL_TAINTED = paused(NEXT.node("node-2", **SCALE_DOWN), *TAINT)


@for_each(
    {
        "removed taint ends the pause": (paused(NEXT, *TAINT), "claim"),
        "removed taint counts even in a stale node list": (paused(NEXT.read("nodes", STALE), *TAINT), "claim"),
        "at a terminal, a removed taint does not end the pause": (paused(NEXT, *TAINT, has_terminal=True), "pause"),
        "at a terminal, --timeout does not limit the pause": (
            paused(NEXT, *TAINT, has_terminal=True).given(timeout=9).waited(Awaited.RESUME, 9),
            "pause",
        ),
        "taint that remains keeps the pause without --timeout": (STILL_TAINTED.waited(Awaited.RESUME, 9), "pause"),
        "taint that remains until --timeout ends the run": (
            STILL_TAINTED.given(timeout=9).waited(Awaited.RESUME, 9),
            "block timeout",
        ),
        "unreadable nodes keep the pause": (paused(NEXT.read("nodes", FAILED), *TAINT), "pause"),
        "unreadable pods keep the pause": (paused(NEXT.read("pods", FAILED), *TAINT), "pause"),
        "lifted foreign cordon ends the pause": (paused(NEXT, "cordon"), "claim"),
        "lifted foreign cordon does not count in a stale node list": (
            paused(NEXT.read("nodes", STALE), "cordon"),
            "pause",
        ),
        "node that someone uncordoned is still schedulable": (paused(NEXT, "foreign-uncordon"), "pause"),
        "node that someone uncordoned is cordoned again": (paused(NEXT.cordoned_by(""), "foreign-uncordon"), "claim"),
        "node that someone uncordoned is deleted": (paused(NEXT.remove("node-1"), "foreign-uncordon"), "claim"),
        "unevictable pod remains": (paused(NEXT.add(make_other_pod("bare", owner=None)), "pod-not-evictable"), "pause"),
        "unevictable pod is gone": (paused(NEXT, "pod-not-evictable"), "claim"),
        "elections still exceed the plan": (paused(NEXT.drain_state(elections=99), "elections"), "pause"),
        "elections no longer exceed the plan": (paused(NEXT, "elections"), "claim"),
        "pause for elections lasts while there is no leader": (paused(NEXT.down("zk-1"), "elections"), "pause"),
        "rolling update goes on": (updating(paused(NEXT, *UPDATE)), "pause"),
        "rolling update is over": (paused(NEXT, *UPDATE), "claim"),
        "member that waits for the node ends a pause for an update, even at a terminal": (
            updating(paused(DRAINING.pending("zk-2"), *UPDATE, has_terminal=True)),
            "drain",
        ),
        "member that waits for the node does not end a pause for a taint": (
            paused(DRAINING.pending("zk-2"), *TAINT, has_terminal=True),
            "pause",
        ),
        "pause for elections needs a leader in each ensemble": (paused(in_two_namespaces(NEXT), "elections"), "pause"),
        "unreadable pods of one of two ensembles keep the pause": (
            paused(
                NEXT.also_read(pods={**NEXT.snapshot.pods, "other": replace(NEXT.snapshot.nodes, **FAILED)}), *TAINT
            ),
            "pause",
        ),
    }
)
def test_end_of_a_pause(case, expected):
    assert summarize(case.apply(pause.advance_pause)) == expected


def test_pause_by_a_signal_is_limited_by_the_timeout():
    ctx = NEXT.run(status=RunStatus.PAUSED).pause_state(has_terminal=False).given(timeout=9).context
    for ctx.now in (NOW, NOW + 9):
        pause.advance_pause(ctx)
    assert summarize(ctx) == "block timeout"


@for_each(
    {
        "uncordon during the drain pauses the run": (DRAINING, "pause foreign-uncordon"),
        "uncordon that a resume found is accepted once": (DRAINING.cordon_state(accepted_uncordon="node-1"), "claim"),
    }
)
def test_uncordon_by_someone_else(case, expected):
    ctx = case.apply(pause.on_foreign_uncordon, "")
    assert summarize(ctx) == expected
    pause.on_foreign_uncordon(ctx, "")
    assert summarize(ctx) == "pause foreign-uncordon"


def test_pod_that_lands_after_someone_elses_uncordon_is_drained_too():
    ctx = DRAINING.cordon_state(accepted_uncordon="node-1").apply(pause.on_foreign_uncordon, "")
    for case in (DRAINING, DRAINING.add(make_other_pod("late-1"))):
        ctx.update(snapshot=case.snapshot)
        node_steps.advance_node(ctx, has_leases=True)
        assert ctx.node.step is NodeStep.DRAIN
    assert "late-1" in [pod.key.name for pod in ctx.node.pods]


def take_step(case, event):
    state, effects = state_machine.step(case.context.state, event, NOW)
    return StepContext(state, NOW, list(effects))


def list_requests(ctx, kind=ReadSnapshot | Change | ExecEffect):
    return [effect for effect in ctx.effects if isinstance(effect, kind)]


HELD = MOVED.track("zk-0", PodStep.REJOINED).at(NodeStep.HOLD)
COMMAND_DUE = HELD.given(exec=ExecCommand("reboot")).at(work=NodeWork())
AWAITING_QUORUM = HELD.at(NodeStep.DRAINED, note="the quorum of zk is unknown")
STRANDED = MOVED.track("zk-0", PodStep.UNSCHEDULABLE).at(NodeStep.REJOIN)


@for_each(
    {
        "wait at the gates uses the cache": row(DRAINING),
        "announced eviction bypasses the cache": row(
            DRAINING.state(intent=Intent(IntentVerb.EVICT, "uid-zk-0")), uncached=True
        ),
        "node's pods are first listed uncached": row(DRAINING.drain_state(pods_listed=False), uncached_node_pods=True),
        "gates before the cordon use the cache": row(NEXT),
        "Lease in doubt bypasses the cache": row(HELD.lease_state(held={}), uncached=True),
        "one of two Leases in doubt bypasses the cache": row(in_two_namespaces(HELD), uncached=True),
        "due command bypasses every cache": row(COMMAND_DUE, uncached=True, uncached_node_pods=True),
        "due repair bypasses the cache": row(HELD.request_state(remediations=(None,)), uncached=True),
        "paused run reads for the gates": row(MOVED.pause_state(cause=PauseReason("", "", ""))),
        "unschedulable member needs the gates": row(STRANDED),
        "one unschedulable member of two needs the gates": row(STRANDED.track("zk-2", PodStep.REJOINED)),
        "unschedulable member needs no gates during the hold": row(STRANDED.at(NodeStep.HOLD), for_gates=False),
        "wait for quorum reads for the gates to learn the configuration": row(AWAITING_QUORUM),
        "wait for quorum with a known configuration needs no gates": row(
            AWAITING_QUORUM.observed_state(configs={THREE.ensemble.key: THREE.config}), for_gates=False
        ),
        "drained node that awaits no quorum needs no gates": row(MOVED.at(NodeStep.DRAINED), for_gates=False),
        "held node with a note needs no gates": row(HELD.at(note="All members serve"), for_gates=False),
        "moving member needs no gates": row(MOVED, for_gates=False),
        "unschedulable pod that is no member needs no gates": row(
            MOVED.add(WEB).track("web-1", PodStep.UNSCHEDULABLE).at(NodeStep.REJOIN), for_gates=False
        ),
        "command that waits for a node check needs no gates": row(
            COMMAND_DUE.run(check_wait=CheckWait(NodeCheck.VOLUMES, "node-1", "", "", NOW)), for_gates=False
        ),
    },
    for_gates=True,
    uncached=False,
    uncached_node_pods=False,
)
def test_next_snapshot(case, for_gates, uncached, uncached_node_pods):
    (scope,) = (read.scope for read in list_requests(take_step(case, TimerInput())))
    assert (scope.for_gates, scope.uncached, scope.uncached_node_pods) == (for_gates, uncached, uncached_node_pods)


def requested(case, kind):
    return case.request_state(action=(Action(kind, "node-4", ""), ""))


IN_OUTAGE = COMMAND_DUE.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True)


@for_each(
    {
        "drain reads only its own node": (DRAINING, {"nodes": ("node-1",), "namespaces": set(), "count_znodes": False}),
        "drain reads the PDBs of refused pods": (
            DRAINING.add(WEB).track("web-1", PodStep.GATE),
            {"namespaces": {"web"}},
        ),
        "first evictions of ordinary pods need neither PDBs nor the configuration": (
            DRAINING.add(WEB).track("web-1").track("zk-0"),
            {"namespaces": set(), "configs": False},
        ),
        "Lease in doubt needs the configuration, even among ordinary pods": (
            DRAINING.add(WEB).track("web-1").track("zk-0").lease_state(held={}),
            {"configs": True},
        ),
        "hold reads neither other pods' PDBs nor the drain filters": (
            HELD.add(WEB).track("web-1").drain_state(pods_listed=False),
            {"namespaces": set(), "for_drain_filters": False},
        ),
        "due command needs drain filters and configuration": (
            COMMAND_DUE,
            {"for_drain_filters": True, "configs": True},
        ),
        "command in an accepted outage needs no configuration": (in_two_namespaces(IN_OUTAGE), {"configs": False}),
        "discarding a member needs the configuration": (requested(HELD, ActionKind.DISCARD_MEMBER), {"configs": True}),
        "out-of-service taint needs no configuration": (requested(HELD, ActionKind.OUT_OF_SERVICE), {"configs": False}),
        "only copy of the data has its znodes counted": (
            DRAINING.track("zk-2", watermark=Watermark(1)),
            {"count_znodes": True},
        ),
        "all nodes are listed after the uncordon": (MOVED.at(NodeStep.REJOIN), {"all_nodes": True}),
        "all nodes are listed during the hold": (HELD, {"all_nodes": True}),
        "evicted member's successor is tested with a sync": (
            MOVED.track("zk-0", PodStep.SCHEDULED, successor=THREE.get_pod("zk-2").key),
            {"sync_uids": {"uid-zk-2"}, "all_nodes": False},
        ),
        "all nodes are listed after the last node": (DRAINING.run(current=1), {"all_nodes": True}),
        "nodes where the plan found room are read first": (
            DRAINING.track("zk-0").planned_for("node-4"),
            {"preferred_nodes": ("node-4",)},
        ),
    }
)
def test_further_reads_of_the_next_snapshot(case, expected):
    (scope,) = (read.scope for read in list_requests(take_step(case, TimerInput())))
    assert {name: getattr(scope, name) for name in expected} == expected


def announcing(case, *intent):
    case = case.state(intent=Intent(*intent))
    return case.lease_state(pending_record=encode_record(case.context.state, comparable=True))


CORDON = announcing(NEXT.track("zk-0"), "cordon", "node-1")
UNCORDON = announcing(HELD.at(NodeStep.UNCORDON, durations=((NodeStep.HOLD, 0.0),)), "uncordon", "node-1")
OTHER_UNCORDON = announcing(
    DRAINING.cordoned_by(RUN_ID, "node-4").at(name="node-4").request_state(extra_uncordons=("node-4",)),
    "uncordon",
    "node-4",
)
CONFIRMED_UNCORDON = OTHER_UNCORDON.request_state(confirmed_uncordons=frozenset({"node-4"}))
NEEDLESS_UNCORDON = OTHER_UNCORDON.node("node-4", unschedulable=False)
RENEWED, NO_REPLY = Success(LEASE, NOW), NoResponse("timed out", NOW)
QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
COMMAND = announcing(COMMAND_DUE.observed_state(quorums=QUORUM), "exec", "node-1")
FINISHED = THREE.at(NodeStep.VERIFIED).run(current=1)
UNRECOVERED = FINISHED.given(until=Until.REBOOTED).at(baseline=Baseline(workloads=(Workload("a", "b", "c", ready=1),)))


def without_second_lease(case):
    return announcing(in_two_namespaces(case), *case.state_fields["intent"])


def aged(case, seconds):
    return case.also_read(at=NOW - seconds)


@for_each(
    {
        "cordon uses a snapshot that is 1 s old": (aged(CORDON, 1), "cordon node-1"),
        "no cordon on a snapshot older than 1 s": (aged(CORDON, 1.1), "claim"),
        "no cordon if the announcement got no reply": row(CORDON, reply=NO_REPLY, expected="claim"),
        "no cordon once the run is aborting": (CORDON.run(aborting=True), "aborted"),
        "no cordon once the run is paused": (CORDON.run(status=RunStatus.PAUSED), "pause"),
        "no cordon of a node that is to be skipped": (CORDON.request_state(skipping="node-1"), "claim"),
        "no cordon while the run is being abandoned": (CORDON.start_state(abandoning=True), "claim"),
        "no cordon once a repair is requested": (requested(CORDON, ActionKind.OUT_OF_SERVICE), "claim"),
        "no cordon during a repair": (CORDON.request_state(remediations=(None,)), "claim"),
        "uncordon uses even an old snapshot": (aged(UNCORDON, 9), "uncordon node-1"),
        "eviction always needs a new snapshot": (announcing(DRAINING, "evict", "uid-zk-0"), "drain"),
        "--exec command always needs a new snapshot": (COMMAND, "hold"),
        "requested uncordon lifts the run's cordon of another node": (OTHER_UNCORDON, "uncordon node-4"),
        "requested uncordon leaves someone else's cordon": (OTHER_UNCORDON.cordoned_by("", "node-4"), "drain"),
        "confirmed uncordon lifts a foreign cordon": (CONFIRMED_UNCORDON.cordoned_by("", "node-4"), "uncordon node-4"),
        "no uncordon of a schedulable node": (CONFIRMED_UNCORDON.node("node-4", unschedulable=False), "drain"),
    },
    reply=RENEWED,
)
def test_change_that_follows_its_announcement_without_a_new_snapshot(case, reply, expected):
    ctx = take_step(case, ReplyInput(UpdateLease(LEASE), reply))
    assert summarize(ctx) == expected
    assert len(list_requests(ctx, CordonNode | EvictPod)) == (1 if "cordon" in expected else 0)


@for_each(
    {
        "run is aborting": row(CORDON.run(aborting=True)),
        "run is paused": row(CORDON.run(status=RunStatus.PAUSED)),
        "node is to be skipped": row(CORDON.request_state(skipping="node-1")),
        "run is being abandoned": row(CORDON.start_state(abandoning=True)),
        "repair is requested": row(requested(CORDON, ActionKind.OUT_OF_SERVICE)),
        "cordon lacks the second Lease": row(without_second_lease(CORDON)),
        "requested uncordon lacks the second Lease": row(without_second_lease(OTHER_UNCORDON)),
        "requested uncordon is not announced without the second Lease": row(in_two_namespaces(OTHER_UNCORDON)),
        "node's protection is announced": row(announcing(UNCORDON, IntentVerb.ANNOTATE, "node-1")),
        "--exec command is announced": row(COMMAND),
    }
)
def test_renewal_advances_the_run_no_more_than_a_timer(case):
    renewal, timer = take_step(case, ReplyInput(UpdateLease(LEASE), RENEWED)), take_step(case, TimerInput())
    assert (renewal.run, renewal.effects) == (timer.run, timer.effects)


@for_each({"cordon waits": (CORDON, "claim"), "requested uncordon waits": (OTHER_UNCORDON, "drain")})
def test_new_lease_is_followed_by_a_new_snapshot(case, expected):
    assert summarize(take_step(case, ReplyInput(CreateLease(LEASE), RENEWED))) == expected


def drive(case, steps=4):
    """Deliver the case's snapshot and confirm each Lease write, until the run sends another change or ends."""
    ctx = case.context
    for _ in range(steps):
        write = ctx.state.pending_effect
        if (ctx.state.closing is not None and ctx.effects) or not isinstance(write, UpdateLease | ReadSnapshot | None):
            break
        if isinstance(write, UpdateLease):
            event = ReplyInput(write, Success(write.lease, NOW))
        else:
            ctx.update(pending_effect=ReadSnapshot(case.scope))
            event = SnapshotInput(case.snapshot)
        ctx.state, effects = state_machine.step(ctx.state, event, NOW)
        ctx.effects += effects
    return ctx


def without_lease(case):
    return case.read("leases", FAILED).lease_state(held={}, renewed_at={})


UNPROTECTED = HELD.cordoned_by(RUN_ID).given(until=Until.REBOOTED).at(work=NodeWork("a"))


@for_each(
    {
        "healthy run cordons its node": (NEXT, "cordon node-1"),
        "aborting run ends": (NEXT.run(aborting=True), "aborted"),
        "abandoned run ends": (NEXT.start_state(abandoning=True), "aborted"),
        "abandoning a run needs its Lease": (without_lease(NEXT).start_state(abandoning=True), "claim"),
        "resumed run with its Lease goes on": (NEXT.start_state(resume_message="Resumed"), "cordon node-1"),
        "resumed run starts no node before it has the Lease": (
            without_lease(THREE).start_state(resume_message="Resumed").lease_state(acquired=frozenset()),
            "pending",
        ),
        "new run checks its node before it has the Lease": (
            without_lease(THREE).lease_state(acquired=frozenset()),
            "claim",
        ),
        "lost Lease fails the run": (THREE.lease_is(holder="bob"), "fail lease-lost"),
        "requested uncordon precedes the eviction": (OTHER_UNCORDON, "uncordon node-4"),
        "requested uncordon needs the Lease": (without_lease(OTHER_UNCORDON), "drain"),
        "request to uncordon a schedulable node delays no eviction": (NEEDLESS_UNCORDON, "evict zk-0"),
        "held node is protected from the autoscaler": (UNPROTECTED, "annotate node-1"),
        "protection waits until the Lease announces it": (UNPROTECTED.unannounced, "hold"),
        "run is done after its last node": (FINISHED, "done"),
        "run is not done before the last node's workloads recover": (UNRECOVERED, "verified"),
        "protection that lacks the Lease does not delay --hold-timeout": (
            without_lease(UNPROTECTED).waited(Awaited.WORK, 1800),
            "block hold-timeout",
        ),
        "requested uncordon that lacks the Lease does not delay the current node": (
            without_lease(OTHER_UNCORDON).at(NodeStep.REJOIN),
            "verified",
        ),
    }
)
def test_step_that_follows_a_snapshot(case, expected):
    assert summarize(drive(case)) == expected


@for_each(
    {
        "failed run does not recreate a deleted Lease": (
            THREE.read("leases", ABSENT).state(closing=RunStatus.FAILED).lease_state(held={}),
            "pending",
        ),
        "aborting run starts no node": (THREE.run(aborting=True), "pending"),
        "run that lost its Lease starts no node": (THREE.lease_is(holder="bob"), "pending"),
        "run whose Lease is forbidden only checks its node": (
            THREE.read("leases", DENIED).lease_state(
                forbidden={"default": ForbiddenPeriod(NOW, NOW)}, renewed_at={"default": NOW - 2}
            ),
            "claim",
        ),
    }
)
def test_run_that_ends_or_lacks_its_lease_neither_cordons_nor_renews(case, expected):
    ctx = drive(case, steps=1)
    writes = (write.lease for write in list_requests(ctx, CreateLease | UpdateLease))
    assert (ctx.node.step, [lease for lease in writes if lease.holder]) == (expected, [])


def test_requested_repair_is_sent_during_the_hold():
    repair = DeletePod(THREE.get_pod("zk-2").key)
    assert list_requests(drive(HELD.request_state(remediations=(repair,))))[-1] == repair


def test_eviction_is_announced_on_the_snapshot_that_shows_a_requested_uncordon_to_be_needless():
    assert list_announcements(drive(NEEDLESS_UNCORDON, steps=1)) == ["evict uid-zk-0"]


@for_each(
    {
        "run with nothing to wait for is done": (FINISHED, "done"),
        "workload that has not recovered delays the end": (UNRECOVERED, "verified"),
        "renewal without a reply delays the end": row(FINISHED, reply=NO_REPLY, expected="verified"),
    },
    reply=RENEWED,
)
def test_run_completes_right_after_the_reply_for_its_last_node(case, reply, expected):
    case = case.state(observed=case.apply(observe).state.observed)
    assert summarize(take_step(case, ReplyInput(UpdateLease(LEASE), reply))) == expected


@for_each(
    {
        "idle run announces the uncordon at once": row(UNCORDON, announced=["uncordon node-1"]),
        "read in flight is awaited": row(UNCORDON.state(pending_effect=ReadSnapshot(THREE.scope))),
        "failed run uncordons nothing": row(UNCORDON.state(closing=RunStatus.FAILED)),
        "run without a snapshot waits for one": row(UNCORDON.state(snapshot=None)),
        "Lease in doubt delays the uncordon": row(UNCORDON.lease_state(renewed_at={})),
    },
    announced=[],
)
def test_uncordon_command_uses_the_last_snapshot(case, announced):
    ctx = take_step(case, CommandInput(RunCommand(CommandKind.UNCORDON)))
    assert list_announcements(ctx) == announced
    assert (ctx.run != case.context.run) is bool(announced)
