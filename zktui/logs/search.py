"""Searches the log lines that pass the filter incrementally, newest first, while more lines arrive."""

from bisect import bisect_left

from zktui.core.logs.parser import expand_json
from zktui.logs.buffer import LogBuffer
from zktui.logs.query import SearchQuery


class LogSearch:
    """Tracks the numbers of the lines that match a query, including markers and members' names.

    A search is valid only for the filter that was set when it started. A new filter needs a new search.
    """

    def __init__(self, buffer: LogBuffer, query: SearchQuery) -> None:
        self.query = query
        self._buffer = buffer
        self._numbers: list[int] = []
        self._older: list[int] = []
        """The matches from `scan_older`, newest first."""
        self._scanned_from = buffer.ring.total
        self._scanned_to = buffer.ring.total

    @property
    def is_scanning(self) -> bool:
        """Whether older lines remain to be searched."""
        return self._scanned_from > self._buffer.ring.first

    def scan_new(self) -> None:
        """Search the lines that have arrived since the last call."""
        self._numbers += self._search_range(max(self._scanned_to, self._buffer.ring.first), self._buffer.ring.total)
        self._scanned_to = self._buffer.ring.total

    def move_to(self, buffer: LogBuffer, changed_from: int) -> None:
        """Continue in a buffer whose lines differ from number `changed_from` on."""
        numbers = self.matching_lines
        del numbers[bisect_left(numbers, changed_from) :]
        self._buffer = buffer
        self._scanned_from = min(self._scanned_from, changed_from)
        self._scanned_to = changed_from
        self.scan_new()

    def scan_older(self, count: int) -> None:
        """Search up to `count` older lines, but only those that the buffer has already filtered."""
        start = max(self._buffer.ring.first, self._buffer.scanned_from, self._scanned_from - count)
        if start < self._scanned_from:
            self._older += reversed(self._search_range(start, self._scanned_from))
            self._scanned_from = start

    @property
    def matching_lines(self) -> list[int]:
        """The numbers of the buffered lines that match, oldest first."""
        if self._older:
            self._numbers = [*reversed(self._older), *self._numbers]
            self._older = []
        first = bisect_left(self._numbers, self._buffer.ring.first)
        if first:
            del self._numbers[:first]
        return self._numbers

    def _search_range(self, start: int, stop: int) -> list[int]:
        matches = self.query.matches
        lines = self._buffer.iter_lines(start, stop)
        return [number for number, line in lines if matches(expand_json(line.text), line.pod)]
