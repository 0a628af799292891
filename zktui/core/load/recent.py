"""What one server has reported lately: its counters, and how long its polls took."""

from collections import deque
from collections.abc import Callable
from itertools import pairwise
from typing import NamedTuple

from zktui.core.zookeeper.metrics import PollTime, ServerMetrics, Timing, WorkCounters
from zktui.core.zookeeper.types import MemberReport
from zktui.util.structs import replace

READING_SECONDS = 150.0
"""How long readings are kept. An idle server is read once a minute, and a signal needs two intervals."""
MIN_STEP = 1.0
MAX_STEP = 80.0
"""The longest time between two readings in which a server counts as watched."""
POLL_SECONDS = 30.0


class Reading(NamedTuple):
    at: float
    metrics: ServerMetrics


class Step(NamedTuple):
    """The change of a counter between two readings. A plain counter has only a count."""

    start: float
    end: float
    change: Timing


class RecentReadings:
    """The readings of a server's counters since its last election, oldest first."""

    def __init__(self) -> None:
        self.readings = deque[Reading]()

    def add(self, at: float, metrics: ServerMetrics) -> None:
        """Take a reading, unless it follows the last too closely for an interval, or was taken before."""
        if self.readings and at - self.readings[-1].at < MIN_STEP:
            return
        if (work := metrics.work) is not None:  # The paths can be thousands.
            metrics = replace(metrics, work=WorkCounters(writes=work.writes, reads=work.reads))

        if self.readings and at - self.readings[-1].at > MAX_STEP:
            self.readings.clear()
        self.readings.append(Reading(at, metrics))
        while at - self.readings[0].at > READING_SECONDS:
            self.readings.popleft()

    def get_latest(self, now: float) -> Reading | None:
        """Return the last reading, unless the next is overdue."""
        return self.readings[-1] if self.readings and now - self.readings[-1].at <= MAX_STEP else None

    def list_covering(self, start: float, end: float) -> list[Reading]:
        """Return the readings of a period, with the nearest on each side unless one falls on its edge."""
        first = max((reading.at for reading in self.readings if reading.at <= start), default=start)
        last = min((reading.at for reading in self.readings if reading.at >= end), default=end)
        return [reading for reading in self.readings if first <= reading.at <= last]

    def list_steps(self, get_counter: Callable[[ServerMetrics], Timing | int | None]) -> list[Step]:
        """Return the changes of a counter since it last fell, as it does at `srst`."""
        values: list[tuple[float, Timing]] = []
        for reading in self.readings:
            value = get_counter(reading.metrics)
            if value is not None:
                values.append((reading.at, Timing(value) if isinstance(value, int) else value))

        steps: list[Step] = []
        for (start, earlier), (end, later) in pairwise(values):
            change = later - earlier
            if change.count < 0 or change.total < 0:
                steps.clear()
            else:
                steps.append(Step(start, end, change))
        return steps


class RecentPolls:
    """The times that a serving member took to answer zktui, oldest first."""

    def __init__(self) -> None:
        self.polls = deque[PollTime]()
        self.transfers = deque[PollTime](maxlen=16)
        """The reads of its counters, behind which a poll has to wait on a slow link."""
        self.route = ""
        """Differs between members that zktui reaches in different ways, such as by exec."""

    def add(self, report: MemberReport) -> None:
        is_loaded_by_zktui = report.requests is not None and report.requests.own is None
        if is_loaded_by_zktui:
            return
        if report.has_serving_role:
            self.route = report.note
        for poll in (report.previous_poll, report.poll_time):
            if poll is not None:
                self._add_poll(poll)

    def _add_poll(self, poll: PollTime) -> None:
        """Take a poll, unless it overlaps the last one and so shows the same delay."""
        if self.polls and poll.at <= self.polls[-1].end:
            return
        self.polls.append(poll)
        while poll.at - self.polls[0].at > POLL_SECONDS:
            self.polls.popleft()
