"""Tests for computing quorum statistics from samples of an ensemble. The samples are 0.1 s apart."""

import msgspec
import pytest

from tests.e2e.quorum_stats import QuorumStats, Sample, SrvrReply, WriteStats, compute_stats

WRITES = WriteStats(acknowledged=10, unanswered=0, longest_gap=0.1, gap_begins=0.0)
NO_MODE = ""


def make_samples(*rows: str, uids: dict[int, str] | None = None, epochs: dict[int, int] | None = None) -> list[Sample]:
    """Return one sample for each row, which has one letter for each member.

    The letters are `L` (leader), `f` (follower), `o` (observer), `r` (read-only), `-` (no reply) and `.` (no pod).
    `uids` and `epochs` map a row number to the UID of zk-0, or the epoch, from that row on.
    """
    modes = {"L": "leader", "f": "follower", "o": "observer", "r": "read-only", "-": NO_MODE}
    samples: list[Sample] = []
    uid, epoch = "first", 1
    for number, row in enumerate(rows):
        uid = (uids or {}).get(number, uid)
        epoch = (epochs or {}).get(number, epoch)
        members = {
            f"zk-{n}": SrvrReply(uid if n == 0 else "kept", modes[letter], epoch if letter not in "-r" else None)
            for n, letter in enumerate(row)
            if letter != "."
        }
        samples.append(Sample(100.0 + number / 10, members))
    return samples


def to_tenths(seconds: float | None) -> int | None:
    return None if seconds is None else round(seconds * 10)


def summarize(samples: list[Sample]) -> QuorumStats:
    return compute_stats(samples, 3, WRITES)


def test_healthy_ensemble_has_no_episode() -> None:
    stats = summarize(make_samples("fLf", "fLf", "fLf"))
    assert (stats.below_majority, stats.without_leader, stats.elections) == (0, 0, 0)
    assert (stats.evictions, stats.episodes, stats.leaders) == ((), (), ("zk-1",))
    assert stats.whole_since == 0.0
    assert to_tenths(stats.seconds) == 2


def test_follower_restart_keeps_majority() -> None:
    stats = summarize(make_samples("fLf", ".Lf", "-Lf", "fLf", uids={2: "second"}))
    assert stats.below_majority == 0
    assert stats.episodes == ()
    assert stats.evictions == ("zk-0",)
    assert to_tenths(stats.whole_since) == 3


def test_leader_eviction_counts_one_election() -> None:
    # The leader stops, and its followers notice one sample later. The new leader leads before it has a follower.
    stats = summarize(make_samples("Lff", "-ff", "---", ".--", ".L-", "fLf", "fLf", uids={5: "second"}, epochs={4: 2}))
    assert to_tenths(stats.without_leader) == 3
    assert to_tenths(stats.below_majority) == 3
    assert stats.elections == 1
    assert stats.leaders == ("zk-0", "zk-1")
    (episode,) = stats.episodes
    assert (episode.serving_before, episode.epochs) == (3, 1)
    assert to_tenths(episode.seconds) == 4
    assert stats.evictions == ("zk-0",)


def test_lost_majority_is_distinguished_from_election() -> None:
    # One follower is already down when the other stops, so the leader loses all its followers.
    stats = summarize(make_samples("fLf", "-Lf", "-L-", "---", "-Lf", "fLf", epochs={4: 2}))
    (episode,) = stats.episodes
    assert episode.serving_before == 2
    assert to_tenths(episode.below_majority) == 2
    assert to_tenths(episode.without_leader) == 1


def test_two_epoch_increments_count_as_two_elections() -> None:
    assert summarize(make_samples("Lff", "---", "-Lf", epochs={2: 3})).elections == 2


def test_read_only_member_is_not_serving() -> None:
    assert to_tenths(summarize(make_samples("rrL", "rrL")).below_majority) == 1


def test_time_with_two_leaders_is_measured() -> None:
    assert to_tenths(summarize(make_samples("-Lf", "LLf", "fLf")).two_leaders) == 1


def test_observer_counts_as_serving() -> None:
    assert summarize(make_samples("oLf", "oLf")).whole_since == 0.0


def test_ensemble_that_never_recovers_has_no_recovery_time() -> None:
    stats = summarize(make_samples("fLf", "---", "---"))
    assert stats.whole_since is None
    (episode,) = stats.episodes
    assert to_tenths(episode.seconds) == 1, "an open episode ends at the last sample"


def test_longest_gap_between_samples_is_reported() -> None:
    before, after = make_samples("fLf"), make_samples("fLf")
    late = Sample(before[0].at + 2.5, after[0].members)
    assert summarize([before[0], late]).most_late == 2.5


@pytest.mark.parametrize(
    ("lost", "unchecked", "durable"),
    [
        ({"zk-0": (), "zk-1": ()}, (), True),
        ({"zk-0": (), "zk-1": ("00000007",)}, (), False),
        ({"zk-0": ()}, ("zk-1",), False),
    ],
)
def test_writes_are_durable_only_if_every_member_was_checked(
    lost: dict[str, tuple[str, ...]], unchecked: tuple[str, ...], durable: bool
) -> None:
    assert WriteStats(10, 1, 0.2, 0.0, lost, unchecked).is_durable is durable


def test_stats_round_trip_through_dict() -> None:
    stats = summarize(make_samples("Lff", "---", "fLf", uids={2: "second"}, epochs={2: 2}))
    assert msgspec.convert(stats.to_dict(), QuorumStats) == stats


def test_survivors_exclude_replaced_pod_and_include_late_follower() -> None:
    (outage,) = summarize(make_samples("Lff", ".--", "fL-", "fLf", uids={2: "second"})).episodes
    assert outage.survivors == 2


def test_survivors_exclude_member_that_was_already_down() -> None:
    (outage,) = summarize(make_samples("Lf-", ".--", "fLf", uids={2: "second"})).episodes
    assert outage.survivors == 1
