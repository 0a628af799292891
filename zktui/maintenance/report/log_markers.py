"""The steps of a run that somebody wants to see beside the logs of that time."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from zktui.maintenance.model.run import Event

STEPS = frozenset(
    {
        *("cordon", "evict", "gone", "placed", "rejoined", "drained", "hold", "uncordon", "verified"),
        *("pause", "resume", "abort", "override", "failed", "done", "note"),
    }
)


def steps_of(events: Iterable[Event]) -> list[Event]:
    """Those that changed something, or that somebody will remember the time of."""
    return [event for event in events if event.kind in STEPS]


def steps_in(journals: Iterable[Path]) -> list[Event]:
    """The same, as far as these journals of a run can be read. Raises nothing."""
    from zktui.maintenance.report.archive import salvage  # noqa: PLC0415  # a live run does not pay for reports

    return steps_of(event for path in journals for event in salvage(path)[0])
