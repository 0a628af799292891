"""Formats log lines for `zktui logs`, as text or JSON."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence

from zktui.core.kube.unstructured import dump_json
from zktui.core.log_buffer import LogLine
from zktui.logs.markers import split_marker
from zktui.logs.parser import LogLevel, parse_log_line
from zktui.logs.query import SearchQuery
from zktui.logs.timestamps import StampFormatter
from zktui.util import terminal
from zktui.util.text import sanitize

LineFormatter = Callable[[LogLine | None], str]

_TAB_WIDTH = 8
_MEMBER_COLORS = (36, 35, 34, 96, 95, 94)
"""ANSI colors for member names. Green, yellow and red are left out because they indicate a status."""
_LEVEL_COLORS = {LogLevel.WARN: 33, LogLevel.ERROR: 31, LogLevel.FATAL: 31, LogLevel.DEBUG: 2, LogLevel.TRACE: 2}


def should_use_color() -> bool:
    """Return whether standard output is a terminal on which colors are not disabled."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"


def build_text_formatter(names: Sequence[str], pattern: SearchQuery, *, utc: bool, use_color: bool) -> LineFormatter:
    """Return a formatter that renders each entry as one line, free of terminal control characters."""
    stamp_formatter = StampFormatter(utc=utc)
    name_width = max((terminal.display_width(sanitize(name)) for name in names), default=0)
    member_colors = {name: _MEMBER_COLORS[number % len(_MEMBER_COLORS)] for number, name in enumerate(names)}

    def colorize(text: str, code: int) -> str:
        return f"\x1b[{code}m{text}\x1b[0m" if use_color and code and text else text

    def highlight(text: str, code: int) -> str:
        """Return the text in its color, with the search matches in reverse video."""
        if not pattern:
            return colorize(text, code)
        parts: list[str] = []
        position = 0
        for start, end in pattern.find_spans(text):
            parts += [colorize(text[position:start], code), f"\x1b[7m{text[start:end]}\x1b[0m"]
            position = end
        return "".join([*parts, colorize(text[position:], code)])

    prefixes = dict[str, str]()

    def build_prefix(pod: str) -> str:
        name = sanitize(pod)
        padding = " " * max(0, name_width - terminal.display_width(name))
        prefixes[pod] = f" {colorize(name, member_colors.get(pod, 0))}{padding} "
        return prefixes[pod]

    def format_line(line: LogLine | None) -> str:
        if line is None:
            return "--"
        pod, _, stamp, text, marker = line
        time_text = stamp_formatter.format(stamp)
        prefix = (colorize(time_text, 2) if use_color else time_text) + (prefixes.get(pod) or build_prefix(pod))
        if marker:
            return f"{prefix}{colorize(f'── {sanitize(split_marker(line)[1])} ──', 33)}"
        level, message, source = parse_log_line(text)
        color = _LEVEL_COLORS.get(level, 0)
        body = highlight(sanitize(message, _TAB_WIDTH), color) if use_color else sanitize(message, _TAB_WIDTH)
        if not source:
            return f"{prefix}      {body}"
        if not use_color:
            return f"{prefix}{level.ljust(5)} {body}  {sanitize(source)}"
        return f"{prefix}{colorize(f'{level:<5}', color)} {body}  {colorize(sanitize(source), 2)}"

    return format_line


def build_json_formatter(namespace: str) -> LineFormatter:
    """Return a formatter that renders each entry as one JSON object, including its original text."""
    # JSON does not escape C1 control characters, and a terminal would interpret them.
    ascii_only = not terminal.supports_unicode() or sys.stdout.isatty()

    def format_line(line: LogLine | None) -> str:
        if line is None:
            return ""
        fields = {"time": line.stamp or None, "namespace": namespace, "pod": line.pod or None, "uid": line.uid or None}
        if line.marker:
            return dump_json({"kind": "Marker", **fields, "message": split_marker(line)[1]}, ascii_only=ascii_only)
        parsed = parse_log_line(line.text)
        parsed_fields = {"level": parsed.level or None, "message": parsed.message, "source": parsed.source or None}
        return dump_json({"kind": "Line", **fields, **parsed_fields, "text": line.text}, ascii_only=ascii_only)

    return format_line
