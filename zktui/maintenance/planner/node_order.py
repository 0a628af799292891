"""Order the nodes so that the drain causes the fewest moves, and then the fewest elections."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations

from msgspec import Struct

from zktui.core.cache.store import natural_sort_key
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import is_indispensable
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member, ServerMode
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.util.text import summarize_names

MAX_PERMUTED_NODES = 7
"""Every order is tried for up to this many nodes with members (5,040 orders). Above it, a heuristic decides."""


class NodeOrder(Struct, frozen=True):
    """The node names in drain order, with the explanations to show to the user."""

    names: tuple[str, ...]
    reasons: tuple[str, ...]


def order_nodes(snapshot: ClusterSnapshot, names: Sequence[str], ensembles: Sequence[Ensemble]) -> NodeOrder:
    """Put empty nodes first, so that members move only once, and order the rest for the fewest elections.

    Ties go to the order that takes nodes without a leader first, by name. The exception is a leader whose voter view
    blocks the removal of all others: its node comes before theirs, at the cost of an election.
    """
    pods = [(e, p) for e in ensembles for p in snapshot.get_member_pods(e) if not p.is_finished]
    members = {name: [p for _, p in pods if p.node == name] for name in names}
    leaders = {leader.pod.uid for e in ensembles if (leader := snapshot.find_leader(e)) is not None}
    leader_counts = {name: sum(1 for p in members[name] if p.uid in leaders) for name in names}
    now = max((r.at for r in snapshot.reports.values()), default=snapshot.at)
    blocking_leaders = {m.pod.uid: m for e in ensembles if (m := snapshot.find_blocking_leader(e, now)) is not None}
    blocking_nodes = {name for name in names if any(p.uid in blocking_leaders for p in members[name])}
    down = {m.pod.uid: m for e in ensembles for m in snapshot.list_members(e) if not m.report.has_serving_role}
    # No other member can be evicted while one is down or unknown, so its node comes first.
    degraded_nodes = {name for name in names if not leader_counts[name] and any(p.uid in down for p in members[name])}

    def heuristic_key(name: str) -> tuple[object, ...]:
        return (
            bool(members[name]),
            name not in degraded_nodes,
            name not in blocking_nodes,
            leader_counts[name],
            len(members[name]),
            natural_sort_key(name),
        )

    heuristic_order = sorted(names, key=heuristic_key)
    empty = [name for name in heuristic_order if not members[name]]
    occupied = [name for name in heuristic_order if members[name]]
    best = tuple(occupied)
    if 1 < len(occupied) <= MAX_PERMUTED_NODES and leaders:

        def cost_key(candidate: tuple[str, ...]) -> tuple[int, int, int]:
            elections = _count_elections_for_order(snapshot, ensembles, candidate, members, leaders)
            return sum(map(candidate.index, degraded_nodes)), sum(map(candidate.index, blocking_nodes)), elections

        best = min(permutations(occupied), key=cost_key)
    reasons: list[str] = []
    if empty and occupied:
        subject = f"{empty[0]} first: it is empty" if len(empty) == 1 else f"{len(empty)} nodes without members first"
        reasons.append(f"{subject}, so each member moves only once")
    order = (*empty, *best)
    if degraded_nodes and len(degraded_nodes) < len(occupied):
        degraded_names = summarize_names((name for name in order if name in degraded_nodes), 2)
        is_unknown = any(member.is_unknown for member in down.values() if member.pod.node in degraded_nodes)
        state = "the state of a member there is unknown" if is_unknown else "a member there is already down"
        reasons.append(f"{degraded_names} before other members' nodes: {state}")
    for name in (name for name in order if name in blocking_nodes):
        pod_names = ", ".join(p.name for p in members[name] if p.uid in blocking_leaders)
        reason = "its voter list blocks other evictions until it restarts. This costs an extra election"
        reasons.append(f"Leader {pod_names} ({name}) first: {reason}")
    if len(order) > 1 and any(leader_counts[name] and name not in blocking_nodes for name in order):
        if sum(leader_counts.values()) == 1:
            leader_name = next(p.name for name in order for p in members[name] if p.uid in leaders)
            reasons.append(f"Leader {leader_name} last, so there is only one election")
        else:
            reasons.append("Leaders as late as possible, to minimize elections")
    return NodeOrder(order, tuple(reasons))


def _count_elections_for_order(
    snapshot: ClusterSnapshot,
    ensembles: Sequence[Ensemble],
    names: Iterable[str],
    members: Mapping[str, Sequence[Pod]],
    leaders: set[str],
) -> int:
    """Count the elections for this node order, if each member moves once and a leader leaves its node last."""
    evicted = [pod.uid for name in names for pod in sorted(members[name], key=lambda p: p.uid in leaders)]
    return count_elections(snapshot, ensembles, evicted)


def count_elections(snapshot: ClusterSnapshot, ensembles: Sequence[Ensemble], evicted: Sequence[str]) -> int:
    """Count the elections caused by evicting these pod UIDs in turn, with each member rejoining before the next.

    A successor keeps its predecessor's UID here. Among voters with the same transactions, the highest id wins
    (FastLeaderElection.totalOrderPredicate). Voters without weight are not candidates, nor are observers, which often
    have the highest id.

    A leader that loses its majority with a follower steps down, and is elected again when the follower rejoins. With
    two voters, each eviction therefore costs an election (observed on ZooKeeper 3.9.4).
    """
    count = 0
    leader_uids: dict[EnsembleKey, str] = {}
    ensemble_by_uid: dict[str, tuple[Ensemble, tuple[Member, ...]]] = {}
    for ensemble in ensembles:
        voters = tuple(m for m in snapshot.list_members(ensemble) if m.report.mode is not ServerMode.OBSERVER)
        ensemble_by_uid.update((member.pod.uid, (ensemble, voters)) for member in voters)
        leader = snapshot.find_leader(ensemble)
        if leader is not None:
            leader_uids[ensemble.key] = leader.pod.uid
    for uid in evicted:
        if uid not in ensemble_by_uid:
            continue
        ensemble, members = ensemble_by_uid[uid]
        leader, config = leader_uids.get(ensemble.key), snapshot.get_config(ensemble)
        others = [m for m in members if m.pod.uid != uid and m.myid is not None and m.report.has_serving_role]
        if leader == uid:
            eligible = [m for m in others if m.server is None or m.server.group is None or m.server.weight]
            leader_uids[ensemble.key] = max(eligible, key=lambda m: m.myid or 0).pod.uid if eligible else ""
            count += 1
        elif (
            leader
            and config is not None
            and is_indispensable(config, next(m.myid for m in members if m.pod.uid == uid))
        ):
            count += 1
    return count
