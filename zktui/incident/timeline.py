"""Sorts incident events into a timeline, and links each loss of a leader to what happened just before it."""

from collections.abc import Iterable, Sequence

from zktui.incident.model import (
    LEAVE_KINDS,
    STOP_KINDS,
    EventKind,
    EventSource,
    IncidentEvent,
    RunStep,
    get_problem_label,
)
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.structs import replace
from zktui.util.text import format_duration

CAUSE_WINDOW = 30.0
"""The number of seconds before a loss that are searched for its cause."""
_CAUSE_KINDS = (
    EventKind.SLOW_FSYNC,
    EventKind.JVM_PAUSE,
    EventKind.OUT_OF_MEMORY,
    EventKind.DISK_FULL,
    EventKind.THREAD_FAILED,
    *STOP_KINDS,
)


def sort_events(events: Iterable[IncidentEvent]) -> list[IncidentEvent]:
    """Sort by start time. Kubernetes' times are whole seconds, in which a stop precedes the start that it causes."""
    return sorted(events, key=lambda event: (event.timestamp, event.kind not in STOP_KINDS))


def build_timeline(events: Iterable[IncidentEvent]) -> tuple[IncidentEvent, ...]:
    """Return the events sorted by start time.

    The text of a leader loss is extended with what happened to the leader shortly before. That is a hint, not proof.
    """
    timeline: list[IncidentEvent] = []
    leader = ""
    for event in sort_events(events):
        annotated = event
        if event.kind in LEAVE_KINDS:
            lost_leader = leader if event.kind is EventKind.LEADER_LOST else event.member
            cause = _find_cause(timeline, lost_leader, event.timestamp)
            if cause is not None:
                delay = format_duration(event.timestamp - cause.timestamp)
                hint = f"{delay} after {get_problem_label(cause.kind)} on {cause.member}"
                annotated = replace(event, text=f"{event.text} ({hint})")
        elif event.kind is EventKind.LEADS:
            leader = event.member
        timeline.append(annotated)
    return tuple(timeline)


def convert_run_steps(run_id: str, user: str, steps: Iterable[JournalEvent]) -> list[IncidentEvent]:
    """Return an incident event for each step of a maintenance run, with the user who ran it."""
    run_label = f"{run_id} by {user}" if user else run_id
    return [
        IncidentEvent(
            timestamp=step.timestamp,
            until=step.timestamp,
            kind=step.kind,
            member=step.pod,
            text=f"{step.text} (maintenance {run_label})",
            severe=step.kind == JournalKind.EVICT,
            source=EventSource.MAINTENANCE,
            node=step.node,
            step=RunStep(run_label, step),
        )
        for step in steps
    ]


def _find_cause(timeline: Sequence[IncidentEvent], member: str, timestamp: float) -> IncidentEvent | None:
    """Return the member's latest event within `CAUSE_WINDOW` that could have cost it the leadership."""
    if not member:
        return None
    for event in reversed(timeline):
        is_recent = event.until >= timestamp - CAUSE_WINDOW
        if not is_recent and event.timestamp < timestamp - 10 * CAUSE_WINDOW:
            return None
        if is_recent and event.member == member and event.severe and event.kind in _CAUSE_KINDS:
            return event
    return None
