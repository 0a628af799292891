"""Which events of a merged log are wanted: by member, level and text."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, field

from zktui.core.logring import LogLine
from zktui.logs.events import RANKS, Level, gravity
from zktui.logs.patterns import Needle
from zktui.logs.polls import is_poll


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
