"""Buffers the lines of a merged log, and tracks which of them pass the filter."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import compress, filterfalse
from operator import attrgetter
from typing import NamedTuple

from zktui.core.log_buffer import LogLine, LogRing
from zktui.core.logs.events import EventGrouper, all_start_events
from zktui.core.logs.polls import PollTraceFinder, is_poll
from zktui.logs.filter import LogFilter
from zktui.util.indexed_queue import SortedIntQueue, make_uint32_queue


class RowChange(NamedTuple):
    """The number of rows that were dropped at the top and added at the end."""

    dropped: int
    added: int


class LogBuffer:
    """The newest `capacity` log lines. Its rows are the lines whose event passes the filter."""

    def __init__(self, capacity: int) -> None:
        self.ring = LogRing(capacity)
        self.filter = LogFilter()
        self._rows: SortedIntQueue | None = SortedIntQueue()
        """The numbers of the visible lines, or None while all are visible."""
        self._polls = SortedIntQueue()
        """The numbers of the buffered lines that only log a poll."""
        self._head_offsets = make_uint32_queue()
        """For each buffered line, its distance from the first line of its event."""
        self._grouper = EventGrouper()
        self._poll_traces = PollTraceFinder()
        self._scanned_from = 0

    def __len__(self) -> int:
        return len(self.ring) if self._rows is None else len(self._rows)

    @property
    def unfiltered_count(self) -> int:
        """The number of buffered lines that would be visible without the text, level and member filters."""
        return len(self.ring) - (0 if self.filter.show_polls else len(self._polls))

    @property
    def is_scanning(self) -> bool:
        """Whether older lines remain to be checked against the filter."""
        return self._scanned_from > self.ring.first

    @property
    def scanned_from(self) -> int:
        """The number of the oldest line that has been checked against the filter."""
        return self._scanned_from

    def get_line_number(self, row: int) -> int:
        """Return the permanent number of the line in a row. Raises IndexError if there is no such row."""
        if row < 0:
            raise IndexError(row)
        if self._rows is not None:
            return self._rows[row]
        if row >= len(self.ring):
            raise IndexError(row)
        return self.ring.first + row

    def get_line(self, row: int) -> LogLine:
        """Return the line in a row. Raises IndexError if there is no such row."""
        return self.ring[self.get_line_number(row)]

    def find_row(self, number: int) -> int:
        """Return the row of this line, or of the next visible line, or the number of rows if there is neither."""
        if self._rows is None:
            return min(max(0, number - self.ring.first), len(self.ring))
        return self._rows.bisect(number)

    def iter_lines(self, start: int, stop: int) -> Iterator[tuple[int, LogLine]]:
        """Iterate lazily over the currently visible lines with numbers from `start` to `stop` (exclusive)."""
        numbered = self.ring.iter_from(start, stop)
        if self._rows is None:
            return numbered
        return _select_by_number(numbered, self._rows.slice(self.find_row(start), self.find_row(stop)))

    def clear(self) -> None:
        self.ring.clear()
        self._polls.clear()
        self._head_offsets.clear()
        self._grouper.clear()
        self._poll_traces = PollTraceFinder()
        self.set_filter(self.filter)

    # -- appending lines

    def extend(self, lines: Sequence[LogLine]) -> RowChange:
        """Append lines, oldest first."""
        number, before, old_first = self.ring.total, len(self), self.ring.first
        self.ring.extend(lines)
        head_offsets, polls = self._group_lines(lines, number)
        first = self.ring.first
        self._head_offsets.extend(head_offsets)
        self._head_offsets.drop(len(self._head_offsets) - len(self.ring))
        self._polls.extend(polls)
        self._polls.drop_below(first)
        self._scanned_from = max(self._scanned_from, first)
        if self._rows is None:
            dropped = first - old_first
            return RowChange(dropped, len(self) + dropped - before)
        if not self.filter.is_restrictive:
            hidden = set(() if self.filter.show_polls else polls)
            self._rows.extend(filterfalse(hidden.__contains__, range(number, self.ring.total)))
        elif not any(head_offsets):
            matches_line = self.filter.matches_line
            self._rows.extend([n for n, line in enumerate(lines, number) if matches_line(line)])
        else:
            self._rows.extend(self._refilter_from(number))
        dropped = self._rows.drop_below(first)
        return RowChange(dropped, len(self) + dropped - before)

    def _group_lines(self, lines: Sequence[LogLine], number: int) -> tuple[list[int], list[int]]:
        """Return each line's distance from the start of its event, and the numbers of the lines that log a poll."""
        head_offsets = [0] * len(lines)
        poll_traces = self._poll_traces.find(lines, number)
        polls = set[int]()
        for line_number in poll_traces:
            if line_number >= number:
                polls.add(line_number)
            else:
                self._mark_as_poll(line_number)

        numbers: Iterable[int] = range(number, number + len(lines))
        if all_start_events(lines):  # only each pod's last line affects later grouping
            polls.update(compress(numbers, map(is_poll, map(attrgetter("text"), lines))))
            numbers = dict(zip(map(attrgetter("uid"), lines), numbers, strict=True)).values()
        for line_number in numbers:
            line = lines[line_number - number]
            if offset := line_number - self._grouper.find_head(line_number, line):
                head_offsets[line_number - number] = offset
            elif not line.marker and line_number not in poll_traces and is_poll(line.text):
                polls.add(line_number)
                self._grouper.end_event(line.uid)
        return head_offsets, sorted(polls)

    def _mark_as_poll(self, number: int) -> None:
        """Treat a line of an earlier batch as a poll, now that its exception has arrived."""
        self._polls.add(number)
        if self._rows is not None and not self.filter.show_polls:
            self._rows.discard(number)

    def _refilter_from(self, number: int) -> list[int]:
        """Return the visible line numbers from `number` on, and from earlier if an event spans that line.

        The rows in that range are removed, so the caller must append the result.
        """
        assert self._rows is not None
        start = self._find_event_boundary(max(number, self.ring.first), self.ring.total)
        visible = self._filter_range(start, self.ring.total)
        self._rows.truncate(self._rows.bisect(start))
        self._scanned_from = min(self._scanned_from, start)
        return visible

    def _find_event_boundary(self, start: int, stop: int) -> int:
        """Return the highest line number, at most `start`, that splits no event with lines before `stop`."""
        first = self.ring.first
        while True:
            head_offsets = self._head_offsets.slice(start - first, stop - first)
            lowest = max(first, min((n - offset for n, offset in enumerate(head_offsets, start)), default=start))
            if lowest == start:
                return start
            start, stop = lowest, start

    def _filter_range(self, start: int, stop: int) -> list[int]:
        """Return the numbers of the visible lines from `start` to `stop`. The range must not split an event."""
        first = self.ring.first
        lines = list(self.ring.iter_from(start, stop))
        head_offsets = self._head_offsets.slice(start - first, stop - first)
        heads = {start + i - offset for i, offset in enumerate(head_offsets) if offset}
        if not heads:
            matches_line = self.filter.matches_line
            return [number for number, line in lines if matches_line(line)]
        events: dict[int, list[LogLine]] = {}
        for (number, line), offset in zip(lines, head_offsets, strict=True):
            if offset or number in heads:
                events.setdefault(number - offset, []).append(line)
        passes = {head: self.filter(event) for head, event in events.items()}
        matches_line, polls = self.filter.matches_line, self._polls
        hidden = set(() if self.filter.show_polls else polls.slice(polls.bisect(start), polls.bisect(stop)))
        return [
            number
            for (number, line), offset in zip(lines, head_offsets, strict=True)
            if (number not in hidden and passes[number - offset] if offset or number in heads else matches_line(line))
        ]

    # -- changing the filter

    def set_filter(self, log_filter: LogFilter) -> None:
        """Replace the filter. To reveal the buffered lines that pass it, call `scan_older` while `is_scanning`."""
        self.filter = log_filter
        if log_filter.accepts_all:
            self._rows = None
            self._scanned_from = self.ring.first
        else:
            self._rows = SortedIntQueue()
            self._scanned_from = self.ring.total

    def scan_older(self, count: int) -> int:
        """Filter `count` older lines, or a few more to complete an event. Return the number of rows prepended."""
        stop, first = self._scanned_from, self.ring.first
        if self._rows is None or stop <= first:
            return 0
        start = self._find_event_boundary(max(first, stop - count), stop)
        visible = self._filter_range(start, stop)
        self._rows.prepend_numbers(visible)
        self._scanned_from = start
        return len(visible)


def _select_by_number(numbered: Iterator[tuple[int, LogLine]], numbers: Iterable[int]) -> Iterator[tuple[int, LogLine]]:
    for number in numbers:
        for item in numbered:
            if item[0] == number:
                yield item
                break
