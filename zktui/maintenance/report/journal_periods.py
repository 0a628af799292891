"""Reads the periods of each ensemble's quorum from a run's journal."""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from zktui.core.kube.unstructured import Unstructured, get_float, get_items, get_string
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.safety.monitor.quorum_periods import Poll, QuorumPeriod, discount_timeouts
from zktui.util.structs import replace


def split_parts(events: Sequence[JournalEvent]) -> Iterator[list[JournalEvent]]:
    """Split the events by process. Each process numbers its events from 1 and has its own clock."""
    part: list[JournalEvent] = []
    for event in events:
        if part and event.seq <= part[-1].seq:
            yield part
            part = []
        part.append(event)
    yield part


def parse_quorum_periods(parts: Sequence[Sequence[JournalEvent]]) -> Iterator[QuorumPeriod]:
    """Yield each change of each ensemble's state, in the journal's order."""
    for number, part in enumerate(parts, 1):
        parsed = (_parse_period(event, number) for event in part)
        states = [state for state in parsed if state is not None]

        # Each ensemble's states are refined on their own, and then put back in their places.
        for ensemble in {state.ensemble for state in states}:
            positions = [position for position, state in enumerate(states) if state.ensemble == ensemble]
            timed = _add_last_polls([states[position] for position in positions], part)
            for position, state in zip(positions, discount_timeouts(timed), strict=True):
                states[position] = state
        yield from states


def _parse_period(event: JournalEvent, part: int) -> QuorumPeriod | None:
    first_poll = _get_poll(event.data, "reading")
    if event.kind != JournalKind.QUORUM or first_poll is None:
        return None
    return QuorumPeriod(
        timestamp=event.timestamp,
        ensemble=get_string(event.data, "ensemble"),
        health=get_string(event.data, "health"),
        serving=int(get_float(event.data, "serving")),
        voters=int(get_float(event.data, "voters")),
        leader=get_string(event.data, "leader"),
        epoch=int(get_float(event.data, "epoch")) if event.data.get("epoch") is not None else None,
        first_poll=first_poll,
        previous_poll=_get_poll(event.data, "before"),
        part=part,
        has_majority=event.data.get("enough") is True,
        timeouts_only=event.data.get("late") is True,
        update=get_string(event.data, "update"),
        in_planned_election=event.data.get("plannedElection") is True,
    )


def _add_last_polls(states: Sequence[QuorumPeriod], part: Sequence[JournalEvent]) -> list[QuorumPeriod]:
    """Return one ensemble's states, each with the last poll that showed it."""
    polls = [(following.previous_poll or state.first_poll).start for state, following in pairwise(states)]
    recorded = filter(None, (_get_poll(event.data, "polled") for event in part))  # Each covers all ensembles.
    polls.append(max(poll.start for poll in (states[-1].first_poll, *recorded)))
    return [replace(state, last_poll=poll) for state, poll in zip(states, polls, strict=True)]


def _get_poll(data: Unstructured, key: str) -> Poll | None:
    """Return the poll under `key`, or None unless that is a list with exactly two numbers."""
    numbers = [float(item) for item in get_items(data, key) if isinstance(item, int | float)]
    return Poll(start=numbers[0], end=numbers[1]) if len(numbers) == 2 else None
