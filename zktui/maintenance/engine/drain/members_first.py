"""Lets a node's members go before pods that may be waiting for them.

Longhorn, for example, keeps a closed PDB on its storage pod until the node's volumes have detached. Most PDBs of that
shape never open, so a member that fits on no other node goes first only if its node can be given back.
"""

from zktui.maintenance.engine.drain import give_back
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.engine.lifecycle.unplanned_pending import fits_elsewhere
from zktui.maintenance.model.run import PodRun
from zktui.maintenance.model.single_pod_budgets import MEMBER_FIRST_CODE, MEMBER_NEEDS_NODE_CODE, MEMBERS_FIRST_AFTER
from zktui.maintenance.rules.refused_pods import describe_next_action, describe_refusal, find_refusing_budget
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey


def begin_drain(ctx: StepContext) -> None:
    """Forget the refusals of an earlier drain of this node."""
    ctx.end_wait(_get_wait_key(ctx))


def track_refusals(ctx: StepContext) -> None:
    ctx.track_duration(_get_wait_key(ctx), holds=_has_only_refused_pods(ctx))


def is_due(ctx: StepContext) -> bool:
    """Return whether the members no longer wait for the node's other pods."""
    return ctx.get_wait_time(_get_wait_key(ctx)) >= MEMBERS_FIRST_AFTER and _has_only_refused_pods(ctx)


def _get_wait_key(ctx: StepContext) -> WaitKey:
    return WaitKey(Awaited.SINGLE_POD_BUDGETS, ctx.node.name)


def _has_only_refused_pods(ctx: StepContext) -> bool:
    remaining = [pod for pod in ctx.node.pods if not pod.member and not pod.step.is_finished]
    return bool(remaining) and all(find_refusing_budget(ctx, pod) is not None for pod in remaining)


def admit_member(ctx: StepContext, member: PodRun) -> bool:
    """Return whether a member with open gates may go. If nothing could end its downtime, fail the run instead."""
    refused = ctx.node.remaining_ordinary_pods
    if not refused or fits_elsewhere(ctx, member.key.uid):
        return True

    obstacle = give_back.refusal_obstacle_reason(ctx)
    if not obstacle:
        ctx.update_drain(stranded=ctx.state.drain.stranded | {member.key.uid})
        return True

    name = ctx.name_pod(member.key)
    reason = (
        f"Cannot drain {ctx.node.name}: {describe_refusal(refused)}. {name} keeps running, because it fits on no "
        f"other node and zktui could not give this one back: {obstacle}. {describe_next_action(ctx, refused)}"
    )
    if not ctx.node.cordoned_by_us:
        reason += f". Or, if nobody is working on {ctx.node.name}, uncordon it and resume"
    ctx.update(intent=None)
    ctx.update_run(blocked=True)
    fail_run(ctx, MEMBER_NEEDS_NODE_CODE, reason)
    return False


def record_reason(ctx: StepContext, member: PodRun) -> None:
    """Journal why the member is about to be evicted before other pods, if it is."""
    refused = ctx.node.remaining_ordinary_pods
    if refused and not member.attempts:
        text = f"{ctx.name_pod(member.key)} goes first: {describe_refusal(refused)}, perhaps until it has left"
        ctx.note(MEMBER_FIRST_CODE, text, member.key, routine=True)
