"""Finds a heap that stays full after its collections.

A single reading says nothing, because a healthy heap fills up between two collections, and an idle one may never have
any. So only the lowest use counts, over a minute in which the use has dropped several times.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from zktui.core.health.investigation import FullHeap
from zktui.core.zookeeper.jvm_heap import parse_heap_size

WINDOW_SECONDS = 60.0
MIN_DROPS = 3
MIN_READINGS = 20
"""Fewer readings could all fall shortly before a collection."""
FULL_SHARE = 0.7


class HeapReading(NamedTuple):
    """In bytes."""

    used: int
    size: int


def parse_heap(environment: Mapping[str, str]) -> HeapReading | None:
    """Return the heap's use from a server's environment, which has it since ZooKeeper 3.5."""
    values = (environment.get(f"os.memory.{key}", "") for key in ("free", "total", "max"))
    free, total, size = (parse_heap_size(value.removesuffix("B")) for value in values)
    if free is None or total is None or not size:
        return None
    return HeapReading(max(0, total - free), size)


def find_full_heap(readings: Sequence[HeapReading]) -> FullHeap | None:
    """Judge the readings of one JVM over `WINDOW_SECONDS`."""
    drops = sum(later.used < earlier.used for earlier, later in pairwise(readings))
    if len(readings) < MIN_READINGS or drops < MIN_DROPS:
        return None
    size = max(reading.size for reading in readings)  # Under the parallel collector, it varies.
    lowest_share = min(reading.used for reading in readings) / size
    return FullHeap(lowest_share, size) if lowest_share >= FULL_SHARE else None
