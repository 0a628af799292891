"""Select the events of a run that are shown as markers in the logs."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from zktui.maintenance.model.run import JournalEvent, JournalKind

MARKER_KINDS = frozenset(
    {
        *(JournalKind.CORDON, JournalKind.DRAINED, JournalKind.HOLD, JournalKind.UNCORDON, JournalKind.VERIFIED),
        *(JournalKind.EVICT, JournalKind.DELETED, JournalKind.SCHEDULED, JournalKind.REJOINED),
        *(JournalKind.EXEC, JournalKind.EXEC_END, JournalKind.WORK),
        *(JournalKind.PAUSE, JournalKind.RESUME, JournalKind.OVERRIDE, JournalKind.NOTE),
        *(JournalKind.ABORT, JournalKind.FAILED, JournalKind.DONE),
    }
)


def select_markers(events: Iterable[JournalEvent]) -> list[JournalEvent]:
    """Return the events that changed something or whose time is of interest to the user."""
    return [event for event in events if event.kind in MARKER_KINDS]


def load_markers(journals: Iterable[Path]) -> list[JournalEvent]:
    """Return the markers from the readable part of a run's journals. Never raises."""
    # Imported late, to keep the report modules out of a live run.
    from zktui.maintenance.report.archive import salvage_events  # noqa: PLC0415

    return select_markers(event for path in journals for event in salvage_events(path)[0])
