"""Parses the level, message and source of log lines in any common layout.

Log content is untrusted, so every pattern here runs in linear time.
"""

import enum
import json
import re
from typing import cast

from msgspec import Struct

from zktui.core.logs.json_fields import fill_arguments, format_trace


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
    trace: str = ""
    """The stack trace that a JSON line holds. Other layouts write it in the lines that follow."""

    @property
    def needs_level_column(self) -> bool:
        """Whether the level was parsed out of the line. In an unknown layout, it is still part of the message."""
        return bool(self.source) or self.level not in self.message[:_LEVEL_SEARCH_CHARS]


LEVEL_REGEX = "TRACE|DEBUG|INFO|WARN|ERROR|FATAL"
_LEVEL_FIELD_REGEX = rf"(?P<bracket>\[ ?)?(?P<level>{LEVEL_REGEX})(?(bracket) ?\])"
TIME_REGEX = r"\[?(?:\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d(?:[,.]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?"

# conf/logback.xml of ZooKeeper 3.8 and 3.9, and the log4j.properties before it, all write
# `%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n`; thread names hold brackets themselves.
# The possessive quantifiers, and the skip to the first `]`, make a match three times as fast.
_ZOOKEEPER_PATTERN = re.compile(
    r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d[,.]\d++ ++(?:\[myid:[^\]]*+\] ++)?- ++"
    rf"({LEVEL_REGEX}) ++\[([^\]]*+.*?)\] - (.*)",
    re.DOTALL | re.ASCII,
)
_GENERIC_PATTERN = re.compile(
    rf"{TIME_REGEX} +(?:\[(?P<thread>.{{0,200}}?)\] +)??{_LEVEL_FIELD_REGEX} +(?P<rest>.*)", re.DOTALL
)
"""Matches the layouts of log4j, logback, Confluent and Strimzi, which differ only after the level."""
_LEVEL_FIRST_PATTERN = re.compile(
    rf"{_LEVEL_FIELD_REGEX} +(?:\[(?P<thread>[^\]]{{0,200}})\] +)?{TIME_REGEX} +(?P<rest>.*)",
    re.DOTALL,
)
"""Matches `[%p] %d …`, `%p %d …` and `%p [%t] %d …`."""
_METHOD_PATTERN = re.compile(r"\[(?P<thread>.{1,200}?)\] (?P<logger>[\w$]++(?:\.[\w$]++)++(?: [\w$<>]++)?) - ")
"""Matches `[%t] %c %M - %m`, as Confluent for Kubernetes writes it."""
JVM_PREFIX_REGEX = r"(?:\[\d[\w.,:+ -]{0,40}\]){1,6}\[(?P<jvm_level>trace|debug|info|warning|error) {0,4}\]"
_JVM_PATTERN = re.compile(rf"{JVM_PREFIX_REGEX}(?:\[(?P<tags>[\w,]{{1,100}}) *\])? ?(?P<rest>.*)", re.DOTALL)
"""Matches the JVM's own log (-Xlog), such as `[2.500s][error][gc] message`."""
_LOGGER_PATTERN = re.compile(
    r"(?:\[(?P<thread>[^\]]{1,200})\] +)?(?P<logger>[\w$]+(?:\.[\w$]+)+(?: \([^ )]*\))?)(?: --?|:) "
)
"""Matches `%c - %m` and `[%t] %c: %m`."""
_TRAILING_LOGGER_PATTERN = re.compile(r"\((?<![^ ]\()(?P<logger>[\w$]++(?:\.[\w$]++)++(?::\d++)?)\)(?= \[|\Z)")
"""Matches the logger of `%m (%c)` and `%m (%c) [%t]`, as Confluent and Strimzi write it."""
_LOGGER_CLASS_PATTERN = re.compile(r"\.[A-Z][\w$]*+(?<!Exception)(?<!Error)(?::\d+)?\Z")
"""Tells a logger from the host name or the exception with which a message may end."""
_BITNAMI_PATTERN = re.compile(
    rf"(?P<name>[\w-]{{0,40}}) +\d\d:\d\d:\d\d[.,]\d+ +(?P<level>{LEVEL_REGEX}) +==> ?(?P<rest>.*)", re.DOTALL
)
"""Matches the lines that the scripts in Bitnami's images write around the server's log."""
_ANSI_COLOR_PATTERN = re.compile(r"\x1b\[[\d;]{0,20}m")
_SERVER_LINE_PATTERN = re.compile(
    r"myid[:=]|zookeeper\.server\.|o\.a\.z\.s|ServerCnxn|QuorumPeer\b|ZooKeeperServer\b|Processing \w{4} command"
)
_LEVEL_WORD_PATTERN = re.compile(rf"\b({LEVEL_REGEX})(?:ING)?\b")
_LEVEL_SEARCH_CHARS = 60
"""In a line with an unknown layout, a level is recognized only within this many leading characters."""


