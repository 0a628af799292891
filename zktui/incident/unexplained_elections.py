"""Finds in the logs the elections that no restart explains, by the rule of `core.health.elections`."""

import math
from collections.abc import Iterable, Mapping, Sequence

from zktui.core.cache.view import EnsembleView
from zktui.core.health.elections import is_unexplained
from zktui.incident.model import JOIN_KINDS, EventKind, IncidentEvent, RoleChange
from zktui.incident.quorum_loss import SAME_ELECTION_SECONDS, QuorumLoss, find_quorum_losses
from zktui.incident.voters import count_voters, get_sync_timeout, list_observers


def list_unexplained_elections(
    view: EnsembleView, events: Iterable[IncidentEvent], changes: Mapping[str, Sequence[RoleChange]]
) -> list[float]:
    """Return when each new leader began to serve. `changes` has those of each member's running server."""
    observers = list_observers(view)
    voter_events = (event for event in events if event.member not in observers)
    voter_changes = [own for name, own in changes.items() if name not in observers]

    # Followers can return to a leader before it steps down. Only the last loss before that is an election.
    times: dict[frozenset[RoleChange], float] = {}
    for loss in find_quorum_losses(voter_events, count_voters(view), get_sync_timeout(view)):
        if loss.ended_at is None or not loss.is_end_confirmed:
            continue
        departures = [departure for own in voter_changes if (departure := _find_survived_departure(own, loss))]
        survivors = {departure.member for departure in departures}
        step_downs = frozenset(departure for departure in departures if departure.kind is EventKind.STEPPED_DOWN)
        if any(is_unexplained(view, step_down.member, survivors) for step_down in step_downs):
            times[step_downs] = loss.ended_at
    return sorted(times.values())


def _find_survived_departure(changes: Sequence[RoleChange], loss: QuorumLoss) -> RoleChange | None:
    """Return how a server that served until the loss left its role, if it has gone on to take another."""
    joined_at = -math.inf
    for index, change in enumerate(changes):
        if change.kind in JOIN_KINDS:
            joined_at = change.timestamp
            continue
        has_served_until_loss = (
            joined_at < loss.noticed_at and change.timestamp >= loss.started_at - SAME_ELECTION_SECONDS
        )
        if not has_served_until_loss or change.has_failed:
            continue

        later_joins = [later for later in changes[index + 1 :] if later.kind in JOIN_KINDS]
        has_returned_before_loss = any(not join.has_failed and join.timestamp < loss.started_at for join in later_joins)
        if not has_returned_before_loss:
            return change if later_joins else None
    return None
