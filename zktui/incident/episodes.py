"""Groups events into episodes, so that a problem is not linked to a loss of quorum at another time."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from zktui.incident.model import IncidentEvent

EPISODE_GAP = 120.0
"""The seconds without an event that end an episode."""


class Episode(NamedTuple):
    start: float
    end: float

    def select(self, events: Sequence[IncidentEvent]) -> list[IncidentEvent]:
        return [event for event in events if self.start <= event.timestamp <= self.end]


def list_episodes(events: Iterable[IncidentEvent], outages: Iterable[Episode]) -> list[Episode]:
    """Return the episodes in order. An outage belongs to one episode, however long the logs are silent in it."""
    periods = [*outages, *(Episode(event.timestamp, event.until) for event in events)]
    episodes: list[Episode] = []
    for period in sorted(periods):
        if episodes and period.start - episodes[-1].end <= EPISODE_GAP:
            episodes[-1] = Episode(episodes[-1].start, max(episodes[-1].end, period.end))
        else:
            episodes.append(period)
    return episodes
