"""Voters of an ensemble that run in another namespace: they are no lost ones."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from zktui.core.discovery.membership import Joined, same_ensemble, united
from zktui.core.zookeeper.quorum import Health, Quorum, judge, members_of
from zktui.core.zookeeper.quorum_verifier import left
from zktui.core.zookeeper.types import Count, Ensemble, EnsembleConfig, Member, MemberReport, Server
from zktui.util.text import join_names


class Afar(Struct, frozen=True):
    """One of them."""

    server: Server
    namespace: str
    member: Member | None = None
    """None: nobody looks at that namespace."""


def judge_afar(
    joined: Joined, everybody: Sequence[Joined], reports: Mapping[str, MemberReport], now: float
) -> tuple[tuple[Afar, ...], Quorum] | None:
    """Its quorum with those of other namespaces; None where it has none. `everybody`: all that are seen."""
    config = joined.config
    if config is None or not _has_remote_voters(joined):
        return None
    kin = [joined, *find_remote_parts(joined, everybody)]
    whole = united([crew for each in kin for crew in each.crews]) or config
    members = members_of([pod for each in kin for pod in each.pods], reports, whole)
    mine = {pod.uid for pod in joined.pods}
    seen = {member.myid: member for member in members if member.pod.uid not in mine}
    there = {s.myid: (s, place) for s, place in _places(config) if place != joined.ensemble.namespace}
    there |= {s.myid: (s, seen[s.myid].pod.namespace) for s in config.voters if s.myid in seen}
    if not there:
        return None
    afar = tuple(Afar(server, place, seen.get(myid)) for myid, (server, place) in there.items())
    unseen = {each.server.myid for each in afar if each.member is None}
    return afar, _without(judge(members, whole, now), members, whole, unseen, now)


def find_remote_parts(joined: Joined, everybody: Iterable[Joined]) -> list[Joined]:
    """Return the ensembles of other namespaces whose servers are voters of this one."""
    if not _has_remote_voters(joined):
        return []
    namespace = joined.ensemble.namespace
    return [other for other in everybody if other.ensemble.namespace != namespace and same_ensemble(joined, other)]


def allow_for_unseen_voters(
    quorum: Quorum, ensemble: Ensemble, members: Iterable[Member], config: EnsembleConfig | None, now: float
) -> Quorum:
    """Turn "no quorum" into "unknown" if voters in namespaces that were not read could make up the quorum."""
    namespaces = {part.namespace for part in ensemble.parts}
    unseen = {server.myid for server, namespace in _places(config) if namespace not in namespaces}
    return quorum if config is None else _without(quorum, members, config, unseen, now)


def _has_remote_voters(joined: Joined) -> bool:
    """Return whether a voter's host names another namespace, or there are more voters than replicas."""
    if joined.config is None:
        return False
    if len(joined.config.voters) > joined.ensemble.statefulset.replicas:
        return True
    return any(namespace != joined.ensemble.namespace for _, namespace in _places(joined.config))


def in_words(afar: Iterable[Afar]) -> list[str]:
    """What there is to say of them, for each namespace."""
    told: list[str] = []
    afar = [*afar]
    for place in dict.fromkeys(each.namespace for each in afar):
        mine = [each for each in afar if each.namespace == place]
        hidden = [str(each.server.myid) for each in mine if each.member is None]
        shown = [f"{m.pod.name} (server {m.myid}, {m.role})" for each in mine if (m := each.member) is not None]
        if shown:
            told.append(f"{join_names(shown)} of this ensemble {_run(shown)} in namespace {place}")
        if hidden:
            told.append(f"{_servers(hidden)} {_run(hidden)} in namespace {place}: --all-namespaces (-A) shows them")
    return told


def _places(config: EnsembleConfig | None) -> Iterable[tuple[Server, str]]:
    """In which namespace each voter runs, where its line tells."""
    for server in config.voters if config is not None else ():
        labels = server.host.lower().split(".")
        if "svc" in labels[2:]:
            yield server, labels[labels.index("svc", 2) - 1]


def _without(
    quorum: Quorum, members: Iterable[Member], config: EnsembleConfig, unseen: Collection[int], now: float
) -> Quorum:
    """Who is not looked at may serve, and lead."""
    serving = {member.myid for member in members if member.myid is not None and member.report.serving(now)}
    if not unseen or quorum.health is not Health.NO_QUORUM or left(Count(config.servers), serving | {*unseen}) < 0:
        return quorum
    ids = [str(myid) for myid in sorted(unseen)]
    why = f"{_servers(ids)} {_run(ids)} in another namespace (--all-namespaces shows them)"
    return replace(quorum, health=Health.UNKNOWN, why=why)


def _servers(ids: Sequence[str]) -> str:
    return f"server{'s' * (len(ids) > 1)} {join_names(ids)}"


def _run(who: Sequence[str]) -> str:
    return "run" if len(who) > 1 else "runs"
