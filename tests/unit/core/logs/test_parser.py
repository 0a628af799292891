"""Tests for parsing the log formats of the common ZooKeeper images."""

import random
import time

import pytest

from zktui.core.logs.events import infer_level, starts_event
from zktui.core.logs.parser import LogLevel, ParsedLine, parse_log_line
from zktui.core.logs.polls import is_poll
from zktui.core.zookeeper import own_sessions


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            "2026-09-21 14:13:20,123 [myid:1] - INFO  [main:o.a.z.s.q.QuorumPeerConfig@177] - Reading configuration",
            ParsedLine(LogLevel.INFO, "Reading configuration", "main:o.a.z.s.q.QuorumPeerConfig@177"),
        ),
        (
            # A thread name contains brackets, and the message may look like the end of the source field.
            "2026-09-21 14:13:20,123 [myid:2] - WARN  [Peer[myid=2](plain=[::]:2181):o.a.z.s.q.Learner@5] - a] - b",
            ParsedLine(LogLevel.WARN, "a] - b", "Peer[myid=2](plain=[::]:2181):o.a.z.s.q.Learner@5"),
        ),
        (
            "2026-09-21 14:13:20,123 [myid:] - ERROR [main:Main@1] - ",
            ParsedLine(LogLevel.ERROR, "", "main:Main@1"),
        ),
        (
            # Confluent: [%d] %p %m (%c)%n
            "[2026-09-21 14:13:20,123] WARN Cannot open channel to 2 at election address zk-1:3888 "
            "(org.apache.zookeeper.server.quorum.QuorumCnxManager)",
            ParsedLine(
                LogLevel.WARN,
                "Cannot open channel to 2 at election address zk-1:3888",
                "org.apache.zookeeper.server.quorum.QuorumCnxManager",
            ),
        ),
        (
            # Strimzi: %d{ISO8601} %p %m (%c) [%t]%n
            "2026-09-21 14:13:20,123 INFO Peer state changed: leading (org.apache.zookeeper.server.quorum.QuorumPeer) "
            "[QuorumPeer[myid=1](plain=127.0.0.1:12181)(secure=disabled)]",
            ParsedLine(
                LogLevel.INFO,
                "Peer state changed: leading",
                "QuorumPeer[myid=1](plain=127.0.0.1:12181)(secure=disabled):"
                "org.apache.zookeeper.server.quorum.QuorumPeer",
            ),
        ),
        (
            # Bitnami's scripts, with their color codes.
            "\x1b[38;5;6mzookeeper \x1b[38;5;5m14:13:20.12 \x1b[0m\x1b[38;5;3mWARN \x1b[0m ==> Anyone may log in",
            ParsedLine(LogLevel.WARN, "Anyone may log in", "zookeeper"),
        ),
        (
            # log4j 1 with the class before the message: %d{ISO8601} %-5p [%t] %c{2}: %m%n
            "2026-09-21 14:13:20,123 ERROR [main] quorum.QuorumPeer: Unexpected exception",
            ParsedLine(LogLevel.ERROR, "Unexpected exception", "main:quorum.QuorumPeer"),
        ),
        (
            # logback without a configuration
            "14:13:20.123 [main] DEBUG org.apache.zookeeper.ZooKeeper -- Client environment",
            ParsedLine(LogLevel.DEBUG, "Client environment", "main:org.apache.zookeeper.ZooKeeper"),
        ),
        (
            "2026-09-21 14:13:20,123 INFO Snapshotting (took 12 ms)",
            ParsedLine(LogLevel.INFO, "Snapshotting (took 12 ms)"),
        ),
        (
            '{"@timestamp":"2026-09-21T14:13:20Z","message":"fsync took 1210ms","logger_name":"o.a.z.FileTxnLog",'
            '"thread_name":"SyncThread:1","level":"WARN","level_value":30000}',
            ParsedLine(LogLevel.WARN, "fsync took 1210ms", "SyncThread:1:o.a.z.FileTxnLog"),
        ),
        (
            '{"message":"gone","log":{"level":"error","logger":"Learner"},'
            '"error":{"stack_trace":"java.io.EOFException\\n\\tat x"}}',
            ParsedLine(LogLevel.ERROR, "gone: java.io.EOFException", "Learner", "java.io.EOFException\n\tat x"),
        ),
        ('{"data":{"Severity":"critical"},"msg":"bad"}', ParsedLine(LogLevel.FATAL, "bad", "json")),
        ('{"neither": 1}', ParsedLine(LogLevel.NONE, '{"neither": 1}')),
        ('{"message": "cut of', ParsedLine(LogLevel.NONE, '{"message": "cut of')),
        ("{" * 20_000, ParsedLine(LogLevel.NONE, "{" * 20_000)),
        ('{"a":' * 20_000, ParsedLine(LogLevel.NONE, '{"a":' * 20_000)),
        (
            "\tat org.apache.zookeeper.Foo(Foo.java:1)",
            ParsedLine(LogLevel.NONE, "\tat org.apache.zookeeper.Foo(Foo.java:1)"),
        ),
        ("[14:13:20] WARNING: deprecated", ParsedLine(LogLevel.WARN, "[14:13:20] WARNING: deprecated")),
        ("x" * 80 + " ERROR", ParsedLine(LogLevel.NONE, "x" * 80 + " ERROR")),
        ("INFORMATION is not a level", ParsedLine(LogLevel.NONE, "INFORMATION is not a level")),
        ("", ParsedLine(LogLevel.NONE, "")),
    ],
)
def test_parse_log_line_extracts_level_message_and_source(text: str, expected: ParsedLine) -> None:
    assert parse_log_line(text) == expected


