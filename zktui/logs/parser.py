"""Reads log lines for their level, message and source, in whatever pattern the server was set up to write them.

Every expression here takes time in proportion to the line's length: whatever stands in a log comes from outside.

Which lines are one event: a message that has several lines, or a stack trace with what it is about.
"""

from __future__ import annotations

import enum
import json
import re
from collections.abc import Sequence
from typing import NamedTuple, cast

from zktui.core.log_buffer import LogLine


class Level(enum.StrEnum):
    """The level of a log event; NONE for a line that says none, such as one of a stack trace."""

    NONE = ""
    TRACE = "TRACE"
    DEBUG = "DEBUG"
    INFO = "INFO"
    WARN = "WARN"
    ERROR = "ERROR"
    FATAL = "FATAL"


RANKS = {level: rank for rank, level in enumerate(Level)}
"""Worse is higher."""
_BY_NAME = {level.value: level for level in Level}
"""Asking the enumeration itself takes as long as the rest of reading a line."""


class Event(NamedTuple):
    level: Level
    message: str
    source: str = ""
    """Thread, class and line number as the pattern has them; empty for a line of unknown form."""


_LEVELS = "TRACE|DEBUG|INFO|WARN|ERROR|FATAL"
_TIME = r"\[?(?:\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d(?:[,.]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]?"

# conf/logback.xml of ZooKeeper 3.8 and 3.9, and the log4j.properties before it, all write
# `%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n`; thread names hold brackets themselves.
_ZOOKEEPER = re.compile(
    r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d[,.]\d+ +(?:\[myid:[^\]]*\] +)?- +"
    rf"({_LEVELS}) +\[(.*?)\] - (.*)",
    re.DOTALL,
)
_HEADED = re.compile(rf"{_TIME} +(?:\[(?P<thread>.{{0,200}}?)\] +)?(?P<level>{_LEVELS}) +(?P<rest>.*)", re.DOTALL)
"""log4j, logback, Confluent's and Strimzi's images: what stands behind the level differs."""
_LOGGER = re.compile(r"(?:\[(?P<thread>[^\]]{1,200})\] +)?(?P<logger>[\w$]+(?:\.[\w$]+)+(?: \([^ )]*\))?)(?: --?|:) ")
"""`%c - %m` and `[%t] %c: %m`."""
_CLASS = re.compile(r"[\w$]+(?:\.[\w$]+)+(?::\d+)?")
_SCRIPT = re.compile(
    rf"(?P<name>[\w-]{{1,40}}) +\d\d:\d\d:\d\d[.,]\d+ +(?P<level>{_LEVELS}) +==> ?(?P<rest>.*)", re.DOTALL
)
"""What the scripts of Bitnami's images write around their servers' logs."""
_COLOUR = re.compile(r"\x1b\[[\d;]{0,20}m")
_WORD = re.compile(rf"\b({_LEVELS})(?:ING)?\b")
_FAR = 60
"""Cells into a line of unknown form within which a word is taken for its level."""


def read(text: str) -> Event:
    """What a raw log line says."""
    match = _ZOOKEEPER.match(text)
    if match is not None:
        return Event(_BY_NAME[match[1]], match[3], match[2])
    if text.startswith("{") and (event := _of_json(text)) is not None:
        return event
    if (match := _HEADED.match(text)) is not None:
        return _headed(match)
    if " ==> " in text and (match := _SCRIPT.match(_COLOUR.sub("", text))) is not None:
        return Event(_BY_NAME[match["level"]], match["rest"], match["name"])
    found = _WORD.search(text, 0, _FAR)
    return Event(_BY_NAME[found[1]] if found else Level.NONE, text)


def _headed(match: re.Match[str]) -> Event:
    level, thread, rest = _BY_NAME[match["level"]], match["thread"] or "", match["rest"]
    logger = _LOGGER.match(rest)
    if logger is not None:
        return Event(
            level, rest[logger.end() :], ":".join(filter(None, (thread or logger["thread"], logger["logger"])))
        )
    # `%m (%c)` and `%m (%c) [%t]`: from the end, since a message may have brackets too.
    body = rest
    if rest.endswith("]") and (at := rest.rfind(") [")) >= 0:
        body, thread = rest[: at + 1], rest[at + 3 : -1]
    at = body.rfind(" (")
    if at < 0 or not body.endswith(")") or _CLASS.fullmatch(body, at + 2, len(body) - 1) is None:
        return Event(level, rest, thread)
    return Event(level, body[:at], ":".join(filter(None, (thread, body[at + 2 : -1]))))


# -- JSON lines: Logstash's encoder, log4j 2's layouts, ECS, and whatever else has a level

_NAMED = {"WARNING": "WARN", "ERR": "ERROR", "SEVERE": "ERROR", "CRITICAL": "FATAL", "NOTICE": "INFO"}
_OF_LEVEL = ("level", "severity", "log.level", "loglevel", "levelname", "lvl")
_OF_MESSAGE = ("message", "msg", "text", "log")
_OF_LOGGER = ("logger_name", "loggername", "logger", "log.logger", "class")
_OF_THREAD = ("thread_name", "threadname", "thread", "process.thread.name")
_OF_TRACE = ("stack_trace", "error.stack_trace", "exception", "stacktrace", "thrown.extendedstacktrace")
_LARGEST = 1_000_000
"""Characters of a line that is read as JSON."""
_DEEP = 3


