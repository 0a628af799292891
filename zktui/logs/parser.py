"""Parses the level, message and source of log lines in any common layout, and groups the lines into events.

An event is a message of one or more lines, including its stack trace. Log content is untrusted, so every pattern here
runs in linear time.
"""

from __future__ import annotations

import enum
import json
import re
from collections.abc import Sequence
from typing import cast

from msgspec import Struct

from zktui.core.log_buffer import LogLine


class LogLevel(enum.StrEnum):
    """The level of a log event. NONE is for a line without a level, such as a line of a stack trace."""

    NONE = ""
    TRACE = "TRACE"
    DEBUG = "DEBUG"
    INFO = "INFO"
    WARN = "WARN"
    ERROR = "ERROR"
    FATAL = "FATAL"


LEVEL_RANKS = {level: rank for rank, level in enumerate(LogLevel)}
"""A more severe level has a higher rank."""
_LEVELS_BY_NAME = {level.value: level for level in LogLevel}
"""A lookup through the enum itself would take as long as the rest of parsing a line."""


class ParsedLine(Struct, frozen=True, gc=False):
    level: LogLevel
    message: str
    source: str = ""
    """The thread, class and line number as the layout has them, or "" if the layout is unknown."""


_LEVEL_REGEX = "TRACE|DEBUG|INFO|WARN|ERROR|FATAL"
_TIME_REGEX = r"\[?(?:\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d(?:[,.]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?"

# conf/logback.xml of ZooKeeper 3.8 and 3.9, and the log4j.properties before it, all write
# `%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n`; thread names hold brackets themselves.
# The possessive quantifiers, and the skip to the first `]`, make a match three times as fast.
_ZOOKEEPER_PATTERN = re.compile(
    r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d[,.]\d++ ++(?:\[myid:[^\]]*+\] ++)?- ++"
    rf"({_LEVEL_REGEX}) ++\[([^\]]*+.*?)\] - (.*)",
    re.DOTALL | re.ASCII,
)
_GENERIC_PATTERN = re.compile(
    rf"{_TIME_REGEX} +(?:\[(?P<thread>.{{0,200}}?)\] +)?(?P<level>{_LEVEL_REGEX}) +(?P<rest>.*)", re.DOTALL
)
"""Matches the layouts of log4j, logback, Confluent and Strimzi, which differ only after the level."""
_LOGGER_PATTERN = re.compile(
    r"(?:\[(?P<thread>[^\]]{1,200})\] +)?(?P<logger>[\w$]+(?:\.[\w$]+)+(?: \([^ )]*\))?)(?: --?|:) "
)
"""Matches `%c - %m` and `[%t] %c: %m`."""
_CLASS_PATTERN = re.compile(r"[\w$]+(?:\.[\w$]+)+(?::\d+)?")
_BITNAMI_PATTERN = re.compile(
    rf"(?P<name>[\w-]{{1,40}}) +\d\d:\d\d:\d\d[.,]\d+ +(?P<level>{_LEVEL_REGEX}) +==> ?(?P<rest>.*)", re.DOTALL
)
"""Matches the lines that the scripts in Bitnami's images write around the server's log."""
_ANSI_COLOR_PATTERN = re.compile(r"\x1b\[[\d;]{0,20}m")
_LEVEL_WORD_PATTERN = re.compile(rf"\b({_LEVEL_REGEX})(?:ING)?\b")
_LEVEL_SEARCH_CHARS = 60
"""In a line with an unknown layout, a level is recognized only within this many leading characters."""


def parse_log_line(text: str) -> ParsedLine:
    """Return the level, message and source of a raw log line."""
    match = _ZOOKEEPER_PATTERN.match(text)
    if match is not None:
        level, source, message = match.groups()
        return ParsedLine(_LEVELS_BY_NAME[level], message, source)
    if text.startswith("{") and (parsed := _parse_json(text)) is not None:
        return parsed
    if (match := _GENERIC_PATTERN.match(text)) is not None:
        return _parse_generic(match)
    if " ==> " in text and (match := _BITNAMI_PATTERN.match(_ANSI_COLOR_PATTERN.sub("", text))) is not None:
        return ParsedLine(_LEVELS_BY_NAME[match["level"]], match["rest"], match["name"])
    level_match = _LEVEL_WORD_PATTERN.search(text, 0, _LEVEL_SEARCH_CHARS)
    return ParsedLine(_LEVELS_BY_NAME[level_match[1]] if level_match else LogLevel.NONE, text)


def _parse_generic(match: re.Match[str]) -> ParsedLine:
    level, thread, rest = _LEVELS_BY_NAME[match["level"]], match["thread"] or "", match["rest"]
    logger = _LOGGER_PATTERN.match(rest)
    if logger is not None:
        source = ":".join(filter(None, (thread or logger["thread"], logger["logger"])))
        return ParsedLine(level, rest[logger.end() :], source)
    # `%m (%c)` and `%m (%c) [%t]` are parsed from the end, because a message may contain brackets too.
    body = rest
    if rest.endswith("]") and (index := rest.rfind(") [")) >= 0:
        body, thread = rest[: index + 1], rest[index + 3 : -1]
    index = body.rfind(" (")
    if index < 0 or not body.endswith(")") or _CLASS_PATTERN.fullmatch(body, index + 2, len(body) - 1) is None:
        return ParsedLine(level, rest, thread)
    return ParsedLine(level, body[:index], ":".join(filter(None, (thread, body[index + 2 : -1]))))


# -- JSON lines: Logstash's encoder, log4j 2's layouts, ECS, and any other format with a level

