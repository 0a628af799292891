"""Filters the events of a merged log by member, level and text, optionally with context lines.

It also recognizes the lines that only log a poll by a probe or by zktui.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass

from msgspec import Struct, field

from zktui.core.log_buffer import LogLine
from zktui.core.zookeeper.own_sessions import mentions_own_session
from zktui.logs.markers import get_marker_run_id, split_marker
from zktui.logs.parser import LEVEL_RANKS, EventGrouper, LogLevel, infer_event_level, infer_level, parse_log_line
from zktui.logs.query import SearchQuery

_NO_SESSION_TEXT = "(no session established for client)"
_NO_DATA_TEXT = "Unable to read additional data from client, "
"""With session 0x0, this marks a connection that sent nothing: a port probe, or an unused connection."""
_ZERO_SESSION_PATTERN = re.compile(r", session = 0x0\b")
_CHALLENGE_TEXT, _EOF_TEXT = "Exception reading or writing challenge", "java.io.EOFException"
"""Together, these mark a connection to the election port that sent nothing, like those of `core.peer_connections`."""
_QUERY_PATTERN = re.compile(r"running stat$|The list of (?:known|enabled) four|This ZooKeeper instance is not current")
"""Matches what the AdminServer logs for a query, and what a server logs for its first four-letter word."""


def is_poll(text: str) -> bool:
    """Return whether a line only logs a four-letter word, an empty connection or a session's bookkeeping.

    Readiness probes and monitors, including zktui, cause such lines every second (NettyServerCnxn and NIOServerCnxn,
    "Processing srvr command from /10.2.0.7:51788"). ZooKeeper 3.4 also logs the opening and closing of each query's
    connection. Hiding those loses no client address, because a client's session line includes it.
    """
    if " command" in text or "running stat" in text:
        if " command from /" in text:
            return "Processing " in text
        if _QUERY_PATTERN.match(parse_log_line(text).message):
            return True
    if " socket connection f" in text and ("Accepted socket connection from /" in text or _NO_SESSION_TEXT in text):
        return True
    if _NO_DATA_TEXT in text and _ZERO_SESSION_PATTERN.search(text, text.index(_NO_DATA_TEXT)):
        return True
    return (_CHALLENGE_TEXT in text and _EOF_TEXT in text) or mentions_own_session(text) or _is_bookkeeping(text)


def _is_bookkeeping(text: str) -> bool:
    """Return whether a line has only the id of a session that begins or ends. Every zktui command leaves several."""
    return "ing global " in text and ("Committing global session 0x" in text or "Submitting global closeSess" in text)


class PollTraceFinder:
    """Finds the warnings about an empty election connection that have a stack trace, which `is_poll` cannot judge.

    Only the second line tells them from real failures. A warning stays visible if that line is in a later batch.
    """

    def __init__(self) -> None:
        self._in_trace: set[str] = set()
        """The UIDs of the pods whose latest line belongs to such a trace."""

    def find(self, lines: Sequence[LogLine]) -> set[int]:
        """Return the indexes of their lines in the next batch."""
        found, heads = set[int](), dict[str, int]()
        if not self._in_trace and not [line for line in lines if _CHALLENGE_TEXT in line.text]:
            return found
        for index, line in enumerate(lines):
            if (head := heads.pop(line.uid, None)) is not None and line.text.startswith(_EOF_TEXT):
                found |= {head, index}
                self._in_trace.add(line.uid)
            elif line.uid in self._in_trace and line.text.startswith("\tat "):
                found.add(index)
            else:
                self._in_trace.discard(line.uid)
                if _CHALLENGE_TEXT in line.text:
                    heads[line.uid] = index
        return found

    def drop(self, lines: Sequence[LogLine]) -> Sequence[LogLine]:
        found = self.find(lines)
        return [line for index, line in enumerate(lines) if index not in found] if found else lines


class LogFilter(Struct, frozen=True):
    """A filter that accepts or rejects whole events, so that a stack trace stays with its message."""

    query: SearchQuery = field(default_factory=SearchQuery)
    level: LogLevel = LogLevel.NONE
    """The minimum level. NONE accepts every level."""
    hidden_pods: frozenset[str] = frozenset()
    """The names of the pods whose lines are excluded."""
    show_polls: bool = False
    """Whether to include the lines that only log four-letter words and zktui's own sessions."""

    @property
    def is_restrictive(self) -> bool:
        """Whether the filter excludes more than polls."""
        return bool(self.query or self.level or self.hidden_pods)

    @property
    def accepts_all(self) -> bool:
        return self.show_polls and not self.is_restrictive

    def matches_line(self, line: LogLine) -> bool:
        """Return whether an event that consists of this line passes the filter."""
        if line.pod in self.hidden_pods:
            return False
        if line.marker:
            return self._matches_marker(line)
        if self.query and not self.query.matches(line.text, line.pod):
            return False
        if self.level and LEVEL_RANKS[infer_level(line.text)] < LEVEL_RANKS[self.level]:
            return False
        return not self.hides_poll(line.text)

    def hides_poll(self, text: str) -> bool:
        """Return whether the line is hidden as a poll. A query still finds the start and end of a client's session."""
        if self.show_polls or not is_poll(text):
            return False
        return not (_is_bookkeeping(text) and self.query.find_spans(text)) or mentions_own_session(text)

    def hides_source(self, line: LogLine) -> bool:
        """Return whether the member filter excludes a line. It keeps only the run steps that concern a shown member."""
        return line.pod in self.hidden_pods or bool(self.hidden_pods and not line.pod and get_marker_run_id(line))

    def _matches_marker(self, marker: LogLine) -> bool:
        if self.hides_source(marker):
            return False
        level, message = split_marker(marker)
        if not level:
            return True
        if self.level and LEVEL_RANKS[level] < LEVEL_RANKS[self.level]:
            return False
        return not self.query or self.query.matches(message, marker.pod)

    def __call__(self, event: Sequence[LogLine]) -> bool:
        """Return whether an event passes the filter, based on all its lines so far."""
        first = event[0]
        if len(event) == 1 or first.marker or first.pod in self.hidden_pods:
            return self.matches_line(first)
        if self.level and LEVEL_RANKS[infer_event_level(event)] < LEVEL_RANKS[self.level]:
            return False
        if self.query and not self.query.matches("\n".join(line.text for line in event), first.pod):
            return False
        return not self.hides_poll(first.text)


