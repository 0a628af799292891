"""Starts no cordon, eviction or command while the user is being asked whether to abort, quit or skip.

This is not a pause. The Lease is renewed, evicted pods are followed, and nodes are uncordoned or given back.
"""

from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey


def set_question_open(ctx: StepContext, *, is_open: bool) -> None:
    if not is_open:
        restart_delayed_waits(ctx)
        ctx.update_run(awaits_answer=False)
    ctx.update_requests(is_question_open=is_open)


def wait_for_answer(ctx: StepContext) -> bool:
    """Return True if the change that is due must wait. Call this before announcing a cordon, eviction or command."""
    if not ctx.state.requests.is_question_open:
        return False
    ctx.update(intent=None)  # After a kill in this wait, an announced change would be in doubt.
    ctx.update_run(awaits_answer=True)
    return True


def restart_delayed_waits(ctx: StepContext) -> None:
    """Keep the time that the user takes to answer from counting toward --timeout and --hold-timeout."""
    node = ctx.run.node
    if node is None or not ctx.run.awaits_answer:
        return

    keys = [WaitKey(Awaited.POD_STEP, pod.key.uid) for pod in node.pods if pod.step.awaits_eviction]
    keys.append(WaitKey(Awaited.ORDINARY_PODS, node.name))
    keys.append(WaitKey(Awaited.WORK, node.name))
    for key in keys:
        if key in ctx.state.wait_started:
            ctx.start_wait(key)
