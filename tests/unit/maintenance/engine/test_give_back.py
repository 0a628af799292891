"""Tests that a node is not announced as ready without quorum, and when it is given back."""

import pytest

from tests.tables import for_each, row
from tests.unit.maintenance.cases import (
    FAILED,
    NOW,
    THREE,
    after,
    bind_to,
    list_events,
    make_other_pod,
    summarize,
    with_paths,
)
from tests.unit.maintenance.engine.held_runs import OPTIONS
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, make_harness
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.interfaces import NoResponse
from zktui.core.kube.objects import PodSpec
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine import node_steps
from zktui.maintenance.engine.drain import give_back
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, Until
from zktui.maintenance.model.run import NodeStep, PodStep
from zktui.maintenance.state.run_state import QuorumObservation
from zktui.maintenance.state.waits import Awaited
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.snapshot.scope import UNSCHEDULED, CheckScope, SnapshotScope


def with_quorum(case, health, *, late=False):
    return case.observed_state(quorums={case.ensemble.key: QuorumObservation(health, 1, "", (NOW, NOW), late)})


DRAINED = THREE.own_cordon(NodeStep.DRAINED).given(hold=Hold(HoldKind.ASK))
MEMBER_PENDING = DRAINED.track("zk-0", PodStep.UNSCHEDULABLE)
NO_QUORUM = with_quorum(MEMBER_PENDING, QuorumHealth.NO_QUORUM)
OUTAGE = NO_QUORUM.waited(Awaited.GIVE_BACK_FOR_QUORUM, 30)
PAUSED = OUTAGE.run(status=RunStatus.PAUSED)
PENDING_DNS = make_other_pod("dns-2", node="", reason="Unschedulable", spec=PodSpec(node_affinity=bind_to("node-1")))
SUCCESSOR = THREE.get_pod("zk-0").key
EVICTED_DNS = (
    THREE.own_cordon(NodeStep.DRAIN)
    .add(PENDING_DNS, make_other_pod("dns-1"))
    .track("dns-1", PodStep.DELETED, deleted_at=NOW - 40)
    .drain_state(evicted_owners=frozenset({"uid-dns"}))
    .waited(Awaited.GIVE_BACK_FOR_POD, 30)
)
NAME_LOOKUP = "1 2 name"  # zk-1 looks up zk-2
DNS_DOWN = with_paths(EVICTED_DNS, NAME_LOOKUP, was_open=True)
GIVEN_BACK = "uncordon node-1"


@for_each(
    {
        "quorum lost for 30 s with a Pending member gives it back": (OUTAGE, GIVEN_BACK),
        "quorum lost for 29 s is no reason yet": (OUTAGE.waited(Awaited.GIVE_BACK_FOR_QUORUM, 29), "drained"),
        "mere timeouts are no reason": (with_quorum(OUTAGE, QuorumHealth.NO_QUORUM, late=True), "drained"),
        "unknown quorum is no reason": (with_quorum(OUTAGE, QuorumHealth.UNKNOWN), "drained"),
        "member scheduled elsewhere does not need the node": (OUTAGE.track("zk-0", PodStep.SCHEDULED), "drained"),
        "accepted outage is no reason": (OUTAGE.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True), "drained"),
        "outage accepted for any evicted member keeps the cordon": (
            OUTAGE.track("zk-2", PodStep.DELETED, outage_accepted=True),
            "drained",
        ),
        "accepted outage counts only after its eviction": (
            OUTAGE.track("zk-2", PodStep.GATE, outage_accepted=True),
            GIVEN_BACK,
        ),
        "unreadable node delays the uncordon": (OUTAGE.read("target_nodes", FAILED).read("nodes", FAILED), "drain"),
        "uncordon waits until the Lease announces it": (OUTAGE.unannounced, "drain"),
        "failed uncordon waits for its backoff": (OUTAGE.cordon_state(retry_at=NOW + 1), "drain"),
        "failed uncordon is retried after its backoff": (OUTAGE.cordon_state(retry_at=NOW), GIVEN_BACK),
        "someone else's cordon stays": (OUTAGE.at(cordoned_by_us=False), "drained"),
        "held node stays cordoned": (OUTAGE.at(NodeStep.HOLD), "hold"),
        "node that was once held stays cordoned": (OUTAGE.at(durations=((NodeStep.HOLD, 1.0),)), "drained"),
        "node whose work has begun stays cordoned": (OUTAGE.at(work=NodeWork()), "drained"),
        "node of a resumed drain stays cordoned": (OUTAGE.start_state(continued_node="node-1"), "drained"),
        "user's pause keeps the cordon": (PAUSED, "pause"),
        "run's own pause does not keep the cordon": (PAUSED.pause_state(cause=PauseReason("a", "b", "c")), GIVEN_BACK),
        "names that stop resolving while an evicted pod is Pending give it back": (DNS_DOWN, GIVEN_BACK),
        "names that never resolved are no reason": (with_paths(EVICTED_DNS, NAME_LOOKUP), "drain"),
        "Pending pod is no reason while names resolve": (with_paths(EVICTED_DNS), "drain"),
        "pod that fits nowhere is no reason": (
            DNS_DOWN.pod("dns-2", spec=PodSpec(node_affinity=bind_to("node-9"))),
            "drain",
        ),
        "pod being placed by preemption is no reason": (DNS_DOWN.pod("dns-2", nominated_node="node-2"), "drain"),
        "scheduler is trusted that no other node fits": (DNS_DOWN.pod("dns-2", spec=PodSpec()), GIVEN_BACK),
        "Pending pod that replaces no evicted one is no reason": (
            DNS_DOWN.drain_state(evicted_owners=frozenset()),
            "drain",
        ),
        "member's FailedCreate while an evicted pod is Pending gives it back": (
            EVICTED_DNS.track("zk-0", PodStep.DELETED, cause="FailedCreate: x"),
            GIVEN_BACK,
        ),
        "member's FailedMount is no reason": (
            EVICTED_DNS.track("zk-0", PodStep.SCHEDULED, successor=SUCCESSOR, cause="FailedMount: x"),
            "drain",
        ),
        "member's FailedCreatePodSandBox is no reason": (
            EVICTED_DNS.track("zk-0", PodStep.SCHEDULED, successor=SUCCESSOR, cause="FailedCreatePodSandBox: x"),
            "drain",
        ),
        "someone else's uncordon completes the give-back": (
            OUTAGE.drain_state(give_back_reason="a").at(cordoned_by_us=False),
            "block node-given-back",
        ),
    }
)
def test_node_is_given_back_only_while_nobody_can_be_working_on_it(case, expected):
    assert summarize(case.apply(give_back.advance_give_back, has_leases=True)) == expected


