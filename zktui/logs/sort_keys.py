"""Sort keys that merge logs by the kubelets' timestamps, and keep each member's lines in their written order."""

from collections.abc import Sequence

from zktui.core.logs.events import MAX_EVENT_LINES, YEAR_PREFIX, all_start_events, continues_trace, starts_event
from zktui.core.logs.log_buffer import LogLine
from zktui.util.text import parse_timestamp

KeyedLine = tuple[str, LogLine]
"""A line with its sort key."""
WHOLE_SECOND_CHARS = len("2026-01-31T14:05:09")
MAX_CONTINUATION_DELAY = 1.0
"""A line without a header keeps its own time if it was written more than this many seconds after the last header."""


def stamp_sort_key(stamp: str) -> str:
    """Return a key that sorts UTC RFC 3339 stamps of any precision as text, so that `…:20Z` precedes `…:20.5Z`."""
    return stamp.removesuffix("Z")


class LineKeyer:
    """Assigns merge keys to the lines of one member.

    The keys never decrease, so a merge keeps the member's order even if its node's clock was set back. All lines of an
    event get the key of its first line, so that no other member's line comes between them. A marker has its own
    time, which may come from another clock, and so does not affect later keys.
    """

    __slots__ = ("_continuation_count", "_has_header", "key")

    def __init__(self) -> None:
        self.key = ""
        """The most recently assigned key."""
        self._has_header = False
        self._continuation_count = 0

    def assign_keys(self, lines: Sequence[LogLine]) -> list[str]:
        """Return the key of each line, like `assign_key`."""
        keys = [line.stamp.removesuffix("Z") for line in lines]
        if keys and self.key <= keys[0] and keys == sorted(keys) and all_start_events(lines):
            self.assign_key(lines[-1])
            return keys
        return [self.assign_key(line) for line in lines]

    def assign_key(self, line: LogLine) -> str:
        if line.marker:
            self._has_header = False
            return max(self.key, stamp_sort_key(line.stamp))
        if line.text[:3] == YEAR_PREFIX or starts_event(line.text):
            self._has_header = True
            self._continuation_count = 0
        elif self._has_header and self._continuation_count < MAX_EVENT_LINES and self._is_prompt(line):
            self._continuation_count += 1
            return self.key
        if (key := stamp_sort_key(line.stamp)) > self.key:
            self.key = key
        return self.key

    def _is_prompt(self, line: LogLine) -> bool:
        """Return whether a line was written together with the last header, unlike a script's later output."""
        if line.stamp[:WHOLE_SECOND_CHARS] == self.key[:WHOLE_SECOND_CHARS] or continues_trace(line.text):
            return True
        written_at = parse_timestamp(line.stamp)
        header_at = parse_timestamp(f"{self.key}Z")
        return written_at is None or header_at is None or written_at - header_at <= MAX_CONTINUATION_DELAY
