"""When a node is cordoned, drained, held and uncordoned, as tables."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.maintenance.cases import (
    ABSENT,
    DENIED,
    FAILED,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    TIMESTAMP,
    UNREAD,
    bind_to,
    list_events,
    make_other_pod,
    seen,
    summarize,
    with_claim,
)
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import Lease, OwnerReference
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode, VoterView
from zktui.maintenance.engine import hold, node_heartbeat, node_steps
from zktui.maintenance.model.node_checks import Agent, Baseline, Workload
from zktui.maintenance.model.node_work import ExecResult, ExecStatus, NodeHealth, NodeWork, WorkOutcome
from zktui.maintenance.model.options import ExecCommand, Hold, HoldKind, Until
from zktui.maintenance.model.run import RUN_ANNOTATION, SAVED_AUTOSCALER_ANNOTATION, NodeStep, PodStep, RunStatus
from zktui.maintenance.model.unknown_servers import ReplacementTracker
from zktui.maintenance.state import node_annotations
from zktui.maintenance.state.effects import AnnotateNode, CordonNode
from zktui.maintenance.state.run_state import Heartbeat, QuorumObservation
from zktui.maintenance.state.waits import Awaited, WaitKey

COMMAND = ExecCommand("reboot")
NEXT = THREE.at(NodeStep.ACQUIRE)
FOREIGN = NEXT.cordoned_by("")
ROLE = {"node-role.kubernetes.io/control-plane": ""}
WEB = Workload("default", "ReplicaSet", "web", True)
BARE = make_other_pod("bare", owner=None)


def advance(case):
    """Take the current node's step. The case may be paired with False, if the run does not hold its Lease."""
    case, has_leases = case if isinstance(case, tuple) else (case, True)
    return case.apply(node_steps.advance_node, has_leases=has_leases)


@for_each(
    {
        "healthy": (THREE, "cordon node-1"),
        "no member": (NEXT.pod("zk-0", node="node-4").down("zk-2"), "cordon node-1"),
        "closed gate": (NEXT.down("zk-2"), "claim"),
        "without the Lease": ((NEXT, False), "claim"),
        "unannounced": (NEXT.unannounced, "claim"),
        "retry not due": (NEXT.cordon_state(retry_at=NOW + 1), "claim"),
        "retry due": (NEXT.cordon_state(retry_at=NOW), "cordon node-1"),
        "delay of the previous node": (THREE.cordon_state(retry_at=NOW + 1), "cordon node-1"),
        "node not requested": (NEXT.read("target_nodes", UNREAD), "claim"),
        "no scope": (NEXT.change(scope=None), "claim"),
        "drain filters not read": (NEXT.scoped(for_drain_filters=False), "claim"),
        "node unreadable": (NEXT.read("target_nodes", FAILED), "claim"),
        "at --timeout": (NEXT.read("target_nodes", FAILED).given(timeout=9).waited(Awaited.NODE_READ, 9), "claim"),
        "past it": (NEXT.read("target_nodes", FAILED).given(timeout=9).waited(Awaited.NODE_READ, 10), "fail timeout"),
        "without one": (NEXT.read("target_nodes", FAILED).waited(Awaited.NODE_READ, 10), "claim"),
        "pods unreadable": (NEXT.read("pods_by_node", FAILED), "claim"),
        "for too long": (
            NEXT.read("pods_by_node", FAILED).given(timeout=9).waited(Awaited.NODE_READ, 10),
            "fail timeout",
        ),
        "pod that the drain refuses": (NEXT.add(BARE), "pause pod-not-evictable"),
        "member of an unreviewed ensemble": (
            NEXT.add(make_other_pod("new-0", owner=OwnerReference("StatefulSet", "new", "sts-new"))).also_read(
                statefulsets={"default": seen((replace(THREE.ensemble.statefulset, name="new", uid="sts-new"),))}
            ),
            "fail unreviewed-ensemble",
        ),
        "deleted": (NEXT.remove("node-1"), "skipped"),
        "replaced": (NEXT.node(uid="new"), "skipped"),
        "deleted with a member down": (NEXT.remove("node-1").track("zk-0", PodStep.DELETED).track("zk-2"), "rejoin"),
        "with a member up": (NEXT.remove("node-1").track("zk-0"), "skipped"),
        "with another pod down": (NEXT.remove("node-1").add(BARE).track("bare", PodStep.DELETED), "skipped"),
        "NotReady": (NEXT.remove("zk-0").node(ready=False).waited(Awaited.NODE_READY, 179), "claim"),
        "for three minutes": (NEXT.node(ready=None).waited(Awaited.NODE_READY, 180), "fail node-not-ready"),
        "for --timeout": (NEXT.node(ready=False).given(timeout=9).waited(Awaited.NODE_READY, 9), "fail node-not-ready"),
        "already cordoned": (FOREIGN, "drain"),
        "with a command": (FOREIGN.given(exec=COMMAND), "claim"),
        "by this run": (NEXT.cordoned_by(RUN_ID).given(exec=COMMAND), "drain"),
        "for --hold-timeout": (
            FOREIGN.given(exec=COMMAND, hold_timeout=9).waited(Awaited.FOREIGN_UNCORDON, 9),
            "block timeout",
        ),
        "for a shorter --timeout": (
            FOREIGN.given(exec=COMMAND, timeout=9).waited(Awaited.FOREIGN_UNCORDON, 9),
            "block timeout",
        ),
        "without a limit": (FOREIGN.given(exec=COMMAND, hold_timeout=0).waited(Awaited.FOREIGN_UNCORDON, 9), "claim"),
        "control plane not ready": (
            NEXT.given(exec=COMMAND).node(labels=ROLE).node("node-3", labels=ROLE, ready=False),
            "claim",
        ),
        "previous node not recovered": (
            NEXT.given(exec=COMMAND)
            .at(NodeStep.VERIFIED, "node-4", baseline=Baseline(workloads=(replace(WEB, ready=1),)))
            .second,
            "claim",
        ),
        "more elections than planned": (NEXT.drain_state(elections=99), "pause elections"),
        "accepted in advance": (
            NEXT.drain_state(elections=99).given(acknowledged=frozenset({"elections"})),
            "cordon node-1",
        ),
        "pods unreadable, command due": (
            FOREIGN.given(exec=COMMAND).read("target_nodes", FAILED).waited(Awaited.FOREIGN_UNCORDON, 1800),
            "claim",
        ),
    }
)
def test_cordon(case, expected):
    assert summarize(advance(case)) == expected


