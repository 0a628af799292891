"""Tells from the members' role changes whether a sync keeps them from serving."""

from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import NamedTuple

from zktui.core.cache.view import EnsembleView
from zktui.core.health.history import SyncState
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.incident.model import JOIN_KINDS, EventKind, RoleChange
from zktui.incident.voters import count_voters

MIN_SYNC_SECONDS = 2.0
"""A shorter sync is no news, and may be one of many that fail at once."""
MIN_FAILURES = 2
"""Under a quorum, a single long sync may have failed only because its leader was restarted."""
MAX_RETRY_SECONDS = 90.0
"""A server that cannot join tries again at least once a minute."""
SLACK_SECONDS = 2.0
"""How much the times in the logs of two nodes may differ."""


class _Attempt(NamedTuple):
    """An attempt to lead or to follow in which the server has not served."""

    join: RoleChange
    end: RoleChange | None

    @property
    def is_sync(self) -> bool:
        return self.join.sync_began_at is not None

    @property
    def is_leading(self) -> bool:
        return self.join.kind is EventKind.LEADS

    def get_seconds(self, now: float) -> float:
        return (now if self.end is None else self.end.timestamp) - self.join.timestamp

    def is_recent(self, now: float) -> bool:
        """Return whether the next attempt may not have had the time to end in the same way."""
        return self.end is None or now - self.end.timestamp <= MAX_RETRY_SECONDS + 2 * self.get_seconds(now)

    def was_syncing_at(self, time: float) -> bool:
        began_at = self.join.sync_began_at
        has_lasted = self.end is None or self.end.timestamp >= time - SLACK_SECONDS
        return began_at is not None and began_at < time and has_lasted


def judge_syncs(view: EnsembleView, changes: Mapping[str, Sequence[RoleChange]], now: float) -> dict[str, SyncState]:
    """Return the state of the members that a sync keeps from serving. Both mappings have the same kind of key."""
    attempts = {member: _list_attempts(own) for member, own in changes.items()}
    if view.quorum.health is not QuorumHealth.QUORUM:
        return _judge_without_quorum(attempts, majority_size(count_voters(view)) - 1, now)

    ensemble = view.ensemble.with_timing(view.config)
    init_seconds = ensemble.init_limit * ensemble.tick_time / 1000
    states: dict[str, SyncState] = {}
    for member, own in attempts.items():
        if _keeps_timing_out(own, init_seconds, now):
            states[member] = SyncState.TIMES_OUT
        elif _is_syncing(own, now):
            states[member] = SyncState.IN_PROGRESS
    return states


def _list_attempts(changes: Sequence[RoleChange]) -> list[_Attempt]:
    """Return the attempts since the server last served."""
    attempts: list[_Attempt] = []
    for change, following in zip_longest(changes, changes[1:]):
        is_join = change.kind in JOIN_KINDS
        has_served = change.effective_at is not None if is_join else not change.has_failed
        if has_served:
            attempts = []
        elif is_join:
            attempts.append(_Attempt(change, following))
    return attempts


def _judge_without_quorum(
    attempts: Mapping[str, Sequence[_Attempt]], needed_followers: int, now: float
) -> dict[str, SyncState]:
    if _has_leader_timed_out(attempts, needed_followers, now):
        # The members take turns as the leader that waits.
        involved = (name for name, own in attempts.items() if any(one.is_sync or one.is_leading for one in own))
        return dict.fromkeys(involved, SyncState.TIMES_OUT)

    syncing = [name for name, own in attempts.items() if _is_syncing(own, now)]
    waiting = [name for name, own in attempts.items() if own and own[-1].is_leading and own[-1].end is None]
    return dict.fromkeys([*syncing, *waiting] if syncing else [], SyncState.IN_PROGRESS)


def _has_leader_timed_out(attempts: Mapping[str, Sequence[_Attempt]], needed_followers: int, now: float) -> bool:
    """A leader logs the same if a follower has crashed or was cut off, so enough of them must have been syncing."""
    for attempt in (attempt for own in attempts.values() for attempt in own):
        if attempt.end is None or not attempt.end.has_passed_init_limit or not attempt.is_recent(now):
            continue
        gave_up_at = attempt.end.timestamp
        followers = sum(any(other.was_syncing_at(gave_up_at) for other in own) for own in attempts.values())
        if followers >= needed_followers:
            return True
    return False


def _list_failed_syncs(attempts: Sequence[_Attempt]) -> list[_Attempt]:
    return [attempt for attempt in attempts if attempt.is_sync and attempt.end is not None]


def _keeps_timing_out(attempts: Sequence[_Attempt], init_seconds: float, now: float) -> bool:
    """A leader that has a quorum sends for as long as it takes, and then waits initLimit for the follower's reply."""
    failed = _list_failed_syncs(attempts)[-MIN_FAILURES:]
    are_long = all(attempt.get_seconds(now) >= init_seconds for attempt in failed)
    return len(failed) == MIN_FAILURES and are_long and failed[-1].is_recent(now)


def _is_syncing(attempts: Sequence[_Attempt], now: float) -> bool:
    """A sync that keeps breaking off for another reason is not worth waiting for."""
    if not attempts or len(_list_failed_syncs(attempts)) >= MIN_FAILURES:
        return False
    last = attempts[-1]
    return last.is_sync and last.end is None and last.get_seconds(now) >= MIN_SYNC_SECONDS
