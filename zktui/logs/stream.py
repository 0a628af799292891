"""Follows the logs of an ensemble's pods, and delivers them merged, in batches. It does not depend on Textual."""

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import itemgetter

from zktui.core.interfaces import Clock, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.logs.parser import LogLevel
from zktui.core.zookeeper.types import Ensemble
from zktui.logs.markers import make_marker
from zktui.logs.sort_keys import KeyedLine, LineKeyer, stamp_sort_key
from zktui.logs.timestamps import format_log_stamp
from zktui.util.concurrency import TaskSet
from zktui.util.text import format_count

LinesCallback = Callable[[list[LogLine]], None]

TAIL_LINES = 2_000
"""The number of past lines that a stream starts with. Many of them only log polls."""
FLUSH_INTERVAL = 0.1
"""Lines are collected and merged for this many seconds before they are delivered."""
INITIAL_MERGE_TIMEOUT = 1.0
"""The first streams wait at most this many seconds for each other, so that their past lines are merged."""
MAX_LIVE_AGE = 2.0
"""A line that is older than this many seconds when it is delivered is a past line, as after a broken connection."""
MAX_LATE_LINES = 50_000
"""A stream that has not caught up after this many late lines may never do so. Its further lines are appended."""
END_MARKER_DELAY = 0.5
"""The seconds between a stream's end and its marker, because the watch often reports the reason a moment later."""
RECONNECT_BACKOFF = (0.0, 1.0, 2.0, 4.0, 8.0, 15.0)
"""The additional seconds before a stream is reopened, by the number of consecutive ends without a line."""
REMOVED_POD_TIMEOUT = 30.0
"""The stream of a removed pod is closed after this many seconds. On a dead node, it never ends by itself."""

_get_sort_key = itemgetter(0)


@dataclass(slots=True)
class _Stream:
    pod: Pod
    container: str = ""
    cursor: LogCursor | None = None
    task: asyncio.Task[None] | None = None
    pending: list[KeyedLine] = field(default_factory=list[KeyedLine])
    keyer: LineKeyer = field(default_factory=LineKeyer)
    removed_at: float | None = None
    """When the pod left the ensemble. The remaining output is still read, but the stream is not reopened."""
    responded: bool = False
    """Whether the stream has produced a batch or has ended, so that the others need not wait for it."""
    line_count: int = 0
    backlog_key: str = ""
    """The key of the last of its first `TAIL_LINES` lines, which may be past lines whatever the clocks say."""
    late_total: int = 0
    """The number of late lines since the last live one."""
    lowest_key: str = ""
    """Late lines get at least this key, so that they never pass the stream's lines that were appended."""
    done: bool = False

    def add(self, line: LogLine) -> None:
        self.pending.append((self.keyer.assign_key(line), line))
        if not line.marker:
            self.line_count += 1
        if self.line_count <= TAIL_LINES:
            self.backlog_key = self.keyer.key

    def take_pending(self, delivered_key: str, live_key: str) -> tuple[list[KeyedLine], list[KeyedLine]]:
        """Return the past lines that belong before `delivered_key`, and the lines to append.

        Live lines, which are newer than `live_key`, are appended as they arrive.
        """
        pending = sorted(self.pending, key=_get_sort_key)
        self.pending = []
        older_count = bisect_left(pending, delivered_key, key=_get_sort_key)
        past_count = bisect_right(pending, max(live_key, self.backlog_key), key=_get_sort_key)
        late_count = min(older_count, past_count, MAX_LATE_LINES - self.late_total)
        has_caught_up = past_count < len(pending)
        self.late_total = 0 if has_caught_up else self.late_total + late_count

        late = [(max(key, self.lowest_key), line) for key, line in pending[:late_count]]
        if any(not line.marker for _, line in pending[late_count:older_count]):
            self.lowest_key = delivered_key
        return late, pending[late_count:]

    def add_marker(self, level: LogLevel, text: str, timestamp: float) -> None:
        """Add a marker at its time, but not before the lines received so far."""
        self.add(make_marker(level, text, timestamp, pod=self.pod.name, uid=self.pod.uid))


