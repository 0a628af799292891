"""Reads the end of a container's log."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogLine

IDLE_TIMEOUT = 0.2
"""The end of the log is reached after this many seconds without new lines."""


async def read_log_tail(logs: LogSource, pod: PodKey, container: str, tail: int, timeout: float) -> list[LogBatch]:
    """Return the batches that arrive until the log is idle, or within `timeout` seconds if it never is."""
    batches: list[LogBatch] = []
    now = asyncio.get_running_loop().time
    deadline = now() + timeout
    async with aclosing(cast("AsyncGenerator[LogBatch]", logs.follow(pod, container, tail=tail))) as stream:
        with suppress(TimeoutError, StopAsyncIteration):
            while now() < deadline:
                async with asyncio.timeout(IDLE_TIMEOUT if batches else timeout):
                    batches.append(await anext(stream))
    return batches


async def read_last_lines(logs: LogSource, pod: PodKey, container: str, log_range: LogRange) -> list[LogLine]:
    """Return the lines of a short range, or none unless all of them arrive. The caller must limit the total time."""
    lines: list[LogLine] = []
    async with aclosing(cast("AsyncGenerator[LogBatch]", logs.read(pod, container, log_range))) as stream:
        async for batch in stream:
            lines += batch.lines
            if batch.complete:
                return lines
    return []