def test_nothing_is_sent_without_the_lease_and_the_users_pause_goes_on():
    ctx = OUTAGE.apply(give_back.advance_give_back, has_leases=False)
    assert (summarize(ctx), list_events(ctx), ctx.node.durations) == ("drain", [], ((NodeStep.DRAINED, 0),))
    assert DNS_DOWN.apply(give_back.advance_give_back, has_leases=False).node.durations == ()
    assert not give_back.advance_give_back(PAUSED.context, has_leases=True)


def test_30_seconds_start_over_when_quorum_is_lost_again():
    ctx = with_quorum(OUTAGE, QuorumHealth.QUORUM).apply(give_back.advance_give_back, has_leases=True)
    ctx.update(observed=NO_QUORUM.context.state.observed)
    lost_at = NOW + 5
    for ctx.now in (lost_at, lost_at + 29):
        assert not give_back.advance_give_back(ctx, has_leases=True)
    ctx.now = lost_at + 30
    assert give_back.advance_give_back(ctx, has_leases=True)


@for_each(
    {
        "evicted member adds no read": row(MEMBER_PENDING.track("zk-0", PodStep.DELETED, deleted_at=NOW)),
        "held node adds no read": row(DNS_DOWN.at(NodeStep.HOLD)),
        "evicted pod that is no member adds a name lookup every 10 s": row(EVICTED_DNS, names_since=NOW - 10),
        "failed lookup adds the nodes and the unscheduled pods": row(
            DNS_DOWN, names_since=NOW - 10, all_nodes=True, pods_on={UNSCHEDULED}
        ),
    },
    names_since=None,
    all_nodes=False,
    pods_on=(),
)
def test_unscheduled_pods_are_read_only_once_the_members_lack_something(case, names_since, all_nodes, pods_on):
    scope = give_back.widen_scope(case.context, SnapshotScope(()))
    assert scope == SnapshotScope(
        (), names_since=names_since, all_nodes=all_nodes, checks=CheckScope(frozenset(pods_on))
    )


def test_claims_of_a_pending_pod_that_the_members_may_lack_are_read():
    case = DNS_DOWN.pod("dns-2", spec=PodSpec(claims=("a",)))
    assert give_back.widen_scope(case.context, SnapshotScope(())).checks.claims == {"default"}


@for_each(
    {
        "ordinary pod's Pending replacement gives it back": row(evicted="dns-1", given_back=True),
        "member's Pending replacement is no reason": row(evicted="zk-0", given_back=False),
        "pod without an owner has no replacement": row(evicted="bare", given_back=False),
    }
)
def test_node_when_names_stop_resolving_after_an_eviction(evicted, given_back):
    case = EVICTED_DNS.drain_state(evicted_owners=frozenset()).add(make_other_pod("bare", owner=None)).track(evicted)
    ctx = case.apply(node_steps.advance_node, has_leases=True)
    assert summarize(ctx) == f"evict {evicted}"
    later = after(ctx, DNS_DOWN.pod("dns-2", owner=case.get_pod(evicted).owner)).state(pending_effect=None)
    assert (summarize(later.apply(give_back.advance_give_back, has_leases=True)) == GIVEN_BACK) is given_back


