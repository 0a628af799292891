"""Turns the differences between one server's counters into its current load."""

import math
from collections import deque
from collections.abc import Mapping
from itertools import takewhile
from typing import NamedTuple

from zktui.core.interfaces import NoResponse, Rejection, Reply
from zktui.core.load.model import MemberLoad
from zktui.core.load.recent import RecentPolls, RecentReadings
from zktui.core.zookeeper.metrics import CounterAccess, PollTime, ServerMetrics, WorkCounters, predates_counters
from zktui.core.zookeeper.types import MemberReport, ServerMode, Zxid

RATE_SECONDS = 4.5
"""The interval of a rate, unless the polls are further apart."""
BUSY_SECONDS = 20.0
"""How long a member counts as busy after its last work."""
MAX_AGE = 15.0
"""Seconds after which a figure is no longer current. An idle member's statistics are read every 10 s."""
MAX_INTERVAL = 60.0
"""The longest interval whose mean still describes the present."""
STALL_POLLS = 3
"""The polls that enclose two intervals."""
STALL_SECONDS = 1.5
OLD_VERSION_ADVICE = "Needs ZooKeeper 3.6 or later."
NO_PROVIDER_ADVICE = "Enable the default metrics provider."

_PROBE_RATE = 2.0
"""The four-letter words per second that probes and monitors may send to an idle member."""
_PING_RATE = 0.35
"""The pings per second of an idle session with a timeout of 10 s."""
_COUNT_NOISE = 10
"""The requests that may be zktui's own, or a probe's, in even the shortest interval."""
_BUSY_WRITES = 2
_IDLE_READ_SHARE = 0.05
"""The share of time with a read in progress, below which reads cannot be what every poll finds outstanding."""


class _Poll(NamedTuple):
    at: float
    mode: ServerMode
    zxid: Zxid
    outstanding: int
    znodes: int | None
    received: int
    own_requests: int | None
    own_sessions: int


class _Reading(NamedTuple):
    at: float
    work: WorkCounters
    uptime: int


class Interval(NamedTuple):
    """The work that a server finished between two readings of its counters."""

    end: float
    seconds: float
    work: WorkCounters

    @property
    def has_steady_reads(self) -> bool:
        return self.work.reads.total / 1000 >= _IDLE_READ_SHARE * self.seconds


