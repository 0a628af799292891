"""The interactive log view, with a cursor, a selection, a search with highlighted matches, and line wrapping."""

import asyncio
from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Sequence
from itertools import islice
from typing import ClassVar

from rich.segment import Segment
from textual import events
from textual.binding import Binding, BindingType
from textual.strip import Strip

from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.log_quote import strip_packages
from zktui.logs.backfill import LateMerge
from zktui.logs.buffer import LogBuffer, RowChange
from zktui.logs.filter import LogFilter
from zktui.logs.query import SearchQuery
from zktui.logs.search import LogSearch
from zktui.tui.logs.base_view import BaseLogView
from zktui.tui.logs.line_renderer import LineRenderer
from zktui.tui.logs.wrapping import iter_wrapped_lines
from zktui.tui.support.theme import Tone
from zktui.util.concurrency import spawn_task
from zktui.util.structs import replace

MIN_MESSAGE_WIDTH = 20
"""The minimum width of a wrapped message in cells. With less room, continuation lines are not indented."""
MATCH_CONTEXT = 8
"""The cells that are shown on each side of a match in a shortened line."""


class LogView(BaseLogView):
    """Adds the cursor, selection, search, wrapping and key bindings to `BaseLogView`."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "move(-1)", "Up", show=False),
        Binding("down,j", "move(1)", "Down", show=False),
        Binding("shift+up", "select(-1)", "Select up", show=False),
        Binding("shift+down", "select(1)", "Select down", show=False),
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("home", "oldest", "Oldest", show=False),
        Binding("end,G", "newest", "Newest", show=False),
        Binding("left", "pan(-8)", "Left", show=False),
        Binding("right", "pan(8)", "Right", show=False),
    ]

    cursor: int | None = None
    """The number of the line under the cursor, or None if there is no cursor."""
    wrap = False
    _anchor: int | None = None
    """The number of the line at which the selection began."""
    _unfolded: int | None = None
    """The number of the folded frame that has a row, because a search has put the cursor on it."""
    _search: LogSearch | None = None
    _search_task: asyncio.Task[None] | None = None
    _jump_limit: int | None = None
    """If set, the cursor jumps to the last match up to this line number as soon as the search finds it."""
    _wrap_cache: tuple[Hashable, list[tuple[int, Strip]]] = (None, [])
    """A cache key, and the visible wrapped lines with the row of each."""

    # -- cursor and selection

    @property
    def selected_range(self) -> tuple[int, int] | None:
        """The numbers of the first and last selected lines. The cursor's line alone counts as a selection."""
        if self.cursor is None:
            return None
        anchor = self.cursor if self._anchor is None else self._anchor
        return min(anchor, self.cursor), max(anchor, self.cursor)

    def get_selected_lines(self) -> list[LogLine]:
        """Return the selected lines and folded frames. Without a cursor, first put it on the last visible line."""
        if self.cursor is None and len(self):
            self.set_cursor(self.buffer.get_line_number(self._get_last_visible_row()))
        if (bounds := self.selected_range) is None:
            return []
        first, last = bounds
        return [line for _, line in self.buffer.iter_lines(first, self._find_next_shown(last))]

    def _find_next_shown(self, number: int) -> int:
        """Return the number of the next line that has a row, or else of the next line to arrive."""
        row = self.buffer.find_row(number + 1)
        return self.buffer.get_line_number(row) if row < len(self) else self.ring.total

    def get_event_at_cursor(self) -> list[LogLine]:
        """Return the event's lines. Without a cursor, first put it on the last visible line."""
        if not len(self):
            return []
        if self.cursor is None:
            self._move_cursor(0)
        row = min(self.buffer.find_row(self.cursor or 0), len(self) - 1)
        return self.buffer.list_event(self.buffer.get_line_number(row))

    def _unfold_at_cursor(self) -> None:
        """Show the frame under the cursor if it is folded, and fold the last such frame again."""
        previous = self._unfolded
        if previous is not None:
            self.buffer.fold(previous)
        is_unfolded = self.cursor is not None and self.buffer.unfold(self.cursor)
        self._unfolded = self.cursor if is_unfolded else None
        if previous is not None or is_unfolded:
            self.repaint()
            self._update_viewport(longest=0, delta=RowChange(dropped=0, added=0))

    def set_cursor(self, number: int | None, *, extend: bool = False) -> None:
        """Move the cursor, or remove it if `number` is None. With `extend`, select the lines that it passes."""
        if not extend:
            self._anchor = None
        elif self._anchor is None:
            self._anchor = self.cursor
        self.cursor = number
        self._unfold_at_cursor()
        if number is not None:
            self.show_line(number)
        self.post_message(self.Changed())
        self.repaint()

    def is_cursor_row(self, row: int) -> bool:
        bounds = self.selected_range
        if bounds is None or row >= len(self):
            return False
        first, last = bounds
        return first <= self.buffer.get_line_number(row) <= last

    def _get_last_visible_row(self) -> int:
        height = max(1, self.scrollable_content_region.height)
        if self.wrap:
            return max((row for row, _ in self._get_wrapped_lines()), default=0)
        return min(self.scroll_offset.y + height, len(self)) - 1

    def _move_cursor(self, step: int, *, extend: bool = False) -> None:
        if not len(self):
            return
        if self.cursor is None:
            row = self._get_last_visible_row()
        else:
            row = max(0, min(self.buffer.find_row(self.cursor) + step, len(self) - 1))
        self.set_cursor(self.buffer.get_line_number(row), extend=extend)

    def on_click(self, event: events.Click) -> None:
        row = self.scroll_offset.y + event.y
        if self.wrap:
            wrapped = self._get_wrapped_lines()
            if event.y >= len(wrapped):
                return
            row, _ = wrapped[event.y]
        if row < len(self):
            self.set_cursor(self.buffer.get_line_number(row), extend=event.shift)

    def handle_scroll(self, *, at_end: bool) -> None:
        if self.cursor is None:
            super().handle_scroll(at_end=at_end)

    def set_follow(self, follow: bool) -> None:
        if follow and self.cursor is not None:
            self.cursor = None
            self._anchor = None
            self._unfold_at_cursor()
            self.repaint()
        super().set_follow(follow)

    # -- search

    @property
    def search_query(self) -> SearchQuery | None:
        """The query that is being searched for, or None if there is no search."""
        return self._search.query if self._search is not None else None

    @property
    def match_position(self) -> tuple[int, int]:
        """The 1-based index of the match under the cursor, or 0, and the number of matches among the shown lines."""
        numbers = self._search.matching_lines if self._search is not None else []
        if self.cursor is None:
            return 0, len(numbers)
        index = bisect_left(numbers, self.cursor)
        is_on_match = index < len(numbers) and numbers[index] == self.cursor
        position = index + 1 if is_on_match else 0
        return position, len(numbers)

    @property
    def is_searching(self) -> bool:
        """Whether older lines are still being searched."""
        return self._search is not None and self._search.is_scanning

    def find(self, query: SearchQuery | None) -> None:
        """Highlight every match, and go to the newest one that is not below the viewport. None ends the search."""
        self._jump_limit = None
        if len(self):
            last_visible = self.buffer.get_line_number(self._get_last_visible_row())
            self._jump_limit = self._find_next_shown(last_visible) - 1
        self._start_search(query)

    def go_to_match(self, step: int) -> None:
        """Move the cursor to the next or previous match, wrapping around at the ends."""
        numbers = self._search.matching_lines if self._search is not None else []
        if not numbers:
            return
        current = self.cursor if self.cursor is not None else self.buffer.get_line_number(self._get_last_visible_row())
        index = bisect_right(numbers, current) if step > 0 else bisect_left(numbers, current) - 1
        self.set_cursor(numbers[index % len(numbers)])

    def _start_search(self, query: SearchQuery | None) -> None:
        self._stop_search()
        if query:
            self._search = LogSearch(self.buffer, query)
            self._search_batch(self._search)
            if self._search.is_scanning:
                self._search_task = spawn_task(
                    self._search_older_lines(self._search), "log search", self._handle_search_error
                )
        self.post_message(self.Changed())
        self.repaint()

    def _search_batch(self, search: LogSearch) -> None:
        search.scan_older(self._get_batch_size(search.query))
        if self._jump_limit is None:
            return
        index = bisect_right(search.matching_lines, self._jump_limit)
        if index or not search.is_scanning:
            self._jump_limit = None
        if index:
            self.set_cursor(search.matching_lines[index - 1])

    async def _search_older_lines(self, search: LogSearch) -> None:
        while search.is_scanning:
            await asyncio.sleep(0)
            self._search_batch(search)
        self.record_success("search")
        self.post_message(self.Changed())

    def _handle_search_error(self, error: Exception) -> None:
        self._stop_search()
        self.record_failure("search", error)

    def _stop_search(self) -> None:
        if self._search_task is not None:
            self._search_task.cancel()
            self._search_task = None
        self._search = None

    def _apply_filter(self, line_filter: LogFilter) -> None:
        super()._apply_filter(line_filter)
        self._unfold_at_cursor()
        if self._search is not None:
            self._start_search(self._search.query)

    def extend(self, lines: Sequence[LogLine]) -> None:
        super().extend(lines)
        if self._search is not None:
            self._search.scan_new()

    def clear(self) -> None:
        self._stop_search()
        self.cursor = None
        self._anchor = None
        self._unfolded = None
        super().clear()

    def replace_buffer(self, buffer: LogBuffer) -> None:
        self.cursor = None
        self._anchor = None
        self._unfolded = None
        super().replace_buffer(buffer)
        self._start_search(self.search_query)

    def _adopt_merge(self, merge: LateMerge) -> None:
        def renumber(number: int | None) -> int | None:
            return None if number is None else merge.renumber(number)

        self.cursor = renumber(self.cursor)
        self._anchor = renumber(self._anchor)
        self._unfolded = renumber(self._unfolded)
        self._jump_limit = renumber(self._jump_limit)
        super()._adopt_merge(merge)
        self._unfold_at_cursor()

        if self._search is None:
            return
        changed_from = merge.positions[0]
        if self.ring.total - changed_from <= self._get_batch_size(self._search.query):
            self._search.move_to(self.buffer, changed_from)
        else:
            self._start_search(self._search.query)

    def on_mount(self) -> None:
        self.add_cleanup(self._stop_search)

    # -- painting

    @property
    def renderer(self) -> LineRenderer:
        return replace(super().renderer, search_query=self.search_query)

    def cycle_timestamp_format(self) -> None:
        self.timestamp_format = self.timestamp_format.next
        self.repaint()

    def toggle_raw(self) -> None:
        """Toggle between the lines as written and columns of level, message and source."""
        self.raw = not self.raw
        self.repaint()

    def toggle_wrap(self) -> None:
        """Toggle between wrapping long lines and scrolling them horizontally."""
        self.wrap = not self.wrap
        self.scroll_to(x=0, animate=False)
        self.set_content_size(self.virtual_size.width, self.count_scrollable_rows())
        self.set_follow(self.follow)
        self.repaint()

    def count_scrollable_rows(self) -> int:
        """Return the number of scrollable rows, with enough extra for the last wrapped lines to be fully visible."""
        rows = super().count_scrollable_rows()
        height = self.scrollable_content_region.height
        if not self.wrap or not height:
            return rows

        # Count the rows on the last screen. The last row counts even if it is taller than the screen.
        fitting_rows = 0
        used_lines = 0
        while fitting_rows < rows:
            strip = self.get_row_strip(rows - fitting_rows - 1)
            used_lines += len(self._wrap_strip(strip)) if strip is not None else 1
            if used_lines > height and fitting_rows:
                return rows - fitting_rows + height
            fitting_rows += 1
        return rows

    def on_resize(self) -> None:
        if self.wrap:
            self.set_content_size(self.virtual_size.width, self.count_scrollable_rows())

    def reveal(self, row: int) -> None:
        if not self.wrap:
            super().reveal(row)
        elif not any(row == visible_row for visible_row, _ in self._get_wrapped_lines()):
            self.jump_to_row(row - 1)

    def paint_line(self, y: int) -> Strip:
        if not self.wrap:
            row = self.scroll_offset.y + y
            return self._paint_cut_match(row) or self._paint_cut_fold(row) or super().paint_line(y)

        wrapped = self._get_wrapped_lines()
        if y < len(wrapped):
            row, strip = wrapped[y]
            is_cursor = self.is_cursor_row(row)
        else:
            strip = Strip([])
            is_cursor = False
        base = self.get_tone_styles(is_cursor)[Tone.PLAIN]
        return strip.extend_cell_length(self.scrollable_content_region.width, base)

    def _paint_cut_match(self, row: int) -> Strip | None:
        """Return the row without its middle, if its first match would be cut off at the right edge."""
        has_query = self.line_filter.query or self._search is not None
        if not has_query or self.scroll_offset.x:
            return None
        strip = self.get_row_strip(row)
        if strip is None:
            return None
        width = self.scrollable_content_region.width
        match = _find_first_match(strip)
        if match is None or match.stop <= width:
            return None

        indent = self.renderer.indent
        tail_width = max((width - indent) // 2, len(match) + 2 * MATCH_CONTEXT)
        head_end = max(indent, width - tail_width - 1)
        tail_start = min(match.start - MATCH_CONTEXT, strip.cell_length - tail_width)
        if tail_start <= head_end:
            return None

        tones = self.get_tone_styles(self.is_cursor_row(row))
        parts = [*strip.crop(0, head_end), Segment("…", tones[Tone.KEY]), *strip.crop(tail_start)]
        return Strip(parts).adjust_cell_length(width, tones[Tone.PLAIN])

    def _paint_cut_fold(self, row: int) -> Strip | None:
        """Return the row with a shortened message, if its number of frames would be cut off at the right edge."""
        width = self.scrollable_content_region.width
        strip = self.get_row_strip(row)
        if self.scroll_offset.x or row >= len(self) or strip is None or strip.cell_length <= width:
            return None
        *segments, fold = strip
        if not fold.text or any(map(_is_match, segments)):
            return None

        text = Strip([Segment(strip_packages(segment.text), segment.style) for segment in segments])
        room = width - fold.cell_length
        if text.cell_length > room:
            text = Strip([*text.crop(0, room - 1), Segment("…", fold.style)])
        return self.build_strip([*text, fold], self.is_cursor_row(row))

    def _get_wrapped_lines(self) -> list[tuple[int, Strip]]:
        """Return the visible screen lines, each with the row that it belongs to."""
        top = self.scroll_offset.y
        size = self.scrollable_content_region.size
        cache_key = (
            top,
            size,
            self.get_row_key(top),
            self.ring.total,
            len(self),
            self.renderer,
            self.selected_range,
            self.has_focus,
        )

        cached_key, cached_lines = self._wrap_cache
        if cached_key == cache_key:
            return cached_lines

        wrapped: list[tuple[int, Strip]] = []
        row = top
        while len(wrapped) < size.height and (strip := self.get_row_strip(row)) is not None:
            wrapped += [(row, line) for line in self._wrap_strip(strip)]
            row += 1
        visible = wrapped[: size.height]
        self._wrap_cache = (cache_key, visible)
        return visible

    def _wrap_strip(self, strip: Strip) -> list[Strip]:
        """Split a row into at most a screenful of lines. Continuation lines are indented to the message."""
        width, height = self.scrollable_content_region.size
        indent = self.renderer.indent
        if width - indent < MIN_MESSAGE_WIDTH:
            indent = 0
        padding = Segment(" " * indent, self.get_tone_styles()[Tone.PLAIN])
        return list(islice(iter_wrapped_lines(strip, width, padding), height))

    def repaint(self) -> None:
        self._wrap_cache = (None, [])
        super().repaint()

    def clear_style_caches(self) -> None:
        super().clear_style_caches()
        self._wrap_cache = (None, [])

    # -- keys

    def action_move(self, step: int) -> None:
        if self.cursor is not None:
            self._move_cursor(step)
        else:
            self.scroll_to(y=self.scroll_offset.y + step, animate=False)

    def action_select(self, step: int) -> None:
        self._move_cursor(step, extend=True)

    def action_page(self, step: int) -> None:
        rows = step * max(1, self.scrollable_content_region.height - 1)
        if self.cursor is not None:
            self._move_cursor(rows)
        else:
            self.scroll_to(y=self.scroll_offset.y + rows, animate=False)

    def action_oldest(self) -> None:
        if self.cursor is not None and len(self):
            self.set_cursor(self.buffer.get_line_number(0))
        else:
            self.scroll_to(y=0, animate=False)

    def action_newest(self) -> None:
        self.set_follow(True)

    def action_pan(self, step: int) -> None:
        if not self.wrap:
            self.scroll_to(x=self.scroll_offset.x + step, animate=False)


def _find_first_match(strip: Strip) -> range | None:
    """Return the cells of a row's first highlighted match."""
    start = 0
    for segment in strip:
        if _is_match(segment):
            return range(start, start + segment.cell_length)
        start += segment.cell_length
    return None


def _is_match(segment: Segment) -> bool:
    return segment.style is not None and bool(segment.style.reverse)
