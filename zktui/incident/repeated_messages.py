"""Finds the warnings and errors that the servers repeat, and that zktui has no name for."""

import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from zktui.core.logs.events import starts_event, starts_trace
from zktui.core.logs.excerpts import MAX_TEXT_CHARS
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LEVEL_RANKS, LogLevel, parse_log_line, strip_colors
from zktui.core.logs.polls import is_poll
from zktui.core.logs.quote_selection import make_quotable
from zktui.core.zookeeper.log_quote import strip_packages
from zktui.incident.client_addresses import find_address
from zktui.incident.model import MAX_EVIDENCE_LINES, EventKind, IncidentEvent, LoggedClient
from zktui.incident.routine_messages import is_routine
from zktui.util.text import parse_timestamp, summarize_names

MAX_DISTINCT = 10_000
"""The most different messages that are counted in one log."""
MIN_REPEATS = 2
MIN_TLS_REPEATS = 10
"""A zktui process may poll a TLS port once in plain text, and once without a certificate. Netty logs no address."""
_OWN_TLS_PATTERN = re.compile(r"NotSslRecordException|Empty \w+ certificate chain|null cert chain")
_VARIABLE_PATTERN = re.compile(r"/[^\s,]*|\b[^\W\d]*+\d\w*")
"""Matches the addresses, paths, ids and numbers in which the repetitions of one message differ."""
_ZNODE_DATA_PATTERN = re.compile(r'(mismatch on txn|Dumping request buffer)[^"]*')


def hide_znode_data(text: str) -> str:
    """Cut off the messages that go on with a whole transaction or request."""
    return _ZNODE_DATA_PATTERN.sub(r"\1…", text)


@dataclass(slots=True)
class LoggedWarning:
    """A message of the level WARN or above."""

    line: LogLine
    level: LogLevel
    text: str
    """The message, and its exception on a second line."""
    is_known: bool = False
    """Whether one of its lines has made an event of another kind."""


def parse_warning(line: LogLine) -> LoggedWarning | None:
    text = line.text
    may_be_warning = "WARN" in text or "ERROR" in text or "FATAL" in text or text.startswith("{")
    if not may_be_warning or not starts_event(text):
        return None
    parsed = parse_log_line(text)
    if LEVEL_RANKS[parsed.level] < LEVEL_RANKS[LogLevel.WARN]:
        return None
    return LoggedWarning(line, parsed.level, parsed.message[:MAX_TEXT_CHARS])


def add_exception(warning: LoggedWarning, text: str) -> None:
    """Take a later line of the warning, if it is the first that names an exception."""
    text = strip_colors(text[:MAX_TEXT_CHARS])
    if "\n" not in warning.text and starts_trace(text) and text not in warning.text:
        warning.text += f"\n{text}"


@dataclass(slots=True)
class _Repetitions:
    first: LoggedWarning
    lines: list[LogLine] = field(default_factory=list[LogLine])
    """The first lines of each member, and the last one."""
    counts: Counter[str] = field(default_factory=Counter[str])
    """How often each member has logged the message."""

    @property
    def is_repeated(self) -> bool:
        """Count each member by itself, because all of them log the same at their start."""
        needed = MIN_TLS_REPEATS if _OWN_TLS_PATTERN.search(self.first.text) else MIN_REPEATS
        return max(self.counts.values()) >= needed

    def to_event(self) -> IncidentEvent:
        lines = sorted(self.lines, key=_get_time)
        members = sorted(self.counts)
        quote = make_quotable(strip_packages(hide_znode_data(self.first.text)).replace("\n", " / "))
        origin = f" on {summarize_names(members)}" if len(members) > 1 else ""
        ip = find_address(quote)
        return IncidentEvent(
            timestamp=_get_time(lines[0]),
            until=_get_time(lines[-1]),
            kind=EventKind.REPEATED,
            member="" if origin else members[0],
            text=f'{self.first.level}{origin}: "{quote}"',
            severe=self.first.level is not LogLevel.WARN,
            count=self.counts.total(),
            lines=(*lines[:-1][: MAX_EVIDENCE_LINES - 1], lines[-1]),
            clients=() if ip is None else (LoggedClient(ip, _get_time(self.first.line)),),
        )


class MessageCounter:
    """Counts the messages that differ only in their values."""

    def __init__(self) -> None:
        self.by_pattern: dict[str, _Repetitions] = {}

    def add(self, warning: LoggedWarning) -> None:
        if warning.is_known or is_poll(warning.text) or parse_timestamp(warning.line.stamp) is None:
            return
        pattern = _VARIABLE_PATTERN.sub("_", warning.text)
        if pattern not in self.by_pattern:  # Judging each repetition would take most of the scan's time.
            if len(self.by_pattern) >= MAX_DISTINCT or is_routine(warning.text):
                return
            self.by_pattern[pattern] = _Repetitions(warning)

        repetitions = self.by_pattern[pattern]
        repetitions.counts[warning.line.pod] += 1
        del repetitions.lines[MAX_EVIDENCE_LINES - 1 :]
        repetitions.lines.append(warning.line)


def list_repeated(counters: Iterable[MessageCounter]) -> list[IncidentEvent]:
    """Return one event for each message that is repeated in any of the logs, the most frequent first."""
    merged: dict[str, _Repetitions] = {}
    for counter in counters:
        for pattern, repetitions in counter.by_pattern.items():
            total = merged.setdefault(pattern, _Repetitions(repetitions.first))
            total.lines += repetitions.lines
            total.counts += repetitions.counts
    events = [repetitions.to_event() for repetitions in merged.values() if repetitions.is_repeated]
    return sorted(events, key=lambda event: -event.count)


def _get_time(line: LogLine) -> float:
    return parse_timestamp(line.stamp) or 0.0
