"""Checks the permissions that a run or a restart will use, with SelfSubjectAccessReviews."""

from collections.abc import Awaitable, Iterable

from zktui.core.interfaces import KubeClient, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, gather_by_key, observe
from zktui.safety.snapshot.scope import EvictionTest, SnapshotScope

_Reviews = dict[str, Awaitable[Reply[bool]]]


async def read_permissions(
    cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot, is_evicted: EvictionTest
) -> dict[str, Observation[bool]]:
    """Return whether the user has each permission, by its description."""
    reviews = {"patch nodes": cluster.check_access("patch", "nodes")}
    pods = (pod for node in scope.nodes for pod in snapshot.pods_by_node[node].value or ())
    namespaces = {pod.namespace for pod in pods if is_evicted(pod, snapshot)}
    reviews |= _review_evictions(cluster, namespaces, scope.ensembles)
    return await _gather(reviews)


async def read_restart_permissions(cluster: KubeClient, ensemble: Ensemble, pod: Pod) -> dict[str, Observation[bool]]:
    """Return the same for the restart of one member, which changes no node."""
    return await _gather(_review_evictions(cluster, (pod.namespace,), (ensemble,)))


def _review_evictions(cluster: KubeClient, namespaces: Iterable[str], ensembles: Iterable[Ensemble]) -> _Reviews:
    """Ask for the permissions to evict pods in these namespaces, and to hold the Leases of the ensembles."""
    reviews: _Reviews = {}
    for namespace in sorted(namespaces):
        reviews[f"create pods/eviction in {namespace}"] = cluster.check_access("create", "pods", namespace, "eviction")

    ensemble_namespaces = {part.namespace for ensemble in ensembles for part in ensemble.parts}
    for namespace in sorted(ensemble_namespaces):
        for verb in ("create", "update"):
            permission = f"{verb} leases.coordination.k8s.io in {namespace}"
            reviews[permission] = cluster.check_access(verb, "leases.coordination.k8s.io", namespace)
    return reviews


async def _gather(reviews: _Reviews) -> dict[str, Observation[bool]]:
    return await gather_by_key({permission: observe(reply, permission) for permission, reply in reviews.items()})
