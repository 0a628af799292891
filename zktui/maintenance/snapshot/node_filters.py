"""The scheduler filters that depend on a single node. Each `*_reason` function returns "" if the node passes.

NodeUnschedulable, TaintToleration, NodeAffinity, VolumeBinding and VolumeZone look at the node itself: its cordon,
taints and labels, and whether a pod's volumes can be mounted there. NodeResourcesFit, NodePorts and NodeVolumeLimits
look at what its pods leave free: resources, host ports and volume attachments.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from zktui.core.kube.labels import Labels, Requirement
from zktui.core.kube.objects import NODE_NAME_FIELD, Node, PersistentVolume, Pod
from zktui.maintenance.snapshot.scheduling_state import NOT_READ_REASON, UNSCHEDULABLE, SchedulingState

LEGACY_TOPOLOGY_LABELS = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
}
"""The deprecated zone and region labels, mapped to their replacements."""


def node_state_reason(pod: Pod, node: Node, state: SchedulingState) -> str:
    if node.name == state.drained_node:
        return "being drained"
    if node.ready is not True:
        return "NotReady"
    return "cordoned" if _is_blocked_by_cordon(pod, node, state) else ""


def _is_blocked_by_cordon(pod: Pod, node: Node, state: SchedulingState) -> bool:
    return state.is_cordoned(node) and not any(t.tolerates(UNSCHEDULABLE) for t in pod.spec.tolerations)


def taint_reason(pod: Pod, node: Node) -> str:
    for taint in node.taints:
        if taint.effect not in ("NoSchedule", "NoExecute"):
            continue
        if taint.key == UNSCHEDULABLE.key:
            continue  # `node_state_reason` checks the cordon, which this taint only briefly outlasts.
        if not any(toleration.tolerates(taint) for toleration in pod.spec.tolerations):
            return f"untolerated taint {taint.key}"
    return ""


def matches_node_terms(terms: tuple[tuple[Requirement, ...], ...] | None, node: Node) -> bool:
    """Return whether the node matches any of the terms. An empty term matches nothing (core/v1 NodeSelectorTerm)."""
    if terms is None:
        return True
    return any(term and all(_matches_requirement(requirement, node) for requirement in term) for term in terms)


def _matches_requirement(requirement: Requirement, node: Node) -> bool:
    by_name = requirement.key == NODE_NAME_FIELD
    return requirement.matches({NODE_NAME_FIELD: node.name} if by_name else node.labels)


def node_affinity_reason(pod: Pod, node: Node) -> str:
    if any(node.labels.get(key) != value for key, value in pod.spec.node_selector.items()):
        return "node selector does not match"
    return "" if matches_node_terms(pod.spec.node_affinity, node) else "node affinity does not match"


def is_in_spread_domain(
    pod: Pod, node: Node, state: SchedulingState, *, honors_affinity: bool, honors_taints: bool
) -> bool:
    """Return whether a topology spread constraint counts the node, given its affinity and taint policies."""
    if honors_affinity and node_affinity_reason(pod, node):
        return False
    return not honors_taints or not (_is_blocked_by_cordon(pod, node, state) or taint_reason(pod, node))


def unknown_volume_reason(pod: Pod, state: SchedulingState) -> str:
    unknown = (claim for claim in pod.spec.claims if (pod.namespace, claim) not in state.volumes)
    return next((f"the volume of PVC {claim} is unknown" for claim in unknown), "")


def volume_binding_reason(pod: Pod, node: Node, state: SchedulingState) -> str:
    if reason := unknown_volume_reason(pod, state):
        return reason
    for claim in pod.spec.claims:
        volume = state.volumes[pod.namespace, claim]
        if volume is not None and not can_mount_volume(volume, node):
            return f"volume node affinity conflict ({volume.name})"
    return ""


def can_mount_volume(volume: PersistentVolume, node: Node) -> bool:
    """Return whether the volume's node affinity and its zone and region labels allow mounting it on this node.

    A node without zone and region labels belongs to a cluster without zones, and passes the label check.
    """
    if not matches_node_terms(volume.node_affinity, node):
        return False
    if not any(key in node.labels for pair in LEGACY_TOPOLOGY_LABELS.items() for key in pair):
        return True
    return all(
        _get_topology_label(node.labels, requirement.key) in requirement.values for requirement in volume.topology
    )


def _get_topology_label(labels: Labels, key: str) -> str | None:
    return labels.get(key, labels.get(LEGACY_TOPOLOGY_LABELS.get(key, key)))


MIB = 1024 * 1024
BYTE_RESOURCE_PREFIXES = ("ephemeral-storage", "hugepages-")


def capacity_reason(pod: Pod, node: Node, state: SchedulingState, victims: Collection[str] = ()) -> str:
    """Return why the pod does not fit beside the node's pods, or "". It and the `victims` (UIDs) take no room."""
    if node.name not in state.read_nodes:
        return state.node_errors.get(node.name) or NOT_READ_REASON
    others = [
        other for other in state.pods_by_node.get(node.name, ()) if other.uid != pod.uid and other.uid not in victims
    ]
    return (
        _resources_reason(pod, node, others)
        or _host_port_reason(pod, others)
        or _attach_limit_reason(pod, node, others, state)
    )


