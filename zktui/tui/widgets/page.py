"""A page of wrapped rows that uses Textual's line API. It draws only visible lines and is updated in place."""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from msgspec import Struct
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.geometry import Size
from textual.strip import Strip
from textual.visual import Visual

from zktui.tui.support.app_access import NO_NAMES, get_short_names
from zktui.tui.support.format import CellContent
from zktui.tui.support.text import Span, shorten_names, to_content
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import LineView
from zktui.tui.widgets.page_table import TableLine, build_table_lines
from zktui.util.document import TableColumn
from zktui.util.short_names import ShortNames

EMPTY_CONTENT = Content("")
SCROLL_BINDINGS: list[BindingType] = [
    Binding("k", "scroll_up", "Scroll up", show=False),
    Binding("j", "scroll_down", "Scroll down", show=False),
    Binding("G", "scroll_end", "Scroll end", show=False),
]
RowText = str | Span | Sequence[str | Span]


class PageRow(Struct, frozen=True):
    """A row whose `body` wraps beside its fixed-width `head`."""

    head: Content
    body: Content = EMPTY_CONTENT
    source: tuple[Span, ...] | TableLine | None = None
    """What to lay out again if the row does not fit: a body whose names may be shortened, or a table's line."""

    def is_same(self, other: PageRow) -> bool:
        is_same_text = self.head.is_same(other.head) and self.body.is_same(other.body)
        return is_same_text and self.source == other.source


def build_row(head: RowText = "", body: RowText = "", *, shorten: bool = False) -> PageRow:
    """Build a row from text or spans, which are made printable.

    With `shorten`, names in the body are shortened if it would wrap. Commands and confirmations keep full names.
    """
    spans = _to_spans(body)
    return PageRow(to_content(*_to_spans(head)), to_content(*spans), spans if shorten else None)


def build_table_rows(
    columns: Sequence[TableColumn], rows: Sequence[Sequence[CellContent]], indent: int = 1
) -> list[PageRow]:
    """Build a table whose rows never wrap."""
    lines = build_table_lines(columns, rows, indent)
    page_rows: list[PageRow] = []
    for line in lines:
        content = to_content(*line.lay_out(line.full_width, NO_NAMES))
        page_rows.append(PageRow(content, source=line))
    return page_rows


def build_heading(title: str) -> PageRow:
    """Build the heading of a section."""
    return build_row([Span(f" {title}", Tone.STRONG)])


def _to_spans(text: RowText) -> tuple[Span, ...]:
    parts = (text,) if isinstance(text, (str, Span)) else text
    return tuple(Span(part) if isinstance(part, str) else part for part in parts)


def wrap_row(row: PageRow, width: int, names: ShortNames = NO_NAMES) -> list[Content]:
    """Wrap a row to `width` cells, and return at least one line."""
    head = row.head
    body = row.body
    indent = head.cell_length
    if isinstance(row.source, TableLine):
        if row.source.full_width > width:  # Even a row that would fit must line up with the others.
            return [to_content(*row.source.lay_out(width, names))]
    elif row.source is not None and indent + body.cell_length > width:
        body = to_content(*shorten_names(row.source, width - indent, names, can_wrap=True))

    if not body or indent >= width:
        joined = head + body if body else head
        return joined.wrap(max(1, width)) or [EMPTY_CONTENT]
    lines = body.wrap(max(8, width - indent))
    pad = Content(" " * indent)
    return [(head if number == 0 else pad) + line for number, line in enumerate(lines)]


