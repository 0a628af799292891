"""The states that polls have shown of a quorum, and the elections between them."""

from collections.abc import Iterator, Sequence
from itertools import groupby, zip_longest
from typing import NamedTuple

from msgspec import Struct

from zktui.core.zookeeper.quorum import QuorumHealth, QuorumStatus
from zktui.util.structs import replace

TIMEOUT_OUTAGE_SECONDS = 10.0
"""Seconds after which timeouts alone prove an outage. This is syncLimit x tickTime in ZooKeeper's sample zoo.cfg."""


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


def get_period_health(quorum: QuorumStatus) -> QuorumHealth:
    """Return the health with which a poll is recorded. Timeouts count as a loss until `discount_timeouts` has run."""
    return QuorumHealth.NO_QUORUM if quorum.late else quorum.health


def discount_timeouts(states: Sequence[QuorumPeriod]) -> list[QuorumPeriod]:
    """Return one ensemble's states, with "no quorum" changed to unknown where only timeouts suggest it.

    Timeouts count as an outage if an election follows, if another poll proves the outage, or if they persist.
    """
    groups = [list(group) for _, group in groupby(states, lambda state: state.health == QuorumHealth.QUORUM)]
    result: list[QuorumPeriod] = []
    for group, following in zip_longest(groups, groups[1:], fillvalue=()):
        before = next((state for state in reversed(result) if state.leader), None)
        after = next((state for state in following if state.leader), None)
        has_election = before is not None and after is not None and has_election_between(before, after)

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
        if before is not None and has_election_between(before, current):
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


def has_election_between(before: QuorumPeriod, after: QuorumPeriod) -> bool:
    has_later_epoch = before.epoch is not None and after.epoch is not None and after.epoch > before.epoch
    return bool(before.leader and after.leader) and (before.leader != after.leader or has_later_epoch)
