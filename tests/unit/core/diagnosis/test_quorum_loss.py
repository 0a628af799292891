"""The advice for a lost quorum names the members to bring back, and never rests on unknown data."""

import pytest
from msgspec.structs import replace

from tests.ui.fakes import TIMESTAMP, FakeWorld, make_node
from zktui.cli.handlers.plain import describe_cluster
from zktui.cli.handlers.status import run_status
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.member_state import DownState
from zktui.core.diagnosis.rules.quorum_loss import advise_on_quorum_loss
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult, SourceKind
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import MemberReport, ServerMode

FOLLOWER, LEADER, LOOKING = ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.LOOKING
DOWN, UNKNOWN = ServerMode.UNREACHABLE, ServerMode.UNKNOWN
PENDING = {"phase": "Pending", "reason": "Unschedulable"}


def make_world(*modes):
    world = FakeWorld()
    world.set_ensemble(members=len(modes), nodes=5)
    world.poll(*modes)
    return world


def advise(world):
    view = world.store.rebuild_view()
    return advise_on_quorum_loss(Facts.from_view(view, view.ensembles[0]))


def list_sentences(world):
    problem = diagnose_all(world.store.rebuild_view())[world.key][0]
    return tuple(filter(None, (f"{problem.evidence[0]}.", f"Next: {problem.next_step}", problem.caution)))


@pytest.mark.parametrize(
    ("node", "changes", "code"),
    [
        ("node-3", {}, DownState.UNRESPONSIVE),
        ("node-3", {"start_times": (("kubernetes-zookeeper", TIMESTAMP - 5),)}, DownState.STARTING),
        ("node-3", {"deleting_since": TIMESTAMP - 5}, DownState.TERMINATING),
        ("node-3", {"reason": "CrashLoopBackOff", "restarts": 4}, DownState.CRASHED),
        ("node-3", {"phase": "Pending", "reason": "ImagePullBackOff"}, DownState.NOT_RUNNING),
        ("", {**PENDING, "message": "1 node(s) were unschedulable"}, DownState.CORDONED),
        ("", {**PENDING, "message": "5 Insufficient memory"}, DownState.UNSCHEDULED),
    ],
)
def test_member_that_is_quickest_to_restore_is_named(snapshot, node, changes, code):
    world = make_world(DOWN, LOOKING, DOWN)
    world.upsert(SourceKind.NODES, make_node("node-1", ready=None))
    world.upsert(SourceKind.NODES, make_node("node-4", unschedulable=True))
    world.upsert(SourceKind.PODS, world.make_pod(2, node, ready=False, **changes))
    advice = advise(world)
    assert (advice.code, advice.to_restore, advice.survivors) == (code, ("zk-2",), ("zk-1",))
    assert (*list_sentences(world), advice.command) == snapshot


def test_new_container_that_times_out_is_hung_not_starting():
    world = make_world(DOWN, LOOKING, DOWN)
    pod = world.make_pod(2, "node-3", ready=False, start_times=(("kubernetes-zookeeper", TIMESTAMP - 5),))
    world.upsert(SourceKind.PODS, pod)
    report = MemberReport(pod.key, world.clock.now(), DOWN, duration=1.5)
    world.store.apply((PollResult(world.key, (report,), world.clock.now()),))
    assert advise(world).code is DownState.UNRESPONSIVE


def test_only_as_many_members_as_the_quorum_needs_are_named():
    assert advise(make_world(DOWN, LOOKING, DOWN, DOWN, DOWN)).to_restore == ("zk-0", "zk-2")


def test_weights_decide_which_members_are_needed():
    world = make_world(LOOKING, DOWN, DOWN)
    config = world.store.get_view().ensembles[0].config
    servers = tuple(replace(s, group=1, weight=10 if s.myid == 3 else 1) for s in config.servers)
    world.store.apply((ConfigUpdate(world.key, replace(config, servers=servers), "", world.clock.now()),))
    assert advise(world).to_restore == ("zk-2",)


@pytest.mark.parametrize("config_known", [True, False])
def test_voters_without_pods_are_named(config_known):
    world = make_world(LOOKING, DOWN, DOWN)
    for uid in ("uid-zk-1", "uid-zk-2"):
        world.remove(SourceKind.PODS, uid)
    if not config_known:
        world.store._configs.clear()
    advice = advise(world)
    assert (advice.code, advice.down, advice.to_restore) == (DownState.NO_POD, ("zk-1", "zk-2"), ("zk-1",))


