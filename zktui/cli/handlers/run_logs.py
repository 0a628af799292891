"""The time of a maintenance, and its steps, to be shown among the logs of that time."""

from __future__ import annotations

from pathlib import Path

from zktui.core.log_buffer import LogLine
from zktui.logs.markers import make_step_marker
from zktui.maintenance.report.archive import STATUS_RUNNING, find_runs
from zktui.maintenance.report.log_markers import load_markers
from zktui.util.errors import UsageError, ZktuiError
from zktui.util.text import sanitize


def time_of_run(state: Path, name: str) -> tuple[float, float | None, tuple[LogLine, ...]]:
    """When this run began and ended, in wall seconds, and its steps; the end is None while it goes on.

    Raises UsageError for one that is unknown, or not the only one of that name.
    """
    found = find_runs(state, name)
    exact = [run for run in found if run.id == name] or list(found)
    if not exact:
        raise UsageError(f"There is no run {sanitize(name)} in {state / 'runs'}.", "See: zktui runs")
    if len(exact) > 1:
        names = ", ".join(run.id for run in exact[:5])
        raise UsageError(f"{sanitize(name)} may be any of {sanitize(names)}.", "Give more of its id.")
    run = exact[0]
    if run.report is None:
        raise ZktuiError(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    markers = tuple(make_step_marker(run.id, event.text, event.timestamp) for event in load_markers(run.paths))
    return run.report.started_at, None if run.status == STATUS_RUNNING else run.report.ended_at, markers
