"""How fast a long work reads, how far it is, and how it is stopped.

Long works for asyncio: the iterators of this package, a batch at a time.
"""

from __future__ import annotations

import threading
import time
from collections.abc import AsyncGenerator, Callable, Iterator
from functools import partial
from typing import TypeVar

from zktui.util.concurrency import DaemonThreadPool

RATE = 50_000.0
"""Znodes a second. A server answers several times as many; its clients need the rest."""
_WEIGHT = 2_000
"""Bytes of data that count as one znode more."""
_BURST = 0.1


class Stopped(Exception):
    """The work was told to end before it was done."""


class Pace:
    """Of one work. The fields may be read from any thread while it runs."""

    def __init__(self, rate: float = RATE, stop: threading.Event | None = None) -> None:
        """`stop` may be shared by several works."""
        self.stop = stop or threading.Event()
        self.read = 0
        """Znodes read so far."""
        self.size = 0
        """Bytes of their data."""
        self.denied = 0
        """Znodes that could not be read, for their ACLs."""
        self.at = ""
        """The path that was read last."""
        self.told: Callable[[], object] = lambda: None
        """Called after each request, in the thread that works."""
        self._rate = rate
        self._due = 0.0

    def spend(self, count: int, size: int = 0, at: str = "") -> None:
        """So much was just read or written. Waits as long as the rate wants it; raises Stopped."""
        self.read += count
        self.size += size
        self.at = at or self.at
        self.told()
        now = time.monotonic()
        self._due = max(self._due, now - _BURST) + (count + size / _WEIGHT) / self._rate
        if self.stop.wait(max(0.0, self._due - now)):
            raise Stopped

    def check(self) -> None:
        if self.stop.is_set():
            raise Stopped


MOST = 5_000
T = TypeVar("T")


async def stream(
    threads: DaemonThreadPool, pace: Pace, begin: Callable[[], Iterator[T]], every: float = 0.1
) -> AsyncGenerator[list[T]]:
    """What the iterator gives, in lists, some `every` seconds. It runs in a thread and only while it is awaited.

    Whoever leaves the loop (or is cancelled) ends the work by way of its pace. Raises what the iterator raises.
    """
    work = iter(begin())
    over = False
    try:
        while not over:
            found, over = await threads.run(partial(_some, work, every))
            if found:
                yield found
    finally:
        pace.stop.set()


def _some(work: Iterator[T], seconds: float) -> tuple[list[T], bool]:
    """What comes in that time, and whether that was all."""
    found: list[T] = []
    until = time.monotonic() + seconds
    for each in work:
        found.append(each)
        if len(found) >= MOST or time.monotonic() >= until:
            return found, False
    return found, True
