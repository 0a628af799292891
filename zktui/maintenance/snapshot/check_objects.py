"""Reads what the node checks need. The number of requests depends on a node's pods, never on the cluster's."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from zktui.core.interfaces import KubeClient
from zktui.maintenance.model.node_checks import Workload
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Observation, Pods, gather_by_key, observe
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.util.structs import replace

MAX_LISTED_REPLICAS = 500
"""The pods of a larger workload are not listed only to say why one of them is not Ready."""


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
    claims = {n: observe(cluster.list_claims(n), f"PVCs in {n}") for n in wanted.claims - snapshot.claims.keys()}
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
    replicated = sorted((workload for workload in workloads if workload.is_replicated), key=lambda w: w.key)
    counts = await gather_by_key({w.key: observe(cluster.get_replica_counts(*w.key), w.label) for w in replicated})
    # Other kinds have no selector that the released roles can read, so their namespace's pods are watched.
    queries = {workload: "" for workload in workloads if not workload.is_replicated}
    for workload in replicated:
        found = counts[workload.key].value
        if found and found.ready < min(workload.ready or 0, found.desired) and found.desired <= MAX_LISTED_REPLICAS:
            queries[workload] = str(found.selector or "")
            break
    lists = await gather_by_key(
        {
            (namespace, selector): observe(
                cluster.list_pods(namespace, selector, allow_cached=True), f"pods in {namespace}"
            )
            for namespace, selector in {(workload.namespace, selector) for workload, selector in queries.items()}
        }
    )
    pods = {w.key: _select_pods(w, lists[w.namespace, selector]) for w, selector in queries.items()}
    return replace(snapshot, replica_counts=counts, workload_pods=pods)


def _select_pods(workload: Workload, pods: Observation[Pods]) -> Observation[Pods]:
    if pods.value is None:
        return pods
    return replace(pods, value=tuple(pod for pod in pods.value if workload.owns(pod) and not pod.is_finished))
