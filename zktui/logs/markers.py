"""Log markers for the steps of a maintenance. Each marker carries the id of its run."""

from __future__ import annotations

from zktui.core.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp

_RUN_PREFIX = "run "


def make_step_marker(run_id: str, text: str, timestamp: float) -> LogLine:
    return LogLine("", _RUN_PREFIX + run_id, format_log_stamp(timestamp), f"maintenance: {text}", marker=True)


def get_marker_run_id(line: LogLine) -> str:
    """Return the id of the run that a step marker belongs to, or "" for any other line."""
    return line.uid.removeprefix(_RUN_PREFIX) if line.marker and line.uid.startswith(_RUN_PREFIX) else ""