@dataclass(slots=True)
class _Entry:
    number: int
    """The line's position among those that could be emitted."""
    line: LogLine
    emitted: bool = False


class StreamFilter:
    """Applies a `LogFilter` to a stream. A matching event is emitted whole, even if only a late line of it matches."""

    def __init__(self, log_filter: LogFilter, context: int = 0) -> None:
        """Create a filter that also emits `context` lines before and after each match."""
        self._filter = log_filter
        self._before: deque[_Entry] = deque(maxlen=context)
        self._context = context
        self._after = 0
        """The number of context lines that remain to be emitted after the last match."""
        self._grouper = EventGrouper()
        self._poll_traces = PollTraceFinder()
        self._number = 0
        self._events: dict[str, list[_Entry]] = {}
        """The open event of each pod that has not matched so far, by pod UID."""
        self._matched: set[str] = set()
        """The UIDs of the pods whose open event has matched."""
        self._last_emitted = -1

    def feed(self, lines: Sequence[LogLine]) -> list[LogLine | None]:
        """Return the lines to emit, which may include earlier ones. None marks a gap of omitted lines."""
        log_filter = self._filter
        lines = lines if log_filter.show_polls else self._poll_traces.drop(lines)
        if not log_filter.is_restrictive:
            return [line for line in lines if log_filter.show_polls or line.marker or not is_poll(line.text)]
        if not (log_filter.query or log_filter.level):
            return [line for line in lines if log_filter.matches_line(line)]
        output: list[_Entry] = []
        for line in lines:
            if log_filter.hidden_pods and log_filter.hides_source(line):
                continue
            number, self._number = self._number, self._number + 1
            starts_event = self._grouper.find_head(number, line) == number
            if starts_event and not line.marker and log_filter.hides_poll(line.text):
                self._grouper.end_event(line.uid)
                self._number = number
                continue
            self._feed_entry(_Entry(number, line), starts_event, output)
        return self._mark_gaps(output)

    def _feed_entry(self, entry: _Entry, starts_event: bool, output: list[_Entry]) -> None:
        uid = entry.line.uid
        if starts_event:
            self._matched.discard(uid)
            self._events[uid] = []
        if uid not in self._matched:
            event = self._events.setdefault(uid, [])
            event.append(entry)
            if not self._filter([queued.line for queued in event]):
                if self._after:
                    self._after -= 1
                    self._emit(entry, output)
                elif self._context:
                    self._before.append(entry)
                return
            self._matched.add(uid)
            by_number = {queued.number: queued for queued in (*self._before, *event)}
            for queued in sorted(by_number.values(), key=_get_number):
                self._emit(queued, output)
            self._before.clear()
            event.clear()
        else:
            self._emit(entry, output)
        self._after = self._context

    def _emit(self, entry: _Entry, output: list[_Entry]) -> None:
        if not entry.emitted:
            entry.emitted = True
            output.append(entry)

    def _mark_gaps(self, entries: Sequence[_Entry]) -> list[LogLine | None]:
        lines: list[LogLine | None] = []
        for entry in entries:
            if self._context and self._last_emitted >= 0 and entry.number > self._last_emitted + 1:
                lines.append(None)
            self._last_emitted = max(self._last_emitted, entry.number)
            lines.append(entry.line)
        return lines


def _get_number(entry: _Entry) -> int:
    return entry.number
