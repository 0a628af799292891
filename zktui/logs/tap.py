"""Lets a second reader see the log lines that a first one follows."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from contextlib import aclosing
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogCursor, LogLine


class LogTap:
    """A `LogSource` that also passes each batch that it follows to `listener`. A new stream can repeat past lines."""

    def __init__(self, logs: LogSource) -> None:
        self._logs = logs
        self.listener: Callable[[PodKey, Sequence[LogLine]], None] | None = None

    async def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncGenerator[LogBatch]:
        stream = cast("AsyncGenerator[LogBatch]", self._logs.follow(pod, container, cursor=cursor, tail=tail))
        async with aclosing(stream) as batches:
            async for batch in batches:
                if self.listener is not None:
                    self.listener(pod, batch.lines)
                yield batch

    def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        return self._logs.read(pod, container, log_range)
