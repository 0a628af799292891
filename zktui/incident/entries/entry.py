"""One line of the timeline."""

from collections.abc import Sequence

from msgspec import Struct

from zktui.incident.model import IncidentEvent
from zktui.incident.timeline import sort_events


class Entry(Struct, frozen=True, kw_only=True):
    timestamp: float
    member: str
    text: str
    is_problem: bool = False
    event: IncidentEvent | None = None
    """The event that the line shows as it is."""
    folded: Sequence[IncidentEvent] = ()
    """The events that the line sums up instead."""

    @classmethod
    def from_event(cls, event: IncidentEvent) -> Entry:
        return cls(
            timestamp=event.timestamp, member=event.member, text=event.text, is_problem=event.is_problem, event=event
        )


class RemainingEvents:
    """The events that no line has taken yet, in chronological order."""

    def __init__(self, timeline: Sequence[IncidentEvent]) -> None:
        self._events = {id(event): event for event in timeline}

    def list_events(self) -> list[IncidentEvent]:
        return list(self._events.values())

    def remove(self, events: Sequence[IncidentEvent]) -> None:
        for event in events:
            self._events.pop(id(event), None)

    def fold(self, events: Sequence[IncidentEvent], member: str, text: str) -> Entry:
        """Take the events, and return a line for them that is dated as the first one given."""
        self.remove(events)
        return Entry(timestamp=events[0].timestamp, member=member, text=text, folded=sort_events(events))
