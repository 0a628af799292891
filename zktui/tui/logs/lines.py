"""A merged log on the line API: only the lines in view are ever looked at."""

from __future__ import annotations

import asyncio
from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from typing import ClassVar

from msgspec.structs import replace
from rich.segment import Segment
from textual.message import Message
from textual.style import Style

from zktui.core.log_buffer import LogLine, LogRing
from zktui.logs.backfill import merge_late_lines
from zktui.logs.buffer import LogBuffer, RowChange
from zktui.logs.filter import LogFilter
from zktui.logs.merge import stamp_sort_key
from zktui.logs.pattern import SearchQuery
from zktui.tui.logs.line_renderer import Look, Stamps
from zktui.tui.support.text import sanitize, width
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.line_view import LongLines
from zktui.tui.widgets.subscriptions import Fed
from zktui.util.concurrency import spawn_task

CAPACITY = 200_000
"""Lines kept over all members."""
SLICE = 10_000
"""Lines looked at between two turns of the event loop while a filter is applied: some 10 ms."""
SLOWER = 5
"""Times that a regular expression takes as long as words do."""
HUES = 8


class LogLines(Fed, LongLines):
    """The newest `capacity` lines; follows the end until the reader scrolls up.

    Where the reader is stays in view whatever else is shown: another filter, lines that come, lines that are dropped.
    """

    COMPONENT_CLASSES: ClassVar[set[str]] = {f"log--hue-{n}" for n in range(HUES)}
    # Eight hues apart from green, yellow and red, which mean something here.
    DEFAULT_CSS = """
    LogLines {
        &:dark {
            & > .log--hue-0 { color: #56C7E8; } & > .log--hue-1 { color: #C79BFF; }
            & > .log--hue-2 { color: #FF9BC8; } & > .log--hue-3 { color: #7FA8FF; }
            & > .log--hue-4 { color: #4FD8C4; } & > .log--hue-5 { color: #D8B48A; }
            & > .log--hue-6 { color: #E58BE0; } & > .log--hue-7 { color: #A9BACB; }
        }
        &:light {
            & > .log--hue-0 { color: #00708F; } & > .log--hue-1 { color: #6B2FB3; }
            & > .log--hue-2 { color: #B0306F; } & > .log--hue-3 { color: #1F4FBF; }
            & > .log--hue-4 { color: #00756A; } & > .log--hue-5 { color: #7A5520; }
            & > .log--hue-6 { color: #952B90; } & > .log--hue-7 { color: #4A5A6B; }
        }
    }
    """

    class Changed(Message, namespace="log_view"):
        """Follow, filter, members or counts are not what they were."""

    def __init__(self, capacity: int = CAPACITY, *, id: str | None = None) -> None:  # noqa: A002  # Textual's own name
        super().__init__(id=id)
        self.shown = LogBuffer(capacity)
        self.follow = True
        self.stamps = Stamps.TIME
        self.raw = False
        self.empty = ""
        self.unseen = 0
        """Lines that came in below the view since the reader left the end."""
        self._place: tuple[int, int] | None = None
        """Where the reader is: a line's number, and how far below the top of the view it is. None at the end."""
        self._seeking = False
        """That place is still to be found among the lines that another choice shows."""
        self._scan: asyncio.Task[None] | None = None
        self._hues: dict[str, int] = {}
        self._names = 4

    # -- what is shown

    def __len__(self) -> int:
        """Rows shown: the lines kept that pass the filter."""
        return len(self.shown)

    @property
    def ring(self) -> LogRing:
        return self.shown.ring

    @property
    def choice(self) -> LogFilter:
        """What is shown of the lines kept."""
        return self.shown.filter

    def line_at(self, row: int) -> LogLine:
        """Raises IndexError below the last row."""
        return self.shown.get_line(row)

    @property
    def searching(self) -> bool:
        """A filter is still being applied to older lines."""
        return self._scan is not None

    def set_members(self, pods: Sequence[str]) -> None:
        """Names of the pods whose colours are given out in this order; names seen before keep theirs."""
        for pod in pods:
            self._hues.setdefault(pod, len(self._hues) % HUES)
        longest = max((width(sanitize(pod)) for pod in pods), default=4)
        if longest != self._names:
            self._names = longest
            self.repaint()

    def hue(self, pod: str) -> Style:
        """The colour of a pod's name, without a background."""
        if not pod:
            return Style()
        name = f"log--hue-{self._hues.setdefault(pod, len(self._hues) % HUES)}"
        return self.get_visual_style(name, partial=True)

    def clear(self) -> None:
        self.shown.clear()
        self._hues.clear()
        self.unseen = 0
        self._place = None
        self._select(self.choice)

    def extend(self, lines: Sequence[LogLine]) -> None:
        """Append lines, oldest first; one repaint for all of them, and none for polls that are not shown."""
        kept = self.shown.unfiltered_count
        moved = self.shown.extend(lines)
        if moved.added or moved.dropped:
            self._arrange(max((len(line.text) for line in lines), default=0), moved)
        elif self.shown.unfiltered_count != kept:
            self.post_message(self.Changed())

    def insert(self, lines: Sequence[LogLine]) -> None:
        """Put lines in where their time puts them, as long as that takes no longer than a look at a slice."""
        last = self.ring[self.ring.total - 1].stamp if len(self.ring) else ""
        if len(self.ring) > SLICE or not any(stamp_sort_key(line.stamp) < stamp_sort_key(last) for line in lines):
            self.extend(lines)
            return
        place = self._place
        read = self.ring[place[0]] if place is not None and place[0] >= self.ring.first else None
        shown = merge_late_lines(self.shown, lines)
        now = next((number for number, line in shown.ring.iter_from(0) if line == read), None)
        self.restart(shown, (now, place[1]) if now is not None and place is not None else None)

    def restart(self, shown: LogBuffer, place: tuple[int, int] | None = None) -> None:
        """Show other lines, such as these with older ones before them, with the reader at this place or at the end."""
        self.shown = shown
        self._place = place
        self._show_anew()

    def choose(self, needle: SearchQuery | None = None, **changes: object) -> None:
        """Show other lines: any of a Choice's fields by name."""
        choice = replace(self.choice, **changes)  # pyright: ignore[reportArgumentType]  # fields by name
        if needle is not None and needle.text != choice.query.text:
            choice = replace(choice, query=needle)
        if choice != self.choice:
            self._select(choice)

    def set_follow(self, follow: bool) -> None:
        """Stay at the newest line, or where the reader is."""
        if follow:
            self.unseen = 0
            self._place = None
            self._seeking = False
        elif self._place is None:
            self._note_place()
        if follow != self.follow:
            self.follow = follow
            self.post_message(self.Changed())
        if follow:
            self.jump(self.max_scroll_y)
            self.refresh()

    def show_number(self, number: int, below: int | None = None) -> None:
        """Have this line, or the next one that is shown, in view: as many rows `below` the top, or somewhere."""
        self.set_follow(False)
        row = min(self.shown.find_row(number), len(self) - 1)
        if below is None:
            self.reveal(row)
        else:
            self.jump(row - below)
        self._note_place(number)

    def show_time(self, stamp: str) -> None:
        """Have the first line of that time or later at the top."""
        wanted = stamp_sort_key(stamp)
        row = bisect_left(range(len(self)), wanted, key=lambda row: stamp_sort_key(self.line_at(row).stamp))
        if row < len(self):
            self.show_number(self.shown.get_line_number(row), 0)
        else:
            self.set_follow(True)

    def _note_place(self, number: int | None = None) -> None:
        top = self.scroll_offset.y
        if number is None and len(self):
            number = self.shown.get_line_number(min(top, len(self) - 1))
        self._place = None if number is None else (number, max(0, self.shown.find_row(number) - top))

    def _slice(self, needle: SearchQuery) -> int:
        return max(1, SLICE // (SLOWER if needle.is_regex else 1))

    def _select(self, choice: LogFilter) -> None:
        """Another choice: the newest lines are looked at at once, older ones as the event loop has time."""
        self.shown.set_filter(choice)
        self._show_anew()

    def _show_anew(self) -> None:
        self._stop_scan()
        self._strips.clear()
        self._seeking = self._place is not None
        self.unseen = 0
        if not self._seeking:
            self.set_follow(True)
        self.shown.scan_older(self._slice(self.choice.query))
        if self.shown.is_scanning:
            self._scan = spawn_task(self._look_back(), "log filter", self._unfiltered)
        self._arrange(0, RowChange(0, 0))

    def _stop_scan(self) -> None:
        if self._scan is not None:
            self._scan.cancel()
            self._scan = None

    def _unfiltered(self, error: Exception) -> None:
        self._scan = None
        self.failed("filter", error)

    async def _look_back(self) -> None:
        while self.shown.is_scanning:
            await asyncio.sleep(0)
            self._arrange(0, RowChange(-self.shown.scan_older(self._slice(self.choice.query)), 0))
        self._scan = None
        self.succeeded("filter")
        self.post_message(self.Changed())

    def _arrange(self, longest: int, moved: RowChange) -> None:
        """Rows went at the top (or, below 0, came there) and came at the bottom: what is read stays where it is."""
        self.post_message(self.Changed())
        longest = max(self.virtual_size.width, longest + 20 + self._names if longest else 0)
        place = self._place
        if self._seeking and place is not None and self.shown.is_scanning and self.shown.scanned_from > place[0]:
            return  # what was in view stays painted for these few milliseconds
        self.set_extent(longest, self.extent())
        if self.follow:
            self.jump(self.max_scroll_y)
        else:
            self.unseen += moved.added
            if self._seeking and place is not None:
                self._seeking = False
                self.jump(self.shown.find_row(place[0]) - place[1])
            elif moved.dropped:
                self.jump(self.scroll_offset.y - moved.dropped)
        self.refresh()

    def extent(self) -> int:
        """Rows that can be scrolled over."""
        return len(self)

    def on_mount(self) -> None:
        self.until_removed(self._stop_scan)

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        if not self.jumping and not self._seeking:
            self.scrolled(at_end=new_value >= self.max_scroll_y)

    def scrolled(self, *, at_end: bool) -> None:
        """The reader did, or the view has another size."""
        self._place = None
        self.set_follow(at_end)

    def on_resize(self) -> None:
        if self.follow:
            self.jump(self.max_scroll_y)

    # -- painting

    @property
    def look(self) -> Look:
        return Look(self.stamps, self.raw, self._names, self.choice.query, None)

    def row_key(self, row: int) -> Hashable | None:
        if row < len(self):
            return self.shown.get_line_number(row)
        return "empty" if row == 0 else None

    def paint_row(self, row: int) -> Iterable[Segment]:
        tones = self.tones(self.is_cursor(row))
        if row >= len(self):
            return [Segment("  " + (self._why_empty()), tones[Tone.DIM])]
        line = self.line_at(row)
        hue = self.hue(line.pod)
        if self.is_cursor(row):
            return self.look.paint(line, tones[Tone.PLAIN] + hue.rich_style, tones)
        return self.look.paint(line, (self.visual_style + hue).rich_style, tones)

    def _why_empty(self) -> str:
        if not self.ring.total:
            return self.empty
        if not self.choice.is_restrictive:
            return "No line so far but those of polls; p shows them."
        return "Looking…" if self.searching else "No line passes; / changes the filter, esc takes it away."