@for_each(
    {
        "NotReady": (NEXT.node(ready=False), "awaiting-node"),
        "someone else's cordon": (FOREIGN.track("zk-0").given(exec=COMMAND), "already-cordoned"),
        "unreadable": (NEXT.read("target_nodes", FAILED), None),
    }
)
def test_wait_before_the_cordon_is_journaled_once_and_times_out(case, expected):
    ctx = case.given(timeout=9).context
    for ctx.now in (NOW, NOW + 5, NOW + 10):
        assert ctx.state.closing is None
        node_steps.advance_node(ctx, has_leases=True)
    assert list_events(ctx)[:-1] == ([expected] if expected else [])
    assert ctx.state.closing is RunStatus.FAILED


@pytest.mark.parametrize("key", [Awaited.NODE_READY, Awaited.FOREIGN_UNCORDON, Awaited.NODE_READ])
def test_wait_before_the_cordon_starts_over_once_its_cause_is_gone(key):
    assert WaitKey(key, "node-1") not in advance(NEXT.waited(key, 5)).state.wait_started


def test_run_pauses_once_for_the_same_excess_of_elections():
    paused = advance(NEXT.drain_state(elections=99))
    assert paused.state.intent is None
    reported = paused.state.pause.reported_reasons
    assert summarize(advance(NEXT.drain_state(elections=99).pause_state(reported_reasons=reported))) == "cordon node-1"


def test_gates_that_allowed_the_cordon_do_not_carry_over_to_the_drain():
    ctx = advance(FOREIGN.add(make_other_pod("proxy-1", mirror=True)).drain_state(pods_listed=True))
    assert [(pod.step, pod.gates) for pod in ctx.node.pods] == [(PodStep.IGNORED, ()), (PodStep.PENDING, ())]
    assert not ctx.state.drain.pods_listed


LEADER_FIRST = THREE.at(name="node-3").report("zk-0", ServerMode.LEADER).report("zk-1", ServerMode.FOLLOWER)
VIEWS = {"uid-zk-0": VoterView(THREE.config.servers), "uid-zk-2": VoterView(THREE.config.servers)}
BLOCKING_LEADER = THREE.change(config=replace(THREE.config, voter_views=VIEWS))


@for_each(
    {
        "leader last": (LEADER_FIRST, ("31", True)),
        "stale leader": (LEADER_FIRST.report("zk-0", at=NOW - 3), ("13", False)),
        "its drain has begun": (LEADER_FIRST.add(BARE).track("zk-0").track("bare", PodStep.DELETED), ("13", False)),
        "only skipped a pod": (LEADER_FIRST.add(BARE).track("zk-0").track("bare", PodStep.IGNORED), ("31", True)),
        "among later nodes": (THREE.at(name="node-2").at(name="node-3"), ("132", False)),
        "empty node keeps its place": (THREE.at(name="node-4"), ("14", False)),
        "blocking leader first": (BLOCKING_LEADER.at(name="node-2"), ("21", True)),
    }
)
def test_order_of_the_remaining_nodes(case, expected):
    """The result is the order, by the nodes' numbers, and whether the current node has given way."""
    ctx = advance(case.at(NodeStep.ACQUIRE))
    assert ("".join(node.name[-1] for node in ctx.run.nodes), "reordered" in list_events(ctx)) == expected
    if expected[1]:
        assert [(node.step, node.pods) for node in ctx.run.nodes] == [(NodeStep.PENDING, ())] * 2
    elif len(ctx.run.nodes) == 3:
        assert summarize(ctx) == "cordon node-1"


