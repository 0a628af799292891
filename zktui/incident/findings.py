"""What a timeline amounts to: its problems, elections and losses of quorum, and which of them belong together."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec import Struct

from zktui.incident.episodes import Episode, list_episodes
from zktui.incident.model import REPEATED_KIND, IncidentEvent
from zktui.incident.quorum_loss import QuorumLoss, find_quorum_losses, list_role_changes
from zktui.maintenance.model.run import JournalKind

SAME_ELECTION_SECONDS = 10.0
"""The most time between the lines that a leader and its followers log for one election."""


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


def summarize_timeline(timeline: Sequence[IncidentEvent], voters: int) -> Findings:
    severe = [event for event in timeline if event.severe and not event.is_planned and event.kind != REPEATED_KIND]
    repeated = [event for event in timeline if event.kind == REPEATED_KIND]

    all_losses = list(find_quorum_losses(timeline, voters))
    planned_losses = [loss for loss in all_losses if _is_planned(loss, timeline)]
    losses = [loss for loss in all_losses if loss not in planned_losses]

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


def _is_planned(loss: QuorumLoss, timeline: Sequence[IncidentEvent]) -> bool:
    """Return whether the lines with which the loss began belong to a maintenance."""
    starts = (event for event in timeline if event.kind in ("leader-lost", "stepped-down"))
    return any(event.is_planned and event.timestamp <= loss.started_at <= event.until for event in starts)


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
    elections = [event for event in severe if event.kind == "leads"]
    with_election = [episode for episode in episodes if episode.select(elections)]
    return next(reversed(with_election or episodes), None)


def _count_elections(
    timeline: Sequence[IncidentEvent], losses: Sequence[QuorumLoss], planned_losses: Sequence[QuorumLoss]
) -> Elections:
    wins = [event for event in timeline if event.kind == "leads"]
    win_times = [change.timestamp for change in list_role_changes(wins)]

    def count_unlogged(candidates: Sequence[QuorumLoss]) -> int:
        """Count the elections that only followers have logged, because the winner's pod is gone."""
        ends = [loss.ended_at for loss in candidates if loss.ended_at is not None]
        return sum(all(abs(end - time) > SAME_ELECTION_SECONDS for time in win_times) for end in ends)

    at_start = sum(event.count for event in wins if not event.severe)
    planned = sum(event.count for event in wins if event.severe and event.is_planned)
    other = sum(event.count for event in wins) - at_start - planned
    return Elections(at_start, planned + count_unlogged(planned_losses), other + count_unlogged(losses))
