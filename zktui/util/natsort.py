"""Orders of names, made in threads that keep no other one waiting."""

from __future__ import annotations

import heapq
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

LONG = 20_000
"""Names sorted at a time: one `sort` of a million keeps every other thread waiting for its whole length. In a longer
list than this only the number at a name's end is compared as a number."""
_FIGURES = "0123456789"
_NUMBER = re.compile("[0-9]+")


def in_order(names: list[str]) -> Iterator[str]:
    """By their characters."""
    return heapq.merge(*_runs(names))


def order_of(count: int) -> Callable[[str], str]:
    """What so many names are sorted by. Different names never tie."""
    return _by_every_number if count <= LONG else _by_last_number


def naturally(names: Iterable[str]) -> tuple[str, ...]:
    """As people expect them: 1, 9, 10. Sorted by `order_of` their number."""
    plain = list(names)
    key = order_of(len(plain))
    runs = _runs(plain)
    if _alike(runs):
        return tuple(heapq.merge(*runs))
    runs = [_pausing(sorted(run, key=key)) for run in runs]
    return tuple(heapq.merge(*runs, key=key) if len(runs) > 1 else runs[0])


def _by_every_number(name: str) -> str:
    return f"{_NUMBER.sub(lambda found: _weighed(found[0]), name)}\0{name}"


def _by_last_number(name: str) -> str:
    head = name.rstrip(_FIGURES)
    return f"{head}{_weighed(name[len(head) :])}\0{name}"


def _weighed(digits: str) -> str:
    """A number that compares as text: how many figures it has comes first."""
    figures = digits.lstrip("0")
    return f"0{chr(0x30 + min(len(figures), 0xD000))}{figures}" if digits else ""


def _alike(runs: Sequence[Sequence[str]]) -> bool:
    """They differ in the digits at their end alone, and are of one length, as the names that ZooKeeper numbers: then
    text sorts as numbers do. Each run is sorted as text."""
    if not runs:
        return True
    ends = [name for run in runs for name in (run[0], run[-1])]
    pairs = enumerate(zip(min(ends), max(ends), strict=False))
    shared = next((at for at, (one, other) in pairs if one != other), len(min(ends)))
    length = len(runs[0][0])
    numbers = ("".join([name[shared:] for name in run]) for run in runs)
    return all({len(name) for name in run} == {length} for run in runs) and all(
        number.isascii() and (number.isdecimal() or not number) for number in numbers
    )


def _runs(names: Sequence[str]) -> list[list[str]]:
    return [_pausing(sorted(names[start : start + LONG])) for start in range(0, len(names), LONG)]


def _pausing(run: list[str]) -> list[str]:
    """Others have their turn."""
    time.sleep(0)
    return run
