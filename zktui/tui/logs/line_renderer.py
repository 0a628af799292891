"""One line of a log as the screen shows it: time, member, level, message and source, with what was looked for lit."""

from __future__ import annotations

import enum
from collections.abc import Mapping

from msgspec import Struct
from rich.segment import Segment
from rich.style import Style as RichStyle

from zktui.core.log_buffer import LogLine
from zktui.logs.parser import LogLevel, parse_log_line
from zktui.logs.pattern import SearchQuery
from zktui.logs.timestamps import StampFormatter
from zktui.tui.support.text import fit, sanitize
from zktui.tui.support.theme import Tone

LEVELS = {
    LogLevel.NONE: Tone.PLAIN,
    LogLevel.TRACE: Tone.DIM,
    LogLevel.DEBUG: Tone.DIM,
    LogLevel.INFO: Tone.DIM,
    LogLevel.WARN: Tone.WAITING,
    LogLevel.ERROR: Tone.BLOCKED,
    LogLevel.FATAL: Tone.BLOCKED,
}


class Stamps(enum.Enum):
    """How much of a line's time is shown."""

    TIME = enum.auto()
    FULL = enum.auto()
    NONE = enum.auto()

    @property
    def next(self) -> Stamps:
        order = list(Stamps)
        return order[(order.index(self) + 1) % len(order)]

    def of(self, stamp: str) -> str:
        """The kubelet's RFC 3339 stamp in the screen's time zone, in a fixed number of cells."""
        if self is Stamps.NONE:
            return ""
        shown = sanitize(StampFormatter().format(stamp))
        if self is Stamps.FULL:
            return fit(sanitize(stamp) if shown.endswith("+00:00") else shown, 30) + " "
        return fit(shown[11:23], 12) + " "


class Look(Struct, frozen=True):
    """How lines are shown at the moment."""

    stamps: Stamps
    raw: bool
    """As they were written, or in columns of level, message and source."""
    names: int
    """Cells for the members' names."""
    filtered: SearchQuery
    searched: SearchQuery | None

    @property
    def indent(self) -> int:
        """Cells before the message."""
        return len(self.stamps.of("")) + self.names + (1 if self.raw else 7)

    def paint(self, line: LogLine, hue: RichStyle, tones: Mapping[Tone, RichStyle]) -> list[Segment]:
        """`hue` is the member's colour."""
        head = [
            Segment(self.stamps.of(line.stamp), tones[Tone.DIM]),
            Segment(fit(sanitize(line.pod), self.names) + " ", hue),
        ]
        if line.marker:
            return [*head, *self._lit(f"── {sanitize(line.text)} ──", tones[Tone.WAITING], tones)]
        if self.raw:
            return [*head, *self._lit(sanitize(line.text, 8), tones[Tone.PLAIN], tones)]
        event = parse_log_line(line.text)
        tone = tones[LEVELS[event.level]]
        words = tones[Tone.PLAIN] if event.level is LogLevel.INFO else tone + RichStyle(bold=False)
        message = self._lit(sanitize(event.message, 8), words, tones)
        if not event.source:
            return [*head, Segment(" " * 6, words), *message]
        source = self._lit(f"  {sanitize(event.source)}", tones[Tone.DIM], tones)
        return [*head, Segment(f"{event.level:<5} ", tone), *message, *source]

    def _lit(self, text: str, style: RichStyle, tones: Mapping[Tone, RichStyle]) -> list[Segment]:
        """The text with what is searched set off, and what the filter found."""
        searched = self.searched.find_spans(text) if self.searched is not None else []
        marks = [(start, end, tones[Tone.WAITING] + RichStyle(reverse=True)) for start, end in searched]
        for start, end in self.filtered.find_spans(text):
            if not any(start < other[1] and other[0] < end for other in searched):
                marks.append((start, end, style + RichStyle(reverse=True)))
        parts: list[Segment] = []
        done = 0
        for start, end, hit in sorted(marks, key=_start):
            parts += [Segment(text[done:start], style), Segment(text[start:end], hit)]
            done = end
        return [*parts, Segment(text[done:], style)]


def _start(mark: tuple[int, int, RichStyle]) -> int:
    return mark[0]
