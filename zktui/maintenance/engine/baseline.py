"""Records what the node checks compare with: each node's baseline, its agents' uptime, and the deleted nodes."""

from __future__ import annotations

import math

from zktui.core.kube.objects import Node, Pod
from zktui.maintenance.gates import agent_check
from zktui.maintenance.gates.capacity_check import find_pool
from zktui.maintenance.gates.foreign_disruptions import AUTOSCALER_TAINTS
from zktui.maintenance.gates.node_checks import is_up
from zktui.maintenance.gates.workload_check import list_workloads
from zktui.maintenance.model.node_checks import Baseline, Census, PoolRecord
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.snapshot.cluster_snapshot import ClusterSnapshot, Pods
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone
from zktui.util.structs import replace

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
        baseline = _record_node(ctx, observed, pods)

    workloads = {workload.key: workload for workload in baseline.workloads}
    if NodeCheck.AGENTS in checks or NodeCheck.WORKLOADS in checks:
        leaving = {pod.pod.uid for pod in node.pods if not pod.member and pod.step.awaits_eviction}
        stable = _drop_crashing_pods(ctx, [pod for pod in pods if pod.uid in leaving])
        for workload in list_workloads(stable):
            workloads.setdefault(workload.key, workload)
    ctx.update_node(baseline=replace(baseline, workloads=tuple(workloads[key] for key in sorted(workloads))))


def _drop_crashing_pods(ctx: StepContext, pods: list[Pod]) -> list[Pod]:
    """Leave out the pods that are crash-looping, and their replacements that are too young to have crashed."""
    timestamp = ctx.snapshot.timestamp
    crashing = [pod for pod in pods if agent_check.is_crash_looping(pod, timestamp) and not pod.is_finished]
    owners = ctx.state.observed.crashing_owners.union(pod.owner.uid for pod in crashing if pod.owner is not None)
    ctx.update_observed(crashing_owners=owners)

    def may_crash(pod: Pod) -> bool:
        return pod.owner is not None and pod.owner.uid in owners and agent_check.has_just_started(pod, timestamp)

    return [pod for pod in pods if pod not in crashing and not may_crash(pod)]


def _record_node(ctx: StepContext, node: Node, pods: Pods) -> Baseline:
    checks, timestamp = ctx.run.plan.options.node_checks, ctx.snapshot.timestamp
    baseline = Baseline(conditions=agent_check.list_bad_conditions(node), pool=find_pool(node))
    if NodeCheck.CAPACITY in checks:
        baseline = replace(baseline, taints=frozenset(taint.key for taint in node.taints))
    if NodeCheck.AGENTS not in checks:
        return baseline
    # An agent that the maintenance leaves running has nothing to prove.
    healthy = (pod for pod in pods if agent_check.identify_agent(pod) and agent_check.is_healthy(pod, timestamp))
    ctx.update_observed(
        ready_periods={p.uid: agent_check.extend_ready_period(None, node, p, -math.inf) for p in healthy}
    )
    agents = agent_check.list_healthy_agents(node, pods, timestamp)
    broken = agent_check.list_other_daemonsets(pods, agents) if NodeCheck.CAPACITY in checks else None
    return replace(baseline, agents=agents, broken=broken)


def track_ready_periods(ctx: StepContext) -> None:
    """Follow the agents in every step, so that the time of the other waits counts."""
    if all(node.baseline is None for node in ctx.run.nodes):
        ctx.update_observed(ready_periods={})
        return
    periods, listed = dict(ctx.state.observed.ready_periods), {n.name: n for n in ctx.snapshot.nodes.value or ()}
    for name, read in ctx.snapshot.pods_by_node.items():
        node = find_node(ctx.snapshot, name) or listed.get(name)
        for pod in read.value or ():
            if not is_up(pod):
                periods.pop(pod.uid, None)
            elif node is not None and agent_check.identify_agent(pod) is not None:
                periods[pod.uid] = agent_check.extend_ready_period(periods.get(pod.uid), node, pod, ctx.now)
    ctx.update_observed(ready_periods=periods)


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
            ctx.update_observed(pools=pools.add_deleted(pool, baseline.taints))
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
    return replace(baseline, agents=tuple(agent_check.follow_container(a, boot_id, pods) for a in baseline.agents))
