"""Where among the lines shown something is found, newest first, while more lines come."""

from __future__ import annotations

from bisect import bisect_left

from zktui.logs.buffer import Shown
from zktui.logs.pattern import Needle


class Search:
    """Numbers of the lines in which the needle is found. Markers and members' names count too.

    It is about the lines shown when it began: another choice takes another search.
    """

    def __init__(self, shown: Shown, needle: Needle) -> None:
        self.needle = needle
        self._shown = shown
        self._numbers: list[int] = []
        self._older: list[int] = []
        """Found while looking back, newest first."""
        self._from = self._upto = shown.ring.total

    @property
    def searching(self) -> bool:
        """Older lines have not been looked at yet."""
        return self._upto > self._shown.ring.first

    def see(self) -> None:
        """Look at the lines that have come."""
        self._numbers += self._within(max(self._from, self._shown.ring.first), self._shown.ring.total)
        self._from = self._shown.ring.total

    def look_back(self, count: int) -> None:
        """Look at `count` older lines, as far as it is known whether they are shown."""
        start = max(self._shown.ring.first, self._shown.looked_at, self._upto - count)
        if start < self._upto:
            self._older += reversed(self._within(start, self._upto))
            self._upto = start

    @property
    def found(self) -> list[int]:
        """Numbers of the lines kept in which it is, oldest first."""
        if self._older:
            self._numbers, self._older = [*reversed(self._older), *self._numbers], []
        first = bisect_left(self._numbers, self._shown.ring.first)
        if first:
            del self._numbers[:first]
        return self._numbers

    def _within(self, start: int, upto: int) -> list[int]:
        passes = self.needle.passes
        return [number for number, line in self._shown.lines(start, upto) if passes(line.text, line.pod)]
