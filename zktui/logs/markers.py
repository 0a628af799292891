"""Markers for the steps of a maintenance, which know their run."""

from __future__ import annotations

from zktui.core.log_buffer import LogLine
from zktui.logs.timestamps import stamp

_RUN = "run "


def step(run: str, text: str, wall: float) -> LogLine:
    return LogLine("", _RUN + run, stamp(wall), f"maintenance: {text}", marker=True)


def run_of(line: LogLine) -> str:
    """Id of the run whose step the marker tells; empty for any other line."""
    return line.uid.removeprefix(_RUN) if line.marker and line.uid.startswith(_RUN) else ""
