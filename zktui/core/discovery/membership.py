"""Which crews are one ensemble: those whose servers name the same server, whatever makes their pods.

No server belongs to two ensembles, so one line that two memberships have in common is enough: while servers are added
or removed, members count by different lists. Names are completed by the namespace of the pod that told them, since two
ensembles of `zk1`, `zk2` and `zk3` in two namespaces tell the same text.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import compress, groupby, takewhile
from typing import NamedTuple

from msgspec.structs import replace

from zktui.core.kube.labels import Labels, Selector
from zktui.core.kube.objects import Pod, StatefulSet
from zktui.core.zookeeper.server_address import full_name, names_nobody
from zktui.core.zookeeper.timing import slowest
from zktui.core.zookeeper.types import Count, Ensemble, EnsembleConfig, Server, ServerRole

_INSTANCE = "app.kubernetes.io/instance"


class Crew(NamedTuple):
    """What one owner makes, with its pods as they are now, and what their servers have told."""

    ensemble: Ensemble
    pods: tuple[Pod, ...] = ()
    config: EnsembleConfig | None = None
    """None: they have not told their membership. Such a crew stands alone, unless the user joins it."""


class Joined(NamedTuple):
    """An ensemble with all its pods, and the membership as its crews tell it together."""

    ensemble: Ensemble
    crews: tuple[Crew, ...]
    config: EnsembleConfig | None

    @property
    def pods(self) -> tuple[Pod, ...]:
        return tuple(pod for crew in self.crews for pod in crew.pods)


def join(crews: Iterable[Crew]) -> tuple[Joined, ...]:
    """The ensembles that these crews are, by namespace and name."""
    ordered = sorted(crews, key=_place)
    groups = [group for _, near in groupby(ordered, key=lambda crew: crew.ensemble.namespace) for group in _group(near)]
    found = [Joined(_ensemble(group), tuple(group), united(group)) for group in groups]
    return tuple(sorted(found, key=lambda joined: (joined.ensemble.namespace, joined.ensemble.name)))


def _place(crew: Crew) -> tuple[str, str]:
    return crew.ensemble.namespace, crew.ensemble.name


def _group(crews: Iterable[Crew]) -> list[list[Crew]]:
    """All of one namespace."""
    groups: list[list[Crew]] = []
    for crew in crews:
        mine = [any(_belong(crew, other) for other in group) for group in groups]
        joined = [each for group in compress(groups, mine) for each in group]
        groups = [group for group, same in zip(groups, mine, strict=True) if not same]
        groups.append(sorted([*joined, crew], key=_place))
    return groups


def _belong(one: Crew, other: Crew) -> bool:
    said = one.ensemble.statefulset.override.ensemble, other.ensemble.statefulset.override.ensemble
    if said[0] is not None and said[1] is not None:
        return said[0].value == said[1].value
    if one.config is None or other.config is None:
        return False
    return _same_membership(_lines(one, one.config), _lines(other, other.config))


def same_ensemble(one: Joined, other: Joined) -> bool:
    """Of two namespaces, each of which completes its own names."""

    def lines(joined: Joined) -> Iterable[tuple[int, _Line]]:
        for crew in joined.crews:
            told = _lines(crew, crew.config) if crew.config is not None else {}
            yield from ((myid, line) for myid, line in told.items() if line is not None)

    if one.config is None or other.config is None:
        return _names_pod_of(one, other) or _names_pod_of(other, one)
    mine = [*lines(one)]
    return any(myid == its and line.same(theirs) for its, theirs in lines(other) for myid, line in mine)


def _names_pod_of(one: Joined, other: Joined) -> bool:
    """Return whether a server line of `one` names a pod of `other` together with its namespace."""
    servers = one.config.servers if one.config is not None else ()
    names = (full_name(server.host, one.ensemble.namespace).split(".") for server in servers)
    qualified = {(labels[0], labels[2]) for labels in names if len(labels) == 3}
    return any((pod.name, pod.namespace) in qualified for pod in other.pods)


class _Line(NamedTuple):
    """Where clients and peers find one server."""

    host: str
    port: int | None

    def same(self, other: _Line) -> bool:
        """Not every source tells the port."""
        return self.host == other.host and (self.port == other.port or None in (self.port, other.port))


def _same_membership(mine: Mapping[int, _Line | None], theirs: Mapping[int, _Line | None]) -> bool:
    """They have a server in common; or each has left out its own line alone, where it gives that as 0.0.0.0."""
    shared = [(mine[myid], theirs[myid]) for myid in mine.keys() & theirs.keys()]
    if any(a is not None and b is not None and a.same(b) for a, b in shared):
        return True
    return mine.keys() == theirs.keys() and all((a is None) is not (b is None) for a, b in shared)


def _lines(crew: Crew, config: EnsembleConfig) -> dict[int, _Line | None]:
    """By server id. None: only the server itself has told, and says that it is everywhere."""
    names = {config.ids[pod.uid]: pod.name for pod in crew.pods if pod.uid in config.ids}

    def line(server: Server) -> _Line | None:
        # What calls itself 0.0.0.0 has its pod's name here, see `clients.zookeeper.membership.voters`.
        if names_nobody(server.host) or server.host == names.get(server.myid):
            return None
        return _Line(full_name(server.host, crew.ensemble.namespace), server.client_port)

    return {server.myid: line(server) for server in config.servers}


# --- what they are together -------------------------------------------------------------------------------------------


def _ensemble(crews: Sequence[Crew]) -> Ensemble:
    """One StatefulSet alone is the ensemble, as it always was."""
    found = [crew.ensemble for crew in crews]
    return found[0] if len(found) == 1 and found[0].is_statefulset else of_crews(found, _name(found))


def of_crews(crews: Sequence[Ensemble], name: str) -> Ensemble:
    """The ensemble that they are together; it has the slowest one's times."""
    first, *others = crews
    if not others:
        return replace(first, statefulset=replace(first.statefulset, name=name))
    sets = [crew.statefulset for crew in crews]
    labels = _in_common([each.template_labels for each in sets])
    stand_in = StatefulSet(
        first.namespace,
        name,
        first.key.uid,
        labels=labels,
        replicas=sum(each.replicas for each in sets),
        pod_management="Parallel",
        selector=Selector.of_labels(labels),
        template_labels=labels,
        template=first.statefulset.template,
    )
    pattern = max(crews, key=lambda crew: crew.dwell)
    return replace(pattern, statefulset=stand_in, maker=None, crews=tuple(crews))


