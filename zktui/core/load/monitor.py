"""Decides when the servers' counters are read. An idle ensemble gets no request beyond the usual polls."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Coroutine

from zktui.core.cache.view import ClusterView
from zktui.core.interfaces import Clock, MemberClient, Rejection
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MAX_AGE, OLD_VERSION_ADVICE, MemberMeter
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member
from zktui.util.concurrency import spawn_task

SAMPLE_INTERVAL = 5.0
STEADY_INTERVAL = 9.0
"""The interval while the rates stay the same and no member is slow."""
FAST_INTERVAL = 2.0
"""The interval for the dashboard, for a first figure, and for a possible stall."""
PAUSE_FACTOR = 2.0
"""How much longer than a round of reads the pause after it lasts at least, so that a slow link stays mostly free."""
MAX_PAUSE = 30.0
RETRY_INTERVAL = 60.0
"""Seconds until a server without counters is asked again."""
_POLL_LEEWAY = 1.5
"""The age in seconds that a member's statistics reach while the usual polls renew them."""
_COUNTERS_TASK = "counters"


class LoadMonitor:
    """Keeps the history of every ensemble, and reads the counters of the displayed one while they are of interest."""

    def __init__(self, members: MemberClient, clock: Clock) -> None:
        self._members = members
        self._clock = clock
        self._histories: dict[EnsembleKey, LoadHistory] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._polled_at = -math.inf
        self._read_at = -math.inf
        self._retried_at = -math.inf
        self._paused_until = -math.inf
        self.watchers: set[object] = set()
        """The dashboards that are open."""

    def get_history(self, key: EnsembleKey | None) -> LoadHistory | None:
        return self._histories.get(key) if key is not None else None

    def update(self, view: ClusterView, displayed: EnsembleKey | None) -> None:
        """Take a view's reports, and start the reads that are due. Call it at least once a second. It never waits."""
        now = self._clock.now()
        previous = self._histories
        self._histories = {}
        for ensemble in view.ensembles:
            history = previous.get(ensemble.key) or LoadHistory(ensemble)
            self._histories[ensemble.key] = history
            history.update(ensemble, now)

            sample_interval = SAMPLE_INTERVAL
            if ensemble.key == displayed and self._is_of_interest(history, now):
                self._start_due_reads(history, now)
                sample_interval = MAX_AGE  # Each round of reads ends with a sample, unless it is very slow.
            if history.is_sample_due(now, sample_interval):
                history.record_sample(now)

    async def close(self) -> None:
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _is_of_interest(self, history: LoadHistory, now: float) -> bool:
        meters = [meter for _, meter in history.list_serving()]
        if not meters:
            return False
        return bool(self.watchers) or history.has_silent_leader(now) or any(meter.is_busy(now) for meter in meters)

    def _start_due_reads(self, history: LoadHistory, now: float) -> None:
        interval = self._choose_interval(history, now)

        # The usual polls repeat old statistics while the zxid stands still, as it does under reads and in a stall.
        poll_interval = min(interval, SAMPLE_INTERVAL)
        if now - self._polled_at >= poll_interval / 2:
            self._polled_at = now
            max_age = max(_POLL_LEEWAY, 0.75 * poll_interval)
            for member, meter in history.list_serving():
                if now - meter.polled_at > max_age and member.pod.uid not in self._tasks:
                    self._start_task(member.pod.uid, self._poll(history.ensemble.ensemble, member, meter))

        if now >= max(self._read_at + interval, self._paused_until) and _COUNTERS_TASK not in self._tasks:
            self._read_at = now
            self._start_task(_COUNTERS_TASK, self._read_counters(history))

    def _choose_interval(self, history: LoadHistory, now: float) -> float:
        if self.watchers or history.has_silent_leader(now):
            return FAST_INTERVAL
        for _, meter in history.list_serving():
            interval = meter.get_interval(now)
            awaits_first_figure = interval is None and not (meter.missing_source or meter.error)
            if awaits_first_figure or meter.may_be_stalled:
                return FAST_INTERVAL
        return STEADY_INTERVAL if history.is_steady(now) else SAMPLE_INTERVAL

    def _start_task(self, key: str, work: Coroutine[None, None, None]) -> None:
        self._tasks[key] = spawn_task(work, "measuring the load")
        self._tasks[key].add_done_callback(lambda _: self._tasks.pop(key))

    async def _poll(self, ensemble: Ensemble, member: Member, meter: MemberMeter) -> None:
        meter.add_report(await self._members.poll(ensemble, member.pod, detail=False))

    async def _read_counters(self, history: LoadHistory) -> None:
        """Read one member after the other, so that a poll never waits behind more than one reply."""
        is_retry_due = self._clock.now() - self._retried_at >= RETRY_INTERVAL
        if is_retry_due:
            self._retried_at = self._clock.now()

        durations: list[float] = []
        for member, meter in history.list_serving():
            if meter.missing_source == OLD_VERSION_ADVICE or (meter.missing_source and not is_retry_due):
                continue
            reply = await self._members.read_counters(history.ensemble.ensemble, member.pod)
            meter.add_counters(reply)
            if not isinstance(reply, Rejection):
                durations.append(self._clock.now() - reply.at)

        # A slow link delays every reply. One slow server is no reason to look away from the others.
        transfer_seconds = len(durations) * min(durations, default=0.0)
        now = self._clock.now()
        self._paused_until = now + min(MAX_PAUSE, PAUSE_FACTOR * transfer_seconds)
        history.record_sample(now)
