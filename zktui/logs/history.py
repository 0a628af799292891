"""What several containers have logged so far, merged exactly however long it is, and held only in part at a time."""

from __future__ import annotations

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import AsyncExitStack, aclosing
from dataclasses import dataclass, field
from operator import itemgetter
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import Pod
from zktui.core.log_buffer import LogCursor, LogLine
from zktui.logs.merge import Order, sort_key

_key = itemgetter(0)


@dataclass(slots=True)
class _Stream:
    waiting: list[tuple[str, LogLine]] = field(default_factory=list[tuple[str, LogLine]])
    pod: Pod | None = None
    batches: AsyncIterator[LogBatch] | None = None
    """None: what waits is all."""
    order: Order = field(default_factory=Order)
    ended: bool = False
    count: int = 0
    truncated: str = ""

    async def fill(self, history: History, tail: int | None) -> None:
        """Wait for its next lines, or for its end."""
        while not (self.waiting or self.ended):
            batch = await anext(self.batches, None) if self.batches is not None else None
            if batch is None or self.pod is None:
                self.ended = True
                return
            self.waiting = list(zip(self.order.of_all(batch.lines), batch.lines, strict=True))
            if batch.cursor is not None:
                history.cursors[self.pod.uid] = batch.cursor
            self.count += len(batch.lines)
            self.truncated = self.truncated or batch.truncation_reason
            # A rotated beginning does not matter if the last `tail` lines are all there.
            if self.truncated and (tail is None or (batch.end_reason and self.count < tail)):
                history.failed[self.pod.name] = self.truncated
            if batch.end_reason:
                self.ended = True
                if not batch.complete:
                    history.failed[self.pod.name] = batch.end_reason
                history.denied = history.denied or batch.denied


class History:
    """Read once. Afterwards `cursors` say where to go on, and `failed` why a log is not whole."""

    def __init__(self, logs: LogSource) -> None:
        self._logs = logs
        self.cursors: dict[str, LogCursor] = {}
        """By the pod's UID."""
        self.failed: dict[str, str] = {}
        """By the pod's name."""
        self.denied = False
        """One of them is not whole for want of a right."""

    async def read(
        self, containers: Sequence[tuple[Pod, str]], past: LogRange, markers: Sequence[LogLine] = ()
    ) -> AsyncGenerator[list[LogLine]]:
        """Lines of all of them in their order, some thousands at a time; `markers` stand among them by their time."""
        async with AsyncExitStack() as stack:
            streams: list[_Stream] = []
            for pod, container in containers:
                batches = cast("AsyncGenerator[LogBatch]", self._logs.read(pod.key, container, past))
                streams.append(_Stream(pod=pod, batches=await stack.enter_async_context(aclosing(batches))))
            streams.append(_Stream([(sort_key(each.stamp), each) for each in markers]))
            while True:
                await asyncio.gather(*(stream.fill(self, past.tail) for stream in streams))
                if not any(stream.waiting for stream in streams):
                    return
                yield _merged(streams)


def _merged(streams: Sequence[_Stream]) -> list[LogLine]:
    """Take what no line that is still to come can go before."""
    # Of lines with the same key those of the first stream come first, so that an event may go on in its next batch.
    limit, last = min(((s.waiting[-1][0], n) for n, s in enumerate(streams) if not s.ended), default=("", -1))
    merged: list[tuple[str, LogLine]] = []
    for number, stream in enumerate(streams):
        upto = len(stream.waiting)
        if last >= 0:
            upto = (bisect_right if number <= last else bisect_left)(stream.waiting, limit, key=_key)
        merged += stream.waiting[:upto]
        stream.waiting = stream.waiting[upto:]
    merged.sort(key=_key)
    return [line for _, line in merged]
