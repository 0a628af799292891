"""Decides which of the events that no start or maintenance has taken are worth a line."""

import math
from collections.abc import Iterator, Sequence

from zktui.incident.entries.entry import Entry
from zktui.incident.entries.runs import NODE_STATUS_SECONDS
from zktui.incident.episodes import EPISODE_GAP
from zktui.incident.expected import iter_planned_leader_changes
from zktui.incident.findings import list_journal_elections
from zktui.incident.from_events import PULL_WARNING_REASON
from zktui.incident.lifecycles import STOP_SECONDS
from zktui.incident.model import ROLE_KINDS, SYNC_KINDS, EventKind, IncidentEvent
from zktui.safety.journal.event import JournalKind
from zktui.util.structs import replace

MAX_REPETITIONS = 3
"""More of one member's equal events than this in an episode share one line."""
MIN_UNREACHABLE_SECONDS = 60.0
"""Every start and every election logs for a while that a peer cannot be reached."""
_LOOP_KINDS = (*ROLE_KINDS, *SYNC_KINDS)
_MINOR_KINDS = (EventKind.DIFF_SYNC, EventKind.THREAD_FAILED, PULL_WARNING_REASON)
"""These are worth a line only as problems."""
_NOTABLE_NODE_REASONS = (
    *("NodeNotReady", "NodeHasDiskPressure", "NodeHasInsufficientMemory", "NodeHasInsufficientPID", "Shutdown"),
    *("NodeNotSchedulable", "NodeSchedulable", "ZktuiCordoned", "ZktuiUncordoned", "RemovingNode"),
)
_CORDON_REPORTS = {"NodeNotSchedulable": "ZktuiCordoned", "NodeSchedulable": "ZktuiUncordoned"}
"""The kubelet's Events that repeat those of a run on another machine."""


def iter_notable(events: Sequence[IncidentEvent], timeline: Sequence[IncidentEvent]) -> Iterator[Entry]:
    planned_changes = list(iter_planned_leader_changes(timeline))
    journal_elections = list_journal_elections(timeline)
    notable: list[IncidentEvent] = []
    for event in events:
        is_logged_too = event in planned_changes and event not in journal_elections
        if not is_logged_too and _is_notable(event, timeline):
            notable.append(event)
    return map(_build_entry, _merge_loops(notable))


def _is_notable(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    if event.is_problem or event.step is not None or event.kind in (EventKind.LEADS, JournalKind.EVICT):
        return True
    if event.is_planned or event.kind in _MINOR_KINDS:
        return False
    if event.concerns_node:
        return _is_notable_on_node(event, timeline)
    if event.kind is EventKind.PEER_UNREACHABLE:
        return event.until - event.timestamp >= MIN_UNREACHABLE_SECONDS
    if event.kind == "Unhealthy":
        return not _follows(event, "Killing", STOP_SECONDS, timeline)
    if event.kind is EventKind.SESSIONS_EXPIRED:
        return event.count > 1 or _follows_election(event, timeline)
    return True


def _follows_election(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    """Even a single session that an outage may have cost belongs in its report."""
    elections = (other for other in timeline if other.kind is EventKind.LEADS and other.severe)
    return any(0 <= event.timestamp - election.timestamp <= EPISODE_GAP for election in elections)


def _is_notable_on_node(event: IncidentEvent, timeline: Sequence[IncidentEvent]) -> bool:
    if event.kind == "NodeReady":
        return _follows(event, "NodeNotReady", math.inf, timeline)
    if event.kind in _CORDON_REPORTS:
        return not _follows(event, _CORDON_REPORTS[event.kind], NODE_STATUS_SECONDS, timeline)
    return event.kind in _NOTABLE_NODE_REASONS


def _follows(event: IncidentEvent, kind: str, seconds: float, timeline: Sequence[IncidentEvent]) -> bool:
    """Return whether the same pod or node had an event of this kind so shortly before."""
    subject = (event.member, event.node)
    candidates = (other for other in timeline if other.kind == kind and (other.member, other.node) == subject)
    return any(0 <= event.timestamp - other.timestamp <= seconds for other in candidates)


def _merge_loops(events: Sequence[IncidentEvent]) -> Iterator[IncidentEvent]:
    """Combine the events of a member that keeps joining and leaving, which it can do ten times a second."""
    series: list[list[IncidentEvent]] = []
    latest: dict[tuple[str, str, bool], list[IncidentEvent]] = {}
    for event in events:
        key = (event.member, event.text, event.is_planned)
        earlier = latest.get(key) if event.kind in _LOOP_KINDS else None
        if earlier is not None and event.timestamp - earlier[-1].until <= EPISODE_GAP:
            earlier.append(event)
        else:
            latest[key] = [event]
            series.append(latest[key])

    for repetitions in series:
        if len(repetitions) <= MAX_REPETITIONS:
            yield from repetitions
        else:
            count = sum(event.count for event in repetitions)
            yield replace(repetitions[0], until=repetitions[-1].until, count=count)


def _build_entry(event: IncidentEvent) -> Entry:
    if event.step is not None:  # The run has a line of its own.
        return Entry.from_event(replace(event, text=event.step.entry.text))
    if event.is_planned:
        return Entry.from_event(replace(event, text=f"{event.text}, as planned"))
    return Entry.from_event(event)
