"""Inserts older log lines among the buffered ones, by time and without blocking the event loop."""

import asyncio
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from heapq import merge
from itertools import islice
from operator import attrgetter
from typing import NamedTuple

from zktui.core.logs.log_buffer import LogLine, LogRing
from zktui.logs.buffer import LogBuffer
from zktui.logs.sort_keys import WHOLE_SECOND_CHARS, KeyedLine, LineKeyer, stamp_sort_key

MAX_BACKFILL_LINES = 2_000_000
"""At most this many older lines are kept. The newest of them have priority."""
HEADROOM_LINES = 200_000
"""The number of lines that can follow the backfilled ones before the oldest are dropped."""
CHUNK_LINES = 1_000
"""The number of lines that are processed before yielding to the event loop."""
MIN_MERGE_LINES = 256
"""Late lines are merged with at least this many of the newest lines."""


async def backfill_history(buffer: LogBuffer, history: AsyncIterator[list[LogLine]]) -> tuple[LogBuffer, int]:
    """Return a buffer with the older lines from `history` merged in by time, and the number of lines added."""
    total = buffer.ring.total
    first_keys = {line.uid: stamp_sort_key(line.stamp) for line in buffer.ring.list_first_lines()}
    markers = set(buffer.ring.list_markers())
    oldest = min(first_keys.values(), default="~")  # "~" sorts after every stamp
    marker_stamps = [marker.stamp for marker in markers]
    cutoff = min([oldest, *marker_stamps])[:WHOLE_SECOND_CHARS]

    merged = LogBuffer(MAX_BACKFILL_LINES)
    older = LogRing(MAX_BACKFILL_LINES)
    merged.set_filter(buffer.filter)

    def is_missing(line: LogLine) -> bool:
        if line.marker:
            return line not in markers
        return stamp_sort_key(line.stamp) < first_keys.get(line.uid, oldest)

    async for lines in history:
        if not older.total and max(map(attrgetter("stamp"), lines), default="") < cutoff:
            merged.extend(lines)  # older than everything buffered, so no merge is needed
        else:
            older.extend([line for line in lines if is_missing(line)])
            merged.ring.capacity = max(1, MAX_BACKFILL_LINES - len(older))
            merged.extend(())  # drops the lines beyond the new capacity
        await asyncio.sleep(0)

    count = merged.ring.total + len(older)
    if not count:
        return buffer, 0

    merged.ring.capacity = min(count, MAX_BACKFILL_LINES) + max(total - buffer.ring.first, HEADROOM_LINES)
    buffered = (line for _, line in buffer.ring.iter_from(0, total))
    keyed = merge(_with_sort_keys(_drain(older)), _with_sort_keys(buffered), key=_get_sort_key)
    await _extend_in_chunks(merged, (line for _, line in keyed))
    await _catch_up(merged, buffer, total)
    return merged, count


async def _extend_in_chunks(buffer: LogBuffer, lines: Iterator[LogLine]) -> None:
    while chunk := list(islice(lines, CHUNK_LINES)):
        buffer.extend(chunk)
        if len(chunk) == CHUNK_LINES:
            await asyncio.sleep(0)


async def _catch_up(merged: LogBuffer, buffer: LogBuffer, total: int) -> None:
    """Apply what has happened to `buffer` since it had `total` lines."""
    while buffer.ring.total - total > CHUNK_LINES:
        arrived = buffer.ring.iter_from(total)
        total = buffer.ring.total
        await _extend_in_chunks(merged, (line for _, line in arrived))
    while merged.filter != buffer.filter or merged.is_scanning:  # the user may have changed the filter meanwhile
        if merged.filter != buffer.filter:
            merged.set_filter(buffer.filter)
        merged.scan_older(CHUNK_LINES)
        await asyncio.sleep(0)
    merged.extend([line for _, line in buffer.ring.iter_from(total)])


def _drain(ring: LogRing) -> Iterator[LogLine]:
    """Yield all lines, and drop each chunk from the ring afterwards, so that a million lines are not held twice."""
    while len(ring):
        stop = min(ring.first + CHUNK_LINES, ring.total)
        yield from [line for _, line in ring.iter_from(0, stop)]
        ring.drop_before(stop)


class LateMerge(NamedTuple):
    """A buffer with late lines merged in."""

    buffer: LogBuffer
    positions: Sequence[int]
    """For each late line, the old number of the line before which it was inserted."""

    def renumber(self, old_number: int) -> int:
        return old_number + bisect_right(self.positions, old_number)


async def merge_late_lines(buffer: LogBuffer, late: Iterable[KeyedLine]) -> LateMerge:
    """Merge one or more lines into a copy of the buffer. The cost depends on how many buffered lines are newer."""
    remaining = deque(sorted(late, key=_get_sort_key))
    total = buffer.ring.total
    merged = buffer.copy_before(_find_older_line(buffer.ring, _get_sort_key(remaining[0])))
    start = merged.ring.total
    buffered = (line for _, line in buffer.ring.iter_from(start))
    positions: list[int] = []

    def interleave() -> Iterator[LogLine]:
        for number, (key, line) in enumerate(_with_sort_keys(buffered), start):
            while remaining and _get_sort_key(remaining[0]) < key:
                _, late_line = remaining.popleft()
                positions.append(number)
                yield late_line
            yield line
        for _, late_line in remaining:
            positions.append(total)
            yield late_line

    await _extend_in_chunks(merged, interleave())
    await _catch_up(merged, buffer, total)
    return LateMerge(merged, positions)


def _find_older_line(ring: LogRing, key: str) -> int:
    """Return the number of a line that is older than `key`, or else of the first line. Search from the end."""
    distance = MIN_MERGE_LINES
    while distance < len(ring):
        line = ring[ring.total - distance]
        if line.stamp and not line.marker and stamp_sort_key(line.stamp) < key:
            return ring.total - distance
        distance *= 2
    return ring.first


def _with_sort_keys(lines: Iterable[LogLine]) -> Iterator[KeyedLine]:
    """Yield each line with a non-decreasing sort key, which preserves the order of the lines."""
    keyers = defaultdict[str, LineKeyer](LineKeyer)
    highest = ""
    for line in lines:
        highest = max(highest, keyers[line.uid].assign_key(line))
        yield highest, line


def _get_sort_key(item: KeyedLine) -> str:
    return item[0]
