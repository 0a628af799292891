"""In which order the nodes go: what costs the fewest moves, then the fewest elections."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations

from msgspec import Struct

from zktui.core.cache.store import natural_sort_key
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.quorum import is_indispensable
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, Member, ServerMode
from zktui.maintenance.snapshot.cluster_snapshot import Facts

MOST_TRIED = 7
"""Nodes with members up to which every order is tried: 5,040 of them. With more, the rule of thumb stands alone."""


class Order(Struct, frozen=True):
    names: tuple[str, ...]
    reasons: tuple[str, ...]


def order_of(facts: Facts, names: Sequence[str], ensembles: Sequence[Ensemble]) -> Order:
    """Empty nodes first, so that members can move to them for good; the rest so that the fewest elections follow.

    Of orders with equally many, the one that takes nodes without a leader first, by name. A leader whose count keeps
    all others from going is the exception: its node comes before theirs, at the price of an election.
    """
    pods = [(e, p) for e in ensembles for p in facts.members_pods(e) if not p.is_finished]
    members = {name: [p for _, p in pods if p.node == name] for name in names}
    leaders = {leader.pod.uid for e in ensembles if (leader := facts.leader(e)) is not None}
    led = {name: sum(1 for p in members[name] if p.uid in leaders) for name in names}
    now = max((r.at for r in facts.reports.values()), default=facts.at)
    odd = {m.pod.uid: m for e in ensembles if (m := facts.odd_leader(e, now)) is not None}
    early = {name for name in names if any(p.uid in odd for p in members[name])}
    down = {m.pod.uid for e in ensembles for m in facts.members(e) if not m.report.has_serving_role}
    # No other member may go while one is down, so its own node comes first.
    sick = {name for name in names if not led[name] and any(p.uid in down for p in members[name])}

    def usual(name: str) -> tuple[object, ...]:
        return (
            bool(members[name]),
            name not in sick,
            name not in early,
            led[name],
            len(members[name]),
            natural_sort_key(name),
        )

    base = sorted(names, key=usual)
    empty = [name for name in base if not members[name]]
    rest = [name for name in base if members[name]]
    best = tuple(rest)
    if 1 < len(rest) <= MOST_TRIED and leaders:

        def costs(tried: tuple[str, ...]) -> tuple[int, int, int]:
            elections = _elections_if(facts, ensembles, tried, members, leaders)
            return sum(map(tried.index, sick)), sum(map(tried.index, early)), elections

        best = min(permutations(rest), key=costs)
    reasons: list[str] = []
    if empty and rest:
        reasons.append(f"{', '.join(empty)} first: no member is there, so the next ones can move to it for good")
    order = (*empty, *best)
    if sick and len(sick) < len(rest):
        reasons.append(f"{', '.join(name for name in order if name in sick)} first: a member there is already down")
    for name in (name for name in order if name in early):
        who = ", ".join(p.name for p in members[name] if p.uid in odd)
        why = "its count of the voters keeps the others from going, and its own move ends that"
        reasons.append(f"{name} ({who}) first, though it leads: {why}, at the price of one more election")
    late = [name for name in order if led[name] and name not in early]
    last = [f"{n} ({', '.join(p.name for p in members[n] if p.uid in leaders)})" for n in late]
    if last and len(order) > 1:
        reasons.append(f"{', '.join(last)} last: one election per ensemble's leader")
    return Order(order, tuple(reasons))


def _elections_if(
    facts: Facts,
    ensembles: Sequence[Ensemble],
    names: Iterable[str],
    members: Mapping[str, Sequence[Pod]],
    leaders: set[str],
) -> int:
    """If each member moves once: within a node its leader goes last."""
    gone = [pod.uid for name in names for pod in sorted(members[name], key=lambda p: p.uid in leaders)]
    return elections_of(facts, ensembles, gone)


def elections_of(facts: Facts, ensembles: Sequence[Ensemble], evicted: Sequence[str]) -> int:
    """Elections that follow from evicting the members with these UIDs one after another, each back before the next.

    A successor keeps its predecessor's UID here. Of voters that hold the same transactions, the one with the highest
    id wins (FastLeaderElection.totalOrderPredicate); an observer, which often has the highest of all, is no candidate,
    nor is a voter without weight.
    A leader whose last majority goes with a follower steps down, and is elected again with its return: of two voters
    each eviction costs an election (seen on ZooKeeper 3.9.4).
    """
    count = 0
    leads: dict[EnsembleKey, str] = {}
    home: dict[str, tuple[Ensemble, tuple[Member, ...]]] = {}
    for ensemble in ensembles:
        voters = tuple(m for m in facts.members(ensemble) if m.report.mode is not ServerMode.OBSERVER)
        home.update((member.pod.uid, (ensemble, voters)) for member in voters)
        leader = facts.leader(ensemble)
        if leader is not None:
            leads[ensemble.key] = leader.pod.uid
    for uid in evicted:
        if uid not in home:
            continue
        ensemble, members = home[uid]
        leader, config = leads.get(ensemble.key), facts.config(ensemble)
        others = [m for m in members if m.pod.uid != uid and m.myid is not None and m.report.has_serving_role]
        if leader == uid:
            able = [m for m in others if m.server is None or m.server.group is None or m.server.weight]
            leads[ensemble.key] = max(able, key=lambda m: m.myid or 0).pod.uid if able else ""
            count += 1
        elif (
            leader
            and config is not None
            and is_indispensable(config, next(m.myid for m in members if m.pod.uid == uid))
        ):
            count += 1
    return count
