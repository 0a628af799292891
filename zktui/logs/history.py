"""Reads the existing logs of several containers and merges them exactly, in bounded memory."""

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import AsyncExitStack, aclosing
from dataclasses import dataclass, field
from operator import itemgetter
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.logs.log_buffer import LogCursor, LogLine
from zktui.core.logs.polls import may_start_poll_trace, mentions_election_request
from zktui.logs.sort_keys import KeyedLine, LineKeyer, stamp_sort_key

MAX_READ_AHEAD_LINES = 100_000
REQUEST_LOOKAHEAD_LINES = 100
"""The lines, of all members, within which an election request's failure is expected."""
MAX_HELD_LINES = 5_000
_get_sort_key = itemgetter(0)


@dataclass(slots=True)
class _Stream:
    pending: list[KeyedLine] = field(default_factory=list[KeyedLine])
    pod: Pod | None = None
    batches: AsyncIterator[LogBatch] | None = None
    """The source of further lines, or None if `pending` already holds all of them."""
    keyer: LineKeyer = field(default_factory=LineKeyer)
    ended: bool = False
    count: int = 0
    truncation_reason: str = ""

    def _needs_lines(self) -> bool:
        if self.ended:
            return False
        if not self.pending:
            return True
        # A filter can hide a poll with a stack trace only if it gets the first two lines together.
        _, last_line = self.pending[-1]
        return may_start_poll_trace(last_line.text) and len(self.pending) < MAX_READ_AHEAD_LINES

    async def fill(self, reader: LogHistoryReader, tail: int | None) -> None:
        """Wait for the stream's next lines, or for its end."""
        while self._needs_lines():
            batch = await anext(self.batches, None) if self.batches is not None else None
            if batch is None or self.pod is None:
                self.ended = True
                return

            self.pending += zip(self.keyer.assign_keys(batch.lines), batch.lines, strict=True)
            if batch.cursor is not None:
                reader.cursors[self.pod.uid] = batch.cursor

            self.count += len(batch.lines)
            self.truncation_reason = self.truncation_reason or batch.truncation_reason
            # A rotated beginning does not matter if the last `tail` lines are all there.
            if self.truncation_reason and (tail is None or (batch.end_reason and self.count < tail)):
                reader.errors[self.pod.name] = self.truncation_reason
            if batch.end_reason:
                self.ended = True
                if not batch.complete:
                    reader.errors[self.pod.name] = batch.end_reason
                reader.denied = reader.denied or batch.denied


class LogHistoryReader:
    """Reads container logs once. Afterwards, `cursors` has where to resume, and `errors` why a log is incomplete."""

    def __init__(self, logs: LogSource) -> None:
        self._logs = logs
        self.cursors: dict[str, LogCursor] = {}
        """The cursors, by pod UID."""
        self.errors: dict[str, str] = {}
        """The errors, by pod name."""
        self.denied = False
        """Whether a log is incomplete because a permission is missing."""

    async def read(
        self, containers: Sequence[tuple[Pod, str]], log_range: LogRange, markers: Sequence[LogLine] = ()
    ) -> AsyncGenerator[list[LogLine]]:
        """Yield the merged lines of all containers, a few thousand at a time. `markers` are merged in by time."""
        async with AsyncExitStack() as stack:
            streams: list[_Stream] = []
            for pod, container in containers:
                batches = cast("AsyncGenerator[LogBatch]", self._logs.read(pod.key, container, log_range))
                streams.append(_Stream(pod=pod, batches=await stack.enter_async_context(aclosing(batches))))
            streams.append(_Stream([(stamp_sort_key(marker.stamp), marker) for marker in markers]))

            merged: list[LogLine] = []
            while True:
                await asyncio.gather(*(stream.fill(self, log_range.tail) for stream in streams))
                if not any(stream.pending for stream in streams):
                    break
                merged += _take_merged(streams)
                if not _awaits_failure(merged):
                    yield merged
                    merged = []
            if merged:
                yield merged


def _awaits_failure(lines: Sequence[LogLine]) -> bool:
    """A filter can hide the election request of a path test only if it gets the failure in the same batch."""
    latest = lines[-REQUEST_LOOKAHEAD_LINES:]
    return len(lines) < MAX_HELD_LINES and any(mentions_election_request(line.text) for line in latest)


def _take_merged(streams: Sequence[_Stream]) -> list[LogLine]:
    """Remove and return, in order, the pending lines that no future line can precede."""
    last_keys = [(_get_sort_key(stream.pending[-1]), index) for index, stream in enumerate(streams) if not stream.ended]
    limit, limit_index = min(last_keys, default=("", None))

    merged: list[KeyedLine] = []
    for index, stream in enumerate(streams):
        if limit_index is None:
            stop = len(stream.pending)
        elif index <= limit_index:
            # For equal keys, the earlier stream comes first, so that an event can continue in that stream's next batch.
            stop = bisect_right(stream.pending, limit, key=_get_sort_key)
        else:
            stop = bisect_left(stream.pending, limit, key=_get_sort_key)
        merged += stream.pending[:stop]
        stream.pending = stream.pending[stop:]
    merged.sort(key=_get_sort_key)
    return [line for _, line in merged]
