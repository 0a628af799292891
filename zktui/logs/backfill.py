"""Inserts older log lines before the buffered ones, without duplicates."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator
from heapq import merge
from operator import attrgetter

from zktui.core.log_buffer import LogLine, LogRing
from zktui.logs.buffer import LogBuffer
from zktui.logs.sort_keys import LineKeyer, stamp_sort_key

MAX_BACKFILL_LINES = 2_000_000
"""At most this many older lines are kept. The newest of them have priority."""
HEADROOM_LINES = 200_000
"""The number of lines that can follow the backfilled ones before the oldest are dropped."""
CHUNK_LINES = 5_000
"""The number of lines that are processed before yielding to the event loop."""


async def backfill_history(buffer: LogBuffer, history: AsyncIterator[list[LogLine]]) -> tuple[LogBuffer, int]:
    """Return a buffer with the older lines from `history` merged in by time, and the number of lines added."""
    total = buffer.ring.total
    first_keys = {line.uid: stamp_sort_key(line.stamp) for line in buffer.ring.list_first_lines()}
    markers = set(buffer.ring.list_markers())
    oldest = min(first_keys.values(), default="~")
    cutoff = min([oldest, *(marker.stamp for marker in markers)])[:19]
    merged, older = LogBuffer(MAX_BACKFILL_LINES), LogRing(MAX_BACKFILL_LINES)
    merged.set_filter(buffer.filter)

    def is_missing(line: LogLine) -> bool:
        return line not in markers if line.marker else stamp_sort_key(line.stamp) < first_keys.get(line.uid, oldest)

    async for lines in history:
        if not older.total and max(map(attrgetter("stamp"), lines), default="") < cutoff:
            merged.extend(lines)  # older than everything buffered, so no merge is needed
        else:
            older.extend([line for line in lines if is_missing(line)])
            merged.ring.capacity = max(1, MAX_BACKFILL_LINES - len(older))
            merged.extend(())
        await asyncio.sleep(0)
    count = merged.ring.total + len(older)
    if not count:
        return buffer, 0
    merged.ring.capacity = min(count, MAX_BACKFILL_LINES) + max(total - buffer.ring.first, HEADROOM_LINES)
    buffered = (line for _, line in buffer.ring.iter_from(0, total))
    batch: list[LogLine] = []
    for _, line in merge(_with_sort_keys(_drain(older)), _with_sort_keys(buffered), key=_get_sort_key):
        batch.append(line)
        if len(batch) >= CHUNK_LINES:
            merged.extend(batch)
            batch = []
            await asyncio.sleep(0)
    merged.extend(batch)
    while merged.filter != buffer.filter or merged.is_scanning:  # the user may have changed the filter meanwhile
        if merged.filter != buffer.filter:
            merged.set_filter(buffer.filter)
        merged.scan_older(CHUNK_LINES)
        await asyncio.sleep(0)
    merged.extend([line for _, line in buffer.ring.iter_from(total)])  # lines that arrived meanwhile
    return merged, count


def _drain(ring: LogRing) -> Iterator[LogLine]:
    """Yield all lines, and drop each chunk from the ring afterwards, so that a million lines are not held twice."""
    while len(ring):
        stop = min(ring.first + CHUNK_LINES, ring.total)
        yield from [line for _, line in ring.iter_from(0, stop)]
        ring.drop_before(stop)


def merge_late_lines(buffer: LogBuffer, late: Iterable[LogLine]) -> LogBuffer:
    """Return a buffer with the `late` lines merged in by time. It never yields, so pass a few thousand at most."""
    merged = LogBuffer(buffer.ring.capacity)
    buffered = (line for _, line in buffer.ring.iter_from(0))
    merged.extend([line for _, line in merge(_with_sort_keys(buffered), _with_sort_keys(late), key=_get_sort_key)])
    merged.set_filter(buffer.filter)
    return merged


def _with_sort_keys(lines: Iterable[LogLine]) -> Iterator[tuple[str, LogLine]]:
    """Yield each line with a non-decreasing sort key, which preserves the order of the lines."""
    keyers = defaultdict[str, LineKeyer](LineKeyer)
    highest = ""
    for line in lines:
        highest = max(highest, keyers[line.uid].assign_key(line))
        yield highest, line


def _get_sort_key(item: tuple[str, LogLine]) -> str:
    return item[0]
