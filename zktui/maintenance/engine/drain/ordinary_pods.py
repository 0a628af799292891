"""Evicts the pods that do not run ZooKeeper as `kubectl drain` does: together, and whatever their PDBs predict.

Operators such as Strimzi's Drain Cleaner and KubeVirt move a pod only when they see a request for its eviction.
"""

from collections.abc import Mapping

from zktui.core.interfaces import EvictionReceipt, Reply
from zktui.core.interfaces.kube import MAX_CONCURRENT_WRITES
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import BudgetVerdict, EvictionAllowance, predict_eviction
from zktui.maintenance.engine.drain import sent_evictions
from zktui.maintenance.engine.lifecycle import lease_renewal, open_question
from zktui.maintenance.engine.lifecycle.finish import has_timed_out
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.maintenance.state.effects import EvictPod, EvictPods
from zktui.maintenance.state.run_state import StepContext, change_to_json, find_pod
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.no_rollout import check_node_ready
from zktui.safety.gates.phrases import describe_budget
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.eviction_result import EvictionOutcome, EvictionResult, classify_ordinary_reply
from zktui.safety.model.pause_reason import PauseReason
from zktui.util.structs import replace
from zktui.util.text import format_count

NAME_AFTER = 30.0
"""The seconds for which a pod holds up the drain before it is named, and between two such lines."""
_BUDGET_OUTCOMES = (EvictionOutcome.BLOCKED_BY_PDB, EvictionOutcome.MULTIPLE_PDBS)


def begin_drain(ctx: StepContext) -> None:
    """Journal the one line that stands for all of the node's ordinary pods, which have just been listed."""
    ctx.start_wait(WaitKey(Awaited.ORDINARY_PODS, ctx.node.name))
    if count := sum(pod.step.may_need_eviction for pod in ctx.node.remaining_ordinary_pods):
        ctx.note("other-pods", f"Evicting {_count_pods(ctx, count)} from {ctx.node.name}")


def _count_pods(ctx: StepContext, count: int) -> str:
    has_server = any(pod.is_server for pod in ctx.node.pods)
    return format_count(count, "other pod" if has_server else "pod")


# --- sending ----------------------------------------------------------------------------------------------------------


def announce_evictions(ctx: StepContext) -> bool:
    """Return whether the Lease announces the eviction of all remaining pods. If not, start that write."""
    return lease_renewal.announce_batch(ctx, frozenset(pod.key.uid for pod in ctx.node.remaining_ordinary_pods))


def evict_due_pods(ctx: StepContext) -> None:
    """Send as many of the due evictions as may be in flight. The next snapshot decides on the rest."""
    due: list[PodRun] = []
    for pod in ctx.node.remaining_ordinary_pods:
        observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name) if pod.step.awaits_eviction else None
        if observed is not None and _update_node_gate(ctx, pod, observed) and _is_due(ctx, pod):
            due.append(pod)
    if not due or open_question.wait_for_answer(ctx) or not announce_evictions(ctx):
        return

    due.sort(key=lambda pod: pod.attempts)  # Refused pods must not crowd out the others.
    evictions = tuple(_begin_eviction(ctx, pod) for pod in due[:MAX_CONCURRENT_WRITES])
    ctx.send_evictions(EvictPods(evictions), f"Evicting {_count_pods(ctx, len(evictions))}")


def _update_node_gate(ctx: StepContext, pod: PodRun, observed: Pod) -> bool:
    """Return whether the node is Ready. Otherwise the pod could never terminate, and it gets a gate that says so."""
    gate = check_node_ready(ctx.snapshot, observed)
    if gate is not None:
        ctx.update_pod(pod.key.uid, step=PodStep.GATE, gates=(replace(gate, closed_since=ctx.now),), note=gate.evidence)
    elif pod.gates:
        ctx.update_pod(pod.key.uid, gates=(), note="")
    return gate is None


