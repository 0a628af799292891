"""Tasks that nobody awaits, and that still may not fail unheard."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, TypeVar

T = TypeVar("T")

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