@for_each(
    {
        "quorum starts the hold": (with_quorum(MEMBER_PENDING, QuorumHealth.QUORUM), "hold"),
        "lost quorum delays the hold": (NO_QUORUM, "drained"),
        "unknown quorum delays the hold": (with_quorum(MEMBER_PENDING, QuorumHealth.UNKNOWN), "drained"),
        "node to be left cordoned needs quorum": (NO_QUORUM.given(hold=Hold(HoldKind.LEAVE)), "drained"),
        "accepted outage needs no quorum": (
            NO_QUORUM.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True),
            "hold",
        ),
        "outage accepted on an earlier node needs no quorum": (
            NO_QUORUM.track("zk-2", PodStep.UNSCHEDULABLE, on="node-3", outage_accepted=True).second,
            "hold",
        ),
        "--hold 0 uncordons without quorum": (NO_QUORUM.given(hold=NO_HOLD), GIVEN_BACK),
        "--until needs quorum even with --hold 0": (NO_QUORUM.given(hold=NO_HOLD, until=Until.REBOOTED), "drained"),
        "--hold 0 only removes the annotations of an uncordoned node": (
            NO_QUORUM.given(hold=NO_HOLD).node(unschedulable=False),
            "annotate node-1",
        ),
        "replaced node needs no quorum": (NO_QUORUM.node(uid="new", unschedulable=False), "hold"),
        "quorum lost for --timeout blocks the run": (
            NO_QUORUM.given(timeout=9).at(note="a").waited(Awaited.QUORUM, 9),
            "block timeout",
        ),
        "someone's uncordon before the hold pauses the run": (
            with_quorum(MEMBER_PENDING, QuorumHealth.QUORUM).node(unschedulable=False),
            "pause foreign-uncordon",
        ),
    }
)
def test_node_is_ready_only_with_quorum(case, expected):
    ctx = case.apply(node_steps.advance_node, has_leases=True)
    assert summarize(ctx) == expected and ("hold" in list_events(ctx)) is (expected == "hold")


RESUMED = NO_QUORUM.start_state(continued_node="node-1")


@for_each(
    {
        "node that the run will give back needs no hint": row(NO_QUORUM, suggests=False),
        "node of a resumed drain, which is not given back, gets the hint": row(RESUMED, suggests=True),
        "node that no member waits for needs no hint": row(RESUMED.track("zk-0", PodStep.REJOINED), suggests=False),
    }
)
def test_wait_for_quorum_suggests_an_uncordon_only_if_that_is_the_way_out(case, suggests):
    ctx = case.waited(Awaited.QUORUM, 9999).apply(node_steps.advance_node, has_leases=True)
    assert ("kubectl" in ctx.run.message, summarize(ctx)) == (suggests, "drained")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("loses_reply", [False, True], ids=["uncordon is answered", "reply to the uncordon is lost"])
async def test_run_that_lost_quorum_gives_the_node_back_and_a_resume_starts_it_over(tmp_path, loses_reply):
    harness = make_harness(tmp_path, spare_nodes=0, ordered=False)
    world = harness.world
    harness.service._members = FakeQuorumBoundMemberClient(world, harness.clock)
    node = next(pod.node for pod in world.list_members() if pod.uid != world.leader)
    other = next(pod for pod in world.list_members() if pod.node != node and pod.uid != world.leader)
    harness.cluster.on_evict = lambda pod: world.crash(other, 150) if "zk" in pod.name else None
    engine = await start_run(harness, (node,), OPTIONS)
    await harness.clock.advance_until(lambda: not world.has_quorum())
    lost_at, cordon = harness.clock.now(), world.cordon
    if loses_reply:
        world.cordon = lambda *args: (cordon(*args), NoResponse("timed out", 0.0))[1]
    run = await wait_for_run_end(harness)
    assert (run.reason_code, get_exit_code(run), run.outcome.remaining) == ("node-given-back", 3, (node,))
    assert run.cordoned == ()
    assert 30 <= harness.clock.now() - lost_at < 70 and not world.nodes[node].unschedulable
    assert not any("ready for maintenance" in event.text for event in engine.journal.events)

    harness.cluster.on_evict, world.cordon = lambda _: None, cordon
    await harness.run_until_complete(harness.clock.sleep(200))
    stopped = await harness.run_until_complete(harness.service.find_stopped(run.id))
    engine = await harness.run_until_complete(harness.service.resume(stopped))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert harness.cluster.calls.count(f"cordon {node}") == 2
    assert any("ready for maintenance" in event.text for event in engine.journal.events)
