"""Updates of the run from a fresh snapshot: deleted pods, rejoined members, leaders and PDB status."""

from collections.abc import Mapping

from zktui.core.kube.objects import DisruptionBudget, Node, Pod, PodKey
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble, EnsembleKey, MemberReport
from zktui.maintenance.engine.drain import unknown_servers
from zktui.maintenance.engine.ensembles.quorum_tracker import track_quorum
from zktui.maintenance.engine.ensembles.unplanned import (
    add_unplanned,
    find_election_cause,
    record_succession,
    track_unplanned,
    track_updates,
)
from zktui.maintenance.engine.nodes.cordon_owner import disown_cordon, track_other_cordons
from zktui.maintenance.engine.nodes.foreign_cordons import track_foreign_cordons
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.run_state import StepContext, describe_gone_node, find_node, find_pod, is_node_gone
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.phrases import describe_budget, describe_stabilization, describe_sync_state
from zktui.safety.gates.rejoin import find_unsettled_comparison, has_rejoined, not_rejoined_reason, track_members
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.object_names import RUN_ANNOTATION
from zktui.safety.snapshot.cluster_snapshot import Pods
from zktui.safety.snapshot.recreation import build_replacement_tracker, find_successors, record_siblings
from zktui.util.text import format_age

UNSCHEDULABLE_AFTER = 5.0
"""Seconds that a successor may remain unscheduled before it counts as UNSCHEDULABLE."""
_EMPTYING_STEPS = (NodeStep.ACQUIRE, NodeStep.CORDON, NodeStep.DRAIN)


def observe(ctx: StepContext) -> None:
    """Fold the latest snapshot into the run, without sending anything."""
    periods = track_members(ctx.snapshot, ctx.state.ensembles, ctx.state.observed.stable_periods, ctx.now)
    ctx.update_observed(stable_periods=periods)
    track_updates(ctx)
    causes = {ensemble.key: find_election_cause(ctx, ensemble) for ensemble in ctx.state.ensembles}
    _record_leaders(ctx, causes)
    _record_budgets(ctx)

    _track_cordon(ctx)
    track_other_cordons(ctx)
    track_foreign_cordons(ctx)

    if ctx.run.node is not None:
        for pod in ctx.node.pods:
            _track_pod(ctx, pod)
    unknown_servers.track_servers(ctx)

    track_quorum(ctx, causes)
    track_unplanned(ctx)


def get_stabilization_period(ctx: StepContext, ensemble: Ensemble) -> float:
    configured = ctx.run.plan.options.dwell
    return configured if configured is not None else ensemble.stabilization_period


def list_unproven_successors(ctx: StepContext) -> frozenset[str]:
    """Return the UIDs of serving successors whose zxid does not prove that they have caught up. A sync may prove it."""
    snapshot = ctx.snapshot
    uids: set[str] = set()
    for node in ctx.run.nodes:
        for pod in node.pods:
            ensemble = ctx.state.get_ensemble(pod.ensemble)
            if pod.successor is None or ensemble is None or pod.successor.uid in ctx.state.observed.stable_periods:
                continue
            report = snapshot.reports.get(pod.successor.uid)
            if pod.step is PodStep.SCHEDULED and report is not None and report.is_serving(ctx.now):
                uids.add(pod.successor.uid)
    return frozenset(uids)


def _record_leaders(ctx: StepContext, causes: Mapping[EnsembleKey, str]) -> None:
    leaders = dict(ctx.state.observed.leaders)
    for ensemble in ctx.state.ensembles:
        leader = ctx.snapshot.find_leader(ensemble)
        old = leaders.get(ensemble.key)
        if leader is None or (old is not None and old.uid == leader.pod.uid):
            continue
        leaders[ensemble.key] = leader.pod
        if old is not None:
            _record_leader_change(ctx, ensemble, old, leader, update=causes[ensemble.key])
    ctx.update_observed(leaders=leaders)


