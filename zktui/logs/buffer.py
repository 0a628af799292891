"""Buffers the lines of a merged log, and tracks which of them pass the filter."""

from collections.abc import Container, Iterable, Iterator, Sequence
from heapq import merge
from itertools import compress, filterfalse, takewhile
from operator import attrgetter
from typing import NamedTuple

from zktui.core.logs.events import MAX_EVENT_SPAN, EventGrouper, all_start_events
from zktui.core.logs.log_buffer import LogLine, LogRing
from zktui.core.logs.polls import PollTraceFinder, is_poll
from zktui.logs.filter import LogFilter
from zktui.util.indexed_queue import SortedIntQueue, make_uint32_queue


class RowChange(NamedTuple):
    """The number of rows that were dropped at the top and added at the end."""

    dropped: int
    added: int


class _Selection(NamedTuple):
    """The numbers of the lines that pass the filter."""

    rows: Iterable[int]
    folded: Iterable[int] = ()


class LogBuffer:
    """The newest `capacity` log lines. Its rows are the lines whose event passes the filter, less folded frames."""

    def __init__(self, capacity: int) -> None:
        self.ring = LogRing(capacity)
        self.filter = LogFilter()
        self._shown = SortedIntQueue()
        """The numbers of the visible lines."""
        self._folded = SortedIntQueue()
        """The numbers of the stack frames that pass the filter, but have no row."""
        self._polls = SortedIntQueue()
        """The numbers of the buffered lines that only log a poll."""
        self._head_offsets = make_uint32_queue()
        """For each buffered line, its distance from the first line of its event."""
        self._grouper = EventGrouper()
        self._poll_traces = PollTraceFinder()
        self._scanned_from = 0

    def __len__(self) -> int:
        return len(self._shown)

    @property
    def filtered_count(self) -> int:
        """The number of lines that pass the filter, including the folded ones."""
        return len(self._shown) + len(self._folded)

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
        return self._shown[row]

    def get_line(self, row: int) -> LogLine:
        """Return the line in a row. Raises IndexError if there is no such row."""
        return self.ring[self.get_line_number(row)]

    def find_row(self, number: int) -> int:
        """Return the row of this line, or of the next visible line, or the number of rows if there is neither."""
        return self._shown.bisect(number)

    def iter_lines(self, start: int, stop: int) -> Iterator[tuple[int, LogLine]]:
        """Iterate lazily over the lines that now pass the filter, folded or not, from `start` to `stop` (exclusive)."""
        rows = self._shown.list_between(start, stop)
        folded = self._folded.list_between(start, stop)
        return _select_by_number(self.ring.iter_from(start, stop), merge(rows, folded) if folded else rows)

    def copy_before(self, number: int) -> LogBuffer:
        """Return a new buffer with the lines before line `number`, or with fewer if that would split an event."""
        stop = self._find_event_boundary(number, min(self.ring.total, number + MAX_EVENT_SPAN))
        duplicate = LogBuffer(self.ring.capacity)
        duplicate.ring = self.ring.copy_before(stop)
        duplicate.filter = self.filter
        duplicate._shown = self._shown.copy_below(stop)
        duplicate._folded = self._folded.copy_below(stop)
        duplicate._polls = self._polls.copy_below(stop)
        duplicate._head_offsets = self._head_offsets.copy_first(stop - self.ring.first)
        duplicate._scanned_from = min(self._scanned_from, stop)
        return duplicate

    def clear(self) -> None:
        self.ring.clear()
        self._polls.clear()
        self._head_offsets.clear()
        self._grouper.clear()
        self._poll_traces = PollTraceFinder()
        self.set_filter(self.filter)

    # -- events

    def list_event(self, number: int) -> list[LogLine]:
        """Return the buffered lines of the event that this line belongs to."""
        head = number - self._head_offsets[number - self.ring.first]
        if head < self.ring.first:
            head = number
        return [self.ring[line_number] for line_number in (head, *self._iter_rest_of_event(head))]

    def count_folded_frames(self, number: int) -> int:
        """Return the number of folded frames that directly follow this line in its event."""
        return len(list(takewhile(self._folded.__contains__, self._iter_rest_of_event(number))))

    def unfold(self, number: int) -> bool:
        """Give a row to this line until the filter changes. Return whether it was folded."""
        if number not in self._folded:
            return False
        self._folded.discard(number)
        self._shown.add(number)
        return True

    def fold(self, number: int) -> None:
        """Undo `unfold`."""
        if number in self._shown and self.filter.folds(self.ring[number].text):
            self._shown.discard(number)
            self._folded.add(number)

    def _iter_rest_of_event(self, number: int) -> Iterator[int]:
        following = self.ring.find_next_of_pod(number, MAX_EVENT_SPAN)
        while following is not None and self._head_offsets[following - self.ring.first]:
            yield following
            following = self.ring.find_next_of_pod(following, MAX_EVENT_SPAN)

    # -- appending lines

    def extend(self, lines: Sequence[LogLine]) -> RowChange:
        """Append lines, oldest first."""
        number = self.ring.total
        rows_before = len(self)
        self.ring.extend(lines)
        head_offsets, polls = self._group_lines(lines, number)
        first = self.ring.first
        self._head_offsets.extend(head_offsets)
        self._head_offsets.drop(len(self._head_offsets) - len(self.ring))
        self._polls.extend(polls)
        self._polls.drop_below(first)
        self._scanned_from = max(self._scanned_from, first)

        hidden = set(() if self.filter.show_polls else polls)
        if not self.filter.is_restrictive:
            folded = [n for n in self._find_foldable(lines, number, head_offsets) if n not in hidden]
            hidden.update(folded)
            selection = _Selection(filterfalse(hidden.__contains__, range(number, self.ring.total)), folded)
        elif not any(head_offsets):
            selection = _Selection(self._select_single_lines(enumerate(lines, number), hidden))
        else:
            selection = self._refilter_from(number)

        self._shown.extend(selection.rows)
        self._folded.extend(selection.folded)
        self._folded.drop_below(first)
        dropped = self._shown.drop_below(first)
        return RowChange(dropped, len(self) + dropped - rows_before)

    def _select_single_lines(self, numbered: Iterable[tuple[int, LogLine]], hidden: Container[int]) -> list[int]:
        """Select among events of one line. The filter judges the polls that it can tell by their own text."""
        matches_line = self.filter.matches_line
        return [n for n, line in numbered if matches_line(line) and (n not in hidden or is_poll(line.text))]

    def _find_foldable(self, lines: Sequence[LogLine], number: int, head_offsets: Sequence[int]) -> list[int]:
        """Return the numbers of the frames to fold. The first line of an event always keeps its row."""
        continuations = compress(enumerate(lines, number), head_offsets)
        return [line_number for line_number, line in continuations if self.filter.folds(line.text)]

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
            last_numbers_by_uid = dict(zip(map(attrgetter("uid"), lines), numbers, strict=True))
            numbers = last_numbers_by_uid.values()
        for line_number in numbers:
            line = lines[line_number - number]
            if offset := line_number - self._grouper.find_head(line_number, line):
                head_offsets[line_number - number] = offset
            elif not line.marker and line_number not in poll_traces and is_poll(line.text):
                polls.add(line_number)
                self._grouper.end_event(line.uid)
        return head_offsets, sorted(polls)

    def _mark_as_poll(self, number: int) -> None:
        """Treat a line of an earlier batch as a poll, now that the exception has arrived."""
        self._polls.add(number)
        if not self.filter.show_polls:
            self._shown.discard(number)

    def _refilter_from(self, number: int) -> _Selection:
        """Select the lines from `number` on, and from earlier if an event spans that line.

        The rows in that range are removed, so the caller must append the result.
        """
        start = self._find_event_boundary(max(number, self.ring.first), self.ring.total)
        self._shown.truncate(self._shown.bisect(start))
        self._folded.truncate(self._folded.bisect(start))
        self._scanned_from = min(self._scanned_from, start)
        return self._filter_range(start, self.ring.total)

    def _find_event_boundary(self, start: int, stop: int) -> int:
        """Return the highest line number, at most `start`, that splits no event with lines before `stop`."""
        first = self.ring.first
        while True:
            head_offsets = self._head_offsets.slice(start - first, stop - first)
            heads = (number - offset for number, offset in enumerate(head_offsets, start))
            lowest = max(first, min(heads, default=start))
            if lowest == start:
                return start
            stop = start
            start = lowest

    def _filter_range(self, start: int, stop: int) -> _Selection:
        """Select the lines from `start` to `stop`. The range must not split an event."""
        first = self.ring.first
        numbered = self.ring.iter_from(start, stop)
        head_offsets = self._head_offsets.slice(start - first, stop - first)
        hidden = set(() if self.filter.show_polls else self._polls.list_between(start, stop))
        if not any(head_offsets):
            return _Selection(self._select_single_lines(numbered, hidden))

        lines = [line for _, line in numbered]
        heads = [number - offset for number, offset in enumerate(head_offsets, start)]
        events = {head: list[LogLine]() for head in compress(heads, head_offsets)}
        for line, head in zip(lines, heads, strict=True):
            if head in events:
                events[head].append(line)
        passes = {head: self.filter(event) for head, event in events.items()}

        singles = ((number, lines[number - start]) for number, head in enumerate(heads, start) if head not in passes)
        selected_singles = set(self._select_single_lines(singles, hidden))
        foldable = set(self._find_foldable(lines, start, head_offsets))
        rows: list[int] = []
        folded: list[int] = []
        for number, head in enumerate(heads, start):
            is_selected = (passes[head] and number not in hidden) if head in passes else number in selected_singles
            if not is_selected:
                continue
            if number in foldable:
                folded.append(number)
            else:
                rows.append(number)
        return _Selection(rows, folded)

    # -- changing the filter

    def set_filter(self, log_filter: LogFilter) -> None:
        """Replace the filter. To reveal the buffered lines that pass it, call `scan_older` while `is_scanning`."""
        self.filter = log_filter
        self._shown = SortedIntQueue()
        self._folded = SortedIntQueue()
        self._scanned_from = self.ring.total

    def scan_older(self, count: int) -> int:
        """Filter `count` older lines, or a few more to complete an event. Return the number of rows prepended."""
        if not self.is_scanning:
            return 0
        rows_before = len(self)
        stop = self._scanned_from
        start = self._find_event_boundary(max(self.ring.first, stop - count), stop)
        selection = self._filter_range(start, stop)
        self._shown.prepend_numbers(selection.rows)
        self._folded.prepend_numbers(selection.folded)
        self._scanned_from = start
        return len(self) - rows_before


def _select_by_number(numbered: Iterator[tuple[int, LogLine]], numbers: Iterable[int]) -> Iterator[tuple[int, LogLine]]:
    """Yield the numbered lines that have one of the `numbers`. Both must be in ascending order."""
    for number in numbers:
        for item in numbered:
            if item[0] == number:
                yield item
                break
