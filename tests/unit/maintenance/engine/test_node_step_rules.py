"""When a node is cordoned and drained, as tables."""

from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FAILED,
    NOW,
    RUN_ID,
    STALE,
    THREE,
    UNREAD,
    after,
    list_announcements,
    list_events,
    make_other_pod,
    seen,
    summarize,
)
from tests.unit.maintenance.engine.drain_cases import BARE, COMMAND, advance
from zktui.core.interfaces import NoResponse, Rejection, Success
from zktui.core.kube.objects import OwnerReference
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import ServerMode, VoterView
from zktui.maintenance.engine import node_steps, state_machine
from zktui.maintenance.engine.lifecycle import pause
from zktui.maintenance.engine.nodes import cordon_owner
from zktui.maintenance.model.node_checks import Baseline
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.run import (
    NodeStep,
    PodStep,
)
from zktui.maintenance.state.effects import AnnotateNode, CordonNode, ReadSnapshot, TimerInput
from zktui.maintenance.state.run_state import QuorumObservation, StepContext
from zktui.maintenance.state.waits import Awaited
from zktui.safety.model.workload import Workload

NEXT = THREE.at(NodeStep.ACQUIRE)
FOREIGN_CORDON = NEXT.cordoned_by("")
WAITS = NodeStep.ACQUIRE  # the node stays at this step, and nothing is sent
UNREADABLE = NEXT.read("target_nodes", FAILED)
CONTROL_PLANE = {"node-role.kubernetes.io/control-plane": ""}
WEB = Workload("default", "ReplicaSet", "web", True)


def advance_again(ctx, case):
    return advance(after(ctx, case))


