"""Gives a node back when the run's own cordon keeps an ensemble from recovering, or the drain from ending.

This is the only uncordon that nobody asked for. It is safe only while nobody can be working on the node.
"""

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.peer_paths import list_failures
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.maintenance.engine.drain import new_node, unknown_servers
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.engine.lifecycle.finish import fail_run, has_timed_out
from zktui.maintenance.engine.lifecycle.pause import resume_run
from zktui.maintenance.model.options import NEW_NODE_TIMEOUT, Until
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep
from zktui.maintenance.model.single_pod_budgets import STRANDED_TIMEOUT
from zktui.maintenance.rules.refused_pods import describe_next_action, describe_refusal, find_refusing_budget
from zktui.maintenance.rules.workload_check import Cordons, list_held_pods
from zktui.maintenance.state.effects import CordonNode
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.node_annotations import build_uncordon_annotations
from zktui.maintenance.state.run_state import StepContext, find_node
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.autoscalers import is_karpenter_node
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.cluster_snapshot import Observation, Pods
from zktui.safety.snapshot.paths import list_known_names
from zktui.safety.snapshot.scope import UNSCHEDULED, SnapshotScope
from zktui.util.structs import replace

GIVE_BACK_AFTER = 30.0
"""The seconds for which a reason must last."""
NAMES_INTERVAL = 10.0
"""The seconds between lookups of the members' names once other pods were evicted, which may have served DNS."""
GIVEN_BACK_CODE = "node-given-back"


def is_allowed(ctx: StepContext) -> bool:
    """Return whether the current node may be given back: the run has cordoned it, and nobody can be working on it."""
    node = ctx.run.node
    if node is None or node.step not in (NodeStep.DRAIN, NodeStep.DRAINED) or not node.cordoned_by_us:
        return False
    has_outage = any(pod.outage_accepted and not pod.step.awaits_eviction for pod in node.pods)
    return not (_was_ready(node) or has_outage or node.name == ctx.state.start.continued_node)


def _was_ready(node: NodeRun) -> bool:
    return node.work is not None or any(step is NodeStep.HOLD for step, _ in node.durations)


def refusal_obstacle_reason(ctx: StepContext) -> str:
    """Return why the node could not be given back if its remaining pods stay refused, or "" if it could.

    A pod of the first drain proves that the node has never been ready for maintenance, whatever a resume has missed.
    """
    node = ctx.node
    if not node.cordoned_by_us:
        return "its cordon is not this run's"
    was_drained = node.health is not None or _was_ready(node)
    has_first_pod = not was_drained and any(not pod.is_late for pod in node.remaining_ordinary_pods)
    return "" if is_allowed(ctx) or has_first_pod else "someone may be working on it"


def widen_scope(ctx: StepContext, scope: SnapshotScope) -> SnapshotScope:
    """Add what shows whether an evicted pod is missed. Once the node is to be given back, leave out what is slow."""
    if ctx.state.drain.give_back_reason:
        return replace(scope, configs=False, storage_max_age=None)
    last_deletion = ctx.node.last_other_deletion
    if last_deletion is None or ctx.node.step not in (NodeStep.DRAIN, NodeStep.DRAINED):
        return scope

    names_since = ctx.now - NAMES_INTERVAL
    if not any(pod.step in (PodStep.PENDING, PodStep.TERMINATING) for pod in ctx.node.remaining_ordinary_pods):
        # A member may be next, so the lookups must follow the last deletion.
        names_since = max(names_since, last_deletion)
    scope = replace(scope, names_since=names_since)
    if not is_allowed(ctx) or not _describe_symptom(ctx):
        return scope

    claims = scope.checks.claims.union(pod.namespace for pod in _list_replacements(ctx) if pod.spec.claims)
    checks = replace(scope.checks, pods_on=scope.checks.pods_on | {UNSCHEDULED}, claims=claims)
    return replace(scope, all_nodes=True, checks=checks)


def _list_replacements(ctx: StepContext) -> list[Pod]:
    pods = ctx.snapshot.pods_by_node.get(UNSCHEDULED, Observation[Pods]()).value or ()
    return [pod for pod in pods if pod.owner is not None and pod.owner.uid in ctx.state.drain.evicted_owners]


