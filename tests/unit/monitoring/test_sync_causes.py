"""Members that a sync keeps from serving, as their logs show it."""

from tests.ui.fakes import FOLLOWER, LEADER, UNREACHABLE
from tests.unit.monitoring.history_scene import FOLLOWS, GIVES_UP, HAS_QUORUM, LEADS, NOT_SYNCED, SNAP, STARTED
from zktui.core.diagnosis.facts import Activity
from zktui.core.zookeeper.types import ServerMode
from zktui.monitoring import role_logs

LOOKING = ServerMode.LOOKING
ALL_TIME_OUT = dict.fromkeys(("zk-0", "zk-1", "zk-2"), "SyncTimeout")


def list_reasons(scene):
    problems = (problem for (code, _), problem in scene.problems.items() if code == "member-down")
    return {problem.subject: problem.cause.reason for problem in problems if problem.cause is not None}


def log_failed_term(scene, ago, *, leader=1, follower_logs=(FOLLOWS, SNAP), follower_seconds=22):
    scene.log(ago, leader, LEADS)
    scene.log(ago - 20, leader, GIVES_UP)
    for follower in {0, 1, 2} - {leader}:
        scene.log(ago, follower, *follower_logs)
        scene.log(ago - follower_seconds, follower, NOT_SYNCED)
    scene.world.poll(LOOKING, LOOKING, LOOKING)


async def test_leader_that_gives_up_on_syncing_followers_explains_all_members(scene):
    log_failed_term(scene, 30)
    await scene.run_status()
    assert list_reasons(scene) == ALL_TIME_OUT
    assert len({problem.cause for problem in scene.problems.values() if problem.cause is not None}) == 1


async def test_cause_stays_through_the_next_attempt_and_ends_with_the_outage(scene):
    log_failed_term(scene, 30)
    await scene.update()
    assert scene.world.logs.read_calls == []
    scene.advance(4)
    await scene.update()
    assert list_reasons(scene) == ALL_TIME_OUT

    scene.log(0, 2, LEADS)
    scene.log(0, 1, FOLLOWS, SNAP)
    scene.advance(5)
    await scene.update()
    assert list_reasons(scene) == ALL_TIME_OUT

    scene.serve(2, 13)
    await scene.update()
    scene.world.poll(LOOKING, LOOKING, LOOKING)
    await scene.update()
    assert list_reasons(scene) == {}


async def test_followers_that_never_reach_the_leader_are_no_slow_sync(scene):
    log_failed_term(scene, 30, follower_logs=(FOLLOWS,))
    await scene.run_status()
    assert list_reasons(scene) == {}


async def test_sync_that_breaks_off_early_is_no_slow_sync(scene):
    log_failed_term(scene, 30, follower_seconds=1)
    await scene.run_status()
    assert list_reasons(scene) == {}


async def test_old_timeout_explains_nothing(scene):
    log_failed_term(scene, 400)
    await scene.run_status()
    assert list_reasons(scene) == {}


async def test_timeout_before_the_leader_served_again_explains_nothing(scene):
    log_failed_term(scene, 60)
    scene.log(30, 1, LEADS, HAS_QUORUM)
    await scene.run_status()
    assert list_reasons(scene) == {}


async def test_first_attempt_without_a_quorum_is_in_progress(scene):
    scene.log(8, 1, LEADS)
    scene.log(8, 0, FOLLOWS, SNAP)
    scene.world.poll(LOOKING, LOOKING, LOOKING)
    await scene.run_status()
    assert list_reasons(scene) == {"zk-0": "Syncing", "zk-1": "Syncing"}


async def test_no_log_is_read_if_too_few_members_respond_for_an_election(scene):
    scene.world.poll(LOOKING, UNREACHABLE, UNREACHABLE)
    await scene.run_status()
    assert scene.world.logs.read_calls == []


async def test_long_sync_under_a_quorum_is_in_progress(scene):
    scene.log(200, 0, FOLLOWS, SNAP)
    scene.world.poll(LOOKING, LEADER, FOLLOWER)
    await scene.run_status()
    assert list_reasons(scene) == {"zk-0": "Syncing"}
    assert "DNS" not in scene.problems["member-down", "zk-0"].next_step
    assert [pod.name for pod, _ in scene.world.logs.read_calls] == ["zk-0"]

    scene.activity = Activity(restarting=("default", "zk-0"))
    await scene.run_status()
    assert scene.problems["member-down", "zk-0"].severity == "info"


async def test_sync_of_an_earlier_process_is_over(scene):
    scene.log(200, 0, FOLLOWS, SNAP, STARTED)
    scene.world.poll(LOOKING, LEADER, FOLLOWER)
    await scene.run_status()
    assert list_reasons(scene) == {}


async def judge_failed_syncs(scene, *durations):
    for index, seconds in enumerate(durations):
        ago = 10 + 50 * (len(durations) - index)
        scene.log(ago, 0, FOLLOWS, SNAP)
        scene.log(ago - seconds, 0, NOT_SYNCED)
    scene.log(5, 0, FOLLOWS, SNAP)
    scene.world.poll(LOOKING, LEADER, FOLLOWER)
    await scene.run_status()
    return list_reasons(scene).get("zk-0")


async def test_one_failed_sync_under_a_quorum_is_worth_another_wait(scene):
    assert await judge_failed_syncs(scene, 40) == "Syncing"


async def test_two_syncs_under_a_quorum_that_outlast_init_limit_time_out(scene):
    assert await judge_failed_syncs(scene, 40, 40) == "SyncTimeout"


async def test_syncs_that_keep_failing_sooner_have_another_cause(scene):
    assert await judge_failed_syncs(scene, 3, 3) is None


async def test_log_that_cannot_be_read_to_its_end_or_has_a_gap_shows_no_sync(scene, monkeypatch):
    monkeypatch.setattr(role_logs, "TAIL_LINES", 30)
    scene.log(20, 0, FOLLOWS, SNAP)
    scene.world.poll(LOOKING, LEADER, FOLLOWER)
    await scene.update()

    async def read_again():
        scene.advance(5)
        await scene.update()
        return list_reasons(scene)

    assert await read_again() == {"zk-0": "Syncing"}
    scene.world.logs.read_errors["uid-zk-0"] = "its node does not respond"
    assert await read_again() == {}
    scene.world.logs.read_errors.clear()
    assert await read_again() == {"zk-0": "Syncing"}
    scene.log(0, 0, NOT_SYNCED, *["INFO Hello"] * 30)
    assert await read_again() == {}
