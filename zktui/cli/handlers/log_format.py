"""Log lines as `zktui logs` prints them."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence

from zktui.core.kube.unstructured import dump_json
from zktui.core.log_buffer import LogLine
from zktui.logs.parser import LogLevel, parse_log_line
from zktui.logs.pattern import SearchQuery
from zktui.logs.timestamps import StampFormatter
from zktui.util import terminal
from zktui.util.text import sanitize

Printer = Callable[[LogLine | None], str]

_TAB = 8
_HUES = (36, 35, 34, 96, 95, 94)
"""Colours of members; green, yellow and red mean something."""
_TONES = {LogLevel.WARN: 33, LogLevel.ERROR: 31, LogLevel.FATAL: 31, LogLevel.DEBUG: 2, LogLevel.TRACE: 2}


def coloured() -> bool:
    """Somebody sees it who wants colours."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"


def as_text(names: Sequence[str], needle: SearchQuery, *, utc: bool, colour: bool) -> Printer:
    """One line each, in which no control character is left that a terminal would obey."""
    clock = StampFormatter(utc=utc)
    wide = max((terminal.display_width(sanitize(name)) for name in names), default=0)
    hues = {name: _HUES[number % len(_HUES)] for number, name in enumerate(names)}

    def painted(text: str, code: int) -> str:
        return f"\x1b[{code}m{text}\x1b[0m" if colour and code and text else text

    def lit(text: str, code: int) -> str:
        """The text in its colour, with what was looked for set off."""
        if not needle:
            return painted(text, code)
        parts: list[str] = []
        done = 0
        for start, end in needle.find_spans(text):
            parts += [painted(text[done:start], code), f"\x1b[7m{text[start:end]}\x1b[0m"]
            done = end
        return "".join([*parts, painted(text[done:], code)])

    heads = dict[str, str]()

    def head(pod: str) -> str:
        name = sanitize(pod)
        heads[pod] = f" {painted(name, hues.get(pod, 0))}{' ' * max(0, wide - terminal.display_width(name))} "
        return heads[pod]

    def put(line: LogLine | None) -> str:
        if line is None:
            return "--"
        pod, _, stamp, text, marker = line
        begin = (painted(clock.format(stamp), 2) if colour else clock.format(stamp)) + (heads.get(pod) or head(pod))
        if marker:
            return f"{begin}{painted(f'── {sanitize(text)} ──', 33)}"
        level, message, source = parse_log_line(text)
        tone = _TONES.get(level, 0)
        told = lit(sanitize(message, _TAB), tone) if colour else sanitize(message, _TAB)
        if not source:
            return f"{begin}      {told}"
        if not colour:
            return f"{begin}{level.ljust(5)} {told}  {sanitize(source)}"
        return f"{begin}{painted(f'{level:<5}', tone)} {told}  {painted(sanitize(source), 2)}"

    return put


def as_documents(namespace: str) -> Printer:
    """One JSON object a line, with the text as it was written."""
    # JSON leaves C1 control characters as they are, and a terminal obeys them.
    ascii_only = not terminal.supports_unicode() or sys.stdout.isatty()

    def put(line: LogLine | None) -> str:
        if line is None:
            return ""
        fields = {"time": line.stamp or None, "namespace": namespace, "pod": line.pod or None, "uid": line.uid or None}
        if line.marker:
            return dump_json({"kind": "Marker", **fields, "message": line.text}, ascii_only=ascii_only)
        event = parse_log_line(line.text)
        told = {"level": event.level or None, "message": event.message, "source": event.source or None}
        return dump_json({"kind": "Line", **fields, **told, "text": line.text}, ascii_only=ascii_only)

    return put
