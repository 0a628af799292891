"""When an outage began and ended, and how well that is known. The lines are as ZooKeeper 3.9.4 logs them."""

import random

import pytest

from tests.tables import for_each, row
from tests.unit.incident.helpers import BASE_TIME
from tests.unit.incident.scene import DIFF, FOLLOWS, FSYNC, LEADS, LOST, SNAP, STARTED
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.timing import ServerTiming
from zktui.core.zookeeper.types import EnsembleConfig, ServerMode
from zktui.incident.quorum_loss import find_quorum_losses
from zktui.logs.timestamps import format_log_stamp
from zktui.util.structs import replace

FOLLOWER_ERROR = "WARN Exception when following the leader\n{}\n\tat org.apache.zookeeper.server.quorum.{}"
READ_TIMEOUT = "java.net.SocketTimeoutException: Read timed out"
TIMED_OUT = FOLLOWER_ERROR.format(READ_TIMEOUT, "Follower.followLeader(Follower.java:125)")
SYNC_FAILED = FOLLOWER_ERROR.format(READ_TIMEOUT, "Learner.syncWithLeader(Learner.java:604)")
DISCONNECTED = (
    "INFO Disconnected from leader (with address: zk-1.zk-hs/10.0.0.2:2888). Was connected for 9ms. Sync state: true"
)
SYNCED = "INFO Learner received UPTODATE message"
HAS_QUORUM = "INFO Have quorum of supporters, sids: [[1, 3]]; starting up and setting last processed zxid: 0x{}00000000"
STEPPED_DOWN = "INFO Shutdown called. For the reason Not sufficient followers synced, only synced with sids: [ [2] ]"
GAVE_UP = "INFO Shutdown called. For the reason Waiting for a quorum of followers, only synced with sids: [ [3] ]"
GOODBYE = "WARN ******* GOODBYE /10.0.0.1:58266 ********"
FOLLOWER_SILENT = f"ERROR Unexpected exception in LearnerHandler: \n{READ_TIMEOUT}"
EXPIRY = "INFO Expiring session 0x1000000000{}, timeout of 4000ms exceeded"
VOTE = "INFO Notification: my state:LOOKING; n.sid:3, n.state:LOOKING, n.leader:3, n.round:0x1, n.peerEpoch:0x{:x}, n."
TEN_SECONDS = ServerTiming(tick_time=2000, sync_limit=5)


def set_timing(scene, timing):
    scene.view_changes["config"] = EnsembleConfig(servers=(), timing=timing)


def elect(scene, second, *, serving_at=None):
    """Let zk-2 lead zk-0."""
    scene.log(second, 2, LEADS)
    scene.log(second, 0, FOLLOWS, DIFF)
    scene.log(serving_at or second, 2, HAS_QUORUM.format("c"))
    scene.log(serving_at or second, 0, SYNCED)


def lose_leader(scene, second, how):
    for member in (0, 2):
        scene.log(second, member, how, DISCONNECTED)


@for_each(
    {
        "killed": row(LOST, timing=TEN_SECONDS, length="about 1s"),
        "silent": row(TIMED_OUT, timing=TEN_SECONDS, length="an estimated 11s"),
        "silent, with longer limits": row(
            TIMED_OUT, timing=ServerTiming(tick_time=3000, sync_limit=10), length="an estimated 31s"
        ),
        "silent, without settings": row(TIMED_OUT, timing=None, length="at least 1s"),
        "silent, without syncLimit": row(TIMED_OUT, timing=ServerTiming(tick_time=2000), length="at least 1s"),
        "the followers were still syncing": row(SYNC_FAILED, timing=TEN_SECONDS, length="at least 1s"),
    }
)
async def test_length_of_the_outage_after_a_lost_leader(scene, case, timing, length):
    set_timing(scene, timing)
    lose_leader(scene, 100, case)
    elect(scene, 101)

    assert (await scene.summarize()).startswith(f"Quorum was lost for {length}.")
    assert ("It was longer" in scene.summary) is length.startswith("at least")


async def test_silent_leader_is_named_where_the_outage_begins(scene):
    set_timing(scene, TEN_SECONDS)
    lose_leader(scene, 100, TIMED_OUT)
    elect(scene, 101)
    scene.log(400, 1, GOODBYE, STEPPED_DOWN)

    assert "The leader zk-1 stopped answering." in await scene.summarize()
    assert scene.list_lines()[0] == (90, "zk-1", "The leader stopped answering (estimated)")
    assert "lost day 90 to 101" in scene.summary
    assert [event.count for event in scene.timeline if event.kind == "leader-lost"] == [1, 1]


async def test_one_follower_that_times_out_is_no_outage(scene):
    set_timing(scene, TEN_SECONDS)
    scene.log(100, 0, TIMED_OUT, DISCONNECTED)
    scene.log(130, 0, FOLLOWS, DIFF, SYNCED)

    assert await scene.summarize() == "A member lost its connection to the leader."


