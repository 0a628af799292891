"""Base classes for widgets that use Textual's line API.

`LineView` paints line by line, fills the background and resolves tones. `VirtualLineView` adds content of any length,
with horizontal scrolling, cached rows, and resizing without a new layout of the screen.
"""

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

from zktui.tui.support.theme import Tone, make_readable
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin


class LineView(ErrorBoundaryMixin, ScrollView, can_focus=True):
    """A ScrollView that uses the line API. Subclasses set `virtual_size` and override `paint_line`.

    `get_tone_styles` maps every Tone to a Rich style on the background of the widget or the cursor. The styles are
    cached until the theme or the focus changes. The CSS class `-stale` makes all content look stale.
    """

    COMPONENT_CLASSES: ClassVar[set[str]] = {"line--cursor", "line--cursor-blurred"}
    DEFAULT_CSS = """
    LineView {
        background: $background;
        color: $foreground;
        scrollbar-size-vertical: 1;
        scrollbar-size-horizontal: 1;
        &.-stale { color: $foreground-muted; text-style: italic; }
        & > .line--cursor { background: $primary 40%; text-style: bold; }
        & > .line--cursor-blurred { background: $primary 10%; }
        &:ansi > .line--cursor { background: $background; }
        &:ansi > .line--cursor-blurred { background: $background; }
    }
    """

    ALLOW_SELECT = False  # Textual would select text that it cannot copy, and empty the clipboard

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002  Textual's own name
        super().__init__(id=id, classes=classes)
        self._tone_styles: dict[bool, Mapping[Tone, RichStyle]] = {}

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self._tone_styles.clear()
        self.clear_style_caches()

    def watch_show_vertical_scrollbar(self, is_shown: bool) -> None:
        """Place the thumb, because Textual moves it only while the scrollbar is shown."""
        if is_shown:
            self.vertical_scrollbar.position = self.scroll_y

    def clear_style_caches(self) -> None:
        """Drop any cached rendering. Called when the theme or a pseudo class changes."""

    def get_tone_styles(self, cursor: bool = False) -> Mapping[Tone, RichStyle]:
        if cursor not in self._tone_styles:
            base = self._build_cursor_style() if cursor else self.visual_style
            tinted = cursor and self.has_focus and not base.reverse
            self._tone_styles[cursor] = {tone: _resolve_tone(base, tone, tinted=tinted) for tone in Tone}
        return self._tone_styles[cursor]

    def _build_cursor_style(self) -> Style:
        base = self.visual_style
        styles = self.get_component_styles("line--cursor" if self.has_focus else "line--cursor-blurred")
        # Textual's partial styles would darken a translucent background, so it is blended here.
        background = base.background + styles.background if base.background is not None else None
        style = base + Style(background=background, bold=styles.text_style.bold)

        if self.has_focus and (self.has_pseudo_class("ansi") or self.has_pseudo_class("nocolor")):
            style += Style(reverse=True)  # no tint is available
        return style

    def paint_line(self, y: int) -> Strip:
        """Render line `y` of the viewport."""
        raise NotImplementedError

    def render_line(self, y: int) -> Strip:
        """Render a line, or a placeholder if that fails. The other lines are not affected."""
        try:
            strip = self.paint_line(y)
        except Exception as error:  # noqa: BLE001  # one bad line must not end the app
            self.record_failure(f"line {y}", error)
            return self.build_strip([Segment(" ⚠ Cannot display this line.", self.get_tone_styles()[Tone.BLOCKED])])
        if self._failed_operations:
            self.record_success(f"line {y}")
        return strip

    def build_strip(self, segments: list[Segment], cursor: bool = False) -> Strip:
        """Crop or pad the segments to the widget's width. The line API does not fill the background itself."""
        return Strip(segments).adjust_cell_length(
            self.scrollable_content_region.width, self.get_tone_styles(cursor)[Tone.PLAIN]
        )


