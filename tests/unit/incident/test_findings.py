"""What `incident` makes of the logs and Events of a start, a maintenance, and clients that are refused."""

import json

import pytest

from tests.tables import for_each, row
from tests.unit.incident.helpers import BASE_TIME
from tests.unit.incident.scene import (
    DIFF,
    FOLLOWS,
    FSYNC,
    LEADS,
    LOST,
    MISMATCH,
    NOT_SERVING,
    OVERSIZED,
    REFUSAL,
    SNAP,
    STARTED,
)
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.util.structs import replace


async def test_normal_start_is_no_incident(scene):
    scene.start()
    assert await scene.summarize() == "No incident found."
    assert not any(event.severe for event in scene.timeline)


@for_each({"CgroupV1": ("CgroupV1", "No incident found."), "Rebooted": ("Rebooted", "Problem: node reboot.")})
async def test_warning_of_a_kubelet_that_starts(scene, case, expected):
    node = {"kind": "Node", "name": scene.world.store.get_view().pods[0].node}
    for reason, kind in (("Starting", "Normal"), (case, "Warning")):
        stamp = format_log_stamp(BASE_TIME + 1)
        scene.events.append({"involvedObject": node, "reason": reason, "type": kind, "lastTimestamp": stamp})
    assert await scene.summarize() == expected


async def test_join_that_is_retried_at_the_start_is_no_incident(scene):
    for member in range(3):
        scene.log(7, member, STARTED)
    scene.log(8, 0, FOLLOWS, LOST)
    scene.log(9, 1, LEADS)
    scene.log(10, 0, FOLLOWS, DIFF)
    assert await scene.summarize() == "No incident found."


async def test_first_election_after_all_members_were_stopped_counts(scene):
    scene.report(0, "Killing", 1)
    scene.start()
    assert await scene.summarize() == "1 leader election. Problem: container stop."


async def test_probe_that_fails_long_after_the_start_is_dated_then(scene):
    scene.start()
    scene.report(0, "Unhealthy", 8, 700, message=NOT_SERVING)
    assert await scene.summarize() == "Problem: failed probe."
    assert "When       day 700\n" in scene.summary


@pytest.mark.parametrize("second", [20, 720])
async def test_clean_drain_is_named_and_blames_nothing(scene, second):
    scene.start()
    scene.drain_leader(second)
    assert await scene.summarize() == "Planned maintenance of node-2, with 1 leader election. No incident found."
    steps = [(event.kind, event.member) for event in scene.timeline if event.source == "maintenance"]
    assert steps == [("evict", "zk-1"), ("note", "zk-2"), ("gone", "zk-1"), ("rejoined", "zk-1")]


async def test_restart_of_the_leader_is_planned_by_its_event(scene):
    scene.start()
    scene.report(1, "Killing", 720)
    scene.elect(720, 1, leader=2, follower=0)
    assert (await scene.summarize()).startswith("Quorum was lost")

    scene.report(1, "ZktuiEvicted", 720, message="Evicted for a restart by ann@laptop/1")
    assert await scene.summarize() == "Planned maintenance of zk-1, with 1 leader election. No incident found."


async def test_long_election_is_an_incident_even_in_a_maintenance(scene):
    scene.start()
    scene.drain_leader(720, election_seconds=45)
    assert (await scene.summarize()).startswith("Quorum was lost for about 45s. 1 leader election.")


async def test_loss_is_not_planned_if_another_member_stopped_too(scene):
    scene.start()
    scene.drain_leader(720)
    scene.report(2, "Killing", 720)
    assert (await scene.summarize()).startswith("Quorum was lost")


async def test_election_soon_after_a_planned_one_is_counted_apart(scene):
    scene.start()
    scene.drain_leader(720)
    scene.elect(750, 2, leader=0, follower=2)
    headline = await scene.summarize()
    assert headline == "Quorum was lost for about 2s. 2 leader elections (1 planned). Planned maintenance of node-2."


async def test_election_whose_winner_has_lost_its_log_is_counted(scene):
    for member in (0, 2):
        scene.log(100, member, LOST)
        scene.log(101, member, FOLLOWS)
    assert await scene.summarize() == "Quorum was lost for about 1s. 1 leader election."


