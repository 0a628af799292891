"""Text and JSON output for pipes and terminals. Table cells are aligned and free of control characters."""

import math
import sys
import time
from collections.abc import Callable, Hashable, Iterable, Sequence

from msgspec import Struct

from zktui.cli.styled_text import (
    format_fields,
    format_line,
    format_paragraph,
    format_prose,
    get_styled_width,
    measure_line,
)
from zktui.core.kube.unstructured import dump_json
from zktui.util import terminal
from zktui.util.cells import cut_to_width, measure_width
from zktui.util.document import Styled, Text, TextStyle
from zktui.util.text import format_duration, format_time, sanitize
lazy from zktui.safety.journal.event import JsonValue

LONG_WAIT = 60.0
"""Seconds within which a pod has usually terminated, or a member has rejoined."""
WAIT_REMINDER_INTERVAL = 300.0
COLUMN_GAP = " " * 3
PROGRESS_INDENT = " " * 10


class TextColumn[T](Struct, frozen=True):
    """A column of a printed table, with the function that formats its cell for one item."""

    title: str
    format_cell: Callable[[T], Text]
    align_right: bool = False
    is_minor: bool = False
    """Whether a narrow terminal omits the column, rather than start a further table for it."""


def format_table[T](items: Iterable[T], *columns: TextColumn[T], width: int | None = None) -> str:
    """Format a row for each item as kubectl does: columns as wide as their widest cell, three spaces apart.

    With a `width`, it has colors, and the columns that do not fit form further tables, each with the first column.
    If even two columns are too wide, each item becomes a list of fields.
    """
    titles = [column.title for column in columns]
    records = [[column.format_cell(item) for column in columns] for item in items]
    header = [Styled(title, TextStyle.MUTED) for title in titles]
    rows = [[format_line(cell, width) for cell in cells] for cells in (header, *records)]
    widths = [max(map(measure_line, cells)) for cells in zip(*rows, strict=True)]

    groups = _group_columns(widths, width)
    if groups is None:
        fields = (format_fields(list(zip(titles, cells, strict=True)), width) for cells in records)
        return "\n\n".join("\n".join(lines) for lines in fields)

    def pad_cell(row: Sequence[str], index: int) -> str:
        pad = " " * (widths[index] - measure_line(row[index]))
        return pad + row[index] if columns[index].align_right else row[index] + pad

    tables: list[str] = []
    for group in groups:
        if tables and all(columns[index].is_minor for index in group[1:]):
            continue
        lines = (COLUMN_GAP.join(pad_cell(row, index) for index in group).rstrip() for row in rows)
        tables.append("\n".join(lines))
    return "\n\n".join(tables)


def _group_columns(widths: Sequence[int], limit: int | None) -> list[list[int]] | None:
    """Put each column's index into the first group that has room. Return None if one fits in no group."""

    def fits(group: Sequence[int]) -> bool:
        return limit is None or sum(widths[index] for index in group) + len(COLUMN_GAP) * (len(group) - 1) <= limit

    groups = [[0]]
    for index in range(1, len(widths)):
        if not fits([0, index]):
            return None
        group = next((group for group in groups if fits([*group, index])), None)
        if group is None:
            groups.append([0, index])
        else:
            group.append(index)
    return groups


def echo(text: str = "") -> None:
    """Write one or more lines to standard output without buffering, so that a run can be followed live."""
    terminal.write_stdout(text + "\n")


def echo_prose(text: str) -> None:
    """Write sentences that are safe to print. On a terminal they are wrapped."""
    echo(format_prose(text, get_styled_width(sys.stdout)))


def echo_event(timestamp: float, text: Text) -> None:
    """Write one step of a run after its time."""
    head = (Styled(format_time(timestamp), TextStyle.MUTED), "  ")
    echo(format_paragraph(text, get_styled_width(sys.stdout), head=head))


def echo_json(document: JsonValue, *, indent: int | None = None) -> None:
    echo_utf8(dump_json(document, indent=indent))


def echo_utf8(text: str) -> None:
    """Write lines of JSON, which another encoding's escapes or plain mode's replacements would make invalid."""
    terminal.write_stdout_bytes(text.encode() + b"\n")


def warn(text: str) -> None:
    """Write sentences to standard error, like `echo_prose`."""
    echo_stderr(format_prose(text, get_styled_width(sys.stderr)))


def echo_stderr(text: str) -> None:
    """Write lines to standard error as they are."""
    terminal.write_stderr(text + "\n")


def show_activity(text: str) -> None:
    """Show the text in an updating line on standard error, if that is a terminal that can redraw one."""
    terminal.show_status(cut_to_width(sanitize(text), terminal.get_status_width(sys.stderr)), sys.stderr)


class ProgressPrinter:
    """Prints the lines of a run or a rollout, and shows what it is waiting for between them."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._began_at = self._printed_at = now()
        self._printed_topic: Hashable = None

    def print_line(self, timestamp: float, text: Text) -> None:
        echo_event(timestamp, text)
        self._printed_topic = None
        self.begin_wait()

    def begin_wait(self) -> None:
        self._began_at = self._printed_at = self._now()

    def show_wait(self, lines: Sequence[str], topic: Hashable, usual: float, *, redraw: bool = True) -> None:
        """Show the wait in one updating line. Once it outlasts `usual` seconds, print what such a line cannot show.

        That happens once for each `topic`, and then as a rare reminder.
        """
        now = self._now()
        width = terminal.get_status_width(sys.stdout) if redraw else 0
        lines = [sanitize(line) for line in lines]
        elapsed = format_duration(int(now - self._began_at))
        text = " ".join(line.strip() for line in lines)
        status = f"{elapsed:>8}  {text}"
        is_cut = measure_width(status) > width

        limit = max(usual, WAIT_REMINDER_INTERVAL) if topic == self._printed_topic else usual
        if usual == math.inf:
            self._printed_at = now  # its time must not make the next wait look long
        elif is_cut and now - self._printed_at >= limit:
            echo_prose("\n".join(PROGRESS_INDENT + line for line in lines))
            self._printed_at = now
            self._printed_topic = topic

        terminal.show_status(cut_to_width(status, width), sys.stdout)
