"""Tests for `StreamFilter`, which filters a log stream and adds context lines."""

import json
import random

import pytest

from tests.unit.logs.buffer_helpers import TRACE, apply_filter, get_texts, make_event, make_line
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.incident.step_markers import to_step_marker
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter, StreamFilter
from zktui.logs.markers import make_marker
from zktui.logs.query import SearchQuery
from zktui.safety.journal.event import JournalEvent


def extract_messages(lines: list[LogLine | None]) -> list[str]:
    return ["--" if line is None else line.text.split(" - ")[-1] for line in lines]


def test_context_lines_surround_matches_and_gaps_are_marked() -> None:
    lines = [line for n in range(12) for line in make_event("match" if n in (3, 4, 9) else f"line {n}")]
    output = extract_messages(StreamFilter(LogFilter(SearchQuery("match")), 1).feed(lines))
    assert output == ["line 2", "match", "match", "line 5", "--", "line 8", "match", "line 10"]
    assert extract_messages(StreamFilter(LogFilter(SearchQuery("match"))).feed(lines)) == ["match"] * 3


def test_poll_lines_are_not_used_as_context() -> None:
    poll = make_event("Processing srvr command from /1.2.3.4:5")
    lines = [*make_event("before"), *poll, *make_event("match"), *poll, *make_event("after")]
    output = extract_messages(StreamFilter(LogFilter(SearchQuery("match")), 1).feed(lines))
    assert output == ["before", "match", "after"]


CHALLENGE = "Exception reading or writing challenge"
FRAMES = (
    "\tat java.io.DataInputStream.readFully(DataInputStream.java:203)",
    "\tat java.lang.Thread.run(Thread.java:840)",
)


@pytest.mark.parametrize("level", [LogLevel.NONE, LogLevel.WARN])
@pytest.mark.parametrize("split", range(4, 10))
def test_only_an_empty_election_connection_is_hidden_with_its_stack_trace(level: LogLevel, split: int) -> None:
    empty = make_event(CHALLENGE, "WARN ", "java.io.EOFException: null", *FRAMES)
    failure = make_event(CHALLENGE, "WARN ", "java.net.SocketTimeoutException: Read timed out", *FRAMES, pod="zk-1")
    crash = make_line('Exception in thread "main" java.lang.OutOfMemoryError')
    on_3_4 = make_event(f"{CHALLENGE}: java.io.EOFException", "WARN ", pod="zk-2")
    lines = [*(line for pair in zip(empty, failure, strict=True) for line in pair), crash, *on_3_4]
    stream_filter, buffer = StreamFilter(LogFilter(level=level)), LogBuffer(100)
    buffer.set_filter(LogFilter(level=level))
    output = [line for batch in (lines[:split], lines[split:]) for line in stream_filter.feed(batch)]
    buffer.extend(lines[:split])
    buffer.extend(lines[split:])
    expected = [line.text for line in (*failure, crash)]
    assert ([line.text for line in output], get_texts(buffer)) == (expected, expected)
    apply_filter(buffer, LogFilter(level=level), step=3)
    assert get_texts(buffer) == expected
    apply_filter(buffer, LogFilter(level=level, show_polls=True))
    assert len(buffer) == len(StreamFilter(buffer.filter).feed(lines)) == len(lines)


def make_request(port, preposition="from "):
    return make_event(f"Received connection request {preposition}/10.4.0.9:{port}")


def make_json_line(message, **fields):
    return make_line(json.dumps({"level": "INFO", "message": message, **fields}))


EMPTY_CONNECTION = make_event(CHALLENGE, "WARN ", "java.io.EOFException: null", *FRAMES)
PATH_TESTS = {
    "3.4": [*make_request(51, ""), *make_event(f"{CHALLENGE}: java.io.EOFException", "WARN ")],
    "3.5": [*make_request(51), *make_event(f"{CHALLENGE}: {{}}", "WARN ", "java.io.EOFException: null", *FRAMES)],
    "3.6 and later": [*make_request(51), *EMPTY_CONNECTION],
    "port unification": [
        *make_request(51),
        *make_event("Accepted plaintext connection from /10.4.0.9:51"),
        *EMPTY_CONNECTION,
    ],
    "two at once with SASL": [*make_request(51), *make_request(52), *EMPTY_CONNECTION, *EMPTY_CONNECTION],
    "JSON": [
        make_json_line("Received connection request from {}", arguments=["/10.4.0.9:51"]),
        make_json_line(CHALLENGE, stack_trace="java.io.EOFException: null"),
    ],
}


@pytest.mark.parametrize("query", ["", "connection"])
@pytest.mark.parametrize("batch_size", [1, 2, 100])
@pytest.mark.parametrize("name", PATH_TESTS)
def test_request_of_a_path_test_is_hidden_but_not_that_of_a_peer(name, batch_size, query):
    request, *rest = PATH_TESTS[name]
    peer = make_request(50)
    between = [
        *make_event("Accepted plaintext connection from /10.4.0.7:49"),
        *make_event("Received connection request from /10.4.0.9:53", pod="zk-1"),
    ]
    refused = [*make_request(54), *make_event(CHALLENGE, "WARN ", "java.io.IOException: Blocked insecure connection")]
    lines = [*peer, request, *between, *rest, *refused]
    expected = [line.text for line in (*peer, *between, *refused)]
    log_filter = LogFilter(SearchQuery(query))

    buffer = LogBuffer(100)
    buffer.set_filter(log_filter)
    for start in range(0, len(lines), batch_size):
        buffer.extend(lines[start : start + batch_size])
    assert get_texts(buffer) == expected
    apply_filter(buffer, log_filter, step=batch_size)
    assert get_texts(buffer) == expected
    assert [line.text for line in StreamFilter(log_filter).feed(lines)] == expected


