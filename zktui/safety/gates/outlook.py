"""What a member waits for if no other node can take it. The review and the Schedulable gate both ask here."""

from msgspec import Struct

from zktui.core.kube.objects import Node, Pod, PodKey
from zktui.safety.gates.autoscalers import find_pool, is_being_scaled_down, is_karpenter_node
from zktui.safety.gates.foreign_disruptions import is_lifecycle_taint
from zktui.safety.model.finding import NEW_NODE_CODE, NO_RETURN_CODE, TWO_WAITING_CODE
from zktui.safety.model.options import StopOptions
from zktui.safety.model.placement import PendingUntil
from zktui.safety.snapshot.scheduling.node_binding import find_return_obstacle, is_bound_to_node, list_local_claims
from zktui.safety.snapshot.scheduling.rivals import find_lost_room
from zktui.safety.snapshot.scheduling.scheduling_state import SchedulingState
from zktui.util.structs import replace


class Drain(Struct, frozen=True):
    """The drain of one node, at the moment when a member leaves it."""

    node: Node
    options: StopOptions
    has_foreign_cordon: bool = False
    """Whether the cordon is someone else's, so that the run cannot lift it."""
    stays_cordoned: bool = False
    """Whether the run is meant to end with this node cordoned."""
    fellows: tuple[str, ...] = ()
    """The ensemble's other members that have yet to leave the node. They cannot while this one is Pending."""


class ReturnObstacle(Struct, frozen=True):
    """Why a member could not return to its own node, or go to that node's replacement. Both fields are clauses."""

    reason: str
    remedy: str


class Outlook(Struct, frozen=True):
    """How the wait of a Pending member ends."""

    until: PendingUntil
    is_bound: bool
    """Whether it can never run on another node."""
    obstacle: ReturnObstacle | None = None
    code: str | None = None
    """The acknowledgment that a wait for a new node needs, unless an autoscaler is known to add one."""

    @property
    def can_move_on(self) -> bool:
        """Whether a new node could take the member, and its own would if none comes."""
        return not self.is_bound and self.obstacle is None


def format_no_return_code(pod: Pod | PodKey) -> str:
    return f"{NO_RETURN_CODE}:{pod.namespace}/{pod.name}"


def find_outlook(pod: Pod, state: SchedulingState, drain: Drain) -> Outlook:
    """Return the outlook of a member that fits on no other node of `state`."""
    node = drain.node
    is_deleted = drain.options.deletes_node
    is_bound = is_bound_to_node(pod, node, state)

    if drain.fellows:
        obstacle = _find_give_back_obstacle(pod, state, drain)
        code = None if is_deleted and _is_new_node_expected(drain) else TWO_WAITING_CODE
        until = PendingUntil.UNCORDON if is_bound else PendingUntil.NEW_NODE
        return Outlook(until, is_bound, obstacle, code)
    if is_deleted:
        return _find_outlook_after_deletion(pod, state, drain, is_bound=is_bound)
    if drain.stays_cordoned:
        obstacle = _find_scheduler_obstacle(pod, node, state) or _find_rival_obstacle(pod, node, state)
        return Outlook(PendingUntil.USER_UNCORDON, is_bound, obstacle)

    until = PendingUntil.USER_UNCORDON if drain.has_foreign_cordon else PendingUntil.UNCORDON
    obstacle = _find_give_back_obstacle(pod, state, drain) or _find_rival_obstacle(pod, node, state)
    return Outlook(until, is_bound, obstacle)


def _find_outlook_after_deletion(pod: Pod, state: SchedulingState, drain: Drain, *, is_bound: bool) -> Outlook:
    """With --until replaced, the member goes to the node's replacement, or to a node that is added for it."""
    node = drain.node
    if is_bound:
        # The loss of a local volume has its own acknowledgment, and its own repair.
        if list_local_claims(state.build_successor(pod), node, state):
            return Outlook(PendingUntil.REPLACEMENT, is_bound)
        obstacle = ReturnObstacle(f"its template names {node.name}, which the run deletes", "remove that rule")
        return Outlook(PendingUntil.REPLACEMENT, is_bound, obstacle)

    prefers_new_node = _is_new_node_expected(drain) and not drain.has_foreign_cordon
    if is_replacement_awaited(node, drain.options) and not prefers_new_node:
        new_node = build_replacement_node(node)
        obstacle = _find_scheduler_obstacle(pod, new_node, state) or _find_rival_obstacle(pod, new_node, state)
        return Outlook(PendingUntil.REPLACEMENT, is_bound, obstacle)

    code = None if is_karpenter_node(node) else NEW_NODE_CODE
    return Outlook(PendingUntil.NEW_NODE, is_bound, _find_give_back_obstacle(pod, state, drain), code)


def _is_new_node_expected(drain: Drain) -> bool:
    return is_karpenter_node(drain.node) or NEW_NODE_CODE in drain.options.acknowledged


def _find_give_back_obstacle(pod: Pod, state: SchedulingState, drain: Drain) -> ReturnObstacle | None:
    if drain.has_foreign_cordon:
        name = drain.node.name
        reason = f"zktui does not uncordon {name}, which was cordoned before the run"
        return ReturnObstacle(reason, f"uncordon {name} first if nobody is working on it")
    return _find_scheduler_obstacle(pod, drain.node, state)


def _find_scheduler_obstacle(pod: Pod, node: Node, state: SchedulingState) -> ReturnObstacle | None:
    reason = find_return_obstacle(pod, node, state)
    if reason is None:
        return None
    return ReturnObstacle(f"{node.name} would not take it back ({reason})", f"make {node.name} accept the pod")


def _find_rival_obstacle(pod: Pod, node: Node, state: SchedulingState) -> ReturnObstacle | None:
    """Check for Pending pods. They are no obstacle to a wait for an autoscaler, which adds nodes for them too."""
    lost = find_lost_room(pod, node, state)
    if lost is None:
        return None
    return ReturnObstacle(lost.describe(node.name), lost.remedy)


def is_replacement_awaited(node: Node, options: StopOptions) -> bool:
    """Return whether the capacity check will expect a replacement once this node is deleted."""
    is_needed = find_pool(node) is not None and not is_being_scaled_down(node)
    return is_needed and options.checks_capacity


def build_replacement_node(node: Node) -> Node:
    """Return the node that would replace this one. Its name is unknown, so it keeps the old one."""
    taints = tuple(taint for taint in node.taints if not is_lifecycle_taint(taint.key))
    return replace(node, unschedulable=False, ready=True, taints=taints)
