"""Searches the znodes of a walk by name, value and kind, and sums up their sizes."""

import fnmatch
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from msgspec import Struct

from zktui.util.errors import UsageError
from zktui.util.timed_regex import compile_regex
from zktui.znodes.fetch import ZnodeState
from zktui.znodes.formats.detect import decode_layers, is_plain_text
from zktui.znodes.paths import get_basename, is_within
from zktui.znodes.progress import Progress
from zktui.znodes.stat import ZnodeKind, get_owner_session, get_znode_kind

SEARCH_BUDGET = 2.0
"""Seconds of processor time that a pattern may use beyond its allowance."""
_ALLOWANCE_PER_SEARCH = 100e-6
_ALLOWANCE_PER_CHARACTER = 2e-6


class SearchPattern[Text: (str, bytes)]:
    """A regular expression that fails when it keeps taking too long. Raises `UsageError` if it is invalid."""

    def __init__(self, pattern: Text, *, ignore_case: bool = False) -> None:
        hint = "Use -F to search for plain text."
        self._regex = compile_regex(pattern, hint, ignore_case=ignore_case, full_case=isinstance(pattern, str))
        self._budget = SEARCH_BUDGET

    def matches(self, text: Text, path: str) -> bool:
        """Return whether there is a match in `text`, which belongs to `path`. Raises `UsageError` on a timeout."""
        timeout = self._budget + _ALLOWANCE_PER_SEARCH + len(text) * _ALLOWANCE_PER_CHARACTER
        started = time.thread_time()
        try:
            match = self._regex.search(text, timeout=max(timeout, _ALLOWANCE_PER_SEARCH))
        except TimeoutError, MemoryError:
            raise UsageError(
                f"The search stopped at {path} because the pattern is too slow. The results are incomplete.",
                "Simplify the pattern; nested repetition such as (a+)+ is the usual cause.",
            ) from None
        self._budget = min(SEARCH_BUDGET, timeout - (time.thread_time() - started))
        return match is not None


class CaselessPattern(SearchPattern[bytes]):
    """Ignores case in UTF-8 text, where a pattern of bytes alone would do so only for ASCII."""

    def __init__(self, pattern: bytes) -> None:
        super().__init__(pattern, ignore_case=True)
        self._is_ascii = pattern.isascii()
        self._text_pattern = SearchPattern(pattern.decode("utf-8", "surrogateescape"), ignore_case=True)

    def matches(self, text: bytes, path: str) -> bool:
        if super().matches(text, path):
            return True
        if self._is_ascii and text.isascii():
            return False
        return self._text_pattern.matches(text.decode("utf-8", "surrogateescape"), path)


class DecodedForm(NamedTuple):
    """What a value holds in another form than its stored bytes."""

    data: bytes
    label: str
    """The layers that were decoded, such as `base64 › gzip`."""
    is_unpacked: bool
    """Whether it was inside a compression or base64, and is not only another reading of the stored bytes."""


def list_decoded_forms(data: bytes, progress: Progress) -> Sequence[DecodedForm]:
    """Return what a search must look at besides the stored bytes, the most readable first."""
    if is_plain_text(data):
        return ()
    progress.raise_if_stopped()
    decoded = decode_layers(data)
    if decoded.truncated:
        progress.too_large_count += 1

    contents = [decoded.data]
    if text := decoded.readable_text:
        contents.insert(0, text.encode())
    is_unpacked = decoded.data != data
    return [DecodedForm(content, decoded.label, is_unpacked) for content in dict.fromkeys(contents) if content != data]


class ZnodeFilter(Struct, frozen=True):
    """Search criteria. A znode must match all that are set."""

    name: str = ""
    """A shell glob. Without any of `*?[`, it matches a substring. With a slash, it applies to the whole path."""
    value: bytes = b""
    """Bytes that the stored or the decoded data must contain."""
    kind: ZnodeKind | None = None
    owner: str = ""
    """The session ID of an ephemeral znode, in hex (0x…)."""
    min_size: int | None = None
    """The minimum size of the data, in bytes."""
    max_size: int | None = None
    modified_since: float | None = None
    """The earliest modification time, inclusive, in seconds since the epoch."""
    modified_before: float | None = None


def find_znodes(znodes: Iterable[ZnodeState], criteria: ZnodeFilter, progress: Progress) -> Iterator[ZnodeState]:
    """Yield the matching znodes as they are read. The name pattern ignores case unless it has a capital letter."""
    for predicate in _build_predicates(criteria, progress):
        znodes = filter(predicate, znodes)
    return iter(znodes)


def _build_predicates(criteria: ZnodeFilter, progress: Progress) -> Iterator[Callable[[ZnodeState], bool]]:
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
        yield lambda znode: _contains(znode.data or b"", criteria.value, progress)


def _contains(data: bytes, needle: bytes, progress: Progress) -> bool:
    if needle in data:
        return True
    forms = list_decoded_forms(data, progress)
    return bool(forms) and any(needle in form.data for form in forms)


def _make_name_predicate(pattern: str) -> Callable[[ZnodeState], bool]:
    glob = pattern if any(char in pattern for char in "*?[") else f"*{pattern}*"
    regex = SearchPattern(rf"\A{fnmatch.translate(glob)}", ignore_case=pattern == pattern.lower())
    if "/" in pattern:
        return lambda znode: regex.matches(znode.path, znode.path)
    return lambda znode: regex.matches(get_basename(znode.path), znode.path)


class GrepMatch(NamedTuple):
    """A matching line of a value. `line` is 0 for a match anywhere in binary data."""

    path: str
    line: int
    text: bytes
    decoded: str = ""
    """The layers that were decoded, or "" for a match in the stored bytes."""


def grep(znodes: Iterable[ZnodeState], pattern: SearchPattern[bytes], progress: Progress) -> Iterator[GrepMatch]:
    """Yield each matching line of the stored bytes, and of the decoded text."""
    for znode in znodes:
        data = znode.data
        if not data:
            continue
        has_raw_match = pattern.matches(data, znode.path)
        if has_raw_match:
            yield from _grep_lines(znode.path, data, pattern)

        for form in list_decoded_forms(data, progress):
            would_repeat = has_raw_match and not form.is_unpacked
            if not would_repeat and pattern.matches(form.data, znode.path):
                yield from _grep_lines(znode.path, form.data, pattern, form.label)
                break


def _grep_lines(path: str, data: bytes, pattern: SearchPattern[bytes], decoded: str = "") -> Iterator[GrepMatch]:
    """Locate the matches in data that has some. As in grep(1), data that contains a NUL counts as binary."""
    if b"\0" in data:
        yield GrepMatch(path, line=0, text=b"", decoded=decoded)
        return
    for number, line in enumerate(data.split(b"\n"), 1):
        if pattern.matches(line, path):
            yield GrepMatch(path, number, line, decoded)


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
        if get_znode_kind(znode.stat) is ZnodeKind.EPHEMERAL:
            totals.ephemerals += 1
        # A stat that was denied is all zeros, so the znode may have children.
        if znode.read_error and (znode.stat.num_children or not znode.stat.czxid):
            totals.denied += 1

    while stack:
        yield _pop_usage(stack)


def _pop_usage(stack: list[SubtreeUsage]) -> SubtreeUsage:
    finished = stack.pop()
    if stack:
        stack[-1].add(finished)
    return finished


def _get_depth(path: str) -> int:
    return 0 if path == "/" else path.count("/")
