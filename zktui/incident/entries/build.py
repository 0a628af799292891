"""Lists the lines of a timeline."""

from collections.abc import Iterator, Sequence
from operator import attrgetter

from zktui.core.cache.view import EnsembleView
from zktui.incident.entries.entry import Entry, RemainingEvents
from zktui.incident.entries.notable import iter_notable
from zktui.incident.entries.runs import fold_runs
from zktui.incident.entries.starts import fold_starts
from zktui.incident.findings import summarize_timeline
from zktui.incident.model import IncidentEvent
from zktui.incident.quorum_loss import StartBasis, get_lost_leader


def list_entries(timeline: Sequence[IncidentEvent], view: EnsembleView, *, verbose: bool) -> list[Entry]:
    """Return the notable events, with each ordinary start or planned move as one line, or else every event."""
    entries = list(_iter_estimated_starts(timeline, view))
    if verbose:
        entries += map(Entry.from_event, timeline)
    else:
        remaining = RemainingEvents(timeline)
        runs = list(fold_runs(remaining))
        starts = list(fold_starts(remaining))
        # Within one second, an exit precedes the start that follows it.
        entries += [*runs, *iter_notable(remaining.list_events(), timeline), *starts]
    return sorted(entries, key=attrgetter("timestamp"))


def is_shortened(entries: Sequence[Entry], timeline: Sequence[IncidentEvent]) -> bool:
    return sum(entry.event is not None for entry in entries) < len(timeline)


def _iter_estimated_starts(timeline: Sequence[IncidentEvent], view: EnsembleView) -> Iterator[Entry]:
    """No log has a line for the moment at which a peer falls silent. Only the first of an episode gets one here."""
    findings = summarize_timeline(timeline, view)
    estimated = [loss for loss in findings.losses if loss.basis is StartBasis.TIMEOUT]
    for episode in findings.episodes:
        loss = next((loss for loss in estimated if episode.start <= loss.started_at <= episode.end), None)
        if loss is not None:
            leader = get_lost_leader(loss, view) or ""
            text = (
                "The leader stopped answering"
                if loss.is_leader_silent
                else "The leader no longer heard from its followers"
            )
            yield Entry(timestamp=loss.started_at, member=leader, text=f"{text} (estimated)", is_problem=True)


def find_incident(entries: Sequence[Entry], timeline: Sequence[IncidentEvent], view: EnsembleView) -> int:
    """Return the index of the line with which the main episode begins, or else of the last line."""
    episode = summarize_timeline(timeline, view).main_episode
    if episode is not None:
        for index, entry in enumerate(entries):
            if entry.is_problem and entry.timestamp >= episode.start:
                return index
    return len(entries) - 1