OWN_SESSION, OTHER_SESSION = 0x20000A1B2C0FFF, 0x300000000010002


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("Processing srvr command from /127.0.0.1:51788", True),
        # ZooKeeper 3.4 logs three lines for each query.
        ("Accepted socket connection from /127.0.0.1:51788", True),
        ("Closed socket connection for client /127.0.0.1:51788 (no session established for client)", True),
        (
            "Unable to read additional data from client, it probably closed the socket: "
            "address = /127.0.0.1:51788, session = 0x0",
            True,
        ),
        (f"Committing global session {OWN_SESSION:#x}", True),
        (f"Established session {OWN_SESSION:#x} with negotiated timeout 15000 for client /127.0.0.1:5", True),
        (f"Closed socket connection for client /127.0.0.1:5 which had sessionid {OWN_SESSION:#x}", True),
        (f"Processed session termination for sessionid: {OWN_SESSION:#x}", True),
        (f"Committing global session {OTHER_SESSION:#x}", True),  # it may be that of another zktui process
        (f"Closed socket connection for client /10.0.0.7:5 which had sessionid {OTHER_SESSION:#x}", False),
        ("Exception causing close of session 0x0: ZooKeeperServer not running", False),
        (f"Notification: n.zxid:{OWN_SESSION:#x}, no session", False),
        ("Processing stopped", False),
    ],
)
def test_is_poll_recognizes_queries_and_own_sessions(message: str, expected: bool) -> None:
    own_sessions.register_session(OWN_SESSION)
    line = f"2026-09-21 14:13:20,123 [myid:1] - INFO  [NIOWorkerThread-1:o.a.z.s.NIOServerCnxn@532] - {message}"
    assert is_poll(line) is expected


@pytest.mark.parametrize(
    ("text", "level"),
    [
        ("java.lang.OutOfMemoryError: Java heap space", LogLevel.ERROR),
        ("Terminating due to java.lang.OutOfMemoryError: Java heap space", LogLevel.ERROR),
        ('Exception in thread "main" java.lang.NoClassDefFoundError: x', LogLevel.ERROR),
        ("# A fatal error has been detected by the Java Runtime Environment:", LogLevel.ERROR),
        ("2026-09-21 14:13:20,123 INFO No Exception here", LogLevel.INFO),
        ("Using config: /conf/zoo.cfg", LogLevel.NONE),
    ],
)
def test_jvm_errors_that_bypass_logger_are_inferred_as_errors(text: str, level: LogLevel) -> None:
    assert infer_level(text) is level


