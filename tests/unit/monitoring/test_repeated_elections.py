"""Elections that no restart explains, as the polls show them and as the logs do."""

import pytest

from tests.ui.fakes import FOLLOWER, LEADER, UNREACHABLE
from tests.unit.monitoring.history_scene import (
    FOLLOWS,
    GIVES_UP,
    HAS_QUORUM,
    LEADS,
    LOST,
    NOT_SYNCED,
    STARTED,
    STEPS_DOWN,
    SYNCED,
)
from zktui.core.diagnosis.facts import Activity
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.metrics import RequestCount
from zktui.core.zookeeper.types import MemberDetail, ServerMode
from zktui.monitoring.recent_history import MAX_LOOK_BACK_READS

ELECTIONS = ("repeated-elections", "zk")
LEADERS = (2, 1, 2)


async def elect(scene, leader, epoch):
    scene.advance(20)
    scene.serve(leader, epoch)
    await scene.update()


async def test_third_election_is_a_problem_for_ten_minutes(scene):
    await scene.update()
    for epoch, leader in enumerate(LEADERS, 13):
        assert not scene.codes
        assert scene.world.logs.read_calls == []
        await elect(scene, leader, epoch)
    assert scene.problems[ELECTIONS].figure.startswith("3 in")

    scene.advance(559)
    await scene.update()
    assert ELECTIONS in scene.problems
    scene.advance(2)
    await scene.update()
    assert not scene.codes


async def test_elections_name_a_heap_that_runs_out_without_a_restart(scene):
    await scene.update()
    scene.log(0, 1, "ERROR Severe unrecoverable error\njava.lang.OutOfMemoryError: Java heap space")
    for epoch, leader in enumerate(LEADERS, 13):
        await elect(scene, leader, epoch)

    problem = scene.problems[ELECTIONS]
    assert problem.message == "Leader elections keep repeating: out of Java heap on zk-1"
    assert problem.next_step.startswith("raise the heap size")


async def test_member_that_is_looking_comes_after_the_elections_while_they_go_on(scene):
    await scene.update()
    for epoch, leader in enumerate(LEADERS, 13):
        await elect(scene, leader, epoch)

    async def list_problems():
        scene.world.poll(ServerMode.LOOKING, FOLLOWER, LEADER, zxid=(15 << 32) + 9)
        await scene.update()
        return list(scene.problems)

    assert await list_problems() == [ELECTIONS, ("member-down", "zk-0")]
    assert "DNS" not in scene.problems["member-down", "zk-0"].next_step
    scene.advance(61)
    assert await list_problems() == [("member-down", "zk-0"), ELECTIONS]


async def test_failed_attempts_raise_the_epoch_but_count_as_one_election(scene):
    await scene.update()
    for _ in range(5):
        scene.world.poll(*[ServerMode.LOOKING] * 3)
        await scene.update()
    await elect(scene, 2, 30)
    assert not scene.codes


async def test_restarts_of_the_leader_explain_elections(scene):
    await scene.update()
    for epoch, leader in enumerate(LEADERS, 13):
        scene.advance(1)
        scene.restart(3 - leader)
        await elect(scene, leader, epoch)
    assert not scene.codes


async def test_leader_that_stays_away_may_have_been_stopped(scene):
    await scene.update()
    await elect(scene, 2, 13)
    await elect(scene, 1, 14)
    scene.world.poll(FOLLOWER, UNREACHABLE, LEADER, zxid=(15 << 32) + 9)
    await scene.update()
    assert ELECTIONS not in scene.problems

    await elect(scene, 2, 15)
    assert ELECTIONS in scene.problems


async def test_restarts_of_the_only_follower_explain_elections(scene):
    for epoch in range(12, 17):
        scene.advance(20)
        scene.restart(0)
        scene.world.poll(FOLLOWER, LEADER, UNREACHABLE, zxid=(epoch << 32) + 9)
        await scene.update()
    await elect(scene, 1, 16)
    assert not scene.codes


async def test_replaced_leader_that_still_claims_its_role_is_no_election(scene):
    await scene.update()
    for _ in range(3):
        await elect(scene, 2, 13)
        await elect(scene, 1, 12)
    assert not scene.codes


@pytest.mark.parametrize(
    "activity", [Activity(restarting=("default", "zk-0")), Activity(taken_down=frozenset({("default", "zk-0")}))]
)
async def test_run_explains_elections(scene, activity):
    scene.activity = activity
    await scene.update()
    for epoch, leader in enumerate(LEADERS, 13):
        await elect(scene, leader, epoch)
    assert not scene.codes


async def test_elections_do_not_count_while_restarts_would_go_unnoticed(scene):
    await scene.update()
    scene.world.fail_source(SourceKind.PODS, "timed out")
    for epoch, leader in enumerate(LEADERS, 13):
        await elect(scene, leader, epoch)
    assert ELECTIONS not in scene.problems


