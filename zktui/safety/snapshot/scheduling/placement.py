"""Find the nodes that can take a pod, by applying the scheduler's required rules to a snapshot.

Source: the filters of kube-scheduler's default profile as of 1.31 and later. Preferences are ignored, because they only
choose among these nodes. Anything unknown rejects a node, with one exception: if CSINodes cannot be read, the unknown
attach limits are reported as a caveat.

Each public function takes the running pod, and places its successor.
"""

from collections.abc import Collection, Iterable, Iterator

from zktui.core.kube.objects import Node, Pod
from zktui.safety.model.placement import Placement
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.scheduling.node_filters import (
    capacity_reason,
    get_csi_volumes,
    has_node_volume,
    node_affinity_reason,
    node_state_reason,
    taint_reason,
    unknown_volume_reason,
    volume_binding_reason,
)
from zktui.safety.snapshot.scheduling.pod_affinity import AffinityState, build_affinity_state, is_constrained_by
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState, build_scheduling_state, is_tied_to_node
from zktui.util.structs import replace


def find_placement(pod: Pod, state: SchedulingState, *, preempts: bool = True) -> Placement:
    """Return where the pod's successor can be scheduled. The pod itself uses no capacity, since it will be deleted.

    Like the scheduler, it counts on preemption only if no node has room.
    """
    pod = state.build_successor(pod)
    feasible: list[str] = []
    rejections: list[tuple[str, str]] = []
    affinity = build_affinity_state(pod, state)
    for node in state.nodes.values():
        if reason := _rejection_reason(affinity, node, state):
            rejections.append((node.name, reason))
        else:
            feasible.append(node.name)

    if preempts and not feasible:
        feasible = list(iter_preemption_nodes(pod, state))
        rejections = [(name, reason) for name, reason in rejections if name not in feasible]

    mountable = [node.name for node in state.nodes.values() if not volume_binding_reason(pod, node, state)]
    pinned = bool(state.drained_node) and mountable == [state.drained_node] and has_node_volume(pod, state)
    caveat = _uncertainty_reason(pod, state) if feasible else _unread_reason(pod, rejections, state)
    return Placement(nodes=tuple(feasible), rejections=tuple(rejections), pinned=pinned, caveat=caveat)


def find_first_node(pod: Pod, state: SchedulingState, spared: Collection[str] = ()) -> str:
    """Return the first node of `find_placement`, or "" if there is none. No pod in `spared` (UIDs) is preempted."""
    return find_free_node(pod, state.nodes.values(), state) or next(iter_preemption_nodes(pod, state, spared), "")


def find_free_node(pod: Pod, nodes: Iterable[Node], state: SchedulingState) -> str | None:
    """Return the first of these nodes that can take the pod without preemption."""
    affinity = build_affinity_state(state.build_successor(pod), state)
    return next((node.name for node in nodes if not _rejection_reason(affinity, node, state)), None)


def is_replaced(pod: Pod) -> bool:
    """Return whether a controller creates another pod for the scheduler to place after a drain."""
    return pod.owner is not None and not is_tied_to_node(pod) and not pod.is_finished


def may_preempt(pod: Pod, others: Iterable[Pod]) -> bool:
    """Return whether the pod has a replacement after a drain that could preempt any of the others."""
    return (
        is_replaced(pod) and pod.spec.can_preempt and any(other.spec.priority < pod.spec.priority for other in others)
    )


def iter_preemption_nodes(pod: Pod, state: SchedulingState, spared: Collection[str] = ()) -> Iterator[str]:
    """Yield the nodes that could take the pod without their pods of a lower priority, other than the `spared` UIDs."""
    pod = state.build_successor(pod)
    if not pod.spec.can_preempt:
        return

    affinity = build_affinity_state(pod, state)
    for node in state.nodes.values():
        lower = (other for other in state.pods_by_node.get(node.name, ()) if other.spec.priority < pod.spec.priority)
        victims = {other.uid: other for other in lower if other.uid not in spared}
        if not victims or _fixed_reason(pod, node, state) or capacity_reason(pod, node, state, victims):
            continue

        remaining = affinity
        if any(is_constrained_by(pod, victim) for victim in victims.values()):  # this scans all pods again
            remaining = build_affinity_state(pod, state.remove(node.name, victims.values()))
        if not (remaining.rejection_reason(node) or remaining.unknown_reason(node)):
            yield node.name


def _fixed_reason(pod: Pod, node: Node, state: SchedulingState) -> str:
    """Return why the node cannot take the pod, whichever other pods it has."""
    return _node_reason(pod, node, state) or volume_binding_reason(pod, node, state)


def _node_reason(pod: Pod, node: Node, state: SchedulingState) -> str:
    return node_state_reason(pod, node, state) or taint_reason(pod, node) or node_affinity_reason(pod, node)


def _rejection_reason(affinity: AffinityState, node: Node, state: SchedulingState) -> str:
    return (
        _unfit_reason(affinity, node, state)
        or capacity_reason(affinity.pod, node, state)
        or affinity.unknown_reason(node)
    )


def _unread_reason(pod: Pod, rejections: Iterable[tuple[str, str]], state: SchedulingState) -> str:
    """Return the first reason for a rejection that is a failed read, or "" if all nodes are known not to fit."""
    failures = {*state.node_errors.values(), *state.query_errors.values(), unknown_volume_reason(pod, state)}
    return next((reason for _, reason in rejections if reason in failures), "")


def _uncertainty_reason(pod: Pod, state: SchedulingState) -> str:
    if state.attach_limits is not None or not get_csi_volumes(pod, state):
        return ""
    return f"volume attach limits are unknown ({state.attach_limits_error})"


def iter_candidate_nodes(pods: Iterable[Pod], nodes: Iterable[Node], state: SchedulingState) -> Iterator[str]:
    """Yield the nodes that pass all filters except capacity for any of the pods. Only these are worth reading."""
    affinities = [build_affinity_state(state.build_successor(pod), state) for pod in pods]
    return (node.name for node in nodes if any(not _unfit_reason(affinity, node, state) for affinity in affinities))


def find_unfit_nodes(pod: Pod, state: SchedulingState) -> frozenset[str]:
    """Return the nodes that cannot take the pod, regardless of free capacity."""
    affinity = build_affinity_state(state.build_successor(pod), state)
    return frozenset(node.name for node in state.nodes.values() if _unfit_reason(affinity, node, state))


def find_uncordon_candidates(pod: Pod, snapshot: ClusterSnapshot) -> tuple[str, ...]:
    """Return the cordoned nodes on which a pending pod could run if only that node were uncordoned."""
    names: list[str] = []
    base = build_scheduling_state(snapshot)
    pod = base.build_successor(pod)
    for node in base.nodes.values():
        if node.unschedulable:
            state = replace(base, uncordoned=frozenset({node.name}))
            if not _unfit_reason(build_affinity_state(pod, state), node, state):
                names.append(node.name)
    return tuple(names)


def _unfit_reason(affinity: AffinityState, node: Node, state: SchedulingState) -> str:
    """Return why the node cannot take the pod regardless of free capacity, or "" if it passes these filters."""
    pod = affinity.pod
    return _node_reason(pod, node, state) or affinity.rejection_reason(node) or volume_binding_reason(pod, node, state)
