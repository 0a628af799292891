"""Folds each ordinary start of a member into one line."""

from collections.abc import Iterable, Iterator, Sequence

from zktui.incident.entries.entry import Entry, RemainingEvents
from zktui.incident.lifecycles import START_SECONDS
from zktui.incident.model import JOIN_KINDS, LEAVE_KINDS, STOP_KINDS, SYNC_KINDS, EventKind, EventSource, IncidentEvent
from zktui.util.text import format_duration

SETTLING_SECONDS = 5.0
"""A probe that began before the server joined can fail this much later."""
_POD_KINDS = (EventKind.POD_CREATED, "FailedScheduling", "Scheduled")
_OPENING_KINDS = (*_POD_KINDS, "Started", EventKind.SERVER_STARTED)
_SINGLE_KINDS = (EventKind.POD_CREATED, "Scheduled", EventKind.SERVER_STARTED)
"""One start has each of these once."""
_STEP_KINDS = (*_OPENING_KINDS, *JOIN_KINDS, *SYNC_KINDS, EventKind.LEADER_LOST, EventKind.PEER_UNREACHABLE)


def fold_starts(remaining: RemainingEvents) -> Iterator[Entry]:
    events = remaining.list_events()
    for member in sorted({event.member for event in events} - {""}):
        for start in _iter_starts(event for event in events if event.member == member):
            if len(start) > 1:
                yield remaining.fold(start, member, _describe_start(start))


def _iter_starts(events: Iterable[IncidentEvent]) -> Iterator[list[IncidentEvent]]:
    """Group one member's events. A problem during a start is not part of it, and so keeps its own line."""
    start: list[IncidentEvent] = []
    for event in events:
        if start and _is_over(start, event):
            yield start
            start = []
        is_step = event.kind in _STEP_KINDS or event.source is EventSource.KUBERNETES
        belongs = is_step if start else event.kind in _OPENING_KINDS
        if belongs and not event.severe:
            start.append(event)
    if start:
        yield start


def _is_over(start: Sequence[IncidentEvent], event: IncidentEvent) -> bool:
    if event.severe and event.kind in (*STOP_KINDS, *LEAVE_KINDS):
        return True
    if event.kind in _SINGLE_KINDS and any(step.kind == event.kind for step in start):
        return True
    if (join := _find_join(start)) is not None:
        return event.timestamp > _get_join_time(join) + SETTLING_SECONDS
    return event.timestamp > start[-1].timestamp + START_SECONDS


def _find_join(start: Sequence[IncidentEvent]) -> IncidentEvent | None:
    """Return the last attempt to join, unless it has failed."""
    join = next((event for event in reversed(start) if event.kind in JOIN_KINDS), None)
    return None if join is None or any(change.has_failed for change in join.role_changes) else join


def _get_join_time(join: IncidentEvent) -> float:
    return max((change.effective_at or change.timestamp for change in join.role_changes), default=join.until)


def _describe_start(start: Sequence[IncidentEvent]) -> str:
    node = next((event.node for event in start if event.kind in _POD_KINDS and event.node), None)
    place = f" on {node}" if node else ""
    has_started = any(event.kind in ("Started", EventKind.SERVER_STARTED) for event in start)
    text = f"Started{place}" if has_started else f"Pod created{place}"

    if (join := _find_join(start)) is not None:
        outcome = join.text[0].lower() + join.text[1:]
        text += f"; {outcome} after {format_duration(_get_join_time(join) - start[0].timestamp)}"
    return text