def _record_leader_change(
    ctx: StepContext, ensemble: Ensemble, old: PodKey, leader: MemberReport, *, update: str
) -> None:
    """Journal the election. `update` names the workload whose rolling update has caused it, if any."""
    record_succession(ctx, ensemble, old)

    previous = ctx.name_pod(old)
    name = ctx.name_pod(leader.pod)
    text = f"Leader re-elected: {name}" if name == previous else f"Leader changed: {previous} → {name}"
    if leader.zxid is not None:
        text += f" (epoch {leader.zxid.epoch})"
    if update:
        text += f", because of the rolling update of {update}"
        add_unplanned(ctx, UnplannedEvent(UnplannedKind.UPDATE, update, count=1))
    ctx.note("leader-changed", ctx.label_ensemble(ensemble, text), leader.pod)


def _record_budgets(ctx: StepContext) -> None:
    budget_counts = dict(ctx.state.observed.budget_counts)
    for ensemble in ctx.state.ensembles:
        for budget in _list_covering_budgets(ctx, ensemble):
            counts = (budget.disruptions_allowed, budget.current_healthy, budget.desired_healthy, budget.expected_pods)
            if budget_counts.get(budget.uid) != counts:
                budget_counts[budget.uid] = counts
                _journal_budget(ctx, budget)
    ctx.update_observed(budget_counts=budget_counts)


def _list_covering_budgets(ctx: StepContext, ensemble: Ensemble) -> list[DisruptionBudget]:
    budgets: list[DisruptionBudget] = []
    for namespace in sorted({part.namespace for part in ensemble.parts}):
        budgets += ctx.snapshot.get_budgets(namespace).value or ()

    covering: dict[str, DisruptionBudget] = {}
    for pod in ctx.snapshot.get_member_pods(ensemble):
        for budget in find_pod_budgets(pod, budgets):
            covering[budget.uid] = budget
    return list(covering.values())


def _journal_budget(ctx: StepContext, budget: DisruptionBudget) -> None:
    name = ctx.qualify_name(budget.namespace, budget.name)
    noun = "disruption" if budget.disruptions_allowed == 1 else "disruptions"
    health = f"{budget.current_healthy} healthy, minimum {budget.desired_healthy}"
    data = {
        "allowed": budget.disruptions_allowed,
        "current": budget.current_healthy,
        "desired": budget.desired_healthy,
        "expected": budget.expected_pods,
        "budget": budget.name,
        "namespace": budget.namespace,
    }
    ctx.record(JournalKind.BUDGET, f"PDB {name} allows {budget.disruptions_allowed} {noun} ({health})", data=data)


def _track_cordon(ctx: StepContext) -> None:
    """Disown the cordon once it is removed or the node is gone, so that a later cordon by others is not undone."""
    node = ctx.run.node
    if node is None or not node.cordoned_by_us:
        return
    if is_node_gone(ctx):
        is_expected = ctx.run.plan.options.until is Until.REPLACED and node.work is not None
        ctx.note("node-gone", f"{describe_gone_node(ctx)}; nothing to uncordon", routine=is_expected)
        ctx.update_node(cordoned_by_us=False, note=describe_gone_node(ctx))
        return

    observed = find_node(ctx.snapshot, node.name)
    is_unconfirmed = node.step is NodeStep.ACQUIRE and node.name in ctx.state.cordon.unconfirmed
    may_be_in_flight = node.step is NodeStep.CORDON or is_unconfirmed
    if observed is None or may_be_in_flight:
        return

    if observed.uid == node.uid and not observed.unschedulable:
        _journal_uncordon(ctx, observed)
        ctx.update_node(cordoned_by_us=False)
    elif not ctx.has_own_cordon(observed):
        text = f"{node.name} was uncordoned and cordoned again by someone else"
        disown_cordon(ctx, observed, "foreign-uncordon", text)
        ctx.update_drain(pods_listed=False)  # pods may have landed in between


def _journal_uncordon(ctx: StepContext, observed: Node) -> None:
    node = ctx.node
    is_releasing = node.step is NodeStep.UNCORDON or ctx.state.drain.give_back_reason
    # This run's uncordon removes the run's id in the same request, while kubectl uncordon leaves it.
    if is_releasing and ctx.state.cordon.attempts and RUN_ANNOTATION not in observed.annotations:
        ctx.note("uncordon-confirmed", f"{node.name} was uncordoned by this run (the reply was lost)")
    else:
        ctx.note("foreign-uncordon", f"{node.name} was uncordoned by someone else")


