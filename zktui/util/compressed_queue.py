"""A string queue that compresses its older entries, so that a log can be followed for hours."""

import marshal
import zlib
from collections.abc import Iterator, Sequence
from itertools import chain, islice

BLOCK_SIZE = 256
"""The number of strings that are compressed together."""
UNCOMPRESSED_BLOCKS = 2
"""This many of the newest blocks are never compressed, because they are on screen."""
MAX_BLOCK_CHARS = 500_000
"""A larger block stays uncompressed, because compressing it would stall the event loop."""

Block = list[str] | bytes


class CompressedQueue:
    """A FIFO queue of strings with access by index.

    Each `extend` compresses at most one block. That keeps up with a live log and adds little to a bulk load.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self._tail: list[str] = []
        """The last block, and the only one that is not full."""
        self._block_list: list[Block] = [self._tail]
        self._dropped = 0
        """The number of strings that were dropped from the first block."""
        self._next_to_compress = 0
        self._last_read: tuple[Block, list[str]] = (self._tail, self._tail)
        """The most recently read block, and its decompressed strings."""

    def __len__(self) -> int:
        return (len(self._block_list) - 1) * BLOCK_SIZE + len(self._tail) - self._dropped

    def __getitem__(self, index: int) -> str:
        if not 0 <= index < len(self):
            raise IndexError(index)
        block_index, offset = divmod(self._dropped + index, BLOCK_SIZE)
        block = self._block_list[block_index]
        last_block, strings = self._last_read
        if block is not last_block:
            strings = _decompress(block)
            self._last_read = (block, strings)
        return strings[offset]

    def slice(self, start: int, end: int) -> Iterator[str]:
        """Return a snapshot of indexes `start` to `end` (exclusive), which can be read later or in another thread."""
        start = self._dropped + max(0, start)
        end = self._dropped + min(end, len(self))
        if start >= end:
            return iter(())
        first, offset = divmod(start, BLOCK_SIZE)
        blocks = self._block_list[first : end // BLOCK_SIZE + 1]
        return islice(chain.from_iterable(map(_decompress, blocks)), offset, offset + end - start)

    def copy_first(self, count: int) -> CompressedQueue:
        """Return a new queue with the first `count` strings. It shares the full blocks, which never change."""
        full_blocks, rest = divmod(self._dropped + count, BLOCK_SIZE)
        duplicate = CompressedQueue()
        duplicate._tail = _decompress(self._block_list[full_blocks])[:rest]
        duplicate._block_list = [*self._block_list[:full_blocks], duplicate._tail]
        duplicate._dropped = self._dropped
        duplicate._next_to_compress = min(self._next_to_compress, full_blocks)
        return duplicate

    def extend(self, strings: Sequence[str]) -> None:
        free = BLOCK_SIZE - len(self._tail)
        self._tail.extend(strings[:free])
        for index in range(free, len(strings) + 1, BLOCK_SIZE):
            self._tail = list(strings[index : index + BLOCK_SIZE])
            self._block_list.append(self._tail)
        if self._next_to_compress < len(self._block_list) - UNCOMPRESSED_BLOCKS:
            self._block_list[self._next_to_compress] = _compress(self._block_list[self._next_to_compress])
            self._next_to_compress += 1

    def drop(self, count: int) -> None:
        """Remove the first `count` strings."""
        full_blocks, self._dropped = divmod(self._dropped + min(count, len(self)), BLOCK_SIZE)
        del self._block_list[:full_blocks]
        self._next_to_compress = max(0, self._next_to_compress - full_blocks)


def _compress(block: Block) -> Block:
    if isinstance(block, bytes) or sum(map(len, block)) > MAX_BLOCK_CHARS:
        return block
    return zlib.compress(marshal.dumps(block), 3)


def _decompress(block: Block) -> list[str]:
    if isinstance(block, bytes):
        return marshal.loads(zlib.decompress(block))  # noqa: S302  # written by _compress, and never leaves the process
    return block
