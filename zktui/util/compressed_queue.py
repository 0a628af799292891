"""A queue of strings whose older ones are compressed, for a log that is followed all night."""

from __future__ import annotations

import marshal
import zlib
from collections.abc import Iterator, Sequence
from itertools import chain, islice

BLOCK = 256
"""Strings that are compressed together."""
PLAIN = 2
"""The newest blocks are never compressed: they are the ones on screen."""
LARGEST = 500_000
"""Characters above which a block stays as it is: compressing it would hold up the event loop."""

Block = list[str] | bytes


class PackedStrings:
    """Strings come at the end and go at the beginning.

    Each `extend` compresses one block at most. That keeps up with a live log and adds little to a bulk load.
    """

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        self._open: list[str] = []
        """The last block, and the only one that is not full."""
        self._blocks: list[Block] = [self._open]
        self._gone = 0
        """Strings of the first block that were dropped."""
        self._next = 0
        """The block that is compressed next."""
        self._read: tuple[Block, list[str]] = (self._open, self._open)
        """The block that was last read from, and its strings."""

    def __len__(self) -> int:
        return (len(self._blocks) - 1) * BLOCK + len(self._open) - self._gone

    def __getitem__(self, at: int) -> str:
        if not 0 <= at < len(self):
            raise IndexError(at)
        number, within = divmod(self._gone + at, BLOCK)
        block = self._blocks[number]
        if block is not self._read[0]:
            self._read = (block, _unpacked(block))
        return self._read[1][within]

    def part(self, start: int, end: int) -> Iterator[str]:
        """Those that are now at place `start` up to `end`, even if they are read later or in another thread."""
        start, end = self._gone + max(0, start), self._gone + min(end, len(self))
        if start >= end:
            return iter(())
        first, within = divmod(start, BLOCK)
        blocks = self._blocks[first : end // BLOCK + 1]
        return islice(chain.from_iterable(map(_unpacked, blocks)), within, within + end - start)

    def extend(self, strings: Sequence[str]) -> None:
        room = BLOCK - len(self._open)
        self._open.extend(strings[:room])
        for at in range(room, len(strings) + 1, BLOCK):
            self._open = list(strings[at : at + BLOCK])
            self._blocks.append(self._open)
        if self._next < len(self._blocks) - PLAIN:
            self._blocks[self._next] = _packed(self._blocks[self._next])
            self._next += 1

    def drop(self, count: int) -> None:
        """Let the first `count` go."""
        whole, self._gone = divmod(self._gone + min(count, len(self)), BLOCK)
        del self._blocks[:whole]
        self._next = max(0, self._next - whole)


def _packed(block: Block) -> Block:
    if isinstance(block, bytes) or sum(map(len, block)) > LARGEST:
        return block
    return zlib.compress(marshal.dumps(block), 3)


def _unpacked(block: Block) -> list[str]:
    if isinstance(block, bytes):
        return marshal.loads(zlib.decompress(block))  # noqa: S302  # made by _packed, and never outside this process
    return block
