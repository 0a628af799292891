"""Reads the log of a member's previous container for the details screen."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import cast

from zktui.core.interfaces import LogBatch, LogRange, LogSource
from zktui.core.kube.objects import Pod
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.redact import redact_secrets

TAIL_LINES = 500
MAX_LINE_LENGTH = 2000
READ_TIMEOUT = 15.0


async def read_previous_log(logs: LogSource, pod: Pod, container: str) -> list[PageRow]:
    """Return the end of the log as rows, followed by the reason if it is empty or incomplete."""
    rows: list[PageRow] = []
    error = ""
    stream = cast("AsyncGenerator[LogBatch]", logs.read(pod.key, container, LogRange(tail=TAIL_LINES, previous=True)))
    try:
        async with asyncio.timeout(READ_TIMEOUT), aclosing(stream):
            async for batch in stream:
                rows += [_build_log_row(line.text) for line in batch.lines if not line.marker]
                error = "" if batch.complete else batch.end_reason
    except TimeoutError:
        error = f"no response within {READ_TIMEOUT:g}s"
    if error:
        return [*rows, build_row(Span(f"Cannot read the previous log: {error}", Tone.WAITING))]
    return rows or [build_row(Span("The previous container logged nothing.", Tone.DIM))]


def _build_log_row(line: str) -> PageRow:
    text = redact_secrets(line).expandtabs(4)
    return build_row(text if len(text) <= MAX_LINE_LENGTH else f"{text[:MAX_LINE_LENGTH]}…")