class MemberMeter:
    """Measures one start of one server. No interval spans an election or a reset of the counters."""

    def __init__(self) -> None:
        self._polls = deque[_Poll]()
        self._reading: _Reading | None = None
        self._interval: Interval | None = None
        self._has_had_counters = False
        self._access = CounterAccess.UNKNOWN
        self._reset_at = -math.inf
        self._busy_until = -math.inf
        self._sessions_before = 0
        """zktui's sessions before the oldest poll. Those that it counted may still have been opening."""
        self.recent = RecentReadings()
        self.poll_times = RecentPolls()
        self.connections: int | None = None
        self.can_report_metrics = True
        """False while the server has neither `mntr` nor an AdminServer."""
        self.missing_source = ""
        """What to enable, if the server has no counters."""
        self.error = ""
        """Why the last read of the counters failed."""

    # -- input

    def add_report(self, report: MemberReport) -> None:
        """Take a reply to `srvr`. One that was taken before is ignored."""
        if report.mode is ServerMode.LOOKING:
            self._reset(report.at)
        self._add_poll(report)
        self.poll_times.add(report)

        detail = report.detail
        if detail is not None and detail.metrics is not None and detail.at >= self._reset_at:
            self.recent.add(detail.at, detail.metrics)

    def _add_poll(self, report: MemberReport) -> None:
        count = report.requests
        if count is None or report.zxid is None or count.at <= self.polled_at:
            return

        poll = _Poll(
            at=count.at,
            mode=report.mode,
            zxid=report.zxid,
            outstanding=report.outstanding or 0,
            znodes=report.znodes,
            received=count.received,
            own_requests=count.own,
            own_sessions=count.own_sessions,
        )
        if self._polls and not _continues(self._polls[-1], poll):
            self._reset(report.at)
        self._polls.append(poll)
        while poll.at - self._polls[0].at > BUSY_SECONDS:
            self._sessions_before = self._polls.popleft().own_sessions

        if not report.has_ambiguous_connections:
            self.connections = report.connections
        if predates_counters(report.version):
            self.missing_source = OLD_VERSION_ADVICE
        self._track_access(report.counter_access)
        if self._has_new_work():
            self._busy_until = poll.at + BUSY_SECONDS

    def _track_access(self, access: CounterAccess) -> None:
        """Have the counters read again if the AdminServer's port has been found since they were refused."""
        if self._access.is_missing and not access.is_missing:
            self.can_report_metrics = True
        self._access = access

    def add_counters(self, reply: Reply[ServerMetrics], now: float) -> None:
        """Take a reply to `mntr` or `monitor` that has just arrived."""
        self.error = ""
        self.can_report_metrics = not isinstance(reply, Rejection)
        if isinstance(reply, Rejection):
            self._note_missing_source(reply.message)
            return

        self.poll_times.transfers.append(PollTime(reply.at, now - reply.at))
        if isinstance(reply, NoResponse):
            self.error = reply.error
            return

        if reply.at >= self._reset_at:
            self.recent.add(reply.at, reply.value)
        if reply.value.work is not None:
            self._add_reading(_Reading(reply.at, reply.value.work, reply.value.uptime or 0))
        elif not self._has_had_counters:  # Otherwise the reply was cut short.
            self._note_missing_source(NO_PROVIDER_ADVICE)

    def _note_missing_source(self, advice: str) -> None:
        if self.missing_source != OLD_VERSION_ADVICE:
            self.missing_source = advice

    def _add_reading(self, reading: _Reading) -> None:
        self.missing_source = ""
        self._has_had_counters = True
        if reading.at < self._reset_at:
            return
        if self._reading is not None:
            self._interval = _subtract_readings(reading, self._reading)
        self._reading = reading

    def _reset(self, at: float) -> None:
        self._polls.clear()
        self.forget_readings(at)

    def forget_readings(self, at: float) -> None:
        """Drop the counters and the poll times, and ignore the counters that were read before this time."""
        self.recent = RecentReadings()
        self.poll_times = RecentPolls()
        self._reading = None
        self._interval = None
        self._reset_at = at

    # -- what to read next

    @property
    def polled_at(self) -> float:
        return self._polls[-1].at if self._polls else self._reset_at

    @property
    def read_at(self) -> float:
        """When the counters were last read, or asked for in vain."""
        reads = (self.recent.readings, self.poll_times.transfers)
        return max((entries[-1].at for entries in reads if entries), default=-math.inf)

    @property
    def may_be_stalled(self) -> bool:
        """Whether the last two polls found requests outstanding, with no write between them, and few reads before."""
        is_reading = self._interval is not None and self._interval.has_steady_reads
        return len(self._list_waiting_polls()) > 1 and not is_reading

    def is_busy(self, now: float) -> bool:
        return now < self._busy_until

    def _has_new_work(self) -> bool:
        """Return whether the last poll shows more than pings, probes and zktui's own sessions would cause."""
        if len(self._polls) == 1:
            return False
        first = self._polls[0]
        previous = self._polls[-2]
        last = self._polls[-1]
        if previous.outstanding and last.outstanding:
            return True

        # Opening a session is a write, and so is closing it.
        own_writes = 2 * (last.own_sessions - self._sessions_before)
        if last.zxid > previous.zxid and last.zxid - first.zxid - own_writes >= _BUSY_WRITES:
            return True

        start = self._find_rate_start()
        idle_rate = _PROBE_RATE + _PING_RATE * (self.connections or 0)
        return (_count_requests(start, last) or 0) > _COUNT_NOISE + idle_rate * (last.at - start.at)

    # -- figures

    def get_interval(self, now: float) -> Interval | None:
        """Return the last interval, unless the next one is overdue."""
        interval = self._interval
        if interval is None or now - interval.end > max(MAX_AGE, 1.5 * interval.seconds):
            return None
        return interval

    def measure(self, now: float, *, has_leader: bool = True) -> MemberLoad:
        if not self._is_current(now):
            return MemberLoad(missing_source=self.missing_source)
        interval = self.get_interval(now)
        work = interval.work if interval is not None else WorkCounters()
        reading = self.recent.get_latest(now)
        return MemberLoad(
            request_rate=self._measure_request_rate(),
            outstanding=self._polls[-1].outstanding,
            connections=self.connections,
            znodes=self._polls[-1].znodes,
            watches=reading.metrics.watches if reading is not None else None,
            writes=work.writes,
            reads=work.reads,
            fsyncs=work.fsyncs,
            is_stalled=self.is_stalled(now, has_leader=has_leader),
            missing_source=self.missing_source,
        )

    def measure_write_rate(self, now: float) -> float | None:
        """Return the ensemble's transactions per second."""
        if not self._is_current(now):
            return None
        start = self._find_rate_start()
        last = self._polls[-1]
        return _to_rate(last.zxid - start.zxid, last.at - start.at)

    def _is_current(self, now: float) -> bool:
        return bool(self._polls) and now - self.polled_at <= MAX_AGE

    def _find_rate_start(self) -> _Poll:
        latest_start = self.polled_at - RATE_SECONDS
        return next((poll for poll in reversed(self._polls) if poll.at <= latest_start), self._polls[0])

    def _measure_request_rate(self) -> float | None:
        start = self._find_rate_start()
        last = self._polls[-1]
        count = _count_requests(start, last)
        return None if count is None else _to_rate(count, last.at - start.at)

    def _list_waiting_polls(self) -> list[_Poll]:
        """Return the latest polls that all found requests outstanding at the same zxid, the newest first."""
        polls = self._polls
        return list(takewhile(lambda poll: poll.outstanding > 0 and poll.zxid == polls[-1].zxid, reversed(polls)))

    def is_stalled(self, now: float, *, has_leader: bool) -> bool:
        waiting = self._list_waiting_polls()
        if len(waiting) < STALL_POLLS or not self._is_current(now):
            return False
        last = waiting[0]
        first = waiting[-1]
        if last.at - first.at < STALL_SECONDS:
            return False
        if not has_leader:
            return True

        # A steady stream of reads also keeps requests outstanding at the same zxid.
        if self.missing_source:
            received = _count_requests(first, last)
            queued = last.outstanding - first.outstanding
            return received is not None and received - queued <= _PROBE_RATE * (last.at - first.at)

        # Since ZooKeeper 3.6, the pings and reads of other sessions finish while a write waits.
        interval = self._interval
        if interval is None or interval.end - first.at < STALL_SECONDS:
            return False
        return not interval.has_steady_reads


