"""What in a member's log tells of an incident: the words of ZooKeeper 3.4 to 3.9, of its JVM and of its disk.

Gathers what members' logs tell, the same thing once for as long as it goes on.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from msgspec import Struct

from zktui.core.log_buffer import LogLine
from zktui.logs.incident.model import EVIDENCE, Happening
from zktui.util.text import format_count, join_names, parse_timestamp


class Sign(Struct, frozen=True):
    kind: str
    key: str
    """A piece of text that every such line has: most lines are passed over by it alone."""
    told: Callable[[Sequence[str]], str]
    """The sentence behind the member's name, by what `value` found in each line."""
    value: re.Pattern[str] | None = None
    grave: bool = False


def _plain(text: str) -> Callable[[Sequence[str]], str]:
    return lambda _: text


def _most(text: str) -> Callable[[Sequence[str]], str]:
    """With the highest number that was told."""

    def told(values: Sequence[str]) -> str:
        most = max((int(value) for value in values if value.isdecimal()), default=0)
        return text.format(f"{most} ms" if most < 10_000 else f"{most / 1000:.0f} s")

    return told


def _each(text: str, most: int = 4) -> Callable[[Sequence[str]], str]:
    """With everything that was named, once each."""

    def told(values: Sequence[str]) -> str:
        names = list(dict.fromkeys(filter(None, values)))
        more = [f"{len(names) - most} more"] if len(names) > most else []
        return text.format(join_names([*names[:most], *more], empty="another"))

    return told


def _expired(values: Sequence[str]) -> str:
    return f"expired {format_count(len(set(values)), 'session')}: their ephemeral znodes went too"


_MS = re.compile(r"took (\d{1,12}) ?ms")
SIGNS = (
    Sign("leads", "LEADING - LEADER ELECTION TOOK", _plain("was elected leader"), grave=True),
    Sign("follows", "FOLLOWING - LEADER ELECTION TOOK", _plain("follows a leader")),
    Sign(
        "stepped-down",
        "Shutdown called. For the reason ",
        _each("stopped leading: {}", 1),
        re.compile(r"For the reason (.{1,120})"),
        grave=True,
    ),
    Sign(
        "stepped-down",
        "shutdown Leader! reason: ",
        _each("stopped leading: {}", 1),
        re.compile(r"reason: (.{1,120})"),
        grave=True,
    ),
    Sign("leader-lost", "Exception when following the leader", _plain("lost its leader"), grave=True),
    Sign("leader-lost", "Disconnected from leader (with", _plain("lost its leader"), grave=True),
    Sign("fsync", "fsync-ing the write ahead log in", _most("waited for its disk: an fsync took {}"), _MS, grave=True),
    Sign(
        "pause",
        "Detected pause in JVM or host machine",
        _most("stood still for {}: garbage collection, or a node without CPU"),
        re.compile(r"approximately (\d{1,12}) ?ms"),
        grave=True,
    ),
    Sign("expired", "Expiring session 0x", _expired, re.compile(r"session 0x([0-9a-f]{1,16})"), grave=True),
    Sign(
        "connections",
        "Too many connections from ",
        _each("refused clients that have too many connections: {}"),
        re.compile(r"connections from /?([^ ]{1,80})"),
        grave=True,
    ),
    Sign("snap", "Getting a snapshot from leader", _plain("took a whole snapshot from its leader (SNAP)")),
    Sign("diff", "Getting a diff from the leader", _plain("took from its leader what it had missed (DIFF)")),
    Sign(
        "trunc",
        "Truncating log to get in sync with the leader",
        _plain("dropped transactions that its leader does not have (TRUNC)"),
        grave=True,
    ),
    Sign("memory", "java.lang.OutOfMemoryError", _plain("ran out of memory"), grave=True),
    Sign("disk", "No space left on device", _plain("has a full disk"), grave=True),
    Sign(
        "unreachable",
        "Cannot open channel to ",
        _each("could not reach server {}"),
        re.compile(r"channel to (\d{1,10})"),
    ),
    Sign("severe", "Severe unrecoverable error", _plain("ended by an error that it can't recover from"), grave=True),
    Sign("started", "Starting quorum peer", _plain("started")),
)
KEYS = tuple(sign.key for sign in SIGNS)


def sign_in(text: str) -> Sign | None:
    for key in KEYS:  # a generator would take as long again
        if key in text:
            return SIGNS[KEYS.index(key)]
    return None


APART = 60.0
"""Seconds without it after which the same thing is another one."""


@dataclass(slots=True)
class _Going:
    sign: Sign
    began: float
    last: float
    member: str
    count: int = 0
    values: list[str] = field(default_factory=list[str])
    first: list[LogLine] = field(default_factory=list[LogLine])
    newest: LogLine | None = None

    def add(self, line: LogLine, wall: float) -> None:
        self.last = wall
        self.count += 1
        found = self.sign.value.search(line.text) if self.sign.value is not None else None
        if found is not None and len(self.values) < 10_000:
            self.values.append(found[1].strip())
        if len(self.first) < EVIDENCE - 1:
            self.first.append(line)
        else:
            self.newest = line

    def done(self) -> Happening:
        sign = self.sign
        lines = (*self.first, *((self.newest,) if self.newest is not None else ()))
        text = sign.told(self.values)
        return Happening(self.began, self.last, sign.kind, self.member, text, sign.grave, self.count, lines)


class LogReader:
    """Takes lines in their order."""

    def __init__(self) -> None:
        self._going: dict[tuple[str, str], _Going] = {}
        self._found: list[Happening] = []

    def read(self, lines: Iterable[LogLine]) -> None:
        for line in lines:
            if line.marker or (sign := sign_in(line.text)) is None:
                continue
            wall = parse_timestamp(line.stamp)
            if wall is None:
                continue
            key = (line.uid, sign.kind)
            going = self._going.get(key)
            if going is None or wall - going.last > APART:
                if going is not None:
                    self._found.append(going.done())
                going = self._going[key] = _Going(sign, wall, wall, line.pod)
            going.add(line, wall)

    def happenings(self) -> list[Happening]:
        return sorted([*self._found, *(going.done() for going in self._going.values())], key=attrgetter("wall"))