def _is_due(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether the retry delay is over, or the PDB has opened since it refused the pod."""
    if pod.retry_at is None or ctx.now >= pod.retry_at:
        return True
    verdict = _predict(ctx, pod)
    return verdict is not None and verdict.allowance is EvictionAllowance.YES and sent_evictions.can_retry(ctx, pod)


def _predict(ctx: StepContext, pod: PodRun) -> BudgetVerdict | None:
    """Return what the pod's PDBs allow, or None if the pod or the PDBs could not be read."""
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    budgets = ctx.snapshot.get_budgets(pod.key.namespace).value
    return predict_eviction(observed, budgets) if observed is not None and budgets is not None else None


def _begin_eviction(ctx: StepContext, pod: PodRun) -> EvictPod:
    eviction = sent_evictions.begin_eviction(ctx, pod)
    if pod.last_outcome is None:  # This event also stands for the retries.
        budget = describe_budget(ctx.snapshot, find_pod(ctx.snapshot, pod.key.uid, ctx.node.name))
        text = f"Evicting {ctx.name_pod(pod.key)}{budget}"
        ctx.record(JournalKind.EVICT, text, pod.key, change_to_json(eviction), routine=True)
    return eviction


def on_replies(ctx: StepContext, replies: Mapping[EvictPod, Reply[EvictionReceipt]]) -> None:
    """Apply the replies. One that repeats the pod's last outcome is not journaled."""
    pods = {pod.key: pod for pod in ctx.node.pods}
    results: list[tuple[PodRun, EvictionResult]] = []
    for eviction, reply in replies.items():
        pod = pods[eviction.pod]
        result = classify_ordinary_reply(reply, pod.attempts)
        if result.outcome is not pod.last_outcome:
            sent_evictions.record_result(ctx, pod, result, routine=True)
        results.append((pod, result))

    # A result can end the run, so all of them are journaled first.
    for pod, result in results:
        sent_evictions.apply_result(ctx, pod, result)


# --- waiting ----------------------------------------------------------------------------------------------------------


def track_wait(ctx: StepContext) -> None:
    """Say what the drain is waiting for."""
    remaining = ctx.node.remaining_ordinary_pods
    if not remaining:
        return
    for pod in remaining:
        if pod.step is PodStep.GATE:
            ctx.update_pod(pod.key.uid, note=_describe_state(ctx, pod))
    _describe_wait(ctx, remaining)


def check_timeout(ctx: StepContext) -> None:
    """Fail the run if a pod is still not evicted at --timeout."""
    remaining = ctx.node.remaining_ordinary_pods
    for pod in remaining:
        if pod.step is PodStep.GATE and has_timed_out(ctx, WaitKey(Awaited.POD_STEP, pod.key.uid)):
            ctx.update_run(blocked=any(_is_held_by_budget(ctx, other) for other in remaining))
            awaited = f"to evict {pod.key.qualified_name}: {_describe_state(ctx, pod)}"
            sent_evictions.fail_on_pod_timeout(ctx, pod, awaited)
            return


def _is_held_by_budget(ctx: StepContext, pod: PodRun) -> bool:
    verdict = _predict(ctx, pod)
    is_closed = verdict is not None and verdict.allowance is not EvictionAllowance.YES
    return is_closed or pod.last_outcome in _BUDGET_OUTCOMES


def _describe_wait(ctx: StepContext, remaining: list[PodRun]) -> None:
    """Count the remaining pods, and name the one that matters most once it has held up the drain."""
    pod = min(remaining, key=lambda pod: (not pod.gates, pod.step is PodStep.TERMINATING, not pod.is_held_by_finalizer))
    more = f" and {format_count(len(remaining) - 1, 'more pod')}" if len(remaining) > 1 else ""
    text = f"Still waiting for {pod.key.qualified_name}{more}: {_describe_state(ctx, pod)}"
    reason = PauseReason(sent_evictions.SLOW_POD_CODE, pod.key.uid, text)

    key = WaitKey(Awaited.ORDINARY_PODS, ctx.node.name)
    is_member_leaving = any(other.member and other.step is PodStep.TERMINATING for other in ctx.node.pods)
    if is_member_leaving:
        ctx.start_wait(key)  # The pod is not what holds up the drain.
        return
    if ctx.get_wait_time(key) >= NAME_AFTER and ctx.mark_reported(reason):
        ctx.note(sent_evictions.SLOW_POD_CODE, text, pod.key)
        ctx.start_wait(key)

    is_named = reason in ctx.state.pause.reported_reasons
    ctx.set_message(text if is_named else f"Waiting for {_count_pods(ctx, len(remaining))} to leave {ctx.node.name}")


def _describe_state(ctx: StepContext, pod: PodRun) -> str:
    if pod.step is PodStep.TERMINATING or pod.gates:
        return pod.note or "terminating"
    verdict = _predict(ctx, pod)
    if pod.last_outcome in _BUDGET_OUTCOMES and verdict is not None and verdict.allowance is not EvictionAllowance.YES:
        return verdict.reason  # The API server's message says the same at three times the length.
    return pod.last_reply or pod.note or "not evicted yet"