def _track_pod(ctx: StepContext, pod: PodRun) -> None:
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    ensemble_pods = _get_ensemble_pods(ctx, pod)
    is_running = observed is not None and not observed.is_terminating
    if pod.tracker is not None and is_running and ensemble_pods:
        pod = ctx.update_pod(pod.key.uid, tracker=record_siblings(pod.tracker, pod.key, ensemble_pods))

    if pod.step in (PodStep.PENDING, PodStep.GATE, PodStep.EVICT, PodStep.TERMINATING):
        if observed is None and _can_prove_deletion(ctx, pod):
            pod = _mark_deleted(ctx, pod)
        elif observed is not None and observed.is_terminating and pod.step is not PodStep.TERMINATING:
            text = f"{ctx.name_pod(pod.key)} is already terminating; no eviction needed"
            ctx.note("already-terminating", text, pod.key, routine=not pod.is_server)
            ctx.update_pod(pod.key.uid, step=PodStep.TERMINATING, gates=(), note="terminating")

    if pod.member and pod.step.is_deleted and pod.step is not PodStep.REJOINED:
        _track_successor(ctx, pod)


def _get_ensemble_pods(ctx: StepContext, pod: PodRun) -> Pods | None:
    """Return the pods of this pod's ensemble, or None if it has no ensemble or they were not read."""
    read = ctx.snapshot.pods.get(pod.ensemble) if pod.ensemble is not None else None
    return read.value if read is not None else None


def _can_prove_deletion(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether the snapshot has every list that would show the pod.

    A member needs two, because a relabeled pod leaves the ensemble's list but still runs on the node.
    """
    node_pods = ctx.snapshot.pods_by_node.get(ctx.node.name)
    if node_pods is None or node_pods.value is None:
        return False
    return not pod.member or bool(_get_ensemble_pods(ctx, pod))


def _mark_deleted(ctx: StepContext, pod: PodRun) -> PodRun:
    was_evicted = pod.key.uid in ctx.state.drain.evicted
    text = f"Pod {ctx.name_pod(pod.key)} deleted"
    if not was_evicted:
        text += ", not by this run"
    ctx.record(JournalKind.DELETED, text, pod.key, {"evicted": was_evicted}, routine=was_evicted or not pod.is_server)
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    if ensemble is not None and is_waived(ctx.state, ensemble):  # Like an ordinary pod, it is not followed further.
        ctx.update_pod(pod.key.uid, member=False, ensemble=None, outage_accepted=False)
    return ctx.update_pod(pod.key.uid, step=PodStep.DELETED, deleted_at=ctx.now, gates=(), note="")


def _track_successor(ctx: StepContext, pod: PodRun) -> None:
    """Track the pod that replaces this member. It has a new UID, and the same name or a match with `tracker`."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    if ensemble is None or ctx.snapshot.pods[ensemble.key].value is None:
        return

    successor = _choose_successor(ctx, pod, ensemble)
    if successor is None:
        ctx.update_pod(pod.key.uid, step=PodStep.DELETED, successor=None, successor_node="", note="not recreated yet")
    elif not successor.node:
        _track_unscheduled(ctx, pod, successor)
    elif successor.node == ctx.node.name and ctx.node.step in _EMPTYING_STEPS and not is_node_gone(ctx):
        _queue_for_eviction(ctx, pod, successor)
    else:
        _track_scheduled(ctx, pod, successor, ensemble)


def _choose_successor(ctx: StepContext, pod: PodRun, ensemble: Ensemble) -> Pod | None:
    """Return the previously chosen successor for as long as it exists, or else the oldest candidate.

    A terminating pod comes last, but counts, because no other pod can have its name meanwhile.
    """

    def rank(candidate: Pod) -> tuple[bool, bool, float]:
        was_chosen = pod.successor is not None and candidate.uid == pod.successor.uid
        return not was_chosen, candidate.is_terminating, candidate.created_at or 0.0

    candidates = find_successors(pod.key, pod.tracker, ctx.snapshot.get_member_pods(ensemble))
    return min(candidates, key=rank, default=None)


def _queue_for_eviction(ctx: StepContext, pod: PodRun, successor: Pod) -> None:
    """Put the successor in the member's place among the pods that the current node has to lose."""
    text = f"{ctx.name_pod(successor)} was recreated on {successor.node} and will be evicted again"
    ctx.note("recreated", text, successor.key)

    requeued = PodRun(
        successor.key,
        member=True,
        step=PodStep.PENDING,
        ensemble=pod.ensemble,
        attempts=pod.attempts,
        note="recreated on the same node",
        tracker=build_replacement_tracker(successor),
    )
    ctx.update_node(pods=tuple(requeued if other.key == pod.key else other for other in ctx.node.pods))
    ctx.start_wait(WaitKey(Awaited.POD_STEP, successor.uid))


def _track_unscheduled(ctx: StepContext, pod: PodRun, successor: Pod) -> None:
    planned = ctx.state.find_planned_member(pod, ctx.node.name)
    is_planned = planned is not None and planned.placement.needs_uncordon
    # A lack of room is only a forecast until the scheduler confirms it.
    is_confirmed = successor.is_unschedulable or (planned is not None and planned.placement.pinned)
    waited = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid))
    is_stuck = successor.is_unschedulable and waited >= UNSCHEDULABLE_AFTER

    if pod.step is PodStep.UNSCHEDULABLE:
        step = pod.step
    elif (is_planned and is_confirmed) or is_stuck:
        step = PodStep.UNSCHEDULABLE
        ctx.note("unschedulable", f"{ctx.name_pod(successor)} is Pending: {_describe_outlook(ctx, pod)}", successor.key)
    else:
        step = PodStep.DELETED

    note = f"Pending: {successor.message}" if successor.message else "Pending"
    ctx.update_pod(pod.key.uid, step=step, successor=successor.key, successor_node="", note=note)


