"""Makes up for the guessed selectors of members that no StatefulSet owns.

Such a selector has the labels of the current pods. Anyone can have added one that their successors will lack.
"""

from collections.abc import Iterable

from zktui.core.discovery.owner_groups import keep_template_labels
from zktui.core.interfaces import KubeClient, Success
from zktui.core.kube.labels import Labels
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.snapshot.cluster_snapshot import Observation, Pods, gather_by_key, observe


async def add_unselected_pods(
    cluster: KubeClient, ensemble: Ensemble, selected: Observation[Pods], *, allow_cached: bool
) -> Observation[Pods]:
    """Return the selected pods, and the members that the selectors have missed.

    A namespace can have thousands of pods, so it is searched only while an owner has fewer pods than it had.
    """
    if selected.value is None:
        return selected

    namespaces = {group.namespace for group in ensemble.parts if _lacks_pod(group, selected.value)}
    if not namespaces:
        return selected

    lists = await gather_by_key(
        {name: observe(cluster.list_pods(name, allow_cached=allow_cached), "pods") for name in sorted(namespaces)}
    )
    pods = {pod.uid: pod for pod in selected.value}
    for observation in lists.values():
        if observation.value is None:
            return observation
        pods.update((pod.uid, pod) for pod in observation.value if ensemble.owns(pod))
    return Observation(selected.at, tuple(pods.values()), reason="")


def _lacks_pod(group: Ensemble, pods: Iterable[Pod]) -> bool:
    if group.controller is None:
        return False
    return sum(group.owns(pod) and not pod.is_terminating for pod in pods) < group.statefulset.replicas


async def drop_added_labels(cluster: KubeClient, ensemble: Ensemble) -> Ensemble:
    """Return the ensemble with only those labels that the templates of its pods' ReplicaSets have too."""
    groups = [group for group in ensemble.parts if group.controller is not None]
    templates = await gather_by_key({group.key.uid: _read_template_labels(cluster, group) for group in groups})
    return keep_template_labels(ensemble, {uid: labels for uid, labels in templates.items() if labels is not None})


async def _read_template_labels(cluster: KubeClient, group: Ensemble) -> Labels | None:
    """Return the labels that the group's ReplicaSet gives its pods, or None if it has none or cannot be read."""
    pods = await observe(cluster.list_pods(group.namespace, str(group.statefulset.selector or "")), "pods")
    owner = next((pod.owner for pod in pods.value or () if group.owns(pod)), None)
    if owner is None or owner.kind != "ReplicaSet":
        return None
    reply = await cluster.get_replica_counts(group.namespace, owner.kind, owner.name)
    return reply.value.template_labels if isinstance(reply, Success) else None
