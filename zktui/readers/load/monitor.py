"""Decides when the servers' counters are read. For an idle ensemble, the `mntr` of the usual polls is enough."""

import asyncio
import math
from collections.abc import Collection, Coroutine, Sequence
from dataclasses import dataclass

from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import Clock, MemberClient, Rejection
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MAX_AGE, MemberMeter
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member
from zktui.util.concurrency import cancel_and_wait, spawn_task

SAMPLE_INTERVAL = 5.0
STEADY_INTERVAL = 9.0
"""The interval while the rates stay the same and no member is slow."""
FAST_INTERVAL = 2.0
"""The interval for the dashboard, for a first figure, and for a possible stall."""
IDLE_INTERVAL = 63.0
"""The interval for an idle server whose polls bring no counters, because `mntr` is not enabled."""
FIRST_IDLE_DELAY = 10.0
BASIC_INTERVAL = 20.0
"""The interval for a server that reports no latency, but does report its file descriptors."""
PAUSE_FACTOR = 2.0
"""How much longer than a round of reads the pause after it lasts at least, so that a slow link stays mostly free."""
MAX_PAUSE = 30.0
RETRY_INTERVAL = 60.0
"""Seconds until a busy server without counters is asked again."""
_POLL_LEEWAY = 1.5
"""The age in seconds that a member's statistics reach while the usual polls renew them."""


@dataclass
class _Schedule:
    """When the requests to one ensemble last began."""

    history: LoadHistory
    seen_at: float
    polled_at: float = -math.inf
    read_at: float = -math.inf
    retried_at: float = -math.inf


@dataclass
class _Lane:
    """Reads the counters of one ensemble at a time."""

    name: str
    paused_until: float = -math.inf