@for_each(
    {
        "healthy ensemble": (THREE, "cordon node-1"),
        "node without a member needs no open gates": (NEXT.pod("zk-0", node="node-4").down("zk-2"), "cordon node-1"),
        "closed gate": (NEXT.down("zk-2"), WAITS),
        "without the Lease": row(NEXT, has_lease=False, expected=WAITS),
        "not yet announced in the Lease": (NEXT.unannounced, WAITS),
        "retry not due": (NEXT.cordon_state(retry_at=NOW + 1), WAITS),
        "retry due": (NEXT.cordon_state(retry_at=NOW), "cordon node-1"),
        "previous node's retry delay does not apply": (THREE.cordon_state(retry_at=NOW + 1), "cordon node-1"),
        "node not read yet": (NEXT.read("target_nodes", UNREAD), WAITS),
        "snapshot of unknown scope": (NEXT.change(scope=None), WAITS),
        "drain filters not read": (NEXT.scoped(for_drain_filters=False), WAITS),
        "node unreadable": (UNREADABLE, WAITS),
        "node unreadable for exactly --timeout": (UNREADABLE.given(timeout=9).waited(Awaited.NODE_READ, 9), WAITS),
        "node unreadable past --timeout": (UNREADABLE.given(timeout=9).waited(Awaited.NODE_READ, 10), "fail timeout"),
        "node unreadable without a --timeout": (UNREADABLE.waited(Awaited.NODE_READ, 10), WAITS),
        "pods unreadable": (NEXT.read("pods_by_node", FAILED), WAITS),
        "pods unreadable past --timeout": (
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
        "deleted node": (NEXT.remove("node-1"), "skipped"),
        "replaced node": (NEXT.node(uid="new"), "skipped"),
        "deleted node's evicted member is awaited": (
            NEXT.remove("node-1").track("zk-0", PodStep.DELETED).track("zk-2"),
            "rejoin",
        ),
        "deleted node's unevicted member is not awaited": (NEXT.remove("node-1").track("zk-0"), "skipped"),
        "deleted node's ordinary pod is not awaited": (
            NEXT.remove("node-1").add(BARE).track("bare", PodStep.DELETED),
            "skipped",
        ),
        "NotReady for under three minutes": (
            NEXT.remove("zk-0").node(ready=False).waited(Awaited.NODE_READY, 179),
            WAITS,
        ),
        "NotReady for three minutes": (NEXT.node(ready=None).waited(Awaited.NODE_READY, 180), "fail node-not-ready"),
        "NotReady for --timeout": (
            NEXT.node(ready=False).given(timeout=9).waited(Awaited.NODE_READY, 9),
            "fail node-not-ready",
        ),
        "node under a foreign cordon is drained as it is": (FOREIGN_CORDON, "drain"),
        "--exec waits for a foreign cordon to be lifted": (FOREIGN_CORDON.given(exec=COMMAND), WAITS),
        "--exec accepts the run's own cordon": (NEXT.cordoned_by(RUN_ID).given(exec=COMMAND), "drain"),
        "foreign cordon holds up --exec for --hold-timeout": (
            FOREIGN_CORDON.given(exec=COMMAND, hold_timeout=9).waited(Awaited.FOREIGN_UNCORDON, 9),
            "block timeout",
        ),
        "foreign cordon holds up --exec for --timeout": (
            FOREIGN_CORDON.given(exec=COMMAND, timeout=9).waited(Awaited.FOREIGN_UNCORDON, 9),
            "block timeout",
        ),
        "foreign cordon holds up --exec without limit at --hold-timeout 0": (
            FOREIGN_CORDON.given(exec=COMMAND, hold_timeout=0).waited(Awaited.FOREIGN_UNCORDON, 9),
            WAITS,
        ),
        "--exec on a control plane node waits while another is NotReady": (
            NEXT.given(exec=COMMAND).node(labels=CONTROL_PLANE).node("node-3", labels=CONTROL_PLANE, ready=False),
            WAITS,
        ),
        "previous node not recovered": (
            NEXT.given(exec=COMMAND)
            .at(NodeStep.VERIFIED, "node-4", baseline=Baseline(workloads=(replace(WEB, ready=1),)))
            .second,
            WAITS,
        ),
        "more elections than planned": (NEXT.drain_state(elections=99), "pause elections"),
        "extra elections accepted in advance": (
            NEXT.drain_state(elections=99).given(acknowledged=frozenset({"elections"})),
            "cordon node-1",
        ),
        "wait for a foreign cordon does not time out on an unreadable node": (
            FOREIGN_CORDON.given(exec=COMMAND).read("target_nodes", FAILED).waited(Awaited.FOREIGN_UNCORDON, 1800),
            WAITS,
        ),
    },
    has_lease=True,
)
def test_cordon(case, has_lease, expected):
    assert summarize(advance(case, has_lease)) == expected


@for_each(
    {
        "NotReady node": row(NEXT.node(ready=False), events=["awaiting-node"]),
        "foreign cordon with --exec": row(
            FOREIGN_CORDON.track("zk-0").given(exec=COMMAND), events=["already-cordoned"]
        ),
        "unreadable node": row(UNREADABLE, events=[]),
    }
)
def test_wait_before_the_cordon_is_journaled_at_most_once_and_times_out(case, events):
    ctx = case.given(timeout=9).context
    for ctx.now in (NOW, NOW + 5, NOW + 10):
        assert summarize(ctx) == "claim"
        node_steps.advance_node(ctx, has_leases=True)
    assert list_events(ctx)[:-1] == events
    assert summarize(ctx).startswith(("fail", "block"))


@for_each(
    {
        "node is NotReady again": row(NEXT.node(ready=False), wait=Awaited.NODE_READY),
        "node has a foreign cordon again": row(FOREIGN_CORDON, wait=Awaited.FOREIGN_UNCORDON),
        "node is unreadable again": row(UNREADABLE, wait=Awaited.NODE_READ),
    }
)
def test_timeout_before_the_cordon_starts_over_after_a_recovery(case, wait):
    recovered = advance(NEXT.given(exec=COMMAND, timeout=9).waited(wait, 10).unannounced)
    assert summarize(advance_again(recovered, case)) == "claim"


def test_run_pauses_once_for_the_same_excess_of_elections():
    ctx = advance(NEXT.drain_state(elections=99))
    assert (summarize(ctx), list_announcements(ctx)) == ("pause elections", [])
    pause.resume_run(ctx, "Resumed")
    assert summarize(advance_again(ctx, NEXT)) == "cordon node-1"


def test_gates_that_allowed_the_cordon_do_not_carry_over_to_the_drain():
    ctx = advance(FOREIGN_CORDON.add(make_other_pod("proxy-1", mirror=True)))
    assert [(pod.step, pod.gates) for pod in ctx.node.pods] == [(PodStep.IGNORED, ()), (PodStep.PENDING, ())]


def test_pod_that_arrived_just_before_a_foreign_cordon_is_evicted():
    ctx = advance(FOREIGN_CORDON.drain_state(pods_listed=True))
    assert summarize(advance_again(ctx, FOREIGN_CORDON.add(make_other_pod("web-1")))) == "evict web-1"


def test_gates_are_not_evaluated_for_a_node_that_cannot_be_read():
    assert advance(NEXT.track("zk-0").read("target_nodes", FAILED)).run.gates == ()


LEADER_FIRST = THREE.at(name="node-3").report("zk-0", ServerMode.LEADER).report("zk-1", ServerMode.FOLLOWER)
VIEWS = {"uid-zk-0": VoterView(THREE.config.servers), "uid-zk-2": VoterView(THREE.config.servers)}
BLOCKING_LEADER = THREE.change(config=replace(THREE.config, voter_views=VIEWS))


@for_each(
    {
        "leader goes last": row(LEADER_FIRST, to="node-3"),
        "leader goes last although a pod was ignored": row(
            LEADER_FIRST.add(BARE).track("zk-0").track("bare", PodStep.IGNORED), to="node-3"
        ),
        "leader that blocks the other evictions goes first": row(BLOCKING_LEADER.at(name="node-2"), to="node-2"),
    }
)
def test_current_node_gives_way(case, to):
    ctx = advance(case.at(NodeStep.ACQUIRE))
    assert [node.name for node in ctx.run.nodes] == [to, "node-1"]
    assert [(node.step, node.pods) for node in ctx.run.nodes] == [(NodeStep.PENDING, ())] * 2
    assert "reordered" in list_events(ctx)


@for_each(
    {
        "without the run's cordon": (LEADER_FIRST, ()),
        "with the run's cordon": (LEADER_FIRST.at(cordoned_by_us=True), ("node-1",)),
        "after its work has begun": (LEADER_FIRST.at(cordoned_by_us=True, work=NodeWork()), ()),
    }
)
def test_node_that_gives_way_is_uncordoned_until_its_turn(case, expected):
    ctx = advance(case.at(NodeStep.ACQUIRE))
    assert (ctx.node.name, ctx.state.requests.extra_uncordons) == ("node-3", expected)


@for_each(
    {
        "leader's report is stale": row(LEADER_FIRST.report("zk-0", at=NOW - 3), later=["node-3"], outcome="claim"),
        "drain of the leader's node has begun": row(
            LEADER_FIRST.add(BARE).track("zk-0").track("bare", PodStep.DELETED),
            later=["node-3"],
            outcome="pause pod-not-evictable",
        ),
        "leader goes last among later nodes": row(NEXT.at(name="node-2").at(name="node-3"), later=["node-3", "node-2"]),
        "node without members does not move up": row(NEXT.at(name="node-4"), later=["node-4"]),
    },
    outcome="cordon node-1",
)
def test_current_node_keeps_its_place(case, later, outcome):
    ctx = advance(case.at(NodeStep.ACQUIRE))
    assert [node.name for node in ctx.run.nodes] == ["node-1", *later]
    assert summarize(ctx) == outcome and "reordered" not in list_events(ctx)


def test_new_order_keeps_the_progress_of_a_node_that_stays_current():
    ctx = advance(NEXT.at(name="node-2").at(name="node-3").at(since=NOW - 5).unannounced)
    assert (ctx.node.step, ctx.node.since, "claim" in list_events(ctx)) == (NodeStep.ACQUIRE, NOW - 5, False)


def test_new_order_does_not_bring_back_a_node_that_another_run_has_finished():
    ctx = advance(LEADER_FIRST.at(NodeStep.SKIPPED, "node-4", finished_by="run-2"))
    assert [node.step for node in ctx.run.nodes if node.name == "node-4"] == [NodeStep.SKIPPED]


UNCONFIRMED = THREE.at(NodeStep.CORDON, cordoned_by_us=True).cordon_state(unconfirmed={"node-1"})


@for_each(
    {
        "cordon took effect": row(UNCONFIRMED.cordoned_by(RUN_ID), outcome="drain", events=["own-cordon-confirmed"]),
        "foreign cordon is not claimed": row(
            UNCONFIRMED.cordoned_by(""),
            outcome="drain",
            own_cordons=[],
            events=["foreign-cordon-confirmed", "already-cordoned"],
        ),
        "cordon whose manager is forgotten is neither claimed nor called foreign": row(
            UNCONFIRMED.cordoned_by(RUN_ID).node(cordon_managers=("ancient-changes",)),
            outcome="drain",
            own_cordons=[],
            events=["cordon-owner-unknown"],
        ),
        "schedulable node returns to the gates": row(UNCONFIRMED, outcome="claim"),
        "unreadable node stays in doubt": row(UNCONFIRMED.read("target_nodes", FAILED), outcome="cordon"),
        "deleted node": row(UNCONFIRMED.remove("node-1"), outcome="skipped", own_cordons=[], events=["node-gone"]),
        "nothing is decided without the Lease": row(UNCONFIRMED.cordoned_by(RUN_ID), has_lease=False, outcome="cordon"),
    },
    has_lease=True,
    own_cordons=["node-1"],
    events=[],
)
def test_cordon_without_a_reply_is_resolved_by_reading(case, has_lease, outcome, own_cordons, events):
    ctx = advance(case, has_lease)
    assert (summarize(ctx), list(ctx.run.cordoned), list_events(ctx)) == (outcome, own_cordons, events)


# A run of node-1 and node-2, whose user has asked for one more node to be uncordoned.
CORDONING = THREE.at(NodeStep.CORDON).at(name="node-2").request_state(extra_uncordons=("node-2",))
UNCORDONING = CORDONING.own_cordon(NodeStep.UNCORDON).at(name="node-2", cordoned_by_us=True)
DONE, LOST, CONFLICT = Success(None, NOW), NoResponse("timed out", NOW), Rejection(409, "", "modified", NOW)
FORBIDDEN, SERVER_ERROR = Rejection(403, "", "", NOW), Rejection(500, "", "", NOW)
NODE_1, NODE_2 = THREE.nodes[:2]


def is_in_doubt(ctx, node):
    """Return whether a read that shows a cordon on the node makes the run journal whose it is."""
    later = StepContext(ctx.state, ctx.now)
    cordon_owner.resolve_unconfirmed_cordon(later, replace(node, unschedulable=True))
    return list_events(later) == ["foreign-cordon-confirmed"]


def reads_requested_node(ctx):
    """Return whether the next read includes the node that the user asked to uncordon."""
    _, effects = state_machine.step(ctx.state, TimerInput(), ctx.now)
    return any(isinstance(effect, ReadSnapshot) and "node-2" in effect.scope.nodes for effect in effects)


@for_each(
    {
        "success starts the drain": row(reply=DONE, outcome="drain", is_own=True),
        "conflict returns to the gates": row(reply=CONFLICT, outcome="claim"),
        "cordon without a reply counts as the run's own": row(reply=LOST, is_own=True, in_doubt=True),
        "cordon with a server error counts as the run's own": row(reply=SERVER_ERROR, is_own=True, in_doubt=True),
        "missing permission fails the run": row(reply=FORBIDDEN, outcome="fail cordon-rejected"),
        "fourth conflict is retried": row(reply=CONFLICT, attempt=4, outcome="claim"),
        "fifth conflict fails the run": row(reply=CONFLICT, attempt=5, outcome="fail cordon-failed"),
    },
    node=NODE_1,
    attempt=1,
    outcome="cordon",
    is_own=False,
    in_doubt=False,
)
def test_reply_to_a_cordon(node, reply, attempt, outcome, is_own, in_doubt):
    ctx = CORDONING.cordon_state(attempts=attempt - 1).apply(node_steps.on_cordon_reply, CordonNode(node, True), reply)
    assert (summarize(ctx), is_in_doubt(ctx, node)) == (outcome, in_doubt)
    assert ctx.run.cordoned == ((node.name,) if is_own else ())
    assert not ctx.node.uncordoned
    assert reads_requested_node(ctx) or outcome.startswith("fail")


@for_each(
    {
        "success completes the node": row(reply=DONE, outcome="verified", own_cordons=["node-2"]),
        "conflict keeps the cordon on record": row(reply=CONFLICT),
        "lost reply keeps the cordon on record": row(reply=LOST),
        "success on another node ends the user's request": row(
            node=NODE_2, reply=DONE, own_cordons=["node-1"], still_requested=False
        ),
        "conflict on another node is retried": row(node=NODE_2, reply=CONFLICT),
        "conflict ends the confirmation for a foreign cordon": row(
            node=NODE_2, reply=CONFLICT, confirmed=frozenset({"node-2"}), still_requested=False
        ),
    },
    node=NODE_1,
    outcome="uncordon",
    own_cordons=["node-1", "node-2"],
    confirmed=frozenset(),
    still_requested=True,
)
def test_reply_to_an_uncordon(node, reply, outcome, own_cordons, confirmed, still_requested):
    case = UNCORDONING.request_state(confirmed_uncordons=confirmed)
    ctx = case.apply(node_steps.on_cordon_reply, CordonNode(node, False), reply)
    assert (summarize(ctx), list(ctx.run.cordoned)) == (outcome, own_cordons)
    assert ctx.run.nodes[0].uncordoned is (outcome == "verified")
    assert reads_requested_node(ctx) is still_requested
    assert not is_in_doubt(ctx, node)


def test_pod_that_arrived_just_before_the_cordon_is_evicted():
    ctx = CORDONING.drain_state(pods_listed=True).apply(node_steps.on_cordon_reply, CordonNode(NODE_1, True), DONE)
    assert summarize(advance_again(ctx, THREE.cordoned_by(RUN_ID).add(make_other_pod("web-1")))) == "evict web-1"


@for_each(
    {
        "current node is complete": row(node=NODE_1, outcome="verified", own_cordons=["node-2"]),
        "another node's reply changes nothing": row(node=NODE_2, outcome="uncordon", own_cordons=["node-1", "node-2"]),
    }
)
def test_reply_to_the_removal_of_annotations(node, outcome, own_cordons):
    ctx = UNCORDONING.apply(node_steps.on_annotate_reply, AnnotateNode(node, {}), DONE)
    assert (summarize(ctx), list(ctx.run.cordoned)) == (outcome, own_cordons)


def test_reply_about_another_node_can_follow_the_last_node():
    case, node = UNCORDONING.run(current=2), THREE.nodes[1]
    assert case.apply(node_steps.on_cordon_reply, CordonNode(node, False), DONE).run.cordoned == ("node-1",)
    assert case.apply(node_steps.on_annotate_reply, AnnotateNode(node, {}), DONE).run.current == 2


DRAINING = THREE.own_cordon(NodeStep.DRAIN).track("zk-0")
UNLISTED = DRAINING.add(make_other_pod("web-1")).drain_state(pods_listed=False)
MOVED = DRAINING.track("zk-0", PodStep.REJOINED)


@for_each(
    {
        "pod awaits its eviction": (DRAINING, ["evict uid-zk-0"]),
        "no pod is left to evict": (MOVED, []),
        "drain has not begun": (DRAINING.at(NodeStep.ACQUIRE), []),
        "change in flight": (DRAINING.state(pending_effect=CordonNode(NODE_1, True)), []),
    }
)
def test_first_eviction_is_announced_in_the_lease_after_the_cordon(case, expected):
    assert list_announcements(case.apply(node_steps.announce_first_eviction)) == expected


@for_each(
    {
        "healthy ensemble": (DRAINING, "evict zk-0"),
        "without the Lease": row(DRAINING, has_lease=False, expected="drain"),
        "node not read yet": (DRAINING.read("target_nodes", UNREAD), "drain"),
        "unreadable node does not count as drained": (MOVED.read("target_nodes", FAILED), "drain"),
        "node unreadable past --timeout": (
            MOVED.read("target_nodes", FAILED).given(timeout=9).waited(Awaited.NODE_READ, 10),
            "fail timeout",
        ),
        "stale read of the node": (DRAINING.read("target_nodes", STALE).track("zk-2", PodStep.SKIPPED), "drain"),
        "reads of the node stale past --timeout": (
            DRAINING.read("target_nodes", STALE).given(timeout=9).waited(Awaited.NODE_READ, 10),
            "fail timeout",
        ),
        "stale read suffices with nothing to evict": (MOVED.read("target_nodes", STALE), "uncordon node-1"),
        "uncordoned by someone else": (DRAINING.node(unschedulable=False), "pause foreign-uncordon"),
        "deleted node needs no list of pods": (
            DRAINING.remove("node-1").drain_state(pods_listed=False).scoped(for_drain_filters=False),
            "verified",
        ),
        "deleted node's terminating member is awaited": (
            DRAINING.remove("node-1").track("zk-0", PodStep.TERMINATING),
            "drain",
        ),
        "replaced node is not drained": (DRAINING.node(uid="new", unschedulable=False), "verified"),
        "pods are listed again after the cordon": (UNLISTED, "evict web-1"),
        "pods listed since the cordon are not listed again": (UNLISTED.drain_state(pods_listed=True), "evict zk-0"),
        "listing waits for the drain filters' reads": (UNLISTED.scoped(for_drain_filters=False), "drain"),
        "nothing is evicted while the pods cannot be listed": (UNLISTED.read("pods_by_node", FAILED), "drain"),
        "nothing is evicted until the workloads' ready replicas are counted": (
            DRAINING.given(exec=COMMAND)
            .at(baseline=Baseline(workloads=(WEB,)))
            .also_read(replica_counts={WEB.key: replace(seen(None), reason="timed out")}),
            "drain",
        ),
        "--exec starts as soon as the node is drained": (
            MOVED.pod("zk-0", node="node-4")
            .given(exec=COMMAND)
            .observed_state(quorums={THREE.ensemble.key: QuorumObservation(QuorumHealth.QUORUM, 3, "", (NOW, NOW))}),
            "exec node-1",
        ),
    },
    has_lease=True,
)
def test_drain(case, has_lease, expected):
    assert summarize(advance(case, has_lease)) == expected


def test_pods_are_listed_once_after_the_cordon():
    ctx = advance_again(advance(UNLISTED.unannounced), UNLISTED.add(make_other_pod("late-1")))
    assert [pod.key.name for pod in ctx.node.pods] == ["web-1", "zk-0"]
