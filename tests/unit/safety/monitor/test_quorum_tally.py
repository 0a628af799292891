"""The time without quorum that a restart, a rollout or a drill derives from its polls."""

import pytest

from tests.tables import for_each, row
from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.safety.monitor.quorum_periods import Poll
from zktui.safety.monitor.quorum_tally import QuorumLoss, QuorumTally
from zktui.safety.snapshot.cluster_snapshot import build_unread_quorum

POLL_SECONDS = 0.25
UP = QuorumStatus(QuorumHealth.QUORUM, voters=3, serving=3, leader="zk-0", epoch=1)
DEGRADED = QuorumStatus(QuorumHealth.QUORUM, voters=3, serving=2, leader="zk-0", epoch=1)
ELECTED = QuorumStatus(QuorumHealth.QUORUM, voters=3, serving=2, leader="zk-1", epoch=2)
LEADERLESS = QuorumStatus(QuorumHealth.NO_QUORUM, voters=3, serving=2)
LEADER_ALONE = QuorumStatus(QuorumHealth.NO_QUORUM, voters=3, serving=1, leader="zk-0", epoch=1)
LOST = QuorumStatus(QuorumHealth.NO_QUORUM, voters=3, serving=0)
TIMED_OUT = QuorumStatus(QuorumHealth.NO_QUORUM, voters=3, serving=0, late=("zk-0", "zk-1"))
UNREAD = build_unread_quorum("connection refused", voters=3)

POLLS = {
    "no poll": row([], seconds=0),
    "a follower restarts": row([UP, DEGRADED, DEGRADED, UP], seconds=0),
    "a loss counts from the last good poll to the next": row([UP, LOST, LOST, LOST, ELECTED], seconds=4.25),
    "a loss that changes its kind counts once": row([UP, LEADER_ALONE, LOST, LEADERLESS, ELECTED], seconds=4.25),
    "two losses add up": row([UP, LOST, ELECTED, ELECTED, LOST, ELECTED], seconds=4.5),
    "an ongoing loss counts up to the last poll": row([UP, LOST, LOST, LOST], seconds=3.25),
    "an election between two polls": row([UP, UP, ELECTED], seconds=1.25),
    "an outage of the API server is unknown": row([UP, *[UNREAD] * 24, UP], seconds=0, unknown=25.25),
    "an election in that outage is unknown too": row([UP, *[UNREAD] * 24, ELECTED], seconds=0, unknown=25.25),
    "an election before that outage still counts": row(
        [UP, LOST, ELECTED, ELECTED, UNREAD, ELECTED], seconds=2.25, unknown=2.25
    ),
    "only the known part of a loss counts": row([UP, LOST, LOST, *[UNREAD] * 9, ELECTED], seconds=2, unknown=10.25),
    "slow polls are no loss": row([UP, TIMED_OUT, TIMED_OUT, UP], seconds=0, unknown=3.25),
    "slow polls before an election are a loss": row([UP, TIMED_OUT, TIMED_OUT, ELECTED], seconds=3.25),
    "slow polls that last are a loss": row([UP, *[TIMED_OUT] * 12, UP], seconds=13.25),
}


@for_each(POLLS, unknown=0)
def test_outages_of_one_poll_each_second(case, seconds, unknown):
    tally = QuorumTally()
    for second, quorum in enumerate(case):
        tally.record(quorum, Poll(start=second, end=second + POLL_SECONDS))

    loss = tally.sum_outages()
    assert (loss.seconds, loss.seconds_unknown) == pytest.approx((seconds, unknown))


def test_loss_begins_no_earlier_than_the_baseline():
    tally = QuorumTally()
    tally.record_baseline(UP, now=10.0)
    tally.record(ELECTED, Poll(start=11.0, end=11.5))

    assert tally.sum_outages() == QuorumLoss(seconds=1.5, seconds_unknown=0)
    assert tally.elections == 1


def test_unknown_baseline_adds_no_time():
    tally = QuorumTally()
    tally.record_baseline(UNREAD, now=10.0)
    tally.record(UP, Poll(start=11.0, end=11.5))

    assert tally.sum_outages() == QuorumLoss(seconds=0, seconds_unknown=0)
