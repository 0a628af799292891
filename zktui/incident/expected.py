"""Tells the events of a normal start, and those of a planned maintenance, from problems."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.incident.expiries import separate_uncommitted_expiries
from zktui.incident.model import ROLE_KINDS, STOP_KINDS, SYNC_KINDS, EventKind, EventSource, IncidentEvent
from zktui.incident.quorum_loss import QuorumLoss, find_quorum_losses
from zktui.incident.timeline import CAUSE_WINDOW, sort_events
from zktui.incident.voters import count_voters, get_sync_timeout, list_observers
from zktui.safety.journal.event import JournalKind
from zktui.util.structs import replace

FORMING_SECONDS = 300.0
"""The time before an ensemble's first election in which its members have started."""
JOINING_SECONDS = 60.0
MAX_PLANNED_LOSS = 10.0
"""An election that takes more seconds is an incident, even if a maintenance began it."""
CLOCK_SLACK = 5.0
"""Seconds by which a journal's times may differ from the cluster's. Kubernetes also drops fractions of a second."""
_MOVE_KINDS = ("Unhealthy", "FailedScheduling", "FailedAttachVolume", "FailedMount")


class _Period(NamedTuple):
    start: float
    end: float

    def contains(self, time: float) -> bool:
        return self.start - CLOCK_SLACK <= time <= self.end + CLOCK_SLACK


def mark_expected(timeline: Sequence[IncidentEvent], view: EnsembleView) -> tuple[IncidentEvent, ...]:
    """Return the timeline with the events of a normal start as not severe, and those of a maintenance as planned.

    The role changes that say nothing about the quorum are removed: those of observers, and of a normal start.
    """
    observers = list_observers(view)
    events = [replace(event, role_changes=()) if event.member in observers else event for event in timeline]
    events = [_mark_normal(event) if _is_normal_start(event, events, view) else event for event in events]

    losses = list(find_quorum_losses(events, count_voters(view), get_sync_timeout(view)))
    events = sort_events(separate_uncommitted_expiries(events, losses))
    planned = list(_iter_planned_losses(events, losses))
    return tuple(replace(event, is_planned=True) if _is_planned(event, events, planned) else event for event in events)


def _mark_normal(event: IncidentEvent) -> IncidentEvent:
    """A server that was starting has not had a leader yet, so it cannot have lost one."""
    role_changes = () if event.kind is EventKind.LEADER_LOST else event.role_changes
    return replace(event, severe=False, role_changes=role_changes)


def has_replaced_pods(timeline: Sequence[IncidentEvent]) -> bool:
    """Return whether a pod was created other than for the start of the ensemble. Pass the marked timeline."""
    first_elections = (event.timestamp for event in timeline if event.kind is EventKind.LEADS and not event.severe)
    formed_at = next(first_elections, -math.inf)
    stopped: set[str] = set()
    for event in timeline:
        if event.kind in STOP_KINDS:
            stopped.add(event.member)
        is_founder = event.member not in stopped and event.timestamp <= formed_at + JOINING_SECONDS
        if event.kind is EventKind.POD_CREATED and not is_founder:
            return True
    return False


def _is_normal_start(event: IncidentEvent, timeline: Sequence[IncidentEvent], view: EnsembleView) -> bool:
    if event.kind is EventKind.LEADER_LOST:
        return _is_retried_join(event, timeline)
    if event.kind is not EventKind.LEADS or event.count > 1 or any(change.has_failed for change in event.role_changes):
        return False

    earlier = [other for other in timeline if other.timestamp < event.timestamp]
    if any(_is_disruption(other, timeline) for other in earlier):
        return False
    return _has_just_formed(event.timestamp, timeline, view)


