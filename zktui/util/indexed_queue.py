"""A queue whose items can be had by their place at once, however many there are."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator, MutableSequence
from contextlib import suppress
from typing import Generic, TypeVar

T = TypeVar("T")
SLACK = 16
"""What was dropped is let go once it is one part in so many."""


class Fifo(Generic[T]):
    """Items come at the end and go at the beginning; some may be put before the first."""

    def __init__(self, items: MutableSequence[T]) -> None:
        """`items` is an empty list or array."""
        self._items = items
        self._gone = 0

    def __len__(self) -> int:
        return len(self._items) - self._gone

    def __getitem__(self, at: int) -> T:
        if not 0 <= at < len(self):
            raise IndexError(at)
        return self._items[self._gone + at]

    def part(self, start: int, end: int) -> MutableSequence[T]:
        """Those from place `start` up to `end`."""
        return self._items[self._gone + max(0, start) : self._gone + max(0, end)]

    def places(self, item: T) -> Iterator[int]:
        """Where it is, in order."""
        at = self._gone - 1
        with suppress(ValueError):
            while True:
                at = self._items.index(item, at + 1)
                yield at - self._gone

    def extend(self, items: Iterable[T]) -> None:
        self._items.extend(items)

    def drop(self, count: int) -> None:
        """Let the first `count` go."""
        self._gone += min(count, len(self))
        if self._gone * SLACK > len(self._items):
            del self._items[: self._gone]
            self._gone = 0

    def cut(self, at: int) -> None:
        """Let those from place `at` on go."""
        del self._items[self._gone + max(0, at) :]

    def prepend(self, items: MutableSequence[T]) -> None:
        """Put these, which are of the same kind of sequence, before the first."""
        self._items[: self._gone] = items
        self._gone = 0

    def clear(self) -> None:
        del self._items[:]
        self._gone = 0


class Numbers(Fifo[int]):
    """Whole numbers that rise, in eight bytes each."""

    def __init__(self) -> None:
        super().__init__(array("q"))

    def place_of(self, number: int) -> int:
        """Where this number is, or the next higher one; len(self) where there is none."""
        return bisect_left(self._items, number, self._gone) - self._gone

    def drop_below(self, number: int) -> int:
        """Let all lower ones go; returns how many that were."""
        if not len(self) or self[0] >= number:
            return 0
        count = self.place_of(number)
        self.drop(count)
        return count

    def put_before(self, numbers: Iterable[int]) -> None:
        self.prepend(array("q", numbers))


def small_numbers() -> Fifo[int]:
    """For whole numbers from 0 to four billion, in four bytes each."""
    return Fifo(array("I"))