def _of_json(text: str) -> Event | None:
    """None for what is no JSON object, or says nothing that is known here."""
    if len(text) > _LARGEST:
        return None
    try:
        found = cast("object", json.loads(text))
    except (ValueError, RecursionError):
        return None
    fields = dict[str, str]()
    _flatten(found, "", fields, _DEEP)
    level = next((_level(fields[name]) for name in _OF_LEVEL if name in fields), None)
    if level is None:
        # Nested under a name of its own, such as `data.level`.
        ends = tuple(f".{name}" for name in _OF_LEVEL)
        level = next((_level(value) for name, value in fields.items() if name.endswith(ends)), Level.NONE)
    message = _first(fields, _OF_MESSAGE)
    if not message and level is Level.NONE:
        return None
    trace = _first(fields, _OF_TRACE).partition("\n")[0]
    told = f"{message}: {trace}" if trace and trace not in message else message
    source = ":".join(filter(None, (_first(fields, _OF_THREAD), _first(fields, _OF_LOGGER))))
    return Event(level, told or text, source or "json")


def _flatten(found: object, prefix: str, fields: dict[str, str], deep: int) -> None:
    if not isinstance(found, dict):
        return
    for name, value in cast("dict[str, object]", found).items():
        key = prefix + name.casefold()
        if isinstance(value, str):
            fields.setdefault(key, value)
        elif deep > 1:
            _flatten(value, key + ".", fields, deep - 1)


def _first(fields: dict[str, str], names: tuple[str, ...]) -> str:
    return next((fields[name] for name in names if fields.get(name)), "")


def _level(word: str) -> Level:
    word = word.strip().upper()
    word = _NAMED.get(word, word)
    return Level(word) if word in RANKS else Level.NONE


# -- events of several lines

_BEGINS = re.compile(rf"{_TIME}[ \]]|\{{|\[\d+[.,]\d+s\]|(?:{_LEVELS})\b|[\w-]{{1,40}} +\d\d:\d\d:\d\d[.,]\d+ ")
_GRAVE = re.compile(
    r"(?:^|[\s.$:])\w{0,80}(?:Exception|Error)(?:$|[\s:])|^Killed|^# A fatal error|^Error occurred|insufficient memory"
)
"""What a virtual machine or a script writes past the logger when something is badly wrong."""


def begins(text: str) -> bool:
    """Whether the line has a head of its own: a time, a level or an object. Others go on with the event before them."""
    return _BEGINS.match(text) is not None or (
        text.startswith("\x1b") and _BEGINS.match(_COLOUR.sub("", text)) is not None
    )


def gravity(text: str) -> Level:
    """The level by which a line is chosen: one that says none may still tell of an error."""
    level = read(text).level
    if level is Level.NONE and _GRAVE.search(text, 0, 400) is not None:
        return Level.ERROR
    return level


LONGEST = 1_000
"""Lines of one event; what follows is another. A log that has no heads at all is not one event for ever."""
FARTHEST = 5_000
"""Lines of all members between an event's first line and its last."""
YEAR = "202"
"""Nearly every line begins so, and needs no closer look."""
_TRACE = ("\t", " ", "Caused by: ", "Suppressed: ", "...")


def all_headed(lines: Sequence[LogLine]) -> bool:
    """Each plainly begins an event, as in most batches. Such lines can be handled together."""
    return not [line for line in lines if line[3][:3] != YEAR or line[4]]


class Grouper:
    """Tells for each line of a merged log by which line its event began. Members' lines may alternate."""

    def __init__(self) -> None:
        self._heads: dict[str, int] = {}
        """By the pod's UID, the first line of the event that may go on."""
        self._bare: set[str] = set()
        """Pods whose event began without time, level or object: only what looks like a stack trace goes on with it."""
        self._lines: dict[str, int] = {}
        """Lines that followed the first one."""

    def clear(self) -> None:
        self._heads.clear()
        self._bare.clear()
        self._lines.clear()

    def head(self, number: int, line: LogLine) -> int:
        """To be asked once for each line, in order; `number` rises by one each time. The line's own for a first one."""
        _, uid, _, text, marker = line
        if not marker and (text[:3] == YEAR or begins(text)):
            self._heads[uid] = number
            if uid in self._lines or uid in self._bare:
                self._forget(uid)
            return number
        return self._unheaded(number, line)

    def over(self, uid: str) -> None:
        """The event of this pod does not go on, whatever comes."""
        self._heads.pop(uid, None)
        self._forget(uid)

    def _forget(self, uid: str) -> None:
        self._lines.pop(uid, None)
        self._bare.discard(uid)

    def _unheaded(self, number: int, line: LogLine) -> int:
        uid = line.uid
        head, lines = self._heads.get(uid), self._lines.get(uid, 0)
        if line.marker:
            self.over(uid)  # what comes now is of another container or pod
            return number
        goes_on = uid not in self._bare or line.text.startswith(_TRACE)
        if head is None or not goes_on or lines + 1 >= LONGEST or number - head >= FARTHEST:
            if len(self._heads) >= FARTHEST:
                self.clear()  # pods that are long gone
            self._forget(uid)
            self._heads[uid] = number
            self._bare.add(uid)
            return number
        self._lines[uid] = lines + 1
        return head
