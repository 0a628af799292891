"""Tests for search queries, and for the time limit on regular expressions."""

import time

import pytest

from zktui.logs.query import MAX_PATTERN_CHARS, RegexMatcher, SearchQuery
from zktui.util.errors import UsageError


@pytest.mark.parametrize(
    ("query", "text", "matches"),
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
def test_query_matches(query: str, text: str, matches: bool) -> None:
    assert SearchQuery(query).matches(text, "zk-1") is matches


@pytest.mark.parametrize(
    ("query", "spans"),
    [
        ("sync fsync", [(0, 5), (11, 15)]),
        ("~s.nc", [(1, 5), (11, 15)]),
        ("~x*", []),
        ("!sync", []),
    ],
)
def test_find_spans_locates_matches(query: str, spans: list[tuple[int, int]]) -> None:
    assert SearchQuery(query).find_spans("fsync, then sync"[:11] + "sync") == spans


@pytest.mark.parametrize(
    "pattern", ["(", "[a", "a{2,1}", "(?P<x", "*", "a" * (MAX_PATTERN_CHARS + 1), "(" * 900 + ")" * 900]
)
def test_invalid_regex_raises_usage_error(pattern: str) -> None:
    with pytest.raises(UsageError, match="regular expression"):
        RegexMatcher(pattern)


@pytest.mark.parametrize("pattern", ["(a+)+$", "(a|aa)+$", r"(\w+\s?)*$", "(a|a)*$"])
def test_catastrophic_backtracking_times_out(pattern: str) -> None:
    matcher = RegexMatcher(pattern)
    start = time.thread_time()
    for _ in range(1000):
        matcher.find("a" * 5000 + "!")
    assert time.thread_time() - start < 3
    assert matcher.timed_out


def test_regex_that_is_slow_on_every_line_times_out() -> None:
    """Each line finishes within the limit, but a whole log of such lines would take hours."""
    matcher = RegexMatcher("a.*b.*c.*d.*e$")
    text = "abcd" * 60
    start = time.thread_time()
    while not matcher.timed_out and time.thread_time() - start < 5:
        matcher.find(text)
    assert matcher.timed_out


def test_ordinary_regex_never_times_out() -> None:
    matcher = RegexMatcher(r"took \d+ms")
    text = "2026-09-21 14:00:00,123 [myid:1] - WARN  [SyncThread:1:FileTxnLog@1] - fsync took 1210ms"
    assert all(matcher.find(text) for _ in range(20_000))
    assert not matcher.timed_out
