from __future__ import annotations

import pytest

from zktui.core.log_buffer import LogLine, LogRing


def lines(*texts: str) -> list[LogLine]:
    return [LogLine("zk-0", "u", "", text) for text in texts]


def test_keeps_the_newest_and_counts_what_it_dropped() -> None:
    ring = LogRing(3)
    assert ring.extend(lines("a", "b")) == 0
    assert ring.extend(lines("c", "d", "e")) == 2
    assert (ring.total, ring.dropped, ring.first, len(ring)) == (5, 2, 2, 3)
    assert [line.text for _, line in ring.iter_from(0)] == ["c", "d", "e"]


def test_numbers_count_for_ever() -> None:
    ring = LogRing(2)
    ring.extend(lines("a", "b", "c"))
    assert ring[1].text == "b"
    assert ring[2].text == "c"
    with pytest.raises(IndexError):
        ring[0]
    with pytest.raises(IndexError):
        ring[3]
    assert [number for number, _ in ring.iter_from(2)] == [2]


def test_lines_are_given_back_as_they_were() -> None:
    ring = LogRing(10)
    odd = [
        LogLine("zk-0", "u", "2026-09-21T14:00:00Z", "a\nb\x00c"),
        LogLine("", "run x", "2026-09-21T14:00:00Z", "a step", marker=True),
        LogLine("zk-0", "u", "", "", marker=True),
        LogLine("zk-0", "v", "", "終わり"),
    ]
    ring.extend(odd)
    assert [line for _, line in ring.iter_from(0)] == odd == [ring[n] for n in range(4)]
    assert [number for number, _ in ring.iter_from(1, 3)] == [1, 2]
    ring.drop_before(3)
    assert (ring.first, len(ring), ring[3]) == (3, 1, odd[3])


def test_a_ring_of_nothing_is_refused() -> None:
    with pytest.raises(ValueError, match="at least one"):
        LogRing(0)


def test_cleared_it_starts_anew() -> None:
    ring = LogRing(2)
    ring.extend(lines("a", "b", "c"))
    ring.clear()
    assert (ring.total, ring.dropped, len(ring)) == (0, 0, 0)


def test_lines_being_saved_outlast_a_switch_of_ensemble() -> None:
    ring = LogRing(2)
    ring.extend(lines("a", "b"))
    saving = ring.iter_from(0)
    ring.clear()
    ring.extend([LogLine("other-0", "v", "", "c")])
    assert [line for _, line in saving] == lines("a", "b")
