"""Older lines put before those that are kept already, with none told twice."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator
from heapq import merge
from operator import attrgetter

from zktui.core.log_buffer import LogLine, LogRing
from zktui.logs.buffer import Shown
from zktui.logs.merge import Order, sort_key

LARGEST = 2_000_000
"""Older lines that are kept, the newest of them."""
ROOM = 200_000
"""Lines that may come after them before the first ones go."""
SLICE = 5_000
"""Lines between two turns of the event loop."""


async def with_past(shown: Shown, past: AsyncIterator[list[LogLine]]) -> tuple[Shown, int]:
    """The lines shown with what `past` has before them, and how many that are. Members' lines are merged by time."""
    total = shown.ring.total
    first = {line.uid: sort_key(line.stamp) for line in shown.ring.list_first_lines()}
    markers = set(shown.ring.list_markers())
    oldest = min(first.values(), default="~")
    second = min([oldest, *(marker.stamp for marker in markers)])[:19]
    made, older = Shown(LARGEST), LogRing(LARGEST)
    made.choose(shown.choice)
    async for lines in past:
        if not older.total and max(map(attrgetter("stamp"), lines), default="") < second:
            made.extend(lines)  # older than all that is kept: there is nothing to merge them with
        else:
            older.extend(
                [
                    line
                    for line in lines
                    if (line not in markers if line.marker else sort_key(line.stamp) < first.get(line.uid, oldest))
                ]
            )
            made.ring.capacity = max(1, LARGEST - len(older))
            made.extend(())
        await asyncio.sleep(0)
    count = made.ring.total + len(older)
    if not count:
        return shown, 0
    made.ring.capacity = min(count, LARGEST) + max(total - shown.ring.first, ROOM)
    kept = (line for _, line in shown.ring.iter_from(0, total))
    batch: list[LogLine] = []
    for _, line in merge(_keyed(_taken(older)), _keyed(kept), key=_key):
        batch.append(line)
        if len(batch) >= SLICE:
            made.extend(batch)
            batch = []
            await asyncio.sleep(0)
    made.extend(batch)
    while made.choice != shown.choice or made.searching:  # the reader has changed the filter meanwhile
        if made.choice != shown.choice:
            made.choose(shown.choice)
        made.look_back(SLICE)
        await asyncio.sleep(0)
    made.extend([line for _, line in shown.ring.iter_from(total)])  # they have come in the meantime
    return made, count


def _taken(ring: LogRing) -> Iterator[LogLine]:
    """All of its lines, each of which it forgets soon after: there is no room for two of a million."""
    while len(ring):
        upto = min(ring.first + SLICE, ring.total)
        yield from [line for _, line in ring.iter_from(0, upto)]
        ring.drop_before(upto)


def with_late(shown: Shown, late: Iterable[LogLine]) -> Shown:
    """The lines kept with these among them where their time puts them. For a few thousand: it takes one turn."""
    made = Shown(shown.ring.capacity)
    kept = (line for _, line in shown.ring.iter_from(0))
    made.extend([line for _, line in merge(_keyed(kept), _keyed(late), key=_key)])
    made.choose(shown.choice)
    return made


def _keyed(lines: Iterable[LogLine]) -> Iterator[tuple[str, LogLine]]:
    """Keys that never fall: the lines keep their order."""
    orders = defaultdict[str, Order](Order)
    highest = ""
    for line in lines:
        highest = max(highest, orders[line.uid].of(line))
        yield highest, line


def _key(item: tuple[str, LogLine]) -> str:
    return item[0]
