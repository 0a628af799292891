"""When znode counts prove that members have different data."""

import random

import pytest

from tests.tables import for_each, row
from tests.unit.core.builders import make_members, make_statefulset
from zktui.core.zookeeper.data_comparison import (
    DataVerdict,
    add_mismatches,
    add_polls,
    begin_comparison,
    has_unequal_counts,
)
from zktui.core.zookeeper.types import Ensemble, ServerMode, Zxid
from zktui.util.structs import replace

ENSEMBLE = Ensemble(make_statefulset(), "zookeeper")
FOLLOWER, LEADER = make_members(ServerMode.FOLLOWER, ServerMode.LEADER)
EPOCH_1 = 0x1_0000_0100
NEW_EPOCH = 0x2_0000_0000
AGREES, UNDECIDED, SUSPECT, DIFFERS = DataVerdict


def report(member, znodes, zxid=EPOCH_1, **changes):
    return replace(member.report, **{"znodes": znodes, "zxid": Zxid(zxid), "version": "3.9.4", **changes})


def with_report(member, *values, **changes):
    return replace(member, report=report(member, *values, **changes))


def begin():
    return begin_comparison(ENSEMBLE, [with_report(FOLLOWER, 1), with_report(LEADER, 100)], 0.0)


def compare(comparison, own, first=(100,), last=None, *, at=0.0):
    """Add one comparison. Each argument has a count, and may have a zxid."""
    before = report(LEADER, *first, at=at)
    return add_polls(comparison, before, [report(FOLLOWER, *own)], report(LEADER, *(last or first)))


def compare_under_writes(comparison, znodes):
    return compare(comparison, (znodes, EPOCH_1 + 1), (100, EPOCH_1), (102, EPOCH_1 + 2))


@for_each(
    {
        "equal counts": row(own=(100,), unequal=False),
        "equal counts at other zxids": row(own=(100, EPOCH_1 - 5), unequal=False),
        "fewer at the same zxid": row(own=(99,), beyond_lag=True),
        "as many fewer as transactions": row(own=(95, EPOCH_1 - 5)),
        "more fewer than transactions": row(own=(94, EPOCH_1 - 5), beyond_lag=True),
        "fewer in an idle new epoch": row(own=(99,), leader=(100, NEW_EPOCH), beyond_lag=True),
        "3.4 has one fewer": row(own=(99,), own_version="3.4.14", unequal=False),
        "3.4 has two fewer": row(own=(98,), own_version="3.4.14", beyond_lag=True),
        "3.4 has one more than 3.9": row(own=(101,), own_version="3.4.14", beyond_lag=True),
        "a leader on 3.4 has one fewer": row(own=(101,), leader_version="3.4.14", unequal=False),
        "a leader on 3.4 has one more": row(own=(99,), leader_version="3.4.14", beyond_lag=True),
    },
    leader=(100,),
    own_version="3.9.4",
    leader_version="3.9.4",
    unequal=True,
    beyond_lag=False,
)
def test_first_reports(own, leader, own_version, leader_version, unequal, beyond_lag):
    members = [with_report(FOLLOWER, *own, version=own_version), with_report(LEADER, *leader, version=leader_version)]
    comparison = begin_comparison(ENSEMBLE, members, 0.0)
    assert (has_unequal_counts(members), has_unequal_counts(members, beyond_lag=True)) == (unequal, beyond_lag)
    assert (comparison.reference, comparison.is_open, comparison.has_disagreement) == ("zk-1", unequal, False)


@for_each(
    {
        "looking": row(with_report(FOLLOWER, 5, mode=ServerMode.LOOKING)),
        "standalone beside the ensemble": row(with_report(FOLLOWER, 5, mode=ServerMode.STANDALONE, separate=True)),
        "without a count": row(with_report(FOLLOWER, None)),
        "terminating": row(replace(with_report(FOLLOWER, 5), pod=replace(FOLLOWER.pod, deleting_since=1.0))),
    }
)
def test_member_is_not_compared(case):
    assert begin_comparison(ENSEMBLE, [case, with_report(LEADER, 100)], 0.0) is None
    assert not has_unequal_counts([case, with_report(LEADER, 100)])
    assert not has_unequal_counts([case])


@for_each(
    {
        "between the leader's counts": row(own=(101, EPOCH_1 + 1), expected="agrees inexactly"),
        "at the lower count": row(own=(100, EPOCH_1 + 2), expected="agrees inexactly"),
        "at the higher count": row(own=(102, EPOCH_1), expected="agrees inexactly"),
        "between falling counts": row(own=(99, EPOCH_1 + 1), last=(98, EPOCH_1 + 2), expected="agrees inexactly"),
        "equal to both counts": row(own=(100, EPOCH_1 + 1), last=(100, EPOCH_1 + 2), expected="agrees"),
        "below both": row(own=(99, EPOCH_1 + 1), expected="disagrees"),
        "above both": row(own=(103, EPOCH_1 + 1), expected="disagrees"),
        "behind the leader": row(own=(5, EPOCH_1 - 1), expected="undecided"),
        "ahead of the leader": row(own=(5, EPOCH_1 + 3), expected="undecided"),
        "across an election": row(own=(5, EPOCH_1 + 1), last=(100, NEW_EPOCH), expected="undecided"),
        "in an idle new epoch": row(own=(5,), first=(100, NEW_EPOCH), last=(100, NEW_EPOCH), expected="disagrees"),
        "before the first write of a new epoch": row(
            own=(5,), first=(100, NEW_EPOCH), last=(101, NEW_EPOCH + 1), expected="undecided"
        ),
        "the leader gives no count": row(own=(5,), last=(None,), expected="undecided"),
    },
    first=(100,),
    last=(102, EPOCH_1 + 2),
)
def test_one_comparison(own, first, last, expected):
    comparison = compare(begin(), own, first, last)
    if comparison.verdict is AGREES:
        outcome = "agrees" if comparison.is_exact else "agrees inexactly"
    else:
        outcome = "disagrees" if comparison.has_disagreement else "undecided"
    assert outcome == expected


