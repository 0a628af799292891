"""Reads what the node checks need. The number of requests depends on a node's pods, never on the cluster's."""

import asyncio
from collections.abc import Collection, Mapping

from msgspec import Struct

from zktui.core.interfaces import KubeClient
from zktui.core.kube.objects import ReplicaCounts
from zktui.safety.model.workload import Workload
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods, gather_by_key, observe
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

MAX_LISTED_REPLICAS = 500
"""The pods of a larger workload are not listed, so only its status counts."""


class _PodQuery(Struct, frozen=True):
    namespace: str
    selector: str
    is_repeated: bool
    """Whether the list is needed often enough to be worth a watch."""


async def read_check_objects(cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Return the snapshot with everything in `scope.checks` that it lacks."""
    wanted = scope.checks
    node_pods = {
        name: observe(
            cluster.list_pods_on_node(name, allow_cached=not scope.uncached_node_pods),
            f"pods on {name}" if name else "unscheduled pods",
        )
        for name in wanted.pods_on - snapshot.pods_by_node.keys()
    }
    daemonsets = {
        (namespace, name): observe(cluster.get_daemonset_template(namespace, name), f"DaemonSet {namespace}/{name}")
        for namespace, name in wanted.daemonsets
    }
    claims = {
        namespace: observe(cluster.list_claims(namespace), f"PVCs in {namespace}")
        for namespace in wanted.claims - snapshot.claims.keys()
    }

    async with asyncio.TaskGroup() as group:
        pods_task = group.create_task(gather_by_key(node_pods))
        daemonsets_task = group.create_task(gather_by_key(daemonsets))
        claims_task = group.create_task(gather_by_key(claims))
        workloads_task = group.create_task(_read_workloads(cluster, wanted.workloads, snapshot))
        lacks_volumes = wanted.claims and not scope.for_gates
        volumes = await observe(cluster.list_volumes(), "PersistentVolumes") if lacks_volumes else snapshot.volumes

    return replace(
        workloads_task.result(),
        pods_by_node={**snapshot.pods_by_node, **pods_task.result()},
        daemonsets=daemonsets_task.result(),
        claims={**snapshot.claims, **claims_task.result()},
        volumes=volumes,
    )


async def _read_workloads(
    cluster: KubeClient, workloads: Collection[Workload], snapshot: ClusterSnapshot
) -> ClusterSnapshot:
    replicated = [workload for workload in workloads if workload.is_replicated]
    replicated.sort(key=lambda workload: workload.key)
    counts = await gather_by_key(
        {workload.key: observe(cluster.get_replica_counts(*workload.key), workload.label) for workload in replicated}
    )

    queries = _choose_queries(workloads, counts)
    lists = await gather_by_key({query: _list_pods(cluster, query) for query in set(queries.values())})
    pods = {workload.key: _select_pods(workload, lists[query]) for workload, query in queries.items()}
    return replace(snapshot, replica_counts=counts, workload_pods=pods)


def _choose_queries(
    workloads: Collection[Workload], counts: Mapping[tuple[str, str, str], Observation[ReplicaCounts]]
) -> dict[Workload, _PodQuery]:
    """Return how to list the pods of each workload whose status does not tell enough."""
    queries: dict[Workload, _PodQuery] = {}
    has_short_workload = False
    for workload in sorted(workloads, key=lambda workload: workload.key):
        if not workload.is_replicated:
            # Other kinds have no selector that a run's roles can read, so their namespace's pods are watched.
            queries[workload] = _PodQuery(workload.namespace, selector="", is_repeated=True)
            continue

        status = counts[workload.key].value
        if status is None or status.desired > MAX_LISTED_REPLICAS:
            continue
        selector = str(status.selector or "")
        if workload.ready is None:
            if status.ready > 1:  # Its pods on other nodes may be Ready only between two crashes.
                queries[workload] = _PodQuery(workload.namespace, selector, is_repeated=False)
        elif status.ready < min(workload.ready, status.desired) and not has_short_workload:
            has_short_workload = True  # One is enough to say what the run waits for.
            queries[workload] = _PodQuery(workload.namespace, selector, is_repeated=True)
    return queries


async def _list_pods(cluster: KubeClient, query: _PodQuery) -> Observation[Pods]:
    reply = cluster.list_pods(query.namespace, query.selector, allow_cached=query.is_repeated)
    return await observe(reply, f"pods in {query.namespace}")


def _select_pods(workload: Workload, pods: Observation[Pods]) -> Observation[Pods]:
    if pods.value is None:
        return pods
    return replace(pods, value=tuple(pod for pod in pods.value if workload.owns(pod) and not pod.is_finished))
