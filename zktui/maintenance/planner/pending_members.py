"""The review's findings about members that no other node can take."""

from collections.abc import Iterator, Sequence

from zktui.maintenance.model.options import NodeCheck, Options
from zktui.maintenance.planner.simulation import SimulatedMove
from zktui.safety.gates.outlook import Outlook, ReturnObstacle, format_no_return_code
from zktui.safety.gates.phrases import describe_pending_until
from zktui.safety.model.finding import NEW_NODE_CODE, NO_LANDING_CODE, TWO_WAITING_CODE, Finding, FindingLevel
from zktui.safety.model.placement import PendingUntil
from zktui.util.text import format_age, join_names


def explain_pending(
    node: str, move: SimulatedMove, outlook: Outlook, options: Options, *, loses_data_elsewhere: bool
) -> Iterator[Finding]:
    """Yield what the member waits for, and what must be acknowledged for that."""
    if move.fellows:
        return  # `explain_shared_wait` has one finding for them all.
    if outlook.obstacle is not None:
        yield _explain_no_return(move, outlook, outlook.obstacle, options, loses_data_elsewhere=loses_data_elsewhere)

    if outlook.until is PendingUntil.NEW_NODE:
        yield _explain_new_node(node, move, outlook, options)
    elif outlook.obstacle is None:
        yield _explain_wait(node, move, outlook, loses_data_elsewhere=loses_data_elsewhere)


def _explain_no_return(
    move: SimulatedMove, outlook: Outlook, obstacle: ReturnObstacle, options: Options, *, loses_data_elsewhere: bool
) -> Finding:
    pod = move.member.pod
    is_certain = move.placement.is_known and not move.is_displaced
    fit = "No other node fits it" if is_certain else "It may fit on no other node"
    verb = "would" if is_certain and outlook.until is not PendingUntil.NEW_NODE else "could"
    text = f"{pod.name} {verb} stay down (Pending). {fit}, and {obstacle.reason}"

    advice = obstacle.remedy
    if not outlook.is_bound and not loses_data_elsewhere:
        advice = f"add a node that fits the pod, or {advice}"
    return _require_acknowledgment(text, advice, format_no_return_code(pod), options)


def _explain_new_node(node: str, move: SimulatedMove, outlook: Outlook, options: Options) -> Finding:
    pod = move.member.pod.name
    verb = "may" if move.is_displaced or not move.placement.is_known else "will"
    adder = "Karpenter" if outlook.code is None else "an autoscaler"
    text = f"{pod} {verb} be down (Pending) until {adder} adds a node for it"
    if not move.has_foreign_cordon:
        text += f". {_describe_give_back(node, options)}"
    if outlook.code is None:
        return Finding(FindingLevel.WARN, text, code=NO_LANDING_CODE)

    advice = "add a node that fits the pod"
    if NodeCheck.CAPACITY in options.no_wait_for:
        advice += f", or omit --no-wait-for {NodeCheck.CAPACITY} if deleted nodes are replaced"
    return _require_acknowledgment(text, advice, NEW_NODE_CODE, options)


def _describe_give_back(node: str, options: Options) -> str:
    return f"The run keeps {node} meanwhile, and gives it back after {format_age(options.new_node_timeout)}"


def _explain_wait(node: str, move: SimulatedMove, outlook: Outlook, *, loses_data_elsewhere: bool) -> Finding:
    pod = move.member.pod.name
    placement = move.placement
    wait = f"be down (Pending) {describe_pending_until(outlook.until, node)}"
    if placement.caveat:
        text = f"{pod} may {wait}. Its placement is unknown: {placement.caveat}"
        remedy = "plan again when that can be read"
    elif loses_data_elsewhere:
        text = f"{pod} may {wait}. No other node fits it now, but it moves as soon as one does"
        remedy = ""
    elif move.is_displaced:
        text = f"{pod} may {wait}. Other pods leave first, and are likely to take its room"
        remedy = "free capacity on another node, or keep the hold short"
    elif placement.pinned:
        text = f"{pod} will {wait}. Its volume is bound to {node}"
        remedy = "keep the hold short"
    elif outlook.is_bound:
        text = f"{pod} will {wait}. Its template binds it to {node}"
        remedy = "keep the hold short"
    else:
        text = f"{pod} will {wait}. No other node fits it"
        remedy = "add or uncordon a node that fits the pod"
    return Finding(FindingLevel.WARN, text, remedy, code=NO_LANDING_CODE)


def explain_shared_wait(node: str, moves: Sequence[SimulatedMove], options: Options) -> Finding | None:
    """Report the members of one ensemble that would be Pending before another one has left the node.

    The next member leaves only after the previous one has rejoined, so each of them needs a new node.
    """
    first = [(move, move.outlook) for move in moves if move.outlook is not None and move.fellows]
    if not first:
        return None

    situation = _describe_shared_wait(node, [move for move in moves if move.outlook is not None])
    for move, outlook in first:
        if not outlook.can_move_on:
            return _refuse_drain(node, situation, move, outlook)

    names = join_names(move.member.pod.name for move, _ in first)
    text = (
        f"{situation}. The run would evict {names} first, and wait until an autoscaler has added a node for it. "
        f"{_describe_give_back(node, options)}"
    )
    if all(outlook.code is None for _, outlook in first):
        return Finding(FindingLevel.WARN, text, code=TWO_WAITING_CODE)
    return _require_acknowledgment(text, "add or uncordon a node that fits", TWO_WAITING_CODE, options)


def _describe_shared_wait(node: str, pending: Sequence[SimulatedMove]) -> str:
    pods = join_names(move.member.pod.name for move in pending)
    if not all(move.placement.is_known for move in pending):
        return f"{pods} may fit only on {node}: the placement is unknown"
    if any(move.is_displaced for move in pending):
        return f"{pods} may fit only on {node} once other pods have moved"
    return f"No node but {node} fits {pods}"


def _refuse_drain(node: str, situation: str, move: SimulatedMove, outlook: Outlook) -> Finding:
    """Return the stop that no acknowledgment lifts."""
    rule = f"zktui cannot drain {node}, because a member must rejoin before the next one leaves"
    pod = move.member.pod.name
    if outlook.is_bound or outlook.obstacle is None:
        text = f"{rule}. {join_names((pod, *move.fellows))} are bound to that node, and would be down together"
        remedy = f"move {pod} to another node first, with new storage if its volume is local"
    else:
        text = f"{rule}. {situation}. If no new node came, {pod} would stay down: {outlook.obstacle.reason}"
        remedy = f"add a node that fits, or {outlook.obstacle.remedy}"
    return Finding(FindingLevel.STOP, text, remedy, TWO_WAITING_CODE)


def _require_acknowledgment(text: str, advice: str, code: str, options: Options) -> Finding:
    if code in options.acknowledged:
        return Finding(FindingLevel.WARN, text, code=code, needs_acknowledgment=True)
    return Finding(FindingLevel.STOP, text, f"{advice}; or --acknowledge {code}", code, needs_acknowledgment=True)
