"""Formats log lines for `zktui logs`, as text or JSON."""

import sys
from collections.abc import Callable, Sequence
from itertools import cycle

from zktui.cli.styled_text import colorize
from zktui.core.kube.unstructured import dump_json
from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel, parse_log_line
from zktui.logs.markers import split_marker
from zktui.logs.query import SearchQuery
from zktui.logs.timestamps import StampFormatter
from zktui.util.cells import measure_width
from zktui.util.text import sanitize, sanitize_all

LinesFormatter = Callable[[Sequence[LogLine | None]], list[str]]
"""Turns log lines into output lines. None stands for a gap of omitted lines."""

_TAB_WIDTH = 8
_MEMBER_COLORS = ("cyan", "magenta", "blue", "bright_cyan", "bright_magenta", "bright_blue")
"""Green, yellow and red are left out because they indicate a status."""
_LEVEL_COLORS = {
    LogLevel.WARN: "yellow",
    LogLevel.ERROR: "red",
    LogLevel.FATAL: "red",
    LogLevel.DEBUG: "dim",
    LogLevel.TRACE: "dim",
}


class TextFormatter:
    """Renders each entry as one line, free of terminal control characters."""

    def __init__(self, names: Sequence[str], pattern: SearchQuery, *, utc: bool, use_color: bool) -> None:
        self._pattern = pattern
        self._use_color = use_color
        self._stamps = StampFormatter(utc=utc)
        self._name_width = max((measure_width(sanitize(name)) for name in names), default=0)
        self._member_colors = dict(zip(names, cycle(_MEMBER_COLORS)))
        self._level_labels = {level: self._colorize(f"{level:<5}", _LEVEL_COLORS.get(level)) for level in LogLevel}

    def format_lines(self, lines: Sequence[LogLine | None]) -> list[str]:
        """Format the lines a column at a time, which is much faster than a line at a time."""
        entries = [line for line in lines if line is not None]
        pods = {line.pod for line in entries}
        names = {pod: self._format_name(pod) for pod in pods}
        times = self._dim([self._stamps.format(line.stamp) for line in entries])

        rows: list[str] = []
        for line, time, body in zip(entries, times, self._format_bodies(entries), strict=True):
            text = self._format_marker(line) if line.marker else body
            rows.append(f"{time} {names[line.pod]} {text}")

        has_gaps = len(rows) < len(lines)
        if not has_gaps:
            return rows
        remaining = iter(rows)
        return ["--" if line is None else next(remaining) for line in lines]

    def _format_bodies(self, lines: Sequence[LogLine]) -> list[str]:
        parsed = [parse_log_line(line.text) for line in lines]
        messages = sanitize_all([line.message for line in parsed], _TAB_WIDTH)
        sources = self._dim(sanitize_all([line.source for line in parsed]))
        if self._use_color:
            messages = [self._highlight(message, line.level) for message, line in zip(messages, parsed, strict=True)]

        bodies: list[str] = []
        for line, message, source in zip(parsed, messages, sources, strict=True):
            if source:
                bodies.append(f"{self._level_labels[line.level]} {message}  {source}")
            else:
                level = line.level if line.needs_level_column else LogLevel.NONE
                bodies.append(f"{self._level_labels[level]} {message}")
        return bodies

    def _format_marker(self, marker: LogLine) -> str:
        return self._colorize(f"── {sanitize(split_marker(marker)[1])} ──", "yellow")

    def _format_name(self, pod: str) -> str:
        name = sanitize(pod)
        padding = " " * (self._name_width - measure_width(name))
        return self._colorize(name, self._member_colors.get(pod)) + padding

    def _colorize(self, text: str, style: str | None) -> str:
        return colorize(text, style) if self._use_color and style else text

    def _dim(self, texts: Sequence[str]) -> Sequence[str]:
        return [self._colorize(text, "dim") for text in texts] if self._use_color else texts

    def _highlight(self, text: str, level: LogLevel) -> str:
        """Return the text in its level's color, with the search matches in reverse video."""
        color = _LEVEL_COLORS.get(level)
        parts: list[str] = []
        position = 0
        spans = self._pattern.find_spans(text) if self._pattern else ()
        for start, end in spans:
            parts += [self._colorize(text[position:start], color), colorize(text[start:end], "reverse")]
            position = end
        return "".join([*parts, self._colorize(text[position:], color)])


def build_json_formatter(namespace: str) -> LinesFormatter:
    """Return a formatter that renders each entry as one JSON object, including its original text."""
    # JSON does not escape C1 control characters, and a terminal would interpret them.
    ascii_only = sys.stdout.isatty()

    def format_line(line: LogLine) -> str:
        fields = {"time": line.stamp or None, "namespace": namespace, "pod": line.pod or None, "uid": line.uid or None}
        if line.marker:
            return dump_json({"kind": "Marker", **fields, "message": split_marker(line)[1]}, ascii_only=ascii_only)
        parsed = parse_log_line(line.text)
        parsed_fields = {"level": parsed.level or None, "message": parsed.message, "source": parsed.source or None}
        return dump_json({"kind": "Line", **fields, **parsed_fields, "text": line.text}, ascii_only=ascii_only)

    return lambda lines: [format_line(line) for line in lines if line is not None]