@for_each(
    {
        "just before": row(690, sentence="Problem: slow fsync."),
        "twelve minutes before": row(1, sentence="At another time: slow fsync."),
        "just after": row(730, sentence="Afterwards: slow fsync."),
    }
)
async def test_problem_is_linked_only_to_a_loss_of_its_episode(scene, case, sentence):
    scene.log(case, 1, FSYNC)
    scene.elect(720, 1, leader=2, follower=0)
    assert await scene.summarize() == f"Quorum was lost for about 1s. 1 leader election. {sentence}"


@for_each(
    {
        "too large for Netty": row([OVERSIZED], kind="oversized"),
        "too large for NIO": row(
            [
                "WARN Close of session 0x2\njava.io.IOException: Len error. A message from /10.2.0.7:51 with "
                "advertised length of 1200022 is either a malformed message or too large to process"
            ],
            kind="oversized",
        ),
        "a wrong password": row(
            [
                "WARN Client /10.2.0.7:51 failed to SASL authenticate: {}\njavax.security.sasl.SaslException: x",
                "WARN Closing client connection due to SASL authentication failure.",
            ],
            kind="auth",
        ),
        "a later zxid, which Netty logs twice": row(
            [
                "INFO " + REFUSAL.format("200000009"),
                "WARN Closing connection to /10.2.0.7:51\na.ServerCnxn$CloseRequestException: "
                + REFUSAL.format("200000009"),
            ],
            kind="later-zxid",
        ),
        "too many connections": row(["WARN Too many connections from /10.2.0.7 - max is 60"], kind="connections"),
    }
)
async def test_refused_client_is_named_once_with_its_pod(scene, case, kind):
    for second in range(3):
        scene.log(second, 0, *case)
    assert (await scene.summarize()).startswith("Problem: ")
    (event,) = scene.timeline
    assert (event.kind, event.count) == (kind, 3)
    assert event.text.endswith(": pod shop/cart-7 (10.2.0.7)")


async def test_pod_that_is_newer_than_the_line_is_not_named(scene):
    scene.log(10, 0, OVERSIZED)
    scene.client_pod = replace(scene.client_pod, created_at=BASE_TIME + 11)
    await scene.summarize()
    assert scene.timeline[0].text.endswith("jute.maxbuffer: 10.2.0.7")
    assert "cart-7" not in scene.summary


@for_each({"a few transactions ahead": ("200000009", False), "in a later epoch": ("d00000000", True)})
async def test_single_refusal_for_a_later_zxid(scene, case, expected):
    scene.log(10, 0, "INFO " + REFUSAL.format(case))
    await scene.summarize()
    assert scene.timeline[0].severe is expected


@pytest.mark.parametrize("message", ["/q count=3 limit=2", "/q [current bytes=8, hardByteLimit=5] Value:null"])
async def test_exceeded_quota_names_its_path(scene, message):
    scene.log(10, 0, f"WARN Message:Quota exceeded: {message}")
    assert await scene.summarize() == "Problem: exceeded quota."
    assert scene.timeline[0].text == "Quota exceeded on /q"


@for_each(
    {
        "without a sync": row([10], snap=-1000, is_named=True),
        "after a sync": row([10, 11], snap=8, is_named=False),
        "after a sync just before the period": row([1], snap=-5, is_named=False),
        "going on after a sync": row([10, 40, 70], snap=8, is_named=True),
    }
)
async def test_digest_mismatch(scene, case, snap, is_named):
    scene.log(snap, 0, SNAP)
    for second in case:
        scene.log(second, 0, MISMATCH, "ERROR First digest mismatch on txn: 7,1,5, '/db,#736563726574, expected is 1")
    assert await scene.summarize() == ("Problem: digest mismatches." if is_named else "No incident found.")
    assert "736563726574" not in repr(scene.timeline)


