"""A bounded buffer of merged log lines, which keeps the newest lines and counts the dropped ones."""

from collections.abc import Iterator, Sequence
from itertools import repeat

from msgspec import Struct

from zktui.util.compressed_queue import CompressedQueue
from zktui.util.indexed_queue import make_uint32_queue


class LogLine(Struct, frozen=True, gc=False):
    """One line of a container's log. `text` is raw, so sanitize it before it is displayed."""

    pod: str
    uid: str
    stamp: str
    """The kubelet's RFC 3339 time with nanoseconds. For a marker, the time when the event happened or was noticed."""
    text: str
    marker: bool = False
    """Whether zktui inserted the line, because a pod was recreated, the stream broke or lines were dropped."""


class LogCursor(Struct, frozen=True):
    """A position in a log stream. Resume from `stamp`, and skip the first `skip` lines with exactly that stamp."""

    stamp: str
    skip: int = 1


class LogRing:
    """A ring buffer of at most `capacity` lines. Line numbers start at 0 and do not shift when lines are dropped.

    `first` is the number of the oldest retained line. Each line is stored as one string, which takes half the memory of
    a `LogLine`.
    """

    def __init__(self, capacity: int = 100_000) -> None:
        if capacity < 1:
            raise ValueError("a log ring keeps at least one line")
        self.capacity = capacity
        self._packed_lines = CompressedQueue()
        """Each entry is a stamp and a text, separated by a newline, which no stamp contains."""
        self._origin_ids = make_uint32_queue()
        self._origins: list[tuple[str, str, bool]] = []
        """The (pod, UID, marker) of each id in `_origin_ids`."""
        self._ids_by_origin: dict[tuple[str, str, bool], int] = {}
        self._total = 0

    def extend(self, lines: Sequence[LogLine]) -> int:
        """Append lines, and return how many old lines were dropped to make room."""
        before = self.dropped
        ids_by_origin = self._ids_by_origin
        origin_ids: list[int] = []
        for line in lines:
            origin = (line.pod, line.uid, line.marker)
            origin_id = ids_by_origin.get(origin)
            origin_ids.append(self._add_origin(origin) if origin_id is None else origin_id)
        self._origin_ids.extend(origin_ids)
        self._packed_lines.extend([f"{line.stamp}\n{line.text}" for line in lines])
        self._total += len(lines)
        self.drop_before(self._total - self.capacity)
        return self.dropped - before

    def drop_before(self, number: int) -> None:
        """Drop the lines before line `number`."""
        excess = number - self.dropped
        if excess > 0:
            self._packed_lines.drop(excess)
            self._origin_ids.drop(excess)

    def copy_before(self, number: int) -> LogRing:
        """Return a new ring with the lines before line `number`, under the same numbers."""
        duplicate = LogRing(self.capacity)
        duplicate._packed_lines = self._packed_lines.copy_first(number - self.first)
        duplicate._origin_ids = self._origin_ids.copy_first(number - self.first)
        duplicate._origins = list(self._origins)
        duplicate._ids_by_origin = dict(self._ids_by_origin)
        duplicate._total = number
        return duplicate

    def find_next_of_pod(self, number: int, limit: int) -> int | None:
        """Return the number of the next line of the same pod, if it is among the next `limit` lines."""
        index = self._origin_ids.find_next(number - self.first, limit)
        return None if index is None else self.first + index

    def _add_origin(self, origin: tuple[str, str, bool]) -> int:
        self._ids_by_origin[origin] = len(self._origins)
        self._origins.append(origin)
        return self._ids_by_origin[origin]

    def clear(self) -> None:
        self._packed_lines.clear()
        self._origin_ids.clear()
        self._origins = []  # iterators from `iter_from` may still use the old list
        self._ids_by_origin.clear()
        self._total = 0

    @property
    def total(self) -> int:
        """The number of lines that were ever appended."""
        return self._total

    @property
    def dropped(self) -> int:
        return self._total - len(self._packed_lines)

    @property
    def first(self) -> int:
        return self.dropped

    def __len__(self) -> int:
        return len(self._packed_lines)

    def __getitem__(self, number: int) -> LogLine:
        """Return the line with this number. Raises IndexError if it was dropped or does not exist yet."""
        index = number - self.dropped
        return _decode_line(self._packed_lines[index], self._origin_ids[index], self._origins)

    def iter_from(self, number: int, stop: int | None = None) -> Iterator[tuple[int, LogLine]]:
        """Iterate over the retained lines and their numbers, from `number` to `stop` (exclusive).

        The iterator is a snapshot, so it can be consumed later or in another thread.
        """
        first = self.dropped
        start = max(number, first)
        end = self._total if stop is None else stop
        entries = self._packed_lines.slice(start - first, end - first)
        origin_ids = self._origin_ids.slice(start - first, end - first)
        return zip(range(start, end), map(_decode_line, entries, origin_ids, repeat(self._origins)), strict=False)

    def list_first_lines(self) -> list[LogLine]:
        """Return the oldest line of each pod, without decoding the other lines. Markers are ignored."""
        lines: list[LogLine] = []
        for origin_id, (_, _, is_marker) in enumerate(self._origins):
            if is_marker:
                continue
            index = next(self._origin_ids.find_indexes(origin_id), None)
            if index is not None:
                lines.append(self[self.first + index])
        return lines

    def list_markers(self) -> list[LogLine]:
        markers: list[LogLine] = []
        for origin_id, (_, _, is_marker) in enumerate(self._origins):
            if is_marker:
                markers += [self[self.first + index] for index in self._origin_ids.find_indexes(origin_id)]
        return markers


def _decode_line(entry: str, origin_id: int, origins: Sequence[tuple[str, str, bool]]) -> LogLine:
    pod, uid, marker = origins[origin_id]
    stamp, _, text = entry.partition("\n")
    return LogLine(pod, uid, stamp, text, marker)
