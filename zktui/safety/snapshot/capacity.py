"""Read the pods of other nodes, as far as needed to find where a member can be scheduled.

Most pods of a large cluster are irrelevant to that. Nodes that fail the other scheduling filters are skipped. The rest
are read in batches until there is capacity for all evicted pods. Only a review that finds none lists all pods, with a
single request.
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, islice

from msgspec import Struct

from zktui.core.interfaces import KubeClient
from zktui.core.kube.objects import Pod
from zktui.safety.snapshot.cluster_snapshot import (
    ClusterSnapshot,
    Observation,
    PodQuery,
    Pods,
    gather_by_key,
    observe,
    to_observation,
)
from zktui.safety.snapshot.scheduling.node_filters import get_csi_volumes
from zktui.safety.snapshot.scheduling.placement import find_placement, is_replaced, iter_candidate_nodes
from zktui.safety.snapshot.scheduling.pod_affinity import list_required_queries
from zktui.safety.snapshot.scheduling.rivals import MAX_GROUPS, list_rival_groups
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState, build_scheduling_state
from zktui.safety.snapshot.scope import UNSCHEDULED
from zktui.util.structs import replace

NODE_BATCH_SIZE = 24
"""The number of nodes whose pods are read concurrently, with one request per node."""
MAX_BATCHES = 3
"""The most batches that are read for a gate, whose evidence expires after 2 s."""
MAX_RIVAL_QUERIES = 6
"""The most lists that are read for the affinity and spread rules of Pending pods. An unread rule rejects no node."""


class CapacitySearch(Struct, frozen=True):
    """The parameters of a search for nodes that can take the evicted pods."""

    cluster: KubeClient
    leaving: Mapping[str, Sequence[Pod]]
    """The pods to be evicted, by the name of the drained node."""
    prefetched: Mapping[str, asyncio.Task[Observation[Pods]]]
    """Reads of a node's pods that are already in progress, by node name."""
    preferred_nodes: Sequence[str] = ()
    exhaustive: bool = False