def _resolve_tone(base: Style, tone: Tone, *, tinted: bool) -> RichStyle:
    """Resolve a tone. The theme's colors are adjusted for a `tinted` background, on which they may be unreadable."""
    # Style.parse resolves theme variables through the running app.
    style = base + Style.parse(tone.value) if tone.value else base
    if tinted and style.foreground is not None and style.background is not None:
        style += Style(foreground=make_readable(style.background + style.foreground, style.background))
    return style.rich_style


STRIP_CACHE_SIZE = 512
"""The number of cached strips, which is enough for a few screens."""


class VirtualLineView(LineView):
    """A view that paints only its visible rows. Subclasses identify each row and paint it uncropped."""

    DEFAULT_CSS = """
    VirtualLineView { overflow-x: auto; overflow-y: auto; scrollbar-size-horizontal: 0; scrollbar-gutter: stable; }
    """

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002  # Textual's name
        super().__init__(id=id, classes=classes)
        self._strips: LRUCache[Hashable, Strip] = LRUCache(STRIP_CACHE_SIZE)
        self.jumping = False
        """Whether the scroll offset is being set by the program rather than by the user."""

    def get_row_key(self, row: int) -> Hashable | None:
        """Return a cache key that changes whenever the row's appearance does, or None past the last row."""
        raise NotImplementedError

    def paint_row(self, row: int) -> Iterable[Segment]:
        """Render the whole row, starting at its first cell."""
        raise NotImplementedError

    def is_cursor_row(self, row: int) -> bool:  # noqa: ARG002  # for subclasses that have a cursor
        return False

    def set_content_size(self, width: int, row_count: int) -> None:
        """Set the number of rows and the width of the longest, in cells.

        Setting the reactive `virtual_size` lays out the whole screen again, and a stream grows ten times a second. The
        layout depends on the size only when a scrollbar appears or disappears.
        """
        size = Size(width, row_count)
        if size == self.virtual_size:
            return

        viewport = self.scrollable_content_region.size
        overflowed = (self.virtual_size.width > viewport.width, self.virtual_size.height > viewport.height)
        overflows = (width > viewport.width, row_count > viewport.height)
        if overflows != overflowed:
            self.virtual_size = size
            return

        self.set_reactive(cast("Reactive[Size]", Widget.virtual_size), size)
        if self.show_vertical_scrollbar:
            self.vertical_scrollbar.window_virtual_size = row_count
        self.jump_to_row(self.scroll_offset.y)

    def widen(self, width: int) -> None:
        """Increase the content width for a row that is longer than expected."""
        if width > self.virtual_size.width:
            self.set_content_size(width, self.virtual_size.height)

    def jump_to_row(self, row: int) -> None:
        """Scroll this row to the top of the viewport, or as near to it as the content allows."""
        self.jumping = True
        self.scroll_to(y=max(0, min(row, self.max_scroll_y)), animate=False, force=True)
        self.jumping = False

    def reveal(self, row: int) -> None:
        """Scroll by the smallest distance that makes this row visible."""
        top = self.scroll_offset.y
        height = max(1, self.scrollable_content_region.height)
        if row < top:
            self.jump_to_row(row)
        elif row >= top + height:
            self.jump_to_row(row - height + 1)

    def repaint(self) -> None:
        """Clear the strip cache and repaint the visible rows."""
        self._strips.clear()
        self.refresh()

    def clear_style_caches(self) -> None:
        self._strips.clear()

    def get_row_strip(self, row: int) -> Strip | None:
        """Return the uncropped row, or None past the last row."""
        key = self.get_row_key(row)
        if key is None:
            return None
        if self.is_cursor_row(row):
            return Strip(self.paint_row(row))
        strip = self._strips.get(key)
        if strip is None:
            strip = self._strips[key] = Strip(self.paint_row(row))
        return strip

    def paint_line(self, y: int) -> Strip:
        left, top = self.scroll_offset
        width = self.scrollable_content_region.width
        row = top + y
        strip = self.get_row_strip(row)
        base = self.get_tone_styles(self.is_cursor_row(row))[Tone.PLAIN]
        if strip is None:
            return Strip.blank(width, base)
        if strip.cell_length > self.virtual_size.width:
            self.call_later(self.widen, strip.cell_length)
        return strip.crop_extend(left, left + width, base)
