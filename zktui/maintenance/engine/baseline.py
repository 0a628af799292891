"""Records what the node checks compare with: each node's baseline, and the nodes that the run has deleted."""

from __future__ import annotations

from msgspec.structs import replace

from zktui.maintenance.gates.foreign_disruptions import AUTOSCALER_TAINTS
from zktui.maintenance.gates.node_checks import find_pool, follow_container, list_bad_conditions, list_ready_agents
from zktui.maintenance.gates.workload_check import list_workloads
from zktui.maintenance.model.node_checks import Baseline, Census, PoolRecord
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone

_DRAINED_STEPS = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.REJOIN)


def record_baseline(ctx: StepContext) -> None:
    """Record the baseline from the node's newly listed pods. Once the drain has begun, only new workloads are added."""
    node, checks = ctx.node, ctx.run.plan.options.node_checks
    observed, pods = find_node(ctx.snapshot, node.name), ctx.snapshot.pods_by_node[node.name].value or ()
    if not checks or observed is None:
        return
    baseline = node.baseline
    is_intact = node.step.is_untouched and not any(pod.pod.uid in ctx.state.drain.evicted for pod in node.pods)
    if baseline is None or (is_intact and node.health is None):
        agents = list_ready_agents(observed, pods) if NodeCheck.AGENTS in checks else ()
        baseline = Baseline(agents, list_bad_conditions(observed), pool=find_pool(observed))
    leaving = {pod.pod.uid for pod in node.pods if not pod.member and pod.step.awaits_eviction}
    known = {workload.key for workload in baseline.workloads}
    needs_owners = NodeCheck.AGENTS in checks or NodeCheck.WORKLOADS in checks
    added = (w for w in list_workloads(p for p in pods if needs_owners and p.uid in leaving) if w.key not in known)
    workloads = sorted((*baseline.workloads, *added), key=lambda workload: workload.key)
    ctx.update_node(baseline=replace(baseline, workloads=tuple(workloads)))


def track_baseline(ctx: StepContext, previous: ClusterSnapshot | None) -> None:
    """Fold the latest snapshot into the current node's baseline and the run's pools."""
    node, checks = ctx.run.node, ctx.run.plan.options.node_checks
    if NodeCheck.CAPACITY in checks and ctx.state.observed.pools is None and ctx.snapshot.nodes.value is not None:
        # A resume can add --until replaced, and a replacement may have joined by then.
        began = ctx.state.start.timestamp if ctx.state.start.resume_message else float("inf")
        existing = [other for other in ctx.snapshot.nodes.value if (other.created_at or 0.0) <= began]
        ctx.update_observed(pools=PoolRecord(Census.take(existing)))
    if node is None:
        return
    observed = find_node(ctx.snapshot, node.name)
    is_drained = node.step in _DRAINED_STEPS and ctx.state.requests.skipping != node.name
    if checks and node.baseline is None and is_drained and node.name in ctx.snapshot.target_nodes:
        ctx.update_node(baseline=Baseline(pool=find_pool(observed) if observed is not None else "", is_missing=True))
    if (baseline := ctx.node.baseline) is None:
        return
    if is_node_gone(ctx):
        _count_deletion(ctx, baseline)
    elif observed is not None:
        is_autoscaled = any(taint.key in AUTOSCALER_TAINTS for taint in observed.taints)
        baseline = replace(baseline, is_autoscaled=is_autoscaled)
        ctx.update_node(baseline=_follow_containers(baseline, node.name, observed.info.boot_id, previous))


def _count_deletion(ctx: StepContext, baseline: Baseline) -> None:
    pools, pool = ctx.state.observed.pools, baseline.pool
    if pools is not None and pool is not None:
        if not baseline.is_autoscaled and not ctx.node.step.is_untouched:
            ctx.update_observed(pools=replace(pools, deleted={**pools.deleted, pool: pools.deleted.get(pool, 0) + 1}))
        ctx.update_node(baseline=replace(baseline, pool=None))


def _follow_containers(baseline: Baseline, name: str, boot_id: str, previous: ClusterSnapshot | None) -> Baseline:
    """Keep each agent's container current, so that a restart before a reboot is not taken for one after it.

    A snapshot does not read the node and its pods at one moment. The pods of the previous one belong to this boot if
    the node had its ID both then and now.
    """
    node = find_node(previous, name) if previous is not None else None
    if previous is None or node is None or node.info.boot_id != boot_id:
        return baseline
    pods = previous.pods_by_node[name].value or ()
    return replace(baseline, agents=tuple(follow_container(agent, boot_id, pods) for agent in baseline.agents))
