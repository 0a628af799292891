"""Derive elections and outages from the quorum observations in a run's journal.

Durations are only as precise as the polling. An outage lasted at least from the first poll that showed it to the last,
and at most from the last good poll before it to the first good poll after it. An outage that is open when the journal
ends counts up to the last poll.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.unstructured import Unstructured, get_float, get_items, get_string
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.safety.journal.event import JournalEvent, JournalKind
from zktui.util.structs import replace
from zktui.util.text import format_duration

BELOW_MAJORITY = "below majority"
LEADERLESS = "without a leader"
QUORUM_UNKNOWN = "not known"
OUTAGE_LABELS = {BELOW_MAJORITY: "Without quorum", LEADERLESS: "No leader", QUORUM_UNKNOWN: "Quorum unknown"}
"""The displayed name of each kind of outage. The kinds themselves are values in the JSON report."""
TIMEOUT_OUTAGE_SECONDS = 10.0
"""Seconds after which timeouts alone prove an outage. This is syncLimit x tickTime in ZooKeeper's sample zoo.cfg."""
PLANNED_ELECTION_SECONDS = 20.0
"""Seconds without quorum that the run's own eviction of the leader explains."""


class Poll(NamedTuple):
    """The times of one poll, in monotonic seconds of the polling process."""

    start: float
    end: float


class QuorumPeriod(Struct, frozen=True):
    """An ensemble's quorum state, from the poll that first showed it until a poll showed another."""

    timestamp: float
    ensemble: str
    health: str
    serving: int
    voters: int
    leader: str
    epoch: int | None
    first_poll: Poll
    previous_poll: Poll | None
    part: int
    has_majority: bool = True
    """Whether the serving voters were enough for a quorum, provided that one of them led."""
    timeouts_only: bool = False
    """Whether the verdict "no quorum" rests only on polls that timed out."""
    last_poll: float = 0.0
    """When the last poll that showed the same state began, in monotonic seconds."""
    update: str = ""
    """The workload whose rolling update had stopped the previous leader."""
    in_planned_election: bool = False
    """Whether the ensemble is known to have been replacing a leader that the run had evicted."""

    @property
    def seconds(self) -> float:
        """The time that this state is known to have lasted."""
        return max(0.0, self.last_poll - self.first_poll.end)


class Election(Struct, frozen=True):
    timestamp: float
    ensemble: str
    leader: str
    previous_leader: str
    epoch: int | None
    update: str = ""
    """The workload whose rolling update, started by someone else, caused the election."""


class Outage(Struct, frozen=True):
    """A series of polls that showed an ensemble below majority, without a leader, or in an unknown state."""

    timestamp: float
    ensemble: str
    kind: str
    min_seconds: float
    max_seconds: float | None
    """The upper bound, or None if the outage had not ended when its process's journal did."""
    has_ended: bool = True
    """Whether a later poll shows its end. A poll by another process gives no duration, as clocks are never compared."""
    is_planned: bool = False
    """Whether it was the election after the run's eviction of the leader, and was observed to end in time."""


SINGLE_POLL_SECONDS = 0.05
"""An outage shorter than this was seen by only one poll."""


def format_bound(seconds: float, *, upper: bool) -> str:
    """Format a bound of a duration. From 10s on only whole seconds are shown, so it is rounded outward."""
    seconds = round(seconds, 1)
    if seconds < 10:
        return format_duration(seconds)
    return format_duration(math.ceil(seconds) if upper else math.floor(seconds))


def describe_outages(outages: Sequence[Outage], caveat: str = "") -> str:
    """Describe the number and total duration of the outages. `caveat` names any time that was not monitored."""
    if not outages:
        return f"not observed; {caveat}" if caveat else "never observed"

    text = _describe_duration(outages)
    if len(outages) > 1:
        text = f"{len(outages)} times, in total {text}"
    return f"{text}; {caveat}" if caveat else text


def describe_planned_elections(outages: Sequence[Outage]) -> str:
    """Describe the total time without quorum in the elections that the run caused."""
    text = f"{_describe_duration(outages, single_poll_note='')} without quorum"
    return f"{text} in total" if len(outages) > 1 else text


