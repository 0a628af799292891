from __future__ import annotations

import random

import pytest

from zktui.core.log_buffer import LogLine
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter
from zktui.logs.parser import MAX_EVENT_LINES, EventGrouper, LogLevel
from zktui.logs.pattern import SearchQuery

HEAD = "2026-09-21 14:00:00,123 [myid:1] - {} [main:Main@1] - {}"
TRACE = (
    "java.io.IOException: broken",
    "\tat org.apache.Foo(Foo.java:1)",
    "Caused by: java.net.ConnectException",
    "\t... 3 more",
)


def line(text: str, pod: str = "zk-0", *, marker: bool = False) -> LogLine:
    return LogLine(pod, f"uid-{pod}", "2026-09-21T14:00:00Z", text, marker)


def event(words: str, level: str = "INFO ", *more: str, pod: str = "zk-0") -> list[LogLine]:
    return [line(HEAD.format(level, words), pod), *(line(text, pod) for text in more)]


def texts(shown: LogBuffer) -> list[str]:
    return [shown.get_line(row).text for row in range(len(shown))]


def choose(shown: LogBuffer, choice: LogFilter, step: int = 10_000) -> None:
    shown.set_filter(choice)
    while shown.is_scanning:
        shown.scan_older(step)


def test_a_stack_trace_stays_whole_under_a_filter() -> None:
    shown = LogBuffer(1000)
    trouble = event("Cannot open channel", "WARN ", *TRACE)
    shown.extend([*event("before"), *trouble, *event("after")])
    for typed in ("channel", "ConnectException", "~Foo\\.java", "channel foo.java"):
        choose(shown, LogFilter(SearchQuery(typed)))
        assert texts(shown) == [each.text for each in trouble], typed
    choose(shown, LogFilter(SearchQuery("!ConnectException")))
    assert [text.split()[-1] for text in texts(shown)] == ["before", "after"]
    choose(shown, LogFilter(level=LogLevel.WARN))
    assert texts(shown) == [each.text for each in trouble]


def test_a_trace_among_other_members_lines_and_over_several_batches() -> None:
    shown = LogBuffer(1000)
    choose(shown, LogFilter(SearchQuery("connectexception")))
    head, *trace = event("Cannot open channel", "WARN ", *TRACE, pod="zk-1")
    for each in (head, *event("other"), *trace[:2], *event("more", pod="zk-2"), *trace[2:], *event("last", pod="zk-1")):
        shown.extend([each])
    assert texts(shown) == [each.text for each in (head, *trace)]


def test_a_level_shows_what_a_dying_machine_writes_past_the_logger() -> None:
    shown = LogBuffer(100)
    choose(shown, LogFilter(level=LogLevel.ERROR))
    shown.extend([*event("fine"), line("java.lang.OutOfMemoryError: Java heap space"), *event("fine again")])
    assert "java.lang.OutOfMemoryError: Java heap space" in texts(shown)
    assert "fine again" not in " ".join(texts(shown))


def test_a_log_without_heads_is_not_one_event() -> None:
    group = EventGrouper()
    plain = [group.find_head(n, line(f"plain {n}")) for n in range(10)]
    assert plain == [*range(10)]
    endless = [group.find_head(n, line("\tat x")) for n in range(10, 10 + 3 * MAX_EVENT_LINES)]
    assert len(set(endless)) == 4, "it has an end, however long it goes on"


def test_a_new_container_does_not_go_on_with_the_last_ones_event() -> None:
    group = EventGrouper()
    lines = [*event("last words"), line("restarted", marker=True), line("Using config: zoo.cfg")]
    assert [group.find_head(n, each) for n, each in enumerate(lines)] == [0, 1, 2]


@pytest.mark.parametrize("seed", range(20))
def test_however_lines_come_the_same_events_are_shown(seed: int) -> None:
    """Rows made while lines come, by looking back in small steps, and by one look at all, are the same."""
    chance = random.Random(seed)
    capacity = chance.choice((30, 200))
    live, later = LogBuffer(capacity), LogBuffer(capacity)
    choice = LogFilter(
        SearchQuery(chance.choice(("", "ConnectException", "!zk-1", "~Foo", "word1"))),
        chance.choice((LogLevel.NONE, LogLevel.WARN)),
        frozenset(chance.choice(((), ("zk-2",)))),
        show_polls=chance.random() < 0.5,
    )
    choose(live, choice)
    waiting = {f"zk-{n}": list[LogLine]() for n in range(3)}
    for _ in range(60):
        batch: list[LogLine] = []
        for _ in range(chance.randrange(6)):
            pod = chance.choice([*waiting])
            if not waiting[pod]:
                more = TRACE if chance.random() < 0.3 else ()
                words = chance.choice(("word1", "word2", "Processing srvr command from /1.2.3.4:5"))
                waiting[pod] = event(words, chance.choice(("INFO ", "WARN ")), *more, pod=pod)
            batch.append(waiting[pod].pop(0))
        live.extend(batch)
        later.extend(batch)
        assert len(live.ring) <= capacity
    choose(later, choice, step=chance.randrange(1, 20))
    whole = LogBuffer(capacity)
    whole.extend([each for _, each in later.ring.iter_from(0)])
    choose(whole, choice)
    if not later.ring.dropped:  # else an event may have lost the line that it was chosen by
        assert texts(live) == texts(later) == texts(whole)
    rows = [live.get_line_number(row) for row in range(len(live))]
    assert rows == sorted(set(rows))
    assert [live.find_row(number) for number in rows] == [*range(len(rows))]