def _is_disruption(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    if event.kind is EventKind.LEADER_LOST:
        return not _is_retried_join(event, timeline)
    return event.kind in (EventKind.LEADS, EventKind.STEPPED_DOWN, *STOP_KINDS)


def _is_retried_join(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    """A server that starts together with others may first follow one that does not become the leader."""
    own = [other for other in timeline if other.member == event.member]
    starts = [
        other.timestamp
        for other in own
        if other.kind is EventKind.SERVER_STARTED and other.timestamp <= event.timestamp
    ]
    if not starts:
        return False
    joins = [other.timestamp for other in own if other.kind in (*SYNC_KINDS, EventKind.LEADS)]
    joined_at = min((time for time in joins if time >= starts[-1]), default=math.inf)
    return event.until <= joined_at <= starts[-1] + JOINING_SECONDS


def _has_just_formed(elected_at: float, timeline: Sequence[IncidentEvent], view: EnsembleView) -> bool:
    """Return whether a majority started just before an election, and no member had been running for longer."""
    starts = [
        (event.member, event.timestamp) for event in timeline if event.kind in (EventKind.SERVER_STARTED, "Started")
    ]
    for member in view.members:
        started_at = member.pod.get_start_time(view.ensemble.get_owner_group(member.pod).container)
        if started_at is not None:
            starts.append((member.pod.name, started_at))

    if any(time < elected_at - FORMING_SECONDS for _, time in starts):
        return False
    founders = {name for name, time in starts if time <= elected_at} - list_observers(view)
    return len(founders) >= majority_size(count_voters(view))


def _iter_planned_losses(timeline: Sequence[IncidentEvent], losses: Sequence[QuorumLoss]) -> Iterator[QuorumLoss]:
    """Yield the election that follows each eviction of a leader."""
    for eviction in _list_evictions(timeline):
        start = eviction.timestamp - CLOCK_SLACK
        end = _find_end(eviction, timeline, JournalKind.DELETED) or eviction.timestamp + CAUSE_WINDOW
        loss = next((loss for loss in losses if start <= loss.noticed_at <= end + CLOCK_SLACK), None)
        if loss is None or loss.ended_at is None or loss.seconds > MAX_PLANNED_LOSS:
            continue

        # If another member failed at that time, the evicted one need not have been the leader.
        others = [event for event in timeline if event.member != eviction.member]
        failures = [event for event in others if event.kind in (EventKind.STEPPED_DOWN, *STOP_KINDS)]
        if not any(
            start <= event.timestamp <= loss.ended_at and not _is_evicted(event, timeline) for event in failures
        ):
            yield loss


def iter_planned_leader_changes(timeline: Sequence[IncidentEvent]) -> Iterator[IncidentEvent]:
    """Yield the runs' notes of a new leader while they were moving a member. The logs of that time may be gone."""
    is_moving = False
    for event in timeline:
        if event.kind in (JournalKind.EVICT, JournalKind.REJOINED, JournalKind.DONE):
            is_moving = event.kind is JournalKind.EVICT
        elif is_moving and event.is_leader_change:
            yield event


def _is_planned(event: IncidentEvent, timeline: Sequence[IncidentEvent], losses: Sequence[QuorumLoss]) -> bool:
    if event.source is EventSource.MAINTENANCE or _is_evicted(event, timeline):
        return True
    if event.concerns_node:
        return _is_in_maintenance(event, timeline)

    periods: list[_Period] = []
    if event.kind in (*ROLE_KINDS, "Unhealthy"):  # Some readiness probes fail on every member during an election.
        periods += [_Period(loss.started_at, loss.started_at + loss.seconds) for loss in losses]
    if event.kind == "Unhealthy":
        periods += [_Period(note.timestamp, note.timestamp) for note in iter_planned_leader_changes(timeline)]
    if event.kind in _MOVE_KINDS:
        periods += _iter_moves(event.member, timeline, JournalKind.REJOINED)
    return _lies_within(event, periods)


def _is_evicted(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    """Return whether the event is a member's eviction, or the stop of its container that follows."""
    if event.kind == "Killing":
        return _lies_within(event, list(_iter_moves(event.member, timeline, JournalKind.DELETED)))
    return event.kind == JournalKind.EVICT


def _iter_moves(member: str, timeline: Sequence[IncidentEvent], last_step: JournalKind) -> Iterator[_Period]:
    """Yield the time from each eviction of the member to a later step of that run."""
    for eviction in _list_evictions(timeline):
        if eviction.member == member:
            yield _Period(eviction.timestamp, _find_end(eviction, timeline, last_step) or eviction.timestamp)


def _is_in_maintenance(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    """Return whether a node's Event, such as its reboot, lies between its drain and its uncordon."""
    steps = [step for step in timeline if step.source is EventSource.MAINTENANCE and step.node == event.node]
    for drain in steps:
        uncordons = [step for step in steps if step.kind == JournalKind.UNCORDON and step.timestamp >= drain.timestamp]
        end = uncordons[0].timestamp if uncordons else steps[-1].timestamp
        if drain.kind == JournalKind.DRAINED and _lies_within(event, [_Period(drain.timestamp, end)]):
            return True
    return False


def _list_evictions(timeline: Sequence[IncidentEvent]) -> list[IncidentEvent]:
    return [event for event in timeline if event.kind == JournalKind.EVICT]


def _find_end(eviction: IncidentEvent, timeline: Sequence[IncidentEvent], kind: JournalKind) -> float | None:
    steps = (event for event in timeline if event.kind == kind and event.member == eviction.member)
    return next((step.timestamp for step in steps if step.timestamp >= eviction.timestamp), None)


def _lies_within(event: IncidentEvent, periods: Sequence[_Period]) -> bool:
    """Return whether each occurrence whose time is known lies in one of the periods."""
    times = [event.timestamp, event.until, *(change.timestamp for change in event.role_changes)]
    return all(any(period.contains(time) for period in periods) for time in times)
