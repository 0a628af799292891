"""After a hold, a node is uncordoned only once its kubelet is known to be running.

A node that is switched off still reads Ready for up to 50 s. Its kubelet's Lease is the better evidence: the Lease's
resourceVersion must change after the hold has ended. Clocks are never compared.
"""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.kube.objects import Node
from zktui.maintenance.engine.finish import fail
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.state.run_state import Heartbeat, State, Turn

UNREADABLE_TIMEOUT = 15.0
"""Seconds for which failed reads of the Lease are retried before the Ready condition alone decides."""


def find_node_to_watch(state: State) -> str:
    """Return the node whose Lease the next survey must read, or "" if there is none."""
    node = state.run.node
    if node is None or node.step not in (NodeStep.HOLD, NodeStep.UNCORDON):
        return ""
    return node.name if node.step is NodeStep.HOLD or _was_held(node) else ""


def _was_held(node: NodeRun) -> bool:
    """A resumed run does not know the node's earlier steps, so it assumes a hold."""
    return not node.took or any(step is NodeStep.HOLD and seconds > 0 for step, seconds in node.took)


def _get(turn: Turn) -> Heartbeat:
    heartbeat = turn.state.heartbeat
    return heartbeat if heartbeat.node == turn.node.name else Heartbeat(turn.node.name)


def watch_heartbeat(turn: Turn) -> None:
    """Record what the latest survey shows of the node's Lease."""
    node, scope, lease = turn.run.node, turn.state.scope, turn.facts.node_lease
    if node is None or scope is None or scope.node_lease != node.name:
        return
    heartbeat = _get(turn)
    heartbeat = replace(heartbeat, existed=heartbeat.existed or lease.value is not None)
    is_after_hold = node.step is NodeStep.UNCORDON and node.since is not None and turn.facts.at >= node.since
    if is_after_hold and (lease.value is not None or (lease.absent and heartbeat.existed)):
        version = lease.value.resource_version if lease.value is not None else ""
        if heartbeat.baseline is None:
            heartbeat = replace(heartbeat, baseline=version)
        elif version and version != heartbeat.baseline:
            heartbeat = replace(heartbeat, renewed=True)
    elif is_after_hold and heartbeat.baseline is None and not heartbeat.unavailable:
        waited = turn.now - (node.since or turn.now)
        if lease.absent or lease.denied or waited > UNREADABLE_TIMEOUT:
            turn.say("note", f"Warning: {lease.why}. Only the Ready condition shows whether {node.name} is back")
            heartbeat = replace(heartbeat, unavailable=True)
    turn.set(heartbeat=heartbeat)


def override_heartbeat(turn: Turn) -> None:
    """Let the node be uncordoned although it is not known to be back."""
    turn.say("override", f"Heartbeat check of {turn.node.name} overridden: {turn.run.awaiting_node}")
    turn.set(heartbeat=replace(_get(turn), overridden=True))
    turn.set_run(awaiting_node="", message=f"Uncordoning {turn.node.name} without waiting for it")


def wait_for_node(turn: Turn, node: Node) -> bool:
    """Return True while the node must not be uncordoned. The run fails once --timeout has passed."""
    reason = _waiting_reason(turn, node)
    if reason and reason != turn.run.awaiting_node:
        turn.say("note", reason)
    turn.set_run(awaiting_node=reason)
    if not reason:
        return False
    turn.tell(reason)
    limit = turn.run.plan.options.timeout
    if 0 < limit < turn.waited(node.name):
        fail(turn, f"{node.name} did not come back within --timeout {limit:.0f} s. {reason}")
    return True


def _waiting_reason(turn: Turn, node: Node) -> str:
    heartbeat = _get(turn)
    if heartbeat.overridden or not _was_held(turn.node):
        return ""
    if node.ready is not True:
        return f"Waiting for {node.name} to become Ready"
    if heartbeat.renewed or heartbeat.unavailable:
        return ""
    return f"Waiting for a heartbeat from {node.name}: its kubelet has not renewed its Lease since the hold ended"