def _in_common(labels: Sequence[Labels]) -> Labels:
    first, *others = labels
    return {key: value for key, value in first.items() if all(other.get(key) == value for other in others)}


def _name(crews: Sequence[Ensemble]) -> str:
    """What the user calls it, or the chart or the operator, else what its owners' names have in common."""
    said = next((word.value for crew in crews if (word := crew.statefulset.override.ensemble) is not None), "")
    if said:
        return said
    instances = {crew.statefulset.template_labels.get(_INSTANCE, "") for crew in crews}
    if len(instances) == 1 and (instance := instances.pop()):
        return instance
    names = [crew.name for crew in crews]
    if len(names) == 1:
        return names[0]
    alike = takewhile(lambda chars: len(set(chars)) == 1, zip(*names, strict=False))
    return "".join(chars[0] for chars in alike).rstrip("0123456789").rstrip("-._") or names[0]


def united(crews: Sequence[Crew]) -> EnsembleConfig | None:
    """The membership as those tell it that have pods: by the newest version alone. None where none has told."""
    told = [(crew, crew.config) for crew in crews if crew.config is not None]
    told = [(crew, config) for crew, config in told if crew.pods] or told
    if len(told) < 2:
        return told[0][1] if told else None
    newest = max(config.version_number for _, config in told)
    servers: dict[int, Server] = {}
    counts: dict[str, Count] = {}
    for crew, config in told:
        if config.version_number == newest:
            _add(servers, crew, config)
        counts.update(config.counts or {pod.uid: Count(config.servers, config.source) for pod in crew.pods})
    return EnsembleConfig(
        tuple(servers[myid] for myid in sorted(servers)),
        next(config.version for _, config in told if config.version_number == newest),
        told[0][1].source,
        min(config.at for _, config in told),
        counts,
        settling=any(config.settling for _, config in told),
        ids={uid: myid for _, config in told for uid, myid in config.ids.items()},
        seats={seat: myid for _, config in told for seat, myid in config.seats.items()},
        timing=slowest(config.timing for _, config in told if config.timing is not None),
    )


def _add(servers: dict[int, Server], crew: Crew, config: EnsembleConfig) -> None:
    """A server that anybody counts as a voter is one, a group or a weight that anybody knows is in use, and others know
    better by which name a server is found."""
    lines = _lines(crew, config)
    for server in config.servers:
        before = servers.get(server.myid, server)
        weighs = server if (server.group, server.weight) != (None, 1) else before
        named = server if lines[server.myid] is not None else before
        role = ServerRole.PARTICIPANT if ServerRole.PARTICIPANT in (before.role, server.role) else ServerRole.OBSERVER
        servers[server.myid] = replace(named, role=role, group=weighs.group, weight=weighs.weight)