UNCONFIRMED = THREE.at(NodeStep.CORDON, cordoned_by_us=True).cordon_state(unconfirmed={"node-1"})


@for_each(
    {
        "took effect": (UNCONFIRMED.cordoned_by(RUN_ID), ("drain", True, ["own-cordon-confirmed"])),
        "someone else's": (
            UNCONFIRMED.cordoned_by(""),
            ("drain", False, ["foreign-cordon-confirmed", "already-cordoned"]),
        ),
        "took no effect": (UNCONFIRMED, ("claim", True, [])),
        "unreadable": (UNCONFIRMED.read("target_nodes", FAILED), ("cordon", True, [])),
        "deleted": (UNCONFIRMED.remove("node-1"), ("skipped", False, ["node-gone"])),
        "without the Lease": ((UNCONFIRMED.cordoned_by(RUN_ID), False), ("cordon", True, [])),
    }
)
def test_cordon_without_a_reply_is_resolved_by_reading(case, expected):
    ctx = advance(case)
    assert (summarize(ctx), ctx.run.nodes[0].cordoned_by_us, list_events(ctx)) == expected


CORDONING = THREE.at(NodeStep.CORDON).at(name="node-2").request_state(extra_uncordon="node-4")
UNCORDONING = CORDONING.own_cordon(NodeStep.UNCORDON).at(name="node-2", cordoned_by_us=True)
DONE, LOST, CONFLICT = Success(None, NOW), NoResponse("timed out", NOW), Rejection(409, "", "modified", NOW)


@for_each(
    {
        "cordoned": ((CORDONING, "node-1", DONE), ("drain", "1", "", True)),
        "conflict": ((CORDONING, "node-1", CONFLICT), ("claim", "", "", True)),
        "lost": ((CORDONING, "node-1", LOST), ("cordon", "1", "1", True)),
        "server error": ((CORDONING, "node-1", Rejection(500, "", "", NOW)), ("cordon", "1", "1", True)),
        "forbidden": ((CORDONING, "node-1", Rejection(403, "", "", NOW)), ("fail cordon-rejected", "", "", True)),
        "fourth attempt": ((CORDONING.cordon_state(attempts=3), "node-1", CONFLICT), ("claim", "", "", True)),
        "fifth": ((CORDONING.cordon_state(attempts=4), "node-1", CONFLICT), ("fail cordon-failed", "", "", True)),
        "early": ((CORDONING, "node-2", DONE), ("cordon", "2", "", True)),
        "early, conflict": ((CORDONING, "node-2", CONFLICT), ("cordon", "", "", True)),
        "early, lost": ((CORDONING, "node-2", LOST), ("cordon", "2", "2", True)),
        "uncordoned": ((UNCORDONING, "node-1", DONE), ("verified", "2", "", True)),
        "uncordon, conflict": ((UNCORDONING, "node-1", CONFLICT), ("uncordon", "12", "", True)),
        "uncordon, lost": ((UNCORDONING, "node-1", LOST), ("uncordon", "12", "", True)),
        "other node uncordoned": ((UNCORDONING, "node-2", DONE), ("uncordon", "1", "", False)),
        "other node, conflict": ((UNCORDONING, "node-2", CONFLICT), ("uncordon", "12", "", False)),
    }
)
def test_reply_to_a_cordon_or_an_uncordon(case, expected):
    """The result is the step, the run's cordons, those in doubt, and whether a requested uncordon is still to come."""
    case, name, reply = case
    node = next(node for node in case.nodes if node.name == name)
    ctx = case.apply(node_steps.on_cordon_reply, CordonNode(node, case.node_runs[0].step is NodeStep.CORDON), reply)
    own, in_doubt = ("".join(name[-1] for name in names) for names in (ctx.run.cordoned, ctx.state.cordon.unconfirmed))
    assert (summarize(ctx), own, in_doubt, bool(ctx.state.requests.extra_uncordon)) == expected
    assert ctx.run.nodes[0].uncordoned is (expected[0] == "verified")


def test_cordon_is_followed_by_a_new_list_of_pods():
    ctx = CORDONING.drain_state(pods_listed=True).apply(
        node_steps.on_cordon_reply, CordonNode(THREE.nodes[0], True), DONE
    )
    assert not ctx.state.drain.pods_listed


@for_each({"current node": (0, ("verified", ("node-2",))), "another": (1, ("uncordon", ("node-1", "node-2")))})
def test_reply_to_the_removal_of_annotations(case, expected):
    ctx = UNCORDONING.apply(node_steps.on_annotate_reply, AnnotateNode(THREE.nodes[case], {}), DONE)
    assert (summarize(ctx), ctx.run.cordoned) == expected