class LogFeed:
    """Follows one log stream per running pod, keyed by UID, so that a recreated pod gets a new stream.

    A stream that ends is resumed from its cursor with a growing delay, and a marker explains why it ended. An
    unexpected error is treated like any other end. `report_error` stores it and returns the location of the report.
    """

    def __init__(
        self,
        logs: LogSource,
        clock: Clock,
        on_lines: LinesCallback,
        report_error: Callable[[Exception], str],
        cursors: Mapping[str, LogCursor] | None = None,
        on_late_lines: Callable[[list[KeyedLine]], None] | None = None,
    ) -> None:
        """Create a feed that resumes from `cursors` (by pod UID), and starts other pods with their last lines.

        `on_late_lines` receives the past lines that belong before lines that were already delivered. Without it, they
        go to `on_lines`.
        """
        self._on_late_lines = on_late_lines
        self._cursors = dict(cursors or {})
        self._logs = logs
        self._report_error = report_error
        self._clock = clock
        self._on_lines = on_lines
        self._streams: dict[str, _Stream] = {}
        self._uids_by_name: dict[str, str] = {}
        self._markers: list[KeyedLine] = []
        self._flush_timer: asyncio.TimerHandle | None = None
        self._hold_until = 0.0
        self._last_delivered_key = ""
        self._tasks = TaskSet()

    def set_pods(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        """Follow these pods from now on, once their containers have started. This is cheap if nothing changed."""
        present = {pod.uid: pod for pod in pods}
        for uid, stream in self._streams.items():
            pod = present.get(uid)
            if pod is None:
                self._retire_stream(stream)
            else:
                self._update_stream(stream, ensemble, pod)

        started = [pod for pod in pods if pod.uid not in self._streams and pod.has_log]
        if started and not self._streams:
            self._hold_until = asyncio.get_running_loop().time() + INITIAL_MERGE_TIMEOUT
        for pod in started:
            self._start_stream(ensemble, pod)

    def add_marker(self, marker: LogLine) -> None:
        """Insert a marker that belongs to no member's stream, at the position of its timestamp."""
        self._markers.append((stamp_sort_key(marker.stamp), marker))
        self._schedule_flush()

    def stop(self) -> None:
        """Cancel every stream, and discard the lines that have not been delivered."""
        if self._flush_timer is not None:
            self._flush_timer.cancel()
            self._flush_timer = None
        for stream in self._streams.values():
            if stream.task is not None:
                stream.task.cancel()
        self._streams.clear()
        self._uids_by_name.clear()
        self._markers.clear()
        self._last_delivered_key = ""

    async def close(self) -> None:
        """Call `stop`, and wait until the streams have ended."""
        self.stop()
        await self._tasks.wait()

    def _update_stream(self, stream: _Stream, ensemble: Ensemble, pod: Pod) -> None:
        if pod.restarts > stream.pod.restarts:
            message = f"Container of {pod.name} restarted ({format_count(pod.restarts, 'restart')} in total)"
            started_at = pod.get_start_time(ensemble.get_owner_group(pod).container)
            stream.add_marker(LogLevel.WARN, message, started_at or self._clock.timestamp())
            self._schedule_flush()

        stream.pod = pod
        if pod.has_log and ensemble.get_log_container(pod) != stream.container:
            self._follow_container(stream, ensemble.get_log_container(pod))

    def _start_stream(self, ensemble: Ensemble, pod: Pod) -> None:
        stream = _Stream(pod, cursor=self._cursors.pop(pod.uid, None))
        self._streams[pod.uid] = stream

        previous_uid = self._uids_by_name.get(pod.name)
        if previous_uid is not None and previous_uid != pod.uid:
            if previous_uid in self._streams:
                stream.keyer.key = self._streams[previous_uid].keyer.key
            location = f" on {pod.node}" if pod.node else ""
            message = f"Pod {pod.name} recreated{location} (UID {pod.uid[:8]})"
            started_at = pod.get_start_time(ensemble.get_owner_group(pod).container)
            stream.add_marker(LogLevel.INFO, message, started_at or pod.created_at or self._clock.timestamp())
            self._schedule_flush()

        self._uids_by_name[pod.name] = pod.uid
        self._follow_container(stream, ensemble.get_log_container(pod))

    def _follow_container(self, stream: _Stream, container: str) -> None:
        """Follow this container from now on. A pod's stream moves from its init containers to the server."""
        if stream.task is not None:
            stream.task.cancel()
        stream.container = container
        stream.task = self._tasks.spawn(self._follow(container, stream), f"log {stream.pod.name}")

    def _retire_stream(self, stream: _Stream) -> None:
        now = self._clock.now()
        if stream.removed_at is None:
            stream.removed_at = now
        elif now - stream.removed_at > REMOVED_POD_TIMEOUT and stream.task is not None:
            stream.task.cancel()
            stream.done = True
            self._schedule_flush()

    async def _follow(self, container: str, stream: _Stream) -> None:
        is_init_container = stream.pod.init_container is not None
        last_message = ""
        failures = 0
        while stream.removed_at is None:
            line_count, reason = await self._read_until_end(container, stream)
            ended_at = self._clock.timestamp()
            await self._clock.sleep(END_MARKER_DELAY)

            level, message = _describe_end(stream, reason)
            has_initialized = is_init_container and stream.pod.init_container is None
            if not has_initialized and (line_count or message != last_message):
                stream.add_marker(level, message, ended_at)
                last_message = message
            self._mark_responded(stream)

            failures = 0 if line_count else failures + 1
            await self._clock.sleep(RECONNECT_BACKOFF[min(failures, len(RECONNECT_BACKOFF) - 1)])

        stream.done = True
        self._schedule_flush()

    async def _read_until_end(self, container: str, stream: _Stream) -> tuple[int, str]:
        """Follow the log over one connection. Return the number of lines that it delivered, and why it ended."""
        line_count = 0
        reason = ""
        try:
            async for batch in self._logs.follow(stream.pod.key, container, cursor=stream.cursor, tail=TAIL_LINES):
                stream.cursor = batch.cursor or stream.cursor
                line_count += len(batch.lines)
                reason = batch.end_reason or reason
                for line in batch.lines:
                    stream.add(line)
                self._mark_responded(stream)
        except Exception as error:  # noqa: BLE001  # the other members' logs must continue
            reason = f"internal error ({type(error).__name__}). {self._report_error(error)}"
        return line_count, reason

    def _mark_responded(self, stream: _Stream) -> None:
        stream.responded = True
        self._schedule_flush()

    def _schedule_flush(self) -> None:
        if self._flush_timer is None:
            self._flush_timer = asyncio.get_running_loop().call_later(FLUSH_INTERVAL, self._flush_pending)

    def _flush_pending(self) -> None:
        loop = asyncio.get_running_loop()
        self._flush_timer = None
        if loop.time() < self._hold_until and not all(stream.responded for stream in self._streams.values()):
            self._schedule_flush()
            return
        self._hold_until = 0.0

        live_key = stamp_sort_key(format_log_stamp(self._clock.timestamp() - MAX_LIVE_AGE))
        delivered_key = self._last_delivered_key if self._on_late_lines is not None else ""
        late: list[KeyedLine] = []
        appended = self._markers
        self._markers = []
        for stream in self._streams.values():
            late_lines, new_lines = stream.take_pending(delivered_key, live_key)
            late += late_lines
            appended += new_lines
        self._streams = {uid: stream for uid, stream in self._streams.items() if not stream.done}

        if late and self._on_late_lines is not None:
            self._on_late_lines(late)
        if appended:
            appended.sort(key=_get_sort_key)  # The sort is stable, so each member's lines keep their order.
            self._last_delivered_key = max(self._last_delivered_key, _get_sort_key(appended[-1]))
            self._on_lines([line for _, line in appended])


def _describe_end(stream: _Stream, reason: str) -> tuple[LogLevel, str]:
    """Return the marker for a stream's end. If lines may be missing, it has no level, so that filters keep it."""
    if stream.removed_at is not None or stream.pod.is_terminating:
        return LogLevel.INFO, f"Pod {stream.pod.name} stopped"
    if reason:
        return LogLevel.NONE, f"Log stream interrupted: {reason}"
    return LogLevel.NONE, "Log stream ended"