def test_match_inside_stack_trace_yields_whole_event() -> None:
    warning = make_event("Cannot open channel", "WARN ", *TRACE)
    stream_filter = StreamFilter(LogFilter(SearchQuery("~Caused by"), LogLevel.WARN))
    lines = (*make_event("x"), *warning, *make_event("y"))
    output = [emitted for line in lines for emitted in stream_filter.feed([line])]
    assert output == warning


@pytest.mark.parametrize("seed", range(20))
def test_matching_lines_are_emitted_once_and_in_order(seed: int) -> None:
    rng = random.Random(seed)
    lines: list[LogLine] = []
    for n in range(80):
        continuation = TRACE if rng.random() < 0.3 else ()
        pod = f"zk-{rng.randrange(3)}"
        lines += make_event(f"event {n}", rng.choice(("INFO ", "WARN ")), *continuation, pod=pod)
        if rng.random() < 0.1:
            lines.append(make_line("marker", pod, marker=True))
    log_filter = LogFilter(
        SearchQuery(rng.choice(("", "ConnectException", "event 1"))), rng.choice((LogLevel.NONE, LogLevel.WARN))
    )
    context = rng.randrange(4)
    stream_filter, output = StreamFilter(log_filter, context), list[LogLine | None]()
    rest = lines
    while rest:
        size = rng.randrange(1, 9)
        output += stream_filter.feed(rest[:size])
        rest = rest[size:]
    ids = [id(line) for line in output if line is not None]
    assert len(ids) == len(set(ids))
    assert ids == [id(line) for line in lines if id(line) in set(ids)]
    without_context = StreamFilter(log_filter).feed(lines)
    assert {id(line) for line in without_context} <= set(ids)
    if not context:
        assert output == without_context


def make_step(kind, pod="", text="step"):
    return to_step_marker("r1", JournalEvent(1, 1.0, kind, text, pod=pod), {"zk-0", "zk-1"})


MARKERS = {
    "evict zk-0": make_step("evict", "zk-0", "Evicting zk-0"),
    "evict zk-1": make_step("evict", "zk-1", "Evicting zk-1"),
    "evict web": make_step("evict", "web-0", "Evicting web-0"),
    "cordon": make_step("cordon", text="ERROR in a text is not a level"),
    "pause": make_step("pause"),
    "failed": make_step("failed"),
    "election": make_marker(LogLevel.WARN, "Leader changed", 1.0),
    "gap": make_marker(LogLevel.NONE, "Stream cut", 1.0, "zk-1", "uid-zk-1"),
}


@pytest.mark.parametrize(
    ("log_filter", "expected"),
    [
        (LogFilter(), list(MARKERS)),
        (LogFilter(SearchQuery("evicting !web")), ["evict zk-0", "evict zk-1", "gap"]),
        (LogFilter(SearchQuery("~^Leader")), ["election", "gap"]),
        (LogFilter(level=LogLevel.WARN), ["pause", "failed", "election", "gap"]),
        (LogFilter(level=LogLevel.ERROR), ["failed", "gap"]),
        (LogFilter(hidden_pods=frozenset({"zk-1"})), ["evict zk-0", "election"]),
        (LogFilter(SearchQuery("evicting"), hidden_pods=frozenset({"zk-1"})), ["evict zk-0"]),
    ],
)
def test_filter_applies_to_markers_in_command_and_pane(log_filter, expected):
    lines = list(MARKERS.values())
    buffer = LogBuffer(100)
    buffer.set_filter(log_filter)
    buffer.extend(lines)
    assert StreamFilter(log_filter).feed(lines) == [MARKERS[name] for name in expected]
    assert [buffer.get_line(row) for row in range(len(buffer))] == [MARKERS[name] for name in expected]


ERRORS = LogFilter(level=LogLevel.ERROR)


@pytest.mark.parametrize(
    ("log_filter", "message", "is_shown"),
    [
        (LogFilter(), "running stat", False),
        (LogFilter(), "Not in the running state", True),
        (LogFilter(), "Committing global session 0x7e57", False),
        (LogFilter(SearchQuery("!other")), "Committing global session 0x7e57", False),
        (LogFilter(SearchQuery("0x7e57")), "Submitting global closeSession request for session 0x7e57", True),
        (LogFilter(), "Expiring session 0x7e57, timeout of 4000ms exceeded", True),
        (ERRORS, "cut\njava.io.EOFException: null\n\tat a.B(B.java:1)\nCaused by: a.BException: ERROR", False),
        (ERRORS, "cut\njava.lang.OutOfMemoryError: Java heap space", True),
    ],
)
def test_pane_and_command_hide_the_same_noise(log_filter, message, is_shown):
    texts = f"2026-01-01 00:00:00,000 [myid:] - WARN  [main:Main@1] - {message}".split("\n")
    lines, buffer = [LogLine("zk-0", "uid", "2026-01-01T00:00:00Z", text) for text in texts], LogBuffer(10)
    buffer.set_filter(log_filter)
    buffer.extend(lines)
    assert len(buffer) == len(StreamFilter(log_filter).feed(lines)) == len(lines) * is_shown