@pytest.mark.parametrize(
    ("modes", "code", "survivors"),
    [
        ((LOOKING, LOOKING, LOOKING), DownState.NO_LEADER, ("zk-0", "zk-1", "zk-2")),
        ((FOLLOWER, DOWN, FOLLOWER), DownState.NO_LEADER, ("zk-0", "zk-2")),
        ((DOWN, DOWN, DOWN), DownState.NO_CONTACT, ()),
    ],
)
def test_no_member_is_blamed_without_evidence(snapshot, modes, code, survivors):
    world = make_world(*modes)
    advice = advise(world)
    assert (advice.code, advice.to_restore, advice.survivors) == (code, (), survivors)
    assert list_sentences(world) == snapshot


@pytest.mark.parametrize("modes", [(FOLLOWER, LEADER, DOWN), (UNKNOWN, UNKNOWN, DOWN)])
def test_no_advice_unless_the_quorum_is_known_to_be_lost(modes):
    assert advise(make_world(*modes)) is None


def test_no_advice_from_stale_pods():
    world = make_world(DOWN, LOOKING, DOWN)
    world.fail_source(SourceKind.PODS, "connection reset")
    assert world.store.rebuild_view().ensembles[0].quorum.health is QuorumHealth.NO_QUORUM
    assert advise(world) is None


def test_stale_nodes_are_not_blamed():
    world = make_world(DOWN, LOOKING, DOWN)
    for name in ("node-1", "node-3"):
        world.upsert(SourceKind.NODES, make_node(name, ready=False))
    assert advise(world).code is DownState.NODE_DOWN
    world.fail_source(SourceKind.NODES, "connection reset")
    assert advise(world).code is DownState.UNRESPONSIVE


def test_unknown_member_is_neither_blamed_nor_counted_on():
    advice = advise(make_world(UNKNOWN, DOWN, DOWN))
    assert (advice.to_restore, advice.survivors) == (("zk-1", "zk-2"), ())


async def test_status_and_plain_give_the_same_advice(tmp_path, capsys):
    world = make_world(DOWN, LOOKING, DOWN)
    for pod in world.store.get_view().pods:
        world.logs.end_stream(pod.key, "closed")
    advice = advise(world)
    assert await run_status(world.make_session(tmp_path)) == 3
    status = capsys.readouterr().out
    view = world.store.get_view()
    plain = " ".join(describe_cluster(view, diagnose_all(view)))
    assert all(sentence in status and sentence in plain for sentence in list_sentences(world))
    assert advice.command in status


def time_out(world, *ordinals):
    pods = [world.store.get_view().ensembles[0].members[n].pod for n in ordinals]
    reports = tuple(MemberReport(pod.key, world.clock.now(), DOWN, error="timed out", duration=1.5) for pod in pods)
    world.store.apply((PollResult(world.key, reports, world.clock.now()),))


@pytest.mark.parametrize("other", [LOOKING, LEADER])
@pytest.mark.parametrize("ready", [True, False])
def test_frozen_member_is_named_while_another_is_cut_off(other, ready):
    world = make_world(LOOKING, other, DOWN)
    world.upsert(SourceKind.PODS, world.make_pod(2, "node-3", ready=ready))
    time_out(world, 2)
    advice = advise(world)
    assert "bring back zk-2" in advice.action
    may_be_serving = ready and other is LEADER
    assert (" logs zk-2 " if may_be_serving else "zktui restart zk-2") in advice.command


@pytest.mark.parametrize(
    ("modes", "not_ready", "health"),
    [
        ((DOWN, DOWN, DOWN), (), QuorumHealth.UNKNOWN),
        ((FOLLOWER, DOWN, FOLLOWER), (), QuorumHealth.UNKNOWN),
        ((DOWN, LEADER, DOWN), (), QuorumHealth.UNKNOWN),
        ((DOWN, LEADER, DOWN), (0,), QuorumHealth.UNKNOWN),
        ((DOWN, LEADER, DOWN), (0, 2), QuorumHealth.NO_QUORUM),
        ((DOWN, LOOKING, DOWN), (), QuorumHealth.NO_QUORUM),
    ],
)
def test_timeouts_prove_a_loss_only_with_a_second_witness(modes, not_ready, health):
    world = make_world(*modes)
    for ordinal in not_ready:
        world.upsert(SourceKind.PODS, world.make_pod(ordinal, f"node-{ordinal + 1}", ready=False))
    time_out(world, *(n for n, mode in enumerate(modes) if mode is DOWN))
    assert world.store.rebuild_view().ensembles[0].quorum.health is health
    assert (advise(world).code is DownState.NO_CONTACT) == (health is QuorumHealth.UNKNOWN)
