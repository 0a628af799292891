"""Tests for `LogBuffer`, which groups lines into events and filters them."""

import random

import pytest

from tests.unit.logs.buffer_helpers import TRACE, apply_filter, get_texts, make_event, make_line
from zktui.core.logs.events import MAX_EVENT_LINES, EventGrouper
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter
from zktui.logs.query import SearchQuery


def test_filter_keeps_stack_trace_whole() -> None:
    buffer = LogBuffer(1000)
    warning = make_event("Cannot open channel", "WARN ", *TRACE)
    buffer.extend([*make_event("before"), *warning, *make_event("after")])
    for query in ("channel", "ConnectException", "~Foo\\.java", "channel foo.java"):
        apply_filter(buffer, LogFilter(SearchQuery(query)))
        assert get_texts(buffer) == [line.text for line in warning], query
    apply_filter(buffer, LogFilter(SearchQuery("!ConnectException")))
    assert [text.split()[-1] for text in get_texts(buffer)] == ["before", "after"]
    apply_filter(buffer, LogFilter(level=LogLevel.WARN))
    assert get_texts(buffer) == [line.text for line in warning]


def test_trace_is_grouped_across_interleaved_pods_and_batches() -> None:
    buffer = LogBuffer(1000)
    apply_filter(buffer, LogFilter(SearchQuery("connectexception")))
    head, *trace = make_event("Cannot open channel", "WARN ", *TRACE, pod="zk-1")
    for line in (
        head,
        *make_event("other"),
        *trace[:2],
        *make_event("more", pod="zk-2"),
        *trace[2:],
        *make_event("last", pod="zk-1"),
    ):
        buffer.extend([line])
    assert get_texts(buffer) == [line.text for line in (head, *trace)]


def test_error_level_shows_jvm_errors_that_bypass_logger() -> None:
    buffer = LogBuffer(100)
    apply_filter(buffer, LogFilter(level=LogLevel.ERROR))
    buffer.extend(
        [*make_event("fine"), make_line("java.lang.OutOfMemoryError: Java heap space"), *make_event("fine again")]
    )
    assert "java.lang.OutOfMemoryError: Java heap space" in get_texts(buffer)
    assert "fine again" not in " ".join(get_texts(buffer))


def test_lines_without_head_do_not_form_one_endless_event() -> None:
    grouper = EventGrouper()
    plain_heads = [grouper.find_head(n, make_line(f"plain {n}")) for n in range(10)]
    assert plain_heads == [*range(10)]
    trace_heads = [grouper.find_head(n, make_line("\tat x")) for n in range(10, 10 + 3 * MAX_EVENT_LINES)]
    assert len(set(trace_heads)) == 4, "an event has at most MAX_EVENT_LINES lines"


def test_restart_marker_ends_current_event() -> None:
    grouper = EventGrouper()
    lines = [*make_event("last words"), make_line("restarted", marker=True), make_line("Using config: zoo.cfg")]
    assert [grouper.find_head(n, line) for n, line in enumerate(lines)] == [0, 1, 2]


@pytest.mark.parametrize("seed", range(20))
def test_live_incremental_and_full_scans_give_same_rows(seed: int) -> None:
    rng = random.Random(seed)
    capacity = rng.choice((30, 200))
    live, rescanned = LogBuffer(capacity), LogBuffer(capacity)
    log_filter = LogFilter(
        SearchQuery(rng.choice(("", "ConnectException", "!zk-1", "~Foo", "word1"))),
        rng.choice((LogLevel.NONE, LogLevel.WARN)),
        frozenset(rng.choice(((), ("zk-2",)))),
        show_polls=rng.random() < 0.5,
    )
    apply_filter(live, log_filter)
    pending = {f"zk-{n}": list[LogLine]() for n in range(3)}
    for _ in range(60):
        batch: list[LogLine] = []
        for _ in range(rng.randrange(6)):
            pod = rng.choice([*pending])
            if not pending[pod]:
                continuation = TRACE if rng.random() < 0.3 else ()
                message = rng.choice(("word1", "word2", "Processing srvr command from /1.2.3.4:5"))
                pending[pod] = make_event(message, rng.choice(("INFO ", "WARN ")), *continuation, pod=pod)
            batch.append(pending[pod].pop(0))
        live.extend(batch)
        rescanned.extend(batch)
        assert len(live.ring) <= capacity
    apply_filter(rescanned, log_filter, step=rng.randrange(1, 20))
    scanned_once = LogBuffer(capacity)
    scanned_once.extend([line for _, line in rescanned.ring.iter_from(0)])
    apply_filter(scanned_once, log_filter)
    if not rescanned.ring.dropped:  # otherwise an event may have lost the line that matched the filter
        assert get_texts(live) == get_texts(rescanned) == get_texts(scanned_once)
    rows = [live.get_line_number(row) for row in range(len(live))]
    assert rows == sorted(set(rows))
    assert [live.find_row(number) for number in rows] == [*range(len(rows))]
