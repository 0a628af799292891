"""Turns the steps of a maintenance run into marker lines for the logs."""

from collections.abc import Collection

from zktui.core.logs.log_buffer import LogLine
from zktui.core.logs.parser import LogLevel
from zktui.logs.markers import RUN_PREFIX, make_marker
lazy from zktui.safety.journal.event import JournalEvent, JournalKind


def to_step_marker(run_id: str, step: JournalEvent, members: Collection[str]) -> LogLine:
    """Return the marker for a step of a run. It belongs to the step's pod if that is one of `members`."""
    if step.kind == JournalKind.FAILED:
        level = LogLevel.ERROR
    elif step.kind in (JournalKind.PAUSE, JournalKind.ABORT, JournalKind.OVERRIDE):
        level = LogLevel.WARN
    else:
        level = LogLevel.INFO
    member = step.pod if step.pod in members else ""
    return make_marker(level, f"maintenance: {step.text}", step.timestamp, pod=member, uid=RUN_PREFIX + run_id)
