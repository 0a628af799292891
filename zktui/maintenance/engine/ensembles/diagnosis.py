"""Reports the diagnosis of members that do not rejoin, in the journal and in the pod's note."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from zktui.core.diagnosis.diagnose import explain_members
from zktui.core.diagnosis.facts import Lookup
from zktui.core.diagnosis.problem import Problem
from zktui.core.diagnosis.rules.members import ABSENCE_CODES, MEMBER_DOWN
from zktui.core.kube.objects import Pod
from zktui.maintenance.model.run import NodeStep, PodRun, PodStep
from zktui.maintenance.rules.waived_ensembles import is_waived
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.model.pause_reason import PauseReason
from zktui.util.structs import replace

SCHEDULER_RETRY_SECONDS = 15.0
"""The time after an uncordon in which the scheduler tries a Pending pod again. It backs off for up to 10 s."""


class _Explained(NamedTuple):
    problem: Problem
    namespace: str
    pod: Pod | None


def report_causes(ctx: StepContext, lookups: Sequence[Lookup]) -> None:
    """Add each cause to the note that `observe` has just written, and record it in the journal once."""
    node = ctx.run.node
    if node is None:
        return

    evicted = [pod for pod in node.pods if pod.member and pod.step.is_deleted]
    explained = _iter_explained(ctx, evicted, lookups)
    unexpected = [entry for entry in explained if not _is_pending_as_planned(ctx, entry, evicted)]
    for entry in unexpected:
        _journal_cause(ctx, entry)

    for pod in evicted:
        matches = (entry.problem.explanation for entry in unexpected if _is_replacement(entry, pod))
        cause = next(matches, None) if pod.step.is_down else None
        _set_cause(ctx, pod, cause or "")


def _iter_explained(ctx: StepContext, evicted: Sequence[PodRun], lookups: Sequence[Lookup]) -> Iterator[_Explained]:
    if not lookups and not any(pod.step.is_down for pod in evicted):
        return

    only_nodes: dict[str, str] = {}
    for pod in evicted:
        planned = ctx.state.find_planned_member(pod, ctx.node.name)
        if pod.successor is not None and planned is not None and planned.placement.needs_uncordon:
            only_nodes[pod.successor.uid] = ctx.node.name

    for ensemble in ctx.state.ensembles:
        if is_waived(ctx.state, ensemble):
            continue
        facts = replace(ctx.snapshot.build_facts(ensemble), lookups=lookups, only_nodes=only_nodes)
        pods = {member.pod.name: member.pod for member in facts.members}
        for problem in explain_members(facts):
            yield _Explained(problem, ensemble.namespace, pods.get(problem.subject))


def _is_pending_as_planned(ctx: StepContext, entry: _Explained, evicted: Sequence[PodRun]) -> bool:
    """Return whether the member has no other node, and the scheduler is yet to see its own uncordoned."""
    pod = next((pod for pod in evicted if pod.step is PodStep.UNSCHEDULABLE and _is_replacement(entry, pod)), None)
    if pod is None:
        return False
    if ctx.node.step is not NodeStep.REJOIN:
        return True

    # Until the scheduler's next attempt, the pod keeps the refusal from before the uncordon.
    cause = entry.problem.cause
    is_refusal = cause is not None and cause.reason == "FailedScheduling"
    since_uncordon = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid))
    return is_refusal and ctx.node.uncordoned and since_uncordon < SCHEDULER_RETRY_SECONDS


def _journal_cause(ctx: StepContext, entry: _Explained) -> None:
    """Record each explanation once. A member in a crash loop changes its state every few seconds, but not that."""
    problem = entry.problem
    key = entry.pod.key if entry.pod is not None else None
    subject = key.uid if key is not None else f"{ctx.node.name} {entry.namespace}/{problem.subject}"
    if ctx.mark_reported(PauseReason("cause", f"{subject} {problem.explanation}", problem.summary)):
        code = MEMBER_DOWN if problem.code in ABSENCE_CODES else problem.code
        summary = ctx.qualify_name(entry.namespace, problem.summary)  # It starts with the member's name.
        ctx.note(code, f"{summary}: {problem.explanation}", key)


def _set_cause(ctx: StepContext, pod: PodRun, cause: str) -> None:
    if cause and cause not in pod.note:
        # The note of an unscheduled pod only repeats the scheduler's message.
        is_unscheduled = pod.successor is not None and not pod.successor_node
        state = "Pending" if is_unscheduled else pod.note
        ctx.update_pod(pod.key.uid, note=f"{state}: {cause}")
    if cause != pod.cause:
        ctx.update_pod(pod.key.uid, cause=cause)


def _is_replacement(entry: _Explained, evicted: PodRun) -> bool:
    if entry.pod is not None:
        return entry.pod.key == evicted.successor
    if evicted.successor is not None or entry.namespace != evicted.key.namespace:
        return False

    owner_kind, _, name = entry.problem.subject.rpartition("/")
    return evicted.key.name.startswith(f"{name}-") if owner_kind else evicted.key.name == name