async def read_capacity(search: CapacitySearch, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Return the snapshot extended with the pods (by node and by label) and attach limits that decide placement."""
    snapshot = await _read_constraints(search, snapshot)
    names = _iter_unread_candidates(search, snapshot)
    batches = 0
    while batch := tuple(islice(names, NODE_BATCH_SIZE)):
        batches += 1
        if batches > 1 and search.exhaustive:
            unread = [node.name for node in snapshot.nodes.value or () if node.name not in snapshot.pods_by_node]
            pods_by_node = await read_all_pods(search.cluster, unread)
            return replace(snapshot, pods_by_node={**pods_by_node, **snapshot.pods_by_node})

        observations = await asyncio.gather(*(_read_node_pods(search, name) for name in batch))
        pods_by_node = dict(zip(batch, observations, strict=True))
        snapshot = replace(snapshot, pods_by_node={**snapshot.pods_by_node, **pods_by_node})
        if batches == MAX_BATCHES or _has_enough_capacity(search, snapshot):
            break
    return snapshot


async def read_rivals(search: CapacitySearch, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Add the unscheduled pods, and the pods that their rules select, if an evicted pod may need its own node.

    The API server selects them by field. From the second snapshot on, they come from a watch.
    """
    if not _may_need_own_node(search, snapshot):
        return snapshot
    unscheduled = await _read_node_pods(search, UNSCHEDULED)
    snapshot = replace(snapshot, pods_by_node={**snapshot.pods_by_node, UNSCHEDULED: unscheduled})
    if not unscheduled.value:
        return snapshot

    unread = (query for query in _iter_rival_queries(search, snapshot) if query not in snapshot.pods_by_query)
    queries = islice(dict.fromkeys(unread), MAX_RIVAL_QUERIES)
    reads = await gather_by_key({query: _read_matching_pods(search.cluster, query) for query in queries})
    return replace(snapshot, pods_by_query={**snapshot.pods_by_query, **reads})


def _may_need_own_node(search: CapacitySearch, snapshot: ClusterSnapshot) -> bool:
    leaving = [pod for pods in search.leaving.values() for pod in pods]
    if not leaving:
        return False

    if search.exhaustive:  # A review also forecasts that other nodes are drained, or filled by pods that leave earlier.
        pods = (pod for node in search.leaving for pod in snapshot.pods_by_node[node].value or ())
        if len(search.leaving) > 1 or sum(map(is_replaced, pods)) > 1:
            return True

    base = build_scheduling_state(snapshot)
    for pod in leaving:
        # A drain moves the node's other pods, and a restart does not.
        for state in (base.drain(pod.node), replace(base, drained_node=pod.node)):
            if find_placement(pod, state, preempts=False).needs_uncordon:
                return True
    return False


def _iter_rival_queries(search: CapacitySearch, snapshot: ClusterSnapshot) -> Iterator[PodQuery]:
    state = build_scheduling_state(snapshot)
    for name, pods in search.leaving.items():
        if not pods or name not in state.nodes:
            continue
        lowest = min(pods, key=lambda pod: pod.spec.priority)
        for group in list_rival_groups(lowest, state.nodes[name], state)[:MAX_GROUPS]:
            yield from list_required_queries(group[0], state)


async def read_remaining_nodes(cluster: KubeClient, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Add the pods of all unread nodes, if one batch covers them. They show where the other evicted pods will go."""
    unread = [node.name for node in snapshot.nodes.value or () if node.name not in snapshot.pods_by_node]
    if len(unread) > NODE_BATCH_SIZE:
        return snapshot
    reads = await gather_by_key({name: observe(cluster.list_pods_on_node(name), f"pods on {name}") for name in unread})
    known = {name: pods for name, pods in reads.items() if pods.value is not None}
    return replace(snapshot, pods_by_node={**snapshot.pods_by_node, **known})


def _iter_drains(search: CapacitySearch, snapshot: ClusterSnapshot) -> Iterator[tuple[Sequence[Pod], SchedulingState]]:
    """Yield the pods that leave each node, with the states in which the first and the last of them are scheduled."""
    base = build_scheduling_state(snapshot)
    for node, pods in search.leaving.items():
        if len(pods) > 1:
            yield pods, base.drain(node, staying={pod.uid for pod in pods})
        if pods:
            yield pods, base.drain(node)


async def _read_constraints(search: CapacitySearch, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Read the pods that affinity and spread rules select, and the nodes' attach limits, each only if needed."""
    queries: set[PodQuery] = set()
    needs_limits = False
    for pods, state in _iter_drains(search, snapshot):
        queries.update(query for pod in pods for query in list_required_queries(pod, state))
        needs_limits = needs_limits or any(get_csi_volumes(pod, state) for pod in pods)

    async with asyncio.TaskGroup() as group:
        limits = group.create_task(search.cluster.list_attach_limits()) if needs_limits else None
        tasks = {
            query: group.create_task(_read_matching_pods(search.cluster, query))
            for query in queries - snapshot.pods_by_query.keys()
        }

    if limits is not None:
        snapshot = replace(snapshot, attach_limits=to_observation(limits.result(), "CSINodes"))
    pods_by_query = {query: task.result() for query, task in tasks.items()}
    return replace(snapshot, pods_by_query={**snapshot.pods_by_query, **pods_by_query})


async def _read_matching_pods(cluster: KubeClient, query: PodQuery) -> Observation[Pods]:
    namespace, selector = query
    location = f"in {namespace}" if namespace else "of all namespaces"
    return to_observation(await cluster.list_pods(namespace, str(selector)), f"pods with {selector} {location}")


async def _read_node_pods(search: CapacitySearch, name: str) -> Observation[Pods]:
    if name in search.prefetched:
        return await search.prefetched[name]
    return await read_pods_on_node(search.cluster, name)


async def read_pods_on_node(cluster: KubeClient, name: str) -> Observation[Pods]:
    subject = "unscheduled pods" if name == UNSCHEDULED else f"pods on {name}"
    return to_observation(await cluster.list_pods_on_node(name), subject)


def _iter_unread_candidates(search: CapacitySearch, snapshot: ClusterSnapshot) -> Iterator[str]:
    """Yield the unread nodes that pass all filters except capacity, starting with the preferred nodes."""
    visited = set(snapshot.pods_by_node)
    unread = [node for node in snapshot.nodes.value or () if node.name not in visited]
    drains = _iter_drains(search, snapshot) if unread else ()
    candidate_lists = (iter_candidate_nodes(pods, unread, state) for pods, state in drains)

    preferred = [name for name in search.preferred_nodes if name not in visited]
    for name in chain(preferred, chain.from_iterable(candidate_lists)):
        if name not in visited:
            visited.add(name)
            yield name


def _has_enough_capacity(search: CapacitySearch, snapshot: ClusterSnapshot) -> bool:
    """Return whether every evicted pod can have a node of its own among those that are not drained."""
    leaving_count = sum(map(len, search.leaving.values()))
    for pods, state in _iter_drains(search, snapshot):
        for pod in pods:
            placement = find_placement(pod, state, preempts=False)
            undrained = set(placement.nodes) - search.leaving.keys()
            if len(undrained) < leaving_count:
                return False
    return True


async def read_all_pods(cluster: KubeClient, nodes: Sequence[str]) -> dict[str, Observation[Pods]]:
    """Read all pods with one paginated list, and return those of each of the nodes."""
    all_pods = to_observation(await cluster.list_pods(""), "pods of all namespaces")
    if all_pods.value is None:
        return dict.fromkeys(nodes, all_pods)
    by_node: dict[str, list[Pod]] = {name: [] for name in nodes}
    for pod in all_pods.value:
        if pod.node in by_node:
            by_node[pod.node].append(pod)
    return {name: Observation(all_pods.at, tuple(pods), reason="") for name, pods in by_node.items()}
