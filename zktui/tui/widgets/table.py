"""A table that draws only its visible rows, keeps the cursor on its object, and repaints only the rows that change."""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import ClassVar

from msgspec import Struct
from rich.segment import Segment
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Region, Size
from textual.message import Message
from textual.strip import Strip

from zktui.tui.support.app_access import NO_NAMES, get_app, get_short_names
from zktui.tui.support.text import (
    Span,
    Tone,
    fit_spans,
    fit_to_width,
    matches_filter,
    sanitize,
    to_plain_text,
    to_segments,
)
from zktui.tui.widgets.columns import Column, PlacedColumn, fill_width, layout_columns
from zktui.tui.widgets.footer import SECONDARY
from zktui.tui.widgets.line_view import LineView
from zktui.util.cells import measure_width
from zktui.util.short_names import ShortNames

SortKey = tuple[int, float, str]
SHRINK_DELAY = 10.0
"""The minimum time in seconds for which a column stays wider than its content."""
RIGHT_MARGIN = 1
"""The cells after the last column, so that right-aligned numbers do not touch the next pane."""


@dataclass(frozen=True, slots=True)
class TableCell:
    """The content of one column in one row. Its text may be raw, and equal cells look the same.

    `sort_value` sorts numbers numerically, including the digits that are not displayed.
    """

    spans: tuple[Span, ...] = ()
    sort_value: float | None = field(default=None, compare=False)

    @property
    def text(self) -> str:
        return to_plain_text(self.spans)


def build_cell(text: str, tone: Tone = Tone.PLAIN, sort_value: float | None = None) -> TableCell:
    return TableCell((Span(text, tone),), sort_value)


class TableRow(Struct, frozen=True):
    """A row, identified by its UID, with one cell for each column."""

    uid: str
    cells: tuple[TableCell, ...]
    slot: str | None = None
    """What the row shares with its replacement, which has another UID: a recreated pod's name, for example."""

    def matches(self, query: str) -> bool:
        """Return whether every word of the query occurs in some cell, ignoring case."""
        return matches_filter(" ".join(cell.text for cell in self.cells), query)


class TableLayout[*Inputs]:
    """The columns of a table, each paired with the function that builds its cell from a row's inputs."""

    def __init__(self, *entries: tuple[Column, Callable[[*Inputs], TableCell]]) -> None:
        self._entries = entries
        self.columns = tuple(column for column, _ in entries)

    def select(self, titles: Iterable[str]) -> TableLayout[*Inputs]:
        """Return a layout of the columns with these titles, in that order. Case and unknown titles are ignored."""
        by_title = {column.title.lower(): (column, cell_builder) for column, cell_builder in self._entries}
        return TableLayout(*(by_title[title.lower()] for title in titles if title.lower() in by_title))

    def build_row(self, uid: str, *inputs: *Inputs, slot: str | None = None) -> TableRow:
        return TableRow(uid, tuple([cell_builder(*inputs) for _, cell_builder in self._entries]), slot)