def _resources_reason(pod: Pod, node: Node, node_pods: Sequence[Pod]) -> str:
    """Return which resource is short, or "". An allocatable CPU, memory or pod count of 0 means unreported."""
    if node.pod_limit and len(node_pods) + 1 > node.pod_limit:
        return f"too many pods (limit {node.pod_limit})"
    cpu = sum(p.spec.cpu for p in node_pods)
    if node.cpu and pod.spec.cpu and cpu + pod.spec.cpu > node.cpu:
        return f"insufficient CPU: {pod.spec.cpu}m requested, {max(0, node.cpu - cpu)}m free"
    memory = sum(p.spec.memory for p in node_pods)
    if node.memory and pod.spec.memory and memory + pod.spec.memory > node.memory:
        return (
            f"insufficient memory: {pod.spec.memory // MIB}Mi requested, {max(0, node.memory - memory) // MIB}Mi free"
        )
    for name, requested in pod.spec.other_requests:
        free = node.other_allocatable.get(name, 0) - sum(dict(p.spec.other_requests).get(name, 0) for p in node_pods)
        if requested > free:
            return f"insufficient {name}: {_format_amount(name, requested)} requested, {_format_free(name, free)}"
    return ""


def _format_free(name: str, amount: int) -> str:
    return f"{_format_amount(name, max(0, amount))} free"


def _format_amount(name: str, amount: int) -> str:
    return f"{amount // MIB}Mi" if name.startswith(BYTE_RESOURCE_PREFIXES) else str(amount)


def _host_port_reason(pod: Pod, node_pods: Iterable[Pod]) -> str:
    for host_port in pod.spec.host_ports:
        for other in node_pods:
            if any(host_port.conflicts_with(taken) for taken in other.spec.host_ports):
                return f"host port {host_port.port} is used by {other.name}"
    return ""


def get_csi_volumes(pod: Pod, state: SchedulingState) -> dict[str, str]:
    """Return the pod's volumes that a CSI driver attaches, as a mapping from volume name to driver."""
    keys = ((pod.namespace, claim) for claim in pod.spec.claims)
    volumes = (state.volumes.get(key) or state.volumes_by_claim_ref.get(key) for key in keys)
    return {volume.name: volume.driver for volume in volumes if volume is not None and volume.driver}


def _attach_limit_reason(pod: Pod, node: Node, node_pods: Iterable[Pod], state: SchedulingState) -> str:
    limits = (state.attach_limits or {}).get(node.name, {})
    pod_volumes = get_csi_volumes(pod, state) if limits else {}
    if not limits.keys() & set(pod_volumes.values()):
        return ""
    attached: dict[str, str] = {}
    for other in node_pods:
        attached |= get_csi_volumes(other, state)
    for driver in limits.keys() & {driver for volume, driver in pod_volumes.items() if volume not in attached}:
        used = sum(volume_driver == driver for volume_driver in attached.values())
        requested = sum(
            volume_driver == driver for volume, volume_driver in pod_volumes.items() if volume not in attached
        )
        if used + requested > limits[driver]:
            return f"volume attach limit of {driver}: {used}/{limits[driver]} in use"
    return ""
