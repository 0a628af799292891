"""A log that is read by keys: a cursor, a selection, a search with its matches lit, and long lines wrapped."""

from __future__ import annotations

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Sequence
from typing import ClassVar

from msgspec.structs import replace
from textual import events
from textual.binding import Binding, BindingType
from textual.strip import Strip

from zktui.core.log_buffer import LogLine
from zktui.logs.buffer import LogBuffer
from zktui.logs.filter import LogFilter
from zktui.logs.pattern import SearchQuery
from zktui.logs.search import LogSearch
from zktui.tui.logs.line_renderer import Look
from zktui.tui.logs.lines import LogLines
from zktui.tui.support.theme import Tone
from zktui.util.concurrency import spawn_task

NARROWEST = 20
"""Cells for the message of a wrapped line; with fewer its next lines begin at the left."""


class LogView(LogLines):
    """What the keys of a log do to its lines."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "rows(-1)", "Up", show=False),
        Binding("down,j", "rows(1)", "Down", show=False),
        Binding("shift+up", "select(-1)", "Select up", show=False),
        Binding("shift+down", "select(1)", "Select down", show=False),
        Binding("pageup", "pages(-1)", "Page up", show=False),
        Binding("pagedown", "pages(1)", "Page down", show=False),
        Binding("home", "oldest", "Oldest", show=False),
        Binding("end,G", "newest", "Newest", show=False),
        Binding("left", "sideways(-8)", "Left", show=False),
        Binding("right", "sideways(8)", "Right", show=False),
    ]

    cursor: int | None = None
    """Number of the line that keys are about; None while there is none."""
    wrap = False
    _anchor: int | None = None
    """Where the selection began."""
    _search: LogSearch | None = None
    _searching: asyncio.Task[None] | None = None
    _wanted: int | None = None
    """The search is to go to the last match up to this line, as soon as it is found."""
    _folds: tuple[Hashable, list[tuple[int, Strip]]] = (None, [])
    """The wrapped lines in view, each with its row, and what they were made for."""

    # -- cursor and selection

    @property
    def selected(self) -> tuple[int, int] | None:
        """Numbers of the first and the last line selected; the cursor's line alone is a selection too."""
        if self.cursor is None:
            return None
        anchor = self.cursor if self._anchor is None else self._anchor
        return min(anchor, self.cursor), max(anchor, self.cursor)

    def selected_lines(self) -> list[LogLine]:
        """Those of them that are shown. Without a cursor the last line in view, which has it from now on."""
        if self.cursor is None and len(self):
            self.put_cursor(self.shown.get_line_number(self._last_in_view()))
        if (span := self.selected) is None:
            return []
        rows = range(self.shown.find_row(span[0]), self.shown.find_row(span[1] + 1))
        return [self.line_at(row) for row in rows]

    def put_cursor(self, number: int | None, *, extend: bool = False) -> None:
        """None takes it away. With `extend` all lines from where it was are selected."""
        if not extend:
            self._anchor = None
        elif self._anchor is None:
            self._anchor = self.cursor
        self.cursor = number
        if number is not None:
            self.show_number(number)
        self.post_message(self.Changed())
        self.repaint()

    def is_cursor(self, row: int) -> bool:
        span = self.selected
        return span is not None and row < len(self) and span[0] <= self.shown.get_line_number(row) <= span[1]

    def _last_in_view(self) -> int:
        height = max(1, self.scrollable_content_region.height)
        if self.wrap:
            return max((row for row, _ in self._folded()), default=0)
        return min(self.scroll_offset.y + height, len(self)) - 1

    def _move(self, by: int, *, extend: bool = False) -> None:
        if not len(self):
            return
        if self.cursor is None:
            row = self._last_in_view()
        else:
            row = max(0, min(self.shown.find_row(self.cursor) + by, len(self) - 1))
        self.put_cursor(self.shown.get_line_number(row), extend=extend)

    def on_click(self, event: events.Click) -> None:
        row = self.scroll_offset.y + event.y
        if self.wrap:
            folds = self._folded()
            row = folds[event.y][0] if event.y < len(folds) else len(self)
        if row < len(self):
            self.put_cursor(self.shown.get_line_number(row), extend=event.shift)

    def scrolled(self, *, at_end: bool) -> None:
        if self.cursor is None:
            super().scrolled(at_end=at_end)

    def set_follow(self, follow: bool) -> None:
        if follow and self.cursor is not None:
            self.cursor = self._anchor = None
            self.repaint()
        super().set_follow(follow)

    # -- search

    @property
    def search(self) -> SearchQuery | None:
        """What is looked for; None while no search is on."""
        return self._search.query if self._search is not None else None

    @property
    def matches(self) -> tuple[int, int]:
        """Which match the cursor is on, counting from 1 (0: on none), and how many there are among the lines shown."""
        numbers = self._search.matching_lines if self._search is not None else []
        if self.cursor is None:
            return 0, len(numbers)
        at = bisect_left(numbers, self.cursor)
        return at + 1 if numbers[at : at + 1] == [self.cursor] else 0, len(numbers)

    @property
    def counting(self) -> bool:
        """Older lines are still being searched."""
        return self._search is not None and self._search.is_scanning

    def find(self, needle: SearchQuery | None) -> None:
        """Light every match, and go to the newest one that is not below the view. None ends the search."""
        self._wanted = self.shown.get_line_number(self._last_in_view()) if len(self) else None
        self._begin_search(needle)

    def to_match(self, by: int) -> None:
        """The next match, or the one before; behind the last comes the first."""
        numbers = self._search.matching_lines if self._search is not None else []
        if not numbers:
            return
        here = self.cursor if self.cursor is not None else self.shown.get_line_number(self._last_in_view())
        at = bisect_right(numbers, here) if by > 0 else bisect_left(numbers, here) - 1
        self.put_cursor(numbers[at % len(numbers)])

    def _begin_search(self, needle: SearchQuery | None) -> None:
        self._stop_search()
        if needle:
            self._search = LogSearch(self.shown, needle)
            self._look(self._search)
            if self._search.is_scanning:
                self._searching = spawn_task(self._search_on(self._search), "log search", self._unsearched)
        self.post_message(self.Changed())
        self.repaint()

    def _look(self, search: LogSearch) -> None:
        search.scan_older(self._slice(search.query))
        if self._wanted is None:
            return
        at = bisect_right(search.matching_lines, self._wanted)
        if at or not search.is_scanning:
            self._wanted = None
        if at:
            self.put_cursor(search.matching_lines[at - 1])

    async def _search_on(self, search: LogSearch) -> None:
        while search.is_scanning:
            await asyncio.sleep(0)
            self._look(search)
        self.succeeded("search")
        self.post_message(self.Changed())

    def _unsearched(self, error: Exception) -> None:
        self._stop_search()
        self.failed("search", error)

    def _stop_search(self) -> None:
        if self._searching is not None:
            self._searching.cancel()
            self._searching = None
        self._search = None

    def _select(self, choice: LogFilter) -> None:
        super()._select(choice)
        if self._search is not None:
            self._begin_search(self._search.query)

    def extend(self, lines: Sequence[LogLine]) -> None:
        super().extend(lines)
        if self._search is not None:
            self._search.scan_new()

    def clear(self) -> None:
        self._stop_search()
        self.cursor = self._anchor = None
        super().clear()

    def restart(self, shown: LogBuffer, place: tuple[int, int] | None = None) -> None:
        self.cursor = self._anchor = None
        super().restart(shown, place)

    def on_mount(self) -> None:
        self.until_removed(self._stop_search)

    # -- painting

    @property
    def look(self) -> Look:
        return replace(super().look, searched=self.search)

    def toggle_stamps(self) -> None:
        self.stamps = self.stamps.next
        self.repaint()

    def toggle_raw(self) -> None:
        """Lines as they were written, or in columns of level, message and source."""
        self.raw = not self.raw
        self.repaint()

    def toggle_wrap(self) -> None:
        """Long lines over several rows, or to be scrolled sideways."""
        self.wrap = not self.wrap
        self.scroll_to(x=0, animate=False)
        self.set_extent(self.virtual_size.width, self.extent())
        self.set_follow(self.follow)
        self.repaint()

    def extent(self) -> int:
        """With wrapped lines so many rows that the last ones can be scrolled into view whole."""
        rows = super().extent()
        height = self.scrollable_content_region.height
        if not self.wrap or not height:
            return rows
        fitting, used = 0, 0
        while fitting < rows:
            strip = self.strip_of(rows - fitting - 1)
            used += len(self._fold(strip)) if strip is not None else 1
            if used > height and fitting:
                break
            fitting += 1
        return rows - fitting + height if rows > fitting else rows

    def on_resize(self) -> None:
        if self.wrap:
            self.set_extent(self.virtual_size.width, self.extent())

    def reveal(self, row: int) -> None:
        if not self.wrap:
            super().reveal(row)
        elif not any(row == each for each, _ in self._folded()):
            self.jump(row - 1)

    def paint_line(self, y: int) -> Strip:
        if not self.wrap:
            return super().paint_line(y)
        folds = self._folded()
        row, strip = folds[y] if y < len(folds) else (-1, Strip([]))
        base = self.tones(row >= 0 and self.is_cursor(row))[Tone.PLAIN]
        return strip.extend_cell_length(self.scrollable_content_region.width, base)

    def _folded(self) -> list[tuple[int, Strip]]:
        """The lines in view."""
        top, size = self.scroll_offset.y, self.scrollable_content_region.size
        made_for = (top, size, self.row_key(top), self.ring.total, len(self), self.look, self.selected, self.has_focus)
        if self._folds[0] != made_for:
            folds: list[tuple[int, Strip]] = []
            row = top
            while len(folds) < size.height and (strip := self.strip_of(row)) is not None:
                folds += [(row, each) for each in self._fold(strip)]
                row += 1
            self._folds = (made_for, folds[: size.height])
        return self._folds[1]

    def _fold(self, strip: Strip) -> list[Strip]:
        """One row of any length as lines of the view's width; all but the first are indented to the message."""
        room = self.scrollable_content_region.width
        if strip.cell_length <= room or room <= 0:
            return [strip]
        indent = self.look.indent
        if room - indent < NARROWEST:
            indent = 0
        lines, at = [strip.crop(0, room)], room
        while at < strip.cell_length:
            rest = strip.crop(at, at + room - indent)
            lines.append(Strip([*Strip.blank(indent, self.tones()[Tone.PLAIN]), *rest]) if indent else rest)
            at += room - indent
        return lines

    def styles_changed(self) -> None:
        super().styles_changed()
        self._folds = (None, [])

    # -- keys

    def action_rows(self, by: int) -> None:
        if self.cursor is not None:
            self._move(by)
        else:
            self.scroll_to(y=self.scroll_offset.y + by, animate=False)

    def action_select(self, by: int) -> None:
        self._move(by, extend=True)

    def action_pages(self, by: int) -> None:
        rows = by * max(1, self.scrollable_content_region.height - 1)
        if self.cursor is not None:
            self._move(rows)
        else:
            self.scroll_to(y=self.scroll_offset.y + rows, animate=False)

    def action_oldest(self) -> None:
        if self.cursor is not None and len(self):
            self.put_cursor(self.shown.get_line_number(0))
        else:
            self.scroll_to(y=0, animate=False)

    def action_newest(self) -> None:
        self.set_follow(True)

    def action_sideways(self, by: int) -> None:
        if not self.wrap:
            self.scroll_to(x=self.scroll_offset.x + by, animate=False)
