"""A restart from its Lease to its result, and what can happen in between."""

import math
import random

import pytest

from tests.unit.operations.restart.harness import RestartHarness
from zktui.core.interfaces import NoResponse, Rejection
from zktui.operations.restart.model import EvictionState, RestartRequest, RestartStatus


async def test_follower_is_evicted_once_and_rejoins(tmp_path):
    harness = RestartHarness(tmp_path)
    follower, _ = harness.followers
    result = await harness.restart(follower.name)

    assert result.status is RestartStatus.DONE
    assert harness.cluster.calls == [f"evict {follower.name}"]
    assert (result.elections, result.seconds_without_quorum, result.leader) == (0, 0.0, harness.leader.name)
    served = harness.world.now - harness.world.find_pod(follower.name).serving_since
    assert served >= harness.world.get_ensemble().stabilization_period
    assert harness.world.leases["default"].holder == ""


async def test_leader_that_stays_is_not_announced_when_a_member_that_is_down_restarts(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    follower, _ = harness.followers
    harness.world.crash(follower, math.inf)
    await harness.let_pass(30)
    result = await harness.restart(follower.name)

    assert result.status is RestartStatus.DONE
    assert (result.elections, result.seconds_without_quorum, result.seconds_unknown) == (0, 0, 0)
    assert not [event for event in harness.events if event.text.startswith("Leader")]


async def test_restart_of_the_leader_reports_its_cost(tmp_path):
    harness = RestartHarness(tmp_path)
    old_leader = harness.leader.name
    task = harness.start(await harness.review("leader"))
    await harness.clock.advance_until(lambda: harness.world.elections == 1 and harness.world.has_quorum())
    await harness.let_pass(2)
    harness.members.expire_sessions(4)
    result = await harness.wait_for(task)

    assert harness.evicted == [old_leader]
    assert result.leader == harness.leader.name != old_leader
    assert result.elections == harness.world.elections == 1
    assert result.seconds_without_quorum > 0
    assert result.sessions.expired == 4


async def test_outage_of_the_api_server_is_no_quorum_loss(tmp_path):
    harness = RestartHarness(tmp_path)
    follower, _ = harness.followers
    task = harness.start(await harness.review(follower.name))
    await harness.clock.advance_until(lambda: bool(harness.evicted))
    harness.cluster.unavailable_until = harness.clock.now() + 25
    result = await harness.wait_for(task)

    assert result.status is RestartStatus.DONE
    assert result.seconds_without_quorum == 0
    assert result.seconds_unknown == pytest.approx(25, abs=1)


async def test_second_restart_is_refused_until_the_first_has_ended(tmp_path):
    harness = RestartHarness(tmp_path, startup_factor=5)
    first, second = harness.followers
    task = harness.start(await harness.review(first.name))
    await harness.clock.advance_until(lambda: bool(harness.evicted))

    other = harness.create_service("bob@desk/2")
    review = await harness.wait_for(other.review(harness.world.get_ensemble(), RestartRequest(second.name)))
    assert review.safety.blockers[0].code == "lease-held"
    assert (await harness.wait_for(task)).status is RestartStatus.DONE


async def test_member_that_fails_after_the_review_prevents_the_eviction(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    target, other = harness.followers
    review = await harness.review(target.name)
    harness.world.crash(other, math.inf)
    result = await harness.run(review)
    assert (result.status, result.eviction) == (RestartStatus.BLOCKED, EvictionState.NOT_EVICTED)
    assert harness.cluster.calls == []
    assert harness.world.leases["default"].holder == ""


async def test_acknowledged_silence_does_not_cover_a_member_that_responds_again(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False, budget_count=0)
    harness.world.is_ready = lambda pod: pod.is_running(harness.world.now)
    target, other = harness.followers
    harness.world.freeze(target, 100)
    harness.world.freeze(other, math.inf)
    await harness.let_pass(30)
    review = await harness.review(target.name, f"silent-member:default/{target.name}", "no-budget")
    assert review.safety.is_clear

    await harness.let_pass(100)
    assert harness.world.has_quorum()
    assert (await harness.run(review)).status is RestartStatus.BLOCKED
    assert harness.evicted == []


async def test_template_that_changes_after_the_review_prevents_the_eviction(tmp_path):
    harness = RestartHarness(tmp_path, strategy="OnDelete")
    review = await harness.review("zk-1")
    harness.world.change_template()
    result = await harness.run(review)
    assert "--acknowledge upgrade" in result.hint
    assert harness.evicted == []


async def test_pod_that_is_replaced_after_the_review_is_left_alone(tmp_path):
    harness = RestartHarness(tmp_path)
    review = await harness.review("zk-1")
    harness.world.delete_pod(harness.world.find_pod("zk-1"))
    await harness.let_pass(120)
    assert (await harness.run(review)).eviction is EvictionState.NOT_EVICTED
    assert harness.cluster.calls == []


async def test_change_of_leader_after_the_review_prevents_the_eviction(tmp_path):
    harness = RestartHarness(tmp_path)
    reviews = {pod.name: await harness.review(pod.name) for pod in harness.followers}
    of_leader = await harness.review("leader")
    harness.world.crash(harness.leader, 20)
    await harness.let_pass(120)

    for review in (of_leader, reviews[harness.leader.name]):
        assert (await harness.run(review)).status is RestartStatus.BLOCKED
    assert harness.evicted == []


async def test_frozen_leader_is_evicted_once_the_others_have_elected(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False)
    harness.world.is_ready = lambda pod: pod.is_running(harness.world.now)
    frozen = harness.leader
    harness.world.freeze(frozen, math.inf)
    quorum_at_eviction = []
    harness.cluster.on_evict = lambda _: quorum_at_eviction.append(harness.world.has_quorum())
    result = await harness.restart(frozen.name)
    assert result.status is RestartStatus.DONE
    assert quorum_at_eviction == [True]


async def test_eviction_whose_reply_is_lost_is_not_repeated(tmp_path):
    harness = RestartHarness(tmp_path)

    def evict_without_reply(pod):
        harness.world.evict(pod)
        return NoResponse("timed out", harness.world.now)

    harness.cluster.on_evict = evict_without_reply
    result = await harness.restart("zk-1")
    assert result.status is RestartStatus.DONE
    assert harness.cluster.calls == ["evict zk-1"]


@pytest.mark.parametrize(
    ("code", "message", "status", "eviction"),
    [
        (403, "forbidden", RestartStatus.FORBIDDEN, EvictionState.NOT_EVICTED),
        (400, 'admission webhook "guard" denied the request', RestartStatus.BLOCKED, EvictionState.NOT_EVICTED),
        (502, "bad gateway", RestartStatus.FAILED, EvictionState.UNKNOWN),
    ],
)
async def test_refused_eviction_ends_by_the_timeout(tmp_path, code, message, status, eviction):
    harness = RestartHarness(tmp_path)
    harness.cluster.on_evict = lambda _: Rejection(code, "", message, harness.world.now)
    result = await harness.restart("zk-1", timeout=40.0)
    assert (result.status, result.eviction) == (status, eviction)
    assert message in result.message
    assert harness.world.now < 60


async def test_pod_that_an_operator_deletes_instead_is_followed(tmp_path):
    """Strimzi's Drain Cleaner denies the eviction, and has the operator roll the pod."""
    harness = RestartHarness(tmp_path)
    harness.cluster.on_evict = lambda _: Rejection(500, "", 'admission webhook "drain" denied', harness.world.now)
    harness.clock.call_later(20, lambda: harness.world.delete_pod(harness.world.find_pod("zk-1")))
    assert (await harness.restart("zk-1")).status is RestartStatus.DONE


async def test_member_that_does_not_return_ends_the_restart_at_the_timeout(tmp_path):
    harness = RestartHarness(tmp_path, never_starting={"zk-1"})
    result = await harness.restart("zk-1", timeout=60.0)
    assert (result.status, result.eviction) == (RestartStatus.BLOCKED, EvictionState.EVICTED)
    assert 60 <= result.seconds < 65
    assert harness.world.leases["default"].holder == ""


async def test_restart_without_enough_peers_gives_up_the_lease_early(tmp_path):
    harness = RestartHarness(tmp_path, ordered=False, unhealthy_policy="AlwaysAllow")
    for pod in harness.world.list_members():
        harness.world.crash(pod, math.inf)
    await harness.let_pass(30)
    result = await harness.restart("zk-0")
    assert (result.status, result.eviction) == (RestartStatus.BLOCKED, EvictionState.EVICTED)
    assert "zk-1 and zk-2" in result.message
    assert result.seconds < 100


async def test_stop_after_the_eviction_says_so_and_releases_the_lease(tmp_path):
    harness = RestartHarness(tmp_path)
    task = harness.start(await harness.review("zk-1"))
    await harness.clock.advance_until(lambda: bool(harness.evicted))
    harness.is_stopped = True
    result = await harness.wait_for(task)
    assert (result.status, result.eviction) == (RestartStatus.STOPPED, EvictionState.EVICTED)
    assert harness.world.leases["default"].holder == ""


async def test_nothing_is_evicted_while_the_user_is_asked_whether_to_stop(tmp_path):
    harness = RestartHarness(tmp_path)
    harness.is_asking = True
    task = harness.start(await harness.review("zk-1", timeout=10.0))
    await harness.let_pass(60)
    harness.is_stopped = True
    result = await harness.wait_for(task)
    assert (result.status, result.eviction) == (RestartStatus.STOPPED, EvictionState.NOT_EVICTED)
    assert harness.cluster.calls == []


async def test_member_that_returns_with_other_data_fails_the_restart(tmp_path):
    harness = RestartHarness(tmp_path)
    follower, _ = harness.followers
    harness.members.znodes = dict.fromkeys(("zk-0", "zk-1", "zk-2"), 500)
    task = harness.start(await harness.review(follower.name))
    await harness.clock.advance_until(lambda: bool(harness.evicted))
    harness.members.znodes[follower.name] = 300
    assert (await harness.wait_for(task)).status is RestartStatus.FAILED


@pytest.mark.sweep(keep=8)
@pytest.mark.parametrize("seed", range(60))
async def test_no_eviction_takes_a_voter_that_the_quorum_needs(tmp_path, seed):
    """Faults strike before the review, or between it and the run. The simulated servers are the witness."""
    rng = random.Random(seed)
    replicas = rng.choice((3, 5))
    harness = RestartHarness(tmp_path, seed=seed, replicas=replicas, ordered=False, budget_count=0)
    world = harness.world

    async def inject_faults():
        for pod in rng.sample(world.list_members(), rng.randint(0, replicas // 2)):
            rng.choice((world.crash, world.freeze))(pod, rng.choice((8, 40, math.inf)))
        await harness.let_pass(rng.uniform(0, 20))

    def check_quorum(key):
        serving = [pod for pod in world.list_members() if pod.serving_since <= world.now]
        others = [pod for pod in serving if pod.uid != key.uid]
        assert len(others) == len(serving) or len(others) >= world.majority

    harness.cluster.on_evict = check_quorum
    await inject_faults()
    review = await harness.review(f"zk-{rng.randrange(replicas)}", "no-budget", timeout=60.0)
    await inject_faults()
    if review.safety.blockers or review.safety.unacknowledged:
        return
    result = await harness.run(review)
    assert len(harness.evicted) == (result.eviction is EvictionState.EVICTED)
    assert world.leases["default"].holder == ""
