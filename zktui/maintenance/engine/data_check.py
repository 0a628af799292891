"""Verifies that a member with the only copy of the data still has it after its move."""

from __future__ import annotations

from zktui.core.zookeeper.data_watermark import Watermark, compare_watermarks, take_watermark
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.finish import fail
from zktui.maintenance.gates.data_loss import is_loss_accepted, is_only_copy
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.maintenance.snapshot.cluster_snapshot import Facts
from zktui.maintenance.snapshot.recreation import successors
from zktui.maintenance.state.run_state import Turn


def check_data(turn: Turn) -> None:
    """Record each such member's watermark while it runs, and compare it with its replacement's first answer."""
    node = turn.run.node
    for pod in node.pods if node is not None else ():
        ensemble = turn.state.ensemble(pod.ensemble)
        if ensemble is None or pod.step in (PodStep.STAYS, PodStep.SKIPPED):
            continue
        if pod.watermark is not None and _compare(turn, ensemble, pod, pod.watermark):
            turn.set_pod(pod.pod.uid, watermark=None)
        else:
            turn.set_pod(pod.pod.uid, watermark=_update_watermark(turn.facts, ensemble, pod))


def _update_watermark(facts: Facts, ensemble: Ensemble, pod: PodRun) -> Watermark | None:
    """Whether a member needs a watermark is decided before its eviction, while the other members are undisturbed."""
    original = next((p for p in facts.members_pods(ensemble) if p.uid == pod.pod.uid), None)
    if original is None or original.uid not in facts.reports:
        return pod.watermark
    is_needed = is_only_copy(facts, ensemble, original) if pod.step.open else pod.watermark is not None
    return take_watermark(facts.reports[original.uid], pod.watermark) if is_needed else None


def _compare(turn: Turn, ensemble: Ensemble, pod: PodRun, before: Watermark) -> bool:
    """Fail the run if the replacement has lost data. Return False while no replacement is serving."""
    for replacement in successors(pod.pod, pod.line, turn.facts.members_pods(ensemble)):
        report = turn.facts.reports.get(replacement.uid)
        after = take_watermark(report) if report is not None else None
        if report is None or after is None:
            continue
        if report.mode is ServerMode.FOLLOWER:  # It has the data of another voter.
            return True
        result, name = compare_watermarks(before, after), replacement.name
        planned = turn.state.planned(pod, turn.node.name)
        if result.warning:
            turn.say("note", f"Warning: {name} could not be checked for data loss: {result.warning}", replacement.key)
        elif result.loss and is_loss_accepted(turn.facts, ensemble, replacement, turn.run.plan.options, planned):
            turn.say("note", f"{name} lost data, as acknowledged: {result.loss}", replacement.key)
        elif result.loss:
            advice = "Stop its clients, and restore the data from a backup or from its old node"
            fail(turn, f"Data loss on {name}: {result.loss}, and no other voter holds a copy. {advice}")
        return True
    return False
