"""Gathers what members' logs tell, the same thing once for as long as it goes on."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from operator import attrgetter

from zktui.core.logring import LogLine
from zktui.core.text import parse_timestamp
from zktui.incident.model import EVIDENCE, Happening
from zktui.incident.signs import Sign, sign_in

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