class Grid(LineView, inherit_bindings=False):
    """A table of rows that can be sorted, filtered and marked.

    `set_rows` takes the whole list and repaints only the lines that differ. The cursor follows its row's UID. If that
    row is removed, the cursor waits on the same line, and goes to the row's replacement unless the user has moved it.

    Names that do not fit are shortened, and columns are dropped by priority. The columns fill the width, and move only
    when one of them needs more room.

    With `markable`, Space marks a row with a tick. `action_choose` has no key here: the owner binds it and decides what
    it means.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "jump(False)", "First", show=False),
        Binding("end,G", "jump(True)", "Last", show=False),
        Binding("s", "sort(1)", "Sort", group=SECONDARY),
        Binding("S", "reverse_sort", "Reverse sort", show=False),
        Binding("y", "copy_name", "Copy name", group=SECONDARY),
        Binding("space", "mark", "Mark", show=False),
    ]
    DEFAULT_CSS = """
    Grid { overflow-x: hidden; overflow-y: auto; }
    """

    class CursorMoved(Message):
        """Posted when the cursor moves to another row. `uid` is empty if there are no rows."""

        def __init__(self, grid: Grid, uid: str) -> None:
            super().__init__()
            self.grid = grid
            self.uid = uid

        @property
        def control(self) -> Grid:
            return self.grid

    class RowChosen(CursorMoved):
        """Posted when a row is double-clicked, or chosen with a key that the owner bound to `choose`."""

    class ColumnsChanged(Message):
        """Posted when the width of a column or of its content changes."""

    class MarksChanged(Message):
        """Posted when the set of marked rows changes."""

        def __init__(self, grid: Grid) -> None:
            super().__init__()
            self.grid = grid

        @property
        def control(self) -> Grid:
            return self.grid

    def __init__(
        self,
        columns: Sequence[Column],
        *,
        empty_message: str = "",
        markable: bool = False,
        name_column: int | None = None,
        names: ShortNames | None = None,
        id: str | None = None,  # noqa: A002  Textual's own name
        classes: str | None = None,
    ) -> None:
        """`empty_message` is shown while the table has no rows.

        `name_column` is the index of the column that `y` copies. `names` replaces the app's nodes and members.
        """
        super().__init__(id=id, classes=classes)
        self.columns = tuple(columns)
        self.empty_message = empty_message
        self.markable = markable
        self._gutter_width = 3 if markable else 2
        """The cells before the first column: the cursor, the tick of a marked row, and a space."""
        self.name_column = name_column
        self._own_names = names
        self.filter_text = ""
        self.sorted_by: int | None = None
        self.reverse = False
        self._all_rows: tuple[TableRow, ...] = ()
        self._rows: list[TableRow] = []
        self._line_by_uid: dict[str, int] = {}
        self._cursor = 0
        self._followed: TableRow | None = None
        """The row that the cursor belongs to, even while that row is absent."""
        self._marks: frozenset[str] = frozenset()

        self._content_widths = [measure_width(column.title) for column in self.columns]
        self._recent_widths = list(self._content_widths)
        """The widest content of each column since `_measured_at`."""
        self._measured_at = time.monotonic()
        self._placed_columns: tuple[PlacedColumn, ...] = ()
        self._has_placed_rows = False
        """Whether the columns were placed for rows, and not only for the header."""
        self._gap = 2
        self._layout_width = 0
        self._names = NO_NAMES
        self._strip_cache: dict[str, tuple[TableRow, Strip]] = {}

    # -- content

    @property
    def rows(self) -> Sequence[TableRow]:
        """The rows that match the filter, in display order."""
        return self._rows

    @property
    def cursor_uid(self) -> str:
        return self._rows[self._cursor].uid if self._rows else ""

    @property
    def cursor_name(self) -> str:
        """The full name of the row at the cursor, or "" if there is no row or no `name_column`."""
        if not self._rows or self.name_column is None:
            return ""
        return self._rows[self._cursor].cells[self.name_column].text

    @property
    def longest_shortened_name(self) -> int:
        """The width of the longest name if it does not fit into `name_column`, and otherwise 0."""
        column = next((placed for placed in self._placed_columns if placed.index == self.name_column), None)
        if column is None:
            return 0
        needed = self._content_widths[column.index]
        return needed if needed > column.width else 0

    @property
    def marks(self) -> frozenset[str]:
        return self._marks

    def set_rows(self, rows: Sequence[TableRow]) -> None:
        """Replace the rows. Unchanged rows are not repainted."""
        new_rows = tuple(rows)
        self._shrink_columns()
        if new_rows == self._all_rows:
            self._all_rows = new_rows
            if self.sorted_by is not None:
                self._arrange_rows()
            return

        old_rows = {row.uid: row for row in self._all_rows}
        self._all_rows = new_rows
        self._measure_rows(new_rows, old_rows)
        self._has_placed_rows = bool(new_rows)
        present = {row.uid for row in new_rows}
        if not self._marks <= present:
            self._set_marks(self._marks & present)
        self._arrange_rows()

    def set_empty_message(self, message: str) -> None:
        if message != self.empty_message:
            self.empty_message = message
            if not self._rows:
                self.refresh()

    def filter(self, query: str) -> None:
        """Show only the rows that match the query. An empty query shows all rows."""
        if query != self.filter_text:
            self.filter_text = query
            self._arrange_rows()
            self._follow_cursor_row()

    def sort(self, column: int | None, reverse: bool = False) -> None:
        """Sort by a column's sort values, or else by its text. None restores the original order."""
        self.sorted_by = column
        self.reverse = reverse
        self._arrange_rows()
        self.refresh()

    def move_to(self, uid: str) -> bool:
        """Move the cursor to the row with this UID, and return whether that row is shown."""
        line = self._line_by_uid.get(uid)
        if line is None:
            return False
        self._move_cursor(line)
        return True

    def set_marks(self, uids: frozenset[str]) -> None:
        self._set_marks(uids & {row.uid for row in self._all_rows})

    def _announce(self, message: Message) -> None:
        """Post a message as the grid's own. Textual stops one at its sender, which may be the pane that filters."""
        self.post_message(message.set_sender(self))

    # -- layout

    def _shrink_columns(self) -> None:
        """Shrink columns that are wider than their recent content. A delay keeps them from jumping on each change."""
        now = time.monotonic()
        if now - self._measured_at >= SHRINK_DELAY:
            self._measured_at = now
            self._content_widths = self._recent_widths
            self._recent_widths = [measure_width(column.title) for column in self.columns]
            self._measure_rows(self._all_rows, measured={})
            self._layout_columns()

    def _measure_rows(self, rows: Iterable[TableRow], measured: Mapping[str, TableRow]) -> None:
        """Widen the columns for the cells that are not yet in `measured`, which holds the previous rows by UID."""
        changed = set[tuple[int, tuple[Span, ...]]]()
        for row in rows:
            old = measured.get(row.uid)
            if old is row:
                continue
            for index, cell in enumerate(row.cells):
                if old is None or cell is not old.cells[index]:
                    changed.add((index, cell.spans))

        grew = False
        for index, spans in changed:
            needed = sum(measure_width(sanitize(span.text)) for span in spans)
            self._recent_widths[index] = max(needed, self._recent_widths[index])
            if needed > self._content_widths[index]:
                self._content_widths[index] = needed
                grew = True
        if grew:
            self._layout_columns()

    def _arrange_rows(self) -> None:
        """Apply the filter and the sort order, and keep the cursor on its row."""
        old_rows = self._rows
        uid = self.cursor_uid
        if self.filter_text:
            rows = [row for row in self._all_rows if row.matches(self.filter_text)]
        else:
            rows = list(self._all_rows)
        if self.sorted_by is not None:
            rows.sort(key=self._get_sort_key, reverse=self.reverse)

        self._rows = rows
        self._line_by_uid = {row.uid: line for line, row in enumerate(rows)}
        self._place_cursor(uid)

        self._update_virtual_size()
        self._refresh_changed_rows(old_rows)
        if self.cursor_uid != uid:
            self._announce(self.CursorMoved(self, self.cursor_uid))

    def _place_cursor(self, previous_uid: str) -> None:
        """Put the cursor on the followed row or its replacement. If there is neither, leave it where it was."""
        followed_line = self._find_followed_line()
        if followed_line is None:
            last_line = max(0, len(self._rows) - 1)
            self._cursor = self._line_by_uid.get(previous_uid, min(self._cursor, last_line))
        else:
            self._cursor = followed_line
        if followed_line is not None or self._followed is None:
            self._follow_cursor_row()

    def _find_followed_line(self) -> int | None:
        followed = self._followed
        if followed is None:
            return None
        if followed.uid in self._line_by_uid or followed.slot is None:
            return self._line_by_uid.get(followed.uid)
        return next((line for line, row in enumerate(self._rows) if row.slot == followed.slot), None)

    def _follow_cursor_row(self) -> None:
        self._followed = self._rows[self._cursor] if self._rows else None

    def _refresh_changed_rows(self, old_rows: Sequence[TableRow]) -> None:
        rows = self._rows
        has_same_order = [row.uid for row in old_rows] == [row.uid for row in rows]
        if not rows or not has_same_order:
            self.refresh()
            return

        # Rows outside the viewport are painted when they are scrolled into view.
        first = self.scroll_offset.y
        for line in range(first, min(first + self.size.height, len(rows))):
            if old_rows[line] != rows[line]:
                self._refresh_row(line)

    def _get_sort_key(self, row: TableRow) -> SortKey:
        """Return a key that puts the cells with a sort value first, and orders the others by their text."""
        assert self.sorted_by is not None
        cell = row.cells[self.sorted_by]
        return (0, cell.sort_value, "") if cell.sort_value is not None else (1, 0.0, cell.text.casefold())

    def _layout_columns(self) -> None:
        resized = self._layout_width != self.scrollable_content_region.width
        self._layout_width = self.scrollable_content_region.width
        available = max(1, self._layout_width - self._gutter_width - RIGHT_MARGIN)
        placed, gap = layout_columns(self.columns, self._content_widths, available)
        if self.name_column is not None:
            self._announce(self.ColumnsChanged())

        current = {column.index: column.width for column in self._placed_columns}
        still_fits = len(placed) == len(current) and all(p.width <= current.get(p.index, -1) for p in placed)
        if self._has_placed_rows and still_fits and not resized:
            return

        placed = fill_width(self.columns, placed, gap, available)
        if (placed, gap) != (self._placed_columns, self._gap):
            self._placed_columns = placed
            self._gap = gap
            self._strip_cache.clear()
            self.refresh()

    def _update_virtual_size(self) -> None:
        # The header is fixed on the first line, so the virtual height needs one extra line.
        self.virtual_size = Size(self.scrollable_content_region.width, len(self._rows) + 1)

    def clear_style_caches(self) -> None:
        self._strip_cache.clear()

    def on_resize(self, _: events.Resize) -> None:
        self._layout_columns()
        self._update_virtual_size()
        if self.size.height:
            self._scroll_to_cursor()

    # -- painting

    def render_lines(self, crop: Region) -> list[Strip]:
        if self._layout_width != self.scrollable_content_region.width:  # Textual paints before it reports a new size
            self._layout_columns()
        names = self._own_names or get_short_names(self)
        if names is not self._names:
            self._names = names
            self._strip_cache.clear()
            self.refresh()
        return super().render_lines(crop)

    def _refresh_row(self, line: int) -> None:
        self.refresh_line(line + 1)

    def paint_line(self, y: int) -> Strip:
        if y == 0:
            return self._paint_header()
        line = self.scroll_offset.y + y - 1
        if line >= len(self._rows):
            return self._paint_blank_line(y)
        row = self._rows[line]
        if line == self._cursor:
            return self._paint_row(row, cursor=True)

        cached = self._strip_cache.get(row.uid)
        if cached is not None:
            cached_row, cached_strip = cached
            if cached_row == row:
                return cached_strip

        if len(self._strip_cache) > max(1000, 4 * self.size.height):
            self._strip_cache.clear()
        strip = self._paint_row(row)
        self._strip_cache[row.uid] = (row, strip)
        return strip

    def _paint_blank_line(self, y: int) -> Strip:
        text = ""
        if not self._rows and y == 1:
            text = f"Nothing matches “{self.filter_text}”." if self._all_rows else self.empty_message
        return self.build_strip(
            to_segments([Span("  "), Span(text, Tone.DIM)], self.size.width, self.get_tone_styles())
        )

    def _paint_header(self) -> Strip:
        """Paint the titles. If a title fills its column, the arrow of the sort takes a cell of the gap after it."""
        header = ""
        left = self._gutter_width
        for placed in self._placed_columns:
            column = self.columns[placed.index]
            title = fit_to_width(column.title, placed.width).rstrip()
            start = left
            if placed.index == self.sorted_by:
                title += "↓" if self.reverse else "↑"
            spare = max(0, placed.width - len(title))
            if column.align == "right":
                start += spare
            elif spare and len(header) == left:  # keep a space after the arrow
                start += 1
            header = header.ljust(start) + title
            left += placed.width + self._gap
        return self.build_strip([Segment(header.ljust(left - self._gap), self.get_tone_styles()[Tone.DIM])])

    def _paint_row(self, row: TableRow, cursor: bool = False) -> Strip:
        tones = self.get_tone_styles(cursor)
        base = tones[Tone.PLAIN]
        pointer = "▸" if cursor and self.has_focus else " "
        tick = "✓" if row.uid in self._marks else " "
        parts = [Segment(f"{pointer}{tick}".ljust(self._gutter_width), base)]

        for position, placed in enumerate(self._placed_columns):
            if position:
                parts.append(Segment(" " * self._gap, base))
            spans = row.cells[placed.index].spans
            if self._content_widths[placed.index] > placed.width:
                if placed.index == self.name_column:  # a context can have characters that end a name in a sentence
                    spans = [Span(self._names.shorten(span.text, placed.width), span.tone) for span in spans]
                spans = fit_spans(spans, placed.width, self._names)
            parts += to_segments(spans, placed.width, tones, self.columns[placed.index].align)
        # Textual filters each segment, and the rows of busy members change every second.
        return self.build_strip(list(Segment.simplify(parts)), cursor)

    # -- keys and mouse

    def _move_cursor(self, line: int) -> None:
        line = max(0, min(line, len(self._rows) - 1))
        if not self._rows:
            return
        if line != self._cursor:
            self._refresh_row(self._cursor)
            self._cursor = line
            self._refresh_row(line)
            self._announce(self.CursorMoved(self, self.cursor_uid))
        self._follow_cursor_row()
        self._scroll_to_cursor()

    def _scroll_to_cursor(self) -> None:
        line = self._cursor
        body_height = max(1, self.size.height - 1)
        top = self.scroll_offset.y
        # Without force, Textual ignores a scroll until the next frame has added the scrollbar.
        if line < top:
            self.scroll_to(y=line, animate=False, force=True)
        elif line >= top + body_height:
            self.scroll_to(y=line - body_height + 1, animate=False, force=True)

    def action_move(self, step: int) -> None:
        self._move_cursor(self._cursor + step)

    def action_page(self, step: int) -> None:
        self._move_cursor(self._cursor + step * max(1, self.size.height - 2))

    def action_jump(self, to_end: bool) -> None:
        self._move_cursor(len(self._rows) - 1 if to_end else 0)

    def action_choose(self) -> None:
        if self._rows:
            self._announce(self.RowChosen(self, self.cursor_uid))

    def action_sort(self, step: int) -> None:
        """Sort by the next visible column. After the last one, restore the original order."""
        choices = [None, *(placed.index for placed in self._placed_columns)]
        current = choices.index(self.sorted_by) if self.sorted_by in choices else 0
        self.sort(choices[(current + step) % len(choices)])

    def action_reverse_sort(self) -> None:
        if self.sorted_by is not None:
            self.sort(self.sorted_by, reverse=not self.reverse)

    def action_mark(self) -> None:
        uid = self.cursor_uid
        if self.markable and uid:
            self._set_marks(self._marks ^ {uid})

    def _set_marks(self, marks: frozenset[str]) -> None:
        changed = marks ^ self._marks
        if not changed:
            return
        self._marks = marks
        for uid in changed:
            self._strip_cache.pop(uid, None)
            if uid in self._line_by_uid:
                self._refresh_row(self._line_by_uid[uid])
        self._announce(self.MarksChanged(self))

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:  # noqa: ARG002  overrides
        if action == "copy_name":
            return self.name_column is not None
        return self.markable if action == "mark" else True

    def action_copy_name(self) -> None:
        if name := self.cursor_name:
            get_app(self).copy_to_clipboard(name)
            self.notify(f"Copied {name}", timeout=3, markup=False)

    def on_click(self, event: events.Click) -> None:
        if event.y == 0:
            self._sort_by_column_at(event.x)
            return
        line = self.scroll_offset.y + event.y - 1
        if line < len(self._rows):
            self._move_cursor(line)
            if event.chain > 1:
                self.action_choose()

    def _sort_by_column_at(self, x: int) -> None:
        left = self._gutter_width
        for placed in self._placed_columns:
            if left <= x < left + placed.width:
                self.sort(placed.index, reverse=self.sorted_by == placed.index and not self.reverse)
                return
            left += placed.width + self._gap
