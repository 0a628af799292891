"""The lines kept of a merged log, and which of them are shown."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import compress, filterfalse
from operator import attrgetter
from typing import NamedTuple

from zktui.core.log_buffer import LogLine, LogRing
from zktui.logs.filter import Choice, is_poll
from zktui.logs.parser import Grouper, all_headed
from zktui.util.indexed_queue import SortedIntQueue, make_uint32_queue


class Moved(NamedTuple):
    """How the rows changed: some went at the top, some came at the end."""

    dropped: int
    added: int


class Shown:
    """The newest `capacity` lines; rows are those of them whose event is wanted, or all of them."""

    def __init__(self, capacity: int) -> None:
        self.ring = LogRing(capacity)
        self.choice = Choice()
        self._rows: SortedIntQueue | None = SortedIntQueue()
        """Numbers of the lines shown; None while all are."""
        self._polls = SortedIntQueue()
        """Numbers of the lines kept that tell of polls."""
        self._back = make_uint32_queue()
        """For each line kept, how far above it its event began."""
        self._grouper = Grouper()
        self._upto = 0

    def __len__(self) -> int:
        return len(self.ring) if self._rows is None else len(self._rows)

    @property
    def kept(self) -> int:
        """Lines kept of those that would be shown without a choice."""
        return len(self.ring) - (0 if self.choice.polls else len(self._polls))

    @property
    def searching(self) -> bool:
        """Older lines have not been looked at yet."""
        return self._upto > self.ring.first

    @property
    def looked_at(self) -> int:
        """Lines from this number on were looked at."""
        return self._upto

    def number_at(self, row: int) -> int:
        """The line's number for ever. Raises IndexError below the last row."""
        if row < 0:
            raise IndexError(row)
        if self._rows is not None:
            return self._rows[row]
        if row >= len(self.ring):
            raise IndexError(row)
        return self.ring.first + row

    def line_at(self, row: int) -> LogLine:
        """Raises IndexError below the last row."""
        return self.ring[self.number_at(row)]

    def row_of(self, number: int) -> int:
        """The row in which this line is shown, or else the next one below; len(self) where there is none."""
        if self._rows is None:
            return min(max(0, number - self.ring.first), len(self.ring))
        return self._rows.bisect(number)

    def lines(self, start: int, upto: int) -> Iterator[tuple[int, LogLine]]:
        """Those shown now, from number `start` up to `upto`. The work is done by whoever reads them."""
        numbered = self.ring.iter_from(start, upto)
        if self._rows is None:
            return numbered
        return _among(numbered, self._rows.slice(self.row_of(start), self.row_of(upto)))

    def clear(self) -> None:
        self.ring.clear()
        self._polls.clear()
        self._back.clear()
        self._grouper.clear()
        self.choose(self.choice)

    # -- lines that come

    def extend(self, lines: Sequence[LogLine]) -> Moved:
        """Append lines, oldest first."""
        number, before, last = self.ring.total, len(self), self.ring.first
        self.ring.extend(lines)
        back, polls = self._group(lines, number)
        first = self.ring.first
        self._back.extend(back)
        self._back.drop(len(self._back) - len(self.ring))
        self._polls.extend(polls)
        self._polls.drop_below(first)
        self._upto = max(self._upto, first)
        if self._rows is None:
            dropped = first - last
            return Moved(dropped, len(self) + dropped - before)
        if not self.choice.narrow:
            hidden = set(() if self.choice.polls else polls)
            self._rows.extend(filterfalse(hidden.__contains__, range(number, self.ring.total)))
        elif not any(back):
            wants = self.choice.wants
            self._rows.extend([n for n, line in enumerate(lines, number) if wants(line)])
        else:
            self._rows.extend(self._of_events(number))
        dropped = self._rows.drop_below(first)
        return Moved(dropped, len(self) + dropped - before)

    def _group(self, lines: Sequence[LogLine], number: int) -> tuple[list[int], list[int]]:
        """For each line how far above it its event began; and the numbers of those that are polls."""
        back, polls = [0] * len(lines), set[int]()
        numbers: Iterable[int] = range(number, number + len(lines))
        if all_headed(lines):  # only the last line of each pod matters to what follows
            polls.update(compress(numbers, map(is_poll, map(attrgetter("text"), lines))))
            numbers = dict(zip(map(attrgetter("uid"), lines), numbers, strict=True)).values()
        for at in numbers:
            line = lines[at - number]
            if up := at - self._grouper.head(at, line):
                back[at - number] = up
            elif not line.marker and is_poll(line.text):
                polls.add(at)
                self._grouper.over(line.uid)
        return back, sorted(polls)

    def _of_events(self, number: int) -> list[int]:
        """Numbers to be shown among the lines from this one on, and above it where an event goes on."""
        assert self._rows is not None
        start = self._whole_from(max(number, self.ring.first), self.ring.total)
        shown = self._wanted(start, self.ring.total)
        self._rows.truncate(self._rows.bisect(start))
        self._upto = min(self._upto, start)
        return shown

    def _whole_from(self, start: int, upto: int) -> int:
        """The last number up to `start` from which on no event is cut in two that has lines before `upto`."""
        first = self.ring.first
        while True:
            back = self._back.slice(start - first, upto - first)
            lowest = max(first, min((n - up for n, up in enumerate(back, start)), default=start))
            if lowest == start:
                return start
            start, upto = lowest, start

    def _wanted(self, start: int, upto: int) -> list[int]:
        """Numbers of the lines to be shown from `start` up to `upto`, where no event is cut in two."""
        first = self.ring.first
        lines = list(self.ring.iter_from(start, upto))
        back = self._back.slice(start - first, upto - first)
        heads = {start + at - up for at, up in enumerate(back) if up}
        if not heads:
            wants = self.choice.wants
            return [number for number, line in lines if wants(line)]
        events: dict[int, list[LogLine]] = {}
        for (number, line), up in zip(lines, back, strict=True):
            if up or number in heads:
                events.setdefault(number - up, []).append(line)
        wanted = {head: self.choice(event) for head, event in events.items()}
        wants = self.choice.wants
        return [
            number
            for (number, line), up in zip(lines, back, strict=True)
            if (wanted[number - up] if up or number in heads else wants(line))
        ]

    # -- another choice

    def choose(self, choice: Choice) -> None:
        """Nothing is shown until `look_back` was called; it goes on as long as `searching`."""
        self.choice = choice
        if choice.everything:
            self._rows = None
            self._upto = self.ring.first
        else:
            self._rows = SortedIntQueue()
            self._upto = self.ring.total

    def look_back(self, count: int) -> int:
        """Look at `count` older lines or a few more, so that events stay whole. Returns how many came at the top."""
        upto, first = self._upto, self.ring.first
        if self._rows is None or upto <= first:
            return 0
        start = self._whole_from(max(first, upto - count), upto)
        found = self._wanted(start, upto)
        self._rows.prepend_numbers(found)
        self._upto = start
        return len(found)


def _among(numbered: Iterator[tuple[int, LogLine]], rising: Iterable[int]) -> Iterator[tuple[int, LogLine]]:
    for number in rising:
        for item in numbered:
            if item[0] == number:
                yield item
                break
