"""Finds incident events in the members' logs, from the messages of ZooKeeper 3.4 to 3.9, the JVM and the disk.

Repetitions of one message are combined into a single event for as long as they continue.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from msgspec import Struct

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import expand_json
from zktui.core.zookeeper.own_sessions import mentions_own_session
from zktui.logs.incident.model import MAX_EVIDENCE_LINES, IncidentEvent
from zktui.util.text import format_count, format_duration, join_names, parse_timestamp


class LogSignature(Struct, frozen=True):
    """A kind of log line that indicates an incident event."""

    kind: str
    substring: str
    """Text that every such line contains. This check alone rejects most lines."""
    describe: Callable[[Sequence[str]], str]
    """Builds the event's text, from what `value_pattern` captured in each line."""
    value_pattern: re.Pattern[str] | None = None
    severe: bool = False


def _fixed_text(text: str) -> Callable[[Sequence[str]], str]:
    return lambda _: text


def _with_max_duration(template: str) -> Callable[[Sequence[str]], str]:
    """Return a function that fills the template with the longest captured duration."""

    def describe(values: Sequence[str]) -> str:
        longest = max((int(value) for value in values if value.isdecimal()), default=0)
        return template.format(f"{longest}ms" if longest < 1000 else format_duration(longest / 1000))

    return describe


def _with_distinct_values(template: str, limit: int = 4) -> Callable[[Sequence[str]], str]:
    """Return a function that fills the template with the distinct captured values."""

    def describe(values: Sequence[str]) -> str:
        names = list(dict.fromkeys(filter(None, values)))
        more = [f"{len(names) - limit} more"] if len(names) > limit else []
        return template.format(join_names([*names[:limit], *more], empty="(unknown)"))

    return describe


def _describe_expired(values: Sequence[str]) -> str:
    sessions = format_count(len(set(values)) or 1, "session")
    return f"Expired {sessions}; ephemeral znodes deleted"


_DURATION_PATTERN = re.compile(r"took (\d{1,12}) ?ms")
SIGNATURES = (
    LogSignature("leads", "LEADING - LEADER ELECTION TOOK", _fixed_text("Elected leader"), severe=True),
    LogSignature("follows", "FOLLOWING - LEADER ELECTION TOOK", _fixed_text("Joined as a follower")),
    LogSignature(
        "stepped-down",
        "Shutdown called. For the reason ",
        _with_distinct_values("Stepped down as leader: {}", limit=1),
        re.compile(r"For the reason (.{1,120})"),
        severe=True,
    ),
    LogSignature(
        "stepped-down",
        "shutdown Leader! reason: ",
        _with_distinct_values("Stepped down as leader: {}", limit=1),
        re.compile(r"reason: (.{1,120})"),
        severe=True,
    ),
    LogSignature(
        "leader-lost", "Exception when following the leader", _fixed_text("Lost connection to the leader"), severe=True
    ),
    LogSignature(
        "leader-lost", "Disconnected from leader (with", _fixed_text("Lost connection to the leader"), severe=True
    ),
    LogSignature(
        "fsync",
        "fsync-ing the write ahead log in",
        _with_max_duration("Slow disk: fsync took {}"),
        _DURATION_PATTERN,
        severe=True,
    ),
    LogSignature(
        "pause",
        "Detected pause in JVM or host machine",
        _with_max_duration("JVM paused for {} (garbage collection or CPU starvation)"),
        re.compile(r"approximately (\d{1,12}) ?ms"),
        severe=True,
    ),
    LogSignature(
        "expired", "Expiring session 0x", _describe_expired, re.compile(r"session 0x([0-9a-f]{1,16})"), severe=True
    ),
    LogSignature(
        "connections",
        "Too many connections from ",
        _with_distinct_values("Refused clients with too many connections: {}"),
        re.compile(r"connections from /?([^ ]{1,80})"),
        severe=True,
    ),
    LogSignature(
        "snap", "Getting a snapshot from leader", _fixed_text("Synced a full snapshot from the leader (SNAP)")
    ),
    LogSignature(
        "diff", "Getting a diff from the leader", _fixed_text("Synced missed transactions from the leader (DIFF)")
    ),
    LogSignature(
        "trunc",
        "Truncating log to get in sync with the leader",
        _fixed_text("Truncated transactions that the leader does not have (TRUNC)"),
        severe=True,
    ),
    LogSignature("memory", "java.lang.OutOfMemoryError", _fixed_text("Out of memory (OutOfMemoryError)"), severe=True),
    LogSignature("disk", "No space left on device", _fixed_text("Disk full"), severe=True),
    LogSignature(
        "unreachable",
        "Cannot open channel to ",
        _with_distinct_values("Cannot connect to server {}"),
        re.compile(r"channel to (\d{1,10})"),
    ),
    LogSignature("severe", "Severe unrecoverable error", _fixed_text("A critical thread failed"), severe=True),
    LogSignature("started", "Starting quorum peer", _fixed_text("Server started")),
)
SIGNATURE_SUBSTRINGS = tuple(signature.substring for signature in SIGNATURES)


