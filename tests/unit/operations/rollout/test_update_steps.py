"""What a rolling update does with each reply and at each limit, in virtual time."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each, row
from tests.unit.core.builders import make_storage
from tests.unit.operations.rollout.helpers import UNDO_PATCH, acknowledge, make_stuck_rollout, run_restart, run_rollout
from tests.unit.operations.rollout.other_writers import add_annotation, interfere, remove_partition, revert_template
from tests.unit.operations.rollout.simulator import (
    NEW_REVISION,
    OLD_REVISION,
    FakeServer,
    RolloutSimulator,
    _FakeDynamicClient,
    _FakeKubeClient,
    _FakeMemberClient,
)
from zktui.core.interfaces import NoResponse, Rejection
from zktui.core.kube.held_partition import HELD_ANNOTATION
from zktui.core.zookeeper.types import ServerMode, Zxid
from zktui.operations.rollout.apply import ApplyResult, ApplyStatus
from zktui.operations.rollout.result import AbortCause, RolloutStatus
from zktui.operations.rollout.rolling_update import RollingUpdate
from zktui.operations.rollout.takeover import ChangeOutcome
from zktui.operations.summary import (
    ProgressKind,
)
from zktui.safety.model.finding import UPDATE_HELD_CODE
from zktui.safety.model.options import StopOptions
from zktui.safety.model.review import Review

SHORT_DWELL = Review(StopOptions(dwell=2.0))


def reject(code, **fields):
    return Rejection(code, "", "no", 0.0, **fields)


def once(sim, condition, action):
    def hook(_):
        if condition():
            sim.hooks.remove(hook)
            action()

    sim.hooks.append(hook)


def edit_statefulset(sim, when, **fields):
    """Let the lists of StatefulSets show other fields while the condition holds."""
    make = sim.make_statefulset
    sim.make_statefulset = lambda: replace(make(), **fields) if when() else make()


@for_each(
    {
        "lost reply counts as an eviction": row(NoResponse("timed out", 0.0), cause=AbortCause.TIMEOUT),
        "404 counts as an eviction": row(reject(404), cause=AbortCause.TIMEOUT),
        "429 of a PDB only delays the rollout": row(reject(429), cause=None, evicted_pods=3),
        "403 ends the rollout as forbidden": row(reject(403), cause=AbortCause.EVICTION_REJECTED, forbidden=True),
        "500 ends the rollout": row(reject(500), cause=AbortCause.EVICTION_REJECTED),
    },
    forbidden=False,
    evicted_pods=0,
)
async def test_eviction_is_repeated_only_after_a_429(case, cause, forbidden, evicted_pods):
    sim = RolloutSimulator(strategy="OnDelete", eviction_rejections=[case])
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.cause, result.forbidden, len(sim.evicted)) == (cause, forbidden, evicted_pods)


async def test_eviction_is_repeated_after_retry_after():
    sim, times = RolloutSimulator(strategy="OnDelete", eviction_rejections=[reject(429, retry_after=10.0)]), []
    once(sim, lambda: sim.evicted, lambda: times.append(sim.servers[sim.evicted[0]].deleted_at))
    await run_rollout(sim, dwell=2.0)
    assert times == [1010.0]


@pytest.mark.parametrize(("code", "cause"), [(403, AbortCause.TIMEOUT), (500, AbortCause.EVICTION_REJECTED)])
async def test_repair_is_not_sent_again_after_a_rejection(code, cause):
    sim = make_stuck_rollout(eviction_rejections=[reject(code)])
    result, _ = await run_rollout(sim, UNDO_PATCH, rollback=True)
    assert (result.cause, sim.evicted) == (cause, [])


async def test_stop_before_the_first_change_changes_nothing():
    sim = RolloutSimulator()
    result, _ = await run_rollout(sim, should_stop=lambda: True)
    assert (result.cause, result.changed, result.sessions, sim.patches) == (AbortCause.REQUESTED, False, None, [])
    assert (sim.lease.holder, result.min_serving, result.min_serving_uncertain) == ("", None, False)


async def test_stop_does_not_wait_for_a_member_to_rejoin():
    sim = RolloutSimulator(replacements_start=False)
    result, _ = await run_rollout(sim, should_stop=lambda: bool(sim.recreated))
    assert (result.cause, result.seconds) == (AbortCause.REQUESTED, 3)


async def test_unreadable_statefulset_is_not_changed(monkeypatch):
    async def fail(*_):
        return NoResponse("timed out", 0.0)

    monkeypatch.setattr(_FakeDynamicClient, "read", fail)
    sim = RolloutSimulator()
    result, _ = await run_rollout(sim)
    assert (result.cause, result.forbidden, sim.patches) == (AbortCause.READ_FAILED, False, [])
    assert "Nothing was changed" in result.message


@pytest.mark.parametrize(
    ("failing_request", "cause"),
    [(None, AbortCause.REQUESTED), ("read", AbortCause.READ_FAILED), ("patch", AbortCause.PATCH_REJECTED)],
)
async def test_early_end_of_a_deploy_does_not_deny_the_applied_change(monkeypatch, failing_request, cause):
    async def fail(*_):
        return reject(403)

    if failing_request is not None:
        monkeypatch.setattr(_FakeDynamicClient, failing_request, fail)
    sim = RolloutSimulator()
    update = RollingUpdate(
        sim.make_ensemble(), sim.make_clients(), lambda _: None, should_stop=lambda: cause is AbortCause.REQUESTED
    )
    applied = ApplyResult("statefulset.apps/zk", {}, ApplyStatus.CONFIGURED, replaces_members=True)

    result = await update.run(change=None, applied=applied)

    assert (result.cause, result.changed) == (cause, True)
    assert "No member was restarted" in result.message


async def test_resume_under_on_delete_sends_no_patch():
    sim = RolloutSimulator(strategy="OnDelete", update_revision=NEW_REVISION, annotations={HELD_ANNOTATION: "2"})
    result, _ = await run_rollout(sim, None, dwell=2.0)
    assert (result.status, len(result.replaced), sim.patches) == (RolloutStatus.DONE, 3, [])


@for_each(
    {
        "controller has not observed the patch": ({"observed_generation": 1}, AbortCause.TIMEOUT),
        "read is older than the patch": ({"generation": 1, "partition": 0}, AbortCause.TIMEOUT),
        "StatefulSet was recreated": ({"uid": "other"}, AbortCause.RECREATED),
    }
)
@pytest.mark.parametrize("released", [0, 1], ids=["before the first restart", "after the first restart"])
async def test_no_member_is_released_on_a_statefulset_that_is_not_current(case, expected, released):
    sim = RolloutSimulator()
    edit_statefulset(sim, lambda: sim.patches and len(sim.recreated) >= released, **case)
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.cause, sim.partitions) == (expected, [3, 2][: released + 1])


async def test_stop_ends_the_wait_for_the_controller():
    sim = RolloutSimulator()
    edit_statefulset(sim, lambda: sim.patches, observed_generation=1)
    result, _ = await run_rollout(sim, should_stop=lambda: sim.time >= 1003)
    assert (result.cause, result.seconds) == (AbortCause.REQUESTED, 3)


@for_each(
    {
        "member that never starts gets only the timeout": row(starts=False, seconds=60),
        "member that is up but never stable gets the timeout and the period": row(starts=True, seconds=60 + 100),
    }
)
async def test_stabilization_period_extends_the_timeout_only_of_a_member_that_is_up(starts, seconds):
    sim = RolloutSimulator(replacements_start=starts)
    sim.hooks.append(lambda _: sim.recreated and sim.time % 50 == 0 and setattr(sim, "time", sim.time + 6))
    result, _ = await run_rollout(sim, dwell=100.0)
    assert result.cause is AbortCause.NOT_REJOINED and seconds < result.seconds < seconds + 10


@for_each(
    {
        "accepted outage lets a single server restart": ("outage", RolloutStatus.DONE),
        "acknowledged degradation allows no outage": ("degraded", RolloutStatus.BLOCKED),
        "acknowledged lack of a quorum allows no outage": ("no-quorum", RolloutStatus.BLOCKED),
    }
)
async def test_outage_needs_its_own_option(case, expected):
    options = acknowledge(case, UPDATE_HELD_CODE)
    result, _ = await run_rollout(RolloutSimulator(replicas=1), dwell=2.0, options=options)
    assert result.status is expected


async def test_rollout_is_not_done_before_its_last_member_is_available():
    sim = RolloutSimulator(min_ready_seconds=20)
    result, _ = await run_rollout(sim, dwell=2.0)
    assert result.status is RolloutStatus.DONE and all(map(sim.is_available, sim.servers))


async def test_member_that_is_not_available_holds_the_first_release():
    sim, times = RolloutSimulator(min_ready_seconds=20), []
    sim.servers["zk-0"].created_at = sim.time - 10
    once(sim, lambda: sim.partition == 2, lambda: times.append(sim.time))
    await run_rollout(sim, dwell=2.0)
    assert times[0] > 1015


async def test_healthy_member_is_never_evicted_under_rolling_update():
    sim = RolloutSimulator(pod_management="OrderedReady", controller_running=False)
    result, _ = await run_rollout(sim)
    assert (result.cause, sim.evicted, sim.partitions) == (AbortCause.TIMEOUT, [], [3, 2, 3])


async def test_broken_highest_member_is_left_to_the_controller_under_parallel():
    sim = RolloutSimulator(leader="zk-0")
    sim.servers["zk-2"].broken = True
    await run_rollout(sim)
    assert (sim.evicted, sim.partitions) == ([], [3, 2, 3])


async def test_release_is_taken_back_when_a_repair_comes_first():
    sim = RolloutSimulator(replicas=5, controller_running=False)

    def break_member():
        sim.servers["zk-0"].broken, sim.servers["zk-0"].revision = True, "zk-bad"

    once(sim, lambda: sim.partition == 4, break_member)
    result, _ = await run_rollout(sim, should_stop=lambda: bool(sim.evicted))
    assert (sim.evicted, sim.partitions, result.replaced) == (["zk-0"], [5, 4, 5], ())


async def test_repaired_member_does_not_count_as_updated():
    sim = RolloutSimulator()
    sim.servers["zk-0"].broken, sim.servers["zk-0"].revision = True, "zk-bad"
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (sim.recreated, result.replaced) == (["zk-0", "zk-2", "zk-1", "zk-0"], ("zk-2", "zk-1", "zk-0"))


async def test_no_member_is_stopped_on_an_unknown_lease(monkeypatch):
    """A renewal that is not due succeeds, so the gate itself must read the Lease."""
    sim, get_lease = RolloutSimulator(), _FakeKubeClient.get_lease

    async def fail_after_patch(*args):
        return NoResponse("timed out", sim.time) if sim.patches else await get_lease(*args)

    monkeypatch.setattr(_FakeKubeClient, "get_lease", fail_after_patch)
    result, _ = await run_rollout(sim)
    assert (result.cause, sim.partitions) == (AbortCause.TIMEOUT, [3])


async def test_data_of_a_replicated_member_is_not_compared():
    sim = RolloutSimulator(leader="zk-0")
    once(sim, lambda: sim.recreated, lambda: setattr(sim, "zxid_counter", 1))
    result, _ = await run_rollout(sim, dwell=2.0)
    assert result.status is RolloutStatus.DONE


def break_member(sim, name="zk-0"):
    sim.servers[name].broken = True


@for_each(
    {
        "controller does not observe the patch": row(
            lambda sim: edit_statefulset(sim, lambda: sim.patches, observed_generation=1), seconds=61
        ),
        "gate stays closed": row(break_member, seconds=63),
        "member does not rejoin": row(lambda sim: setattr(sim, "replacements_start", False), seconds=62),
    }
)
async def test_each_wait_ends_with_the_first_poll_after_its_limit(case, seconds):
    sim = RolloutSimulator()
    case(sim)
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.status, result.seconds) == (RolloutStatus.BLOCKED, seconds)


async def test_stop_ends_the_wait_at_a_closed_gate():
    sim = RolloutSimulator()
    break_member(sim)
    result, _ = await run_rollout(sim, should_stop=lambda: sim.time >= 1003)
    assert (result.cause, result.seconds) == (AbortCause.REQUESTED, 3)


@for_each(
    {
        "wait for a member is a detail": (break_member, ProgressKind.DETAIL),
        "block by a full disk is a step": (
            lambda sim: sim.storage.update({"zk-0": make_storage(1)}),
            ProgressKind.STEP,
        ),
    }
)
async def test_closed_gate_is_reported_once(case, expected):
    sim = RolloutSimulator()
    case(sim)
    _, events = await run_rollout(sim, should_stop=lambda: sim.time >= 1002)
    assert [event.kind for event in events if event.member == "zk-2" and "waiting" in event.text] == [expected]


async def test_unreadable_statefulset_after_a_release_is_no_takeover(monkeypatch):
    sim, list_statefulsets = RolloutSimulator(), _FakeKubeClient.list_statefulsets

    async def fail_after_release(*args, **kwargs):
        return NoResponse("timed out", sim.time) if 2 in sim.partitions else await list_statefulsets(*args, **kwargs)

    monkeypatch.setattr(_FakeKubeClient, "list_statefulsets", fail_after_release)
    result, _ = await run_rollout(sim, should_stop=lambda: sim.time >= 1002)
    assert (result.cause, sim.partitions) == (AbortCause.REQUESTED, [3, 2, 3])


async def test_failed_read_after_a_member_has_rejoined_does_not_end_the_rollout(monkeypatch):
    sim, list_pods, events = RolloutSimulator(), _FakeKubeClient.list_pods, []
    update = RollingUpdate(sim.make_ensemble(), sim.make_clients(), events.append, timeout=10.0, review=SHORT_DWELL)

    async def fail_after_the_first(*args, **kwargs):
        has_rejoined = any(event.text.startswith("zk-2 rejoined") for event in events)
        return NoResponse("timed out", sim.time) if has_rejoined else await list_pods(*args, **kwargs)

    monkeypatch.setattr(_FakeKubeClient, "list_pods", fail_after_the_first)
    result = await update.run({"spec": {"template": {"a": "b"}}})
    assert (result.cause, sim.partitions) == (AbortCause.TIMEOUT, [3, 2])


async def test_lost_patch_is_in_doubt_if_the_statefulset_cannot_be_read(monkeypatch):
    sim, read = RolloutSimulator(patch_failures=[NoResponse("timed out", 0.0)]), _FakeDynamicClient.read

    async def fail_after_patch(*args):
        return NoResponse("timed out", sim.time) if sim.patches else await read(*args)

    monkeypatch.setattr(_FakeDynamicClient, "read", fail_after_patch)
    assert (await run_rollout(sim))[0].cause is AbortCause.OUTCOME_UNKNOWN


async def test_healthy_rollout_reads_the_whole_statefulset_once(monkeypatch):
    reads, read = [], _FakeDynamicClient.read
    monkeypatch.setattr(_FakeDynamicClient, "read", lambda *args: reads.append(args) or read(*args))
    await run_rollout(RolloutSimulator(), dwell=2.0)
    assert len(reads) == 1


@for_each(
    {
        "pod that was never deleted stays held": row(recreated_on=None, partitions=[3, 2, 3]),
        "successor on the old template stays held": row(recreated_on=OLD_REVISION, partitions=[3, 2, 3]),
        "successor on the new template is released again": row(recreated_on=NEW_REVISION, partitions=[3, 2, 3, 2]),
    }
)
async def test_member_is_not_released_again_if_it_was_recreated_on_the_old_template(recreated_on, partitions):
    sim = RolloutSimulator(controller_running=False, leader="zk-1")
    once(sim, lambda: sim.partition == 2, lambda: break_member(sim))
    once(
        sim,
        lambda: recreated_on and sim.partitions == [3, 2, 3],
        lambda: sim.servers.update({"zk-2": FakeServer("new", recreated_on)}),
    )
    await run_rollout(sim, dwell=2.0)
    assert sim.partitions == partitions


async def test_terminating_member_is_not_evicted():
    sim = RolloutSimulator(strategy="OnDelete")
    sim.servers["zk-0"].deleted_at = sim.time + 5
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.status, sim.evicted) == (RolloutStatus.DONE, ["zk-1", "zk-2"])


async def test_member_is_repaired_only_once():
    sim = RolloutSimulator(controller_running=False)
    break_member(sim)
    once(sim, lambda: sim.partition == 2, lambda: break_member(sim))
    await run_rollout(sim, dwell=2.0, rollback=True)
    assert sim.evicted == ["zk-0"]


@for_each(
    {
        "broken updated member holds back a healthy one": row(broken=["zk-4"], partitions=[5]),
        "broken updated member does not hold back a broken one": row(broken=["zk-4", "zk-3"], partitions=[5, 3, 4]),
        "broken outdated member does not hold back a healthy one": row(broken=["zk-0"], partitions=[5, 3, 4]),
    }
)
async def test_template_on_which_a_member_fails_reaches_no_healthy_member(broken, partitions):
    sim = RolloutSimulator(replicas=5, update_revision=NEW_REVISION, partition=4, annotations={HELD_ANNOTATION: "0"})
    sim.servers["zk-4"].revision = NEW_REVISION
    for name in broken:
        break_member(sim, name)
    await run_rollout(sim, None, dwell=0.0, options=StopOptions(spare=0), should_stop=lambda: sim.time >= 1005)
    assert sim.partitions == partitions


async def test_data_is_compared_with_the_successor_and_not_with_the_terminating_pod(monkeypatch):
    sim, poll = RolloutSimulator(replicas=1), _FakeMemberClient.poll

    async def serve_while_terminating(client, ensemble, pod, *args, **kwargs):
        report = await poll(client, ensemble, pod, *args, **kwargs)
        return replace(report, mode=ServerMode.STANDALONE, zxid=Zxid(0x100000005)) if pod.is_terminating else report

    monkeypatch.setattr(_FakeMemberClient, "poll", serve_while_terminating)
    once(sim, lambda: sim.recreated, lambda: setattr(sim, "zxid_counter", 1))
    assert (await run_restart(sim, "outage")).cause is AbortCause.DATA_LOSS


async def run_after_deploy(sim, **options):
    """Roll out a template that a deploy has applied, without having held the update."""
    before = sim.make_document()
    sim.apply_patch({"spec": {"template": {"new": "template"}}})
    sim.patches.clear()
    applied = ApplyResult("", {}, next(iter(ApplyStatus)), before=before, after=sim.make_document())
    return await RollingUpdate(
        sim.make_ensemble(), sim.make_clients(), lambda _: None, review=SHORT_DWELL, **options
    ).run(None, applied)


async def test_deploy_that_did_not_hold_the_update_is_held_first():
    sim = RolloutSimulator()
    await run_after_deploy(sim)
    assert sim.partitions[:2] == [3, 2]


async def test_deploy_has_changed_the_statefulset_even_if_its_rollout_never_starts():
    assert (await run_after_deploy(RolloutSimulator(), should_stop=lambda: True)).changed


@pytest.mark.parametrize("is_deploy", [False, True], ids=["patch", "deploy"])
async def test_revert_is_recognized_by_the_template(is_deploy):
    sim = RolloutSimulator(template={"old": "template"})
    interfere(
        sim, lambda _: vars(sim).update(template={"old": "template"}, update_revision="zk-other"), lambda: sim.recreated
    )
    result = await run_after_deploy(sim) if is_deploy else (await run_rollout(sim, dwell=2.0))[0]
    assert result.takeover.change is ChangeOutcome.REVERTED


@pytest.mark.parametrize("delay", [0, 3], ids=["observed at once", "observed after 3 s"])
@for_each(
    {
        "is rolled out too while all members are held": row(partition=3, cause=None),
        "is a takeover while a member is released": row(partition=2, cause=AbortCause.PARTITION_CHANGED),
    }
)
async def test_addition_to_the_template(partition, cause, delay):
    sim = RolloutSimulator(min_ready_seconds=5)
    sim.servers["zk-0"].created_at = sim.time - 5  # holds the first release for a moment
    moment = interfere(sim, add_annotation, lambda: sim.partition == partition)
    edit_statefulset(
        sim, lambda: moment and sim.time < moment[0] + delay, observed_generation=1, update_revision=OLD_REVISION
    )
    result, events = await run_rollout(sim, dwell=2.0)
    assert result.cause is cause
    if cause is not None:
        assert (
            next(event.timestamp for event in events if event.kind is ProgressKind.WARNING)
            == 1_700_000_000.0 + moment[0]
        )


def set_partition_and_revert(sim):
    revert_template(sim)
    sim.partition = 1


def recreate_statefulset(sim):
    remove_partition(sim)
    sim.metadata = {"uid": "other"}


def revert_unobserved(sim):
    revert_template(sim)
    edit_statefulset(sim, lambda: True, observed_generation=1)


def overwrite_template(sim):
    sim.template, sim.update_revision = {"other": "template"}, "zk-other"


@for_each(
    {
        "hold is removed after a revert": row(revert_template, patches=1),
        "hold stays while it keeps outdated members back": row(overwrite_template, patches=0),
        "partition that another client set is left alone": row(set_partition_and_revert, patches=0),
        "hold stays if the controller has not observed the revert": row(revert_unobserved, patches=0),
        "recreated StatefulSet is left alone": row(recreate_statefulset, patches=0),
        "OnDelete has no hold to remove": row(revert_template, strategy="OnDelete", patches=0),
    },
    strategy="RollingUpdate",
)
async def test_patches_after_a_takeover(case, strategy, patches):
    sim = RolloutSimulator(strategy=strategy, controller_running=False, eviction_rejections=[reject(429)])
    moment = interfere(sim, case, lambda: sim.time >= 1001)
    result, _ = await run_rollout(sim, dwell=2.0)
    _, earlier_patches = moment
    assert (result.cause, len(sim.patches) - earlier_patches) == (AbortCause.PARTITION_CHANGED, patches)


async def test_lease_is_kept_while_a_takeover_is_watched():
    sim, ages = RolloutSimulator(), []
    interfere(sim, remove_partition, lambda: True)
    sim.hooks.append(lambda _: ages.append(sim.timestamp() - sim.lease.renewed_at))
    await run_rollout(sim)
    assert len(ages) > 20 and max(ages) <= 6


async def test_no_member_is_released_on_a_read_from_before_the_patch():
    sim = RolloutSimulator()
    edit_statefulset(sim, lambda: sim.patches, generation=1, observed_generation=1)
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.cause, sim.partitions) == (AbortCause.TIMEOUT, [3])


async def test_addition_that_the_controller_has_not_observed_is_not_taken_for_a_revert():
    sim = RolloutSimulator(min_ready_seconds=5, update_revision="zk-half-done")
    sim.servers["zk-0"].created_at = sim.time - 5
    moment = interfere(sim, add_annotation, lambda: sim.partition == 3)
    edit_statefulset(
        sim, lambda: moment and sim.time < moment[0] + 3, observed_generation=1, update_revision=OLD_REVISION
    )
    assert (await run_rollout(sim, dwell=2.0))[0].cause is None


async def test_only_the_other_unready_members_are_named_as_what_the_controller_waits_for():
    sim = RolloutSimulator(replicas=5, leader="zk-1")
    break_member(sim, "zk-4")
    break_member(sim, "zk-0")
    result, _ = await run_rollout(sim, dwell=2.0)
    assert result.message.endswith(": zk-0")