DRAINING = THREE.own_cordon(NodeStep.DRAIN).track("zk-0")
UNLISTED = DRAINING.add(make_other_pod("web-1")).drain_state(pods_listed=False)
MOVED = DRAINING.track("zk-0", PodStep.REJOINED)


@for_each(
    {
        "first pod": (DRAINING, ("evict", "uid-zk-0")),
        "no pod": (MOVED, None),
        "not draining": (DRAINING.at(NodeStep.ACQUIRE), None),
        "change in flight": (DRAINING.state(pending_effect=CordonNode(THREE.nodes[0], True)), None),
    }
)
def test_first_eviction_is_announced_after_the_cordon(case, expected):
    assert case.apply(node_steps.announce_first_eviction).state.intent == expected


@for_each(
    {
        "healthy": (DRAINING, "evict zk-0"),
        "without the Lease": ((DRAINING, False), "drain"),
        "node not requested": (DRAINING.read("target_nodes", UNREAD), "drain"),
        "unreadable": (MOVED.read("target_nodes", FAILED), "drain"),
        "for too long": (
            MOVED.read("target_nodes", FAILED).given(timeout=9).waited(Awaited.NODE_READ, 10),
            "fail timeout",
        ),
        "stale node": (DRAINING.read("target_nodes", STALE).track("zk-2", PodStep.SKIPPED), "drain"),
        "stale for too long": (
            DRAINING.read("target_nodes", STALE).given(timeout=9).waited(Awaited.NODE_READ, 10),
            "fail timeout",
        ),
        "stale, nothing to evict": (MOVED.read("target_nodes", STALE), "uncordon node-1"),
        "uncordoned by another": (DRAINING.node(unschedulable=False), "pause foreign-uncordon"),
        "deleted": (
            DRAINING.remove("node-1").drain_state(pods_listed=False).scoped(for_drain_filters=False),
            "verified",
        ),
        "deleted while a member leaves": (DRAINING.remove("node-1").track("zk-0", PodStep.TERMINATING), "drain"),
        "replaced": (DRAINING.node(uid="new", unschedulable=False), "verified"),
        "pods are listed again": (UNLISTED, "evict web-1"),
        "only once": (UNLISTED.drain_state(pods_listed=True), "evict zk-0"),
        "with the drain filters": (UNLISTED.scoped(for_drain_filters=False), "drain"),
        "unless that fails": (UNLISTED.read("pods_by_node", FAILED), "drain"),
        "workloads are counted first": (
            DRAINING.given(exec=COMMAND)
            .at(baseline=Baseline(workloads=(WEB,)))
            .also_read(replica_counts={WEB.key: replace(seen(None), reason="timed out")}),
            "drain",
        ),
        "command follows at once": (
            MOVED.pod("zk-0", node="node-4")
            .given(exec=COMMAND)
            .observed_state(quorums={THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "", (NOW, NOW))}),
            "exec node-1",
        ),
    }
)
def test_drain(case, expected):
    assert summarize(advance(case)) == expected


WITH_QUORUM = {THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "zk-1", (NOW, NOW))}
DRAINED = THREE.own_cordon(NodeStep.DRAINED).add(BARE).observed_state(quorums=WITH_QUORUM)
REJOINING = THREE.at(NodeStep.REJOIN).add(BARE)
UNKNOWN_SERVER = {"unknown_server": ReplacementTracker("owner")}


@for_each(
    {
        "before the hold": (DRAINED.track("zk-0", PodStep.SCHEDULED), "drained"),
        "not for a stranded member": (DRAINED.track("zk-0", PodStep.UNSCHEDULABLE), "uncordon node-1"),
        "not for another pod": (DRAINED.track("bare", PodStep.DELETED), "uncordon node-1"),
        "after the uncordon": (REJOINING.track("zk-0", PodStep.UNSCHEDULABLE), "rejoin"),
        "until it has rejoined": (REJOINING.track("zk-0", PodStep.REJOINED), "verified"),
        "even without the Lease": ((REJOINING, False), "verified"),
        "not for another pod there": (REJOINING.track("bare", PodStep.DELETED), "verified"),
        "but for an unknown server": (REJOINING.track("bare", PodStep.DELETED, **UNKNOWN_SERVER), "rejoin"),
        "at --timeout": (REJOINING.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 9), "rejoin"),
        "past it": (REJOINING.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 10), "fail timeout"),
        "before the hold too": (
            DRAINED.track("zk-0", PodStep.DELETED).given(timeout=9).pod_waited("zk-0", 10),
            "fail timeout",
        ),
        "without one": (REJOINING.track("zk-0", PodStep.DELETED).pod_waited("zk-0", 10), "rejoin"),
        "deferred agents": (
            REJOINING.at(baseline=Baseline((Agent("default", "cni"),), agents_deferred=True)),
            "rejoin",
        ),
        "skipped on request": (REJOINING.request_state(skipping="node-1"), "skipped"),
    }
)
def test_wait_for_members_to_rejoin(case, expected):
    assert summarize(advance(case)) == expected