def parse_log_line(text: str) -> ParsedLine:
    """Return the level, message and source of a raw log line."""
    match = _ZOOKEEPER_PATTERN.match(text)
    if match is not None:
        level, source, message = match.groups()
        return ParsedLine(_LEVELS_BY_NAME[level], message, source)
    if "\x1b" in text and (plain := strip_colors(text)) != text:
        # Removing a code can form another, so only a line that is free of them is parsed again.
        if "\x1b" not in plain:
            return parse_log_line(plain)
        text = plain

    if text.startswith("{") and (parsed := _parse_json(text)) is not None:
        return parsed
    if (match := _GENERIC_PATTERN.match(text) or _LEVEL_FIRST_PATTERN.match(text)) is not None:
        return _parse_generic(match)
    if " ==> " in text and (match := _BITNAMI_PATTERN.match(text)) is not None:
        return ParsedLine(_LEVELS_BY_NAME[match["level"]], match["rest"], match["name"] or "script")
    if (match := _JVM_PATTERN.match(text)) is not None:
        return ParsedLine(_parse_level(match["jvm_level"]), match["rest"], match["tags"] or "jvm")

    level_match = _LEVEL_WORD_PATTERN.search(text, 0, _LEVEL_SEARCH_CHARS)
    return ParsedLine(_LEVELS_BY_NAME[level_match[1]] if level_match else LogLevel.NONE, text)


def expand_json(text: str) -> str:
    """Return the text in which to search for a line's words.

    If a JSON line holds its arguments or its exception in parts, the assembled message is put on a line before it.
    """
    if text[:1] != "{":
        return text
    has_parts = '"arguments"' in text or '"thrown"' in text or '"stepArray"' in text
    parsed = _parse_json(text) if has_parts else None
    return text if parsed is None else f"{parsed.message}\n{text}"


def strip_colors(text: str) -> str:
    """Remove ANSI color codes. Any other escape sequence stays, so that `sanitize` makes it visible."""
    return _ANSI_COLOR_PATTERN.sub("", text)


def is_server_info(text: str) -> bool:
    """Return whether the server wrote a line at the level INFO. Bitnami's script does so where the server does not."""
    return "INFO" in text and _SERVER_LINE_PATTERN.search(text) is not None


def strip_trailing_source(text: str) -> str:
    """Remove the logger and thread from the last line of a message that spans lines, if the layout puts them there."""
    trailing = _find_trailing_source(text)
    return trailing.message if trailing is not None and trailing.names_class else text


class _TrailingSource(Struct, frozen=True, gc=False):
    message: str
    logger: str
    thread: str

    @property
    def names_class(self) -> bool:
        return _LOGGER_CLASS_PATTERN.search(self.logger) is not None


