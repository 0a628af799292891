"""What a node is by itself: cordon, taints, labels, and whether a pod's volumes can be mounted there.

Source: the scheduler's filters NodeUnschedulable, TaintToleration, NodeAffinity, VolumeBinding and VolumeZone.

What is left on a node beside the pods that are there: resources, ports of the node, attached volumes.

Source: the scheduler's filters NodeResourcesFit, NodePorts and NodeVolumeLimits.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zktui.core.kube.labels import Labels, Requirement
from zktui.core.kube.objects import NODE_NAME_FIELD, Node, PersistentVolume, Pod
from zktui.maintenance.snapshot.scheduling_state import NOT_READ, UNSCHEDULABLE, Terrain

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


def fits_volume(volume: PersistentVolume, node: Node) -> bool:
    """Whether the volume can be mounted on this node, by its own node affinity and its zone and region labels.

    A node without any such label is of a cluster that has no zones, and takes every volume.
    """
    if not matches(volume.node_affinity, node):
        return False
    if not any(key in node.labels for pair in PLACES.items() for key in pair):
        return True
    return all(_place(node.labels, place.key) in place.values for place in volume.topology)


def _place(labels: Labels, key: str) -> str | None:
    return labels.get(key, labels.get(PLACES.get(key, key)))


MEBI = 1024 * 1024
BYTES = ("ephemeral-storage", "hugepages-")


def no_room(pod: Pod, node: Node, there: Iterable[Pod], terrain: Terrain) -> str:
    """Why the pod finds no room among `there`, the node's pods; empty when it does. The pod itself resumes none."""
    if node.name not in terrain.known:
        return terrain.unread.get(node.name) or NOT_READ
    others = [other for other in there if other.uid != pod.uid]
    return _resources(pod, node, others) or _ports(pod, others) or _attached(pod, node, others, terrain)


def _resources(pod: Pod, node: Node, there: Sequence[Pod]) -> str:
    """An allocatable CPU, memory or number of pods of 0 is one that the node does not tell."""
    if node.pod_limit and len(there) + 1 > node.pod_limit:
        return f"it has its {node.pod_limit} pods"
    cpu = sum(p.spec.cpu for p in there)
    if node.cpu and pod.spec.cpu and cpu + pod.spec.cpu > node.cpu:
        return f"CPU: {pod.spec.cpu}m asked, {max(0, node.cpu - cpu)}m free"
    memory = sum(p.spec.memory for p in there)
    if node.memory and pod.spec.memory and memory + pod.spec.memory > node.memory:
        return f"memory: {_amount(BYTES[0], pod.spec.memory)} asked, {_free(BYTES[0], node.memory - memory)}"
    for name, asked in pod.spec.other_requests:
        free = node.other_allocatable.get(name, 0) - sum(dict(p.spec.other_requests).get(name, 0) for p in there)
        if asked > free:
            return f"{name}: {_amount(name, asked)} asked, {_free(name, free)}"
    return ""


def _free(name: str, amount: int) -> str:
    return f"{_amount(name, max(0, amount))} free"


def _amount(name: str, amount: int) -> str:
    return f"{amount // MEBI} Mi" if name.startswith(BYTES) else str(amount)


def _ports(pod: Pod, there: Iterable[Pod]) -> str:
    for wanted in pod.spec.host_ports:
        for other in there:
            if any(wanted.conflicts_with(taken) for taken in other.spec.host_ports):
                return f"{other.name} has its port {wanted.port}"
    return ""


def attachable(pod: Pod, terrain: Terrain) -> dict[str, str]:
    """Names of the pod's volumes that a CSI driver attaches, each with the driver."""
    keys = ((pod.namespace, claim) for claim in pod.spec.claims)
    volumes = (terrain.volumes.get(key) or terrain.held.get(key) for key in keys)
    return {volume.name: volume.driver for volume in volumes if volume is not None and volume.driver}


def _attached(pod: Pod, node: Node, there: Iterable[Pod], terrain: Terrain) -> str:
    limits = (terrain.limits or {}).get(node.name, {})
    mine = attachable(pod, terrain) if limits else {}
    if not limits.keys() & set(mine.values()):
        return ""
    taken: dict[str, str] = {}
    for other in there:
        taken |= attachable(other, terrain)
    for driver in limits.keys() & {driver for volume, driver in mine.items() if volume not in taken}:
        used = sum(each == driver for each in taken.values())
        asked = sum(each == driver for volume, each in mine.items() if volume not in taken)
        if used + asked > limits[driver]:
            return f"volumes: {used} of {limits[driver]} are attached by {driver}"
    return ""
