"""The check that a run does not cause more elections than its plan predicted.

A run may wait a long time before it reaches a node. A user who approved a plan without elections did not approve one
with an election.
"""

from functools import partial

from zktui.core.interfaces import Reply, Success
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.planner.node_order import count_elections
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.model.pause_reason import PauseReason
from zktui.util.text import format_count


def find_excess_elections(ctx: StepContext) -> PauseReason | None:
    """Return a pause reason if the run now needs more elections than planned, else None.

    A resumed run is exempt, because it was planned again, possibly while there was no leader.
    """
    if ctx.state.start.part > 1:
        return None
    planned = ctx.run.plan.elections
    remaining = _list_remaining_uids(ctx)
    total = ctx.state.drain.elections + count_elections(ctx.snapshot, ctx.state.ensembles, remaining)
    if total <= planned:
        return None

    leaders = [pod for pod in ctx.list_member_pods() if pod.uid in remaining and _is_leader(ctx, pod.uid)]
    text = f"The run now needs {format_count(total, 'election')} ({planned} planned)"
    for leader in leaders:
        text += f". {ctx.name_pod(leader)} on {leader.node} is now the leader"
    subject = " ".join((str(total), ctx.node.name, *(leader.name for leader in leaders)))
    return PauseReason("elections", subject, text)


def add_election_cost(ctx: StepContext, change: EvictPod, reply: Reply[object]) -> None:
    """Count the election that a granted eviction causes, according to the snapshot read right before it."""
    if isinstance(reply, Success):
        cost = count_elections(ctx.snapshot, ctx.state.ensembles, (change.pod.uid,))
        ctx.update_drain(elections=ctx.state.drain.elections + cost)


def _list_remaining_uids(ctx: StepContext) -> list[str]:
    """Return the UIDs of the members still to be evicted, in order, with leaders last on each node."""
    on_current_node = [pod.key.uid for pod in ctx.node.pods if pod.member and pod.step.awaits_eviction]
    is_leader = partial(_is_leader, ctx)
    uids = sorted(on_current_node, key=is_leader)

    member_pods = ctx.list_member_pods()
    for later_node in ctx.run.nodes[ctx.run.current + 1 :]:
        on_node = [pod.uid for pod in member_pods if pod.node == later_node.name]
        uids += sorted(on_node, key=is_leader)
    return uids


def _is_leader(ctx: StepContext, uid: str) -> bool:
    report = ctx.snapshot.reports.get(uid)
    return report is not None and report.mode is ServerMode.LEADER
