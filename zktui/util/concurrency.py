"""A small pool of daemon threads for calls that block.

Not asyncio's default pool: streams and calls that share it make each other wait, and its threads hold up the exit.

Tasks that nobody awaits, and that still may not fail unheard.
"""

from __future__ import annotations

import asyncio
import logging
import queue
import threading
import time
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, TypeVar

T = TypeVar("T")

_log = logging.getLogger(__name__)


class Threads:
    """At most `size` daemon threads, started when there is work for them."""

    def __init__(self, name: str, size: int) -> None:
        self._name = name
        self._size = size
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._lock = threading.Lock()
        self._threads: list[threading.Thread] = []
        self._free = 0
        self._closed = False

    async def run(self, work: Callable[[], T]) -> T:
        """Call `work` in a thread; what it raises is raised here. Raises RuntimeError after `close`.

        A caller that is cancelled stops waiting; the work itself goes on to its end.
        """
        return await self.submit(work)

    def submit(self, work: Callable[[], T]) -> asyncio.Future[T]:
        """As `run`, for a caller who does something else meanwhile."""
        loop = asyncio.get_running_loop()
        outcome: asyncio.Future[T] = loop.create_future()
        with self._lock:
            if self._closed:
                raise RuntimeError(f"{self._name} is closed")
            if self._free <= 0 and len(self._threads) < self._size:
                thread = threading.Thread(target=self._serve, name=f"{self._name}-{len(self._threads)}", daemon=True)
                self._threads.append(thread)
                thread.start()
            else:
                self._free -= 1  # below zero: the threads that end their work next are already spoken for
            self._work.put(partial(_carry, loop, outcome, work))
        return outcome

    def close(self, patience: float = 0.0) -> None:
        """Let each thread end after what it does now; wait for them at most `patience` seconds in all."""
        with self._lock:
            if self._closed:
                return
            self._closed = True
            threads = list(self._threads)
        for _ in threads:
            self._work.put(None)
        deadline = time.monotonic() + patience
        for thread in threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _serve(self) -> None:
        while (work := self._work.get()) is not None:
            work()
            with self._lock:
                self._free += 1


async def aside(work: Callable[[], None], timeout: float) -> None:
    """Call `work` in a daemon thread of its own, and wait for it at most `timeout` seconds; what it raises is lost."""
    loop = asyncio.get_running_loop()
    outcome: asyncio.Future[None] = loop.create_future()
    threading.Thread(target=_carry, args=(loop, outcome, work), name="zk-aside", daemon=True).start()
    await asyncio.wait({outcome}, timeout=timeout)
    if outcome.done():
        outcome.exception()  # looked at, so that asyncio does not print it
    else:
        outcome.cancel()


def _carry(loop: asyncio.AbstractEventLoop, outcome: asyncio.Future[T], work: Callable[[], T]) -> None:
    try:
        settle = partial(_give, outcome, work())
    except Exception as error:  # noqa: BLE001 - carried over to the one who awaits
        settle = partial(_fail, outcome, error)
    try:
        loop.call_soon_threadsafe(settle)
    except RuntimeError:
        _log.debug("an answer came after the loop was closed")


def _give(outcome: asyncio.Future[T], value: T) -> None:
    if not outcome.done():  # it is when the caller was cancelled
        outcome.set_result(value)


def _fail(outcome: asyncio.Future[T], error: Exception) -> None:
    if not outcome.done():
        outcome.set_exception(error)


CONTAINED = "contained"
"""Key of a loop's exception context: the error was dealt with where it came up."""


def begin(
    work: Coroutine[Any, Any, None], name: str, failed: Callable[[Exception], object] | None = None
) -> asyncio.Task[None]:
    """As `asyncio.create_task`, for work whose end nobody awaits: an error is told to `failed`.

    Without that it is told to the loop's exception handler. asyncio does so by itself only once the task is collected,
    which is never while somebody holds it.
    """
    task = asyncio.create_task(work, name=name)
    task.add_done_callback(partial(_ended, failed=failed))
    return task


@asynccontextmanager
async def cancel_leftover_tasks() -> AsyncGenerator[None]:
    """On exit, cancel and await every task that was started inside the block and is still running.

    `asyncio.run` does the same, but only after the connections that those tasks use have been closed.
    """
    before = asyncio.all_tasks()
    try:
        yield
    finally:
        while leftovers := asyncio.all_tasks() - before:
            for task in leftovers:
                task.cancel()
            await asyncio.wait(leftovers)


async def await_despite_cancellation(future: asyncio.Future[T]) -> T:
    """Wait until `future` is done, however often the caller is cancelled, and only then raise the cancellation."""
    cancelled: asyncio.CancelledError | None = None
    while not future.done():
        try:
            await asyncio.shield(future)
        except asyncio.CancelledError as error:
            cancelled = error
    if cancelled is not None:
        raise cancelled
    return future.result()


def contained(error: Exception, where: str) -> str:
    """Hand over an error that ended nothing, from any thread, so that it is kept while the program goes on.

    On an event loop its exception handler learns of it, elsewhere `threading.excepthook`. Returns why there is nothing
    to read, in words for people; they name the error's type alone, since its own words may quote anything.
    """
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:
        told = (type(error), error, error.__traceback__, threading.current_thread())
        threading.excepthook(threading.ExceptHookArgs(told))
    else:
        loop.call_exception_handler({"message": f"{where} failed", "exception": error, CONTAINED: True})
    return f"zktui failed to read it ({type(error).__name__})"


def _ended(task: asyncio.Task[None], failed: Callable[[Exception], object] | None) -> None:
    if task.cancelled() or (error := task.exception()) is None:
        return
    if failed is not None and isinstance(error, Exception):
        failed(error)
        return
    said = f"{task.get_name()} failed"
    task.get_loop().call_exception_handler({"message": said, "exception": error, "task": task})
