"""The view of the merged log, which uses Textual's line API to render only the visible lines."""

import asyncio
import time
from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from typing import Any, ClassVar, NamedTuple

from rich.segment import Segment
from textual.message import Message
from textual.style import Style

from zktui.core.logs.log_buffer import LogLine, LogRing
from zktui.logs.backfill import LateMerge, merge_late_lines
from zktui.logs.buffer import LogBuffer, RowChange
from zktui.logs.filter import LogFilter
from zktui.logs.query import SearchQuery
from zktui.logs.sort_keys import KeyedLine, stamp_sort_key
from zktui.tui.logs.line_renderer import LineRenderer, TimestampFormat
from zktui.tui.support.app_access import get_short_names
from zktui.tui.support.text import sanitize
from zktui.tui.support.theme import DARK_MEMBER_COLORS, LIGHT_MEMBER_COLORS, Tone
from zktui.tui.widgets.cancel_on_remove import CancelOnRemoveMixin
from zktui.tui.widgets.line_view import VirtualLineView
from zktui.util.cells import measure_width
from zktui.util.concurrency import spawn_task
from zktui.util.structs import replace, takes_fields_of
from zktui.util.text import format_count

MAX_LINES = 200_000
"""The number of lines that are buffered for all members together."""
SCAN_BATCH_SIZE = 10_000
"""The number of lines that a filter scans before it yields to the event loop. A batch takes about 10 ms."""
REGEX_COST_FACTOR = 5
"""How many times slower a regular expression is than a search for words."""
MERGE_PAUSE_FACTOR = 5
"""A merge is followed by a pause this many times as long, so that a lagging stream cannot keep the event loop busy."""
MAX_MERGE_PAUSE = 10.0
HUE_COUNT = len(DARK_MEMBER_COLORS)
MIN_NAME_LIMIT = 12
"""Member names are shortened to a sixth of the view's width, but not below this many cells."""


def _build_hue_rules(mode: str, colors: Sequence[str]) -> str:
    return "".join(f"BaseLogView:{mode} > .log--hue-{i} {{ color: {color}; }}\n" for i, color in enumerate(colors))


class _ReadingPosition(NamedTuple):
    line_number: int
    offset: int
    """The number of rows between the top of the viewport and the line."""


