"""Searches the znodes of a walk by name, value and kind, and sums up their sizes."""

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
from zktui.znodes.paths import get_basename, is_within
from zktui.znodes.stat import ZnodeKind, get_owner_session, get_znode_kind

SEARCH_BUDGET = 2.0
"""Seconds of processor time that a pattern may use beyond its allowance."""
_ALLOWANCE_PER_SEARCH = 100e-6
_ALLOWANCE_PER_CHARACTER = 2e-6


class SearchPattern(Generic[AnyStr]):
    """A regular expression that fails when it keeps taking too long. Raises `UsageError` if it is invalid."""

    def __init__(self, pattern: AnyStr, *, ignore_case: bool = False) -> None:
        self._regex = compile_regex(pattern, "Use -F to search for plain text.", ignore_case=ignore_case)
        self._budget = SEARCH_BUDGET

    def search(self, text: AnyStr, path: str) -> tuple[int, int] | None:
        """Return the span of the first match in `text`, which belongs to `path`. Raises `UsageError` on a timeout."""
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


class ZnodeFilter(Struct, frozen=True):
    """Search criteria. A znode must match all that are set."""

    name: str = ""
    """A shell glob. Without any of `*?[`, it matches a substring. With a slash, it applies to the whole path."""
    value: bytes = b""
    """Bytes that the data must contain."""
    kind: ZnodeKind | None = None
    owner: str = ""
    """The session ID of an ephemeral znode, in hex (0x…)."""
    min_size: int | None = None
    """The minimum size of the data, in bytes."""
    max_size: int | None = None
    modified_since: float | None = None
    """The earliest modification time, inclusive, in seconds since the epoch."""
    modified_before: float | None = None


def find_znodes(znodes: Iterable[ZnodeState], criteria: ZnodeFilter) -> Iterator[ZnodeState]:
    """Yield the matching znodes as they are read. The name pattern ignores case unless it has a capital letter."""
    predicates = list(_build_predicates(criteria))
    return (znode for znode in znodes if all(predicate(znode) for predicate in predicates))


def _build_predicates(criteria: ZnodeFilter) -> Iterator[Callable[[ZnodeState], bool]]:
    if criteria.name:
        yield _make_name_predicate(criteria.name)
    if criteria.kind is not None:
        yield lambda znode: get_znode_kind(znode.stat) is criteria.kind
    if criteria.owner:
        owner = f"0x{int(criteria.owner, 16):x}"
        yield lambda znode: get_owner_session(znode.stat) == owner
    if (min_size := criteria.min_size) is not None:
        yield lambda znode: znode.stat.data_length >= min_size
    if (max_size := criteria.max_size) is not None:
        yield lambda znode: znode.stat.data_length <= max_size
    if (since := criteria.modified_since) is not None:
        yield lambda znode: znode.stat.mtime >= since * 1000
    if (before := criteria.modified_before) is not None:
        yield lambda znode: znode.stat.mtime < before * 1000
    if criteria.value:
        yield lambda znode: criteria.value in (znode.data or b"")


def _make_name_predicate(pattern: str) -> Callable[[ZnodeState], bool]:
    glob = pattern if any(char in pattern for char in "*?[") else f"*{pattern}*"
    regex = SearchPattern(rf"\A{fnmatch.translate(glob)}", ignore_case=pattern == pattern.lower())
    if "/" in pattern:
        return lambda znode: regex.search(znode.path, znode.path) is not None
    return lambda znode: regex.search(get_basename(znode.path), znode.path) is not None


class GrepMatch(NamedTuple):
    """A matching line of a value. `line` is 0 for a match anywhere in binary data."""

    path: str
    line: int
    text: bytes
    start: int = 0
    end: int = 0


def grep(znodes: Iterable[ZnodeState], pattern: SearchPattern[bytes]) -> Iterator[GrepMatch]:
    """Yield each matching line. As in grep(1), a value that contains a NUL counts as binary."""
    for znode in znodes:
        data = znode.data
        if not data or (first := pattern.search(data, znode.path)) is None:
            continue
        if b"\0" in data:
            yield GrepMatch(znode.path, 0, b"", *first)
            continue
        for number, line in enumerate(data.split(b"\n"), 1):
            if (match := pattern.search(line, znode.path)) is not None:
                yield GrepMatch(znode.path, number, line, *match)


@dataclass(slots=True)
class SubtreeUsage:
    """The totals of a znode and all of its descendants."""

    path: str
    znodes: int = 0
    size: int = 0
    """The total size of the data, in bytes."""
    ephemerals: int = 0
    denied: int = 0
    """The number of znodes whose children could not be listed."""

    def add(self, other: SubtreeUsage) -> None:
        self.znodes += other.znodes
        self.size += other.size
        self.ephemerals += other.ephemerals
        self.denied += other.denied


def compute_usage(znodes: Iterable[ZnodeState], root: str, depth: int = 1) -> Iterator[SubtreeUsage]:
    """Yield the totals of `root` and of its descendants down to `depth` levels, children before their parents."""
    root_depth = _get_depth(root)
    stack: list[SubtreeUsage] = []
    for znode in znodes:
        while stack and not is_within(znode.path, stack[-1].path):
            yield _pop_usage(stack)
        if _get_depth(znode.path) - root_depth <= depth:
            stack.append(SubtreeUsage(znode.path))
        totals = stack[-1]
        totals.znodes += 1
        totals.size += znode.stat.data_length
        totals.ephemerals += get_znode_kind(znode.stat) is ZnodeKind.EPHEMERAL
        totals.denied += bool(znode.read_error and (znode.stat.num_children or not znode.stat.czxid))
    while stack:
        yield _pop_usage(stack)


def _pop_usage(stack: list[SubtreeUsage]) -> SubtreeUsage:
    finished = stack.pop()
    if stack:
        stack[-1].add(finished)
    return finished


def _get_depth(path: str) -> int:
    return 0 if path == "/" else path.count("/")
