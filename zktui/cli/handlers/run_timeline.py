"""Reads the time range and steps of a maintenance run, for display among its logs."""

from __future__ import annotations

from pathlib import Path

from zktui.core.log_buffer import LogLine
from zktui.logs.markers import make_step_marker
from zktui.maintenance.report.archive import STATUS_RUNNING, find_runs
from zktui.maintenance.report.log_markers import load_markers
from zktui.util.errors import UsageError, ZktuiError
from zktui.util.text import sanitize


def read_run_timeline(state_dir: Path, name: str) -> tuple[float, float | None, tuple[LogLine, ...]]:
    """Return the run's start and end as Unix timestamps, and its steps. The end is None while the run is active.

    Raises UsageError if the name is unknown or ambiguous.
    """
    candidates = find_runs(state_dir, name)
    matches = [run for run in candidates if run.id == name] or list(candidates)
    if not matches:
        raise UsageError(f"Run {sanitize(name)} was not found in {state_dir / 'runs'}.", "To list runs: zktui runs")
    if len(matches) > 1:
        names = ", ".join(run.id for run in matches[:5])
        raise UsageError(
            f"{sanitize(name)} matches several runs: {sanitize(names)}.", "Give a longer part of the run ID."
        )
    run = matches[0]
    if run.report is None:
        raise ZktuiError(f"{sanitize(run.id)}: {sanitize(run.problem)}")
    markers = tuple(make_step_marker(run.id, event.text, event.timestamp) for event in load_markers(run.paths))
    return run.report.started_at, None if run.status == STATUS_RUNNING else run.report.ended_at, markers
