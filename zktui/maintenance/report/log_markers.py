"""Select the events of a run that are shown as markers in the logs."""

from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from zktui.safety.journal.event import JournalEvent, JournalKind
lazy from zktui.maintenance.report.archive import salvage_events

MARKER_KINDS = frozenset(
    {
        *(JournalKind.CORDON, JournalKind.DRAINED, JournalKind.HOLD, JournalKind.UNCORDON, JournalKind.VERIFIED),
        *(JournalKind.EVICT, JournalKind.DELETED, JournalKind.SCHEDULED, JournalKind.REJOINED),
        *(JournalKind.EXEC, JournalKind.EXEC_END, JournalKind.WORK),
        *(JournalKind.PAUSE, JournalKind.RESUME, JournalKind.OVERRIDE, JournalKind.NOTE),
        *(JournalKind.ABORT, JournalKind.FAILED, JournalKind.DONE),
    }
)
_MOVE_KINDS = (JournalKind.EVICT, JournalKind.DELETED, JournalKind.SCHEDULED, JournalKind.REJOINED, JournalKind.NOTE)


def select_markers(events: Iterable[JournalEvent]) -> list[JournalEvent]:
    """Return the events that changed something or whose time is of interest to the user."""
    return [event for event in events if event.kind in MARKER_KINDS]


def drop_other_pods(events: Sequence[JournalEvent], namespace: str, members: Collection[str]) -> list[JournalEvent]:
    """Leave out the moves of the pods that are not members of the ensemble. A node can have a hundred."""
    foreign_uids = {event.uid for event in events if event.data.get("namespace", namespace) != namespace}

    def concerns_other_pod(event: JournalEvent) -> bool:
        if not event.pod or event.kind not in _MOVE_KINDS:
            return False
        evicted_uid = str(event.data.get("was", event.uid))
        return event.pod not in members or evicted_uid in foreign_uids

    return [event for event in events if not concerns_other_pod(event)]


def load_markers(journals: Iterable[Path]) -> list[JournalEvent]:
    """Return the markers from the readable part of a run's journals. Never raises."""
    return select_markers(event for path in journals for event in salvage_events(path)[0])
