"""When a run cordons early, pauses, goes on without a new snapshot, and bypasses the cache, as tables."""

from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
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
from zktui.core.zookeeper.data_watermark import Watermark
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine import cordon_ahead, lease_renewal, node_steps, pause, protection, state_machine
from zktui.maintenance.model.node_checks import Baseline, CheckWait, Workload
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import ExecCommand, NodeCheck, Until
from zktui.maintenance.model.plan import Action, ActionKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand, RunStatus
from zktui.maintenance.state.effects import (
    CommandInput,
    CreateLease,
    DeletePod,
    ReadSnapshot,
    ReplyInput,
    SnapshotInput,
    TimerInput,
    UpdateLease,
)
from zktui.maintenance.state.lease_record import encode_record
from zktui.maintenance.state.run_state import PauseReason, QuorumObservation, StepContext, Surroundings
from zktui.maintenance.state.waits import Awaited

NEXT = THREE.at(NodeStep.ACQUIRE)
WEB = make_other_pod("web-1", namespace="web")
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
        "done": (AHEAD.cordon_state(ahead_done=frozenset({"node-3"})), "cordon node-1"),
        "after one that is not in the run": (AHEAD.change(cordon_ahead=("node-2", "node-3")), "cordon node-3"),
        "replaced": (AHEAD.node("node-3", uid="new"), "cordon node-1"),
        "stale list": (AHEAD.pod("zk-0", node="node-4").read("nodes", STALE), "claim"),
        "retry not due": (AHEAD.cordon_state(retry_at=NOW + 1), "claim"),
        "retry due": (AHEAD.cordon_state(retry_at=NOW), "cordon node-3"),
        "unannounced": (AHEAD.unannounced, "claim"),
    }
)
def test_early_cordon(case, expected):
    assert summarize(case.apply(node_steps.advance_node, has_leases=True)) == expected


def test_cordon_in_doubt_stays_so_while_the_node_is_schedulable():
    case = NEXT.cordon_state(unconfirmed=frozenset({"node-1"}))
    assert case.apply(cordon_ahead.resolve_unconfirmed_cordon, THREE.nodes[0]).state.cordon.unconfirmed


EARLY = NEXT.at(name="node-3", cordoned_by_us=True).cordon_state(ahead_done=frozenset({"node-3"}))


@for_each(
    {
        "still cordoned": (EARLY.cordoned_by(RUN_ID, "node-3"), ("node-3",)),
        "uncordoned": (EARLY, ()),
        "stale list": (EARLY.read("nodes", STALE), ("node-3",)),
        "replaced": (EARLY.cordoned_by(RUN_ID, "node-3").node("node-3", uid="new"), ()),
        "not yet confirmed": (EARLY.cordon_state(ahead_done=frozenset()), ("node-3",)),
        "left cordoned": (EARLY.cordon_state(ahead_done=frozenset()).at(NodeStep.LEFT_CORDONED, "node-3"), ()),
        "current node": (NEXT.at(cordoned_by_us=True).cordon_state(ahead_done=frozenset({"node-1"})), ("node-1",)),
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
        "update before the cordon": (NEXT.drain_state(pods_listed=True).observed_state(**UPDATING), True),
        "update before an eviction": (DRAINING.track("zk-2", PodStep.SKIPPED).observed_state(**UPDATING), True),
        "update before the pods are listed": (MOVED.drain_state(pods_listed=False).observed_state(**UPDATING), True),
        "update after the last eviction": (MOVED.observed_state(**UPDATING), False),
        "update after the drain": (
            MOVED.at(NodeStep.DRAINED).drain_state(pods_listed=False).observed_state(**UPDATING),
            False,
        ),
        "a member waits for the node": (DRAINING.pending("zk-2").observed_state(**UPDATING), False),
        "that the run has not cordoned": (NEXT.pending("zk-2").observed_state(**UPDATING), True),
        "a member is being scheduled": (DRAINING.pod("zk-2", node="").observed_state(**UPDATING), True),
        "a member has been scheduled": (DRAINING.pod("zk-2", reason="Unschedulable").observed_state(**UPDATING), True),
    }
)
def test_pause_for_a_disruption(case, expected):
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
STILL_TAINTED = paused(NEXT.node("node-2", **AUTOSCALED), *TAINT)


