"""Which ensembles a maintenance has to do with: those on the screen, and any with a server on one of its nodes.

Who belongs together is asked of the servers now, where there is more than one owner of such pods. Voters in
several namespaces become one ensemble, so that they move one at a time and share one quorum.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence

from zktui.core.discovery.membership import (
    MergedEnsemble,
    OwnerGroup,
    combine_ensembles,
    merge_configs,
    merge_owner_groups,
)
from zktui.core.discovery.owner_groups import group_pods_by_owner
from zktui.core.discovery.remote_voters import find_remote_parts
from zktui.core.interfaces import KubeClient, MemberClient, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.snapshot.cluster_snapshot import Facts, Pods
from zktui.maintenance.snapshot.collect import ensembles_in, pods_of

OTHERS = "!statefulset.kubernetes.io/pod-name"
"""Selects the pods that no StatefulSet has made."""


async def find_ensembles(
    cluster: KubeClient, members: MemberClient, shown: Iterable[Ensemble], facts: Facts
) -> tuple[Ensemble, ...]:
    """`facts`: the nodes' pods, and the StatefulSets of their namespaces.

    Servers that no StatefulSet has made, and that do not tell which ensemble is theirs, are of none: see `unguarded`.
    """
    known = tuple(shown)
    crews = {crew.key: crew for ensemble in known for crew in ensemble.parts}
    here = [pod for listed in facts.on_node.values() for pod in listed.value or ()]
    sets = ensembles_in(facts)
    # One with no pod here may be the rest of an ensemble that has.
    spaces = {each.namespace for each in sets if each.key not in crews and any(each.owns(pod) for pod in here)}
    crews.update((each.key, each) for each in sets if each.namespace in spaces)
    strange = {
        pod.namespace for _, pods in group_pods_by_owner(here) for pod in pods if not _owned(pod, crews.values())
    }
    replies = await asyncio.gather(*(cluster.list_pods(namespace, OTHERS) for namespace in sorted(strange)))
    found = [pod for reply in replies if isinstance(reply, Success) for pod in reply.value]
    crews.update((crew.key, crew) for crew, pods in group_pods_by_owner(found) if not _owned(pods[0], crews.values()))
    joined = await _joined(cluster, members, known, tuple(crews.values()))
    keys = {crew.key for ensemble in known for crew in ensemble.parts}
    involved = tuple(
        each for each in joined if any(crew.key in keys for crew in each.parts) or any(each.owns(pod) for pod in here)
    )
    return await _join_namespaces(cluster, members, involved)


async def _join_namespaces(
    cluster: KubeClient, members: MemberClient, ensembles: tuple[Ensemble, ...]
) -> tuple[Ensemble, ...]:
    """Merge the ensembles that are parts of one ensemble in several namespaces. It takes the key of the first part."""
    if len({ensemble.namespace for ensemble in ensembles}) < 2:
        return ensembles

    async def read_part(ensemble: Ensemble) -> MergedEnsemble:
        crews = await asyncio.gather(*(_ask(cluster, members, crew) for crew in ensemble.parts))
        return MergedEnsemble(ensemble, tuple(crews), merge_configs(crews))

    parts = await asyncio.gather(*map(read_part, ensembles))
    groups = {part.ensemble.key: {part.ensemble.key: part} for part in parts}
    for part in parts:
        for remote in find_remote_parts(part, parts):
            group = groups[part.ensemble.key] | groups[remote.ensemble.key]
            if not _has_duplicate_ids(group.values()):
                groups.update(dict.fromkeys(group, group))
    merged = {min(group): _merge([group[key].ensemble for key in sorted(group)]) for group in groups.values()}
    return tuple(merged.values())


def _has_duplicate_ids(parts: Iterable[MergedEnsemble]) -> bool:
    """Return whether two pods claim one server id, as in a namespace that holds a copy of another's manifest."""
    crews = [crew for part in parts for crew in part.owner_groups]
    config = merge_configs(crews)
    return config is not None and bool(config.find_duplicate_id_error(pod for crew in crews for pod in crew.pods))


def _merge(parts: Sequence[Ensemble]) -> Ensemble:
    return combine_ensembles([crew for part in parts for crew in part.parts], parts[0].name) if parts[1:] else parts[0]


def _owned(pod: Pod, crews: Iterable[Ensemble]) -> bool:
    return any(crew.owns(pod) for crew in crews)


async def _joined(
    cluster: KubeClient, members: MemberClient, known: Sequence[Ensemble], crews: Sequence[Ensemble]
) -> tuple[Ensemble, ...]:
    """A StatefulSet that is the only owner in its namespace is its ensemble, whatever it tells."""
    spaces = [crew.namespace for crew in crews]
    alone = [crew for crew in crews if spaces.count(crew.namespace) == 1 and crew.controller is None]
    others = [crew for crew in crews if crew not in alone]
    told = await asyncio.gather(*(_ask(cluster, members, crew) for crew in others))
    found = [each.ensemble for each in merge_owner_groups(told) if await _is_one(members, each)]
    before = {ensemble.key: number for number, ensemble in enumerate(known)}
    return tuple(sorted((*alone, *found), key=lambda ensemble: before.get(ensemble.key, len(before))))


async def _ask(cluster: KubeClient, members: MemberClient, crew: Ensemble) -> OwnerGroup:
    listed = await pods_of(cluster, crew)
    pods: Pods = tuple(pod for pod in listed.value or () if crew.owns(pod))
    reply = await members.read_config(crew, [pod for pod in pods if pod.phase == "Running" and not pod.is_terminating])
    return OwnerGroup(crew, pods, reply.value if isinstance(reply, Success) else None)


async def _is_one(members: MemberClient, found: MergedEnsemble) -> bool:
    """It has told its membership, the user has said which it is, or it is a server by itself; a StatefulSet is always
    taken for one."""
    said = any(crew.ensemble.statefulset.override.ensemble is not None for crew in found.owner_groups)
    if found.config is not None or said or any(crew.ensemble.controller is None for crew in found.owner_groups):
        return True
    if len(found.pods) != 1:
        return False
    report = await members.poll(found.ensemble, found.pods[0], detail=False)
    return report.mode is ServerMode.STANDALONE
