"""The protocols for streaming sources: cluster deltas and container logs."""

from collections.abc import AsyncIterator
from typing import Protocol

from msgspec import Struct

from zktui.core.interfaces.deltas import Batch, SourceKind
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogCursor, LogLine


class DeltaSource(Protocol):
    """Streams batches of deltas until it is closed.

    It emits `SourceFailure` when the connection breaks, reconnects by itself, and never raises.
    """

    @property
    def kinds(self) -> tuple[SourceKind, ...]: ...

    def open(self) -> AsyncIterator[Batch]: ...


class LogBatch(Struct, frozen=True):
    """Log lines of one pod in their written order, with the cursor from which to resume."""

    lines: tuple[LogLine, ...]
    cursor: LogCursor | None
    end_reason: str = ""
    complete: bool = False
    """Whether the stream ended because everything requested was read. `end_reason` is "" until the stream ends."""
    denied: bool = False
    """Whether the stream ended because a permission is missing."""
    truncation_reason: str = ""
    """Why the first requested lines may be missing. Only `read` with `LogRange.since` reports this, once."""


class LogRange(Struct, frozen=True):
    """The part of an existing log to read."""

    tail: int | None = None
    """The number of lines from the end, or None for all lines."""
    since: str = ""
    """The RFC 3339 time of the first line, or "" for no lower bound."""
    previous: bool = False
    """Whether to read the log of the previous container instance."""


class LogSource(Protocol):
    def follow(
        self, pod: PodKey, container: str, *, cursor: LogCursor | None = None, tail: int = 500
    ) -> AsyncIterator[LogBatch]:
        """Follow a container's log until it ends. With a cursor, resume without repeating lines. Never raises."""
        ...

    def read(self, pod: PodKey, container: str, log_range: LogRange) -> AsyncIterator[LogBatch]:
        """Read the existing log. The last batch is `complete` if everything was read. Never raises."""
        ...
