"""The check that a node's kubelet is running before the node is uncordoned after a hold.

A powered-off node still reads Ready for up to 50 s. The kubelet's Lease is better evidence: its resourceVersion must
change after the hold has ended. Clocks are never compared.
"""

from __future__ import annotations

from msgspec.structs import replace

from zktui.core.kube.objects import Node
from zktui.maintenance.engine.finish import fail_run
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.state.run_state import Heartbeat, MachineState, StepContext

UNREADABLE_TIMEOUT = 15.0
"""Seconds for which failed reads of the Lease are retried before the Ready condition alone decides."""


def find_node_to_watch(state: MachineState) -> str:
    """Return the node whose Lease the next snapshot must include, or "" if there is none."""
    node = state.run.node
    if node is None or node.step not in (NodeStep.HOLD, NodeStep.UNCORDON):
        return ""
    return node.name if node.step is NodeStep.HOLD or _was_held(node) else ""


def _was_held(node: NodeRun) -> bool:
    """Return whether the node was held. A resumed run has no record of earlier steps, so it assumes a hold."""
    return not node.durations or any(step is NodeStep.HOLD and seconds > 0 for step, seconds in node.durations)


def _get_heartbeat(ctx: StepContext) -> Heartbeat:
    heartbeat = ctx.state.heartbeat
    return heartbeat if heartbeat.node == ctx.node.name else Heartbeat(ctx.node.name)


def track_heartbeat(ctx: StepContext) -> None:
    """Record the state of the node's Lease in the latest snapshot."""
    node, scope, lease = ctx.run.node, ctx.state.scope, ctx.snapshot.node_lease
    if node is None or scope is None or scope.node_lease != node.name:
        return
    heartbeat = _get_heartbeat(ctx)
    heartbeat = replace(heartbeat, existed=heartbeat.existed or lease.value is not None)
    is_after_hold = node.step is NodeStep.UNCORDON and node.since is not None and ctx.snapshot.at >= node.since
    if is_after_hold and (lease.value is not None or (lease.absent and heartbeat.existed)):
        version = lease.value.resource_version if lease.value is not None else ""
        if heartbeat.baseline is None:
            heartbeat = replace(heartbeat, baseline=version)
        elif version and version != heartbeat.baseline:
            heartbeat = replace(heartbeat, renewed=True)
    elif is_after_hold and heartbeat.baseline is None and not heartbeat.unavailable:
        waited = ctx.now - (node.since or ctx.now)
        if lease.absent or lease.denied or waited > UNREADABLE_TIMEOUT:
            ctx.record("note", f"Warning: {lease.reason}. Only the Ready condition shows whether {node.name} is back")
            heartbeat = replace(heartbeat, unavailable=True)
    ctx.update(heartbeat=heartbeat)


def override_heartbeat(ctx: StepContext) -> None:
    """Let the node be uncordoned although it is not known to be back."""
    ctx.record("override", f"Heartbeat check of {ctx.node.name} overridden: {ctx.run.awaiting_node}")
    ctx.update(heartbeat=replace(_get_heartbeat(ctx), overridden=True))
    ctx.update_run(awaiting_node="", message=f"Uncordoning {ctx.node.name} without waiting for it")


def wait_for_node(ctx: StepContext, node: Node) -> bool:
    """Return True while the node must not be uncordoned. The run fails once --timeout has passed."""
    reason = _waiting_reason(ctx, node)
    if reason and reason != ctx.run.awaiting_node:
        ctx.record("note", reason)
    ctx.update_run(awaiting_node=reason)
    if not reason:
        return False
    ctx.set_message(reason)
    limit = ctx.run.plan.options.timeout
    if 0 < limit < ctx.get_wait_time(node.name):
        fail_run(ctx, f"{node.name} did not come back within --timeout {limit:.0f} s. {reason}")
    return True


def _waiting_reason(ctx: StepContext, node: Node) -> str:
    heartbeat = _get_heartbeat(ctx)
    if heartbeat.overridden or not _was_held(ctx.node):
        return ""
    if node.ready is not True:
        return f"Waiting for {node.name} to become Ready"
    if heartbeat.renewed or heartbeat.unavailable:
        return ""
    return f"Waiting for a heartbeat from {node.name}: its kubelet has not renewed its Lease since the hold ended"
