"""Records what the node checks compare with: each node's baseline, its agents' uptime, and the deleted nodes."""

import math

from zktui.core.kube.objects import Node, Pod
from zktui.maintenance.model.node_checks import Baseline, PoolRecord
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import NodeRun, NodeStep
from zktui.maintenance.rules import agent_check
from zktui.maintenance.rules.workload_check import list_workloads
from zktui.maintenance.state.run_state import StepContext, find_node, is_node_gone
from zktui.safety.gates.autoscalers import find_pool, is_being_scaled_down
from zktui.safety.gates.no_rollout import is_up
from zktui.safety.model.workload import Census
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Pods
from zktui.util.structs import replace

_DRAINED_STEPS = (NodeStep.DRAINED, NodeStep.HOLD, NodeStep.UNCORDON, NodeStep.REJOIN)


def record_baseline(ctx: StepContext) -> None:
    """Record the baseline from the node's newly listed pods. Once the drain has begun, only new workloads are added."""
    node = ctx.node
    checks = ctx.run.plan.options.node_checks
    observed = find_node(ctx.snapshot, node.name)
    pods = ctx.snapshot.pods_by_node[node.name].value or ()
    if not checks or observed is None:
        return

    baseline = node.baseline
    has_evictions = any(pod.key.uid in ctx.state.drain.evicted for pod in node.pods)
    is_intact = node.step.is_untouched and not has_evictions
    if baseline is None or (is_intact and node.health is None):
        baseline = _record_node(ctx, observed, pods)

    workloads = {workload.key: workload for workload in baseline.workloads}
    if NodeCheck.AGENTS in checks or NodeCheck.WORKLOADS in checks:
        leaving = {pod.key.uid for pod in node.pods if not pod.member and pod.step.awaits_eviction}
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
    checks = ctx.run.plan.options.node_checks
    timestamp = ctx.snapshot.timestamp
    baseline = Baseline(conditions=agent_check.list_bad_conditions(node), pool=find_pool(node))
    if NodeCheck.CAPACITY in checks:
        baseline = replace(baseline, taints=frozenset(taint.key for taint in node.taints))
    if NodeCheck.AGENTS not in checks:
        return baseline

    # An agent that the maintenance leaves running has nothing to prove.
    healthy = (pod for pod in pods if agent_check.identify_agent(pod) and agent_check.is_healthy(pod, timestamp))
    periods = {
        pod.uid: agent_check.extend_ready_period(period=None, node=node, pod=pod, now=-math.inf) for pod in healthy
    }
    ctx.update_observed(ready_periods=periods)

    agents = agent_check.list_healthy_agents(node, pods, timestamp)
    broken = agent_check.list_other_daemonsets(pods, agents) if NodeCheck.CAPACITY in checks else None
    return replace(baseline, agents=agents, broken=broken)


def track_ready_periods(ctx: StepContext) -> None:
    """Follow the agents in every step, so that the time of the other waits counts."""
    if all(node.baseline is None for node in ctx.run.nodes):
        ctx.update_observed(ready_periods={})
        return

    periods = dict(ctx.state.observed.ready_periods)
    listed = {n.name: n for n in ctx.snapshot.nodes.value or ()}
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
    _record_pools_once(ctx)
    node = ctx.run.node
    if node is None:
        return

    observed = find_node(ctx.snapshot, node.name)
    if _was_drained_without_baseline(ctx, node):
        pool = find_pool(observed) if observed is not None else ""
        ctx.update_node(baseline=Baseline(pool=pool, is_missing=True))
    baseline = ctx.node.baseline
    if baseline is None:
        return

    if is_node_gone(ctx):
        _count_deletion(ctx, baseline)
    elif observed is not None:
        baseline = replace(baseline, is_autoscaled=is_being_scaled_down(observed))
        ctx.update_node(baseline=_follow_containers(baseline, node.name, observed.info.boot_id, previous))


def _record_pools_once(ctx: StepContext) -> None:
    checks = ctx.run.plan.options.node_checks
    if NodeCheck.CAPACITY in checks and ctx.state.observed.pools is None and ctx.snapshot.nodes.value is not None:
        # A resume can add --until replaced, and a replacement may have joined by then.
        began = ctx.state.start.timestamp if ctx.state.start.resume_message else float("inf")
        existing = [node for node in ctx.snapshot.nodes.value if (node.created_at or 0.0) <= began]
        ctx.update_observed(pools=PoolRecord(Census.take(existing)))


def _was_drained_without_baseline(ctx: StepContext, node: NodeRun) -> bool:
    lacks_baseline = bool(ctx.run.plan.options.node_checks) and node.baseline is None
    is_drained = node.step in _DRAINED_STEPS and ctx.state.requests.skipping != node.name
    return lacks_baseline and is_drained and node.name in ctx.snapshot.target_nodes


def _count_deletion(ctx: StepContext, baseline: Baseline) -> None:
    pools = ctx.state.observed.pools
    pool = baseline.pool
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
    agents = tuple(agent_check.follow_container(agent, boot_id, pods) for agent in baseline.agents)
    return replace(baseline, agents=agents)
