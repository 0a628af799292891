"""What a node is by itself: cordon, taints, labels, and whether a pod's volumes can be mounted there.

Source: the scheduler's filters NodeUnschedulable, TaintToleration, NodeAffinity, VolumeBinding and VolumeZone.
"""

from __future__ import annotations

from zktui.core.kube import NODE_NAME_FIELD, Node, Pod, Volume
from zktui.core.labels import Labels, Requirement
from zktui.maintenance.facts.terrain import UNSCHEDULABLE, Terrain

PLACES = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
}
"""Old labels of zone and region, and those that took their place."""


def state(pod: Pod, node: Node, terrain: Terrain) -> str:
    if node.name == terrain.drained:
        return "it is the node that is drained"
    if node.ready is not True:
        return "not Ready"
    return "cordoned" if _cordon_keeps_away(pod, node, terrain) else ""


def _cordon_keeps_away(pod: Pod, node: Node, terrain: Terrain) -> bool:
    return terrain.cordoned(node) and not any(t.tolerates(UNSCHEDULABLE) for t in pod.spec.tolerations)


def taints(pod: Pod, node: Node) -> str:
    for taint in node.taints:
        if taint.effect not in ("NoSchedule", "NoExecute"):
            continue
        if taint.key == UNSCHEDULABLE.key:
            continue  # It follows the cordon, which `state` checks, and outlasts an uncordon only for a moment.
        if not any(toleration.tolerates(taint) for toleration in pod.spec.tolerations):
            return f"taint {taint.key} is not tolerated"
    return ""


def matches(terms: tuple[tuple[Requirement, ...], ...] | None, node: Node) -> bool:
    """Terms are alternatives; an empty term matches nothing (core/v1 NodeSelectorTerm)."""
    if terms is None:
        return True
    return any(term and all(_holds(requirement, node) for requirement in term) for term in terms)


def _holds(requirement: Requirement, node: Node) -> bool:
    by_name = requirement.key == NODE_NAME_FIELD
    return requirement.matches({NODE_NAME_FIELD: node.name} if by_name else node.labels)


def selected(pod: Pod, node: Node) -> str:
    if any(node.labels.get(key) != value for key, value in pod.spec.node_selector.items()):
        return "its labels do not match the pod's node selector"
    return "" if matches(pod.spec.node_affinity, node) else "it does not match the pod's node affinity"


def is_domain(pod: Pod, node: Node, terrain: Terrain, *, honours_affinity: bool, honours_taints: bool) -> bool:
    """Whether a topology spread counts the node at all, by its two policies."""
    if honours_affinity and selected(pod, node):
        return False
    return not honours_taints or not (_cordon_keeps_away(pod, node, terrain) or taints(pod, node))


def stored(pod: Pod, node: Node, terrain: Terrain) -> str:
    for claim in pod.spec.claims:
        if (pod.namespace, claim) not in terrain.volumes:
            return f"where claim {claim} is stored is not known"
        volume = terrain.volumes[pod.namespace, claim]
        if volume is not None and not fits_volume(volume, node):
            return f"volume {volume.name} can't be mounted there"
    return ""


def fits_volume(volume: Volume, node: Node) -> bool:
    """Whether the volume can be mounted on this node, by its own node affinity and its zone and region labels.

    A node without any such label is of a cluster that has no zones, and takes every volume.
    """
    if not matches(volume.node_affinity, node):
        return False
    if not any(key in node.labels for pair in PLACES.items() for key in pair):
        return True
    return all(_place(node.labels, place.key) in place.values for place in volume.places)


def _place(labels: Labels, key: str) -> str | None:
    return labels.get(key, labels.get(PLACES.get(key, key)))
