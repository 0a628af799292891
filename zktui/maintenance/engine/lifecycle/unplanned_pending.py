"""The rules for a member that fits only on its own node, although the plan found room for it elsewhere."""

from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import PodRun
from zktui.maintenance.state.run_state import StepContext, find_node, find_pod
from zktui.safety.model.finding import NO_LANDING_CODE
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.snapshot.scheduling.placement import find_placement
from zktui.safety.snapshot.scheduling.scheduling_state import build_drain_state


def build_reason(ctx: StepContext, member: PodRun) -> PauseReason:
    name = ctx.name_pod(member.key)
    text = f"{name} now fits only on {ctx.node.name}, so its eviction leaves it Pending until the uncordon"
    return PauseReason(NO_LANDING_CODE, member.key.uid, text)


def is_accepted(ctx: StepContext, member: PodRun) -> bool:
    """Return whether the run has gone on after it reported this, and can still end the member's wait."""
    return build_reason(ctx, member) in ctx.state.pause.reported_reasons and will_uncordon(ctx)


def will_uncordon(ctx: StepContext) -> bool:
    """Return whether the run itself will make the current node schedulable again."""
    if ctx.run.plan.options.hold.kind is HoldKind.LEAVE and ctx.run.is_on_last_node:
        return False
    observed = find_node(ctx.snapshot, ctx.node.name)
    return observed is not None and (not observed.unschedulable or ctx.has_own_cordon(observed))


def fits_elsewhere(ctx: StepContext, uid: str) -> bool:
    """Return whether another node can take this member of the current node now."""
    observed = find_pod(ctx.snapshot, uid, ctx.node.name)
    if observed is None:
        return False
    return not find_placement(observed, build_drain_state(ctx.snapshot, ctx.node.name)).needs_uncordon