@for_each(
    {
        "silent": row([FOLLOWER_SILENT, GOODBYE], length="an estimated 30s"),
        "killed": row([GOODBYE], length="about 20s"),
    }
)
async def test_leader_without_followers_had_no_quorum_before_it_stepped_down(scene, case, length):
    set_timing(scene, TEN_SECONDS)
    scene.log(100, 1, *case)
    scene.log(102, 1, STEPPED_DOWN)
    elect(scene, 120)

    assert (await scene.summarize()).startswith(f"Quorum was lost for {length}.")


async def test_leader_that_thaws_after_its_only_follower_gave_up(scene):
    set_timing(scene, TEN_SECONDS)
    scene.log(100, 0, TIMED_OUT)
    scene.log(150, 1, GOODBYE, STEPPED_DOWN)
    elect(scene, 151)

    assert (await scene.summarize()).startswith("Quorum was lost for at least 1s.")


async def test_leader_that_was_killed_while_it_stalled(scene):
    scene.log(95, 1, FSYNC)
    lose_leader(scene, 100, LOST)
    elect(scene, 101)

    assert (await scene.summarize()).startswith("Quorum was lost for at least 1s.")


@pytest.mark.parametrize("follower_lines", [[SYNCED], []], ids=["3.9", "3.4"])
async def test_outage_lasts_until_the_new_leader_serves(scene, follower_lines):
    lose_leader(scene, 100, LOST)
    scene.log(101, 0, FOLLOWS, SNAP)
    scene.log(101, 2, LEADS)
    scene.log(108, 2, HAS_QUORUM.format("c"))
    scene.log(108, 0, *follower_lines)

    assert await scene.summarize() == "Quorum was lost for about 8s. 1 leader election."


def fail_to_sync(scene, second):
    scene.log(second, 2, LEADS)
    for member in (0, 1):
        scene.log(second, member, FOLLOWS, SNAP)
        scene.log(second + 10, member, SYNC_FAILED)
    scene.log(second + 10, 2, GAVE_UP)


async def test_elections_whose_syncs_never_finish_are_one_outage(scene):
    lose_leader(scene, 100, LOST)
    fail_to_sync(scene, 101)
    fail_to_sync(scene, 112)
    elect(scene, 130)

    assert (await scene.summarize()).startswith("Quorum was lost for about 30s. 3 leader elections.")
    transfers = [event for event in scene.timeline if event.kind == "snap"]
    assert {(event.text.split()[0], event.severe) for event in transfers} == {("Began", True)}


async def test_election_that_still_waits_for_its_followers_has_not_ended_the_outage(scene):
    scene.view_changes["quorum"] = replace(scene.view.quorum, health=QuorumHealth.NO_QUORUM)
    lose_leader(scene, 100, LOST)
    scene.log(101, 2, LEADS)
    scene.log(101, 0, FOLLOWS, SNAP)

    await scene.summarize()
    assert "lost day 100, no recovery" in scene.summary


@for_each(
    {
        "finished": row([SYNCED], text="Synced a full snapshot from the leader (SNAP)"),
        "in progress": row([], text="Began to sync a full snapshot from the leader (SNAP)"),
        "killed meanwhile": row(
            [STARTED, FOLLOWS, SYNCED], text="Began to sync a full snapshot from the leader (SNAP)"
        ),
        "failed": row([SYNC_FAILED], text="Began to sync a full snapshot from the leader (SNAP), but did not finish"),
    }
)
async def test_snapshot_is_called_synced_only_once_it_is(scene, case, text):
    scene.log(100, 0, FOLLOWS, SNAP)
    scene.log(110, 0, *case)

    await scene.summarize()
    assert [event.text for event in scene.timeline if event.kind == "snap"] == [text]


@pytest.mark.parametrize("known_from", ["its log", "its srvr"])
async def test_observer_is_no_voter(scene, known_from):
    if known_from == "its log":
        scene.log(10, 2, "WARN Exception when observing the leader\njava.io.EOFException: null")
    else:
        *voters, observer = scene.view.members
        report = replace(observer.report, mode=ServerMode.OBSERVER)
        scene.view_changes["members"] = (*voters, replace(observer, report=report))
    scene.log(10, 2, DISCONNECTED)
    scene.log(1800, 0, DISCONNECTED)
    scene.log(1845, 0, FOLLOWS)

    assert await scene.summarize() == "A member lost its connection to the leader."


async def test_followers_that_reconnect_at_different_times_are_no_outage_at_the_level_warn(scene):
    scene.world.logs.history.clear()
    scene.log(10, 0, LOST)
    scene.log(1800, 2, LOST)

    assert await scene.summarize() == "A member lost its connection to the leader."