class Page(LineView):
    """Shows rows wrapped to the widget's width. With `follow`, it stays at the end until the user scrolls up."""

    BINDINGS: ClassVar[list[BindingType]] = SCROLL_BINDINGS
    DEFAULT_CSS = """
    Page { height: 1fr; overflow-x: hidden; scrollbar-size-vertical: 1; scrollbar-gutter: stable; }
    """

    def __init__(self, *, follow: bool = False, id: str | None = None, classes: str | None = None) -> None:  # noqa: A002 (Textual's own name)
        super().__init__(id=id, classes=classes)
        self._follow = follow
        self._at_end = True
        self._rows: list[PageRow] = []
        self._lines: list[Content] = []
        self._row_starts: list[int] = []
        self._width: int = 0
        self._raw_title = ""
        self._names: ShortNames = NO_NAMES
        self._extra_names: tuple[Sequence[str], ...] = ()

    @property
    def text(self) -> str:
        """The page's unwrapped text, with one row per line."""
        return "\n".join(row.head.plain + row.body.plain for row in self._rows)

    def set_title(self, title: str) -> None:
        """Set the border title from raw text if it has changed. Textual repaints the whole widget for each title."""
        if title != self._raw_title:
            self._raw_title = title
            self.border_title = to_content(title)

    def add_names(self, nodes: Sequence[str], members: Sequence[str] = ()) -> None:
        """Let the next rows shorten names that the cluster may no longer have, such as those of a past run."""
        self._extra_names = (nodes, members)

    def show(self, rows: Iterable[PageRow]) -> None:
        """Replace the rows. Nothing is repainted if they are unchanged."""
        new_rows = list(rows)
        unchanged = 0
        for old, new in zip(self._rows, new_rows, strict=False):
            if not old.is_same(new):
                break
            unchanged += 1
        if unchanged == len(new_rows) == len(self._rows):
            return

        self._rows = new_rows
        self._lay_out(unchanged)
        self._keep_in_view()

    def extend(self, rows: Iterable[PageRow]) -> None:
        """Add rows at the end."""
        unchanged = len(self._rows)
        self._rows += rows
        self._lay_out(unchanged)
        self._keep_in_view()

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        # Only a scroll shows whether the user is at the end, because rows and sizes change without one.
        self._at_end = new_value >= self.max_scroll_y - 1

    def _lay_out(self, unchanged: int) -> None:
        """Wrap the rows again, except for the first `unchanged` rows."""
        width = self.scrollable_content_region.width
        if width <= 0:
            self._width = 0  # The page is hidden, so all rows have to be wrapped when it is shown again.
            return

        names = get_short_names(self).extend(*self._extra_names)
        if width != self._width or names.groups != self._names.groups:
            unchanged = 0
            self._width = width
            self._names = names

        unchanged = min(unchanged, len(self._row_starts))
        first = self._row_starts[unchanged] if unchanged < len(self._row_starts) else len(self._lines)
        old_lines = self._lines[first:]
        del self._lines[first:]
        del self._row_starts[unchanged:]
        for row in self._rows[unchanged:]:
            self._row_starts.append(len(self._lines))
            self._lines += wrap_row(row, width, self._names)
        self.virtual_size = Size(width, len(self._lines))
        self._refresh_changed_lines(first, old_lines)

    def _refresh_changed_lines(self, first: int, old_lines: Sequence[Content]) -> None:
        """Refresh the visible lines, from line `first` on, that differ from `old_lines`."""
        new_lines = self._lines[first:]
        top = self.scroll_offset.y
        for number in range(max(first, top), top + self.size.height):
            offset = number - first
            old = old_lines[offset] if offset < len(old_lines) else EMPTY_CONTENT
            new = new_lines[offset] if offset < len(new_lines) else EMPTY_CONTENT
            if not old.is_same(new):
                self.refresh_line(number)

    def _keep_in_view(self) -> None:
        if self._follow and self._at_end:
            self.scroll_end(animate=False, force=True, immediate=True)

    def on_resize(self) -> None:
        if self.scrollable_content_region.width != self._width:
            self._lay_out(0)
        self._keep_in_view()

    def paint_line(self, y: int) -> Strip:
        width = self.scrollable_content_region.width
        number = y + self.scroll_offset.y
        line = self._lines[number] if number < len(self._lines) else EMPTY_CONTENT
        strips = Visual.to_strips(self, line, width=width, height=1, style=self.visual_style, pad=True)
        return strips[0] if strips else Strip.blank(width, self.rich_style)