def _find_trailing_source(text: str) -> _TrailingSource | None:
    """Split at the last logger, because both the message and the thread may contain brackets and parentheses."""
    text = text.rstrip()
    if not text.endswith((")", "]")):
        return None
    matches = list(_TRAILING_LOGGER_PATTERN.finditer(text))
    if not matches:
        return None

    last = matches[-1]
    thread = text[last.end() :]
    if thread and not thread.endswith("]"):
        return None
    return _TrailingSource(text[: last.start()].removesuffix(" "), last["logger"], thread[2:-1])


def _parse_generic(match: re.Match[str]) -> ParsedLine:
    level = _LEVELS_BY_NAME[match["level"]]
    thread = match["thread"] or ""
    rest = match["rest"]
    leading = _LOGGER_PATTERN.match(rest)
    if leading is None and match.re is _LEVEL_FIRST_PATTERN:
        leading = _METHOD_PATTERN.match(rest)

    # A message may itself begin like a logger, as `java.io.IOException: ` does.
    trailing = _find_trailing_source(rest)
    if trailing is not None and (leading is None or trailing.names_class):
        return ParsedLine(level, trailing.message, _join_source(trailing.thread or thread, trailing.logger))
    if leading is not None:
        return ParsedLine(level, rest[leading.end() :], _join_source(thread or leading["thread"], leading["logger"]))
    return ParsedLine(level, rest, thread)


def _join_source(thread: str | None, logger: str) -> str:
    return f"{thread}:{logger}" if thread else logger


# -- JSON lines: Logstash's encoder, log4j 2's layouts, logback's, ECS, and any other format with a level

_LEVEL_ALIASES = {"WARNING": "WARN", "ERR": "ERROR", "SEVERE": "ERROR", "CRITICAL": "FATAL", "NOTICE": "INFO"}
_LEVEL_FIELDS = ("level", "severity", "log.level", "loglevel", "levelname", "lvl")
_MESSAGE_FIELDS = ("message", "msg", "text", "log")
_LOGGER_FIELDS = ("logger_name", "loggername", "logger", "log.logger", "class")
_THREAD_FIELDS = ("thread_name", "threadname", "thread", "process.thread.name")
_TRACE_FIELDS = (
    "stack_trace",
    "error.stack_trace",
    "exception",
    "stacktrace",
    "thrown.extendedstacktrace",
    "exception.stacktrace",
)
_MAX_JSON_CHARS = 1_000_000
"""A longer line is not parsed as JSON."""
_MAX_JSON_DEPTH = 3


def _parse_json(text: str) -> ParsedLine | None:
    """Parse a JSON line. Return None if it is not an object, or has neither a level nor a message."""
    if len(text) > _MAX_JSON_CHARS:
        return None
    try:
        document = cast("dict[str, object]", json.loads(text))
    except ValueError, RecursionError:
        return None

    fields = dict[str, str]()
    _flatten(document, prefix="", fields=fields, depth=_MAX_JSON_DEPTH)
    level = _find_json_level(fields)
    template = _get_first_field(fields, _MESSAGE_FIELDS)
    message = fields.get("formattedmessage") or fill_arguments(template, document.get("arguments"))
    if not message and level is LogLevel.NONE:
        return None

    trace = _get_first_field(fields, _TRACE_FIELDS) or format_trace(document)
    exception = trace.partition("\n")[0]
    full_message = message if exception in message else ": ".join(filter(None, (message, exception)))
    thread = _get_first_field(fields, _THREAD_FIELDS)
    logger = _get_first_field(fields, _LOGGER_FIELDS)
    source = ":".join(filter(None, (thread, logger)))
    return ParsedLine(level, full_message or text, source or "json", trace)


def _find_json_level(fields: dict[str, str]) -> LogLevel:
    for name in _LEVEL_FIELDS:
        if name in fields:
            return _parse_level(fields[name])

    # The level may be nested under another name, such as `data.level`.
    suffixes = tuple(f".{name}" for name in _LEVEL_FIELDS)
    for name, value in fields.items():
        if name.endswith(suffixes):
            return _parse_level(value)
    return LogLevel.NONE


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
