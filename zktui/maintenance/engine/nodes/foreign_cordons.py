"""Tracks the cordons that others make during a run, and their notices of a later disruption."""

from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.gates.foreign_disruptions import find_disruption_notices
from zktui.safety.model.pause_reason import PauseReason


def track_foreign_cordons(ctx: StepContext) -> None:
    """Track the nodes that others have cordoned since the run started. Unrelated cordons are only journaled."""
    _record_notices(ctx)
    nodes = ctx.snapshot.nodes
    if not nodes.is_fresh(ctx.now) or ctx.state.closing is not None:
        return

    own_cordons = {node.name for node in ctx.run.nodes if node.cordoned_by_us} | ctx.state.cordon.unconfirmed
    cordoned = frozenset(node.name for node in nodes.value or () if node.unschedulable and node.name not in own_cordons)
    initial = ctx.state.cordon.initial
    if initial is None:
        ctx.update_cordon(initial=cordoned)
        return

    foreign = cordoned - initial
    for name in sorted(foreign - ctx.state.cordon.foreign):
        ctx.note("foreign-cordon", _build_cordon_reason(name).text)
    # A node that was uncordoned and then cordoned again counts as a new cordon.
    ctx.update_cordon(foreign=foreign, initial=initial & cordoned)


def _record_notices(ctx: StepContext) -> None:
    member_nodes = {pod.node for pod in ctx.snapshot.list_member_pods(ctx.state.ensembles)}
    remaining_nodes = {node.name for node in ctx.run.nodes[ctx.run.current :]}
    for reason in find_disruption_notices(ctx.snapshot, member_nodes | remaining_nodes):
        if ctx.mark_reported(reason):
            ctx.note("disruption-notice", reason.text)


def _build_cordon_reason(name: str) -> PauseReason:
    return PauseReason("cordon", name, f"{name} was cordoned by someone else during this run")


def find_foreign_drains(ctx: StepContext) -> tuple[PauseReason, ...]:
    """Return others' cordons of nodes that host a member or are still to be drained. Another drain may be starting."""
    drained_steps = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.REJOIN)
    undrained = {node.name for node in ctx.run.nodes[ctx.run.current :] if node.step not in drained_steps}
    member_nodes = {pod.node for pod in ctx.snapshot.list_member_pods(ctx.state.ensembles)}
    return tuple(_build_cordon_reason(name) for name in sorted(ctx.state.cordon.foreign & (undrained | member_nodes)))
