"""What flows in while the program runs: facts of the cluster, and lines of logs."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Protocol

from msgspec import Struct

from zktui.core.deltas import Batch, Kind
from zktui.core.kube.objects import PodKey
from zktui.core.log_buffer import LogCursor, LogLine


class Source(Protocol):
    """A stream of facts. Batches until it is closed; it reconnects by itself, says Lost when cut, and never raises."""

    @property
    def kinds(self) -> tuple[Kind, ...]: ...

    def open(self) -> AsyncIterator[Batch]: ...


class LogBatch(Struct, frozen=True):
    """Lines of one pod in the order written, and where to resume. `ended` says why the stream is over, if it is."""

    lines: tuple[LogLine, ...]
    cursor: LogCursor | None
    ended: str = ""
    complete: bool = False
    """It ended since all that was asked for was read."""
    denied: bool = False
    """It ended for want of a right."""
    truncated: str = ""
    """Why the first lines that were asked for may be missing. Only `read` with `Past.since` reports this, once."""


class Past(Struct, frozen=True):
    """How much of a log that was written is wanted."""

    tail: int | None = None
    """Lines from its end; None for all."""
    since: str = ""
    """RFC 3339 time of the first line; empty for no bound."""
    previous: bool = False
    """Of the container before the one that runs."""


class LogSource(Protocol):
    def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        """Follow one container's log until it ends; never raises. With a cursor it resumes without repeating."""
        ...

    def read(self, pod: PodKey, container: str, past: Past) -> AsyncIterator[LogBatch]:
        """What one container has logged so far, then an end; never raises. The end is `complete` if all was read."""
        ...
