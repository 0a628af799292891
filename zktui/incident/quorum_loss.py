"""Infers from the voters' logs when an ensemble had no leader that served, and therefore no quorum.

A follower also logs the loss of its leader when only its own connection broke. A loss therefore counts only if the
leader stepped down, if an election followed, or if too few members were left for a quorum.
"""

import enum
import math
from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter

from msgspec import Struct

from zktui.core.cache.view import EnsembleView
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.incident.model import JOIN_KINDS, LEAVE_KINDS, EventKind, IncidentEvent, RoleChange
from zktui.util.structs import replace

SAME_ELECTION_SECONDS = 10.0
"""The most time between the lines that a leader and its followers log for one election."""


class StartBasis(enum.Enum):
    """What is known about the start of a loss of quorum."""

    LOGGED = enum.auto()
    TIMEOUT = enum.auto()
    """The servers gave up on their peers after syncLimit × tickTime, so the start is an estimate."""
    UNKNOWN_TIMEOUT = enum.auto()
    """The same, but those settings are unknown."""
    BEFORE_LOGS = enum.auto()
    """The first sign is a failed attempt to form a quorum."""
    AFTER_TROUBLE = enum.auto()
    """A member was failing before the servers noticed the loss."""

    @property
    def is_lower_bound(self) -> bool:
        return self not in (StartBasis.LOGGED, StartBasis.TIMEOUT)


class QuorumLoss(Struct, frozen=True, kw_only=True):
    started_at: float
    basis: StartBasis
    noticed_at: float
    """When a server logged the loss."""
    leader: str | None
    """The leader that was lost, by its pod's name or the first label of its host name."""
    is_leader_silent: bool
    """Whether the followers gave up on a leader that no longer answered."""
    elected_at: float | None = None
    ended_at: float | None = None
    """When the next leader began to serve, or None if the logs do not show that."""
    is_end_confirmed: bool = False
    """False if the logs show only an election, whose winner may still be waiting for its followers."""

    @property
    def seconds(self) -> float:
        return 0.0 if self.ended_at is None else self.ended_at - self.started_at


def get_lost_leader(loss: QuorumLoss, view: EnsembleView) -> str | None:
    """Return the lost leader's pod. Its host name can also be that of a Service."""
    return next((member.pod.name for member in view.members if member.pod.name == loss.leader), None)


def list_role_changes(events: Iterable[IncidentEvent]) -> list[RoleChange]:
    """Return the voters' role changes in order. An event can combine several."""
    changes = (change for event in events for change in event.role_changes)
    return sorted(changes, key=attrgetter("timestamp"))


def find_quorum_losses(
    events: Iterable[IncidentEvent], voters: int, sync_timeout: float | None = None
) -> Iterator[QuorumLoss]:
    """Yield the losses in order. `sync_timeout` is syncLimit × tickTime in seconds, if those settings are known."""
    term = _Term(voters, sync_timeout)
    for change in _list_effective_changes(list_role_changes(events)):
        if change.kind in LEAVE_KINDS:
            if term.has_ended_unlogged(change):
                if term.has_lost_quorum:
                    yield term.build_loss()
                term = _Term(voters, sync_timeout)
            term.leave(change)
            continue

        # The new leader's log may have been deleted with its pod, so a new follower also shows an election.
        is_elected = change.kind is EventKind.LEADS
        if term.departures and (is_elected or term.has_lost_quorum):
            serving_at = _get_serving_time(change)
            yield replace(
                term.build_loss(),
                elected_at=change.timestamp,
                ended_at=serving_at,
                is_end_confirmed=change.effective_at is not None,
            )
            term = _Term(voters, sync_timeout, began_at=serving_at)
        term.departures.pop(change.member, None)
        if is_elected:
            term.leader = change.member

    if term.has_lost_quorum:
        yield term.build_loss()


def _list_effective_changes(changes: Sequence[RoleChange]) -> list[RoleChange]:
    """Leave out the joins that restored nothing, and order the others by the time when their servers served."""
    elections = [change for change in changes if change.kind is EventKind.LEADS and _has_outcome(change)]

    def is_effective(join: RoleChange) -> bool:
        if _has_outcome(join) or join.kind is EventKind.LEADS:
            return not join.has_failed
        # The leader's log decides for a follower whose own does not show the end of its sync.
        return not any(_is_part_of(election, join.timestamp) for election in elections)

    effective = (change for change in changes if change.kind in LEAVE_KINDS or is_effective(change))
    return sorted(effective, key=_get_serving_time)


