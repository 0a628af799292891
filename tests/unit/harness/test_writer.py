"""The outside judge counts gaps and outages that are still open when it stops."""

from __future__ import annotations

from tests.e2e.quorum_stats import Answer, Look, Writes, judge
from tests.e2e.writer import find_longest_gap


def test_a_gap_that_never_ends_counts_to_the_end() -> None:
    assert find_longest_gap(0.0, [0.25, 0.5], 20.5) == (20.0, 0.5, True)
    assert find_longest_gap(1.0, [], 21.0) == (20.0, 1.0, True)


def test_a_longer_closed_gap_wins() -> None:
    assert find_longest_gap(0.0, [0.5, 8.5], 9.0) == (8.0, 0.5, False)
    assert find_longest_gap(0.0, [0.5, 8.5], 4.0) == (8.0, 0.5, False), "the last write was acknowledged after the stop"


def test_an_episode_that_never_ends_is_marked_as_open() -> None:
    modes = ["standalone", "", "standalone", "", ""]
    looks = [Look(float(at), {"zk-0": Answer("uid", mode)}) for at, mode in enumerate(modes)]
    assert [episode.open for episode in judge(looks, 1, Writes(1, 0, 0.0, 0.0)).episodes] == [False, True]
