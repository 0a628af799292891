"""Builds and remembers the owner groups of ZooKeeper pods that no StatefulSet owns.

A group is derived from its pods. It is remembered, so that it keeps its ensemble and its name while its pod is being
replaced.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import reduce

from zktui.core.discovery.detect import detect_server
from zktui.core.discovery.merge_groups import MergedEnsemble, OwnerGroup, merge_owner_groups
from zktui.core.discovery.workloads import build_ensemble
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import OwnerReference, Pod, StatefulSet
from zktui.core.kube.owners import is_same_owner, is_statefulset, resolve_owner
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig
from zktui.util.structs import replace

_VOLATILE_LABELS = frozenset(
    {
        "pod-template-hash",
        "rollouts-pod-template-hash",
        "controller-revision-hash",
        "statefulset.kubernetes.io/pod-name",
        "apps.kubernetes.io/pod-index",
    }
)
"""Labels whose values differ between a pod and its successor."""


def group_pods_by_owner(pods: Iterable[Pod]) -> tuple[tuple[Ensemble, tuple[Pod, ...]], ...]:
    """Return an owner group with its pods for each owner that is not a StatefulSet, sorted by namespace and name."""
    by_owner: dict[tuple[str, str, str], tuple[OwnerReference, list[Pod]]] = {}
    for pod in pods:
        if is_statefulset(pod.owner) or pod.is_finished or pod.mirror or detect_server(pod) is None:
            continue
        owner = resolve_owner(pod)
        by_owner.setdefault((pod.namespace, owner.name, owner.kind), (owner, []))[1].append(pod)
    return tuple(
        (_build_owner_group(owner, owned), tuple(owned))
        for _, (owner, owned) in sorted(by_owner.items(), key=lambda x: x[0])
    )


def _build_owner_group(owner: OwnerReference, pods: list[Pod]) -> Ensemble:
    """Build an owner group with a placeholder StatefulSet that is derived from the pods."""
    pods.sort(key=lambda pod: (pod.created_at or 0.0, pod.name))
    first, last = pods[0], pods[-1]
    labels = find_common_labels(pod.labels for pod in pods)
    placeholder = StatefulSet(
        first.namespace,
        owner.name,
        resolve_owner(first).uid,
        labels=labels,
        replicas=max(1, sum(not pod.is_terminating for pod in pods)),
        pod_management="Parallel",
        selector=Selector.from_labels(labels),
        template_labels=labels,
        template=last.spec,
        override=last.override,
    )
    detection = detect_server(last)
    assert detection is not None, "the group has only pods that were detected as ZooKeeper"
    return build_ensemble(placeholder, detection, controller=OwnerReference(owner.kind, owner.name, placeholder.uid))


def find_common_labels(label_sets: Iterable[Mapping[str, str]]) -> Mapping[str, str]:
    """Return the labels that all pods share and that their successors will have too."""
    items = reduce(lambda a, b: a & b, (frozenset(labels.items()) for labels in label_sets))
    return {key: value for key, value in sorted(items) if key not in _VOLATILE_LABELS}


class OwnerGroupRegistry:
    """Remembers the owner groups that are not StatefulSets for as long as any part of their ensemble exists."""

    def __init__(self) -> None:
        self._known: tuple[Ensemble, ...] = ()

    def update(
        self,
        statefulsets: Iterable[OwnerGroup],
        other_pods: Iterable[Pod],
        get_config: Callable[[Ensemble], EnsembleConfig | None],
    ) -> tuple[MergedEnsemble, ...]:
        """Record the current groups, and return the ensembles. `other_pods` are those that no StatefulSet owns."""
        current = [OwnerGroup(self._with_known_uid(group), pods) for group, pods in group_pods_by_owner(other_pods)]
        uids = {group.ensemble.key.uid for group in current}
        current += [OwnerGroup(group) for group in self._known if group.key.uid not in uids]
        groups = [group._replace(config=get_config(group.ensemble)) for group in current]
        ensembles = merge_owner_groups((*statefulsets, *groups))
        ensembles = tuple(
            merged
            for merged in ensembles
            if merged.pods or any(g.ensemble.controller is None for g in merged.owner_groups)
        )
        self._known = tuple(
            g.ensemble for merged in ensembles for g in merged.owner_groups if g.ensemble.controller is not None
        )
        return ensembles

    def _with_known_uid(self, group: Ensemble) -> Ensemble:
        """Return the group under its remembered UID, so that a Deployment's new ReplicaSet is not a new group."""
        for known in self._known:
            if (
                known.namespace == group.namespace
                and known.controller
                and group.controller
                and is_same_owner(known.controller, group.controller)
            ):
                return replace(group, statefulset=replace(group.statefulset, uid=known.key.uid))
        return group