def _describe_duration(outages: Sequence[Outage], single_poll_note: str = " (between two polls)") -> str:
    min_seconds = sum(outage.min_seconds for outage in outages)
    lower = format_bound(min_seconds, upper=False) if min_seconds >= SINGLE_POLL_SECONDS else ""
    upper_bounds = [outage.max_seconds for outage in outages if outage.max_seconds is not None]
    if len(upper_bounds) == len(outages):
        upper = format_bound(sum(upper_bounds), upper=True)
        return f"{lower} to {upper}" if lower else f"up to {upper}{single_poll_note}"

    has_ended = all(outage.has_ended for outage in outages)
    ending = "ended while not monitored" if has_ended else "ongoing at the last poll"
    return f"at least {lower} ({ending})" if lower else f"unknown duration ({ending})"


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
            for position, state in zip(positions, _discount_timeouts(timed), strict=True):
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


def _discount_timeouts(states: Sequence[QuorumPeriod]) -> list[QuorumPeriod]:
    """Return one ensemble's states, with "no quorum" changed to unknown where only timeouts suggest it.

    Timeouts count as an outage if an election follows, if another poll proves the outage, or if they persist.
    """
    groups = [list(group) for _, group in groupby(states, lambda state: state.health == QuorumHealth.QUORUM)]
    result: list[QuorumPeriod] = []
    for group, following in zip(groups, [*groups[1:], []], strict=True):
        before = next((state for state in reversed(result) if state.leader), None)
        after = next((state for state in following if state.leader), None)
        has_election = before is not None and after is not None and _has_election_between(before, after)

        lost = [state for state in group if state.health == QuorumHealth.NO_QUORUM]
        has_other_proof = any(not state.timeouts_only for state in lost)
        has_persisted = sum(state.seconds for state in lost) >= TIMEOUT_OUTAGE_SECONDS
        is_proven = has_election or has_other_proof or has_persisted

        for state in group:
            if state.timeouts_only and not is_proven:
                result.append(replace(state, health=QuorumHealth.UNKNOWN.value))
            else:
                result.append(state)
    return result


def find_elections(quorums: Sequence[QuorumPeriod]) -> Iterator[Election]:
    """Yield an election whenever the leader changes, or the same leader appears in a later epoch."""
    last: dict[str, QuorumPeriod] = {}
    for current in quorums:
        before = last.get(current.ensemble)
        if before is not None and _has_election_between(before, current):
            yield Election(
                timestamp=current.timestamp,
                ensemble=current.ensemble,
                leader=current.leader,
                previous_leader=before.leader,
                epoch=current.epoch,
                update=current.update,
            )
        if current.leader:
            last[current.ensemble] = current


def _has_election_between(before: QuorumPeriod, after: QuorumPeriod) -> bool:
    has_later_epoch = before.epoch is not None and after.epoch is not None and after.epoch > before.epoch
    return bool(before.leader and after.leader) and (before.leader != after.leader or has_later_epoch)


def find_outages(quorums: Sequence[QuorumPeriod]) -> Iterator[Outage]:
    """Yield the outages of each ensemble. One that outlasted its process has ended if a later process observed that."""

    def key(state: QuorumPeriod) -> tuple[str, int]:
        return (state.ensemble, state.part)

    for (ensemble, part), group in groupby(sorted(quorums, key=key), key):
        states = list(group)
        later = [state for state in quorums if state.ensemble == ensemble and state.part > part]
        for kind, is_outage in _OUTAGE_PREDICATES.items():
            has_ended = any(not is_outage(state) and not _is_inconclusive(state, kind) for state in later)
            yield from _find_outages_in_part(kind, is_outage, states, has_ended=has_ended)
            if kind != QUORUM_UNKNOWN and not is_outage(states[-1]):
                yield from _find_outage_between_parts(kind, states, later)


def _is_inconclusive(state: QuorumPeriod, kind: str) -> bool:
    """Return whether the state shows neither an outage of this kind nor its end."""
    return kind != QUORUM_UNKNOWN and state.health == QuorumHealth.UNKNOWN