def _describe_symptom(ctx: StepContext) -> str:
    """Return what shows that the members have lost a service of the cluster, or "" if nothing does."""
    results = ctx.snapshot.paths
    names = [path for ensemble in ctx.state.ensembles for path in list_known_names(ctx.snapshot, ensemble)]
    if any(results[path].was_open for path in list_failures(names, results)):
        return "the members' names no longer resolve"

    # Without a replacement pod, the only cause that is looked up is a FailedCreate Event.
    refused = next((pod for pod in ctx.node.pods if pod.cause and pod.successor is None), None)
    return f"the API server refuses to create {ctx.name_pod(refused.key)}" if refused is not None else ""


def _missing_pod_reason(ctx: StepContext) -> str:
    if not (symptom := _describe_symptom(ctx)):
        return ""
    own_cordon = Cordons(frozenset({ctx.node.name}), is_settled=True)
    held = list_held_pods(ctx.snapshot, _list_replacements(ctx), own_cordon)
    if not held:
        return ""
    return f"{symptom}, and the evicted pod {held[0].key.qualified_name} fits on no other node"


def _lost_quorum_reason(ctx: StepContext) -> str:
    """Return a reason if an ensemble without quorum needs this node. Timeouts are none: the members may be slow."""
    unschedulable = [pod for pod in ctx.node.pods if pod.step is PodStep.UNSCHEDULABLE]
    for pod in unschedulable:
        quorum = ctx.state.observed.quorums.get(pod.ensemble) if pod.ensemble is not None else None
        if quorum is not None and quorum.health == QuorumHealth.NO_QUORUM and not quorum.late:
            return f"quorum is lost, and {ctx.name_pod(pod.key)} fits on no other node"
    return ""


def _lasting_refusal_reason(ctx: StepContext) -> str:
    """Return a reason if a member that went before refused pods has waited for this node as long as it may."""
    node = ctx.run.node
    if node is None:
        return ""
    refused = [pod for pod in node.remaining_ordinary_pods if pod.step.may_need_eviction]
    members = _list_members_ahead(ctx, refused) if node.step is NodeStep.DRAIN and refused else []

    is_member_gone = any(member.step.is_deleted for member in members)
    downtime = ctx.track_duration(WaitKey(Awaited.GIVE_BACK_FOR_REFUSAL, node.name), holds=is_member_gone)
    stranded = next((member for member in members if _needs_this_node(ctx, member)), None)
    if stranded is None or refusal_obstacle_reason(ctx):
        return ""

    # The timeout of any of these would end the run with the node cordoned.
    leaving = (pod for pod in node.pods if not pod.step.is_finished and pod.step is not PodStep.PENDING)
    is_timeout = any(has_timed_out(ctx, WaitKey(Awaited.POD_STEP, pod.key.uid)) for pod in leaving)
    if downtime < STRANDED_TIMEOUT and not is_timeout:
        return ""
    name = ctx.name_pod(stranded.key)
    return f"{describe_refusal(refused)}, and {name} fits on no other node. {describe_next_action(ctx, refused)}"


def _list_members_ahead(ctx: StepContext, refused: list[PodRun]) -> list[PodRun]:
    """Return the members that have gone before the refused pods and have no new node yet."""
    would_go_first = all(find_refusing_budget(ctx, pod) is not None for pod in refused)
    members = (pod for pod in ctx.node.pods if pod.member and pod.step.is_possibly_down and not pod.successor_node)
    return [member for member in members if would_go_first or member.key.uid in ctx.state.drain.evicted]


def _needs_this_node(ctx: StepContext, member: PodRun) -> bool:
    """Return whether no other node can take the member. Until it has a replacement pod, that is a prediction."""
    if member.step is PodStep.UNSCHEDULABLE or member.key.uid in ctx.state.drain.stranded:
        return True
    planned = ctx.state.find_planned_member(member, ctx.node.name)
    return planned is not None and planned.placement.needs_uncordon


