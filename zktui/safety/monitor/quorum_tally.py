"""Collects the polls of a restart, a rollout or a drill, and sums up their elections and outages."""

from collections.abc import Sequence

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.safety.monitor.outages import QUORUM_LOST, QUORUM_UNKNOWN, Outage, find_outages
from zktui.safety.monitor.quorum_periods import Poll, QuorumPeriod, discount_timeouts, get_period_health
from zktui.util.structs import replace
from zktui.util.text import format_duration

ANNOUNCE_AFTER = 5.0
"""Seconds after which a lost or unknown quorum is more than an election or a slow poll."""


class QuorumLoss(Struct, frozen=True):
    """The upper bounds of the outages that the polls have shown, up to the last poll."""

    seconds: float
    """The time without quorum, including elections. No part of it is also in `seconds_unknown`."""
    seconds_unknown: float


class _Span(Struct, frozen=True):
    start: float
    end: float

    @property
    def seconds(self) -> float:
        return self.end - self.start

    def measure_overlap(self, other: _Span) -> float:
        return max(0.0, min(self.end, other.end) - max(self.start, other.start))


class QuorumTally:
    """Keeps the periods that a run would write to its journal, so that `find_outages` measures both alike."""

    def __init__(self) -> None:
        self._periods: list[QuorumPeriod] = []
        self._last_poll: Poll | None = None
        self._epoch: int | None = None
        self._has_lacked_quorum = False
        self.elections = 0

    def record_baseline(self, quorum: QuorumStatus, now: float) -> None:
        """Record the state in which a member is about to be stopped. No time before `now` is counted."""
        if quorum.health is QuorumHealth.UNKNOWN:
            self._track_epoch(quorum)  # The next poll may show a quorum that was there all along.
        else:
            self.record(quorum, Poll(start=now, end=now))

    def record(self, quorum: QuorumStatus, poll: Poll) -> None:
        self._track_epoch(quorum)

        period = QuorumPeriod(
            timestamp=0.0,
            ensemble="",
            health=get_period_health(quorum).value,
            serving=quorum.serving,
            voters=quorum.voters,
            leader=quorum.leader,
            epoch=quorum.epoch,
            first_poll=poll,
            previous_poll=self._last_poll,
            part=1,
            has_majority=quorum.has_enough_voters,
            timeouts_only=bool(quorum.late),
            last_poll=poll.start,
        )
        if self._periods and _is_same_state(self._periods[-1], period):
            self._periods[-1] = replace(self._periods[-1], last_poll=poll.start)
        else:
            self._periods.append(period)
        self._last_poll = poll

    def sum_outages(self) -> QuorumLoss:
        periods = discount_timeouts(self._periods)
        unknown = [self._get_span(outage) for outage in find_outages(periods, kinds=(QUORUM_UNKNOWN,))]

        seconds = 0.0
        for outage in find_outages(periods, kinds=(QUORUM_LOST,)):
            # An election while the API server is down may have taken all of that time, but no poll has shown so.
            known_seconds = _measure_outside(self._get_span(outage), unknown)
            seconds += max(outage.min_seconds, known_seconds)
        return QuorumLoss(seconds=seconds, seconds_unknown=sum((span.seconds for span in unknown), 0.0))

    def _get_span(self, outage: Outage) -> _Span:
        """Return the time that the outage's upper bound covers. An ongoing outage counts up to the last poll."""
        if outage.max_seconds is not None:
            return _Span(outage.earliest_start, outage.earliest_start + outage.max_seconds)
        assert self._last_poll is not None, "only a poll shows an outage"
        return _Span(outage.earliest_start, self._last_poll.end)

    def _track_epoch(self, quorum: QuorumStatus) -> None:
        self._has_lacked_quorum |= quorum.health is QuorumHealth.NO_QUORUM
        if quorum.epoch is not None:
            self.elections += self._count_elections(quorum.epoch)
            self._epoch = quorum.epoch

    def _count_elections(self, epoch: int) -> int:
        """Each election starts an epoch, even between two polls. A standalone server has the epoch 0."""
        if self._epoch is None:
            return 1 if self._has_lacked_quorum and epoch > 0 else 0
        if epoch <= self._epoch:
            return 0
        return 1 if self._epoch == 0 else epoch - self._epoch


def _is_same_state(old: QuorumPeriod, new: QuorumPeriod) -> bool:
    """Return whether the periods differ only in the times of their polls."""
    return new == replace(old, first_poll=new.first_poll, previous_poll=new.previous_poll, last_poll=new.last_poll)


def _measure_outside(span: _Span, others: Sequence[_Span]) -> float:
    """Return the seconds of the span that the others do not cover, without the error of the subtraction."""
    return round(span.seconds - sum(span.measure_overlap(other) for other in others), 6)


def describe_quorum_loss(seconds_without_quorum: float, seconds_unknown: float, elections: int) -> str:
    if seconds_without_quorum and elections:
        text = f"about {format_duration(seconds_without_quorum)}, including elections"
    elif seconds_without_quorum:
        text = f"about {format_duration(seconds_without_quorum)}"
    else:
        text = "none seen"
    if seconds_unknown:
        text += f" (unknown for {format_duration(seconds_unknown)})"
    return text
