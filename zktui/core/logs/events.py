"""Groups log lines into events. An event is a message of one or more lines, including its stack trace."""

import re
from collections.abc import Sequence

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import (
    JVM_PREFIX_REGEX,
    LEVEL_RANKS,
    LEVEL_REGEX,
    TIME_REGEX,
    LogLevel,
    parse_log_line,
    strip_colors,
)

_EVENT_STARTS = (
    rf"{TIME_REGEX}[ \]]",
    r"\{",
    rf"(?:\[ ?)?(?:{LEVEL_REGEX})\b",
    rf"(?:\d{{1,12}} +)?\[.{{1,200}}?\] +(?:{LEVEL_REGEX}) ",  # the thread first, as slf4j-simple writes it
    r"[\w-]{0,40} +\d\d:\d\d:\d\d[.,]\d+ ",  # Bitnami's scripts
    # The JVM writes the following itself, so they are no part of the server's last message.
    JVM_PREFIX_REGEX,
    r"\[\d+[.,]\d+s\]",
    r"(?:\d+[.,]\d+: )?\[(?:Full )?GC ",
    r'Exception in thread "',
    r"# (?:A fatal error|There is insufficient memory)",
)
_EVENT_START_PATTERN = re.compile("|".join(_EVENT_STARTS))
_UNLOGGED_ERROR_PATTERN = re.compile(
    r"(?:^|[\s.$:])\w{0,80}(?:Exception|Error)(?:$|[\s:])|^Killed|^# A fatal error|^Error occurred|insufficient memory"
)
"""Matches the serious errors that the JVM or a script writes without going through the logger."""
_THROWABLE_PATTERN = re.compile(r"[\w.$]{1,200}(?:Exception|Error)(?::|$)")
_FRAME_PATTERN = re.compile(r"\s++(?:at [^\s(]++\(|\.\.\. \d+ (?:more|common frames omitted))")


def starts_event(text: str) -> bool:
    """Return whether a line starts with a time, a level or a JSON object. Other lines continue the last event."""
    if _EVENT_START_PATTERN.match(text) is not None:
        return True
    return text.startswith("\x1b") and _EVENT_START_PATTERN.match(strip_colors(text)) is not None


def infer_level(text: str) -> LogLevel:
    """Return the level by which a line is filtered. A line without a level counts as ERROR if it looks like one."""
    level = parse_log_line(text).level
    if level is LogLevel.NONE and is_unlogged_error(text):
        return LogLevel.ERROR
    return level


def is_unlogged_error(text: str) -> bool:
    return _UNLOGGED_ERROR_PATTERN.search(text, 0, 400) is not None


def infer_event_level(event: Sequence[LogLine]) -> LogLevel:
    """Return the highest level of an event's lines. The stack trace of a logged message has that message's level."""
    message, *rest = [line.text for line in event]
    if parse_log_line(message).level:
        rest = [text for text in rest if not is_trace_line(text) or "OutOfMemoryError" in text]
    return max(map(infer_level, [message, *rest]), key=LEVEL_RANKS.__getitem__)


def is_trace_line(text: str) -> bool:
    return continues_trace(text) or starts_trace(text)


def starts_trace(text: str) -> bool:
    """Return whether a line begins with the name of an exception."""
    return _THROWABLE_PATTERN.match(text) is not None


def continues_trace(text: str) -> bool:
    return text.startswith(_TRACE_PREFIXES) and not starts_event(text)


def is_frame(text: str) -> bool:
    """Return whether a line is a frame of a Java stack trace, or stands for several, as `... 3 more` does."""
    return _FRAME_PATTERN.match(text) is not None


MAX_EVENT_LINES = 1_000
"""A new event starts after this many lines, so that a log without headers is not one endless event."""
MAX_EVENT_SPAN = 5_000
"""The maximum number of lines, of all members, between an event's first line and its last."""
YEAR_PREFIX = "202"
"""Nearly every line starts with this prefix, and needs no further check."""
_TRACE_PREFIXES = ("\t", " ", "Caused by: ", "Suppressed: ", "...")


def all_start_events(lines: Sequence[LogLine]) -> bool:
    """Return whether every line obviously starts an event. Most batches do, and can then be processed in bulk."""
    return not [line for line in lines if line.text[:3] != YEAR_PREFIX or line.marker]


class EventGrouper:
    """Finds the first line of the event that each line of a merged log belongs to. Members' lines may interleave."""

    def __init__(self) -> None:
        self._heads: dict[str, int] = {}
        """The number of the first line of each pod's open event, by pod UID."""
        self._headerless: set[str] = set()
        """The pods whose open event has no time, level or object. Only stack trace lines continue such an event."""
        self._continuation_counts: dict[str, int] = {}
        """The number of lines after the first in each pod's open event."""

    def clear(self) -> None:
        self._heads.clear()
        self._headerless.clear()
        self._continuation_counts.clear()

    def find_head(self, number: int, line: LogLine) -> int:
        """Return the number of the first line of this line's event, which is `number` if the line starts one.

        Call this once for each line, in order, with consecutive numbers.
        """
        uid = line.uid
        text = line.text
        if not line.marker and (text[:3] == YEAR_PREFIX or starts_event(text)):
            self._heads[uid] = number
            if uid in self._continuation_counts or uid in self._headerless:
                self._forget(uid)
            return number
        return self._find_head_without_header(number, line)

    def end_event(self, uid: str) -> None:
        """End the pod's open event, so that no later line continues it."""
        self._heads.pop(uid, None)
        self._forget(uid)

    def _forget(self, uid: str) -> None:
        self._continuation_counts.pop(uid, None)
        self._headerless.discard(uid)

    def _find_head_without_header(self, number: int, line: LogLine) -> int:
        uid = line.uid
        if line.marker:
            self.end_event(uid)  # later lines are from another container or pod
            return number

        head = self._heads.get(uid)
        count = self._continuation_counts.get(uid, 0) + 1
        continues = uid not in self._headerless or line.text.startswith(_TRACE_PREFIXES)
        if head is not None and continues and count < MAX_EVENT_LINES and number - head < MAX_EVENT_SPAN:
            self._continuation_counts[uid] = count
            return head

        if len(self._heads) >= MAX_EVENT_SPAN:
            self.clear()  # forget pods that were deleted long ago
        self._forget(uid)
        self._heads[uid] = number
        self._headerless.add(uid)
        return number
