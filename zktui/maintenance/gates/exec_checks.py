"""The checks that must pass on a fresh snapshot right before the --exec command starts."""

from __future__ import annotations

from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import NodeRun
from zktui.maintenance.model.unknown_servers import find_server_evidence
from zktui.maintenance.state.node_annotations import get_cordon_run_id
from zktui.maintenance.state.run_state import StepContext


def find_exec_blocker(ctx: StepContext) -> str:
    """Return why the command must not start on the current node, or "" if it may. Unknown evidence blocks it."""
    return _check_quorums(ctx) or _check_node(ctx) or _check_pods(ctx)


def is_outage_accepted(node: NodeRun, ensemble: Ensemble) -> bool:
    """Return whether a member is down whose eviction from this node the user accepted as an outage."""
    return any(pod.outage_accepted and pod.step.is_down and pod.ensemble == ensemble.key for pod in node.pods)


def _check_quorums(ctx: StepContext) -> str:
    for ensemble in ctx.state.ensembles:
        observation = ctx.state.quorum_observations.get(ensemble.key)
        health = observation.health if observation is not None else QuorumHealth.UNKNOWN
        if health != QuorumHealth.QUORUM and not is_outage_accepted(ctx.node, ensemble):
            is_lost = health == QuorumHealth.NO_QUORUM
            return f"{ensemble.name} has no quorum" if is_lost else f"the quorum of {ensemble.name} is unknown"
    return ""


def _check_node(ctx: StepContext) -> str:
    observation = ctx.snapshot.target_nodes.get(ctx.node.name)
    if observation is None or observation.value is None or not observation.is_fresh(ctx.now):
        return (observation is not None and observation.reason) or "node data is stale"
    node = observation.value
    if node.uid != ctx.node.uid or get_cordon_run_id(node) != ctx.run.id:
        return "the node was not cordoned by this run"
    if ctx.run.plan.options.until is Until.REBOOTED and not node.info.boot_id:
        return "the node reports no boot ID, so its reboot could not be verified"
    return ""


def _check_pods(ctx: StepContext) -> str:
    observation = ctx.snapshot.pods_by_node.get(ctx.node.name)
    if observation is None or observation.value is None or not observation.is_fresh(ctx.now):
        return (observation is not None and observation.reason) or "pod data is stale"
    for pod in observation.value:
        is_server = any(ensemble.owns(pod) for ensemble in ctx.state.ensembles) or find_server_evidence(pod)
        if is_server and (pod.is_terminating or not pod.is_finished):
            return f"ZooKeeper server {pod.namespace}/{pod.name} is running on the node"
    return ""
