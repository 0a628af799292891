"""Tests that a node is not announced as ready without quorum, and when it is given back."""

import pytest

from tests.tables import for_each
from tests.unit.maintenance.cases import FAILED, NOW, THREE, bind_to, list_events, make_other_pod, summarize, with_paths
from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.engine.test_uncordon import OPTIONS, FakeQuorumBoundMemberClient
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.interfaces import NoResponse
from zktui.core.kube.objects import PodSpec
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine import give_back, node_steps
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.options import NO_HOLD, Hold, HoldKind, Until
from zktui.maintenance.model.run import NodeStep, PodStep, RunStatus
from zktui.maintenance.snapshot.scope import CheckScope, SnapshotScope
from zktui.maintenance.state.run_state import PauseReason, QuorumObservation
from zktui.maintenance.state.waits import Awaited


def with_health(case, health=QuorumHealth.NO_QUORUM, *, late=False):
    return case.observed_state(quorums={case.ensemble.key: QuorumObservation(health, 1, "", (NOW, NOW), late)})


DRAINED = THREE.own_cordon(NodeStep.DRAINED).given(hold=Hold(HoldKind.ASK))
WAITING = DRAINED.track("zk-0", PodStep.UNSCHEDULABLE)
LOST = with_health(WAITING).waited(Awaited.GIVE_BACK_FOR_QUORUM, 30)
PENDING_DNS = make_other_pod("dns-2", node="", reason="Unschedulable", spec=PodSpec(node_affinity=bind_to("node-1")))
EVICTED_DNS = (
    THREE.own_cordon(NodeStep.DRAIN)
    .add(PENDING_DNS, make_other_pod("dns-1"))
    .track("dns-1", PodStep.DELETED, deleted_at=NOW - 40)
    .drain_state(evicted_owners=frozenset({"uid-dns"}))
    .waited(Awaited.GIVE_BACK_FOR_POD, 30)
)
NO_NAMES = with_paths(EVICTED_DNS, "1 2 name", was_open=True)
GIVEN_BACK = "uncordon node-1"


@for_each(
    {
        "quorum is lost": (LOST, GIVEN_BACK),
        "not for long enough": (LOST.waited(Awaited.GIVE_BACK_FOR_QUORUM, 29), "drained"),
        "only by timeouts": (with_health(LOST, late=True), "drained"),
        "only unknown": (with_health(LOST, QuorumHealth.UNKNOWN), "drained"),
        "the member is on another node": (LOST.track("zk-0", PodStep.SCHEDULED), "drained"),
        "the outage was accepted": (LOST.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True), "drained"),
        "for another member": (LOST.track("zk-2", PodStep.DELETED, outage_accepted=True), "drained"),
        "an outage is only ahead": (LOST.track("zk-2", PodStep.GATE, outage_accepted=True), GIVEN_BACK),
        "the node cannot be read": (LOST.read("target_nodes", FAILED).read("nodes", FAILED), "drain"),
        "the Lease cannot announce it": (LOST.unannounced, "drain"),
        "a retry is not due": (LOST.cordon_state(retry_at=NOW + 1), "drain"),
        "it is": (LOST.cordon_state(retry_at=NOW), GIVEN_BACK),
        "the cordon is someone else's": (LOST.at(cordoned_by_us=False), "drained"),
        "the node is held": (LOST.at(NodeStep.HOLD), "hold"),
        "it was held before": (LOST.at(durations=((NodeStep.HOLD, 1.0),)), "drained"),
        "its command has started": (LOST.at(work=NodeWork()), "drained"),
        "a resume has continued the drain": (LOST.start_state(continued_node="node-1"), "drained"),
        "the user has paused": (LOST.run(status=RunStatus.PAUSED), "pause"),
        "the run has": (LOST.run(status=RunStatus.PAUSED).pause_state(cause=PauseReason("a", "b", "c")), GIVEN_BACK),
        "names have stopped resolving": (NO_NAMES, GIVEN_BACK),
        "they never did": (with_paths(EVICTED_DNS, "1 2 name"), "drain"),
        "they still do": (with_paths(EVICTED_DNS), "drain"),
        "the pod fits nowhere": (NO_NAMES.pod("dns-2", spec=PodSpec(node_affinity=bind_to("node-9"))), "drain"),
        "it is being placed by preemption": (NO_NAMES.pod("dns-2", nominated_node="node-2"), "drain"),
        "only the scheduler knows why it fits nowhere else": (NO_NAMES.pod("dns-2", spec=PodSpec()), GIVEN_BACK),
        "it was not evicted": (NO_NAMES.drain_state(evicted_owners=frozenset()), "drain"),
        "the member's pod is refused": (
            EVICTED_DNS.track("zk-0", PodStep.DELETED, cause="FailedCreate: x"),
            GIVEN_BACK,
        ),
        "the member is slow": (EVICTED_DNS.track("zk-0", PodStep.SCHEDULED, cause="FailedMount: x"), "drain"),
        "someone else has uncordoned it since": (
            LOST.drain_state(give_back_reason="a").at(cordoned_by_us=False),
            "block node-given-back",
        ),
    }
)
def test_node_is_given_back_only_while_nobody_can_be_working_on_it(case, expected):
    assert summarize(case.apply(give_back.advance_give_back, has_leases=True)) == expected