class LoadMonitor:
    """Keeps the history of every ensemble, and reads their counters. All but the displayed one take turns."""

    def __init__(self, members: MemberClient, clock: Clock) -> None:
        self._members = members
        self._clock = clock
        self._schedules: dict[EnsembleKey, _Schedule] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._displayed_lane = _Lane("displayed")
        self._shared_lane = _Lane("shared")
        self.watchers: set[object] = set()
        """The dashboards that are open."""

    def get_history(self, key: EnsembleKey | None) -> LoadHistory | None:
        schedule = self._schedules.get(key) if key is not None else None
        return schedule.history if schedule is not None else None

    def update(self, view: ClusterView, displayed: EnsembleKey | None, undecided: Collection[EnsembleKey] = ()) -> None:
        """Take a view's reports, and start the reads that are due. Call it at least once a second. It never waits.

        The `undecided` ensembles are read as if they were busy.
        """
        now = self._clock.now()
        previous = self._schedules
        self._schedules = {}
        for ensemble in view.ensembles:
            schedule = previous.get(ensemble.key) or _Schedule(LoadHistory(ensemble), seen_at=now)
            self._schedules[ensemble.key] = schedule
            schedule.history.update(ensemble, now)

        for key, schedule in sorted(self._schedules.items(), key=lambda entry: entry[1].read_at):
            self._advance(schedule, now, is_displayed=key == displayed, is_undecided=key in undecided)

    async def close(self) -> None:
        await cancel_and_wait(self._tasks.values())

    def _advance(self, schedule: _Schedule, now: float, *, is_displayed: bool, is_undecided: bool) -> None:
        history = schedule.history
        lane = self._displayed_lane if is_displayed else self._shared_lane
        is_watched = is_displayed and bool(self.watchers)

        sample_interval = SAMPLE_INTERVAL
        if history.list_serving() and (is_watched or is_undecided or _is_busy(history, now)):
            interval = FAST_INTERVAL if is_watched else _choose_interval(history, now)
            if is_undecided:
                interval = min(interval, SAMPLE_INTERVAL)
            self._start_due_polls(schedule, now, min(interval, SAMPLE_INTERVAL))
            if now >= schedule.read_at + interval:
                self._start_reads(lane, schedule, _list_worth_reading(schedule, now))
            sample_interval = MAX_AGE  # Each round of reads ends with a sample, unless it is very slow.
        elif now - schedule.seen_at >= FIRST_IDLE_DELAY and (unread := _list_unread(history, now)):
            self._start_reads(lane, schedule, unread)

        if history.is_sample_due(now, sample_interval):
            history.record_sample(now)

    def _start_due_polls(self, schedule: _Schedule, now: float, interval: float) -> None:
        """The usual polls repeat old statistics while the zxid stands still, as it does under reads and in a stall."""
        if now - schedule.polled_at < interval / 2:
            return
        schedule.polled_at = now
        max_age = max(_POLL_LEEWAY, 0.75 * interval)
        for member, meter in schedule.history.list_serving():
            if now - meter.polled_at > max_age and member.pod.uid not in self._tasks:
                self._start_task(member.pod.uid, self._poll(schedule.history.ensemble.ensemble, member, meter))

    def _start_reads(self, lane: _Lane, schedule: _Schedule, members: Sequence[tuple[Member, MemberMeter]]) -> None:
        now = self._clock.now()
        if now < lane.paused_until or lane.name in self._tasks:
            return
        schedule.read_at = now
        if now - schedule.retried_at >= RETRY_INTERVAL:
            schedule.retried_at = now
        self._start_task(lane.name, self._read_counters(lane, schedule.history, members))

    def _start_task(self, key: str, work: Coroutine[None, None, None]) -> None:
        self._tasks[key] = spawn_task(work, "measuring the load")
        self._tasks[key].add_done_callback(lambda _: self._tasks.pop(key))

    async def _poll(self, ensemble: Ensemble, member: Member, meter: MemberMeter) -> None:
        meter.add_report(await self._members.poll(ensemble, member.pod, detail=False))

    async def _read_counters(
        self, lane: _Lane, history: LoadHistory, members: Sequence[tuple[Member, MemberMeter]]
    ) -> None:
        """Read one member after the other, so that a poll never waits behind more than one reply."""
        durations: list[float] = []
        for member, meter in members:
            reply = await self._members.read_counters(history.ensemble.ensemble, member.pod)
            meter.add_counters(reply, self._clock.now())
            if not isinstance(reply, Rejection):
                durations.append(self._clock.now() - reply.at)

        # A slow link delays every reply. One slow server is no reason to look away from the others.
        transfer_seconds = len(durations) * min(durations, default=0.0)
        now = self._clock.now()
        lane.paused_until = now + min(MAX_PAUSE, PAUSE_FACTOR * transfer_seconds)
        history.record_sample(now)


def _is_busy(history: LoadHistory, now: float) -> bool:
    return history.has_silent_leader(now) or any(meter.is_busy(now) for _, meter in history.list_serving())


def _choose_interval(history: LoadHistory, now: float) -> float:
    if history.has_silent_leader(now):
        return FAST_INTERVAL
    for _, meter in history.list_serving():
        interval = meter.get_interval(now)
        awaits_first_figure = interval is None and not (meter.missing_source or meter.error)
        if awaits_first_figure or meter.may_be_stalled:
            return FAST_INTERVAL
    return STEADY_INTERVAL if history.is_steady(now) else SAMPLE_INTERVAL


def _list_worth_reading(schedule: _Schedule, now: float) -> list[tuple[Member, MemberMeter]]:
    """Return the members of a busy ensemble whose counters are due."""
    is_retry_due = now - schedule.retried_at >= RETRY_INTERVAL
    members: list[tuple[Member, MemberMeter]] = []
    for member, meter in schedule.history.list_serving():
        if not meter.can_report_metrics:
            is_due = is_retry_due
        else:
            is_due = not meter.missing_source or now - meter.read_at >= BASIC_INTERVAL
        if is_due:
            members.append((member, meter))
    return members


def _list_unread(history: LoadHistory, now: float) -> list[tuple[Member, MemberMeter]]:
    """Return the members of an idle ensemble whose polls have not brought their counters."""
    readable = ((member, meter) for member, meter in history.list_serving() if meter.can_report_metrics)
    return [(member, meter) for member, meter in readable if now - meter.read_at >= IDLE_INTERVAL]
