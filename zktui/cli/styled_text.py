"""Colors text, and wraps it at words with a hanging indent.

A `width` of None asks for plain output, which has neither and does not import Rich's styles. The colors are those of
the UI's themes on a 16-color terminal, so they suit whichever background the terminal has.
"""

import os
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple, TextIO

lazy from rich.style import Style

from zktui.util.cells import measure_width
from zktui.util.command_text import COMMAND_START, QUOTED_ARGUMENT, WHOLE_COMMAND
from zktui.util.document import Styled, Text, TextStyle, split_text, to_raw_text
from zktui.util.text import sanitize

HANGING_INDENT = 2
MIN_TEXT_WIDTH = 30
"""If a head leaves fewer columns than this beside it, the following lines start further left."""

_RICH_STYLES = {
    TextStyle.PLAIN: "none",
    TextStyle.STRONG: "bold",
    TextStyle.MUTED: "dim",
    TextStyle.GOOD: "green",
    TextStyle.WARNING: "yellow",
    TextStyle.BAD: "bold red",
    TextStyle.LEADER: "bold magenta",
}
_COLOR_PATTERN = re.compile(r"\x1b\[[\d;]*m")

_FLAG_WITH_VALUE = rf"--[a-z-]+ (?![- ]|{COMMAND_START})(?:{QUOTED_ARGUMENT})?"
_UNIT_PATTERN = re.compile(rf"(?:\(?{WHOLE_COMMAND}|`[^`]*`|{_FLAG_WITH_VALUE}|\S)\S*")
"""What stays on one line: a command, text in backticks, a flag with its value, or a word."""


class _Line(NamedTuple):
    """The part of a text that one line shows."""

    indent: int
    start: int
    end: int


def should_use_color(stream: TextIO) -> bool:
    """Return whether the stream is a terminal on which colors are not disabled."""
    return stream.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"


def get_styled_width(stream: TextIO) -> int | None:
    """Return the width for text on this stream. A terminal whose size is unknown wraps by itself."""
    if not should_use_color(stream):
        return None
    return shutil.get_terminal_size(fallback=(sys.maxsize, 0)).columns


def colorize(text: str, style: str) -> str:
    """Give printable text a Rich style, such as `bold red`. The text is never read as markup, wrapped or cropped."""
    return Style.parse(style).render(text)


def format_line(text: Text, width: int | None) -> str:
    """Format the text without control characters, on one line however long it is."""
    return sanitize(to_raw_text(text)) if width is None else _paint(_sanitize_parts(text))


def format_paragraph(text: Text, width: int | None, *, head: Text = "") -> str:
    """Format the text without control characters, wrapped beside its head, which is a mark, a label or an indent."""
    head_text = sanitize(to_raw_text(head))
    if width is None:
        return head_text + format_line(text, width)

    parts = _sanitize_parts(text)
    head_width = measure_width(head_text)
    indent = head_width if head_text.strip() else head_width + HANGING_INDENT
    if width - indent < MIN_TEXT_WIDTH:
        indent = min(indent, 2 * HANGING_INDENT)

    lines = _break_lines(to_raw_text(parts), width, head_width=head_width, indent=indent)
    painted = (" " * line.indent + _paint(_slice_parts(parts, line.start, line.end)) for line in lines)
    return format_line(head, width) + "\n".join(painted)


def format_fields(rows: Sequence[tuple[str, Text]], width: int | None, *, indent: str = "") -> list[str]:
    """Format each value beside its label, with the values aligned."""
    label_width = max((measure_width(sanitize(label)) for label, _ in rows), default=0)
    lines: list[str] = []
    for label, value in rows:
        padding = " " * (label_width - measure_width(sanitize(label)))
        head = (indent, Styled(label, TextStyle.MUTED), padding, "  ")
        lines.append(format_paragraph(value, width, head=head).rstrip() or indent)
    return lines


def format_prose(text: str, width: int | None) -> str:
    """Wrap each line of a text that is already safe to print, keeping its indent."""
    if width is None:
        return text

    def wrap(line: str) -> str:
        words = line.lstrip(" ")
        return format_paragraph(words, width, head=line.removesuffix(words))

    return "\n".join(map(wrap, text.split("\n")))


def measure_line(line: str) -> int:
    """Return the columns that a formatted line occupies."""
    return measure_width(_COLOR_PATTERN.sub("", line))


def _break_lines(text: str, width: int, *, head_width: int, indent: int) -> Iterator[_Line]:
    """Yield the lines. A long unit gives up some of the indent, and one that fits on no line is left unbroken."""
    line = _Line(indent=0, start=0, end=0)
    column = head_width
    for unit in _UNIT_PATTERN.finditer(text):
        column += measure_width(text[line.end : unit.end()])
        unit_width = measure_width(unit[0])
        can_fit = unit_width <= width
        stays_beside_head = line.end == 0 and (not can_fit or head_width <= 2 * HANGING_INDENT)
        if column <= width or stays_beside_head:
            line = line._replace(end=unit.end())
            continue

        yield line
        next_indent = min(indent, width - unit_width) if can_fit else indent
        line = _Line(next_indent, unit.start(), unit.end())
        column = next_indent + unit_width
    yield line


def _sanitize_parts(text: Text) -> tuple[Styled, ...]:
    return tuple(Styled(sanitize(part.text), part.style) for part in split_text(text))


def _slice_parts(parts: Sequence[Styled], start: int, end: int) -> list[Styled]:
    sliced: list[Styled] = []
    offset = 0
    for part in parts:
        sliced.append(Styled(part.text[max(0, start - offset) : max(0, end - offset)], part.style))
        offset += len(part.text)
    return sliced


def _paint(parts: Sequence[Styled]) -> str:
    runs = groupby(parts, lambda part: part.style)
    return "".join(colorize(to_raw_text(tuple(run)), _RICH_STYLES[style]) for style, run in runs)