HELD = THREE.own_cordon(NodeStep.HOLD)
TIMED, ASK, LEAVE = Hold(HoldKind.SECONDS, 9.0), Hold(HoldKind.ASK), Hold(HoldKind.LEAVE)
SUCCEEDED = NodeWork("a", 1, ExecResult(ExecStatus.SUCCEEDED, 0), outcome=WorkOutcome.COMPLETED)


@for_each(
    {
        "timed": (HELD.given(hold=TIMED).at(since=NOW - 8), "hold"),
        "time is up": (HELD.given(hold=TIMED).at(since=NOW - 9), "uncordon"),
        "start unknown": (HELD.given(hold=TIMED).at(since=None), "hold"),
        "until released": (HELD.given(hold=ASK).at(since=NOW - 999), "hold"),
        "left cordoned": (DRAINED.given(hold=LEAVE), "left-cordoned"),
        "only the last node": (DRAINED.given(hold=LEAVE).at(name="node-2"), "hold"),
        "only after the work": (DRAINED.given(hold=LEAVE, until=Until.REPLACED), "hold"),
        "after it": (HELD.given(hold=LEAVE, exec=COMMAND).at(work=SUCCEEDED), "left-cordoned"),
        "by the user's choice": (HELD.at(work=replace(SUCCEEDED, outcome=WorkOutcome.LEFT_CORDONED)), "left-cordoned"),
        "work added by a resume": (HELD.given(until=Until.REPLACED), "hold"),
        "completed work": (HELD.at(work=SUCCEEDED), "uncordon"),
    }
)
def test_hold(case, expected):
    assert summarize(advance(case)) == expected


@for_each(
    {
        "first node": (HELD, 0),
        "repeated key press": (HELD.hold_state(released_at=NOW - 1), 4),
        "hold only just shown": (HELD.hold_state(released_at=NOW - 9), 2),
        "both have passed": (HELD.hold_state(released_at=NOW - 9).at(since=NOW - 3), 0),
        "not held": (DRAINED.hold_state(released_at=NOW), 0),
        "start unknown": (HELD.hold_state(released_at=NOW).at(since=None), 0),
    }
)
def test_delay_before_the_user_can_release_a_node(case, expected):
    assert hold.get_release_delay(case.context) == expected


UNHELD = THREE.own_cordon(NodeStep.UNCORDON).at(durations=((NodeStep.DRAIN, 5.0), (NodeStep.HOLD, 0.0)))
RETURNING = UNHELD.at(durations=((NodeStep.HOLD, 5.0),))
AFTER_COMMAND = UNHELD.given(exec=COMMAND).at(work=SUCCEEDED)
AFTER_REBOOT = AFTER_COMMAND.given(until=Until.REBOOTED).hold_state(reboot_seen=("b", NOW))
NO_AGENT = Baseline((Agent("default", "cni"),))


def renewed(case, count, **fields):
    return case.hold_state(heartbeat=Heartbeat("node-1", "1", NOW, "1", count, **fields))


def needed(case, step=PodStep.UNSCHEDULABLE, health=QuorumHealth.NO_QUORUM):
    """Return the case in which the quorum is lost while zk-0 waits for the node."""
    observations = {case.ensemble.key: QuorumObservation(health, 1, "", (NOW, NOW))}
    return case.track("zk-0", step).track("zk-2", PodStep.REJOINED).observed_state(quorums=observations)