LINE_FORMATS = {
    "log4j": "2026-09-21 14:13:20,{n:03d} [myid:1] - {level:<5} [main:Main@{n}] - {message}",
    "confluent": "[2026-09-21 14:13:20,{n:03d}] {level} {message} (org.apache.zookeeper.Main)",
    "strimzi": "2026-09-21 14:13:20,{n:03d} {level} {message} (org.apache.zookeeper.Main) [main]",
    "bitnami": "zookeeper 14:13:20.{n:02d} {level:<5} ==> {message}",
    "json": '{{"n":{n},"x":{{"level":"{level}"}},"message":"{message}"}}',
}
WORDS = ("fsync", "took", "[x]", "(y)", "a.b", "-", "INFO", "ERROR", "==>", "0x1f", "终わり", "é", "at", "{", "]")


@pytest.mark.parametrize("format_name", LINE_FORMATS)
def test_level_and_message_round_trip_in_every_format(format_name: str) -> None:
    rng = random.Random(format_name)
    for n in range(100):
        level = rng.choice([*LogLevel][1:])
        message = " ".join(rng.choices(WORDS, k=rng.randrange(1, 9)))
        text = LINE_FORMATS[format_name].format(n=n, level=level, message=message)
        parsed = parse_log_line(text)
        assert (parsed.level, parsed.message) == (level, message), text
        assert starts_event(text)


BACKTRACKING_FRAGMENTS = (
    *("2026-09-21 14:13:20,123 ", "[", "] ", " ", "INFO", " - ", "(", ")", ") [", "a.", "\x1b[", "m", "==>", "{", '"'),
    *("Unable to read additional data from client, ", "ession 0x", "Exception", "\t", "Processing ", " command from /"),
)


@pytest.mark.parametrize("seed", range(5))
def test_parsing_takes_linear_time(seed: int) -> None:
    """Parse a megabyte of text that makes regular expressions backtrack. Quadratic time would take minutes."""
    rng = random.Random(seed)
    for _ in range(8):
        prefix = "".join(rng.choices(BACKTRACKING_FRAGMENTS, k=rng.randrange(4)))
        unit = "".join(rng.choices(BACKTRACKING_FRAGMENTS, k=rng.randrange(1, 4)))
        text = prefix + unit * (1_000_000 // len(unit))
        started = time.thread_time()
        parse_log_line(text), starts_event(text), infer_level(text), is_poll(text)
        assert time.thread_time() - started < 2, (prefix, unit)


LOGGER = "org.apache.zookeeper.server.quorum.Leader$LearnerCnxAcceptor"


@pytest.mark.parametrize(
    "layout",
    [
        "[2026-09-21 14:13:20,123] WARN {message} ({logger})",
        "[2026-09-21 14:13:20,123] WARN {message} ({logger})\r",
        "2026-09-21 14:13:20,123 WARN {message} ({logger}) [main]",
        "2026-09-21T14:13:20,123 WARN {message} ({logger}) [QuorumPeer[myid=1](plain=[::]:2181)(secure=disabled)]",
        "2026-09-21 14:13:20,123 WARN {message} ({logger}) [ProcessThread(sid:1 cport:-1) [x]:]",
    ],
)
@pytest.mark.parametrize(
    "message",
    [
        "Not sufficient followers synced, only synced with sids: [ [1] ]",
        "java.io.IOException: Leader is gone",
        "zookeeper.snapCount - not set",
        "Cannot resolve a peer (zk-1.example.com) [retrying]",
        "Failed (java.io.EOFException)",
        "",
    ],
)
def test_trailing_logger_and_thread_are_no_part_of_the_message(layout: str, message: str) -> None:
    parsed = parse_log_line(layout.format(message=message, logger=LOGGER))
    assert parsed.message == message
    assert parsed.source.endswith(LOGGER)


@pytest.mark.parametrize("ending", ["(java.io.EOFException)", "(zk-1.example.com)", "(took 3 ms) [again]"])
def test_message_after_a_leading_logger_keeps_its_ending(ending: str) -> None:
    parsed = parse_log_line(f"2026-09-21 14:13:20,123 WARN [main] quorum.QuorumPeer: Failed {ending}")
    assert parsed == ParsedLine(LogLevel.WARN, f"Failed {ending}", "main:quorum.QuorumPeer")
