"""Reporting of the reasons why a member does not rejoin, in the journal and in the pod's note."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.core.diagnosis.absences import Absence, AbsenceCause
from zktui.maintenance.model.run import NodeRun, NodeStep, PodRun, PodStep
from zktui.maintenance.state.run_state import PauseReason, StepContext, find_node


def report_causes(ctx: StepContext, causes: Sequence[AbsenceCause]) -> None:
    """Add each cause to the note that `observe` has just written, and record it in the journal once."""
    node = ctx.run.node
    if node is None:
        return

    evicted = [pod for pod in node.pods if pod.member and pod.step.is_deleted]
    causes = _add_dead_nodes(ctx, evicted, causes)
    unexpected = [entry for entry in causes if not _is_pending_as_planned(entry.absence, node, evicted)]
    for entry in unexpected:
        _journal_cause(ctx, entry)

    for pod in evicted:
        matches = (entry.cause for entry in unexpected if _is_replacement(entry.absence, pod))
        _set_cause(ctx, pod, next(matches, "") if pod.step.is_down else "")


def _add_dead_nodes(ctx: StepContext, evicted: Sequence[PodRun], causes: Sequence[AbsenceCause]) -> list[AbsenceCause]:
    """Return the causes, with a dead node in place of any other cause of the same absence."""
    lookups = (_find_dead_node(ctx, pod) for pod in evicted)
    dead_nodes = [entry for entry in lookups if entry is not None]
    explained = {entry.absence.name for entry in dead_nodes}
    return dead_nodes + [entry for entry in causes if entry.absence.name not in explained]


def _is_pending_as_planned(absence: Absence, node: NodeRun, evicted: Sequence[PodRun]) -> bool:
    """Return whether the absent member has no other node, and its own is yet to be uncordoned."""
    if node.step is NodeStep.REJOIN:
        return False
    return any(pod.step is PodStep.UNSCHEDULABLE and _is_replacement(absence, pod) for pod in evicted)


def _journal_cause(ctx: StepContext, entry: AbsenceCause) -> None:
    key = entry.absence.pod.key if entry.absence.pod is not None else None
    name = ctx.qualify_name(entry.absence.owner_group.namespace, entry.absence.name)
    text = f"{name} {_describe_state(entry.absence)}: {entry.cause}"
    subject = key.uid if key else ctx.node.name
    if ctx.mark_reported(PauseReason("cause", f"{subject} {text}", text)):
        ctx.note("member-down", text, key)


def _set_cause(ctx: StepContext, pod: PodRun, cause: str) -> None:
    if cause and cause not in pod.note:
        # The note of an unscheduled pod only repeats the scheduler's message.
        is_unscheduled = pod.successor is not None and not pod.successor_node
        state = "Pending" if is_unscheduled else pod.note
        ctx.update_pod(pod.key.uid, note=f"{state}: {cause}")
    if cause != pod.cause:
        ctx.update_pod(pod.key.uid, cause=cause)


def _describe_state(absence: Absence) -> str:
    if absence.pod is None:
        return "cannot be recreated"
    return "is Pending" if absence.pod.phase == "Pending" else "is down"


def _find_dead_node(ctx: StepContext, evicted: PodRun) -> AbsenceCause | None:
    """Return the cause if the snapshot shows that the replacement's node, or the only one that fits it, is NotReady.

    The background lookup finds a dead node only for a scheduled pod, and only after some seconds.
    """
    ensemble = ctx.state.get_ensemble(evicted.ensemble)
    if ensemble is None or not evicted.step.is_down:
        return None
    pod = next((p for p in ctx.snapshot.get_member_pods(ensemble) if p.key == evicted.successor), None)
    if pod is None or pod.ready:
        return None

    planned = ctx.state.find_planned_member(evicted, ctx.node.name)
    needs_own_node = planned is not None and planned.placement.needs_uncordon
    only_fitting_node = ctx.node.name if needs_own_node else ""
    node = find_node(ctx.snapshot, pod.node or only_fitting_node)
    if node is None or node.ready is True:
        return None

    absence = Absence(ensemble.get_owner_group(pod), pod.name, pod)
    return AbsenceCause(absence, f"{node.name} is NotReady", "Kubernetes")


def _is_replacement(absence: Absence, evicted: PodRun) -> bool:
    if absence.pod is not None:
        return absence.pod.key == evicted.successor
    group = absence.owner_group
    if evicted.successor is not None or group.namespace != evicted.key.namespace:
        return False
    if group.is_statefulset:
        return absence.name == evicted.key.name
    return evicted.key.name.startswith(f"{group.name}-")