@for_each(
    {
        "own cordon": (UNHELD, "uncordon node-1"),
        "without a quorum": (UNHELD.down("zk-1").down("zk-2"), "uncordon node-1"),
        "on an old read": (UNHELD.read("target_nodes", STALE), "uncordon node-1"),
        "unreadable": (UNHELD.read("target_nodes", FAILED), "uncordon"),
        "without the Lease": ((UNHELD, False), "uncordon"),
        "unannounced": (UNHELD.unannounced, "uncordon"),
        "retry not due": (UNHELD.cordon_state(retry_at=NOW + 1), "uncordon"),
        "retry due": (UNHELD.cordon_state(retry_at=NOW), "uncordon node-1"),
        "replaced": (UNHELD.node(uid="new"), "verified"),
        "cordoned before the run": (UNHELD.cordoned_by("").at(cordoned_by_us=False), "verified"),
        "which is not awaited": (RETURNING.cordoned_by("").at(cordoned_by_us=False), "verified"),
        "another run's cordon": (UNHELD.cordoned_by("run-2"), "verified"),
        "cordoned again by kubectl": (UNHELD.node(cordon_managers=("kubectl",)), "annotate node-1"),
        "cordon that the run has given up": (UNHELD.at(cordoned_by_us=False), "annotate node-1"),
        "uncordoned by kubectl": (UNHELD.node(unschedulable=False), "annotate node-1"),
        "annotations, unannounced": (UNHELD.node(unschedulable=False).unannounced, "uncordon"),
        "annotations, not due": (UNHELD.node(unschedulable=False).cordon_state(retry_at=NOW + 1), "uncordon"),
        "annotations, due": (UNHELD.node(unschedulable=False).cordon_state(retry_at=NOW), "annotate node-1"),
        "uncordoned, but not back": (RETURNING.node(unschedulable=False), "uncordon"),
        "held, no heartbeat": (renewed(RETURNING, 0), "uncordon"),
        "resumed, no heartbeat": (UNHELD.at(durations=()), "uncordon"),
        "heartbeat": (renewed(RETURNING, 1), "uncordon node-1"),
        "of another node": (RETURNING.hold_state(heartbeat=Heartbeat("node-2", "1", NOW, "1", 1)), "uncordon"),
        "from before the hold ended": (renewed(RETURNING, 1).at(since=NOW - 1), "uncordon"),
        "but NotReady": (renewed(RETURNING, 1).node(ready=None), "uncordon"),
        "overridden": (renewed(RETURNING, 0, overridden=True).node(ready=False), "uncordon node-1"),
        "Lease unavailable": (renewed(RETURNING, 0, unavailable=True), "uncordon node-1"),
        "at --timeout": (RETURNING.given(timeout=9).waited(Awaited.NODE_STEP, 9), "uncordon"),
        "past it": (RETURNING.given(timeout=9).waited(Awaited.NODE_STEP, 10), "fail timeout"),
        "without one": (RETURNING.waited(Awaited.NODE_STEP, 10), "uncordon"),
        "command, one heartbeat": (renewed(AFTER_COMMAND, 1), "uncordon"),
        "command, two": (renewed(AFTER_COMMAND, 2), "uncordon node-1"),
        "command never started": (renewed(AFTER_COMMAND.at(work=replace(SUCCEEDED, attempts=0)), 1), "uncordon node-1"),
        "verified reboot": (renewed(AFTER_REBOOT, 0), "uncordon node-1"),
        "then a pause": (renewed(AFTER_REBOOT, 0).hold_state(reboot_seen=None), "uncordon"),
        "then a hold": (renewed(AFTER_REBOOT, 0).given(hold=TIMED), "uncordon"),
        "and a heartbeat": (renewed(AFTER_REBOOT, 1).given(hold=TIMED), "uncordon node-1"),
        "unverified reboot": (
            renewed(AFTER_REBOOT, 1).at(work=replace(SUCCEEDED, outcome=WorkOutcome.OVERRIDDEN)),
            "uncordon",
        ),
        "needed for quorum, no heartbeat": (needed(renewed(AFTER_COMMAND, 0)), "uncordon"),
        "needed, one": (needed(renewed(AFTER_COMMAND, 1)), "uncordon node-1"),
        "needed, verified": (needed(renewed(AFTER_REBOOT, 0)).hold_state(reboot_seen=None), "uncordon node-1"),
        "needed, verified, then a hold": (needed(renewed(AFTER_REBOOT, 0)).given(hold=TIMED), "uncordon"),
        "quorum is only unknown": (needed(renewed(AFTER_COMMAND, 1), health=QuorumHealth.UNKNOWN), "uncordon"),
        "no member waits for it": (needed(renewed(AFTER_COMMAND, 1), PodStep.SCHEDULED), "uncordon"),
        "agent missing": (renewed(RETURNING, 1).at(baseline=NO_AGENT), "uncordon"),
        "but never held": (UNHELD.at(baseline=NO_AGENT), "uncordon node-1"),
        "but needed for quorum": (needed(renewed(RETURNING, 1)).at(baseline=NO_AGENT), "uncordon node-1"),
        "on another's cordon after work": (AFTER_COMMAND.cordoned_by("").at(baseline=NO_AGENT), "rejoin"),
        "on another's cordon without work": (RETURNING.cordoned_by("").at(baseline=NO_AGENT), "verified"),
        "start unknown": (renewed(RETURNING, 1).at(since=None), "uncordon node-1"),
    }
)
def test_uncordon(case, expected):
    assert summarize(advance(case)) == expected


@for_each(
    {
        "deleted": (UNHELD.remove("node-1"), (False, "uncordon")),
        "someone else's cordon": (UNHELD.cordoned_by(""), (False, "cordon-kept")),
        "schedulable": (UNHELD.node(unschedulable=False, annotations={}), (True, "already-schedulable")),
    }
)
def test_cordon_that_the_run_does_not_lift_is_not_reported_as_its_own(case, expected):
    ctx = advance(case)
    assert (ctx.run.nodes[0].uncordoned, list_events(ctx)[0]) == expected
    assert ctx.run.cordoned == ()


def test_hold_does_not_count_toward_the_timeout_of_a_server():
    case = UNHELD.add(BARE).track("bare", PodStep.DELETED, **UNKNOWN_SERVER).track("zk-0", PodStep.UNSCHEDULABLE)
    ctx = advance(case.cordoned_by("").pod_waited("bare", 99).pod_waited("zk-0", 99))
    assert not any(ctx.get_wait_time(WaitKey(Awaited.POD_STEP, uid)) for uid in ("uid-bare", "uid-zk-0"))