def _describe_outlook(ctx: StepContext, pod: PodRun) -> str:
    options = ctx.run.plan.options
    if pod.awaits_new_node and ctx.node.cordoned_by_us:
        return f"waiting up to {format_age(options.new_node_timeout)} for a new node"
    return "no other node can take it now"


def _track_scheduled(ctx: StepContext, pod: PodRun, successor: Pod, ensemble: Ensemble) -> None:
    if pod.successor_node != successor.node or pod.successor != successor.key or pod.step is not PodStep.SCHEDULED:
        text = f"Pod {ctx.name_pod(successor)} scheduled on {successor.node}"
        ctx.record(JournalKind.SCHEDULED, text, successor.key, {"node": successor.node, "was": pod.key.uid})
        pod = ctx.update_pod(
            pod.key.uid, step=PodStep.SCHEDULED, successor=successor.key, successor_node=successor.node, note=""
        )

    period = ctx.state.observed.stable_periods.get(successor.uid)
    stabilization = get_stabilization_period(ctx, ensemble)
    is_being_compared = find_unsettled_comparison(ctx.snapshot, successor.uid) is not None
    if has_rejoined(ctx.snapshot, ctx.state.observed.stable_periods, successor.uid, stabilization, ctx.now):
        pod = ctx.update_pod(pod.key.uid, step=PodStep.REJOINED, rejoined_at=ctx.now, note="")
        state = describe_sync_state(is_compared=ctx.run.plan.options.compares_data)
        text = f"{ctx.name_pod(successor)} rejoined, {state}{pod.describe_downtime()}"
        text += describe_budget(ctx.snapshot, successor)
        ctx.record(JournalKind.REJOINED, text, successor.key, {"was": pod.key.uid})
    elif period is None or ctx.now - period.since >= stabilization or is_being_compared:
        ctx.update_pod(pod.key.uid, note=not_rejoined_reason(ctx.snapshot, ensemble, successor, ctx.now))
    else:
        ctx.update_pod(pod.key.uid, note=describe_stabilization(ctx.now - period.since, stabilization))
