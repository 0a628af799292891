"""Finds znodes by name, value and kind, and tells where the weight is, over any walk."""

from __future__ import annotations

import fnmatch
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import AnyStr, Generic, NamedTuple

from msgspec import Struct

from zktui.util.errors import UsageError
from zktui.util.timed_regex import compile_regex
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.paths import inside, name_of
from zktui.znodes.stat import Kind, kind_of, session_of

SEARCH_BUDGET = 2.0
"""Seconds of processor time that a pattern may use beyond its allowance."""
_ALLOWANCE_PER_SEARCH = 100e-6
_ALLOWANCE_PER_CHARACTER = 2e-6


class SearchPattern(Generic[AnyStr]):
    """A regular expression that fails when it keeps taking too long. Raises UsageError if it is invalid."""

    def __init__(self, pattern: AnyStr, *, ignore_case: bool = False) -> None:
        self._regex = compile_regex(pattern, "Use -F to search for plain text.", ignore_case=ignore_case)
        self._budget = SEARCH_BUDGET

    def search(self, text: AnyStr, path: str) -> tuple[int, int] | None:
        """Return the span of the first match in `text`, which belongs to `path`. Raises UsageError on a timeout."""
        timeout = self._budget + _ALLOWANCE_PER_SEARCH + len(text) * _ALLOWANCE_PER_CHARACTER
        started = time.thread_time()
        try:
            match = self._regex.search(text, timeout=max(timeout, _ALLOWANCE_PER_SEARCH))
        except (TimeoutError, MemoryError):
            raise UsageError(
                f"The search stopped at {path} because the pattern is too slow. The results are incomplete.",
                "Simplify the pattern; nested repetition such as (a+)+ is the usual cause.",
            ) from None
        self._budget = min(SEARCH_BUDGET, timeout - (time.thread_time() - started))
        return None if match is None else match.span()


class Wanted(Struct, frozen=True):
    """All that is given has to fit."""

    name: str = ""
    """A pattern as the shell knows it; without any of *?[ it may be anywhere in the name. Against the whole path when
    it has a slash."""
    value: bytes = b""
    """Somewhere in the data."""
    kind: Kind | None = None
    owner: str = ""
    """Session of an ephemeral znode: 0x…"""
    least: int | None = None
    """Bytes of data."""
    most: int | None = None
    since: float | None = None
    """Changed at or after this time, in seconds since the epoch."""
    before: float | None = None


def find(walk: Iterable[ZnodeState], wanted: Wanted) -> Iterator[ZnodeState]:
    """Those that fit, as they are read. Capitals in the name count when there is one in the pattern."""
    tests = list(_tests(wanted))
    return (found for found in walk if all(test(found) for test in tests))


def _tests(wanted: Wanted) -> Iterator[Callable[[ZnodeState], bool]]:
    if wanted.name:
        yield _named(wanted.name)
    if wanted.kind is not None:
        yield lambda found: kind_of(found.stat) is wanted.kind
    if wanted.owner:
        owner = f"0x{int(wanted.owner, 16):x}"
        yield lambda found: session_of(found.stat) == owner
    if (least := wanted.least) is not None:
        yield lambda found: found.stat.data_length >= least
    if (most := wanted.most) is not None:
        yield lambda found: found.stat.data_length <= most
    if (since := wanted.since) is not None:
        yield lambda found: found.stat.mtime >= since * 1000
    if (before := wanted.before) is not None:
        yield lambda found: found.stat.mtime < before * 1000
    if wanted.value:
        yield lambda found: wanted.value in (found.data or b"")


def _named(pattern: str) -> Callable[[ZnodeState], bool]:
    loose = pattern if any(sign in pattern for sign in "*?[") else f"*{pattern}*"
    regex = SearchPattern(rf"\A{fnmatch.translate(loose)}", ignore_case=pattern == pattern.lower())
    if "/" in pattern:
        return lambda znode: regex.search(znode.path, znode.path) is not None
    return lambda znode: regex.search(name_of(znode.path), znode.path) is not None


class Hit(NamedTuple):
    """One line of a value. `line` is 0 where the value is no text: it matches somewhere."""

    path: str
    line: int
    text: bytes
    start: int = 0
    end: int = 0


def grep(walk: Iterable[ZnodeState], pattern: SearchPattern[bytes]) -> Iterator[Hit]:
    """Each line that matches. A value with a NUL in it is not text, as for grep(1)."""
    for found in walk:
        data = found.data
        if not data or (first := pattern.search(data, found.path)) is None:
            continue
        if b"\0" in data:
            yield Hit(found.path, 0, b"", *first)
            continue
        for number, line in enumerate(data.split(b"\n"), 1):
            if (match := pattern.search(line, found.path)) is not None:
                yield Hit(found.path, number, line, *match)


@dataclass(slots=True)
class Usage:
    """What a znode and everything below it come to."""

    path: str
    znodes: int = 0
    size: int = 0
    """Bytes of data."""
    ephemerals: int = 0
    denied: int = 0
    """Znodes below which nothing could be seen."""

    def add(self, other: Usage) -> None:
        self.znodes += other.znodes
        self.size += other.size
        self.ephemerals += other.ephemerals
        self.denied += other.denied


def usage(walk: Iterable[ZnodeState], top: str, depth: int = 1) -> Iterator[Usage]:
    """Of `top` and what is up to `depth` levels below it; children before their parents."""
    base = _level(top)
    above: list[Usage] = []
    for found in walk:
        while above and not inside(found.path, above[-1].path):
            yield _close(above)
        if _level(found.path) - base <= depth:
            above.append(Usage(found.path))
        counted = above[-1]
        counted.znodes += 1
        counted.size += found.stat.data_length
        counted.ephemerals += kind_of(found.stat) is Kind.EPHEMERAL
        counted.denied += bool(found.problem and (found.stat.num_children or not found.stat.czxid))
    while above:
        yield _close(above)


def _close(above: list[Usage]) -> Usage:
    done = above.pop()
    if above:
        above[-1].add(done)
    return done


def _level(path: str) -> int:
    return 0 if path == "/" else path.count("/")