def _continues(earlier: _Poll, later: _Poll) -> bool:
    is_same_term = later.mode is earlier.mode and later.zxid.epoch == earlier.zxid.epoch
    return is_same_term and later.zxid >= earlier.zxid and later.received >= earlier.received


def _count_requests(earlier: _Poll, later: _Poll) -> int | None:
    """Return the requests between two polls without zktui's own, or None if those are unknown."""
    if earlier.own_requests is None or later.own_requests is None:
        return None
    return max(0, later.received - earlier.received - (later.own_requests - earlier.own_requests))


def _to_rate(count: int, seconds: float) -> float | None:
    """Return None for an interval so short that the timing of a few requests would decide the rate."""
    is_long = seconds >= RATE_SECONDS / 2
    is_full = seconds >= RATE_SECONDS / 5 and count >= 5 * _COUNT_NOISE
    return count / seconds if is_long or is_full else None


def _subtract_readings(later: _Reading, earlier: _Reading) -> Interval | None:
    seconds = later.at - earlier.at
    work = WorkCounters(
        writes=later.work.writes - earlier.work.writes,
        reads=later.work.reads - earlier.work.reads,
        fsyncs=later.work.fsyncs - earlier.work.fsyncs,
        path_reads=_subtract_paths(later.work.path_reads, earlier.work.path_reads),
        path_writes=_subtract_paths(later.work.path_writes, earlier.work.path_writes),
    )
    has_fallen = any(timing.count < 0 or timing.total < 0 for timing in (work.writes, work.reads, work.fsyncs))
    if has_fallen or later.uptime < earlier.uptime or not 0 < seconds <= MAX_INTERVAL:
        return None
    return Interval(later.at, seconds, work)


def _subtract_paths(later: Mapping[str, int], earlier: Mapping[str, int]) -> dict[str, int]:
    """Leave out a path that the earlier reading lacks. `mntr` has no end marker, so it may have been cut short."""
    return {path: count - earlier[path] for path, count in later.items() if count > earlier.get(path, count)}