async def test_other_repeated_message_is_quoted_once(scene):
    for second in range(5):
        scene.log(
            300 * second, second % 2, f"WARN Incorrect password from /10.2.0.7:5{second} for session 0x1a{second}"
        )
    scene.log(2000, 0, "ERROR Only once")
    assert await scene.summarize() == "The logs repeat 1 message at WARN or ERROR."
    (event,) = scene.timeline
    quote = '"Incorrect password from /10.2.0.7:50 for session 0x1a0"'
    assert (event.count, event.text) == (5, f"WARN on zk-0 and zk-1: {quote}; 10.2.0.7 is pod shop/cart-7")


async def test_another_protocol_is_quoted_and_not_called_oversized(scene):
    scene.log(10, 0, *[OVERSIZED.replace("1200022", "1195725856")] * 2)
    await scene.summarize()
    assert [event.kind for event in scene.timeline] == ["repeated"]


async def test_quote_has_no_secret_and_no_escape_sequence(scene):
    scene.log(10, 0, *["ERROR Cannot log in\x1b]0;x with password=hunter2"] * 2)
    await scene.summarize()
    assert "Cannot log in" in scene.summary
    assert "\x1b" not in scene.summary
    assert "hunter2" not in repr(scene.timeline)


async def test_repeated_message_of_a_json_log(scene):
    text = json.dumps({"level": "WARN", "message": "Too busy to snap, skipping"})
    scene.world.logs.history["uid-zk-0"] += [LogLine("zk-0", "uid-zk-0", format_log_stamp(BASE_TIME + 1), text)] * 2
    await scene.summarize()
    assert 'zk-0, 2 times WARN: "Too busy to snap, skipping"' in scene.summary


async def test_only_the_most_frequent_messages_are_listed(scene):
    for length in range(60):
        scene.log(10, 0, *[f"WARN Oh{'h' * length}"] * (2 + length))
    await scene.summarize()
    assert min(event.count for event in scene.timeline) == 12
    assert "Only the 50 most frequent" in scene.summary


ROUTINE = (
    # ZooKeeper 3.4.14 to 3.10.0 log these at a start, for probes, and when a member was restarted.
    "WARN maxCnxns is not configured, using default value 0.",
    "WARN Empty contextPath",
    "WARN ServletContext@o.e.j.s.ServletContextHandler@2358{/,null,STARTING} has uncovered http methods for path: /*",
    "WARN Got zxid 0x100000001 expected 0x1",
    "WARN Commiting zxid 0x100000000 from /10.0.0.2:2888 not first!",
    "WARN Committing zxid 0x100000000 from /10.0.0.2:2888 not first!",
    "WARN Unexpected exception, tries=0, connecting to /10.0.0.2:2888\njava.net.ConnectException: Connection refused",
    "ERROR Unexpected exception causing shutdown while sock still open\njava.io.EOFException: null",
    "ERROR Unexpected exception in LearnerHandler: \njava.io.EOFException: null",
    "WARN ******* GOODBYE /10.0.0.1:36620 ********",
    "WARN CancelledKeyException causing close of session 0x1000120e3480001",
    "WARN Close of session 0x0\njava.io.IOException: ZooKeeperServer not running",
    "WARN Exception causing close of session 0x0: Connection reset",
    "WARN Unable to read additional data from client sessionid 0x1a, likely client has closed socket",
    "WARN Closing connection to /10.0.0.1:42318\njava.net.SocketException: Socket closed",
    "WARN Exception caught\njava.net.SocketException: Connection reset",
    "WARN Connection broken for id 3, my id = 1\njava.io.EOFException: null",
    "WARN Exception reading or writing challenge: {}\njava.io.EOFException: null",
    "WARN Interrupted while waiting for message on queue\njava.lang.InterruptedException: null",
    "WARN Interrupting SendWorker",
    "WARN Send worker leaving thread id 3 my id = 1",
    "WARN PeerState set to LOOKING",
    "WARN Closing connection to /127.0.0.1:40736\njava.io.IOException: Len error 369295617",
)


async def test_routine_warnings_are_left_out(scene):
    scene.log(10, 0, *ROUTINE * 3)
    assert await scene.summarize() == "No incident found."
    assert scene.timeline == ()
