"""Forecasts where a node's other pods go. They leave before the members, and can take their room."""

from collections.abc import Sequence

from zktui.core.kube.objects import Node, Pod
from zktui.safety.snapshot.scheduling.placement import find_free_node, is_replaced, iter_candidate_nodes
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState
from zktui.util.structs import replace


def place_other_pods(pods: Sequence[Pod], state: SchedulingState) -> tuple[SchedulingState, list[Pod]]:
    """Schedule the replacements of pods that have left. Return the new state, and the pods that stay Pending.

    Like the scheduler's default profile, this prefers the least allocated node. A pod that may fit on a node whose pods
    were not read is assumed to go there, so that the few nodes that were read do not seem to fill up.
    """
    read_volumes = state.volumes
    state = replace(state, volumes={**state.volumes_by_claim_ref, **read_volumes})
    unread = [node for node in state.nodes.values() if node.name not in state.read_nodes]
    read = [node for node in state.nodes.values() if node.name in state.read_nodes]
    allocation = {node.name: _measure_allocation(node, state) for node in read}

    pending: list[Pod] = []
    for pod in filter(is_replaced, pods):
        if pod.is_terminating or (unread and any(iter_candidate_nodes((pod,), unread, state))):
            continue
        read.sort(key=lambda node: allocation[node.name])
        target = find_free_node(pod, read, state)
        if target is None:
            pending.append(pod)
        else:
            state = state.move(pod, target)
            allocation[target] = _measure_allocation(state.nodes[target], state)
    return replace(state, volumes=read_volumes), pending


def _measure_allocation(node: Node, state: SchedulingState) -> tuple[float, int]:
    """Return the sum of the requested shares of CPU and memory, and the number of pods, which breaks ties."""
    pods = state.pods_by_node.get(node.name, ())
    cpu = sum(pod.spec.cpu for pod in pods) / node.cpu if node.cpu else 0.0
    memory = sum(pod.spec.memory for pod in pods) / node.memory if node.memory else 0.0
    return cpu + memory, len(pods)
