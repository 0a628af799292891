from __future__ import annotations

import time

import pytest

from zktui.logs.pattern import MAX_PATTERN_CHARS, RegexMatcher, SearchQuery
from zktui.util.errors import UsageError


@pytest.mark.parametrize(
    ("typed", "text", "passes"),
    [
        ("", "anything", True),
        ("WARN fsync", "warn: FSYNC took long", True),
        ("warn fsync", "warn only", False),
        ("!session", "Session closed", False),
        ("!session", "nothing", True),
        ("zk-1", "the member's name counts", True),
        ("!", "a lone ! asks nothing", True),
        (r"~took \d{4,}ms", "fsync took 1210ms", True),
        (r"~took \d{4,}ms", "fsync took 12ms", False),
        ("~FSYNC", "fsync: a capital letter is meant", False),
        ("~^\\tat ", "WARN oops\n\tat Foo", True),
        ("~", "a lone ~ asks nothing", True),
    ],
)
def test_what_passes(typed: str, text: str, passes: bool) -> None:
    assert SearchQuery(typed).matches(text, "zk-1") is passes


@pytest.mark.parametrize(
    ("typed", "spans"),
    [
        ("sync fsync", [(0, 5), (11, 15)]),
        ("~s.nc", [(1, 5), (11, 15)]),
        ("~x*", []),
        ("!sync", []),
    ],
)
def test_where_it_is_found(typed: str, spans: list[tuple[int, int]]) -> None:
    assert SearchQuery(typed).find_spans("fsync, then sync"[:11] + "sync") == spans


@pytest.mark.parametrize(
    "typed", ["(", "[a", "a{2,1}", "(?P<x", "*", "a" * (MAX_PATTERN_CHARS + 1), "(" * 900 + ")" * 900]
)
def test_what_is_no_expression_is_refused_in_a_sentence(typed: str) -> None:
    with pytest.raises(UsageError, match="regular expression"):
        RegexMatcher(typed)


@pytest.mark.parametrize("pattern", ["(a+)+$", "(a|aa)+$", r"(\w+\s?)*$", "(a|a)*$"])
def test_an_expression_that_would_never_end_is_given_up(pattern: str) -> None:
    found = RegexMatcher(pattern)
    began = time.thread_time()
    for _ in range(1000):
        found.find("a" * 5000 + "!")
    assert time.thread_time() - began < 3
    assert found.timed_out


def test_one_that_is_slow_on_every_line_is_given_up_too() -> None:
    """Each line ends in time, and a log of them would take hours."""
    found = RegexMatcher("a.*b.*c.*d.*e$")
    text = "abcd" * 60
    began = time.thread_time()
    while not found.timed_out and time.thread_time() - began < 5:
        found.find(text)
    assert found.timed_out


def test_an_ordinary_expression_is_never_given_up() -> None:
    found = RegexMatcher(r"took \d+ms")
    text = "2026-09-21 14:00:00,123 [myid:1] - WARN  [SyncThread:1:FileTxnLog@1] - fsync took 1210ms"
    assert all(found.find(text) for _ in range(20_000))
    assert not found.timed_out
