"""Reads a log back in time if its last lines do not show why the server is down.

Clients that retry can fill the last lines within a second. All times here are those of the log's own lines, so neither
the age of the log nor zktui's clock matters.
"""

import asyncio
from collections.abc import AsyncGenerator, Callable, Hashable, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from operator import attrgetter
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import PodKey
from zktui.core.logs.excerpts import Excerpt, ExcerptStream
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.quote_selection import MAX_CURRENT_AGE, MAX_WARNING_AGE, is_recovery, is_side_effect
from zktui.readers.failures.log_tail import read_last_lines
from zktui.util.text import format_rfc3339, parse_timestamp

TAIL_LINES = 1_000
"""The number of lines that are read first. Most of them may only log polls."""
RETRY_PERIOD = 70.0
"""A server that cannot join its peers logs the reason at least once in this many seconds."""
LOOKBACKS = (RETRY_PERIOD, MAX_WARNING_AGE, MAX_CURRENT_AGE)
"""The seconds before the log's end that are read, one step after another."""
MAX_BYTES = 16 * 1024 * 1024
"""The limit for reading back in one lookup. By default, the kubelet rotates a log at 10 MiB."""
CHUNK_LINES = 200
"""The number of lines that are parsed before yielding to the event loop."""
SIDE_EFFECT_INTERVAL = 5.0
"""Of a run of side effects, one is kept for this many seconds. They show how long a server has not served."""
MAX_OLDER_EXCERPTS = 200
"""The number of errors, exceptions and recoveries that are kept before the last `TAIL_LINES` excerpts."""
MAX_DIGESTS = 32


@dataclass(slots=True)
class _Period:
    start: float
    end: float


class LogDigest:
    """The excerpts of one container's log. A later lookup reads only the periods that earlier ones have not."""

    def __init__(self, logs: LogSource, pod: PodKey, container: str, *, previous: bool) -> None:
        self.excerpts: list[Excerpt] = []
        self.end = 0.0
        """The time of the log's last line, or 0 if that is unknown."""
        self.is_flooded = False
        """Whether the last `TAIL_LINES` lines were written within one `RETRY_PERIOD`."""
        self._logs = logs
        self._pod = pod
        self._container = container
        self._previous = previous
        self._unread: list[_Period] = []
        """Oldest first."""
        self._max_lines = TAIL_LINES
        self._bytes_left = MAX_BYTES

    async def read_tail(self) -> bool:
        """Add the log's last lines, and return whether there are any. The caller must limit the time."""
        log_range = LogRange(tail=TAIL_LINES, previous=self._previous)
        lines = await read_last_lines(self._logs, self._pod, self._container, log_range)
        if not lines:
            return False

        is_cut = len(lines) >= TAIL_LINES
        stream = ExcerptStream(is_cut=is_cut)
        tail: list[Excerpt] = []
        for offset in range(0, len(lines), CHUNK_LINES):
            if offset:
                await asyncio.sleep(0)
            _extend_thinned(tail, stream.feed(lines[offset : offset + CHUNK_LINES]))
        _extend_thinned(tail, stream.finish())

        period = _Period(parse_timestamp(lines[0].stamp) or 0.0, parse_timestamp(lines[-1].stamp) or 0.0)
        self._add_tail(tail, period, is_cut=is_cut)
        self._max_lines = MAX_BYTES * len(lines) // _count_bytes(lines)
        return True

    def _add_tail(self, tail: list[Excerpt], period: _Period, *, is_cut: bool) -> None:
        # A tail that is not cut follows a flood if the log has just been rotated.
        is_continued = period.start > 0 and period.start - RETRY_PERIOD <= self.end <= period.end
        if is_continued:
            self._unread = [unread for unread in self._unread if unread.end > period.end - MAX_CURRENT_AGE]
            if is_cut and period.start > self.end:
                self._unread.append(_Period(self.end, period.start))
            # An event that began at the cut is missing from the new tail.
            known = set(tail)
            earlier = [old for old in self.excerpts if old.timestamp <= period.start and old not in known]
            self.excerpts = _trim([*earlier, *tail])
        else:
            self._unread = _list_periods_before(period) if is_cut and period.start else []
            self.excerpts = tail
        self.end = period.end
        self.is_flooded = is_cut and 0 < period.end < period.start + RETRY_PERIOD

    async def read_back(self, is_enough: Callable[[Sequence[Excerpt]], bool], deadline: float) -> None:
        """Read earlier periods until the excerpts after them are enough. What has arrived by the deadline is kept."""
        self._bytes_left = MAX_BYTES
        while self._unread and asyncio.get_running_loop().time() < deadline:
            period = self._unread[-1]
            later = [excerpt for excerpt in self.excerpts if excerpt.timestamp >= period.end]
            if any(map(is_recovery, later)) or is_enough(later):
                return

            found: list[Excerpt] = []
            is_complete = False
            with suppress(TimeoutError):
                async with asyncio.timeout_at(deadline):
                    is_complete = await self._read_period(period, found)

            distinct = dict.fromkeys([*found, *self.excerpts])
            self.excerpts = _trim(sorted(distinct, key=attrgetter("timestamp")))
            if not is_complete:
                period.start = found[-1].timestamp if found else period.start
                return
            self._unread.pop()

    async def _read_period(self, period: _Period, found: list[Excerpt]) -> bool:
        """Add the period's excerpts to `found` as they arrive, and return whether its end was reached."""
        # The API's limitBytes would cut off the newest lines, so the limit is sent as an estimated number of lines.
        log_range = LogRange(tail=self._max_lines, since=format_rfc3339(period.start), previous=self._previous)
        batches = cast("AsyncGenerator[LogBatch]", self._logs.read(self._pod, self._container, log_range))
        stream = ExcerptStream(is_cut=True)

        def add(excerpts: Sequence[Excerpt]) -> None:
            _extend_thinned(found, [new for new in excerpts if period.start <= new.timestamp <= period.end])
            if len(found) > 2 * TAIL_LINES:
                found[:] = _trim(found)

        async with aclosing(batches):
            async for batch in batches:
                for offset in range(0, len(batch.lines), CHUNK_LINES):
                    lines = batch.lines[offset : offset + CHUNK_LINES]
                    add(stream.feed(lines))
                    self._bytes_left -= _count_bytes(lines)
                    if stream.position > period.end:
                        return True
                    if self._bytes_left <= 0:
                        return False
                    await asyncio.sleep(0)
                if batch.complete:
                    add(stream.finish())
                    return True
        return False


