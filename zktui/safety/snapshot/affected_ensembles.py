"""Find the ensembles that a maintenance affects: those displayed, and any with a server on one of its nodes.

Where ZooKeeper pods have more than one owner, the servers are queried to learn which belong together. Voters in several
namespaces are merged into one ensemble, so that they move one at a time and share one quorum.
"""

import asyncio
from collections.abc import Iterable, Sequence

from zktui.core.discovery.merge_groups import (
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
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, ServerMode
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Pods
from zktui.safety.snapshot.collect import discover_ensembles, read_ensemble_pods

NON_STATEFULSET_SELECTOR = "!statefulset.kubernetes.io/pod-name"


async def find_ensembles(
    cluster: KubeClient, members: MemberClient, displayed: Iterable[Ensemble], snapshot: ClusterSnapshot
) -> tuple[Ensemble, ...]:
    """Return the affected ensembles, given a `snapshot` of the nodes' pods and the StatefulSets of their namespaces.

    A server that has no StatefulSet and does not report its membership is left out. The drain treats it as a server of
    an unknown ensemble.
    """
    known = tuple(displayed)
    node_pods = [pod for observation in snapshot.pods_by_node.values() for pod in observation.value or ()]
    groups = await _collect_groups(cluster, snapshot, known, node_pods)
    joined = await _join_groups(cluster, members, known, groups)

    known_keys = {group.key for ensemble in known for group in ensemble.parts}

    def is_affected(ensemble: Ensemble) -> bool:
        is_displayed = any(group.key in known_keys for group in ensemble.parts)
        return is_displayed or any(ensemble.owns(pod) for pod in node_pods)

    affected = tuple(filter(is_affected, joined))
    return await join_namespaces(cluster, members, affected)


async def _collect_groups(
    cluster: KubeClient, snapshot: ClusterSnapshot, known: Sequence[Ensemble], node_pods: Sequence[Pod]
) -> tuple[Ensemble, ...]:
    """Return the owner groups of the known ensembles, and those that may share an ensemble with a pod on the nodes."""
    groups = {group.key: group for ensemble in known for group in ensemble.parts}
    statefulset_groups = discover_ensembles(snapshot)
    # A StatefulSet with no pod on these nodes may be part of an ensemble that has one there.
    namespaces: set[str] = set()
    for group in statefulset_groups:
        if group.key not in groups and any(group.owns(pod) for pod in node_pods):
            namespaces.add(group.namespace)
    groups.update((group.key, group) for group in statefulset_groups if group.namespace in namespaces)

    unowned_namespaces: set[str] = set()
    for _, pods in group_pods_by_owner(node_pods):
        unowned_namespaces.update(pod.namespace for pod in pods if not _is_owned(pod, groups.values()))

    other_pods = await _list_non_statefulset_pods(cluster, sorted(unowned_namespaces))
    for group, pods in group_pods_by_owner(other_pods):
        if not _is_owned(pods[0], groups.values()):
            groups[group.key] = group
    return tuple(groups.values())


async def _list_non_statefulset_pods(cluster: KubeClient, namespaces: Sequence[str]) -> list[Pod]:
    """List the pods that belong to no StatefulSet. A namespace that cannot be read is left out."""
    reads = (cluster.list_pods(namespace, NON_STATEFULSET_SELECTOR) for namespace in namespaces)
    pods: list[Pod] = []
    for reply in await asyncio.gather(*reads):
        if isinstance(reply, Success):
            pods += reply.value
    return pods


async def join_namespaces(
    cluster: KubeClient, members: MemberClient, ensembles: tuple[Ensemble, ...]
) -> tuple[Ensemble, ...]:
    """Merge the parts of each ensemble that spans several namespaces. The result takes the key of its first part."""
    if len({ensemble.namespace for ensemble in ensembles}) < 2:
        return ensembles

    async def read_part(ensemble: Ensemble) -> MergedEnsemble:
        groups = await asyncio.gather(*(_query_group(cluster, members, group) for group in ensemble.parts))
        return MergedEnsemble(ensemble, tuple(groups), merge_configs(groups))

    parts = await asyncio.gather(*map(read_part, ensembles))
    # Each part starts in a set of its own. Parts that belong together end up sharing one set.
    merge_sets = {part.ensemble.key: {part.ensemble.key: part} for part in parts}
    for part in parts:
        for remote in find_remote_parts(part, parts):
            merge_set = merge_sets[part.ensemble.key] | merge_sets[remote.ensemble.key]
            if not _has_duplicate_ids(merge_set.values()):
                merge_sets.update(dict.fromkeys(merge_set, merge_set))

    merged: dict[EnsembleKey, Ensemble] = {}
    for merge_set in merge_sets.values():
        keys = sorted(merge_set)
        merged[keys[0]] = _merge([merge_set[key].ensemble for key in keys])
    return tuple(merged.values())


def _has_duplicate_ids(parts: Iterable[MergedEnsemble]) -> bool:
    """Return whether two pods claim one server id, as in a namespace that holds a copy of another's manifest."""
    groups = [group for part in parts for group in part.owner_groups]
    config = merge_configs(groups)
    return config is not None and bool(config.find_duplicate_id_error(pod for group in groups for pod in group.pods))


def _merge(parts: Sequence[Ensemble]) -> Ensemble:
    if len(parts) < 2:
        return parts[0]
    return combine_ensembles([group for part in parts for group in part.parts], parts[0].name)


def _is_owned(pod: Pod, groups: Iterable[Ensemble]) -> bool:
    return any(group.owns(pod) for group in groups)


async def _join_groups(
    cluster: KubeClient, members: MemberClient, known: Sequence[Ensemble], groups: Sequence[Ensemble]
) -> tuple[Ensemble, ...]:
    """Join owner groups into ensembles, with the `known` ensembles first.

    A StatefulSet that is the only owner in its namespace is an ensemble by itself, and is not queried.
    """
    namespaces = [group.namespace for group in groups]
    sole_owners = [group for group in groups if namespaces.count(group.namespace) == 1 and group.controller is None]
    others = [group for group in groups if group not in sole_owners]

    queried = await asyncio.gather(*(_query_group(cluster, members, group) for group in others))
    joined = [merged.ensemble for merged in merge_owner_groups(queried) if await _is_ensemble(members, merged)]

    positions = {ensemble.key: position for position, ensemble in enumerate(known)}
    return tuple(sorted((*sole_owners, *joined), key=lambda ensemble: positions.get(ensemble.key, len(positions))))


async def _query_group(cluster: KubeClient, members: MemberClient, group: Ensemble) -> OwnerGroup:
    """Read the group's pods, and ask its running servers for their membership.

    A group is often a single server, which one late reply would separate from its ensemble. It is asked a second time.
    """
    observation = await read_ensemble_pods(cluster, group)
    pods: Pods = tuple(pod for pod in observation.value or () if group.owns(pod))
    running = [pod for pod in pods if pod.phase == "Running" and not pod.is_terminating]
    reply = await members.read_config(group, running)
    if running and not isinstance(reply, Success):
        reply = await members.read_config(group, running)
    return OwnerGroup(group, pods, reply.value if isinstance(reply, Success) else None)


async def _is_ensemble(members: MemberClient, merged: MergedEnsemble) -> bool:
    """Return whether the merged groups count as an ensemble.

    They do if they reported a membership, are assigned to an ensemble by an override, include a StatefulSet, or consist
    of one standalone server.
    """
    has_override = any(group.ensemble.statefulset.override.ensemble is not None for group in merged.owner_groups)
    has_statefulset = any(group.ensemble.controller is None for group in merged.owner_groups)
    if merged.config is not None or has_override or has_statefulset:
        return True
    if len(merged.pods) != 1:
        return False
    report = await members.poll(merged.ensemble, merged.pods[0], detail=False)
    return report.mode is ServerMode.STANDALONE
