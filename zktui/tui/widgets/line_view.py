"""A LineView for content of any length: sized without a new layout of the screen, scrolled sideways, painted once.

The ground that the long widgets stand on: lines painted one by one, backgrounds filled, tones resolved.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from typing import ClassVar, cast

from rich.segment import Segment
from rich.style import Style as RichStyle
from textual.cache import LRUCache
from textual.geometry import Size
from textual.reactive import Reactive
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.style import Style
from textual.widget import Widget

from zktui.tui.support.theme import Tone
from zktui.tui.widgets.error_boundary import Contained


class LineView(Contained, ScrollView, can_focus=True):
    """A ScrollView on the line API. Subclasses set `virtual_size` and override `paint_line`.

    `tones(cursor)` maps every Tone to a Rich style over this widget's background (or over the cursor's), resolved
    from the theme once and kept until the theme or the focus changes. With the class `-old` all of it
    looks like what was known once.
    """

    COMPONENT_CLASSES: ClassVar[set[str]] = {"line--cursor", "line--cursor-blurred"}
    DEFAULT_CSS = """
    LineView {
        background: $background;
        color: $foreground;
        scrollbar-size-vertical: 1;
        scrollbar-size-horizontal: 1;
        &.-old { color: $foreground-muted; text-style: italic; }
        & > .line--cursor { background: $primary 20%; text-style: bold; }
        & > .line--cursor-blurred { background: $primary 10%; }
        &:ansi > .line--cursor { background: $background; }
        &:ansi > .line--cursor-blurred { background: $background; }
    }
    """

    ALLOW_SELECT = False  # Textual would select text that it can't copy, and empty the clipboard

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id, classes=classes)
        self._tones: dict[bool, Mapping[Tone, RichStyle]] = {}

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self._tones.clear()
        self.styles_changed()

    def styles_changed(self) -> None:
        """The theme or a pseudo class changed: drop whatever was painted and kept."""

    def tones(self, cursor: bool = False) -> Mapping[Tone, RichStyle]:
        if cursor not in self._tones:
            base = self.visual_style
            if cursor:
                base += self.get_visual_style(
                    "line--cursor" if self.has_focus else "line--cursor-blurred", partial=True
                )
                if self.has_focus and (self.has_pseudo_class("ansi") or self.has_pseudo_class("nocolor")):
                    base += Style(reverse=True)  # there is no tint to be had
            self._tones[cursor] = {tone: _over(base, tone) for tone in Tone}
        return self._tones[cursor]

    def paint_line(self, y: int) -> Strip:
        """What stands in this line of the view."""
        raise NotImplementedError

    def render_line(self, y: int) -> Strip:
        """A line that can't be painted says so, between those that can."""
        try:
            strip = self.paint_line(y)
        except Exception as error:  # noqa: BLE001  # whatever was to be shown there
            self.failed(f"line {y}", error)
            return self.filled([Segment(" ⚠ This line can't be shown.", self.tones()[Tone.BLOCKED])])
        if self._faulty:
            self.succeeded(f"line {y}")
        return strip

    def filled(self, segments: list[Segment], cursor: bool = False) -> Strip:
        """A line of exactly this widget's width on its background (the line API fills none by itself)."""
        return Strip(segments).adjust_cell_length(self.scrollable_content_region.width, self.tones(cursor)[Tone.PLAIN])


def _over(base: Style, tone: Tone) -> RichStyle:
    # Style.parse resolves theme variables by the running app.
    return (base + Style.parse(tone.value) if tone.value else base).rich_style


PAINTED = 512
"""Strips kept: a few screens of them."""


class LongLines(LineView):
    """Rows of which only those in view are ever painted. Subclasses say what a row is, and paint it uncropped."""

    DEFAULT_CSS = """
    LongLines { overflow-x: auto; overflow-y: auto; scrollbar-size-horizontal: 0; scrollbar-gutter: stable; }
    """

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002  # Textual's name
        super().__init__(id=id, classes=classes)
        self._strips: LRUCache[Hashable, Strip] = LRUCache(PAINTED)
        self.jumping = False
        """The scroll offset is being set by the program, not by the reader."""

    def row_key(self, row: int) -> Hashable | None:
        """What stands in this row, as long as it looks the same; None below the last row."""
        raise NotImplementedError

    def paint_row(self, row: int) -> Iterable[Segment]:
        """The whole row, from its first cell on."""
        raise NotImplementedError

    def is_cursor(self, row: int) -> bool:  # noqa: ARG002  # for subclasses that have a cursor
        return False

    def set_extent(self, width: int, rows: int) -> None:
        """There are so many rows, the longest of `width` cells.

        A reactive `virtual_size` lays the whole screen out again each time; a stream grows ten times a second. The
        layout depends on the size only where a scroll bar comes or goes.
        """
        new = Size(width, rows)
        if new == self.virtual_size:
            return
        view = self.scrollable_content_region.size
        before = (self.virtual_size.width > view.width, self.virtual_size.height > view.height)
        if before != (width > view.width, rows > view.height):
            self.virtual_size = new
            return
        self.set_reactive(cast("Reactive[Size]", Widget.virtual_size), new)
        if self.show_vertical_scrollbar:
            self.vertical_scrollbar.window_virtual_size = rows
        self.jump(self.scroll_offset.y)

    def widen(self, width: int) -> None:
        """A row turned out to be longer than thought."""
        if width > self.virtual_size.width:
            self.set_extent(width, self.virtual_size.height)

    def jump(self, row: int) -> None:
        """Scroll so that this row is the first in view, as far as there are rows."""
        self.jumping = True
        self.scroll_to(y=max(0, min(row, self.max_scroll_y)), animate=False, force=True)
        self.jumping = False

    def reveal(self, row: int) -> None:
        """Scroll no further than it takes to have this row in view."""
        top, height = self.scroll_offset.y, max(1, self.scrollable_content_region.height)
        if row < top:
            self.jump(row)
        elif row >= top + height:
            self.jump(row - height + 1)

    def repaint(self) -> None:
        """Forget what was painted, and paint what is in view."""
        self._strips.clear()
        self.refresh()

    def styles_changed(self) -> None:
        self._strips.clear()

    def strip_of(self, row: int) -> Strip | None:
        """The row uncropped; None below the last one."""
        key = self.row_key(row)
        if key is None:
            return None
        if self.is_cursor(row):
            return Strip(self.paint_row(row))
        strip = self._strips.get(key)
        if strip is None:
            strip = self._strips[key] = Strip(self.paint_row(row))
        return strip

    def paint_line(self, y: int) -> Strip:
        left, top = self.scroll_offset
        width = self.scrollable_content_region.width
        row = top + y
        strip = self.strip_of(row)
        base = self.tones(self.is_cursor(row))[Tone.PLAIN]
        if strip is None:
            return Strip.blank(width, base)
        if strip.cell_length > self.virtual_size.width:
            self.call_later(self.widen, strip.cell_length)
        return strip.crop_extend(left, left + width, base)
