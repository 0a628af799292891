"""Infers from the members' logs when an ensemble had no leader, and therefore no quorum.

A follower also logs the loss of its leader when only its own connection broke. A loss therefore counts only if the
leader stepped down, if an election followed, or if too few members were left for a quorum.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from msgspec import Struct

from zktui.core.zookeeper.quorum_verifier import majority_size
from zktui.incident.model import IncidentEvent
from zktui.util.text import parse_timestamp

ROLE_KINDS = ("leads", "follows", "leader-lost", "stepped-down")


class QuorumLoss(Struct, frozen=True):
    started_at: float
    ended_at: float | None
    """When the next leader was elected, or None if the logs do not show that."""

    @property
    def seconds(self) -> float:
        return 0.0 if self.ended_at is None else self.ended_at - self.started_at


class RoleChange(NamedTuple):
    timestamp: float
    kind: str
    member: str


def list_role_changes(events: Iterable[IncidentEvent]) -> list[RoleChange]:
    """Return the role changes in order. An event can combine several."""
    changes: list[RoleChange] = []
    for event in events:
        if event.kind == "leader-lost" and not event.severe:  # A server that was starting has not had a leader yet.
            continue
        if event.source == "server":
            changes.append(RoleChange(event.timestamp, event.kind, event.member))
        elif event.source == "log" and event.kind in ROLE_KINDS:
            times = [parse_timestamp(line.stamp) or event.timestamp for line in event.lines]
            changes += [RoleChange(timestamp, event.kind, event.member) for timestamp in times]
    return sorted(changes)


def find_quorum_losses(events: Iterable[IncidentEvent], voters: int) -> Iterator[QuorumLoss]:
    leader = ""
    stepped_down_at: float | None = None
    lost_at: dict[str, float] = {}
    """The members that are without a leader, and since when."""
    for timestamp, kind, member in list_role_changes(events):
        if kind == "stepped-down" and member not in lost_at and leader in ("", member):
            stepped_down_at = stepped_down_at or timestamp
        if kind in ("stepped-down", "leader-lost"):
            lost_at.setdefault(member, timestamp)
            continue

        # The new leader's log may have been deleted with its pod, so a new follower also shows an election.
        if lost_at and (kind == "leads" or stepped_down_at is not None or _lacks_quorum(len(lost_at), voters)):
            yield QuorumLoss(stepped_down_at or max(lost_at.values()), timestamp)
            lost_at = {}
            stepped_down_at = None
            leader = ""
        lost_at.pop(member, None)
        if kind == "leads":
            leader = member

    if stepped_down_at is not None or _lacks_quorum(len(lost_at), voters):
        yield QuorumLoss(stepped_down_at or max(lost_at.values()), None)


def _lacks_quorum(lost: int, voters: int) -> bool:
    return lost > 1 and voters - lost < majority_size(voters)
