"""FIFO queues with constant-time access by index."""

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator, MutableSequence
from contextlib import suppress
from copy import copy
from typing import Self

COMPACTION_RATIO = 16
"""The storage is compacted once more than one in this many of its items have been dropped."""


class IndexedQueue[T]:
    """A FIFO queue with access by index. Items can also be prepended."""

    def __init__(self, items: MutableSequence[T]) -> None:
        """Use `items`, an empty list or array, as the storage."""
        self._items = items
        self._dropped = 0

    def __len__(self) -> int:
        return len(self._items) - self._dropped

    def __getitem__(self, index: int) -> T:
        if not 0 <= index < len(self):
            raise IndexError(index)
        return self._items[self._dropped + index]

    def slice(self, start: int, end: int) -> MutableSequence[T]:
        """Return the items at indexes `start` to `end` (exclusive)."""
        return self._items[self._dropped + max(0, start) : self._dropped + max(0, end)]

    def find_indexes(self, item: T) -> Iterator[int]:
        """Yield each index at which `item` occurs, in ascending order."""
        index = self._dropped - 1
        with suppress(ValueError):
            while True:
                index = self._items.index(item, index + 1)
                yield index - self._dropped

    def find_next(self, index: int, limit: int) -> int | None:
        """Return the index of the next item that equals the one at `index`, if it is among the next `limit`."""
        start = self._dropped + index + 1
        try:
            return self._items.index(self[index], start, start + limit) - self._dropped
        except ValueError:
            return None

    def copy_first(self, count: int) -> Self:
        """Return a new queue with the first `count` items."""
        duplicate = copy(self)
        duplicate._items = self.slice(0, count)
        duplicate._dropped = 0
        return duplicate

    def extend(self, items: Iterable[T]) -> None:
        self._items.extend(items)

    def drop(self, count: int) -> None:
        """Remove the first `count` items."""
        self._dropped += min(count, len(self))
        if self._dropped * COMPACTION_RATIO > len(self._items):
            del self._items[: self._dropped]
            self._dropped = 0

    def truncate(self, index: int) -> None:
        """Remove the items from `index` on."""
        del self._items[self._dropped + max(0, index) :]

    def prepend(self, items: MutableSequence[T]) -> None:
        """Insert `items` at the front. They must be the same type of sequence as the storage."""
        self._items[: self._dropped] = items
        self._dropped = 0

    def clear(self) -> None:
        del self._items[:]
        self._dropped = 0


class SortedIntQueue(IndexedQueue[int]):
    """A queue of ascending integers, stored in eight bytes each."""

    def __init__(self) -> None:
        super().__init__(array("q"))

    def bisect(self, number: int) -> int:
        """Return the index of `number` or of the next higher one, or the queue's length if there is neither."""
        return bisect_left(self._items, number, self._dropped) - self._dropped

    def drop_below(self, number: int) -> int:
        """Remove all numbers below `number`, and return how many were removed."""
        if not len(self) or self[0] >= number:
            return 0
        count = self.bisect(number)
        self.drop(count)
        return count

    def __contains__(self, number: int) -> bool:
        index = self.bisect(number)
        return index < len(self) and self[index] == number

    def list_between(self, start: int, stop: int) -> MutableSequence[int]:
        """Return the numbers from `start` to `stop` (exclusive)."""
        return self.slice(self.bisect(start), self.bisect(stop))

    def copy_below(self, number: int) -> Self:
        return self.copy_first(self.bisect(number))

    def add(self, number: int) -> None:
        if number not in self:
            self._items.insert(self._dropped + self.bisect(number), number)

    def discard(self, number: int) -> None:
        if number in self:
            del self._items[self._dropped + self.bisect(number)]

    def prepend_numbers(self, numbers: Iterable[int]) -> None:
        self.prepend(array("q", numbers))


def make_uint32_queue() -> IndexedQueue[int]:
    """Return a queue for integers from 0 to four billion, stored in four bytes each."""
    return IndexedQueue(array("I"))
