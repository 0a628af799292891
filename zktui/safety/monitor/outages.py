"""Measures the time without quorum, for a run's report, a restart, a rollout and a drill alike.

Durations are only as precise as the polling. An outage lasted at least from the first poll that showed it to the last,
and at most from the last good poll before it to the first good poll after it. An outage that is open when the polling
ends counts up to the last poll.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.safety.monitor.quorum_periods import Poll, QuorumPeriod, has_election_between

BELOW_MAJORITY = "below majority"
LEADERLESS = "without a leader"
QUORUM_LOST = "no quorum"
"""The kind of outage that covers both of the above."""
QUORUM_UNKNOWN = "not known"
PLANNED_ELECTION_SECONDS = 20.0
"""Seconds without quorum that the run's own eviction of the leader explains."""


class Outage(Struct, frozen=True):
    """A series of polls that showed an ensemble below majority, without a leader, or in an unknown state."""

    timestamp: float
    ensemble: str
    kind: str
    min_seconds: float
    max_seconds: float | None
    """The upper bound, or None if the outage had not ended at its process's last poll."""
    has_ended: bool = True
    """Whether a later poll shows its end. A poll by another process gives no duration, as clocks are never compared."""
    is_planned: bool = False
    """Whether it was the election after the run's eviction of the leader, and was observed to end in time."""
    earliest_start: float = 0.0
    """When the upper bound begins, in monotonic seconds of the polling process."""


def find_outages(quorums: Sequence[QuorumPeriod], kinds: Sequence[str]) -> Iterator[Outage]:
    """Yield each ensemble's outages of these kinds, from periods that have been through `discount_timeouts`.

    An outage that outlasted its process has ended if a later process observed that.
    """

    def key(state: QuorumPeriod) -> tuple[str, int]:
        return (state.ensemble, state.part)

    for (ensemble, part), group in groupby(sorted(quorums, key=key), key):
        states = list(group)
        later = [state for state in quorums if state.ensemble == ensemble and state.part > part]
        for kind in kinds:
            is_outage = _OUTAGE_PREDICATES[kind]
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
    if last_led is not None and next_known is not None and has_election_between(last_led, next_known):
        yield Outage(next_known.timestamp, next_known.ensemble, kind, min_seconds=0.0, max_seconds=None)


_OUTAGE_PREDICATES: dict[str, Callable[[QuorumPeriod], bool]] = {
    BELOW_MAJORITY: lambda state: state.health == QuorumHealth.NO_QUORUM and not state.has_majority,
    # A quorum can lack its leader's name if the leader replied late and a follower's sync proved that it is up.
    LEADERLESS: lambda state: state.health == QuorumHealth.NO_QUORUM and not state.leader,
    QUORUM_LOST: lambda state: state.health == QuorumHealth.NO_QUORUM,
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
            start = _get_earliest_start(first)
            is_election = kind != QUORUM_UNKNOWN and all(state.in_planned_election for state in outage_states)
            yield Outage(
                timestamp=first.timestamp,
                ensemble=first.ensemble,
                kind=kind,
                min_seconds=min_seconds,
                max_seconds=current.first_poll.end - start,
                is_planned=is_election and min_seconds < PLANNED_ELECTION_SECONDS,
                earliest_start=start,
            )
            outage_states = []
            last_led = None
        elif kind != QUORUM_UNKNOWN and last_led is not None and has_election_between(last_led, current):
            # An election happened between two polls, and no member serves during one. A poll in between may have found
            # no leader while the followers had not noticed yet.
            since = last_led_poll or current.previous_poll
            if since is not None:
                yield Outage(
                    timestamp=current.timestamp,
                    ensemble=current.ensemble,
                    kind=kind,
                    min_seconds=0.0,
                    max_seconds=current.first_poll.end - since.start,
                    is_planned=current.in_planned_election and current.leader != last_led.leader,
                    earliest_start=since.start,
                )

        if current.leader:
            last_led = current
            last_led_poll = None
        elif last_led is not None and last_led_poll is None:
            last_led_poll = current.previous_poll

    if outage_states:
        first = outage_states[0]
        yield Outage(
            timestamp=first.timestamp,
            ensemble=first.ensemble,
            kind=kind,
            min_seconds=_sum_min_seconds(outage_states, is_outage),
            max_seconds=None,
            has_ended=has_ended,
            earliest_start=_get_earliest_start(first),
        )


def _get_earliest_start(first: QuorumPeriod) -> float:
    """Return the earliest time at which the outage can have begun, which is the start of the last good poll."""
    return first.previous_poll.start if first.previous_poll is not None else first.first_poll.start


def _sum_min_seconds(states: Sequence[QuorumPeriod], is_outage: Callable[[QuorumPeriod], bool]) -> float:
    """Return the seconds that consecutive bad polls cover."""
    runs = [list(run) for is_bad, run in groupby(states, is_outage) if is_bad]
    return sum(max(0.0, run[-1].last_poll - run[0].first_poll.end) for run in runs)
