"""A short look at the end of a container's log."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from typing import cast

from zktui.core.interfaces import LogBatch, LogSource
from zktui.core.kube.objects import PodKey

QUIET = 0.2
"""Seconds of silence after which the end has come."""


async def read_end(logs: LogSource, pod: PodKey, container: str, tail: int, patience: float) -> list[LogBatch]:
    """What comes until the log falls quiet. A busy server's never does: then what comes in `patience` seconds."""
    found: list[LogBatch] = []
    now = asyncio.get_running_loop().time
    end = now() + patience
    async with aclosing(cast("AsyncGenerator[LogBatch]", logs.follow(pod, container, tail=tail))) as stream:
        with suppress(TimeoutError, StopAsyncIteration):
            while now() < end:
                async with asyncio.timeout(QUIET if found else patience):
                    found.append(await anext(stream))
    return found
