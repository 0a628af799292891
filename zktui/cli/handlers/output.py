"""Text and JSON output for pipes and terminals. Table cells are aligned and free of control characters."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import TYPE_CHECKING, Generic, TypeVar

from msgspec import Struct

from zktui.core.kube.unstructured import dump_json
from zktui.util import terminal
from zktui.util.text import format_duration, format_time, sanitize

if TYPE_CHECKING:
    from zktui.maintenance.model.run import JsonValue


T = TypeVar("T")
LONG_WAIT = 60.0
"""Seconds within which a pod has usually terminated, or a member has rejoined."""
WAIT_REMINDER_INTERVAL = 300.0
PROGRESS_INDENT = " " * 10


class TextColumn(Struct, Generic[T], frozen=True):
    """A column of a printed table, with the function that formats its cell for one item."""

    title: str
    format_cell: Callable[[T], str]
    align_right: bool = False


def format_table(items: Iterable[T], *columns: TextColumn[T]) -> str:
    """Format a row for each item as kubectl does: columns as wide as their widest cell, three spaces apart."""
    rows = [[sanitize(column.title) for column in columns]]
    for item in items:
        rows.append([sanitize(column.format_cell(item)) for column in columns])
    widths = [max(map(terminal.display_width, cells)) for cells in zip(*rows, strict=True)]

    lines: list[str] = []
    for row in rows:
        parts: list[str] = []
        for column, width, cell in zip(columns, widths, row, strict=True):
            pad = " " * (width - terminal.display_width(cell))
            parts.append(pad + cell if column.align_right else cell + pad)
        lines.append("   ".join(parts).rstrip())
    return "\n".join(lines)


def echo(text: str = "") -> None:
    """Write one or more lines to standard output without buffering, so that a run can be followed live."""
    terminal.write_stdout(text + "\n")


def echo_json(document: JsonValue, *, indent: int | None = None) -> None:
    """Print a JSON document as UTF-8, or as ASCII if the locale has another encoding."""
    echo(dump_json(document, ascii_only=not terminal.supports_unicode(), indent=indent))


def warn(text: str) -> None:
    """Write one line to standard error."""
    terminal.write_stderr(text + "\n")


class ProgressPrinter:
    """Prints the lines of a run or a rollout, and shows what it is waiting for between them."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._began_at = self._printed_at = now()
        self._printed_topic: Hashable = None

    def print_line(self, timestamp: float, text: str) -> None:
        echo(f"{format_time(timestamp)}  {sanitize(text)}")
        self._printed_topic = None
        self.begin_wait()

    def begin_wait(self) -> None:
        self._began_at = self._printed_at = self._now()

    def show_wait(self, lines: Sequence[str], topic: Hashable, usual: float, *, redraw: bool = True) -> None:
        """Show the wait in one updating line. Once it outlasts `usual` seconds, print what such a line cannot show.

        That happens once for each `topic`, and then as a rare reminder.
        """
        now = self._now()
        width = terminal.get_status_width() if redraw else 0
        lines = [sanitize(line) for line in lines]
        elapsed = format_duration(int(now - self._began_at))
        text = " ".join(line.strip() for line in lines)
        status = f"{elapsed:>8}  {text}"
        is_cut = terminal.display_width(status) > width

        limit = max(usual, WAIT_REMINDER_INTERVAL) if topic == self._printed_topic else usual
        if usual == math.inf:
            self._printed_at = now  # its time must not make the next wait look long
        elif is_cut and now - self._printed_at >= limit:
            echo("\n".join(PROGRESS_INDENT + line for line in lines))
            self._printed_at = now
            self._printed_topic = topic

        terminal.show_status(_cut_to_width(status, width) if is_cut else status)


def _cut_to_width(text: str, width: int) -> str:
    """Return the longest start of the text that fits into `width` cells with an ellipsis, or "" if none does."""
    for length in range(width, 0, -1):
        shortened = f"{text[:length]}…"
        if terminal.display_width(shortened) <= width:
            return shortened
    return ""
