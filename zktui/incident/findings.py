"""What a timeline amounts to: its problems, elections and losses of quorum, and which of them belong together."""

from bisect import bisect_left
from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.incident.episodes import Episode, list_episodes
from zktui.incident.expected import CLOCK_SLACK, iter_planned_leader_changes
from zktui.incident.lifecycles import ROUNDING_SECONDS
from zktui.incident.model import LEAVE_KINDS, STOP_KINDS, EventKind, IncidentEvent
from zktui.incident.quorum_loss import (
    SAME_ELECTION_SECONDS,
    QuorumLoss,
    StartBasis,
    find_quorum_losses,
    list_role_changes,
)
from zktui.incident.voters import count_voters, get_sync_timeout
from zktui.safety.journal.event import JournalKind
from zktui.util.structs import replace

TROUBLE_SECONDS = 15.0
"""A leader that had one of these problems so shortly before it was lost may have stopped answering then."""
_TROUBLE_KINDS = (EventKind.SLOW_FSYNC, EventKind.JVM_PAUSE, EventKind.OUT_OF_MEMORY, "Unhealthy")


class Elections(NamedTuple):
    at_start: int
    planned: int
    other: int

    @property
    def total(self) -> int:
        return self.at_start + self.planned + self.other


class Findings(Struct, frozen=True, kw_only=True):
    severe: Sequence[IncidentEvent]
    """The severe events that no maintenance explains, without the repeated messages."""
    repeated: Sequence[IncidentEvent]
    """The most frequent first."""
    evictions: Sequence[IncidentEvent]
    losses: Sequence[QuorumLoss]
    planned_losses: Sequence[QuorumLoss]
    elections: Elections
    episodes: Sequence[Episode]
    main_episode: Episode | None
    """The episode of the worst loss of quorum, or else of the last election, or else the last episode."""

    @property
    def worst_loss(self) -> QuorumLoss | None:
        return _find_worst(self.losses)


def summarize_timeline(timeline: Sequence[IncidentEvent], view: EnsembleView) -> Findings:
    severe = [event for event in timeline if event.is_problem and event.kind is not EventKind.REPEATED]
    repeated = [event for event in timeline if event.kind is EventKind.REPEATED]

    planned_departures = [event for event in timeline if event.is_planned and event.kind in LEAVE_KINDS]
    troubles = [event for event in severe if event.kind in _TROUBLE_KINDS]
    losses: list[QuorumLoss] = []
    planned_losses: list[QuorumLoss] = []
    for loss in find_quorum_losses(timeline, count_voters(view), get_sync_timeout(view)):
        if any(event.timestamp <= loss.noticed_at <= event.until for event in planned_departures):
            planned_losses.append(loss)
        elif loss.basis is StartBasis.LOGGED and _follows_trouble(loss, troubles):
            losses.append(replace(loss, basis=StartBasis.AFTER_TROUBLE))
        else:
            losses.append(loss)
    if losses and not losses[-1].is_end_confirmed and _is_still_electing(losses[-1], timeline, view):
        losses[-1] = replace(losses[-1], ended_at=None)

    outages = [Episode(loss.started_at, loss.ended_at or loss.started_at) for loss in losses]
    episodes = list_episodes(severe, outages)
    return Findings(
        severe=severe,
        repeated=sorted(repeated, key=lambda event: -event.count),
        evictions=[event for event in timeline if event.kind == JournalKind.EVICT],
        losses=losses,
        planned_losses=planned_losses,
        elections=_count_elections(timeline, losses, planned_losses),
        episodes=episodes,
        main_episode=_choose_main_episode(episodes, severe, losses),
    )


def _is_still_electing(loss: QuorumLoss, timeline: Sequence[IncidentEvent], view: EnsembleView) -> bool:
    if loss.ended_at is None or view.quorum.health is not QuorumHealth.NO_QUORUM:
        return False
    return not any(event.kind in STOP_KINDS and event.timestamp > loss.ended_at for event in timeline)


def _follows_trouble(loss: QuorumLoss, troubles: Sequence[IncidentEvent]) -> bool:
    """A leader that is killed before its followers give up on it leaves them no timeout to log."""
    for event in troubles:
        is_leader_problem = loss.leader in (None, event.member)
        is_earlier = event.timestamp < loss.started_at - ROUNDING_SECONDS
        if is_leader_problem and is_earlier and event.until >= loss.started_at - TROUBLE_SECONDS:
            return True
    return False


def _find_worst(losses: Sequence[QuorumLoss]) -> QuorumLoss | None:
    """Return the loss that has not ended, or else the longest."""
    if losses and losses[-1].ended_at is None:
        return losses[-1]
    return max(losses, key=lambda loss: loss.seconds, default=None)


def _choose_main_episode(
    episodes: Sequence[Episode], severe: Sequence[IncidentEvent], losses: Sequence[QuorumLoss]
) -> Episode | None:
    if (loss := _find_worst(losses)) is not None:
        return next(episode for episode in episodes if episode.start <= loss.started_at <= episode.end)
    elections = [event for event in severe if event.kind is EventKind.LEADS]
    with_election = [episode for episode in episodes if episode.select(elections)]
    return next(reversed(with_election or episodes), None)


def _count_elections(
    timeline: Sequence[IncidentEvent], losses: Sequence[QuorumLoss], planned_losses: Sequence[QuorumLoss]
) -> Elections:
    wins = [event for event in timeline if event.kind is EventKind.LEADS]
    win_times = [change.timestamp for change in list_role_changes(wins)]

    def count_unlogged(candidates: Sequence[QuorumLoss]) -> int:
        """Count the elections that only followers have logged, because the winner's pod is gone."""
        ends = [loss.elected_at for loss in candidates if loss.elected_at is not None]
        return sum(not _is_near(end, win_times, SAME_ELECTION_SECONDS) for end in ends)

    at_start = sum(event.count for event in wins if not event.severe)
    planned = sum(event.count for event in wins if event.severe and event.is_planned)
    other = sum(event.count for event in wins) - at_start - planned
    planned += count_unlogged(planned_losses) + len(list_journal_elections(timeline))
    return Elections(at_start, planned, other + count_unlogged(losses))


def list_journal_elections(timeline: Sequence[IncidentEvent]) -> list[IncidentEvent]:
    """Return the changes of leader that a run saw after an eviction, and that are in no log that is left."""
    logged_times = [change.timestamp for change in list_role_changes(timeline) if change.kind is EventKind.LEADS]
    logged_times += [event.timestamp for event in timeline if event.kind is EventKind.LEADER_LOST]
    logged_times.sort()

    max_distance = SAME_ELECTION_SECONDS + CLOCK_SLACK
    notes = iter_planned_leader_changes(timeline)
    return [note for note in notes if not _is_near(note.timestamp, logged_times, max_distance)]


def _is_near(time: float, sorted_times: Sequence[float], seconds: float) -> bool:
    index = bisect_left(sorted_times, time - seconds)
    return index < len(sorted_times) and sorted_times[index] <= time + seconds