def _is_part_of(election: RoleChange, time: float) -> bool:
    """Return whether a follower that joined at this time took part in the election, rather than joining after it."""
    return abs(election.timestamp - time) <= SAME_ELECTION_SECONDS and time < (election.effective_at or math.inf)


def _has_outcome(join: RoleChange) -> bool:
    return join.has_failed or join.effective_at is not None


def _get_serving_time(change: RoleChange) -> float:
    if change.kind in JOIN_KINDS and change.effective_at is not None:
        return change.effective_at
    return change.timestamp


class _Term:
    """The time from one election to the next, and the voters that have left meanwhile."""

    def __init__(self, voters: int, sync_timeout: float | None, began_at: float | None = None) -> None:
        self.leader: str | None = None
        self.departures: dict[str, RoleChange] = {}
        """How each voter that is without a leader lost it."""
        self._voters = voters
        self._sync_timeout = sync_timeout
        self._began_at = began_at
        """None for the term that was in progress when the logs begin."""
        self._step_down: RoleChange | None = None

    def has_ended_unlogged(self, change: RoleChange) -> bool:
        """Return whether a synced server leaves long after departures that no log would show to be over."""
        earlier = self.departures.values()
        if change.has_failed or not earlier or not all(other.is_from_quiet_log for other in earlier):
            return False
        return all(change.timestamp - other.timestamp > SAME_ELECTION_SECONDS for other in earlier)

    def leave(self, change: RoleChange) -> None:
        if change.member in self.departures:
            return
        self.departures[change.member] = change

        # A leader that was frozen or cut off steps down long after it has been replaced.
        is_leader_unknown = self.leader is None and self._began_at is None
        if change.kind is EventKind.STEPPED_DOWN and (is_leader_unknown or change.member == self.leader):
            self._step_down = self._step_down or change

    @property
    def has_lost_quorum(self) -> bool:
        return self._step_down is not None or self._is_too_many(len(self.departures))

    def _is_too_many(self, lost: int) -> bool:
        return lost > 1 and self._voters - lost < majority_size(self._voters)

    def build_loss(self) -> QuorumLoss:
        others = [change for change in self.departures.values() if change is not self._step_down]
        synced = [change for change in others if not change.has_failed]
        if self._is_too_many(len(synced)):  # The others only failed to join afterwards.
            others = synced

        candidates = [self._step_down] if self._step_down is not None else []
        if others and (self._step_down is None or self._is_too_many(len(others))):
            candidates.append(max(others, key=self._get_start))
        decisive = min(candidates, key=self._get_start)

        is_follower_waiting = decisive.kind is EventKind.LEADER_LOST and not decisive.has_failed
        named_leaders = (change.leader for change in synced if change.leader is not None)
        return QuorumLoss(
            started_at=self._get_start(decisive),
            basis=self._find_basis(decisive, others),
            noticed_at=decisive.timestamp,
            leader=self.leader or (self._step_down.member if self._step_down else next(named_leaders, None)),
            is_leader_silent=is_follower_waiting and decisive.has_timed_out,
        )

    def _get_start(self, departure: RoleChange) -> float:
        """Return since when the server had been without its leader, or the leader without its followers."""
        start = departure.effective_at or departure.timestamp
        if departure.has_timed_out and not departure.has_failed:
            start -= self._sync_timeout or 0.0
        return max(start, self._began_at or 0.0)

    def _find_basis(self, decisive: RoleChange, others: Sequence[RoleChange]) -> StartBasis:
        if decisive.has_failed:
            return StartBasis.BEFORE_LOGS
        if decisive.has_timed_out:
            return StartBasis.UNKNOWN_TIMEOUT if self._sync_timeout is None else StartBasis.TIMEOUT

        # A leader that thaws sees only that its follower has left, and not for how long it had been waiting.
        earlier_timeouts = [other for other in others if other.has_timed_out and other.timestamp < decisive.timestamp]
        if decisive is self._step_down and earlier_timeouts:
            return StartBasis.AFTER_TROUBLE
        return StartBasis.LOGGED
