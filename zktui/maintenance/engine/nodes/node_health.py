"""Tracks a drained node's readiness, boot ID and versions, for the live view and for the report."""

from zktui.maintenance.model.node_work import NodeHealth, describe_node
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.lease_format import node_info_to_json
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone
from zktui.safety.journal.event import JournalKind, JsonValue
from zktui.util.structs import replace

TRACKED_STEPS = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON)


def start_tracking(ctx: StepContext) -> None:
    """Take the current node's values from the latest snapshot as those before the maintenance, unless it has some."""
    node = find_node(ctx.snapshot, ctx.node.name)
    if ctx.node.health is None and node is not None and not is_node_gone(ctx):
        ctx.update_node(health=NodeHealth(before=node.info, after=node.info, ready=node.ready))


def track_health(ctx: StepContext) -> None:
    """Fold the latest snapshot into the current node's health, and journal any change."""
    node = ctx.run.node
    observation = ctx.snapshot.target_nodes.get(node.name) if node is not None else None
    if node is None or node.step not in TRACKED_STEPS or observation is None:
        return
    start_tracking(ctx)
    old = ctx.node.health
    if old is None:
        return

    if is_node_gone(ctx):
        new = replace(old, gone=True, ready=None, heartbeat_at=None, read_error="")
    elif observation.value is None:
        new = replace(old, read_error=observation.reason)
    else:
        new = replace(old, after=observation.value.info, ready=observation.value.ready, read_error="")

    if new != old:
        ctx.update_node(health=new)
    if (new.after, new.ready, new.gone) != (old.after, old.ready, old.gone):
        has_own_line = new.gone or ctx.run.plan.options.node_condition is not None
        record_health(ctx, routine=has_own_line)


def record_health(ctx: StepContext, *, routine: bool = True) -> None:
    """Journal the current node's health if it is known. The report shows the last such event of each node."""
    health = ctx.node.health
    if health is None or health.read_error:
        return

    age = round(max(0.0, ctx.now - health.heartbeat_at), 1) if health.heartbeat_at is not None else None
    data: dict[str, JsonValue] = {
        "before": node_info_to_json(health.before),
        "after": None if health.gone else node_info_to_json(health.after),
        "ready": health.ready is True,
        "gone": health.gone,
        "heartbeatAge": age,
    }
    text = "deleted" if health.gone else describe_node(health.before, health.after, ready=health.ready is True)
    ctx.record(JournalKind.NODE, f"{ctx.node.name}: {text}", data=data, routine=routine)
