"""Keeps a member that was already down, such as one in a crash loop, from holding up its node.

The node's maintenance needs only the others' quorum. The run still gives the new pod a chance, because the node may
have been the cause. After that, the member counts like any other that is down, in every check of the next eviction.
"""

from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine.ensembles.unplanned import add_unplanned
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.state.run_state import StepContext, find_pod
from zktui.maintenance.state.waits import Awaited, WaitKey

RECOVERY_TIMEOUT = 120.0
"""The seconds for which the new pod is awaited, unless it fails before."""
FAILED_RESTARTS = 2
"""A healthy server can exit once, if its own name does not resolve yet."""


def release_failed_members(ctx: StepContext) -> None:
    """Stop following the members that were down before their eviction, and are down on their new pods too."""
    node = ctx.run.node
    for pod in node.pods if node is not None else ():
        is_awaited = pod.member and pod.was_down and pod.step.is_deleted and pod.step.is_down
        if is_awaited and _has_quorum(ctx, pod) and _has_failed_again(ctx, pod):
            _release(ctx, pod)


def _has_quorum(ctx: StepContext, pod: PodRun) -> bool:
    quorum = ctx.state.observed.quorums.get(pod.ensemble) if pod.ensemble is not None else None
    return quorum is not None and quorum.health == QuorumHealth.QUORUM


def _has_failed_again(ctx: StepContext, pod: PodRun) -> bool:
    successor = find_pod(ctx.snapshot, pod.successor.uid, ctx.node.name) if pod.successor is not None else None
    if successor is not None and successor.uid in ctx.state.observed.stable_periods:
        return False
    if successor is not None and successor.restarts >= FAILED_RESTARTS:
        return True
    if pod.step is PodStep.UNSCHEDULABLE and ctx.node.step is not NodeStep.REJOIN:
        return False  # It has had no chance yet.

    limit = min(RECOVERY_TIMEOUT, ctx.run.plan.options.timeout or RECOVERY_TIMEOUT)
    return ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid)) >= limit


def _release(ctx: StepContext, pod: PodRun) -> None:
    name = ctx.name_pod(pod.successor or pod.key)
    text = f"Warning: {name} was down before its eviction, and has not rejoined. The run goes on without it"
    ctx.note(UnplannedKind.STILL_DOWN.value, text, pod.successor or pod.key)
    add_unplanned(ctx, UnplannedEvent(UnplannedKind.STILL_DOWN, names=(name,)))
    ctx.update_pod(pod.key.uid, member=False, ensemble=None, step=PodStep.DELETED, gates=(), note="", cause="")
