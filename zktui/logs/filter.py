"""Picks the wanted events out of a merged log as it passes by, with lines around them.

Which events of a merged log are wanted: by member, level and text.

Which lines tell of no more than that a server was asked, by probes and by zktui itself.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass

from msgspec import Struct, field

from zktui.core.log_buffer import LogLine
from zktui.core.zookeeper.own_sessions import is_own_session, starts_with_own_session
from zktui.logs.parser import RANKS, Grouper, Level, gravity
from zktui.logs.pattern import Needle

_NO_SESSION = "(no session established for client)"
_SAID_NOTHING = "Unable to read additional data from client, "
"""With session 0x0 a connection that ends without a word: a probe of the port, or one dialled and not needed."""
_NO_ID = re.compile(r", session = 0x0\b")
_SESSION = re.compile(r"ession(?:id)?(?::| =)? 0x([0-9a-f]+)")


def is_poll(text: str) -> bool:
    """Whether a server only says that it was asked a four-letter word, or tells of a session of this program's own.

    Readiness probes and whoever watches an ensemble, zktui too, cause such lines every second (NettyServerCnxn and
    NIOServerCnxn, "Processing srvr command from /10.2.0.7:51788"). ZooKeeper 3.4 logs two more for each question, of
    its connection's begin and end; where a client connects, the line of its session names the same address.
    """
    if " command from /" in text:
        return "Processing " in text
    if " socket connection f" in text:
        return "Accepted socket connection from /" in text or _NO_SESSION in text or _of_no_client(text)
    return _of_no_client(text)


def _of_no_client(text: str) -> bool:
    """About a session of ours, or a connection that said nothing. The slow expressions are tried last."""
    rest = text.partition(" 0x")[2]
    if not (rest and (rest[0] == "0" or " 0x" in rest or starts_with_own_session(rest))):
        return False
    if (at := text.find(_SAID_NOTHING)) >= 0 and _NO_ID.search(text, at) is not None:
        return True
    found = _SESSION.search(text)
    return found is not None and is_own_session(int(found[1], 16))


class Choice(Struct, frozen=True):
    """An event is wanted whole or not at all: a stack trace stays with the message that it belongs to."""

    needle: Needle = field(default_factory=Needle)
    level: Level = Level.NONE
    """The least level; NONE wants all."""
    hidden: frozenset[str] = frozenset()
    """Names of pods that are left out."""
    polls: bool = False
    """Lines too that tell of no more than four-letter words and sessions of zktui's own."""

    @property
    def narrow(self) -> bool:
        """It leaves out more than polls."""
        return bool(self.needle or self.level or self.hidden)

    @property
    def everything(self) -> bool:
        return self.polls and not self.narrow

    def wants(self, line: LogLine) -> bool:
        """Whether an event of this one line is wanted."""
        if line.marker or line.pod in self.hidden:
            return line.pod not in self.hidden
        if self.needle and not self.needle.passes(line.text, line.pod):
            return False
        if self.level and RANKS[gravity(line.text)] < RANKS[self.level]:
            return False
        return self.polls or not is_poll(line.text)

    def __call__(self, event: Sequence[LogLine]) -> bool:
        """Whether this event is wanted, by all of its lines so far."""
        first = event[0]
        if len(event) == 1 or first.marker or first.pod in self.hidden:
            return self.wants(first)
        if self.level and not any(RANKS[gravity(line.text)] >= RANKS[self.level] for line in event):
            return False
        if self.needle and not self.needle.passes("\n".join(line.text for line in event), first.pod):
            return False
        return self.polls or not is_poll(first.text)


@dataclass(slots=True)
class _Entry:
    number: int
    """Among the lines that could be shown."""
    line: LogLine
    given: bool = False


class Sifter:
    """An event is given whole, also where a line far into its stack trace is what it was wanted for."""

    def __init__(self, choice: Choice, context: int = 0) -> None:
        """`context` lines before and after are given too."""
        self._choice = choice
        self._before: deque[_Entry] = deque(maxlen=context)
        self._context = context
        self._after = 0
        """Lines that are still to be given behind the last wanted one."""
        self._grouper = Grouper()
        self._number = 0
        self._events: dict[str, list[_Entry]] = {}
        """By the pod's UID, the event that may go on and was not wanted so far."""
        self._wanted: set[str] = set()
        """UIDs whose event that may go on is wanted."""
        self._last = -1

    def sift(self, lines: Sequence[LogLine]) -> list[LogLine | None]:
        """What is to be given of these lines, and of those before them; None where some were left out between."""
        choice = self._choice
        if not (choice.needle or choice.level):
            return [line for line in lines if choice.wants(line)]
        given: list[_Entry] = []
        for line in lines:
            if line.pod in self._choice.hidden:
                continue
            number, self._number = self._number, self._number + 1
            first = self._grouper.head(number, line) == number
            if first and not (line.marker or self._choice.polls) and is_poll(line.text):
                self._grouper.over(line.uid)
                self._number = number
                continue
            self._see(_Entry(number, line), first, given)
        return self._with_gaps(given)

    def _see(self, entry: _Entry, first: bool, given: list[_Entry]) -> None:
        uid = entry.line.uid
        if first:
            self._wanted.discard(uid)
            self._events[uid] = []
        if uid not in self._wanted:
            event = self._events.setdefault(uid, [])
            event.append(entry)
            if not self._choice([each.line for each in event]):
                if self._after:
                    self._after -= 1
                    self._give(entry, given)
                elif self._context:
                    self._before.append(entry)
                return
            self._wanted.add(uid)
            for each in sorted({each.number: each for each in (*self._before, *event)}.values(), key=_number):
                self._give(each, given)
            self._before.clear()
            event.clear()
        else:
            self._give(entry, given)
        self._after = self._context

    def _give(self, entry: _Entry, given: list[_Entry]) -> None:
        if not entry.given:
            entry.given = True
            given.append(entry)

    def _with_gaps(self, given: Sequence[_Entry]) -> list[LogLine | None]:
        found: list[LogLine | None] = []
        for entry in given:
            if self._context and self._last >= 0 and entry.number > self._last + 1:
                found.append(None)
            self._last = max(self._last, entry.number)
            found.append(entry.line)
        return found


def _number(entry: _Entry) -> int:
    return entry.number
