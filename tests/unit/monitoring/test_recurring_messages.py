"""The faults of clients and the errors that keep coming, in the lines that the UI or --plain follows."""

import json

import pytest

from tests.ui.fakes import FOLLOWER, LEADER, UNREACHABLE
from tests.waiting import wait_until
from zktui.core.logs.log_buffer import LogLine
from zktui.incident.message_sample import MAX_SLOT_EVENTS, WINDOW_SECONDS, MessageSample
from zktui.monitoring.message_monitor import OWN_STREAM_LINES, OWN_STREAM_PAUSE

CLIENT = "pod default/zk-2 (10.2.0.3)"
OVERSIZED = "WARN Closing connection to /10.2.0.3:51\njava.io.IOException: Len error 1200022"
AUTHENTICATION = "WARN Client /10.2.0.3:51 failed to SASL authenticate: DIGEST-MD5: digest response format violation"
QUOTA = "WARN Quota exceeded: /app [current count=11, softCountLimit=10]"
ZXID = "INFO Refusing session request for client /10.2.0.3:51 as it has seen zxid 0x{:x} our last zxid is 0x200000001"
ERROR = "ERROR Failed to take snapshot {}\njava.io.IOException: Read-only file system"
ROUTINE = "ERROR Unexpected exception in LearnerHandler: \njava.net.SocketException: Connection reset"


def stream(scene, ordinal, *entries):
    """Deliver each line in a batch of its own, as a live stream may."""
    for line in scene.make_lines(ordinal, *entries):
        scene.session.log_tap.listener(scene.get_pod(ordinal).key, [line])


async def repeat(scene, *entries, count=3, interval=10, members=(0,)):
    await scene.update()
    for index in range(count):
        scene.advance(interval)
        stream(scene, members[index % len(members)], *(entry.replace("{}", str(index)) for entry in entries))
        await scene.update()


@pytest.mark.parametrize(
    ("entry", "code", "figure"),
    [
        (OVERSIZED, "oversized-requests", CLIENT),
        (AUTHENTICATION, "failed-authentication", CLIENT),
        (QUOTA, "quota-exceeded", "/app"),
        (ZXID.format(0x3_0000_0001), "later-zxid", CLIENT),
    ],
)
async def test_fault_is_named_while_it_keeps_coming_on_any_member(scene, entry, code, figure):
    await repeat(scene, entry, members=(0, 1, 2))
    assert scene.codes == {code}
    assert scene.problems[code, "zk"].figure == figure

    scene.advance(61)
    await scene.update()
    assert not scene.codes


async def test_two_occurrences_or_one_burst_are_no_problem(scene):
    await repeat(scene, OVERSIZED, count=2)
    await repeat(scene, *[AUTHENTICATION] * 50, count=1)
    assert not scene.codes


@pytest.mark.parametrize(
    "entry",
    [
        ROUTINE,
        "WARN Something odd has happened",
        "WARN Closing connection to /127.0.0.1:51\njava.io.IOException: Len error 369295617",
        "INFO Got user-level KeeperException for /ERROR",
        ZXID.replace("{:x}", "20000001{}"),
    ],
    ids=["routine", "warning", "TLS handshake", "keyword in a path", "clients slightly ahead"],
)
async def test_messages_of_a_healthy_ensemble_are_no_problem(scene, entry):
    await repeat(scene, entry, count=8)
    assert not scene.codes


async def test_error_is_quoted_as_info_with_a_stable_summary(scene):
    await repeat(scene, ERROR)
    problem = scene.problems["repeated-error", "zk"]
    assert (problem.severity, problem.kind) == ("info", "ensemble")
    assert "Read-only file system" in problem.message

    await repeat(scene, ERROR.replace("{}", "7{}"), "ERROR Another", "ERROR Another", count=20)
    assert scene.problems["repeated-error", "zk"].summary == problem.summary


async def test_error_with_a_name_is_quoted_unless_another_rule_judges_it(scene):
    await repeat(scene, "ERROR First digest mismatch on txn: 0x1")
    assert not scene.codes
    await repeat(scene, "ERROR Failed to purge\njava.io.IOException: No space left on device")
    assert "No space left" in scene.problems["repeated-error", "zk"].message


async def test_error_is_quoted_without_secrets_or_escape_sequences(scene):
    await repeat(scene, "ERROR Login failed with password=hunter2 \x1b]0;title\x07")
    message = scene.problems["repeated-error", "zk"].message
    assert "hunter2" not in message
    assert "\x1b" not in message


async def test_errors_that_accompany_restarts_are_not_quoted(scene):
    for modes in [(FOLLOWER, LEADER, UNREACHABLE), (FOLLOWER, LEADER, FOLLOWER)] * 3:
        scene.world.poll(*modes)
        await repeat(scene, ERROR, count=2, interval=5)
        assert "repeated-error" not in scene.codes


async def test_ui_opens_no_stream_and_sees_the_lines_of_the_pane(scene):
    await scene.update()
    assert scene.world.logs.follow_calls == []

    pod = scene.get_pod(0).key
    pane = scene.session.log_tap.follow(pod, "zookeeper")
    for ago in (30, 20, 10):
        [line] = scene.make_lines(0, QUOTA, ago=ago)
        scene.world.logs.write(pod, line.text, stamp=line.stamp)
        assert (await anext(pane)).lines == (line,)
    await pane.aclose()
    scene.advance(5)
    await scene.update()
    assert scene.codes == {"quota-exceeded"}
    assert scene.world.logs.open_streams == []


async def test_plain_follows_the_logs_itself_and_pauses_under_a_flood(scene):
    logs = scene.world.logs
    scene.displayed = None
    await scene.update()
    assert len(logs.open_streams) == 3

    logs.write(scene.get_pod(0).key, *["INFO Hello"] * (OWN_STREAM_LINES + 1))
    await wait_until(lambda: "uid-zk-0" not in logs.open_streams)
    scene.advance(OWN_STREAM_PAUSE)
    await wait_until(lambda: "uid-zk-0" in logs.open_streams)

    await scene.monitor.close()
    assert logs.open_streams == []


async def test_flood_is_sampled_and_hides_no_other_keyword(scene):
    sample = MessageSample()
    for ago in range(600, 0, -1):
        sample.add(scene.make_lines(0, *[OVERSIZED] * 10, *([QUOTA] if ago == 5 else []), ago=ago))

    events = sample.list_events(since=0)
    assert len(events) <= MAX_SLOT_EVENTS * (WINDOW_SECONDS / 10 + 1) + 1
    assert sum("Quota" in event[0].text for event in events) == 1


async def test_lines_that_a_new_stream_repeats_count_once(scene):
    lines = [*scene.make_lines(0, QUOTA, ago=20), *scene.make_lines(0, QUOTA)]
    for _ in range(3):
        scene.session.log_tap.listener(scene.get_pod(0).key, lines)
    await scene.update()
    assert not scene.codes


async def test_json_lines_are_read_too(scene):
    text = json.dumps({"level": "error", "message": "Failed to take snapshot", "logger_name": "ZooKeeperServer"})
    for ago in (30, 20, 10):
        [line] = scene.make_lines(0, "INFO Hello", ago=ago)
        scene.session.log_tap.listener(scene.get_pod(0).key, [LogLine(line.pod, line.uid, line.stamp, text)])
    await scene.update()
    assert scene.codes == {"repeated-error"}
