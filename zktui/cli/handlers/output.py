"""Plain text for pipes and terminals: aligned columns, nothing from outside that a terminal would obey."""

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


def table(items: Iterable[T], *columns: TextColumn[T]) -> str:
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


def say(text: str = "") -> None:
    """One or more lines to standard output, at once: anyone who watches a run reads it as it happens."""
    terminal.write_stdout(text + "\n")


def say_json(document: JsonValue, *, indent: int | None = None) -> None:
    """In UTF-8, and in ASCII where the locale has another encoding."""
    say(dump_json(document, ascii_only=not terminal.supports_unicode(), indent=indent))


def warn(text: str) -> None:
    """One line to standard error."""
    terminal.write_stderr(text + "\n")