_LEVEL_ALIASES = {"WARNING": "WARN", "ERR": "ERROR", "SEVERE": "ERROR", "CRITICAL": "FATAL", "NOTICE": "INFO"}
_LEVEL_FIELDS = ("level", "severity", "log.level", "loglevel", "levelname", "lvl")
_MESSAGE_FIELDS = ("message", "msg", "text", "log")
_LOGGER_FIELDS = ("logger_name", "loggername", "logger", "log.logger", "class")
_THREAD_FIELDS = ("thread_name", "threadname", "thread", "process.thread.name")
_TRACE_FIELDS = ("stack_trace", "error.stack_trace", "exception", "stacktrace", "thrown.extendedstacktrace")
_MAX_JSON_CHARS = 1_000_000
"""A longer line is not parsed as JSON."""
_MAX_JSON_DEPTH = 3


def _parse_json(text: str) -> ParsedLine | None:
    """Parse a JSON line. Return None if it is not an object, or has neither a level nor a message."""
    if len(text) > _MAX_JSON_CHARS:
        return None
    try:
        document = cast("object", json.loads(text))
    except (ValueError, RecursionError):
        return None
    fields = dict[str, str]()
    _flatten(document, "", fields, _MAX_JSON_DEPTH)
    level = next((_parse_level(fields[name]) for name in _LEVEL_FIELDS if name in fields), None)
    if level is None:
        # The level may be nested under another name, such as `data.level`.
        suffixes = tuple(f".{name}" for name in _LEVEL_FIELDS)
        level = next((_parse_level(value) for name, value in fields.items() if name.endswith(suffixes)), LogLevel.NONE)
    message = _get_first_field(fields, _MESSAGE_FIELDS)
    if not message and level is LogLevel.NONE:
        return None
    trace = _get_first_field(fields, _TRACE_FIELDS).partition("\n")[0]
    full_message = f"{message}: {trace}" if trace and trace not in message else message
    thread, logger = _get_first_field(fields, _THREAD_FIELDS), _get_first_field(fields, _LOGGER_FIELDS)
    source = ":".join(filter(None, (thread, logger)))
    return ParsedLine(level, full_message or text, source or "json")


def _flatten(document: object, prefix: str, fields: dict[str, str], depth: int) -> None:
    if not isinstance(document, dict):
        return
    for name, value in cast("dict[str, object]", document).items():
        key = prefix + name.casefold()
        if isinstance(value, str):
            fields.setdefault(key, value)
        elif depth > 1:
            _flatten(value, key + ".", fields, depth - 1)


def _get_first_field(fields: dict[str, str], names: tuple[str, ...]) -> str:
    return next((fields[name] for name in names if fields.get(name)), "")


def _parse_level(word: str) -> LogLevel:
    word = word.strip().upper()
    word = _LEVEL_ALIASES.get(word, word)
    return LogLevel(word) if word in LEVEL_RANKS else LogLevel.NONE


# -- multi-line events

_EVENT_START_PATTERN = re.compile(
    rf"{_TIME_REGEX}[ \]]|\{{|\[\d+[.,]\d+s\]|(?:{_LEVEL_REGEX})\b|[\w-]{{1,40}} +\d\d:\d\d:\d\d[.,]\d+ "
)
_UNLOGGED_ERROR_PATTERN = re.compile(
    r"(?:^|[\s.$:])\w{0,80}(?:Exception|Error)(?:$|[\s:])|^Killed|^# A fatal error|^Error occurred|insufficient memory"
)
"""Matches the serious errors that the JVM or a script writes without going through the logger."""
_THROWABLE_PATTERN = re.compile(r"[\w.$]{1,200}(?:Exception|Error)(?::|$)")


def starts_event(text: str) -> bool:
    """Return whether a line starts with a time, a level or a JSON object. Other lines continue the last event."""
    return _EVENT_START_PATTERN.match(text) is not None or (
        text.startswith("\x1b") and _EVENT_START_PATTERN.match(_ANSI_COLOR_PATTERN.sub("", text)) is not None
    )


def infer_level(text: str) -> LogLevel:
    """Return the level by which a line is filtered. A line without a level counts as ERROR if it looks like one."""
    level = parse_log_line(text).level
    if level is LogLevel.NONE and _UNLOGGED_ERROR_PATTERN.search(text, 0, 400) is not None:
        return LogLevel.ERROR
    return level


def infer_event_level(event: Sequence[LogLine]) -> LogLevel:
    """Return the highest level of an event's lines. The stack trace of a logged message has that message's level."""
    texts = [line.text for line in event]
    if parse_log_line(texts[0]).level:
        texts[1:] = [text for text in texts[1:] if not is_trace_line(text) or "OutOfMemoryError" in text]
    return max(map(infer_level, texts), key=LEVEL_RANKS.__getitem__)


def is_trace_line(text: str) -> bool:
    return text.startswith(_TRACE_PREFIXES) or _THROWABLE_PATTERN.match(text) is not None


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
        uid, text = line.uid, line.text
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
        head, count = self._heads.get(uid), self._continuation_counts.get(uid, 0)
        if line.marker:
            self.end_event(uid)  # later lines are from another container or pod
            return number
        continues = uid not in self._headerless or line.text.startswith(_TRACE_PREFIXES)
        if head is None or not continues or count + 1 >= MAX_EVENT_LINES or number - head >= MAX_EVENT_SPAN:
            if len(self._heads) >= MAX_EVENT_SPAN:
                self.clear()  # forget pods that were deleted long ago
            self._forget(uid)
            self._heads[uid] = number
            self._headerless.add(uid)
            return number
        self._continuation_counts[uid] = count + 1
        return head