@for_each(
    {
        "held": (HELD.at(durations=((NodeStep.DRAIN, 5.0),)), "node-1"),
        "returning": (RETURNING, "node-1"),
        "never held": (UNHELD, ""),
        "draining": (DRAINING, ""),
    }
)
def test_node_whose_lease_is_read(case, expected):
    assert node_heartbeat.find_node_to_watch(case.context.state) == expected


def lease_read(version, at=0.0):
    """Return a read of the kubelet's Lease, `at` seconds after the hold. `version` may be the outcome of a failure."""
    read = seen(Lease("kube-node-lease", "node-1", resource_version=version, renewed_at=TIMESTAMP - 3))
    return replace(read, at=NOW + at, **version if isinstance(version, dict) else {})


@for_each(
    {
        "first read": ([lease_read("1")], 0),
        "unchanged": ([lease_read("1"), lease_read("1", 1)], 0),
        "renewed twice": ([lease_read("1"), lease_read("2", 1), lease_read("3", 2)], 2),
        "read before the hold ended": ([lease_read("1", -1), lease_read("2", 1)], 0),
        "never existed": ([lease_read(ABSENT)], None),
        "and then created": ([lease_read(ABSENT), lease_read("1", 1)], 0),
        "forbidden": ([lease_read(DENIED)], None),
        "failing for 15 s": ([lease_read(FAILED), lease_read(FAILED, 15)], 0),
        "failing for longer": ([lease_read(FAILED), lease_read(FAILED, 16)], None),
        "failing after a read": ([lease_read("1"), lease_read(FAILED, 16)], 0),
        "failing after a read during the hold": ([lease_read("1", -1), lease_read(FAILED), lease_read("2", 1)], 0),
        "deleted": ([lease_read("1"), lease_read(ABSENT, 1)], 0),
        "and restored unchanged": ([lease_read("1"), lease_read(ABSENT, 1), lease_read("1", 2)], 0),
        "deleted during the hold, and recreated": ([lease_read("1", -1), lease_read(ABSENT), lease_read("2", 1)], 1),
    }
)
def test_renewals_of_the_kubelets_lease(case, expected):
    ctx = RETURNING.scoped(node_lease="node-1").context
    for read in case:
        ctx.now = read.at
        ctx.update(snapshot=replace(ctx.snapshot, at=read.at, node_lease=read))
        node_heartbeat.track_heartbeat(ctx)
        renewals = node_heartbeat.count_renewals_since(ctx, NOW)
    node_heartbeat.track_heartbeat(ctx)
    assert renewals == expected
    assert list_events(ctx).count("heartbeat-unavailable") <= 1


def test_lease_of_another_node_is_no_heartbeat():
    ctx = renewed(RETURNING, 0).scoped(node_lease="node-2").also_read(node_lease=lease_read(DENIED)).context
    assert node_heartbeat.count_renewals_since(ctx, NOW - 1) == 0
    ctx = renewed(RETURNING, 0).scoped(node_lease="node-2").also_read(node_lease=lease_read("2")).context
    node_heartbeat.track_heartbeat(ctx)
    assert ctx.state.hold.heartbeat == Heartbeat("node-1", "1", NOW, "1", 0)


INFO = THREE.nodes[0].info
TRACKED = HELD.scoped(node_lease="node-1").at(health=NodeHealth(INFO, INFO)).also_read(node_lease=lease_read("1"))
SEEN_BEFORE = {"heartbeat": Heartbeat("node-1", "0")}


@for_each(
    {
        "first read": (TRACKED, NOW - 3),
        "renewal": (TRACKED.hold_state(**SEEN_BEFORE), NOW),
        "unchanged": (TRACKED.hold_state(heartbeat=Heartbeat("node-1", "1")), None),
        "never renewed": (TRACKED.also_read(node_lease=seen(Lease("", "node-1", "", "1"))), None),
        "changed without a time": (
            TRACKED.also_read(node_lease=seen(Lease("", "", "", "1"))).hold_state(**SEEN_BEFORE),
            NOW,
        ),
        "node's clock is ahead": (TRACKED.also_read(node_lease=seen(Lease("", "", renewed_at=TIMESTAMP + 9))), NOW),
        "node is gone": (TRACKED.at(health=NodeHealth(INFO, INFO, gone=True)), None),
    }
)
def test_time_of_the_last_heartbeat(case, expected):
    assert case.apply(node_heartbeat.track_heartbeat).node.health.heartbeat_at == expected


@for_each(
    {
        "within an interval": (RETURNING.waited(Awaited.NODE_STEP, 14), True),
        "overdue": (RETURNING.waited(Awaited.NODE_STEP, 15), False),
        "second heartbeat": (renewed(AFTER_COMMAND, 1).waited(Awaited.NODE_STEP, 24), True),
        "NotReady": (RETURNING.node(ready=False), False),
    }
)
def test_wait_for_a_heartbeat_is_routine(case, expected):
    ctx = advance(case)
    node_steps.advance_node(ctx, has_leases=True)
    assert (ctx.run.is_wait_routine, list_events(ctx)) == (expected, ["awaiting-node"])


