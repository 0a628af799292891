"""Applies --timeout to every wait that has no limit of its own, including one that no step knows to be a wait."""

from collections.abc import Hashable, Iterator

from zktui.maintenance.engine.drain import give_back
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.engine.lifecycle.lease_renewal import FORBIDDEN_TIMEOUT
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, Progress
from zktui.safety.lease.holder import describe_holder
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import LEASE_NAME
from zktui.util.structs import replace
from zktui.util.text import format_duration

STEP_MARGIN = 3.0
"""The seconds that an overdue step has to go on after all, or to report its timeout in more detail."""


def fail_if_stalled(ctx: StepContext) -> bool:
    """Fail the run if it has made no progress within --timeout, and return whether it did."""
    limit = ctx.run.plan.options.timeout
    if not limit or _has_own_rules(ctx):
        ctx.update(progress=Progress())
        return False

    progress = _track_progress(ctx, limit)
    ctx.update(progress=progress)
    if progress.overdue_since is None or ctx.now - progress.overdue_since < STEP_MARGIN:
        return False
    if not ctx.state.drain.give_back_reason and give_back.advance_give_back(ctx, has_leases=False):
        return ctx.state.closing is not None

    ctx.update_run(blocked=ctx.run.status is RunStatus.PAUSED or not ctx.state.leases.acquired)
    fail_run(ctx, "timeout", f"Timed out after {format_duration(limit)} (--timeout). {_describe_wait(ctx)}")
    return True


def _has_own_rules(ctx: StepContext) -> bool:
    """Return whether the run waits for a person, or under another limit."""
    state = ctx.state
    if ctx.run.status is RunStatus.PAUSED:
        return state.pause.has_terminal
    if ctx.run.awaits_answer:
        return True
    if not state.leases.acquired:
        return False
    if ctx.run.node is None or ctx.node.step is NodeStep.HOLD:
        return True

    check = ctx.run.check_wait
    check_limit = ctx.run.plan.options.hold_timeout
    awaits_check = check is not None and not 0 < check_limit <= ctx.now - check.since
    has_eviction_in_doubt = any(start > ctx.now for start in state.wait_started.values())
    retries_lease = any(ctx.now - period.first_at < FORBIDDEN_TIMEOUT for period in state.leases.forbidden.values())
    return awaits_check or has_eviction_in_doubt or retries_lease


def _track_progress(ctx: StepContext, limit: float) -> Progress:
    progress = ctx.state.progress
    phase = (ctx.run.current, ctx.run.status)
    milestones = frozenset(_iter_milestones(ctx))
    if phase != progress.phase:
        return Progress(phase, milestones, since=ctx.now)
    if not milestones <= progress.milestones:
        return Progress(phase, progress.milestones | milestones, since=ctx.now)
    if progress.overdue_since is None and ctx.now - progress.since > limit:
        return replace(progress, overdue_since=ctx.now)
    return progress


def _iter_milestones(ctx: StepContext) -> Iterator[Hashable]:
    """Yield the steps that the run is at. Pods count by name, because one that keeps coming back is no progress."""
    state = ctx.state
    yield state.leases.acquired
    yield ctx.run.cordoned
    yield bool(state.drain.give_back_reason)
    yield from (key for key in state.wait_started if key.awaited is not Awaited.POD_STEP)
    if (node := ctx.run.node) is not None:
        yield node.name, node.step, state.intent and state.intent.verb
        yield from ((node.step, pod.key.qualified_name, pod.step) for pod in node.pods)


def _describe_wait(ctx: StepContext) -> str:
    state = ctx.state
    for namespace in state.namespaces:
        if namespace not in state.leases.renewed_at:
            return f"Waiting for Lease {namespace}/{LEASE_NAME}: {_describe_lease(ctx, namespace)}"

    node = ctx.run.node
    if node is None:
        return ctx.run.message
    read = ctx.snapshot.target_nodes.get(node.name)
    if read is not None and read.has_failed:
        return read.reason
    if state.intent is None or not all(gate.is_open for gate in ctx.run.gates):
        return ctx.run.message

    target = state.intent.target
    if state.intent.verb == IntentVerb.EVICT:
        target = next((ctx.name_pod(pod.key) for pod in node.pods if pod.key.uid == target), "a pod")
    return f"Waiting to {state.intent.verb} {target}: replies are too slow to act on a renewal of the Lease"


def _describe_lease(ctx: StepContext, namespace: str) -> str:
    read = ctx.snapshot.leases.get(namespace)
    if read is not None and read.has_failed:
        return read.reason
    lease = read.value if read is not None else None
    if lease is not None and lease.holder not in ("", ctx.state.holder):
        return describe_holder(lease, ctx.state.holder)
    return "the API server has not accepted its update"