class DigestCache:
    """Keeps the most recent digests between lookups. A lookup takes its digest out, so that no two share one."""

    def __init__(self) -> None:
        self._digests: dict[Hashable, LogDigest] = {}

    def take(self, key: Hashable) -> LogDigest | None:
        return self._digests.pop(key, None)

    def put(self, key: Hashable, digest: LogDigest) -> None:
        self._digests[key] = digest
        if len(self._digests) > MAX_DIGESTS:
            del self._digests[next(iter(self._digests))]


def _list_periods_before(tail: _Period) -> list[_Period]:
    periods: list[_Period] = []
    end = tail.start
    for lookback in LOOKBACKS:
        start = tail.end - lookback
        if 0 < start < end:
            periods.insert(0, _Period(start, end))
            end = start
    return periods


def _extend_thinned(kept: list[Excerpt], excerpts: Sequence[Excerpt]) -> None:
    for excerpt in excerpts:
        is_close = bool(kept) and excerpt.timestamp - kept[-1].timestamp < SIDE_EFFECT_INTERVAL
        if not (is_close and is_side_effect(excerpt)):
            kept.append(excerpt)


def _trim(excerpts: list[Excerpt]) -> list[Excerpt]:
    older = list(filter(_is_notable, excerpts[:-TAIL_LINES]))
    return [*older[-MAX_OLDER_EXCERPTS:], *excerpts[-TAIL_LINES:]]


def _is_notable(excerpt: Excerpt) -> bool:
    if excerpt.is_error or excerpt.has_exception:
        return not is_side_effect(excerpt)
    return is_recovery(excerpt)


def _count_bytes(lines: Sequence[LogLine]) -> int:
    return sum(len(f"{line.stamp} {line.text}\n".encode(errors="replace")) for line in lines)
