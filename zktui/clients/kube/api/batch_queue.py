"""Hands items from a thread to the event loop in batches, with one wake-up per batch instead of one per item."""

import asyncio
import contextlib
import threading
from collections.abc import Iterable


class BatchQueue[T]:
    """A queue from one thread to one reader on an event loop. A writer blocks while `limit` items are pending."""

    def __init__(self, limit: int = 0) -> None:
        """Create the queue on the running event loop. A `limit` of 0 means unbounded."""
        self._loop = asyncio.get_running_loop()
        self._not_empty = asyncio.Event()
        self._not_full = threading.Condition()
        self._limit = limit
        self._items: list[T] = []
        self._signalled = False
        self._closed = False

    def put(self, items: Iterable[T]) -> bool:
        """Add items from any thread. Return False if the reader has closed the queue."""
        with self._not_full:
            self._not_full.wait_for(lambda: self._closed or not self._limit or len(self._items) < self._limit)
            if self._closed:
                return False
            self._items.extend(items)
            should_wake = not self._signalled
            self._signalled = True
        if should_wake:
            # A closed loop has no reader to wake. The reader closes this queue when it ends.
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(self._not_empty.set)
        return True

    async def take(self) -> list[T]:
        """Wait for at least one item, and return all pending items."""
        await self._not_empty.wait()
        self._not_empty.clear()
        with self._not_full:
            items = self._items
            self._items = []
            self._signalled = False
            self._not_full.notify_all()
        return items

    def close(self) -> None:
        """Close the queue and release any blocked writer."""
        with self._not_full:
            self._closed = True
            self._not_full.notify_all()
