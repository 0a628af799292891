"""Whether a member depends on one particular node, so that the node's deletion would strand it."""

from zktui.core.kube.objects import Node, Pod
from zktui.maintenance.model.run import NodeRun, PodRun
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.snapshot.recreation import find_successors
from zktui.safety.snapshot.scheduling.node_binding import is_bound_to_node
from zktui.safety.snapshot.scheduling.node_filters import unknown_volume_reason, volume_binding_reason
from zktui.safety.snapshot.scheduling.scheduling_state import build_scheduling_state


def bound_member_reason(ctx: StepContext, progress: NodeRun, node: Node) -> str | None:
    """Return a clause on a member that is bound to the node, or may be. The snapshot must have been read for gates."""
    for read in ctx.snapshot.pods.values():
        if read.has_failed:
            return "the members could not be read"

    state = build_scheduling_state(ctx.snapshot)
    members = ctx.list_member_pods()
    for pod in members:
        if pod.node not in ("", node.name):
            continue
        if unknown_volume_reason(state.build_successor(pod), state):
            return f"the volume of {ctx.name_pod(pod)} could not be read"
        # A Pending member can have its local volume on another node.
        if is_bound_to_node(pod, node, state) and not volume_binding_reason(pod, node, state):
            return f"{ctx.name_pod(pod)} is bound to it"

    for evicted in progress.pods:
        if evicted.member and evicted.step.is_possibly_down and not _has_pod(evicted, members):
            return f"{ctx.name_pod(evicted.key)} has no replacement pod yet, and may be bound to it"
    return None


def _has_pod(evicted: PodRun, members: list[Pod]) -> bool:
    still_exists = any(pod.uid == evicted.key.uid for pod in members)
    return still_exists or bool(find_successors(evicted.key, evicted.tracker, members))