KARPENTER = "karpenter.sh/do-not-disrupt"


@for_each(
    {
        "nothing": ({}, {}),
        "run's id": ({RUN_ANNOTATION: RUN_ID}, {RUN_ANNOTATION: None}),
        "was absent": ({SAVED_AUTOSCALER_ANNOTATION: f'{{"{KARPENTER}": null}}', KARPENTER: "true"}, {KARPENTER: None}),
        "was set": ({SAVED_AUTOSCALER_ANNOTATION: f'{{"{KARPENTER}": "no"}}', KARPENTER: "true"}, {KARPENTER: "no"}),
        "changed since": ({SAVED_AUTOSCALER_ANNOTATION: f'{{"{KARPENTER}": null}}', KARPENTER: "false"}, {}),
        "not saved": ({SAVED_AUTOSCALER_ANNOTATION: "{}", KARPENTER: "true"}, {}),
        "saved as a number": ({SAVED_AUTOSCALER_ANNOTATION: f'{{"{KARPENTER}": 1}}', KARPENTER: "true"}, {}),
        "saved as a list": ({SAVED_AUTOSCALER_ANNOTATION: "[]", KARPENTER: "true"}, {}),
    }
)
def test_uncordon_restores_only_the_annotations_that_the_run_changed(case, expected):
    removal = {SAVED_AUTOSCALER_ANNOTATION: None} if SAVED_AUTOSCALER_ANNOTATION in case else {}
    assert node_annotations.build_uncordon_annotations(replace(THREE.nodes[0], annotations=case)) == expected | removal


def test_new_order_keeps_the_progress_of_a_node_that_stays_current():
    ctx = advance(NEXT.at(name="node-2").at(name="node-3").at(since=NOW - 5).unannounced)
    assert (ctx.node.step, ctx.node.since, "claim" in list_events(ctx)) == (NodeStep.ACQUIRE, NOW - 5, False)


def test_pods_are_listed_once_after_the_cordon():
    assert advance(UNLISTED).state.drain.pods_listed


def test_last_node_that_stays_cordoned_is_not_announced_as_held():
    assert list_events(advance(DRAINED.given(hold=LEAVE))) == ["drained"]


@for_each({"held": (renewed(RETURNING, 1), ["node"]), "never held": (UNHELD, [])})
def test_state_of_the_node_is_journaled_after_a_hold(case, expected):
    ctx = advance(case.cordoned_by("").at(health=NodeHealth(INFO, INFO)))
    assert list_events(ctx) == ["cordon-kept", *expected, "verified"]


def test_agents_are_not_awaited_twice_on_a_node_that_someone_else_uncordoned():
    case = renewed(AFTER_COMMAND, 2).node(unschedulable=False).at(baseline=Baseline())
    assert not advance(case).node.baseline.agents_deferred


def test_member_whose_volume_is_lost_with_its_node_can_be_discarded_while_that_lasts():
    case = with_claim(REJOINING, bind_to("node-9")).pending("zk-0")
    ctx = advance(case.track("zk-0", PodStep.UNSCHEDULABLE, successor=case.get_pod("zk-0").key))
    ctx.now += 1
    node_steps.advance_node(ctx, has_leases=True)
    assert [(gate.action.kind, gate.closed_since) for gate in ctx.run.gates] == [("discard-member", NOW)]
    ctx.update(snapshot=THREE.snapshot)
    node_steps.advance_node(ctx, has_leases=True)
    assert ctx.run.gates == ()


def test_reply_about_another_node_can_follow_the_last_node():
    case, node = UNCORDONING.run(current=2), THREE.nodes[1]
    assert case.apply(node_steps.on_cordon_reply, CordonNode(node, False), DONE).run.cordoned == ("node-1",)
    assert case.apply(node_steps.on_annotate_reply, AnnotateNode(node, {}), DONE).run.current == 2


def test_new_order_does_not_bring_back_a_node_that_another_run_has_finished():
    ctx = advance(LEADER_FIRST.at(NodeStep.SKIPPED, "node-4", finished_by="run-2"))
    assert [node.step for node in ctx.run.nodes if node.name == "node-4"] == [NodeStep.SKIPPED]


def test_gates_are_not_evaluated_for_a_node_that_cannot_be_read():
    assert advance(NEXT.track("zk-0").read("target_nodes", FAILED)).run.gates == ()


def test_hold_timeout_of_the_work_is_not_restarted_by_each_snapshot():
    case = HELD.given(until=Until.REPLACED, hold_timeout=9).at(work=NodeWork()).waited(Awaited.WORK, 9)
    assert summarize(advance((case, False))) == "block hold-timeout"
