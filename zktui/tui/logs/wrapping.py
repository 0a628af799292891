"""Wraps a rendered row. The cost depends on the size of the screen, not on the length of the row."""

from collections.abc import Iterable, Iterator

from rich.cells import chop_cells
from rich.segment import Segment
from textual.strip import Strip

from zktui.util.cells import measure_width

MAX_CHARS_PER_CELL = 4
"""Allows for combining characters, which take no cell."""


def iter_wrapped_lines(segments: Iterable[Segment], width: int, indent: Segment) -> Iterator[Strip]:
    """Lazily split a row into lines of `width` cells. Each line but the first starts with `indent`."""
    line: list[Segment] = []
    room = width
    for text, style, _ in segments:
        position = 0
        while position < len(text):
            part = _take_cells(text, position, room)
            if not part:
                yield Strip(line)
                line = [indent]
                room = width - indent.cell_length
                part = _take_cells(text, position, room) or text[position]
            line.append(Segment(part, style))
            position += len(part)
            room -= measure_width(part)
    yield Strip(line)


def _take_cells(text: str, start: int, cells: int) -> str:
    """Return as much of the text from `start` on as fits. A wide character is never split."""
    if cells <= 0:
        return ""
    part = chop_cells(text[start : start + cells * MAX_CHARS_PER_CELL], cells)[0]
    return part if measure_width(part) <= cells else ""
