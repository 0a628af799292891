"""The scheduler filters that depend on a single node. Each `*_reason` function returns "" if the node passes.

NodeUnschedulable, TaintToleration, NodeAffinity, VolumeBinding and VolumeZone look at the node itself: its cordon,
taints and labels, and whether a pod's volumes can be mounted there. NodeResourcesFit, NodePorts and NodeVolumeLimits
look at what its pods leave free: resources, host ports and volume attachments.
"""

from collections.abc import Collection, Iterable, Sequence

from zktui.core.kube.labels import Labels, Requirement
from zktui.core.kube.objects import NODE_NAME_FIELD, Node, PersistentVolume, Pod
from zktui.safety.snapshot.scheduling.scheduling_state import NOT_READ_REASON, UNSCHEDULABLE, SchedulingState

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
    return state.is_cordoned(node) and not any(
        toleration.tolerates(UNSCHEDULABLE) for toleration in pod.spec.tolerations
    )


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
    if honors_taints:
        return not _is_blocked_by_cordon(pod, node, state) and not taint_reason(pod, node)
    return True


def unknown_volume_reason(pod: Pod, state: SchedulingState) -> str:
    for claim in pod.spec.claims:
        if (pod.namespace, claim) not in state.volumes:
            return f"the volume of PVC {claim} is unknown"
    return ""


def volume_binding_reason(pod: Pod, node: Node, state: SchedulingState) -> str:
    if reason := unknown_volume_reason(pod, state):
        return reason
    for claim in pod.spec.claims:
        volume = state.volumes[pod.namespace, claim]
        if volume is not None and not can_mount_volume(volume, node):
            return f"volume node affinity conflict ({volume.name})"
    return ""


def has_node_volume(pod: Pod, state: SchedulingState) -> bool:
    """Return whether a volume of the pod requires more of a node than its zone or region, as a local disk does."""
    for claim in pod.spec.claims:
        volume = state.volumes.get((pod.namespace, claim))
        terms = volume.node_affinity if volume is not None else None
        if any(not requirement.key.endswith(("zone", "region")) for term in terms or () for requirement in term):
            return True
    return False


def can_mount_volume(volume: PersistentVolume, node: Node) -> bool:
    """Return whether the volume's node affinity and its zone and region labels allow mounting it on this node.

    A node without zone and region labels belongs to a cluster without zones, and passes the label check.
    """
    if not matches_node_terms(volume.node_affinity, node):
        return False
    if not any(old in node.labels or new in node.labels for old, new in LEGACY_TOPOLOGY_LABELS.items()):
        return True
    return all(
        _get_topology_label(node.labels, requirement.key) in requirement.values for requirement in volume.topology
    )


def _get_topology_label(labels: Labels, key: str) -> str | None:
    current_key = LEGACY_TOPOLOGY_LABELS.get(key, key)
    return labels.get(key, labels.get(current_key))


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

    free_cpu = node.cpu - sum(other.spec.cpu for other in node_pods)
    if node.cpu and pod.spec.cpu and pod.spec.cpu > free_cpu:
        return f"insufficient CPU: {pod.spec.cpu}m requested, {max(0, free_cpu)}m free"

    free_memory = node.memory - sum(other.spec.memory for other in node_pods)
    if node.memory and pod.spec.memory and pod.spec.memory > free_memory:
        return f"insufficient memory: {pod.spec.memory // MIB}Mi requested, {max(0, free_memory) // MIB}Mi free"

    for name, requested in pod.spec.other_requests:
        used = sum(dict(other.spec.other_requests).get(name, 0) for other in node_pods)
        free = node.other_allocatable.get(name, 0) - used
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
    """Return the pod's volumes that a CSI driver attaches, as a mapping from volume name to driver.

    A successor's new ephemeral volume needs an attachment too, and the old one stands for it.
    """
    keys = ((pod.namespace, claim) for claim in (*pod.spec.claims, *pod.spec.ephemeral_claims))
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

    attached_drivers = list(attached.values())
    requested_drivers = [driver for volume, driver in pod_volumes.items() if volume not in attached]
    for driver in limits.keys() & set(requested_drivers):
        used = attached_drivers.count(driver)
        if used + requested_drivers.count(driver) > limits[driver]:
            return f"volume attach limit of {driver}: {used}/{limits[driver]} in use"
    return ""
