"""The delay before the next snapshot, when no new step needs one immediately."""

from collections.abc import Iterator

from zktui.maintenance.engine.ensembles.observe import get_stabilization_period
from zktui.maintenance.engine.hold import exec_steps, node_work
from zktui.maintenance.engine.hold.hold_step import get_release_delay
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.state.run_state import (
    ACTIVE_POLL_INTERVAL,
    FAST_POLL_DURATION,
    FAST_POLL_INTERVAL,
    IDLE_POLL_INTERVAL,
    StepContext,
)
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.lease.run_header import RunStatus

MIN_POLL_DELAY = 0.05
"""Seconds before a snapshot that is already due."""
WORK_POLL_INTERVAL = 1.0
"""Seconds between snapshots while the run waits for --exec or --until."""
_MOVING_STEPS = (PodStep.TERMINATING, PodStep.DELETED, PodStep.SCHEDULED)


def compute_poll_delay(ctx: StepContext) -> float:
    """Return the seconds until the next snapshot. Poll fast while a member is down, and when a timed wait ends."""
    if ctx.run.status is RunStatus.PAUSED:
        return IDLE_POLL_INTERVAL
    return max(MIN_POLL_DELAY, min(_iter_delays(ctx)))


def _iter_delays(ctx: StepContext) -> Iterator[float]:
    node = ctx.run.node
    wait = ctx.run.check_wait
    if wait is not None:
        yield IDLE_POLL_INTERVAL if wait.is_overdue else ACTIVE_POLL_INTERVAL
    elif node is not None and node.active_work is not None:
        yield from _iter_work_delays(ctx)
    elif node is not None and node.step is NodeStep.HOLD:
        yield from _iter_hold_delays(ctx)
    else:
        yield from _iter_move_delays(ctx)


def _iter_work_delays(ctx: StepContext) -> Iterator[float]:
    yield ACTIVE_POLL_INTERVAL if exec_steps.is_start_due(ctx.state) else WORK_POLL_INTERVAL
    time_left = node_work.get_time_left(ctx)
    if time_left is not None and time_left > 0:
        yield time_left


def _iter_hold_delays(ctx: StepContext) -> Iterator[float]:
    yield IDLE_POLL_INTERVAL
    if release_delay := get_release_delay(ctx):
        yield release_delay
    hold = ctx.run.plan.options.hold
    if hold.kind is HoldKind.SECONDS and ctx.node.since is not None:
        yield ctx.node.since + hold.seconds - ctx.now


def _iter_move_delays(ctx: StepContext) -> Iterator[float]:
    yield ACTIVE_POLL_INTERVAL
    if ctx.run.node is not None:
        for pod in ctx.node.pods:
            if pod.member:
                yield from _iter_member_delays(ctx, pod)

    for gate in ctx.run.gates:
        if gate.progress is not None and not gate.is_open:
            elapsed, required = gate.progress
            yield required - elapsed


def _iter_member_delays(ctx: StepContext, pod: PodRun) -> Iterator[float]:
    """Yield the delay that one member of the current node calls for, if it is moving."""
    period = ctx.state.observed.stable_periods.get(pod.successor.uid) if pod.successor is not None else None
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    awaits_scheduling = pod.step is PodStep.UNSCHEDULABLE and ctx.node.step is NodeStep.REJOIN
    if pod.step not in _MOVING_STEPS and not awaits_scheduling:
        return

    if period is not None and ensemble is not None:
        remaining = period.since + get_stabilization_period(ctx, ensemble) - ctx.now
        yield remaining if remaining > 0 else FAST_POLL_INTERVAL
    elif ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid)) < FAST_POLL_DURATION:
        yield FAST_POLL_INTERVAL