def log_elections(scene, *, old_leader_logs=(STEPS_DOWN,), count=3, interval=30):
    for index, leader in enumerate(LEADERS[:count]):
        ago = 100 - interval * index
        scene.log(ago, 0, LOST)
        scene.log(ago, leader, LOST)
        scene.log(ago - 1, leader, LEADS, HAS_QUORUM)
        scene.log(ago - 1, 0, FOLLOWS, SYNCED)
        scene.log(ago - 2, 3 - leader, *old_leader_logs)
        scene.log(ago - 3, 3 - leader, FOLLOWS, SYNCED)
    scene.serve(LEADERS[count - 1], 12, leader_seconds=40)


@pytest.mark.parametrize("interval", [30, 5])
async def test_status_looks_back_under_a_young_leader(scene, interval):
    log_elections(scene, interval=interval)
    await scene.run_status()
    assert scene.problems[ELECTIONS].figure.startswith("3 in")


async def test_ui_looks_back_when_the_leaders_age_arrives_late(scene):
    log_elections(scene)
    scene.change_reports(detail=None)
    await scene.update()
    assert not scene.world.logs.read_calls

    scene.change_reports(detail=MemberDetail(leader_uptime=40_000))
    await scene.update()
    await scene.update()

    assert scene.problems[ELECTIONS].figure.startswith("3 in")
    assert len(scene.world.logs.read_calls) == 3


async def test_ui_looks_back_once_and_adds_what_it_watches(scene):
    log_elections(scene, count=2)
    await scene.update()
    assert not scene.codes
    await elect(scene, 2, 13)
    assert scene.problems[ELECTIONS].figure.startswith("3 in")
    assert len(scene.world.logs.read_calls) == 3


@pytest.mark.parametrize(("timeouts", "is_named"), [(1, True), (1000, False)])
async def test_ui_continues_a_look_back_that_timed_out_but_not_forever(scene, monkeypatch, timeouts, is_named):
    read = scene.world.logs.read
    calls = []

    async def read_slowly(pod, container, log_range):
        calls.append(pod)
        if calls.count(pod) <= timeouts:
            raise TimeoutError
        async for batch in read(pod, container, log_range):
            yield batch

    monkeypatch.setattr(scene.world.logs, "read", read_slowly)
    log_elections(scene)
    await scene.update()
    assert (ELECTIONS in scene.problems) == is_named
    assert len(calls) == 3 * min(timeouts + 1, MAX_LOOK_BACK_READS)


@pytest.mark.parametrize("old_leader_logs", [(STARTED,), (STEPS_DOWN, STARTED)])
async def test_logged_elections_after_which_the_old_leader_started_anew_do_not_count(scene, old_leader_logs):
    log_elections(scene, old_leader_logs=old_leader_logs)
    await scene.run_status()
    assert scene.world.logs.read_calls
    assert not scene.codes


async def test_followers_that_return_to_the_same_leader_are_no_election(scene):
    for follower in (0, 2):
        scene.log(130, follower, LOST)
        scene.log(129, follower, FOLLOWS, SYNCED)
    log_elections(scene, count=2)

    await scene.run_status()

    assert scene.world.logs.read_calls
    assert not scene.codes


async def test_logged_attempts_in_which_nobody_served_do_not_count(scene):
    for ago in (200, 160, 120, 80):
        scene.log(ago, 1, LEADS)
        scene.log(ago - 20, 1, GIVES_UP)
        for follower in (0, 2):
            scene.log(ago, follower, FOLLOWS)
            scene.log(ago - 20, follower, NOT_SYNCED)
    scene.log(40, 1, LEADS, HAS_QUORUM)
    scene.serve(1, 12, leader_seconds=40)
    await scene.run_status()
    assert not scene.codes


@pytest.mark.parametrize(("epoch", "leader_seconds"), [(12, 601), (3, 40), (12, None)])
async def test_no_log_is_read_under_an_old_leader_or_an_early_epoch(scene, epoch, leader_seconds):
    scene.serve(1, epoch, leader_seconds=leader_seconds)
    await scene.run_status()
    await scene.update()
    assert scene.world.logs.read_calls == scene.world.logs.follow_calls == []


@pytest.mark.parametrize(("received", "is_asked"), [(500, True), (50_000, False)])
async def test_leader_without_mntr_is_asked_for_its_age_only_if_it_has_received_little(
    scene, monkeypatch, received, is_asked
):
    async def read_metrics(*_):
        return MemberDetail(leader_uptime=40_000)

    monkeypatch.setattr(scene.session.members, "read_metrics", read_metrics)
    log_elections(scene)
    scene.change_reports(detail=None, requests=RequestCount(scene.world.clock.now(), received))
    await scene.run_status()
    assert (ELECTIONS in scene.problems) == is_asked