def _find_outage_between_parts(
    kind: str, before: Sequence[QuorumPeriod], later: Sequence[QuorumPeriod]
) -> Iterator[Outage]:
    """Yield an outage of unknown length if an election happened between two processes. No member serves during one."""
    last_led = next((state for state in reversed(before) if state.leader), None)
    next_known = next((state for state in later if state.health != QuorumHealth.UNKNOWN), None)
    if last_led is not None and next_known is not None and _has_election_between(last_led, next_known):
        yield Outage(next_known.timestamp, next_known.ensemble, kind, min_seconds=0.0, max_seconds=None)


_OUTAGE_PREDICATES: dict[str, Callable[[QuorumPeriod], bool]] = {
    BELOW_MAJORITY: lambda state: state.health == QuorumHealth.NO_QUORUM and not state.has_majority,
    # A quorum can lack its leader's name if the leader replied late and a follower's sync proved that it is up.
    LEADERLESS: lambda state: state.health == QuorumHealth.NO_QUORUM and not state.leader,
    QUORUM_UNKNOWN: lambda state: state.health == QuorumHealth.UNKNOWN,
}


def _find_outages_in_part(
    kind: str, is_outage: Callable[[QuorumPeriod], bool], quorums: Sequence[QuorumPeriod], *, has_ended: bool
) -> Iterator[Outage]:
    """Yield the outages of one kind in one process's states of one ensemble.

    A poll takes time, and its result was true at some moment within it. An unknown state neither ends an outage nor
    adds to its lower bound. `has_ended` is whether a later process observed the end of the last outage.

    `last_led` is the latest state with a leader whose loss is not reported yet. `last_led_poll` is the last poll before
    the ensemble had no leader.
    """
    outage_states: list[QuorumPeriod] = []
    last_led: QuorumPeriod | None = None
    last_led_poll: Poll | None = None
    for current in quorums:
        if is_outage(current) or (outage_states and _is_inconclusive(current, kind)):
            outage_states.append(current)
        elif outage_states:
            first = outage_states[0]
            min_seconds = _sum_min_seconds(outage_states, is_outage)
            max_seconds = current.first_poll.end - _get_earliest_start(first)
            is_election = kind != QUORUM_UNKNOWN and all(state.in_planned_election for state in outage_states)
            is_planned = is_election and min_seconds < PLANNED_ELECTION_SECONDS
            yield Outage(first.timestamp, first.ensemble, kind, min_seconds, max_seconds, is_planned=is_planned)
            outage_states = []
            last_led = None
        elif kind != QUORUM_UNKNOWN and last_led is not None and _has_election_between(last_led, current):
            # An election happened between two polls, and no member serves during one. A poll in between may have found
            # no leader while the followers had not noticed yet.
            since = last_led_poll or current.previous_poll
            if since is not None:
                max_seconds = current.first_poll.end - since.start
                is_planned = current.in_planned_election and current.leader != last_led.leader
                yield Outage(current.timestamp, current.ensemble, kind, 0.0, max_seconds, is_planned=is_planned)

        if current.leader:
            last_led = current
            last_led_poll = None
        elif last_led is not None and last_led_poll is None:
            last_led_poll = current.previous_poll

    if outage_states:
        first = outage_states[0]
        min_seconds = _sum_min_seconds(outage_states, is_outage)
        yield Outage(first.timestamp, first.ensemble, kind, min_seconds, max_seconds=None, has_ended=has_ended)


def _get_earliest_start(first: QuorumPeriod) -> float:
    """Return the earliest time at which the outage can have begun, which is the start of the last good poll."""
    return first.previous_poll.start if first.previous_poll is not None else first.first_poll.start


def _sum_min_seconds(states: Sequence[QuorumPeriod], is_outage: Callable[[QuorumPeriod], bool]) -> float:
    """Return the seconds that consecutive bad polls cover."""
    runs = [list(run) for is_bad, run in groupby(states, is_outage) if is_bad]
    return sum(max(0.0, run[-1].last_poll - run[0].first_poll.end) for run in runs)


def _get_poll(data: Unstructured, key: str) -> Poll | None:
    """Return the poll under `key`, or None unless that is a list with exactly two numbers."""
    numbers = [float(item) for item in get_items(data, key) if isinstance(item, int | float)]
    return Poll(start=numbers[0], end=numbers[1]) if len(numbers) == 2 else None
