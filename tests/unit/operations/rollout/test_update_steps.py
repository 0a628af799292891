"""What a rolling update does with each reply and at each limit, in virtual time."""

import pytest
from msgspec.structs import replace

from tests.tables import for_each
from tests.unit.operations.rollout.simulator import (
    NEW_REVISION,
    RolloutSimulator,
    _FakeDynamicClient,
    _FakeKubeClient,
)
from tests.unit.operations.rollout.test_rolling_update import run_rollout
from tests.unit.operations.rollout.test_shared_gates import UNDO_PATCH, make_stuck_rollout
from zktui.core.interfaces import NoResponse, Rejection
from zktui.operations.rollout.preconditions import Obstacle, ObstacleCode, Waivers
from zktui.operations.rollout.rolling_update import AbortCause, RolloutStatus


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
        "lost": (NoResponse("timed out", 0.0), (AbortCause.TIMEOUT, False, 0)),
        "not found": (reject(404), (AbortCause.TIMEOUT, False, 0)),
        "PDB": (reject(429), (None, False, 3)),
        "forbidden": (reject(403), (AbortCause.EVICTION_REJECTED, True, 0)),
        "server error": (reject(500), (AbortCause.EVICTION_REJECTED, False, 0)),
    }
)
async def test_eviction_is_repeated_only_after_a_429(case, expected):
    sim = RolloutSimulator(strategy="OnDelete", eviction_rejections=[case])
    result, _ = await run_rollout(sim, dwell=2.0)
    assert (result.cause, result.forbidden, len(sim.evicted)) == expected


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
    assert sim.lease.holder == ""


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


async def test_resume_under_on_delete_sends_no_patch():
    sim = RolloutSimulator(strategy="OnDelete", update_revision=NEW_REVISION, partition=2)
    result, _ = await run_rollout(sim, None, dwell=2.0)
    assert (result.status, len(result.replaced), sim.patches) == (RolloutStatus.DONE, 3, [])


@for_each(
    {
        "not observed": ({"observed_generation": 1}, AbortCause.TIMEOUT),
        "older than the patch": ({"generation": 1, "partition": 0}, AbortCause.TIMEOUT),
        "recreated": ({"uid": "other"}, AbortCause.RECREATED),
    }
)
@pytest.mark.parametrize("released", [0, 1])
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


@pytest.mark.parametrize(("starts", "seconds"), [(False, 60), (True, 60 + 100)])
async def test_stabilization_period_extends_the_timeout_only_of_a_member_that_is_up(starts, seconds):
    sim = RolloutSimulator(replacements_start=starts)
    sim.hooks.append(lambda _: sim.recreated and sim.time % 50 == 0 and setattr(sim, "time", sim.time + 6))
    result, _ = await run_rollout(sim, dwell=100.0)
    assert result.cause is AbortCause.NOT_REJOINED and seconds < result.seconds < seconds + 10


@for_each(
    {
        "outage": (ObstacleCode.OUTAGE, RolloutStatus.DONE),
        "another obstacle": (ObstacleCode.MEMBERS, RolloutStatus.BLOCKED),
    }
)
async def test_only_an_overridden_outage_is_accepted(case, expected):
    waivers = Waivers(overridden=(Obstacle(case, ""), Obstacle(ObstacleCode.HELD, "")))
    result, _ = await run_rollout(RolloutSimulator(replicas=1), dwell=2.0, waivers=waivers)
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
