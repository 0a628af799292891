"""Watches the members' logs for the messages that keep coming, for the UI and --plain."""

from __future__ import annotations  # Otherwise the types of fields would load their lazy imports.

import asyncio
import math
from collections.abc import AsyncGenerator, Coroutine, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from typing import NamedTuple, cast

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.health.history import ClientFault, RecurringError
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.incident.message_sample import WINDOW_SECONDS, MessageSample
from zktui.monitoring.member_lookups import MAX_WATCHED
from zktui.session import Session
from zktui.util.concurrency import TaskSet
lazy from zktui.incident.recurring import LogEvents, RecurringMessages

ASSESSMENT_INTERVAL = 5.0
SETTLE_SECONDS = 15.0
"""Healthy servers log errors for this long after an election, or after a member has left or joined."""
OWN_TAIL_LINES = 500
OWN_STREAM_PAUSE = 10.0
OWN_STREAM_LINES = 2_000
"""A stream that delivers more lines within `OWN_STREAM_PAUSE` is closed for that long, and skips what it missed."""


class EnsembleMessages(NamedTuple):
    client_faults: tuple[ClientFault, ...] = ()
    error: RecurringError | None = None


class _State(NamedTuple):
    epoch: int | None
    serving_uids: list[str]


@dataclass(slots=True)
class _Tracked:
    messages: EnsembleMessages
    state: _State | None = None
    changed_at: float = -math.inf
    due: float = -math.inf
    judge: RecurringMessages | None = None


class MessageMonitor:
    """Sees the lines that the UI follows anyway. Only where no ensemble is displayed, it follows the logs itself."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._samples: dict[str, MessageSample] = {}
        """By pod UID."""
        self._tracked: dict[EnsembleKey, _Tracked] = {}
        self._streams: dict[str, asyncio.Task[None]] = {}
        self._tasks = TaskSet()
        session.log_tap.listener = self._add_lines

    def get_messages(self, key: EnsembleKey) -> EnsembleMessages:
        return self._tracked[key].messages

    def update(self, view: ClusterView, displayed: EnsembleKey | None) -> None:
        self._update_streams(view.ensembles if displayed is None else ())
        uids = {pod.uid for pod in view.pods}
        self._samples = {uid: sample for uid, sample in self._samples.items() if uid in uids}

        earlier = self._tracked
        self._tracked = {}
        for ensemble in view.ensembles:
            tracked = earlier.get(ensemble.key) or _Tracked(EnsembleMessages())
            self._tracked[ensemble.key] = tracked
            _note_changes(tracked, ensemble, view.timestamp)
            if self._session.clock.now() >= tracked.due:
                self._start_assessment(tracked, ensemble)

    async def close(self) -> None:
        await self._tasks.close()

    def _add_lines(self, pod: PodKey, lines: Sequence[LogLine]) -> None:
        if pod.uid not in self._samples:
            self._samples[pod.uid] = MessageSample()
        self._samples[pod.uid].add(lines)

    def _start_task(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        return self._tasks.spawn(work, "watching the logs")

    def _start_assessment(self, tracked: _Tracked, view: EnsembleView) -> None:
        clock = self._session.clock
        since = clock.timestamp() - WINDOW_SECONDS
        uids = (member.pod.uid for member in view.members if member.pod.uid in self._samples)
        samples = [self._samples[uid].list_events(since) for uid in uids]
        if any(samples):
            tracked.due = math.inf
            self._start_task(self._assess(tracked, samples))
        else:
            tracked.messages = EnsembleMessages()
            tracked.due = clock.now() + ASSESSMENT_INTERVAL

    async def _assess(self, tracked: _Tracked, samples: Sequence[LogEvents]) -> None:
        clock = self._session.clock
        now = clock.timestamp()
        tracked.judge = tracked.judge or RecurringMessages(self._session.cluster)
        tracked.messages = EnsembleMessages(
            client_faults=await tracked.judge.find_client_faults(samples, now),
            error=await tracked.judge.find_error(samples, since=tracked.changed_at + SETTLE_SECONDS, now=now),
        )
        tracked.due = clock.now() + ASSESSMENT_INTERVAL

    def _update_streams(self, ensembles: Sequence[EnsembleView]) -> None:
        running: list[tuple[PodKey, str]] = []
        for view in ensembles:
            pods = (member.pod for member in view.members if member.pod.phase == "Running")
            running += ((pod.key, view.ensemble.get_owner_group(pod).container) for pod in pods)

        earlier = self._streams
        self._streams = {}
        for pod, container in running[:MAX_WATCHED]:
            self._streams[pod.uid] = earlier.pop(pod.uid, None) or self._start_task(self._follow(pod, container))
        for task in earlier.values():
            task.cancel()

    async def _follow(self, pod: PodKey, container: str) -> None:
        while await self._follow_until_flood(pod, container):
            await self._session.clock.sleep(OWN_STREAM_PAUSE)

    async def _follow_until_flood(self, pod: PodKey, container: str) -> bool:
        """Return whether the log is worth following again, which it is not without the permission."""
        clock = self._session.clock
        counted_since = clock.now()
        line_count = 0
        stream = cast("AsyncGenerator[LogBatch]", self._session.logs.follow(pod, container, tail=OWN_TAIL_LINES))
        async with aclosing(stream) as batches:
            async for batch in batches:
                self._add_lines(pod, batch.lines)
                if clock.now() - counted_since >= OWN_STREAM_PAUSE:
                    counted_since = clock.now()
                    line_count = 0
                line_count += len(batch.lines)
                if batch.denied or line_count > OWN_STREAM_LINES:
                    return not batch.denied
        return True


def _note_changes(tracked: _Tracked, view: EnsembleView, now: float) -> None:
    """Record when the ensemble last had an election, or a member left or joined."""
    state = _State(view.quorum.epoch, [member.pod.uid for member in view.members if member.role.is_serving])
    if tracked.state is None:
        tracked.changed_at = _find_last_change(view, now)
        if any(member.role is ServerMode.UNKNOWN for member in view.members):
            return  # Its first reply will be no change.
    elif state != tracked.state:
        tracked.changed_at = now
    tracked.state = state


def _find_last_change(view: EnsembleView, now: float) -> float:
    """Return the time of the last start or election that a single view shows."""
    times: list[float] = []
    for member in view.members:
        times += (started_at for _, started_at in member.pod.start_times)
        detail = member.report.detail
        if detail is not None and detail.leader_uptime is not None:
            times.append(now - detail.leader_uptime / 1000)
    return max(times, default=-math.inf)
