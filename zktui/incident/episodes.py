"""Groups events into episodes, so that a problem is not linked to a loss of quorum at another time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from zktui.incident.model import IncidentEvent

EPISODE_GAP = 120.0
"""The seconds without an event that end an episode."""


class Episode(NamedTuple):
    start: float
    end: float

    def select(self, events: Sequence[IncidentEvent]) -> list[IncidentEvent]:
        """Return the events that are known to have occurred in this episode."""
        return [event for event in events if any(map(self._contains, _iter_periods(event)))]

    def _contains(self, period: Episode) -> bool:
        return self.start <= period.start and period.end <= self.end


def list_episodes(events: Iterable[IncidentEvent], outages: Iterable[Episode]) -> list[Episode]:
    """Return the episodes in order. An outage belongs to one episode, however long the logs are silent in it."""
    periods = [*outages, *(period for event in events for period in _iter_periods(event))]
    episodes: list[Episode] = []
    for period in sorted(periods):
        if episodes and period.start - episodes[-1].end <= EPISODE_GAP:
            episodes[-1] = Episode(episodes[-1].start, max(episodes[-1].end, period.end))
        else:
            episodes.append(period)
    return episodes


def _iter_periods(event: IncidentEvent) -> Iterator[Episode]:
    """A Kubernetes Event counts its occurrences however far apart they are, and dates only the first and the last."""
    is_continuous = event.until - event.timestamp <= EPISODE_GAP * max(1, event.count - 1)
    if is_continuous:
        yield Episode(event.timestamp, event.until)
    else:
        yield Episode(event.timestamp, event.timestamp)
        yield Episode(event.until, event.until)
