"""Compares long texts line by line in bounded time.

`difflib` takes quadratic time if lines repeat, as they do in indented JSON. Long texts are therefore aligned first at
the lines that occur once in each, as in a patience diff, and `difflib` gets only short stretches between those.
"""

import time
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import Match, SequenceMatcher

TIME_LIMIT = 2.0
"""The seconds of processor time for `difflib`. After that the diff is still correct, but has larger hunks."""
_WINDOW = 200
"""The most lines of each text that `difflib` gets at once."""


class LineMatcher(SequenceMatcher[str]):
    """Provides `get_opcodes` and `get_grouped_opcodes` for two lists of lines."""

    def __init__(self, old: Sequence[str], new: Sequence[str]) -> None:
        super().__init__()
        self._old = old
        self._new = new
        self._blocks: list[Match] = []
        self._time_left = TIME_LIMIT

        old_start = 0
        new_start = 0
        for old_index, new_index in _find_anchors(old, new):
            self._match_stretch(range(old_start, old_index), range(new_start, new_index))
            self._add_block(old_index, new_index, 1)
            old_start = old_index + 1
            new_start = new_index + 1
        self._match_stretch(range(old_start, len(old)), range(new_start, len(new)))

    def get_matching_blocks(self) -> list[Match]:
        return [*self._blocks, Match(len(self._old), len(self._new), 0)]

    def _match_stretch(self, old: range, new: range) -> None:
        old, new = self._match_head(old, new)
        tail = self._count_equal(old[::-1], new[::-1])
        old_end = old.stop - tail
        new_end = new.stop - tail

        old = range(old.start, old_end)
        new = range(new.start, new_end)
        while old and new and self._time_left > 0:
            old, new = self._match_window(old, new)
            old, new = self._match_head(old, new)
        self._add_block(old_end, new_end, tail)

    def _match_head(self, old: range, new: range) -> tuple[range, range]:
        """Match the equal lines at the start, and return the rest."""
        size = self._count_equal(old, new)
        self._add_block(old.start, new.start, size)
        return old[size:], new[size:]

    def _match_window(self, old: range, new: range) -> tuple[range, range]:
        """Match the first lines with `difflib`, and return those after its last match."""
        started = time.thread_time()
        old_lines = [self._old[index] for index in old[:_WINDOW]]
        new_lines = [self._new[index] for index in new[:_WINDOW]]
        *blocks, end = SequenceMatcher(None, old_lines, new_lines, autojunk=False).get_matching_blocks()
        self._time_left -= time.thread_time() - started

        for block in blocks:
            self._add_block(old.start + block.a, new.start + block.b, block.size)
        last = blocks[-1] if blocks else end
        return old[last.a + last.size :], new[last.b + last.size :]

    def _count_equal(self, old: range, new: range) -> int:
        count = 0
        for old_index, new_index in zip(old, new, strict=False):
            if self._old[old_index] != self._new[new_index]:
                break
            count += 1
        return count

    def _add_block(self, old_start: int, new_start: int, size: int) -> None:
        if not size:
            return
        last = self._blocks[-1] if self._blocks else None
        if last is not None and last.a + last.size == old_start and last.b + last.size == new_start:
            self._blocks[-1] = Match(last.a, last.b, last.size + size)
        else:
            self._blocks.append(Match(old_start, new_start, size))


def _find_anchors(old: Sequence[str], new: Sequence[str]) -> list[tuple[int, int]]:
    """Return the indexes in both texts of the most lines that occur once in each, and in the same order."""
    if max(len(old), len(new)) <= _WINDOW:
        return []
    old_indexes = _index_unique_lines(old)
    new_indexes = _index_unique_lines(new)

    # This finds a longest increasing subsequence. `ends[n]` is the lowest index in `new` that ends one of n + 1 lines.
    ends: list[int] = []
    predecessors: dict[int, int | None] = {}
    for line in old_indexes:
        index = new_indexes.get(line)
        if index is not None:
            length = bisect_left(ends, index)
            predecessors[index] = ends[length - 1] if length else None
            ends[length : length + 1] = [index]

    anchors: list[tuple[int, int]] = []
    index = ends[-1] if ends else None
    while index is not None:
        anchors.append((old_indexes[new[index]], index))
        index = predecessors[index]
    return anchors[::-1]


def _index_unique_lines(lines: Sequence[str]) -> dict[str, int]:
    counts = Counter(lines)
    return {line: index for index, line in enumerate(lines) if counts[line] == 1}


def iter_unified_diff(old: Sequence[str], new: Sequence[str]) -> Iterator[str]:
    """Yield the hunks of a unified diff, without the two file headers."""
    for hunk in LineMatcher(old, new).get_grouped_opcodes():
        _, old_start, _, new_start, _ = hunk[0]
        _, _, old_end, _, new_end = hunk[-1]
        yield f"@@ -{_format_range(old_start, old_end)} +{_format_range(new_start, new_end)} @@"

        for tag, old_start, old_end, new_start, new_end in hunk:
            if tag == "equal":
                yield from (f" {line}" for line in old[old_start:old_end])
            else:
                yield from (f"-{line}" for line in old[old_start:old_end])
                yield from (f"+{line}" for line in new[new_start:new_end])


def _format_range(start: int, end: int) -> str:
    length = end - start
    first_line = start + 1 if length else start
    return str(first_line) if length == 1 else f"{first_line},{length}"
