"""Tests for `LogRing`, the bounded buffer of log lines."""

import pytest

from zktui.core.logs.log_buffer import LogLine, LogRing


def make_lines(*texts: str) -> list[LogLine]:
    return [LogLine("zk-0", "u", "", text) for text in texts]


def test_ring_keeps_newest_lines_and_counts_dropped() -> None:
    ring = LogRing(3)
    assert ring.extend(make_lines("a", "b")) == 0
    assert ring.extend(make_lines("c", "d", "e")) == 2
    assert (ring.total, ring.dropped, ring.first, len(ring)) == (5, 2, 2, 3)
    assert [line.text for _, line in ring.iter_from(0)] == ["c", "d", "e"]


def test_line_numbers_stay_valid_after_older_lines_are_dropped() -> None:
    ring = LogRing(2)
    ring.extend(make_lines("a", "b", "c"))
    assert ring[1].text == "b"
    assert ring[2].text == "c"
    with pytest.raises(IndexError):
        ring[0]
    with pytest.raises(IndexError):
        ring[3]
    assert [number for number, _ in ring.iter_from(2)] == [2]


def test_unusual_lines_round_trip() -> None:
    ring = LogRing(10)
    unusual = [
        LogLine("zk-0", "u", "2026-09-21T14:00:00Z", "a\nb\x00c"),
        LogLine("", "run x", "2026-09-21T14:00:00Z", "a step", marker=True),
        LogLine("zk-0", "u", "", "", marker=True),
        LogLine("zk-0", "v", "", "終わり"),
    ]
    ring.extend(unusual)
    assert [line for _, line in ring.iter_from(0)] == unusual == [ring[n] for n in range(4)]
    assert [number for number, _ in ring.iter_from(1, 3)] == [1, 2]
    ring.drop_before(3)
    assert (ring.first, len(ring), ring[3]) == (3, 1, unusual[3])


def test_zero_capacity_is_rejected() -> None:
    with pytest.raises(ValueError, match="at least one"):
        LogRing(0)


def test_clear_resets_counters() -> None:
    ring = LogRing(2)
    ring.extend(make_lines("a", "b", "c"))
    ring.clear()
    assert (ring.total, ring.dropped, len(ring)) == (0, 0, 0)


def test_open_iterator_survives_clear() -> None:
    ring = LogRing(2)
    ring.extend(make_lines("a", "b"))
    iterator = ring.iter_from(0)
    ring.clear()
    ring.extend([LogLine("other-0", "v", "", "c")])
    assert [line for _, line in iterator] == make_lines("a", "b")
