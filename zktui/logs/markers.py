"""Marker lines that zktui adds to the logs, such as elections and the steps of a maintenance run.

A marker's text starts with its level, so that filters treat it like a logged line. A marker without a level warns that
lines may be missing, and passes every text and level filter.
"""

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.logs.timestamps import format_log_stamp

RUN_PREFIX = "run "
_LEVELS = {level.value: level for level in (LogLevel.INFO, LogLevel.WARN, LogLevel.ERROR)}


def make_marker(level: LogLevel, text: str, timestamp: float, pod: str = "", uid: str = "") -> LogLine:
    return LogLine(pod, uid, format_log_stamp(timestamp), f"{level} {text}" if level else text, marker=True)


def split_marker(marker: LogLine) -> tuple[LogLevel, str]:
    """Return a marker's level and its message."""
    word, _, message = marker.text.partition(" ")
    return (_LEVELS[word], message) if word in _LEVELS else (LogLevel.NONE, marker.text)


def get_marker_run_id(line: LogLine) -> str:
    """Return the id of the run that a step marker belongs to, or "" for any other line."""
    return line.uid.removeprefix(RUN_PREFIX) if line.marker and line.uid.startswith(RUN_PREFIX) else ""
