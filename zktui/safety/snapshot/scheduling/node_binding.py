"""Whether a member is tied to its node, and whether that node would take it back."""

from collections.abc import Callable

from zktui.core.kube.labels import Requirement
from zktui.core.kube.objects import HOSTNAME_TOPOLOGY, NODE_NAME_FIELD, Node, Pod
from zktui.safety.snapshot.scheduling.node_filters import unknown_volume_reason
from zktui.safety.snapshot.scheduling.placement import find_placement
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState
from zktui.util.structs import replace


def is_bound_to_node(pod: Pod, node: Node, state: SchedulingState) -> bool:
    """Return whether the pod's replacement can never run on another node.

    Room, cordons, taints and anti-affinity can change at any time, and a node with the same labels can join. Only a
    required rule or a volume that names this single node is binding.
    """
    successor = state.build_successor(pod)
    return _is_bound_by_rule(successor, node) or bool(list_local_claims(successor, node, state))


def _is_bound_by_rule(pod: Pod, node: Node) -> bool:
    if pod.spec.node_selector.get(HOSTNAME_TOPOLOGY) == get_host_name(node):
        return True
    return _is_required(pod.spec.node_affinity, lambda requirement: _names_node(requirement, node))


def list_local_claims(pod: Pod, node: Node, state: SchedulingState) -> tuple[str, ...]:
    """Return the pod's PVCs whose volume is bound to the node by name. A zonal disk outlives the zone's only node."""

    def names_node(requirement: Requirement) -> bool:
        # The pod has the volume mounted, so a single host is this one. A CSI driver uses a label of its own.
        is_host = requirement.key == HOSTNAME_TOPOLOGY and len(requirement.values) == 1
        return requirement.operator == "In" and (is_host or requirement.values == (node.name,))

    def is_local(claim: str) -> bool:
        volume = state.volumes.get((pod.namespace, claim))
        return volume is not None and _is_required(volume.node_affinity, names_node)

    return tuple(filter(is_local, pod.spec.claims))


def _is_required(terms: tuple[tuple[Requirement, ...], ...] | None, test: Callable[[Requirement], bool]) -> bool:
    """Return whether each of the alternative terms has a requirement that passes the test."""
    return bool(terms) and all(any(map(test, term)) for term in terms or ())


def _names_node(requirement: Requirement, node: Node) -> bool:
    names = {HOSTNAME_TOPOLOGY: get_host_name(node), NODE_NAME_FIELD: node.name}
    return requirement.operator == "In" and requirement.values == (names.get(requirement.key),)


def get_host_name(node: Node) -> str:
    return node.labels.get(HOSTNAME_TOPOLOGY, node.name)


def find_return_obstacle(pod: Pod, node: Node, state: SchedulingState) -> str | None:
    """Return the scheduler's reason for refusing the pod's replacement on this node once it is uncordoned, if any.

    A running pod ignores the taints and labels that came after it. A node that is NotReady, and a volume that could not
    be read, have findings of their own.
    """
    if node.ready is not True or unknown_volume_reason(state.build_successor(pod), state):
        return None
    nodes = {**state.nodes, node.name: replace(node, unschedulable=False)}
    placement = find_placement(pod, replace(state, nodes=nodes, drained_node=""))
    return dict(placement.rejections).get(node.name)
