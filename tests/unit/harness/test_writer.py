"""Tests that the external monitor counts write gaps and outages that are still open when it stops."""

from tests.e2e.quorum_stats import Sample, SrvrReply, WriteStats, compute_stats
from tests.e2e.writer import find_longest_gap


def test_open_gap_counts_until_end() -> None:
    assert find_longest_gap(0.0, [0.25, 0.5], 20.5) == (20.0, 0.5, True)
    assert find_longest_gap(1.0, [], 21.0) == (20.0, 1.0, True)


def test_longer_closed_gap_wins_over_open_gap() -> None:
    assert find_longest_gap(0.0, [0.5, 8.5], 9.0) == (8.0, 0.5, False)
    assert find_longest_gap(0.0, [0.5, 8.5], 4.0) == (8.0, 0.5, False), "the last write was acknowledged after the stop"


def test_unfinished_episode_is_marked_open() -> None:
    modes = ["standalone", "", "standalone", "", ""]
    samples = [Sample(float(at), {"zk-0": SrvrReply("uid", mode)}) for at, mode in enumerate(modes)]
    assert [episode.open for episode in compute_stats(samples, 1, WriteStats(1, 0, 0.0, 0.0)).episodes] == [False, True]