@for_each(
    {
        "cause is gone": (paused(NEXT, *TAINT), "claim"),
        "which needs no fresh list": (paused(NEXT.read("nodes", STALE), *TAINT), "claim"),
        "at a terminal": (paused(NEXT, *TAINT, has_terminal=True), "pause"),
        "which has no limit": (
            paused(NEXT, *TAINT, has_terminal=True).given(timeout=9).waited(Awaited.RESUME, 9),
            "pause",
        ),
        "cause remains": (STILL_TAINTED.waited(Awaited.RESUME, 9), "pause"),
        "until --timeout": (STILL_TAINTED.given(timeout=9).waited(Awaited.RESUME, 9), "block timeout"),
        "nodes unreadable": (paused(NEXT.read("nodes", FAILED), *TAINT), "pause"),
        "pods unreadable": (paused(NEXT.read("pods", FAILED), *TAINT), "pause"),
        "cordon lifted": (paused(NEXT, "cordon"), "claim"),
        "by a stale list": (paused(NEXT.read("nodes", STALE), "cordon"), "pause"),
        "still uncordoned": (paused(NEXT, "foreign-uncordon"), "pause"),
        "cordoned again": (paused(NEXT.cordoned_by(""), "foreign-uncordon"), "claim"),
        "deleted": (paused(NEXT.remove("node-1"), "foreign-uncordon"), "claim"),
        "pod still refused": (paused(NEXT.add(make_other_pod("bare", owner=None)), "pod-not-evictable"), "pause"),
        "pod is gone": (paused(NEXT, "pod-not-evictable"), "claim"),
        "elections in excess": (paused(NEXT.drain_state(elections=99), "elections"), "pause"),
        "no longer": (paused(NEXT, "elections"), "claim"),
        "for lack of a leader": (paused(NEXT.down("zk-1"), "elections"), "pause"),
        "update goes on": (paused(NEXT, pause._UPDATE_CODE, "zk").observed_state(**UPDATING), "pause"),
        "update is over": (paused(NEXT, pause._UPDATE_CODE, "zk"), "claim"),
        "update waits for the node": (
            paused(DRAINING.pending("zk-2"), pause._UPDATE_CODE, "zk", has_terminal=True).observed_state(**UPDATING),
            "drain",
        ),
        "another cause does not yield to that": (paused(DRAINING.pending("zk-2"), *TAINT, has_terminal=True), "pause"),
        "one of two ensembles has no leader": (paused(in_two_namespaces(NEXT), "elections"), "pause"),
        "one of two is unreadable": (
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


@for_each({"not accepted": ("", "pause foreign-uncordon"), "accepted by a resume": ("node-1", "claim")})
def test_uncordon_by_someone_else(case, expected):
    ctx = DRAINING.cordon_state(accepted_uncordon=case).apply(pause.on_foreign_uncordon, "")
    assert (summarize(ctx), ctx.state.drain.pods_listed, ctx.state.cordon.accepted_uncordon) == (expected, False, "")


def take_step(case, event):
    state, effects = state_machine.step(case.context.state, event, NOW)
    return StepContext(state, NOW, list(effects))


HELD = MOVED.track("zk-0", PodStep.REJOINED).at(NodeStep.HOLD)
COMMAND_DUE = HELD.given(exec=ExecCommand("reboot")).at(work=NodeWork())


@for_each(
    {
        "waiting at the gates": (DRAINING, (True, False, False)),
        "eviction announced": (DRAINING.state(intent=("evict", "uid-zk-0")), (True, True, False)),
        "pods to be listed": (DRAINING.drain_state(pods_listed=False), (True, False, True)),
        "before the cordon": (NEXT, (True, False, False)),
        "Lease in doubt": (HELD.lease_state(held={}), (True, True, False)),
        "command due": (COMMAND_DUE, (True, True, True)),
        "repair due": (HELD.request_state(remediations=(None,)), (True, True, False)),
        "member stranded": (MOVED.track("zk-0", PodStep.UNSCHEDULABLE).at(NodeStep.REJOIN), (True, False, False)),
        "during the hold": (HELD.track("zk-0", PodStep.UNSCHEDULABLE), (False, False, False)),
        "member moving": (MOVED, (False, False, False)),
        "paused": (MOVED.pause_state(cause=PauseReason("", "", "")), (True, False, False)),
        "one of two Leases in doubt": (in_two_namespaces(HELD), (True, True, False)),
        "one of two members stranded": (
            MOVED.track("zk-0", PodStep.UNSCHEDULABLE).track("zk-2", PodStep.REJOINED).at(NodeStep.REJOIN),
            (True, False, False),
        ),
        "unknown server stranded": (
            MOVED.add(WEB).track("web-1", PodStep.UNSCHEDULABLE).at(NodeStep.REJOIN),
            (False, False, False),
        ),
        "command waits for a check": (
            COMMAND_DUE.run(check_wait=CheckWait(NodeCheck.VOLUMES, "node-1", "", "", NOW)),
            (False, False, False),
        ),
    }
)
def test_next_snapshot(case, expected):
    """The result is whether it reads for the gates, bypasses the cache for them, and does so for the node's pods."""
    (read,) = (effect for effect in take_step(case, TimerInput()).effects if isinstance(effect, ReadSnapshot))
    assert (read.scope.for_gates, read.scope.uncached, read.scope.uncached_node_pods) == expected


def requested(case, kind):
    return case.request_state(action=(Action(kind, "node-4", ""), ""))


IN_OUTAGE = COMMAND_DUE.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True)


@for_each(
    {
        "only the current node": (DRAINING, {"nodes": ("node-1",), "namespaces": set(), "count_znodes": False}),
        "PDBs of other pods": (DRAINING.add(WEB).track("web-1"), {"namespaces": {"web"}}),
        "not after the drain": (
            HELD.add(WEB).track("web-1").drain_state(pods_listed=False),
            {"namespaces": set(), "for_drain_filters": False},
        ),
        "before the command": (COMMAND_DUE, {"for_drain_filters": True, "configs": True}),
        "in an accepted outage": (in_two_namespaces(IN_OUTAGE), {"configs": False}),
        "discard": (requested(HELD, ActionKind.DISCARD_MEMBER), {"configs": True}),
        "other repair": (requested(HELD, ActionKind.OUT_OF_SERVICE), {"configs": False}),
        "only copy": (DRAINING.track("zk-2", watermark=Watermark(1)), {"count_znodes": True}),
        "after the uncordon": (MOVED.at(NodeStep.REJOIN), {"all_nodes": True}),
        "during the hold": (HELD, {"all_nodes": True}),
        "successor to be proven in sync": (
            MOVED.track("zk-0", PodStep.SCHEDULED, successor=THREE.get_pod("zk-2").key),
            {"sync_uids": {"uid-zk-2"}, "all_nodes": False},
        ),
        "after the last node": (DRAINING.run(current=1), {"all_nodes": True}),
        "where the plan found room": (DRAINING.track("zk-0").planned_for("node-4"), {"preferred_nodes": ("node-4",)}),
    }
)
def test_further_reads_of_the_next_snapshot(case, expected):
    scope = take_step(case, TimerInput()).state.pending_effect.scope
    assert {name: getattr(scope, name) for name in expected} == expected


def announcing(case, *intent):
    case = case.state(intent=intent)
    return case.lease_state(pending_record=encode_record(case.context.state, comparable=True))


CORDON = announcing(NEXT.track("zk-0"), "cordon", "node-1")
UNCORDON = announcing(HELD.at(NodeStep.UNCORDON, durations=((NodeStep.HOLD, 0.0),)), "uncordon", "node-1")
EXTRA = announcing(
    DRAINING.cordoned_by(RUN_ID, "node-4").at(name="node-4").request_state(extra_uncordon="node-4"),
    "uncordon",
    "node-4",
)
RENEWED = Success(LEASE, NOW)
QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
FINISHED = THREE.at(NodeStep.VERIFIED).run(current=1)
UNRECOVERED = FINISHED.given(until=Until.REBOOTED).at(baseline=Baseline(workloads=(Workload("a", "b", "c", ready=1),)))


def without_second_lease(case):
    return announcing(in_two_namespaces(case), *case.state_fields["intent"])


def aged(case, seconds):
    return case.also_read(at=NOW - seconds)


@for_each(
    {
        "cordon": ((aged(CORDON, 1), RENEWED), "cordon node-1"),
        "snapshot too old": ((aged(CORDON, 1.1), RENEWED), "claim"),
        "renewal failed": ((CORDON, NoResponse("timed out", NOW)), "claim"),
        "aborting": ((CORDON.run(aborting=True), RENEWED), "aborted"),
        "paused": ((CORDON.run(status=RunStatus.PAUSED), RENEWED), "pause"),
        "skip requested": ((CORDON.request_state(skipping="node-1"), RENEWED), "claim"),
        "abandoning": ((CORDON.start_state(abandoning=True), RENEWED), "claim"),
        "repair under way": ((CORDON.request_state(remediations=(None,)), RENEWED), "claim"),
        "uncordon": ((aged(UNCORDON, 9), RENEWED), "uncordon node-1"),
        "never an eviction": ((announcing(DRAINING, "evict", "uid-zk-0"), RENEWED), "drain"),
        "another node": ((EXTRA, RENEWED), "uncordon node-4"),
        "with someone else's cordon": ((EXTRA.cordoned_by("", "node-4"), RENEWED), "drain"),
        "as confirmed": (
            (EXTRA.cordoned_by("", "node-4").request_state(extra_uncordon_confirmed=True), RENEWED),
            "uncordon node-4",
        ),
        "that is schedulable": (
            (EXTRA.node("node-4", unschedulable=False).request_state(extra_uncordon_confirmed=True), RENEWED),
            "drain",
        ),
        "repair requested": ((requested(CORDON, ActionKind.OUT_OF_SERVICE), RENEWED), "claim"),
        "never the command": (
            (announcing(COMMAND_DUE.observed_state(quorums=QUORUM), "exec", "node-1"), RENEWED),
            "hold",
        ),
    }
)
def test_change_that_follows_its_announcement_without_a_new_snapshot(case, expected):
    ctx = take_step(case[0], ReplyInput(UpdateLease(LEASE), case[1]))
    sent = [type(effect).__name__ for effect in ctx.effects if type(effect).__name__ in ("CordonNode", "EvictPod")]
    assert (summarize(ctx), len(sent)) == (expected, "cordon node" in expected)


@for_each(
    {
        "aborting": (CORDON.run(aborting=True), []),
        "paused": (CORDON.run(status=RunStatus.PAUSED), []),
        "skip requested": (CORDON.request_state(skipping="node-1"), []),
        "abandoning": (CORDON.start_state(abandoning=True), []),
        "repair requested": (requested(CORDON, ActionKind.OUT_OF_SERVICE), []),
        "second Lease not held": (without_second_lease(CORDON), []),
        "nor for another node": (without_second_lease(EXTRA), []),
        "protection is announced": (announcing(UNCORDON, protection.ANNOTATE_INTENT, "node-1"), []),
        "command is due": (announcing(COMMAND_DUE.observed_state(quorums=QUORUM), "exec", "node-1"), []),
    }
)
def test_renewal_is_followed_by_no_step(case, expected, monkeypatch):
    steps = []
    monkeypatch.setattr(node_steps, "advance_node", lambda *_, **__: steps.append("step"))
    monkeypatch.setattr(lease_renewal, "announce_intent", lambda *_: steps.append("announcement"))
    take_step(case, ReplyInput(UpdateLease(LEASE), RENEWED))
    assert steps == expected


@for_each({"cordon": (CORDON, "claim"), "another node": (EXTRA, "drain")})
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


UNPROTECTED = HELD.given(until=Until.REBOOTED).at(work=NodeWork("a"))


@for_each(
    {
        "healthy": (NEXT, "cordon node-1"),
        "aborting": (NEXT.run(aborting=True), "aborted"),
        "abandoning": (NEXT.start_state(abandoning=True), "aborted"),
        "only with the Lease": (without_lease(NEXT).start_state(abandoning=True), "claim"),
        "resumed": (NEXT.start_state(resume_message="Resumed"), "cordon node-1"),
        "before it has the Lease": (
            without_lease(THREE).start_state(resume_message="Resumed").lease_state(acquired=frozenset()),
            "pending",
        ),
        "a new run may look first": (without_lease(THREE).lease_state(acquired=frozenset()), "claim"),
        "Lease lost": (THREE.lease_is(holder="bob"), "fail lease-lost"),
        "another node first": (EXTRA, "uncordon node-4"),
        "not without the Lease": (without_lease(EXTRA), "drain"),
        "unless it needs none": (EXTRA.node("node-4", unschedulable=False), "evict zk-0"),
        "protection first": (UNPROTECTED, "annotate node-1"),
        "unannounced": (UNPROTECTED.unannounced, "hold"),
        "done": (FINISHED, "done"),
        "last node's checks are read first": (UNRECOVERED, "verified"),
        "protection does not hold up the timeout": (
            without_lease(UNPROTECTED).waited(Awaited.WORK, 1800),
            "block hold-timeout",
        ),
        "nor does another node hold up a member": (without_lease(EXTRA).at(NodeStep.REJOIN), "verified"),
    }
)
def test_step_that_follows_a_snapshot(case, expected):
    assert summarize(drive(case)) == expected


@for_each(
    {
        "closing": (THREE.read("leases", ABSENT).state(closing=RunStatus.FAILED).lease_state(held={}), "pending"),
        "aborting": (THREE.run(aborting=True), "pending"),
        "Lease lost": (THREE.lease_is(holder="bob"), "pending"),
        "Lease forbidden": (
            THREE.read("leases", DENIED).lease_state(
                forbidden={"default": (NOW, NOW)}, renewed_at={"default": NOW - 2}
            ),
            "claim",
        ),
    }
)
def test_run_that_ends_or_lacks_its_lease_neither_starts_a_node_nor_renews(case, expected):
    ctx = drive(case, steps=1)
    writes = (effect.lease for effect in ctx.effects if isinstance(effect, CreateLease | UpdateLease))
    assert (ctx.node.step, [lease for lease in writes if lease.holder]) == (expected, [])


def test_repair_and_eviction_follow_the_same_snapshot_as_their_request():
    repair = DeletePod(THREE.get_pod("zk-2").key)
    assert drive(HELD.request_state(remediations=(repair,))).state.pending_effect == repair
    assert drive(EXTRA.node("node-4", unschedulable=False), steps=1).state.intent == ("evict", "uid-zk-0")


@for_each(
    {
        "recovered": ((FINISHED, RENEWED), True),
        "not yet": ((UNRECOVERED, RENEWED), False),
        "renewal failed": ((FINISHED, NoResponse("timed out", NOW)), False),
    }
)
def test_run_completes_right_after_the_reply_for_its_last_node(case, expected, monkeypatch):
    completed = []
    monkeypatch.setattr(state_machine, "complete_run", completed.append)
    take_step(case[0], ReplyInput(UpdateLease(LEASE), case[1]))
    assert bool(completed) is expected


@for_each(
    {
        "idle": (UNCORDON, True),
        "read in flight": (UNCORDON.state(pending_effect=ReadSnapshot(THREE.scope)), False),
        "closing": (UNCORDON.state(closing=RunStatus.FAILED), False),
        "no snapshot yet": (UNCORDON.state(snapshot=None), False),
        "Lease in doubt": (UNCORDON.lease_state(renewed_at={}), False),
    }
)
def test_uncordon_command_uses_the_last_snapshot(case, expected, monkeypatch):
    steps = []
    monkeypatch.setattr(node_steps, "advance_node", lambda *_, **__: steps.append("step"))
    take_step(case, CommandInput(RunCommand(CommandKind.UNCORDON)))
    assert bool(steps) is expected