@for_each(
    {
        "three a second apart": row([(5, 0), (5, 1), (5, 2)], verdict=DIFFERS),
        "three with more znodes": row([(105, 0), (105, 1), (105, 2)], verdict=DIFFERS),
        "two": row([(5, 0), (5, 1)]),
        "three within two seconds": row([(5, 0), (5, 1), (5, 1.9)]),
        "three with different counts": row([(5, 0), (6, 1), (5, 2)]),
        "an agreement in between": row([(5, 0), (5, 1), (100, 2), (5, 3)], verdict=AGREES),
    },
    verdict=UNDECIDED,
)
def test_comparisons_at_equal_zxids(case, verdict):
    comparison = begin()
    for znodes, at in case:
        comparison = compare(comparison, (znodes,), at=at)
    assert (comparison.verdict, comparison.is_open) == (verdict, verdict is UNDECIDED)


def test_equal_zxid_proves_nothing_while_the_leader_applies_writes():
    comparison = begin()
    for at in range(5):
        comparison = compare(comparison, (5,), (100,), (100, EPOCH_1 + 1), at=at)
    assert comparison.verdict is UNDECIDED


@for_each(
    {
        "twenty with mismatches": row(verdict=DIFFERS),
        "nineteen": row(counts=[5] * 19, verdict=UNDECIDED),
        "twenty on changing sides": row(counts=[5] * 10 + [200] * 10, verdict=UNDECIDED),
        "twenty with more znodes": row(counts=[200] * 20, verdict=DIFFERS),
        "the mismatches have stopped": row(own=[1, 2, 2]),
        "the mismatches have just begun": row(own=[1, 1, 2]),
        "the last three readings count": row(own=[0, 0, 1, 2], leader=[0, 7, 7, 7], verdict=DIFFERS),
        "two readings": row(own=[1, 2], leader=[0, 0]),
        "a failed reading": row(own=[1, 2, None, 3], leader=[0, 0, 0, 0]),
        "the leader counts mismatches too": row(leader=[0, 0, 1]),
        "the leader has no counter": row(leader=[None] * 3),
    },
    counts=[5] * 20,
    own=[1, 2, 3],
    leader=[0, 0, 0],
    verdict=SUSPECT,
)
def test_comparisons_under_writes(counts, own, leader, verdict):
    comparison = begin()
    for znodes in counts:
        comparison = compare_under_writes(comparison, znodes)
    for own_count, leader_count in zip(own, leader, strict=True):
        comparison = add_mismatches(comparison, {"zk-0": own_count, "zk-1": leader_count}, 0.0)
    assert comparison.verdict is verdict
    assert comparison.describe_counts() == f"zk-0 has {counts[-1]} znodes and zk-1 has 100"


@pytest.mark.parametrize(
    ("has_disagreed", "attempts", "is_open"), [(False, 4, True), (False, 5, False), (True, 9, True)]
)
def test_member_that_cannot_be_compared_is_left_out_unless_it_has_disagreed(has_disagreed, attempts, is_open):
    comparison = compare(begin(), (5,)) if has_disagreed else begin()
    for _ in range(attempts):
        comparison = add_polls(comparison, report(LEADER, 100), [], report(LEADER, 100))
    assert comparison.is_open is is_open
    assert not replace(comparison, is_over=True).is_open


@pytest.mark.parametrize("seed", range(5))
def test_healthy_members_never_differ_although_their_counts_are_read_late(seed):
    """A count can be several transactions newer than the zxid of its reply, and a multi changes it by up to 2,000."""
    rng = random.Random(seed)
    counts = [10_000]
    for _ in range(20_000):
        counts.append(counts[-1] + rng.choice((0, 1, -1, 2000, -2000)))

    def poll(member, position, at):
        return report(member, counts[position + rng.choice((0, 0, 0, 1, 3))], EPOCH_1 + position, at=at)

    comparison = begin()
    for second in range(1500):
        first, own, last = sorted(12 * second + rng.choice((0, 0, 1, 5)) for _ in range(3))
        polls = poll(LEADER, first, second), [poll(FOLLOWER, own, second)], poll(LEADER, last, second)
        comparison = add_polls(comparison if comparison.is_open else begin(), *polls)
        assert comparison.verdict in (AGREES, UNDECIDED)
