from __future__ import annotations

import random

import pytest

from tests.unit.logs.test_buffer import TRACE, event, line
from zktui.core.log_buffer import LogLine
from zktui.logs.filter import LogFilter, StreamFilter
from zktui.logs.parser import LogLevel
from zktui.logs.pattern import SearchQuery


def told(given: list[LogLine | None]) -> list[str]:
    return ["--" if each is None else each.text.split(" - ")[-1] for each in given]


def test_lines_around_a_match_and_gaps_between() -> None:
    lines = [each for n in range(12) for each in event("match" if n in (3, 4, 9) else f"line {n}")]
    given = told(StreamFilter(LogFilter(SearchQuery("match")), 1).feed(lines))
    assert given == ["line 2", "match", "match", "line 5", "--", "line 8", "match", "line 10"]
    assert told(StreamFilter(LogFilter(SearchQuery("match"))).feed(lines)) == ["match"] * 3


def test_polls_are_no_context() -> None:
    poll = event("Processing srvr command from /1.2.3.4:5")
    lines = [*event("before"), *poll, *event("match"), *poll, *event("after")]
    assert told(StreamFilter(LogFilter(SearchQuery("match")), 1).feed(lines)) == ["before", "match", "after"]


def test_a_match_deep_in_a_stack_trace_gives_the_whole_event() -> None:
    trouble = event("Cannot open channel", "WARN ", *TRACE)
    sifter = StreamFilter(LogFilter(SearchQuery("~Caused by"), LogLevel.WARN))
    given = [each for every in (*event("x"), *trouble, *event("y")) for each in sifter.feed([every])]
    assert given == trouble


@pytest.mark.parametrize("seed", range(20))
def test_whatever_is_wanted_is_given_once(seed: int) -> None:
    chance = random.Random(seed)
    lines: list[LogLine] = []
    for n in range(80):
        more = TRACE if chance.random() < 0.3 else ()
        pod = f"zk-{chance.randrange(3)}"
        lines += event(f"event {n}", chance.choice(("INFO ", "WARN ")), *more, pod=pod)
        if chance.random() < 0.1:
            lines.append(line("marker", pod, marker=True))
    choice = LogFilter(
        SearchQuery(chance.choice(("", "ConnectException", "event 1"))), chance.choice((LogLevel.NONE, LogLevel.WARN))
    )
    context = chance.randrange(4)
    sifter, given = StreamFilter(choice, context), list[LogLine | None]()
    rest = lines
    while rest:
        size = chance.randrange(1, 9)
        given += sifter.feed(rest[:size])
        rest = rest[size:]
    ids = [id(each) for each in given if each is not None]
    assert len(ids) == len(set(ids)), "none twice"
    assert ids == [id(each) for each in lines if id(each) in set(ids)], "in order"
    plain = StreamFilter(choice).feed(lines)
    assert {id(each) for each in plain} <= set(ids)
    if not context:
        assert given == plain
