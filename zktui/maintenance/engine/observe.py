"""Updates of the run from a fresh snapshot: deleted pods, rejoined members, leaders and PDB status."""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.maintenance.engine import unknown_servers
from zktui.maintenance.engine.cordon_ahead import disown_cordon, track_other_cordons
from zktui.maintenance.engine.quorum_tracker import track_quorum
from zktui.maintenance.engine.unplanned import (
    add_unplanned,
    find_election_cause,
    record_succession,
    track_unplanned,
    track_updates,
)
from zktui.maintenance.gates.foreign_disruptions import track_foreign_cordons
from zktui.maintenance.gates.phrases import describe_budget, describe_stabilization
from zktui.maintenance.gates.rejoin import has_rejoined, not_rejoined_reason, track_members
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import RUN_ANNOTATION, JournalKind, NodeStep, PodRun, PodStep
from zktui.maintenance.snapshot.recreation import build_replacement_tracker, find_successors, record_siblings
from zktui.maintenance.state.run_state import StepContext, describe_gone_node, find_node, find_pod, is_node_gone
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.util.structs import replace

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
    node = ctx.run.node
    for pod in node.pods if node is not None else ():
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
            if old.uid in ctx.state.drain.evicted:
                record_succession(ctx, ensemble)
            epoch = f" (epoch {leader.zxid.epoch})" if leader.zxid is not None else ""
            previous, name = ctx.name_pod(old), ctx.name_pod(leader.pod)
            change = f"Leader re-elected: {name}" if name == previous else f"Leader changed: {previous} → {name}"
            text = ctx.label_ensemble(ensemble, f"{change}{epoch}")
            if update := causes[ensemble.key]:
                text += f", because of the rolling update of {update}"
                add_unplanned(ctx, UnplannedEvent(UnplannedKind.UPDATE, update, count=1))
            ctx.note("leader-changed", text, leader.pod)
    ctx.update_observed(leaders=leaders)


def _record_budgets(ctx: StepContext) -> None:
    budget_counts = dict(ctx.state.observed.budget_counts)
    for ensemble in ctx.state.ensembles:
        namespaces = sorted({part.namespace for part in ensemble.parts})
        budgets = [budget for namespace in namespaces for budget in ctx.snapshot.get_budgets(namespace).value or ()]
        covering = {b.uid: b for pod in ctx.snapshot.get_member_pods(ensemble) for b in find_pod_budgets(pod, budgets)}
        for uid, budget in covering.items():
            counts = (budget.disruptions_allowed, budget.current_healthy, budget.desired_healthy, budget.expected_pods)
            if budget_counts.get(uid) != counts:
                budget_counts[uid] = counts
                allowed = f"{budget.disruptions_allowed} disruption{'' if budget.disruptions_allowed == 1 else 's'}"
                name = ctx.qualify_name(budget.namespace, budget.name)
                health = f"{budget.current_healthy} healthy, minimum {budget.desired_healthy}"
                text = f"PDB {name} allows {allowed} ({health})"
                data = dict(zip(("allowed", "current", "desired", "expected"), counts, strict=True))
                ctx.record(JournalKind.BUDGET, text, data=data | {"budget": budget.name, "namespace": budget.namespace})
    ctx.update_observed(budget_counts=budget_counts)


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
    in_flight = node.step is NodeStep.CORDON or (
        node.step is NodeStep.ACQUIRE and node.name in ctx.state.cordon.unconfirmed
    )
    if observed is None or in_flight:
        return
    if observed.uid == node.uid and not observed.unschedulable:
        # This run's uncordon removes the run's id in the same request, while kubectl uncordon leaves it.
        is_releasing = node.step is NodeStep.UNCORDON or ctx.state.drain.give_back_reason
        by_us = is_releasing and ctx.state.cordon.attempts and RUN_ANNOTATION not in observed.annotations
        author = "by this run (the reply was lost)" if by_us else "by someone else"
        ctx.note("uncordon-confirmed" if by_us else "foreign-uncordon", f"{node.name} was uncordoned {author}")
        ctx.update_node(cordoned_by_us=False)
    elif not ctx.has_own_cordon(observed):
        text = f"{node.name} was uncordoned and cordoned again by someone else"
        disown_cordon(ctx, observed, "foreign-uncordon", text)
        ctx.update_drain(pods_listed=False)  # pods may have landed in between


