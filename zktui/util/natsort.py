"""Sorts names naturally, and in chunks, so that a large sort does not block other threads."""

import heapq
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache

from zktui.util.text import find_common_prefix

SORT_CHUNK_SIZE = 20_000
"""The number of names that are sorted at a time, because one `sort` of a million blocks every other thread.

In a longer list, only the number at the end of a name is compared numerically, because the key of a name with many
numbers, such as a UUID, takes several times as long.
"""
_DIGITS = "0123456789"
_NUMBER_PATTERN = re.compile("[0-9]+")


def sort_lexically(names: list[str]) -> Iterator[str]:
    """Return the names in code point order."""
    return heapq.merge(*_sort_chunks(names))


def choose_sort_key(count: int) -> Callable[[str], str]:
    """Return the natural sort key for a list of `count` names. Different names never compare equal."""
    return _all_numbers_key if count <= SORT_CHUNK_SIZE else _last_number_key


def sort_naturally(names: Iterable[str]) -> tuple[str, ...]:
    """Return the names in natural order (1, 9, 10), using the key from `choose_sort_key`."""
    all_names = list(names)
    key = choose_sort_key(len(all_names))
    runs = _sort_chunks(all_names)
    if _is_text_order_natural(runs):
        return tuple(heapq.merge(*runs))
    runs = [_release_gil(sorted(run, key=key)) for run in runs]
    return tuple(heapq.merge(*runs, key=key) if len(runs) > 1 else runs[0])


def _all_numbers_key(name: str) -> str:
    encoded = _NUMBER_PATTERN.sub(lambda match: _encode_number(match[0]), name)
    return f"{encoded}\0{name}"


natural_sort_key = lru_cache(maxsize=16384)(_all_numbers_key)
"""The key that sorts node-2 before node-10. It is cached, because every change to a node sorts all nodes again."""


def _last_number_key(name: str) -> str:
    head = name.rstrip(_DIGITS)
    return f"{head}{_encode_number(name[len(head) :])}\0{name}"


def _encode_number(digits: str) -> str:
    """Prefix a number with its digit count, so that it sorts correctly as text."""
    if not digits:
        return ""
    significant = digits.lstrip("0")
    length_char = chr(0x30 + min(len(significant), 0xD000))
    return f"0{length_char}{significant}"


def _is_text_order_natural(runs: Sequence[Sequence[str]]) -> bool:
    """Return whether the names have one length and differ only in trailing digits, like sequential znodes.

    Such names sort the same as text and as numbers. Each run must already be sorted as text.
    """
    if not runs:
        return True
    length = len(runs[0][0])
    for run in runs:
        if {len(name) for name in run} != {length}:
            return False

    lowest = min(run[0] for run in runs)
    highest = max(run[-1] for run in runs)
    prefix_length = len(find_common_prefix([lowest, highest]))
    for run in runs:
        suffixes = "".join([name[prefix_length:] for name in run])
        if suffixes and not (suffixes.isascii() and suffixes.isdecimal()):
            return False
    return True


def _sort_chunks(names: Sequence[str]) -> list[list[str]]:
    return [
        _release_gil(sorted(names[start : start + SORT_CHUNK_SIZE])) for start in range(0, len(names), SORT_CHUNK_SIZE)
    ]


def _release_gil(run: list[str]) -> list[str]:
    """Let other threads run, and return `run` unchanged."""
    time.sleep(0)
    return run