def match_signature(text: str) -> LogSignature | None:
    for substring in SIGNATURE_SUBSTRINGS:  # a generator would take twice as long
        if substring in text:
            return SIGNATURES[SIGNATURE_SUBSTRINGS.index(substring)]
    return None


EVENT_GAP = 60.0
"""A repetition after more than this many seconds starts a new event."""


@dataclass(slots=True)
class _OpenEvent:
    signature: LogSignature
    started_at: float
    last_seen_at: float
    member: str
    count: int = 0
    values: list[str] = field(default_factory=list[str])
    first_lines: list[LogLine] = field(default_factory=list[LogLine])
    last_line: LogLine | None = None

    def add(self, line: LogLine, text: str, timestamp: float) -> None:
        self.last_seen_at = timestamp
        self.count += 1
        match = self.signature.value_pattern.search(text) if self.signature.value_pattern is not None else None
        if match is not None and len(self.values) < 10_000:
            self.values.append(match[1].strip())
        if len(self.first_lines) < MAX_EVIDENCE_LINES - 1:
            self.first_lines.append(line)
        else:
            self.last_line = line

    def to_event(self) -> IncidentEvent:
        signature = self.signature
        lines = list(self.first_lines)
        if self.last_line is not None:
            lines.append(self.last_line)
        return IncidentEvent(
            timestamp=self.started_at,
            until=self.last_seen_at,
            kind=signature.kind,
            member=self.member,
            text=signature.describe(self.values),
            severe=signature.severe,
            count=self.count,
            lines=tuple(lines),
        )


class IncidentScanner:
    """Scans log lines, which must be fed in order, for incident events."""

    def __init__(self) -> None:
        self._open: dict[tuple[str, str], _OpenEvent] = {}
        self._closed: list[IncidentEvent] = []

    def feed(self, lines: Iterable[LogLine]) -> None:
        for line in lines:
            text = expand_json(line.text)
            if line.marker or (signature := match_signature(text)) is None:
                continue
            timestamp = parse_timestamp(line.stamp)
            if timestamp is None or mentions_own_session(text):
                continue

            key = (line.uid, signature.kind)
            open_event = self._open.get(key)
            if open_event is None or timestamp - open_event.last_seen_at > EVENT_GAP:
                if open_event is not None:
                    self._closed.append(open_event.to_event())
                open_event = _OpenEvent(signature, started_at=timestamp, last_seen_at=timestamp, member=line.pod)
                self._open[key] = open_event
            open_event.add(line, text, timestamp)

    def list_events(self) -> list[IncidentEvent]:
        ongoing = (open_event.to_event() for open_event in self._open.values())
        return sorted([*self._closed, *ongoing], key=attrgetter("timestamp"))
