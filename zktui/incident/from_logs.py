"""Finds incident events in the members' logs.

Repetitions of one message are combined into a single event for as long as they continue.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from operator import attrgetter

from zktui.core.logs.events import YEAR_PREFIX, starts_event
from zktui.core.logs.excerpts import MAX_TEXT_CHARS
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json, parse_log_line
from zktui.core.zookeeper.own_sessions import mentions_own_session
from zktui.incident.client_addresses import find_address, format_clients
from zktui.incident.model import MAX_EVIDENCE_LINES, IncidentEvent, LoggedClient
from zktui.incident.repeated_messages import LoggedWarning, MessageCounter, add_exception, parse_warning
from zktui.incident.signatures import LogSignature, match_signature
from zktui.util.text import parse_timestamp

EVENT_GAP = 60.0
"""A repetition after more than this many seconds starts a new event."""
MAX_VALUES = 10_000
MAX_SEPARATE_EVENTS = 200
"""After this many events, those of successive elections are combined too."""
_JOIN_KINDS = ("leads", "follows", "snap", "diff", "trunc")
_LEAVE_KINDS = ("leader-lost", "stepped-down")


@dataclass(slots=True)
class _OpenEvent:
    signature: LogSignature
    started_at: float
    last_seen_at: float
    member: str
    count: int = 0
    values: list[str] = field(default_factory=list[str])
    clients: dict[str, LoggedClient] = field(default_factory=dict[str, LoggedClient])
    first_lines: list[LogLine] = field(default_factory=list[LogLine])
    last_line: LogLine | None = None

    def add(self, line: LogLine, text: str, timestamp: float) -> None:
        if self._is_echo(text):
            return
        self.last_seen_at = timestamp
        self.count += 1
        match = self.signature.value_pattern.search(text) if self.signature.value_pattern is not None else None
        if match is not None and len(self.values) < MAX_VALUES:
            self.values.append(match[1].strip())
        if len(self.first_lines) < MAX_EVIDENCE_LINES - 1:
            self.first_lines.append(line)
        else:
            self.last_line = line

    def add_client(self, message: str, timestamp: float) -> None:
        ip = find_address(message[:MAX_TEXT_CHARS])
        if ip is not None and len(self.clients) < MAX_VALUES:
            self.clients.setdefault(ip, LoggedClient(ip, timestamp))

    def _is_echo(self, text: str) -> bool:
        """A server with Netty logs a refusal as INFO, and again as the exception of a warning."""
        if "CloseRequestException" not in text or not self.first_lines:
            return False
        return "CloseRequestException" not in (self.last_line or self.first_lines[-1]).text

    def to_event(self) -> IncidentEvent:
        signature = self.signature
        lines = list(self.first_lines)
        if self.last_line is not None:
            lines.append(self.last_line)
        clients = tuple(self.clients.values())
        return IncidentEvent(
            timestamp=self.started_at,
            until=self.last_seen_at,
            kind=signature.kind,
            member=self.member,
            text=signature.describe(self.values) + format_clients(clients),
            severe=signature.severe(self.values) if callable(signature.severe) else signature.severe,
            count=self.count,
            lines=tuple(lines),
            clients=clients,
        )


class IncidentScanner:
    """Scans log lines, which must be fed in order, for incident events."""

    def __init__(self) -> None:
        self._open: dict[tuple[str, str], _OpenEvent] = {}
        self._closed: list[IncidentEvent] = []
        self._warnings: dict[str, LoggedWarning] = {}
        """The warning whose stack trace may follow, by pod UID."""
        self._messages = MessageCounter()

    def feed(self, lines: Iterable[LogLine]) -> None:
        for line in lines:
            if line.marker:
                continue
            warning = self._track_warning(line)
            text = expand_json(line.text)
            if (signature := match_signature(text)) is not None:
                self._add_match(signature, line, text, warning)

    def _track_warning(self, line: LogLine) -> LoggedWarning | None:
        """Return the warning that the line begins or continues."""
        if (warning := self._warnings.get(line.uid)) is not None:
            if not line.text.startswith(YEAR_PREFIX) and not starts_event(line.text):
                add_exception(warning, line.text)
                return warning
            self._messages.add(self._warnings.pop(line.uid))

        if (warning := parse_warning(line)) is not None:
            self._warnings[line.uid] = warning
        return warning

    def _add_match(self, signature: LogSignature, line: LogLine, text: str, warning: LoggedWarning | None) -> None:
        if warning is not None:
            warning.is_known = True
        timestamp = parse_timestamp(line.stamp)
        if timestamp is None or mentions_own_session(text):
            return
        if signature.names_clients and warning is not None and mentions_own_session(warning.text):
            return

        self._close_earlier_role(line.uid, signature.kind)
        key = (line.uid, signature.kind)
        open_event = self._open.get(key)
        if open_event is None or timestamp - open_event.last_seen_at > EVENT_GAP:
            if open_event is not None:
                self._closed.append(open_event.to_event())
            open_event = _OpenEvent(signature, started_at=timestamp, last_seen_at=timestamp, member=line.pod)
            self._open[key] = open_event
        open_event.add(line, text, timestamp)
        if signature.names_clients:
            open_event.add_client(warning.text if warning else parse_log_line(line.text).message, timestamp)

    def _close_earlier_role(self, uid: str, kind: str) -> None:
        """Keep elections apart that follow each other closely. One may be planned, and the other not."""
        if kind not in (*_JOIN_KINDS, *_LEAVE_KINDS) or len(self._closed) >= MAX_SEPARATE_EVENTS:
            return
        for earlier_kind in _LEAVE_KINDS if kind in _JOIN_KINDS else _JOIN_KINDS:
            if (open_event := self._open.pop((uid, earlier_kind), None)) is not None:
                self._closed.append(open_event.to_event())

    def list_events(self) -> list[IncidentEvent]:
        """Return the events of the known messages."""
        ongoing = (open_event.to_event() for open_event in self._open.values())
        return sorted([*self._closed, *ongoing], key=attrgetter("timestamp"))

    def count_other_messages(self) -> MessageCounter:
        """Return the other warnings and errors. Call it after the last line."""
        while self._warnings:
            self._messages.add(self._warnings.popitem()[1])
        return self._messages