class BaseLogView(CancelOnRemoveMixin, VirtualLineView):
    """Shows the newest `capacity` lines, and follows the end until the user scrolls up.

    The reading position stays in view when the filter changes, and when lines arrive or are dropped.
    """

    COMPONENT_CLASSES: ClassVar[set[str]] = {f"log--hue-{i}" for i in range(HUE_COUNT)}
    DEFAULT_CSS = _build_hue_rules("dark", DARK_MEMBER_COLORS) + _build_hue_rules("light", LIGHT_MEMBER_COLORS)

    class Changed(Message, namespace="log_view"):
        """Posted when the follow mode, the filter, the members or the line counts change."""

    def __init__(self, capacity: int = MAX_LINES, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.buffer = LogBuffer(capacity)
        self.buffer.set_filter(LogFilter(fold_frames=True))
        self.merge_lock = asyncio.Lock()
        """Held while a replacement for the buffer is built, because two at once would lose each other's lines."""
        self._late_lines: list[KeyedLine] = []
        self._merge_task: asyncio.Task[None] | None = None
        self.follow = True
        self.timestamp_format = TimestampFormat.TIME
        self.raw = False
        self.empty_message = ""
        self.unseen_count = 0
        """The number of lines that have arrived below the viewport since the user left the end."""
        self._position: _ReadingPosition | None = None
        """The line that the user is reading, or None at the end."""
        self._seeking = False
        """Whether the reading position has yet to be found among the lines that pass a new filter."""
        self._filter_task: asyncio.Task[None] | None = None
        self._hues: dict[str, int] = {}
        self._labels: dict[str, str] = {}
        self._name_width = 4

    # -- content

    def __len__(self) -> int:
        """Return the number of rows, which is the number of lines that pass the filter and are not folded."""
        return len(self.buffer)

    @property
    def ring(self) -> LogRing:
        return self.buffer.ring

    @property
    def line_filter(self) -> LogFilter:
        """The filter that selects which buffered lines are shown."""
        return self.buffer.filter

    def get_line(self, row: int) -> LogLine:
        """Return the line in this row. Raise IndexError past the last row."""
        return self.buffer.get_line(row)

    @property
    def is_filtering(self) -> bool:
        """Whether the filter is still being applied to older lines."""
        return self._filter_task is not None

    def set_members(self, pods: Sequence[str]) -> None:
        """Assign colors to these pod names in order. Names that were seen before keep their color."""
        for pod in pods:
            self._hues.setdefault(pod, len(self._hues) % HUE_COUNT)
        self._update_labels()

    def _update_labels(self) -> None:
        """Shorten the names of the current members, and of former ones whose lines may still be buffered."""
        names = get_short_names(self).extend((), self._hues)
        limit = max(MIN_NAME_LIMIT, self.size.width // 6)
        labels = {pod: names.shorten(pod, limit) for pod in self._hues}
        width = max((measure_width(sanitize(label)) for label in labels.values()), default=4)
        if (labels, width) != (self._labels, self._name_width):
            self._labels = labels
            self._name_width = width
            self.repaint()

    def get_pod_style(self, pod: str) -> Style:
        """Return the color of a pod's name, without a background."""
        if not pod:
            return Style()
        hue = self._hues.setdefault(pod, len(self._hues) % HUE_COUNT)
        return self.get_visual_style(f"log--hue-{hue}", partial=True)

    def clear(self) -> None:
        self._cancel_merge_task()
        self.buffer.clear()
        self._hues.clear()
        self.unseen_count = 0
        self._position = None
        self._apply_filter(self.line_filter)

    def extend(self, lines: Sequence[LogLine]) -> None:
        """Append lines, oldest first. They cause one repaint, or none if they are all hidden health checks."""
        old_count = self.buffer.unfiltered_count
        old_folded_count = self.buffer.filtered_count - len(self)
        old_last_number = self._get_last_line_number()
        delta = self.buffer.extend(lines)

        if self.buffer.filtered_count - len(self) != old_folded_count:
            self.repaint()  # a row shows the number of its folded frames
        # As many new rows may have come as older ones have turned out to be health checks.
        if delta.added or delta.dropped or self._get_last_line_number() != old_last_number:
            self._update_viewport(max((len(line.text) for line in lines), default=0), delta)
        elif self.buffer.unfiltered_count != old_count:
            self.post_message(self.Changed())

    def _get_last_line_number(self) -> int | None:
        return self.buffer.get_line_number(len(self) - 1) if len(self) else None

    def insert(self, lines: Sequence[KeyedLine]) -> None:
        """Insert lines in time order, in the background."""
        self._late_lines += lines
        if self._merge_task is None:
            self._merge_task = spawn_task(self._merge_late_lines(), "log merge", self._handle_merge_error)

    async def _merge_late_lines(self) -> None:
        while self._late_lines:
            async with self.merge_lock:
                late = self._late_lines
                self._late_lines = []
                started_at = time.monotonic()
                self._adopt_merge(await merge_late_lines(self.buffer, late))
            await asyncio.sleep(min(MAX_MERGE_PAUSE, MERGE_PAUSE_FACTOR * (time.monotonic() - started_at)))
        self._merge_task = None
        self.record_success("merge")

    def _adopt_merge(self, merge: LateMerge) -> None:
        """Switch to the merged buffer, and keep the reading position."""
        if self._position is not None:
            number, offset = self._position
            self._position = _ReadingPosition(merge.renumber(number), offset)
        first_unseen = self.buffer.ring.total
        if 0 < self.unseen_count <= len(self):
            first_unseen = self.buffer.get_line_number(len(self) - self.unseen_count)

        self.buffer = merge.buffer
        self._seeking = self._position is not None
        self.unseen_count = len(self) - self.buffer.find_row(merge.renumber(first_unseen))
        self.repaint()
        self._update_viewport(longest=0, delta=RowChange(dropped=0, added=0))

    def _cancel_merge_task(self) -> None:
        self._late_lines = []
        if self._merge_task is not None:
            self._merge_task.cancel()
            self._merge_task = None

    def _handle_merge_error(self, error: Exception) -> None:
        self._merge_task = None
        self.record_failure("merge", error)

    def replace_buffer(self, buffer: LogBuffer) -> None:
        """Replace the buffer after a backfill, and scroll to the end."""
        self.buffer = buffer
        self._position = None
        self._refilter()

    @takes_fields_of(LogFilter)
    def update_filter(self, **changes: Any) -> None:
        line_filter = replace(self.line_filter, **changes)
        if line_filter.query.text == self.line_filter.query.text:  # queries compare by identity
            line_filter = replace(line_filter, query=self.line_filter.query)
        if line_filter != self.line_filter:
            self._apply_filter(line_filter)

    def set_follow(self, follow: bool) -> None:
        """Follow the newest line, or stay at the current position."""
        if follow:
            self.unseen_count = 0
            self._position = None
            self._seeking = False
        elif self._position is None:
            self._save_position()

        if follow != self.follow:
            self.follow = follow
            self.post_message(self.Changed())
        if follow:
            self.jump_to_row(self.max_scroll_y)
            self.refresh()

    def show_line(self, number: int, offset: int | None = None) -> None:
        """Scroll to the line with this number, or to the next one that passes the filter.

        Place it `offset` rows below the top, or anywhere in view if `offset` is None.
        """
        self.set_follow(False)
        row = min(self.buffer.find_row(number), len(self) - 1)
        if offset is None:
            self.reveal(row)
        else:
            self.jump_to_row(row - offset)
        self._save_position(number)

    def show_time(self, stamp: str) -> None:
        """Scroll the first line at or after that time to the top."""
        target = stamp_sort_key(stamp)
        row = bisect_left(range(len(self)), target, key=lambda row: stamp_sort_key(self.get_line(row).stamp))
        if row < len(self):
            self.show_line(self.buffer.get_line_number(row), offset=0)
        else:
            self.set_follow(True)

    def _save_position(self, number: int | None = None) -> None:
        top = self.scroll_offset.y
        if number is None and len(self):
            number = self.buffer.get_line_number(min(top, len(self) - 1))
        if number is None:
            self._position = None
        else:
            self._position = _ReadingPosition(number, offset=max(0, self.buffer.find_row(number) - top))

    def _get_batch_size(self, query: SearchQuery) -> int:
        cost = REGEX_COST_FACTOR if query.is_regex else 1
        return max(1, SCAN_BATCH_SIZE // cost)

    def _apply_filter(self, line_filter: LogFilter) -> None:
        """Apply a filter to the newest lines at once, and to older lines in the background."""
        self.buffer.set_filter(line_filter)
        self._refilter()

    def _refilter(self) -> None:
        self._cancel_filter_task()
        self._strips.clear()
        self._seeking = self._position is not None
        self.unseen_count = 0
        if not self._seeking:
            self.set_follow(True)

        self.buffer.scan_older(self._get_batch_size(self.line_filter.query))
        if self.buffer.is_scanning:
            self._filter_task = spawn_task(self._filter_older_lines(), "log filter", self._handle_filter_error)
        self._update_viewport(longest=0, delta=RowChange(dropped=0, added=0))

    def _cancel_filter_task(self) -> None:
        if self._filter_task is not None:
            self._filter_task.cancel()
            self._filter_task = None

    def _handle_filter_error(self, error: Exception) -> None:
        self._filter_task = None
        self.record_failure("filter", error)

    async def _filter_older_lines(self) -> None:
        while self.buffer.is_scanning:
            await asyncio.sleep(0)
            prepended = self.buffer.scan_older(self._get_batch_size(self.line_filter.query))
            self._update_viewport(longest=0, delta=RowChange(dropped=-prepended, added=0))
        self._filter_task = None
        self.record_success("filter")
        self.post_message(self.Changed())

    def _update_viewport(self, longest: int, delta: RowChange) -> None:
        """Keep the reading position after rows were dropped from the top and added at the bottom.

        A negative number of dropped rows means that rows were added at the top.
        """
        self.post_message(self.Changed())
        sought = self._position if self._seeking else None
        if sought is not None and self.buffer.is_scanning and self.buffer.scanned_from > sought.line_number:
            return  # the old content stays painted for these few milliseconds

        width = self.virtual_size.width
        if longest:
            width = max(width, longest + 20 + self._name_width)
        self.set_content_size(width, self.count_scrollable_rows())

        if self.follow:
            self.jump_to_row(self.max_scroll_y)
        else:
            self.unseen_count = max(0, self.unseen_count + delta.added)
            if sought is not None:
                self._seeking = False
                self.jump_to_row(self.buffer.find_row(sought.line_number) - sought.offset)
            elif delta.dropped:
                self.jump_to_row(self.scroll_offset.y - delta.dropped)
        self.refresh()

    def count_scrollable_rows(self) -> int:
        """Return the number of scrollable rows."""
        return len(self)

    def on_mount(self) -> None:
        self.add_cleanup(self._cancel_filter_task)
        self.add_cleanup(self._cancel_merge_task)

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        if not self.jumping and not self._seeking:
            self.handle_scroll(at_end=new_value >= self.max_scroll_y)

    def handle_scroll(self, *, at_end: bool) -> None:
        """Update the follow mode after the user has scrolled or the viewport was resized."""
        self._position = None
        self.set_follow(at_end)

    def on_resize(self) -> None:
        self._update_labels()
        if self.follow:
            self.jump_to_row(self.max_scroll_y)

    # -- painting

    @property
    def renderer(self) -> LineRenderer:
        return LineRenderer(
            timestamp_format=self.timestamp_format,
            raw=self.raw,
            shows_source=not self.line_filter.fold_frames,
            name_width=self._name_width,
            labels=self._labels,
            filter_query=self.line_filter.query,
            search_query=None,
        )

    def get_row_key(self, row: int) -> Hashable | None:
        if row < len(self):
            return self.buffer.get_line_number(row)
        return "empty" if row == 0 else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        tones = self.get_tone_styles(self.is_cursor_row(row))
        if row >= len(self):
            return [Segment("  " + self._describe_empty_view(), tones[Tone.DIM])]

        line = self.get_line(row)
        pod_style = self.get_pod_style(line.pod)
        if self.is_cursor_row(row):
            name_style = tones[Tone.PLAIN] + pod_style.rich_style
        else:
            name_style = (self.visual_style + pod_style).rich_style
        return [*self.renderer.render(line, name_style, tones), Segment(self._format_fold(row), tones[Tone.DIM])]

    def _format_fold(self, row: int) -> str:
        """Return the text that ends a row whose stack frames are folded, or ""."""
        count = self.buffer.count_folded_frames(self.buffer.get_line_number(row))
        return f" [{format_count(count, 'frame')}]" if count else ""

    def _describe_empty_view(self) -> str:
        if not self.ring.total:
            return self.empty_message
        if not self.line_filter.is_restrictive:
            return "Only health checks so far. Press h to show them."
        if self.is_filtering:
            return "Filtering…"
        return "No matching lines. Press / to change the filter, or esc to clear it."
