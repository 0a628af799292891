"""A bounded, merged log: it keeps the newest lines and counts what it dropped."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice, repeat
from typing import NamedTuple

from msgspec import Struct

from zktui.util.compressed_queue import CompressedQueue
from zktui.util.fast_tuple import make_tuple
from zktui.util.indexed_queue import make_uint32_queue


class LogLine(NamedTuple):
    """One line of a container's log. `text` is raw: sanitise it where it is painted."""

    pod: str
    uid: str
    stamp: str
    """RFC 3339 time with nanoseconds as the kubelet gave it; for a marker, when that happened or was noticed."""
    text: str
    marker: bool = False
    """A line that zktui put in: a pod was reborn, the stream was cut, lines were dropped."""


class LogCursor(Struct, frozen=True):
    """Where a stream stood: resume from `stamp`, dropping the `seen` lines that carry that very stamp."""

    stamp: str
    seen: int = 1


class LogRing:
    """At most `capacity` lines. `first` is the number of the oldest line kept, counting from 0 for ever.

    A line is kept as one string, which takes half the memory of a LogLine and none of the garbage collector's time.
    """

    def __init__(self, capacity: int = 100_000) -> None:
        if capacity < 1:
            raise ValueError("a log ring keeps at least one line")
        self.capacity = capacity
        self._lines = CompressedQueue()
        """Stamp and text, with a newline between them, which no stamp has."""
        self._owners = make_uint32_queue()
        self._known: list[tuple[str, str, bool]] = []
        """Pod, UID and whether it is a marker, by the number that stands for them in `_owners`."""
        self._numbers: dict[tuple[str, str, bool], int] = {}
        self._total = 0

    def extend(self, lines: Sequence[LogLine]) -> int:
        """Append lines; returns how many old ones were dropped for them."""
        before = self.dropped
        numbers = self._numbers
        owners: list[int] = []
        for pod, uid, _, _, marker in lines:
            number = numbers.get((pod, uid, marker))
            owners.append(self._new((pod, uid, marker)) if number is None else number)
        self._owners.extend(owners)
        self._lines.extend([f"{line[2]}\n{line[3]}" for line in lines])
        self._total += len(lines)
        self.forget(self._total - self.capacity)
        return self.dropped - before

    def forget(self, upto: int) -> None:
        """Let the lines before this number go."""
        over = upto - self.dropped
        if over > 0:
            self._lines.drop(over)
            self._owners.drop(over)

    def _new(self, owner: tuple[str, str, bool]) -> int:
        self._numbers[owner] = len(self._known)
        self._known.append(owner)
        return self._numbers[owner]

    def clear(self) -> None:
        self._lines.clear()
        self._owners.clear()
        self._known = []  # lines from `since` may still be read
        self._numbers.clear()
        self._total = 0

    @property
    def total(self) -> int:
        """Lines ever appended."""
        return self._total

    @property
    def dropped(self) -> int:
        return self._total - len(self._lines)

    @property
    def first(self) -> int:
        return self.dropped

    def __len__(self) -> int:
        return len(self._lines)

    def __getitem__(self, number: int) -> LogLine:
        """The line of that number, counting from 0 for ever. Raises IndexError when it was dropped or is to come."""
        at = number - self.dropped
        return _line(self._lines[at], self._owners[at], self._known)

    def since(self, number: int, upto: int | None = None) -> Iterator[tuple[int, LogLine]]:
        """Numbered lines from `number` on, or from the oldest one kept; up to `upto`, which is not among them.

        They are the lines kept now, even if they are read later or in another thread.
        """
        first = self.dropped
        start = max(number, first)
        end = self._total if upto is None else upto
        kept, owners = self._lines.slice(start - first, end - first), self._owners.slice(start - first, end - first)
        return zip(range(start, end), map(_line, kept, owners, repeat(self._known)), strict=False)

    def firsts(self) -> list[LogLine]:
        """The oldest line of each pod, without a look at the others. Markers do not count."""
        owners = (owner for owner, (_, _, marker) in enumerate(self._known) if not marker)
        return [self[self.first + at] for owner in owners for at in islice(self._owners.find_indexes(owner), 1)]

    def markers(self) -> list[LogLine]:
        owners = (owner for owner, (_, _, marker) in enumerate(self._known) if marker)
        return [self[self.first + at] for owner in owners for at in self._owners.find_indexes(owner)]


def _line(kept: str, owner: int, known: Sequence[tuple[str, str, bool]]) -> LogLine:
    pod, uid, marker = known[owner]
    stamp, _, text = kept.partition("\n")
    return make_tuple(LogLine, (pod, uid, stamp, text, marker))
