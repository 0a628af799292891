"""A view of plain lines with a filter. It paints only the visible ones, so it suits a text of any length."""

from collections.abc import Hashable, Iterable, Sequence
from typing import ClassVar

from rich.segment import Segment
from textual.binding import BindingType
from textual.message import Message

from zktui.tui.support.text import matches_filter, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import VirtualLineView
from zktui.tui.widgets.page import SCROLL_BINDINGS
from zktui.util.cells import measure_width

SIDEWAYS_STEP = 20
"""The cells that one key scrolls to the left or right."""


class TextLines(VirtualLineView):
    BINDINGS: ClassVar[list[BindingType]] = SCROLL_BINDINGS
    DEFAULT_CSS = "TextLines { height: 1fr; scrollbar-size-horizontal: 1; }"

    class Filtered(Message):
        """Posted when the filter changes."""

    def __init__(self) -> None:
        super().__init__()
        self.filter_text = ""
        self._lines: Sequence[str] = ()
        self.matching_lines: Sequence[str] = ()

    def show(self, lines: Sequence[str]) -> None:
        """Replace the lines. The filter and the scroll position stay."""
        self._lines = lines
        self._apply_filter()

    def filter(self, query: str) -> None:
        if query != self.filter_text:
            self.filter_text = query
            self._apply_filter()
            self.jump_to_row(0)
            self.post_message(self.Filtered().set_sender(self))

    def _apply_filter(self) -> None:
        self.matching_lines = [line for line in self._lines if matches_filter(line, self.filter_text)]
        width = max(map(measure_width, self.matching_lines), default=0)
        self.set_content_size(width, len(self.matching_lines))
        self.refresh()

    def get_row_key(self, row: int) -> Hashable | None:
        return self.matching_lines[row] if row < len(self.matching_lines) else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        yield Segment(sanitize(self.matching_lines[row]), self.get_tone_styles()[Tone.PLAIN])

    def action_scroll_left(self) -> None:
        self.scroll_relative(x=-SIDEWAYS_STEP, animate=False)

    def action_scroll_right(self) -> None:
        self.scroll_relative(x=SIDEWAYS_STEP, animate=False)
