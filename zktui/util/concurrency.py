"""A pool of daemon threads for blocking calls, and helpers for background tasks whose errors must not be lost.

The pool replaces asyncio's default executor, in which streams and calls delay each other, and whose threads delay the
exit.
"""

import asyncio
import inspect
import queue
import threading
import time
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterable, Iterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any


class DaemonThreadPool:
    """A pool of at most `size` daemon threads, which are started on demand."""

    def __init__(self, name: str, size: int) -> None:
        self._name = name
        self._size = size
        self._queue: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._lock = threading.Lock()
        self._threads: list[threading.Thread] = []
        self._idle = 0
        self._closed = False

    async def run[T](self, func: Callable[[], T]) -> T:
        """Call `func` in a thread, and return its result or raise its exception. Raises RuntimeError after `close`.

        If the caller is cancelled, it stops waiting, but the call runs to completion.
        """
        return await self.submit(func)

    def submit[T](self, func: Callable[[], T]) -> asyncio.Future[T]:
        """Schedule `func` like `run`, and return a future without waiting."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[T] = loop.create_future()
        with self._lock:
            if self._closed:
                raise RuntimeError(f"{self._name} is closed")
            if self._idle <= 0 and len(self._threads) < self._size:
                name = f"{self._name}-{len(self._threads)}"
                thread = threading.Thread(target=self._run_worker, name=name, daemon=True)
                self._threads.append(thread)
                thread.start()
            else:
                self._idle -= 1  # negative: the next threads to finish already have work queued
            self._queue.put(partial(_call_and_resolve, loop, future, func))
        return future

    def close(self, timeout: float = 0.0) -> None:
        """Stop each thread after its current work, and wait at most `timeout` seconds in total."""
        with self._lock:
            if self._closed:
                return
            self._closed = True
            threads = list(self._threads)
        for _ in threads:
            self._queue.put(None)
        deadline = time.monotonic() + timeout
        for thread in threads:
            thread.join(max(0.0, deadline - time.monotonic()))

    def _run_worker(self) -> None:
        while (work := self._queue.get()) is not None:
            work()
            with self._lock:
                self._idle += 1


async def run_in_daemon_thread(func: Callable[[], None], timeout: float) -> None:
    """Call `func` in a new daemon thread, and wait at most `timeout` seconds. Its exceptions are discarded."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[None] = loop.create_future()
    threading.Thread(target=_call_and_resolve, args=(loop, future, func), name="zk-one-shot", daemon=True).start()
    await asyncio.wait({future}, timeout=timeout)
    if future.done():
        future.exception()  # retrieved, so that asyncio does not log it
    else:
        future.cancel()


def _call_and_resolve[T](loop: asyncio.AbstractEventLoop, future: asyncio.Future[T], func: Callable[[], T]) -> None:
    try:
        resolve = partial(_set_result, future, func())
    except Exception as error:  # noqa: BLE001 - passed on to the awaiting caller
        resolve = partial(_set_exception, future, error)
    with suppress(RuntimeError):  # the loop was closed in the meantime
        loop.call_soon_threadsafe(resolve)


def _set_result[T](future: asyncio.Future[T], value: T) -> None:
    if not future.done():  # already done if the caller was cancelled
        future.set_result(value)


def _set_exception[T](future: asyncio.Future[T], error: Exception) -> None:
    if not future.done():
        future.set_exception(error)


HANDLED_KEY = "handled"
"""A key in a loop's exception context. It marks an error that was handled where it occurred."""


def spawn_task(
    coro: Coroutine[Any, Any, None], name: str, on_error: Callable[[Exception], object] | None = None
) -> asyncio.Task[None]:
    """Start a task that is never awaited, and pass its exception to `on_error`.

    Without `on_error`, the exception goes to the loop's exception handler. asyncio itself reports it only when the task
    is garbage collected, which never happens while a reference to the task exists.
    """
    task = asyncio.create_task(coro, name=name)
    task.add_done_callback(partial(_on_task_done, on_error=on_error))
    return task


async def cancel_and_wait(tasks: Iterable[asyncio.Task[Any]]) -> None:
    """Cancel the tasks, and wait until they have ended. Their errors are not raised."""
    cancelled = list(tasks)
    for task in cancelled:
        task.cancel()
    await asyncio.gather(*cancelled, return_exceptions=True)


class TaskSet:
    """The background tasks of one owner. A task leaves the set when it ends."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[None]] = set()

    def __len__(self) -> int:
        return len(self._tasks)

    def __iter__(self) -> Iterator[asyncio.Task[None]]:
        return iter(self._tasks)

    def spawn(
        self, coro: Coroutine[Any, Any, None], name: str, on_error: Callable[[Exception], object] | None = None
    ) -> asyncio.Task[None]:
        """Start a task whose exception is reported as by `spawn_task`."""
        return self.add(spawn_task(coro, name, on_error))

    def add(self, task: asyncio.Task[None]) -> asyncio.Task[None]:
        """Keep and return a task, without reporting its exception."""
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def cancel(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def wait(self) -> None:
        """Wait until the present tasks have ended. Their errors are not raised."""
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def close(self) -> None:
        await cancel_and_wait(self._tasks)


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


async def await_despite_cancellation[T](future: asyncio.Future[T]) -> T:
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


def own_coroutines[T](owner: Coroutine[Any, Any, T], *nested: Awaitable[object]) -> Coroutine[Any, Any, T]:
    """Return `owner`, which awaits `nested`. If it is discarded before it has started them, they are closed.

    A task that is cancelled before its first step runs none of its code, so it cannot close them itself. Python would
    then warn on the terminal that they were never awaited.
    """
    weakref.finalize(owner, _close_unstarted, nested)
    return owner


def _close_unstarted(awaitables: tuple[Awaitable[object], ...]) -> None:
    for awaitable in awaitables:
        if inspect.iscoroutine(awaitable) and inspect.getcoroutinestate(awaitable) == inspect.CORO_CREATED:
            awaitable.close()


def report_handled_error(error: Exception, operation: str) -> str:
    """Record an unexpected error without stopping the program, and return a message for the user.

    Safe to call from any thread. The error goes to the running loop's exception handler, or else to
    `threading.excepthook`. The message names only the error's type, because the error's text may quote anything.
    """
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:
        hook_args = (type(error), error, error.__traceback__, threading.current_thread())
        threading.excepthook(threading.ExceptHookArgs(hook_args))
    else:
        loop.call_exception_handler({"message": f"{operation} failed", "exception": error, HANDLED_KEY: True})
    return f"internal error ({type(error).__name__})"


def _on_task_done(task: asyncio.Task[None], on_error: Callable[[Exception], object] | None) -> None:
    if task.cancelled() or (error := task.exception()) is None:
        return
    if on_error is not None and isinstance(error, Exception):
        on_error(error)
        return
    message = f"{task.get_name()} failed"
    task.get_loop().call_exception_handler({"message": message, "exception": error, "task": task})
