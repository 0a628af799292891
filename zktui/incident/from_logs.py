"""Finds incident events in the members' logs.

Repetitions of one message are combined into a single event for as long as they continue.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from zktui.core.logs.events import YEAR_PREFIX, starts_event
from zktui.core.logs.excerpts import MAX_TEXT_CHARS
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json, parse_log_line
from zktui.core.zookeeper.own_sessions import mentions_own_session
from zktui.incident.client_addresses import find_address, format_clients
from zktui.incident.model import (
    JOIN_KINDS,
    LEAVE_KINDS,
    MAX_EVIDENCE_LINES,
    ROLE_KINDS,
    SYNC_KINDS,
    EventKind,
    IncidentEvent,
    LoggedClient,
    RoleChange,
)
from zktui.incident.repeated_messages import LoggedWarning, MessageCounter, add_exception, parse_warning
from zktui.incident.role_tracker import RoleTracker, has_details
from zktui.incident.signatures import LogSignature, match_signature
from zktui.util.structs import replace
from zktui.util.text import parse_timestamp

EVENT_GAP = 60.0
"""A repetition after more than this many seconds starts a new event."""
MAX_VALUES = 10_000
MAX_SEPARATE_EVENTS = 200
"""After this many events, those of successive elections and starts are combined too."""
_ARRIVAL_KINDS = (*JOIN_KINDS, *SYNC_KINDS)
_TERM_KINDS = (*LEAVE_KINDS, EventKind.SESSIONS_EXPIRED)
_TRANSFER_KINDS = (EventKind.SNAP_SYNC, EventKind.DIFF_SYNC)


@dataclass(slots=True)
class _Occurrences:
    """The lines of one event."""

    signature: LogSignature
    started_at: float
    last_seen_at: float
    member: str
    roles: RoleTracker
    count: int = 0
    values: list[str] = field(default_factory=list[str])
    clients: dict[str, LoggedClient] = field(default_factory=dict[str, LoggedClient])
    first_lines: list[LogLine] = field(default_factory=list[LogLine])
    last_line: LogLine | None = None
    change_indexes: list[int] = field(default_factory=list[int])
    """The role changes in `roles` that the lines report, or those during which a sync took place."""

    def add(self, line: LogLine, text: str, timestamp: float) -> None:
        if self._is_echo(text):
            return
        self.last_seen_at = timestamp
        self.count += 1
        self.keep_line(line)
        pattern = self.signature.value_pattern
        if pattern is not None and len(self.values) < MAX_VALUES:
            # Some layouts put the logger's name after the message.
            match = pattern.search(parse_log_line(line.text).message) or pattern.search(text)
            if match is not None:
                self.values.append(match[1].strip())

    def keep_line(self, line: LogLine) -> None:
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
        changes = tuple(self.roles.changes[index] for index in self.change_indexes)
        is_voter_role = signature.kind in ROLE_KINDS and not self.roles.is_observer
        event = IncidentEvent(
            timestamp=self.started_at,
            until=self.last_seen_at,
            kind=signature.kind,
            member=self.member,
            text=signature.describe(self.values) + format_clients(clients),
            severe=signature.severe(self.values) if callable(signature.severe) else signature.severe,
            count=self.count,
            lines=tuple(lines),
            clients=clients,
            role_changes=changes if is_voter_role else (),
        )
        return _add_outcome(event, changes)


def _add_outcome(event: IncidentEvent, attempts: Sequence[RoleChange]) -> IncidentEvent:
    """Say how a join or a sync ended. Its own line only shows that it began."""
    failures = sum(attempt.has_failed for attempt in attempts)
    has_failed = failures == event.count
    if event.kind in _TRANSFER_KINDS:
        if sum(attempt.effective_at is not None for attempt in attempts) == event.count:
            return replace(event, text=f"Synced {event.text}")
        text = f"Began to sync {event.text}"
        if failures:
            text += ", but did not finish" if has_failed else f"; {failures} of {event.count} did not finish"
        return replace(event, text=text, severe=bool(failures) and event.kind is EventKind.SNAP_SYNC)

    if not has_failed:
        return event
    if event.kind is EventKind.LEADS:
        return replace(event, text="Elected leader, but no quorum synced with it")
    if event.kind is EventKind.FOLLOWS:
        return replace(event, text="Began to join the leader, but did not get in sync")
    return event


class IncidentScanner:
    """Scans log lines, which must be fed in order, for incident events."""

    def __init__(self) -> None:
        self._open: dict[tuple[str, EventKind], _Occurrences] = {}
        self._closed: list[_Occurrences] = []
        self._roles: dict[str, RoleTracker] = {}
        """By pod UID."""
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
            if has_details(text) and (timestamp := parse_timestamp(line.stamp)) is not None:
                self._get_roles(line).read_details(text, warning.text if warning else "", timestamp)

    def _get_roles(self, line: LogLine) -> RoleTracker:
        if line.uid not in self._roles:
            self._roles[line.uid] = RoleTracker(line.pod)
        return self._roles[line.uid]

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

        roles = self._get_roles(line)
        occurrences = self._find_event(signature, line, timestamp)
        if roles.is_echo(text, timestamp):
            occurrences.keep_line(line)
            return
        occurrences.add(line, text, timestamp)
        if signature.names_clients:
            occurrences.add_client(warning.text if warning else parse_log_line(line.text).message, timestamp)

        if signature.kind is EventKind.SERVER_STARTED:
            roles.note_restart()
        elif signature.kind in ROLE_KINDS:
            roles.add_change(signature.kind, text, timestamp)
        elif signature.kind in SYNC_KINDS:
            roles.note_sync(timestamp)
        is_sync_of_join = signature.kind in _TRANSFER_KINDS and roles.is_last(EventKind.FOLLOWS)
        if signature.kind in ROLE_KINDS or is_sync_of_join:
            occurrences.change_indexes.append(len(roles.changes) - 1)

    def _find_event(self, signature: LogSignature, line: LogLine, timestamp: float) -> _Occurrences:
        """Return the event that a line continues, or a new one."""
        if len(self._closed) < MAX_SEPARATE_EVENTS:
            for kind in _list_ended_kinds(signature.kind):
                self._close(line.uid, kind)

        key = (line.uid, signature.kind)
        if key in self._open and timestamp - self._open[key].last_seen_at > EVENT_GAP:
            self._close(*key)
        if key not in self._open:
            roles = self._get_roles(line)
            self._open[key] = _Occurrences(signature, timestamp, timestamp, line.pod, roles)
        return self._open[key]

    def _close(self, uid: str, kind: EventKind) -> None:
        if (occurrences := self._open.pop((uid, kind), None)) is not None:
            self._closed.append(occurrences)

    def list_events(self) -> list[IncidentEvent]:
        """Return the events of the known messages."""
        events = (occurrences.to_event() for occurrences in (*self._closed, *self._open.values()))
        return sorted(events, key=attrgetter("timestamp"))

    def list_current_changes(self, uid: str) -> list[RoleChange]:
        """Return the role changes of a pod's server, voter or observer, since it last started."""
        roles = self._roles.get(uid)
        return [] if roles is None else roles.current_changes

    def list_epochs(self) -> set[int]:
        return {epoch for roles in self._roles.values() for epoch in roles.epochs}

    def count_other_messages(self) -> MessageCounter:
        """Return the other warnings and errors. Call it after the last line."""
        while self._warnings:
            self._messages.add(self._warnings.popitem()[1])
        return self._messages


def _list_ended_kinds(kind: EventKind) -> Sequence[EventKind]:
    """Keep starts and elections apart that follow each other closely. One may be planned, and the other not."""
    if kind is EventKind.SERVER_STARTED:
        return (kind, *_ARRIVAL_KINDS, *_TERM_KINDS, EventKind.PEER_UNREACHABLE)
    if kind in _ARRIVAL_KINDS:
        return _TERM_KINDS
    return _ARRIVAL_KINDS if kind in LEAVE_KINDS else ()
