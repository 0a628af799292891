"""The checks that a member has its data after its move: that of the others, or its own if it is the only copy."""

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.data_comparison import DATA_DIFFERS
from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.ensembles.unplanned import add_unplanned
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.model.outcome import UnplannedEvent, UnplannedKind
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.state.run_state import StepContext
from zktui.safety.gates.data_loss import is_loss_accepted, is_only_copy
from zktui.safety.gates.member_health import describe_ending, find_difference
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.recreation import find_successors


def fail_if_data_differs(ctx: StepContext) -> None:
    """End the run if a member is to be evicted or to rejoin, and its ensemble's data differs. No wait would mend that.

    A node that is being maintained is uncordoned first.
    """
    node = ctx.run.node
    if node is None or node.step in (NodeStep.HOLD, NodeStep.UNCORDON) or ctx.state.start.abandoning:
        return

    for pod in node.pods:
        ensemble = ctx.state.get_ensemble(pod.ensemble)
        if ensemble is None or not (pod.step.awaits_eviction or pod.step is PodStep.SCHEDULED):
            continue
        if comparison := find_difference(ctx.snapshot, ensemble):
            fail_run(ctx, DATA_DIFFERS, describe_ending(ensemble, comparison))


def check_data(ctx: StepContext) -> None:
    """Record the watermark of each member with the only copy, and compare it with its replacement's first reply."""
    node = ctx.run.node
    if node is None:
        return

    for pod in node.pods:
        ensemble = ctx.state.get_ensemble(pod.ensemble)
        if ensemble is None or pod.step in (PodStep.IGNORED, PodStep.SKIPPED):
            continue
        if pod.watermark is not None and _verify_replacement(ctx, ensemble, pod, pod.watermark):
            ctx.update_pod(pod.key.uid, watermark=None)
        else:
            ctx.update_pod(pod.key.uid, watermark=_update_watermark(ctx.snapshot, ensemble, pod))


def _update_watermark(snapshot: ClusterSnapshot, ensemble: Ensemble, pod: PodRun) -> Watermark | None:
    """Return the member's new watermark, or None if it needs none.

    The need is decided before the eviction, while the other members are undisturbed.
    """
    original = next((p for p in snapshot.get_member_pods(ensemble) if p.uid == pod.key.uid), None)
    if original is None or original.uid not in snapshot.reports:
        return pod.watermark

    is_needed = is_only_copy(snapshot, ensemble, original) if pod.step.awaits_eviction else pod.watermark is not None
    return take_watermark(snapshot.reports[original.uid], pod.watermark) if is_needed else None


def _verify_replacement(ctx: StepContext, ensemble: Ensemble, pod: PodRun, before: Watermark) -> bool:
    """Fail the run if the replacement has lost data. Return False while no replacement is serving."""
    for replacement in find_successors(pod.key, pod.tracker, ctx.snapshot.get_member_pods(ensemble)):
        report = ctx.snapshot.reports.get(replacement.uid)
        after = take_watermark(report) if report is not None else None
        if report is None or after is None:
            continue
        if report.mode is not ServerMode.FOLLOWER:  # A follower has the data of another voter.
            _check_for_loss(ctx, ensemble, pod, replacement, before=before, after=after)
        return True
    return False


def _check_for_loss(
    ctx: StepContext, ensemble: Ensemble, pod: PodRun, replacement: Pod, *, before: Watermark, after: Watermark
) -> None:
    result = compare_watermarks(before, after)
    name = ctx.name_pod(replacement)
    planned = ctx.state.find_planned_member(pod, ctx.node.name)

    if result.warning:
        ctx.note("data-unchecked", f"Warning: cannot check {name} for data loss: {result.warning}", replacement.key)
    elif result.loss and is_loss_accepted(ctx.snapshot, ensemble, replacement, ctx.run.plan.options, planned):
        ctx.note(UnplannedKind.DATA_LOST.value, f"{name} lost data (acknowledged): {result.loss}", replacement.key)
        add_unplanned(ctx, UnplannedEvent(UnplannedKind.DATA_LOST, names=(name,)))
    elif result.loss:
        advice = "Stop its clients, and restore the data from a backup or from its old node"
        fail_run(ctx, "data-loss", f"Data loss on {name}: {result.loss}. No other voter has a copy. {advice}")
