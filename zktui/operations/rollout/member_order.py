"""Chooses the next member to replace in a rolling update. The gates decide when it may be replaced."""

from collections.abc import Sequence
from typing import NamedTuple

from zktui.core.kube.objects import StatefulSet
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Member, ServerMode, parse_ordinal
from zktui.operations.rollout.snapshot import RolloutSnapshot


def list_outdated(snapshot: RolloutSnapshot, min_ordinal: int) -> tuple[Member, ...]:
    """Return the members at or above `min_ordinal` that still run an old template, highest ordinal first."""
    outdated = (member for member in reversed(snapshot.members) if snapshot.is_outdated(member))
    return tuple(member for member in outdated if parse_ordinal(member.pod.name) >= min_ordinal)


class ReplacementOrder(NamedTuple):
    names: tuple[str, ...]
    explanation: str


def plan_order(snapshot: RolloutSnapshot, outdated: Sequence[Member], *, on_delete: bool) -> ReplacementOrder:
    """Return the replacement order and a sentence that explains it. The leader is last if the strategy allows it.

    RollingUpdate always goes from the highest ordinal down. OnDelete leaves the order to the caller.
    """
    names = tuple(member.pod.name for member in outdated)
    leader = snapshot.quorum.leader
    if not on_delete:
        return ReplacementOrder(names, _describe_ordinal_order(names, leader))

    broken = [member.pod.name for member in _order_unhealthy(snapshot, outdated)]
    healthy = [name for name in names if name not in broken]
    leader_last = sorted(healthy, key=lambda name: name == leader)
    order = (*broken, *leader_last)
    return ReplacementOrder(order, f"Evicted by zktui (OnDelete), leader last: {', '.join(order)}.")


def _order_unhealthy(snapshot: RolloutSnapshot, outdated: Sequence[Member]) -> list[Member]:
    """Those that look for a leader go last, as they may lack only a quorum.

    OrderedReady recreates a pod only once the lower ordinals are Ready.
    """
    unhealthy = [member for member in outdated if not snapshot.is_healthy(member)]
    if snapshot.statefulset.pod_management == "OrderedReady":
        unhealthy.reverse()
        return sorted(unhealthy, key=lambda member: member.role is ServerMode.LOOKING and member.pod.ready)
    return sorted(unhealthy, key=lambda member: member.role is ServerMode.LOOKING)


def _describe_ordinal_order(names: Sequence[str], leader: str) -> str:
    order = f"Highest ordinal first: {', '.join(names)}."
    if leader not in names:
        return order
    if names[-1] == leader:
        return f"{order} The leader is last, so there is only one election."
    return f"{order} The leader is not last, which can cause extra elections."


def list_repairs(snapshot: RolloutSnapshot, outdated: Sequence[Member], *, rollback: bool) -> list[Member]:
    """Return the broken members that a RollingUpdate has to replace out of order, while the partition is held.

    The partition releases the highest ordinal first, which a broken member below it can block forever. A pod below the
    partition is recreated at the current revision. That can help if it runs another revision or runs standalone, and a
    rollback tries it even so. The lowest ordinal goes first, because OrderedReady recreates pods in that order.
    """
    sts = snapshot.statefulset
    is_parallel = sts.pod_management == "Parallel"
    if is_parallel and outdated and not outdated[0].pod.ready:
        # The controller deletes that pod once it is released, whereas a PDB refuses to evict one of several down.
        return []

    # Under Parallel, members without a quorum get the new template in order, which beats a retry of the current one.
    retries = rollback and (not is_parallel or snapshot.quorum.health is QuorumHealth.QUORUM)
    repairs: list[Member] = []
    for member in reversed(outdated[1:]):
        may_help = retries or member.pod.revision != sts.current_revision or member.report.separate
        if not snapshot.is_healthy(member) and may_help:
            repairs.append(member)
    return repairs


def order_members(snapshot: RolloutSnapshot, outdated: Sequence[Member], *, rollback: bool) -> list[Member]:
    """Return these members, given from the highest ordinal down, in the order in which they are first restarted."""
    if snapshot.statefulset.update_strategy == "OnDelete":
        names = plan_order(snapshot, outdated, on_delete=True).names
        return sorted(outdated, key=lambda member: names.index(member.pod.name))
    broken = list_repairs(snapshot, outdated, rollback=rollback)
    return [*broken, *(member for member in outdated if member not in broken)]


def describe_order(snapshot: RolloutSnapshot, outdated: Sequence[Member], *, rollback: bool) -> str:
    """Describe the order in which these members, given from the highest ordinal down, are replaced."""
    if not outdated:
        return "No member needs a restart."
    on_delete = snapshot.statefulset.update_strategy == "OnDelete"
    repairs = [] if on_delete else list_repairs(snapshot, outdated, rollback=rollback)
    if not repairs:
        return plan_order(snapshot, outdated, on_delete=on_delete).explanation
    return f"{repairs[0].pod.name} is down, so it restarts first. The others follow, highest ordinal first."


def is_pod_deleted(snapshot: RolloutSnapshot, name: str, uid: str) -> bool:
    """Return whether the pod is terminating, deleted or already replaced."""
    if not snapshot.members:
        return False
    member = snapshot.find_member(name)
    return member is None or member.pod.is_terminating or member.pod.uid != uid


def describe_member(snapshot: RolloutSnapshot, member: Member) -> str:
    """Return a member's state, such as `Running, Ready, follower, up to date`."""
    if member.pod.is_terminating:
        return "Terminating"
    ready = "Ready" if member.pod.ready else "not Ready"
    template = "outdated" if snapshot.is_outdated(member) else "up to date"
    return f"{member.pod.status}, {ready}, {member.role.label}, {template}"


def describe_quorum(snapshot: RolloutSnapshot) -> str:
    quorum = snapshot.quorum
    if quorum.health is QuorumHealth.UNKNOWN or not quorum.voters:
        return f"Quorum unknown: {quorum.reason}"

    if quorum.leader:
        leader = f"leader {quorum.leader}"
    elif quorum.health is QuorumHealth.QUORUM:
        leader = "leader unknown"
    else:
        leader = "no leader"
    return f"{quorum.serving}/{quorum.voters} up, {leader}"


def is_spec_observed(sts: StatefulSet) -> bool:
    """Return whether the controller has observed the latest spec, so that the update revision is current."""
    return sts.observed_generation >= sts.generation and bool(sts.update_revision)