def test_nothing_is_sent_without_the_lease_and_the_users_pause_goes_on():
    ctx = LOST.apply(give_back.advance_give_back, has_leases=False)
    assert (summarize(ctx), list_events(ctx), ctx.node.durations) == ("drain", [], ((NodeStep.DRAINED, 0),))
    assert NO_NAMES.apply(give_back.advance_give_back, has_leases=False).node.durations == ()
    assert not give_back.advance_give_back(LOST.run(status=RunStatus.PAUSED).context, has_leases=True)


def test_time_starts_over_when_the_reason_is_gone():
    ctx = with_health(LOST, QuorumHealth.QUORUM).apply(give_back.advance_give_back, has_leases=True)
    assert not ctx.state.wait_started


def test_unscheduled_pods_are_read_only_once_the_members_lack_something():
    def widen(case):
        scope = give_back.widen_scope(case.context, SnapshotScope(()))
        return scope.names_since, scope.all_nodes, scope.checks

    nothing, unscheduled = (None, False, CheckScope()), frozenset({""})
    assert widen(WAITING.track("zk-0", PodStep.DELETED, deleted_at=NOW)) == widen(NO_NAMES.at(NodeStep.HOLD)) == nothing
    assert widen(EVICTED_DNS) == (NOW - 10, False, CheckScope())
    assert widen(NO_NAMES) == (NOW - 10, True, CheckScope(unscheduled))
    assert widen(NO_NAMES.pod("dns-2", spec=PodSpec(claims=("a",))))[2].claims == {"default"}


@for_each(
    {
        "with quorum": (with_health(WAITING, QuorumHealth.QUORUM), "hold"),
        "without": (with_health(WAITING), "drained"),
        "unknown": (with_health(WAITING, QuorumHealth.UNKNOWN), "drained"),
        "to be left cordoned": (with_health(WAITING).given(hold=Hold(HoldKind.LEAVE)), "drained"),
        "accepted outage": (with_health(DRAINED.track("zk-0", PodStep.UNSCHEDULABLE, outage_accepted=True)), "hold"),
        "no hold": (with_health(WAITING).given(hold=NO_HOLD), GIVEN_BACK),
        "no hold, but work": (with_health(WAITING).given(hold=NO_HOLD, until=Until.REBOOTED), "drained"),
        "no hold, and uncordoned": (with_health(WAITING).given(hold=NO_HOLD).node(unschedulable=False), "annotate"),
        "the node was replaced": (with_health(WAITING).node(uid="new", unschedulable=False), "hold"),
        "at --timeout": (
            with_health(WAITING).given(timeout=9).at(note="a").waited(Awaited.QUORUM, 9),
            "block timeout",
        ),
        "uncordoned meanwhile": (with_health(WAITING, QuorumHealth.QUORUM).node(unschedulable=False), "pause"),
    }
)
def test_node_is_ready_only_with_quorum(case, expected):
    ctx = case.apply(node_steps.advance_node, has_leases=True)
    assert summarize(ctx).startswith(expected) and ("hold" in list_events(ctx)) is (expected == "hold")


@for_each(
    {
        "it will be given back": (WAITING, False),
        "it will not": (WAITING.start_state(continued_node="node-1"), True),
        "no member waits for it": (DRAINED.track("zk-0", PodStep.REJOINED).start_state(continued_node="node-1"), False),
    }
)
def test_wait_for_quorum_suggests_an_uncordon_only_if_that_is_the_way_out(case, expected):
    ctx = with_health(case).waited(Awaited.QUORUM, 9999).apply(node_steps.advance_node, has_leases=True)
    assert ("kubectl" in ctx.run.message, summarize(ctx)) == (expected, "drained")


@pytest.mark.parametrize("loses_reply", [False, True])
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
