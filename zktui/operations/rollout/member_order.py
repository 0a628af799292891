"""Whose turn it is in a rolling update: which member goes next. The shared gates decide when it may."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member, parse_ordinal
from zktui.operations.rollout.snapshot import Snapshot


def targets(reading: Snapshot, lowest: int) -> tuple[Member, ...]:
    """Members at or above this ordinal that still run an old template, the highest first."""
    return tuple(m for m in reversed(reading.members) if reading.old(m) and parse_ordinal(m.pod.name) >= lowest)


def order(reading: Snapshot, wanted: Sequence[Member], *, by_hand: bool) -> tuple[tuple[str, ...], str]:
    """In which order these go, and why, in a sentence: the leader last where the strategy lets us.

    RollingUpdate goes from the highest ordinal down whatever the partition; OnDelete leaves the order to who deletes.
    """
    names = [m.pod.name for m in wanted]
    leader = reading.quorum.leader
    if not by_hand:
        listed = ", ".join(names)
        if leader not in names:
            return tuple(names), f"From the highest ordinal down: {listed}."
        if names[-1] == leader:
            return tuple(names), f"From the highest ordinal down, which leaves the leader for the last: {listed}."
        why = "RollingUpdate lets no other order; under OnDelete zktui takes the leader last"
        return tuple(names), f"From the highest ordinal down: {listed}. The leader {leader} is not the last: {why}."
    broken = [m.pod.name for m in wanted if not reading.well(m)]
    names = [*broken, *(n for n in names if n not in broken and n != leader)]
    names += [leader] if leader in {m.pod.name for m in wanted} and leader not in names else []
    return tuple(names), f"OnDelete: zktui evicts them, the leader last: {', '.join(names)}."


def find_member_to_repair(reading: Snapshot, candidates: Sequence[Member], *, rollback: bool) -> Member | None:
    """Return a broken member that a RollingUpdate has to replace out of order, while the partition is held.

    The partition releases the highest ordinal first, which a broken member below it can block for ever. A pod below the
    partition is recreated at the current revision. That can help if it runs another revision or runs standalone, and a
    rollback tries it in any case. The lowest ordinal goes first, because OrderedReady recreates pods in that order.
    """
    current = reading.statefulset.current_revision
    for member in sorted(candidates, key=lambda m: parse_ordinal(m.pod.name)):
        if not reading.well(member) and (rollback or member.pod.revision != current or member.report.separate):
            return member
    return None


def describe_order(reading: Snapshot, outdated: Sequence[Member], *, rollback: bool) -> str:
    """Describe the order in which these members, given from the highest ordinal down, are replaced."""
    if not outdated:
        return "No member has to be replaced."
    by_hand = reading.statefulset.update_strategy == "OnDelete"
    broken = None if by_hand else find_member_to_repair(reading, outdated[1:], rollback=rollback)
    if broken is None:
        return order(reading, outdated, by_hand=by_hand)[1]
    return f"{broken.pod.name} is down and is repaired first. The others follow from the highest ordinal down."


def gone(reading: Snapshot, name: str, uid: str) -> bool:
    """Its pod is on its way out, or another one by now."""
    if not reading.members:
        return False
    member = reading.member(name)
    return member is None or member.pod.is_terminating or member.pod.uid != uid


def member_words(reading: Snapshot, member: Member) -> str:
    """`1/1 Running follower, new template`."""
    if member.pod.is_terminating:
        return "Terminating"
    ready = "Ready" if member.pod.ready else "not Ready"
    template = "old template" if reading.old(member) else "new template"
    return f"{member.pod.status}, {ready}, {member.role.value}, {template}"


def quorum_words(reading: Snapshot) -> str:
    quorum = reading.quorum
    if quorum.health is QuorumHealth.UNKNOWN or not quorum.voters:
        return f"quorum not known: {quorum.reason}"
    leader = "leader not identified" if quorum.health is QuorumHealth.QUORUM else "no leader"
    if quorum.leader:
        leader = f"leader {quorum.leader}"
    return f"{quorum.serving} of {quorum.voters} voters serve, {leader}"


def seen_by_controller(sts: StatefulSet) -> bool:
    """The controller has acted on the newest specification, so that its newest revision is the one that is meant."""
    return sts.observed_generation >= sts.generation and bool(sts.update_revision)
