"""The wait of a member that is evicted without room, because an autoscaler adds a node only for a Pending pod.

Until the member has rejoined, its old node is protected from autoscalers and is not ready for maintenance. If the
member does not rejoin in time, `give_back` uncordons that node.
"""

from zktui.maintenance.engine.lifecycle.finish import has_timed_out
from zktui.maintenance.model.options import NEW_NODE_TIMEOUT
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.util.text import format_age


def find_unplaced_member(ctx: StepContext) -> PodRun | None:
    """Return a member that has left the current node, and still waits for a new one."""
    return next((pod for pod in _list_members(ctx) if pod.step in (PodStep.DELETED, PodStep.UNSCHEDULABLE)), None)


def find_overdue_member(ctx: StepContext) -> PodRun | None:
    """Return a member that has waited for a new node, or for its start on one, as long as it may."""
    moving = (pod for pod in _list_members(ctx) if pod.step.is_deleted and pod.step.is_down)
    return next((pod for pod in moving if _is_time_up(ctx, pod)), None)


def _list_members(ctx: StepContext) -> list[PodRun]:
    return [pod for pod in ctx.node.pods if pod.member and pod.awaits_new_node]


def _is_time_up(ctx: StepContext, member: PodRun) -> bool:
    if ctx.get_wait_time(WaitKey(Awaited.POD_STEP, member.key.uid)) >= NEW_NODE_TIMEOUT:
        return True
    # The timeout of a member that waits for this one would end the run with the node cordoned.
    waiting = (pod for pod in ctx.node.pods if pod is member or pod.step is PodStep.GATE)
    return any(has_timed_out(ctx, WaitKey(Awaited.POD_STEP, pod.key.uid)) for pod in waiting)


def describe_overdue(ctx: StepContext, member: PodRun) -> str:
    name = ctx.name_pod(member.key)
    limit = format_age(ctx.run.plan.options.new_node_timeout)
    if member.successor_node:
        return f"{name} has not rejoined on {member.successor_node} within {limit}"
    return f"no new node has taken {name} within {limit}"
