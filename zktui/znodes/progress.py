"""Rate limiting, progress and cancellation for bulk operations, and an asyncio adapter for their iterators."""

import threading
import time
from collections.abc import AsyncGenerator, Callable, Iterator
from functools import partial

from zktui.util.concurrency import DaemonThreadPool

DEFAULT_RATE = 50_000.0
"""The rate limit in znodes per second. A server can handle several times that, but its clients need the rest."""
_BYTES_PER_ZNODE = 2_000
"""How many bytes of data count as one more znode against the rate limit."""
_BURST_SECONDS = 0.1


class StoppedError(Exception):
    """The operation was stopped before it finished."""


class Progress:
    """The rate limit, progress counters and stop flag of one bulk operation. Any thread may read the fields."""

    def __init__(self, rate: float = DEFAULT_RATE, stop: threading.Event | None = None) -> None:
        """Several operations may share one `stop` event."""
        self.stop = stop or threading.Event()
        self.znode_count = 0
        """The number of znodes processed so far."""
        self.byte_count = 0
        """The total size of their data."""
        self.denied_count = 0
        """The number of znodes whose ACL denied reading."""
        self.too_large_count = 0
        """The number of values that a search could decode only in part."""
        self.last_path = ""
        """The path that was processed last."""
        self.has_written = False
        """Whether a change has been sent to a server."""
        self.on_progress: Callable[[], object] = lambda: None
        """Called after each request, in the worker thread."""
        self._rate = rate
        self._next_request_at = 0.0

    def advance(self, count: int, size: int = 0, last_path: str = "") -> None:
        """Count the znodes and bytes just read or written, and wait as the rate limit requires.

        Raises `StoppedError`.
        """
        self.znode_count += count
        self.byte_count += size
        self.last_path = last_path or self.last_path
        self.on_progress()

        now = time.monotonic()
        cost_seconds = (count + size / _BYTES_PER_ZNODE) / self._rate
        self._next_request_at = max(self._next_request_at, now - _BURST_SECONDS) + cost_seconds
        if self.stop.wait(max(0.0, self._next_request_at - now)):
            raise StoppedError

    def raise_if_stopped(self) -> None:
        if self.stop.is_set():
            raise StoppedError

    def begin_write(self) -> None:
        """Call this right before a change is sent. A stop prevents the first change, but no clean-up after it."""
        if not self.has_written:
            self.raise_if_stopped()
            self.has_written = True


MAX_STREAM_BATCH = 5_000
BATCH_INTERVAL = 0.1


async def stream_batches[T](
    threads: DaemonThreadPool, progress: Progress, make_iterator: Callable[[], Iterator[T]]
) -> AsyncGenerator[list[T]]:
    """Yield the iterator's items in batches, about every `BATCH_INTERVAL` seconds.

    The iterator runs in a thread, and only while a batch is awaited. Leaving the loop or being cancelled stops it
    through `progress.stop`. Its exceptions propagate.
    """
    iterator = iter(make_iterator())
    exhausted = False
    try:
        while not exhausted:
            batch, exhausted = await threads.run(partial(_take_batch, iterator, BATCH_INTERVAL))
            if batch:
                yield batch
    finally:
        progress.stop.set()


def _take_batch[T](iterator: Iterator[T], seconds: float) -> tuple[list[T], bool]:
    """Return the items produced within `seconds`, and whether the iterator is exhausted."""
    batch: list[T] = []
    deadline = time.monotonic() + seconds
    for item in iterator:
        batch.append(item)
        if len(batch) >= MAX_STREAM_BATCH or time.monotonic() >= deadline:
            return batch, False
    return batch, True
