"""Checks the permissions that an operation will use, with SelfSubjectAccessReviews."""

from collections.abc import Awaitable, Iterable

from zktui.core.interfaces import KubeClient, Reply
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.model.object_names import LEASE_NAME
from zktui.safety.model.ways import Way
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, gather_by_key, observe
from zktui.safety.snapshot.scope import EvictionTest, SnapshotScope

_Reviews = dict[str, Awaitable[Reply[bool]]]
_STATEFULSET_VERBS = {Way.REVISION: ("patch",), Way.ROLLBACK: ("patch",), Way.STATEFULSET: ("delete", "create")}


async def read_permissions(
    cluster: KubeClient, scope: SnapshotScope, snapshot: ClusterSnapshot, is_evicted: EvictionTest
) -> dict[str, Observation[bool]]:
    """Return whether the user has each permission, by its description."""
    reviews = {"patch nodes": cluster.check_access("patch", "nodes")}
    pods = (pod for node in scope.nodes for pod in snapshot.pods_by_node[node].value or ())
    namespaces = {pod.namespace for pod in pods if is_evicted(pod, snapshot)}
    reviews |= _review_evictions(cluster, namespaces, scope.ensembles)
    return await _gather(reviews)


async def read_stop_permissions(
    cluster: KubeClient, ensemble: Ensemble, way: Way, pods: Iterable[Pod]
) -> dict[str, Observation[bool]]:
    """Return the same for any other way of stopping these members. The exec of a signal is tried instead."""
    is_on_delete = way.is_rollout and ensemble.statefulset.update_strategy == "OnDelete"
    evicted = pods if way is Way.EVICTION or is_on_delete else ()
    reviews = _review_evictions(cluster, {pod.namespace for pod in evicted}, (ensemble,))

    for verb in _STATEFULSET_VERBS.get(way, ()):
        name = "" if verb == "create" else ensemble.statefulset.name
        review = cluster.check_access(verb, "statefulsets.apps", ensemble.namespace, name=name)
        reviews[f"{verb} statefulsets.apps in {ensemble.namespace}"] = review
    return await _gather(reviews)


def _review_evictions(cluster: KubeClient, namespaces: Iterable[str], ensembles: Iterable[Ensemble]) -> _Reviews:
    """Ask for the permissions to evict pods in these namespaces, and to hold the Leases of the ensembles."""
    reviews: _Reviews = {}
    for namespace in sorted(namespaces):
        reviews[f"create pods/eviction in {namespace}"] = cluster.check_access("create", "pods", namespace, "eviction")

    ensemble_namespaces = {part.namespace for ensemble in ensembles for part in ensemble.parts}
    for namespace in sorted(ensemble_namespaces):
        for verb, name in (("create", ""), ("update", LEASE_NAME)):
            permission = f"{verb} leases.coordination.k8s.io in {namespace}"
            reviews[permission] = cluster.check_access(verb, "leases.coordination.k8s.io", namespace, name=name)
    return reviews


async def _gather(reviews: _Reviews) -> dict[str, Observation[bool]]:
    return await gather_by_key({permission: observe(reply, permission) for permission, reply in reviews.items()})