async def test_two_elections_are_not_one_long_outage_at_the_level_warn(scene):
    scene.world.logs.history.clear()
    for second in (10, 1800):
        scene.log(second, 0, LOST)
        scene.log(second, 2, LOST)

    await scene.summarize()
    assert "lost 2 times; last day 1800" in scene.summary


async def test_epoch_shows_the_elections_of_deleted_pods(scene):
    scene.created_at = BASE_TIME + 100
    current = scene.view.members[1].report.zxid.epoch
    scene.log(100, 2, VOTE.format(current - 2), VOTE.format(current))

    assert await scene.summarize() == "The epoch rose by 2, so elections are missing from the logs."
    assert f"from {current - 2} to {current}" in scene.summary
    assert "no loss found" not in scene.summary


async def test_pods_of_a_new_ensemble_have_replaced_none(scene):
    scene.created_at = BASE_TIME + 1
    scene.start()
    scene.log(9, 1, HAS_QUORUM.format(1))
    lose_leader(scene, 100, LOST)
    elect(scene, 101)

    await scene.summarize()
    assert "deleted pods" not in scene.summary


@pytest.mark.parametrize("is_volume_empty", [False, True])
async def test_replaced_pod_without_an_election_is_no_incident(scene, is_volume_empty):
    scene.created_at = BASE_TIME + 100
    current = scene.view.members[1].report.zxid.epoch
    scene.log(100, 2, VOTE.format(0 if is_volume_empty else current), VOTE.format(current))

    assert await scene.summarize() == "No incident found."
    assert "epoch" not in scene.summary


@for_each({"one": row(1, headline="No incident found."), "two": row(2, headline="Problem: expired sessions.")})
async def test_expired_sessions(scene, case, headline):
    scene.log(10, 1, *map(EXPIRY.format, range(case)))

    assert await scene.summarize() == headline
    assert [event.kind for event in scene.timeline] == ["expired"]


async def test_leader_that_has_been_replaced_expires_no_session(scene):
    scene.log(80, 1, *map(EXPIRY.format, range(2)))
    lose_leader(scene, 100, TIMED_OUT)
    elect(scene, 101)
    scene.log(110, 1, *map(EXPIRY.format, range(2, 5)))
    scene.log(111, 1, STEPPED_DOWN)

    await scene.summarize()
    expiries = [(event.count, event.severe) for event in scene.timeline if event.kind == "expired"]
    assert expiries == [(2, True), (3, False)]


@pytest.mark.parametrize(("thread", "is_severe"), [("FollowerRequestProcessor:1", False), ("SyncThread:1", True)])
async def test_thread_that_only_lost_its_leader_is_no_problem(scene, thread, is_severe):
    scene.log(10, 0, f"ERROR Severe unrecoverable error, from thread : {thread}")

    await scene.summarize()
    assert scene.timeline[0].severe is is_severe


@pytest.mark.parametrize(
    "layout",
    [
        "2026-09-21 14:13:20,123 INFO {} (org.apache.zookeeper.server.quorum.Leader) [QuorumPeer[myid=2](plain=:2181)]",
        "[2026-09-21 14:13:20,123] INFO {} (org.apache.zookeeper.server.quorum.Leader)",
    ],
    ids=["Strimzi", "Confluent"],
)
async def test_quoted_reason_is_without_the_logger(scene, layout):
    text = layout.format(STEPPED_DOWN.removeprefix("INFO "))
    scene.world.logs.history["uid-zk-1"].append(LogLine("zk-1", "uid-zk-1", format_log_stamp(BASE_TIME + 5), text))

    await scene.summarize()
    assert scene.timeline[0].text.endswith("only synced with sids: [ [2] ]")


@pytest.mark.parametrize("seed", range(20))
async def test_any_lines_give_ordered_losses_and_a_line_for_each_problem(scene, seed):
    rng = random.Random(seed)
    lines = [STARTED, LEADS, FOLLOWS, SNAP, SYNCED, LOST, TIMED_OUT, SYNC_FAILED, DISCONNECTED, STEPPED_DOWN, GAVE_UP]
    lines += [GOODBYE, FOLLOWER_SILENT, HAS_QUORUM.format(2), EXPIRY.format(1), EXPIRY.format(2), FSYNC]
    set_timing(scene, TEN_SECONDS)
    second = 0
    for _ in range(80):
        second += rng.choice((0.1, 1, 5, 70))
        scene.log(second, rng.randrange(3), rng.choice(lines))

    await scene.summarize()
    losses = list(find_quorum_losses(scene.timeline, 3, 10.0))
    times = [time for loss in losses for time in (loss.started_at, loss.ended_at) if time is not None]
    assert losses
    assert times == sorted(times)
    problems = {(event.member, event.text) for event in scene.timeline if event.is_problem}
    assert problems <= {(entry.member, entry.text) for entry in scene.entries}