def _missing_new_node_reason(ctx: StepContext) -> str:
    """Return a reason if a member has waited for a new node as long as it may.

    While it has none, the node has never been ready for maintenance, whatever a resume has missed.
    """
    node = ctx.run.node
    if node is None or node.step not in (NodeStep.DRAIN, NodeStep.DRAINED) or not node.cordoned_by_us:
        return ""
    member = new_node.find_overdue_member(ctx)
    if member is None or _was_ready(node):
        return ""
    was_never_ready = not member.successor_node and not member.was_down
    return new_node.describe_overdue(ctx, member) if was_never_ready or is_allowed(ctx) else ""


def _stuck_keeper_reason(ctx: StepContext) -> str:
    """Return a reason if a Keeper pod has waited as long as it may for a sibling that no node can take."""
    if ctx.run.node is None:
        return ""
    stuck = unknown_servers.find_stuck_keeper(ctx)
    waited = ctx.track_duration(WaitKey(Awaited.GIVE_BACK_FOR_KEEPER, ctx.node.name), holds=stuck is not None)
    if stuck is None or not is_allowed(ctx):
        return ""

    limit = NEW_NODE_TIMEOUT if _may_get_new_node(ctx) else unknown_servers.UNSCHEDULABLE_TIMEOUT
    if waited < limit and not has_timed_out(ctx, WaitKey(Awaited.POD_STEP, stuck.waiting.uid)):
        return ""
    name = stuck.pending.qualified_name
    return (
        f"no schedulable node fits ClickHouse Keeper pod {name}, and {stuck.waiting.name} cannot leave while that is "
        f"Pending. Add a node that fits {stuck.pending.name}, then resume"
    )


def _may_get_new_node(ctx: StepContext) -> bool:
    observed = find_node(ctx.snapshot, ctx.node.name)
    return ctx.run.plan.options.until is Until.REPLACED or (observed is not None and is_karpenter_node(observed))


def _find_lasting_reason(ctx: StepContext) -> str:
    if reason := _lasting_refusal_reason(ctx) or _missing_new_node_reason(ctx) or _stuck_keeper_reason(ctx):
        return reason
    if not is_allowed(ctx):
        return ""

    reasons = {
        Awaited.GIVE_BACK_FOR_QUORUM: _lost_quorum_reason(ctx),
        Awaited.GIVE_BACK_FOR_POD: _missing_pod_reason(ctx),
    }
    for awaited, reason in reasons.items():
        if ctx.track_duration(WaitKey(awaited, ctx.node.name), holds=bool(reason)) >= GIVE_BACK_AFTER:
            return reason
    return ""


def advance_give_back(ctx: StepContext, *, has_leases: bool) -> bool:
    """Return True while the current node is being given back. That ends a pause, unless the user asked for it."""
    if ctx.run.status is RunStatus.PAUSED and ctx.state.pause.cause is None:
        return False
    if not ctx.state.drain.give_back_reason:
        if not (reason := _find_lasting_reason(ctx)):
            return False
        _begin_give_back(ctx, reason)

    name = ctx.node.name
    if ctx.run.status is RunStatus.PAUSED:
        resume_run(ctx, f"Resumed: {name} is needed")
    ctx.set_message(f"Giving {name} back: {ctx.state.drain.give_back_reason}")

    observed = find_node(ctx.snapshot, name)
    can_send = has_leases and ctx.now >= ctx.state.cordon.retry_at
    if not ctx.node.cordoned_by_us:
        finish_give_back(ctx)
    elif observed is not None and can_send and lease_renewal.announce_intent(ctx, IntentVerb.UNCORDON, name):
        change = CordonNode(observed, unschedulable=False, annotations=build_uncordon_annotations(observed))
        ctx.send(change, JournalKind.UNCORDON, f"Uncordoning {name} to give it back")
    return True


def _begin_give_back(ctx: StepContext, reason: str) -> None:
    ctx.update_drain(give_back_reason=reason)
    ctx.update_run(awaits_answer=False)
    if ctx.node.step is NodeStep.DRAINED:  # pods will return, so a resume must drain it again
        ctx.enter_node_step(NodeStep.DRAIN)
    ctx.update_node(health=None)


def finish_give_back(ctx: StepContext) -> None:
    ctx.update_node(cordoned_by_us=False)
    ctx.update_run(blocked=True)
    reason = f"Gave {ctx.node.name} back before its maintenance: {ctx.state.drain.give_back_reason}"
    fail_run(ctx, GIVEN_BACK_CODE, reason)
