"""Finds the arguments of `zktui resume` that would end the run's current wait. None of them bypasses a PDB."""

import math

from zktui.maintenance.engine.nodes.pod_list import NOT_EVICTABLE_CODE, ListingError, list_pods
from zktui.maintenance.model.options import ELECTIONS_CODE
from zktui.maintenance.model.run import PodStep
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.gates.foreign_disruptions import find_termination_taint, format_terminating_code, list_waived_nodes
from zktui.safety.model.finding import NO_LANDING_CODE, format_acknowledgment
from zktui.safety.model.gate import GateName
from zktui.safety.model.pause_reason import PauseReason


def find_resume_flags(ctx: StepContext) -> tuple[str, ...]:
    """Return the arguments, or nothing if the wait would go on with them."""
    if ctx.run.node is None or ctx.state.snapshot is None:
        return ()
    if ctx.state.pause.cause is not None:
        return _find_pause_flags(ctx, ctx.state.pause.cause)
    if ctx.run.check_wait is not None:
        return ("--no-wait-for", ctx.run.check_wait.check.value)
    return _find_gate_flags(ctx) or _find_termination_flags(ctx)


def _find_pause_flags(ctx: StepContext, cause: PauseReason) -> tuple[str, ...]:
    if cause.code in (ELECTIONS_CODE, NO_LANDING_CODE):
        return format_acknowledgment(cause.code)
    if cause.code == "taint":
        return _find_taint_flags(ctx)
    if cause.code == NOT_EVICTABLE_CODE:
        listing = list_pods(ctx.state, ctx.snapshot, ctx.node)
        return listing.resume_flags if isinstance(listing, ListingError) else ()
    return ()


def _find_taint_flags(ctx: StepContext) -> tuple[str, ...]:
    remaining = [node.name for node in ctx.run.nodes[ctx.run.current :]]
    waived = list_waived_nodes(remaining, ctx.run.plan.options)
    tainted = [name for name in remaining if name not in waived and find_termination_taint(ctx.snapshot, name)]
    return format_acknowledgment(*map(format_terminating_code, tainted))


def _find_gate_flags(ctx: StepContext) -> tuple[str, ...]:
    """Every closed gate must open, apart from those that only wait for time to pass."""
    closed = [gate for gate in ctx.run.gates if not gate.is_open and gate.progress is None]
    flags: list[str] = []
    for gate in closed:
        own = gate.resume_flags
        if gate.name is GateName.ALONE and not gate.final:
            own = _find_taint_flags(ctx)
        if not own:
            return ()
        flags += own
    return tuple(flags)


def _find_termination_flags(ctx: StepContext) -> tuple[str, ...]:
    """Offer kubectl's way past pods that never finish terminating. It does not apply to members."""
    remaining = ctx.node.remaining_ordinary_pods
    if not remaining or any(pod.step is not PodStep.TERMINATING for pod in remaining):
        return ()
    return ("--skip-wait-for-delete-timeout", str(math.ceil(ctx.run.plan.options.timeout)))
