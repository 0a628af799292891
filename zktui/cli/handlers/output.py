"""Text and JSON output for pipes and terminals. Table cells are aligned and free of control characters."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Generic, TypeVar

from msgspec import Struct

from zktui.core.kube.unstructured import dump_json
from zktui.util import terminal
from zktui.util.text import sanitize

if TYPE_CHECKING:
    from zktui.maintenance.model.run import JsonValue


T = TypeVar("T")


class TextColumn(Struct, Generic[T], frozen=True):
    """A column of a printed table, with the function that formats its cell for one item."""

    title: str
    format_cell: Callable[[T], str]
    align_right: bool = False


def format_table(items: Iterable[T], *columns: TextColumn[T]) -> str:
    """Format a row for each item as kubectl does: columns as wide as their widest cell, three spaces apart."""
    rows = [[sanitize(column.title) for column in columns]]
    rows += [[sanitize(column.format_cell(item)) for column in columns] for item in items]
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