def _track_pod(ctx: StepContext, pod: PodRun) -> None:
    node = ctx.node.name
    node_pods = ctx.snapshot.pods_by_node.get(node)
    ensemble_pods = ctx.snapshot.pods.get(pod.ensemble) if pod.ensemble is not None else None
    # Both lists are needed, because a relabeled pod leaves the ensemble's list but still runs on the node.
    lists_known = (
        node_pods is not None
        and node_pods.value is not None
        and (not pod.member or (ensemble_pods is not None and bool(ensemble_pods.value)))
    )
    observed = find_pod(ctx.snapshot, pod.pod.uid, node)
    if (
        pod.tracker is not None
        and observed is not None
        and not observed.is_terminating
        and ensemble_pods is not None
        and ensemble_pods.value
    ):
        pod = ctx.update_pod(pod.pod.uid, tracker=record_siblings(pod.tracker, pod.pod, ensemble_pods.value))
    if pod.step in (PodStep.PENDING, PodStep.GATE, PodStep.EVICT, PodStep.TERMINATING):
        if observed is None and lists_known:
            by_us = pod.pod.uid in ctx.state.drain.evicted
            text = f"Pod {ctx.name_pod(pod.pod)} deleted{'' if by_us else ', not by this run'}"
            ctx.record(JournalKind.DELETED, text, pod.pod, {"evicted": by_us}, routine=by_us or not pod.is_server)
            pod = ctx.update_pod(pod.pod.uid, step=PodStep.DELETED, deleted_at=ctx.now, gates=(), note="")
        elif observed is not None and observed.is_terminating and pod.step is not PodStep.TERMINATING:
            text = f"{ctx.name_pod(pod.pod)} is already terminating; no eviction needed"
            ctx.note("already-terminating", text, pod.pod, routine=not pod.is_server)
            ctx.update_pod(pod.pod.uid, step=PodStep.TERMINATING, gates=(), note="terminating")
    if pod.member and pod.step.is_deleted and pod.step is not PodStep.REJOINED:
        _track_successor(ctx, pod)


def _track_successor(ctx: StepContext, pod: PodRun) -> None:
    """Track the pod that replaces this member. It has a new UID, and the same name or a match with `tracker`."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    if ensemble is None or ctx.snapshot.pods[ensemble.key].value is None:
        return
    candidates = find_successors(pod.pod, pod.tracker, ctx.snapshot.get_member_pods(ensemble))
    # Keep the previously chosen successor for as long as it exists.
    candidates.sort(
        key=lambda p: (pod.successor is None or p.uid != pod.successor.uid, p.is_terminating, p.created_at or 0.0)
    )
    if not candidates:
        note = "not recreated yet"
        ctx.update_pod(pod.pod.uid, step=PodStep.DELETED, successor=None, successor_node="", note=note)
        return
    # No other pod can have this name while one is terminating.
    successor = candidates[0]
    if not successor.node:
        _track_unscheduled(ctx, pod, successor)
    elif successor.node == ctx.node.name and ctx.node.step in _EMPTYING_STEPS and not is_node_gone(ctx):
        text = f"{ctx.name_pod(successor)} was recreated on {successor.node} and will be evicted again"
        ctx.note("recreated", text, successor.key)
        requeued = PodRun(
            successor.key, True, PodStep.PENDING, pod.ensemble, attempts=pod.attempts, note="recreated on the same node"
        )
        requeued = replace(requeued, tracker=build_replacement_tracker(successor))
        pods = tuple(requeued if p.pod == pod.pod else p for p in ctx.node.pods)
        ctx.update_node(pods=pods)
        ctx.start_wait(WaitKey(Awaited.POD_STEP, successor.uid))
    else:
        _track_scheduled(ctx, pod, successor, ensemble)


def _track_unscheduled(ctx: StepContext, pod: PodRun, successor: Pod) -> None:
    planned = ctx.state.find_planned_member(pod, ctx.node.name)
    expected = planned is not None and planned.placement.needs_uncordon
    step = pod.step if pod.step is PodStep.UNSCHEDULABLE else PodStep.DELETED
    waited = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.pod.uid))
    if expected or (successor.is_unschedulable and waited >= UNSCHEDULABLE_AFTER):
        step = PodStep.UNSCHEDULABLE
    note = f"Pending{': ' + successor.message if successor.message else ''}"
    if step is PodStep.UNSCHEDULABLE and pod.step is not PodStep.UNSCHEDULABLE:
        text = f"{ctx.name_pod(successor)} is Pending: no node can take it until one is uncordoned"
        ctx.note("unschedulable", text, successor.key)
    ctx.update_pod(pod.pod.uid, step=step, successor=successor.key, successor_node="", note=note)


def _track_scheduled(ctx: StepContext, pod: PodRun, successor: Pod, ensemble: Ensemble) -> None:
    if pod.successor_node != successor.node or pod.successor != successor.key or pod.step is not PodStep.SCHEDULED:
        text = f"Pod {ctx.name_pod(successor)} scheduled on {successor.node}"
        ctx.record(JournalKind.SCHEDULED, text, successor.key, {"node": successor.node, "was": pod.pod.uid})
        pod = ctx.update_pod(
            pod.pod.uid, step=PodStep.SCHEDULED, successor=successor.key, successor_node=successor.node, note=""
        )
    period = ctx.state.observed.stable_periods.get(successor.uid)
    stabilization = get_stabilization_period(ctx, ensemble)
    if has_rejoined(ctx.snapshot, ctx.state.observed.stable_periods, successor.uid, stabilization, ctx.now):
        pod = ctx.update_pod(pod.pod.uid, step=PodStep.REJOINED, rejoined_at=ctx.now, note="")
        text = f"{ctx.name_pod(successor)} rejoined, in sync{pod.describe_downtime()}"
        text += describe_budget(ctx.snapshot, successor)
        ctx.record(JournalKind.REJOINED, text, successor.key, {"was": pod.pod.uid})
    elif period is None or ctx.now - period.since >= stabilization:
        ctx.update_pod(pod.pod.uid, note=not_rejoined_reason(ctx.snapshot, ensemble, successor, ctx.now))
    else:
        ctx.update_pod(pod.pod.uid, note=describe_stabilization(ctx.now - period.since, stabilization))
