"""Follows an eviction, of a server or of an ordinary pod, from its request until the pod is deleted."""

from zktui.core.advice import command_hints
from zktui.core.kube.finalizers import format_finalizer_hint
from zktui.core.kube.objects import Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.maintenance.engine.lifecycle.finish import fail_on_timeout, fail_run
from zktui.maintenance.model.run import PodRun, PodStep
from zktui.maintenance.rules.drain_filters import check_delete_timeout
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.run_state import StepContext, find_node, find_pod
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.gates.repairs import build_out_of_service_action
from zktui.safety.journal.event import JournalKind
from zktui.safety.model.eviction_result import NO_REJECTION, EvictionOutcome, EvictionRejection, EvictionResult
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.review.clients import resolve_grace_period
from zktui.util.text import format_duration

GRACE_MARGIN = 30.0
"""Seconds beyond its grace period after which a terminating pod is overdue."""
NAME_FINALIZER_AFTER = 15.0
"""Seconds of a server's termination after which the journal names a finalizer that holds it."""
SLOW_POD_CODE = "slow-pod"


def begin_eviction(ctx: StepContext, pod: PodRun) -> EvictPod:
    """Record in the run that the pod's eviction is being sent, and return the request."""
    ctx.update_drain(evicted=ctx.state.drain.evicted | {pod.key.uid})
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    if not pod.member and observed is not None and observed.owner is not None:
        ctx.update_drain(evicted_owners=ctx.state.drain.evicted_owners | {observed.owner.uid})
    ctx.update_pod(pod.key.uid, step=PodStep.EVICT, attempts=pod.attempts + 1, retry_at=None, note="eviction requested")
    return EvictPod(pod.key, _get_grace_period(ctx, pod))


def _get_grace_period(ctx: StepContext, pod: PodRun) -> int | None:
    return resolve_grace_period(ctx.run.plan.options, is_server=pod.is_server)


def can_retry(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether an eviction can be sent. After a rejection, the delay must have passed or the PDB have changed."""
    if pod.retry_at is None or ctx.now >= pod.retry_at:
        return True
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    message, version = ctx.state.drain.rejections.get(pod.key.uid, NO_REJECTION)
    return observed is not None and bool(message and version) and _get_budget_version(ctx, observed) != version


def _get_budget_version(ctx: StepContext, pod: Pod) -> str:
    budgets = find_pod_budgets(pod, ctx.snapshot.get_budgets(pod.namespace).value or ())
    return budgets[0].resource_version if budgets else ""


def record_result(ctx: StepContext, pod: PodRun, result: EvictionResult, *, routine: bool) -> None:
    text = result.describe(ctx.name_pod(pod.key))
    ctx.record(JournalKind.REPLY, text, pod.key, {"outcome": result.outcome.value}, routine=routine)


def apply_result(ctx: StepContext, pod: PodRun, result: EvictionResult) -> None:
    """Move the pod to the step that follows the reply. A missing permission fails the run."""
    uid = pod.key.uid
    ctx.update_pod(uid, last_reply=result.message, last_outcome=result.outcome)
    match result.outcome:
        case EvictionOutcome.GRANTED:
            ctx.update_pod(uid, step=PodStep.TERMINATING, gates=(), evicted_at=ctx.now, note="terminating")
        case EvictionOutcome.UNKNOWN | EvictionOutcome.GONE:
            note = "eviction outcome unknown; checking the pod"
            ctx.update_pod(uid, retry_at=ctx.now + result.retry_delay, note=note)
        case EvictionOutcome.FORBIDDEN:
            ctx.update_pod(uid, step=PodStep.GATE)
            ctx.update_drain(evicted=ctx.state.drain.evicted - {uid})
            fail_run(ctx, "forbidden", result.describe(ctx.name_pod(pod.key)))
        case _:
            _on_rejected(ctx, pod, result)


def _on_rejected(ctx: StepContext, pod: PodRun, result: EvictionResult) -> None:
    """Return the pod to its gates, with the server's message, until the delay has passed or the PDB has changed."""
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    version = _get_budget_version(ctx, observed) if observed is not None else ""
    if result.outcome in (EvictionOutcome.THROTTLED, EvictionOutcome.NOT_SENT, EvictionOutcome.REJECTED):
        version = ""  # the PDB did not cause this, so a change in it does not end the delay
    ctx.update_drain(
        evicted=ctx.state.drain.evicted - {pod.key.uid},
        rejections={**ctx.state.drain.rejections, pod.key.uid: EvictionRejection(result.message, version)},
    )
    ctx.update_pod(pod.key.uid, step=PodStep.GATE, gates=(), retry_at=ctx.now + result.retry_delay, note=result.message)


def track_sent_evictions(ctx: StepContext) -> bool:
    """Determine the outcome of the evictions already sent, without sending any. Return False if that ends the run."""
    for pod in ctx.node.pods:
        if pod.step is PodStep.EVICT:
            _resolve_unknown_eviction(ctx, pod)
        elif pod.step is PodStep.TERMINATING:
            _track_termination(ctx, pod)
        if ctx.state.closing is not None:
            return False
    return True


def _resolve_unknown_eviction(ctx: StepContext, pod: PodRun) -> None:
    """Determine whether an eviction with an unknown outcome took effect, while the pod is not terminating.

    The request may still arrive, or may be granted with the deletion still to come. The server adds the pod's name to
    the PDB's disruptedPods before it deletes the pod, and the entry expires after two minutes.
    """
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    if observed is None or (pod.retry_at is not None and ctx.now < pod.retry_at):
        return

    budgets = ctx.snapshot.get_budgets(pod.key.namespace)
    if pod.is_server and not budgets.is_fresh(ctx.now):
        fail_on_pod_timeout(ctx, pod, f"for the outcome of the eviction of {ctx.name_pod(pod.key)}", budgets.reason)
        return
    covering = find_pod_budgets(observed, budgets.value or ())
    granting = [budget for budget in covering if observed.name in budget.disrupted_pods]
    if granting:
        note = f"listed as disrupted in PDB {granting[0].name}; the deletion may still follow"
        ctx.update_pod(pod.key.uid, note=note)
        return

    # The UID stays in `evicted`, because a server that crashed midway may have marked the pod for this eviction.
    if pod.is_server:
        ctx.note("not-evicted", f"{ctx.name_pod(pod.key)} was not evicted. Repeating the pre-eviction checks", pod.key)
    ctx.update_pod(pod.key.uid, step=PodStep.GATE, gates=(), note="")


def _track_termination(ctx: StepContext, pod: PodRun) -> None:
    node = find_node(ctx.snapshot, ctx.node.name)
    is_node_down = node is not None and node.ready is not True
    node_hint = f": {ctx.node.name} is NotReady" if is_node_down else ""
    observed = find_pod(ctx.snapshot, pod.key.uid, ctx.node.name)
    finalizer_hint = format_finalizer_hint(observed)
    hint = finalizer_hint or node_hint
    ctx.update_pod(pod.key.uid, note=f"terminating{hint}", is_held_by_finalizer=bool(finalizer_hint))
    ctx.set_message(f"{ctx.name_pod(pod.key)} is terminating{hint}")

    if observed is not None and not pod.member:
        finding = check_delete_timeout(observed, ctx.run.plan.options, ctx.timestamp)
        if finding is not None:
            ctx.note("delete-timeout", f"{ctx.name_pod(pod.key)}: {finding.text}", pod.key)
            ctx.update_pod(pod.key.uid, step=PodStep.SKIPPED, gates=(), note=finding.text)
            return

    grace = _get_grace_period(ctx, pod)
    if grace is None:
        grace = observed.spec.grace_period if observed is not None else 30
    waited = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.key.uid))
    if pod.is_server and finalizer_hint and waited >= NAME_FINALIZER_AFTER:
        text = f"Still waiting for {ctx.name_pod(pod.key)}: terminating{finalizer_hint}"
        if ctx.mark_reported(PauseReason(SLOW_POD_CODE, pod.key.uid, text)):
            ctx.note(SLOW_POD_CODE, text, pod.key)
    if waited > grace + GRACE_MARGIN:
        reason = (
            f"{ctx.name_pod(pod.key)} is still terminating after {format_duration(waited)} (grace period "
            f"{format_duration(grace)}){hint}"
        )
        _mark_overdue(ctx, pod, reason, is_node_down=is_node_down)

    name = ctx.name_pod(pod.key) if pod.member else pod.key.qualified_name
    fail_on_pod_timeout(ctx, pod, f"for {name} to terminate{finalizer_hint}")


def _mark_overdue(ctx: StepContext, pod: PodRun, reason: str, *, is_node_down: bool) -> None:
    """Give a pod that does not terminate a blocked gate, which tells the user what to do."""
    action = build_out_of_service_action(ctx.node.name) if is_node_down else None
    command = command_hints.format_kubectl("describe", "pod", pod.key.name, namespace=pod.key.namespace)
    remedy = action.text if action else f"zktui does not force-delete pods. Inspect the pod: {command}"

    since = next((gate.closed_since for gate in pod.gates), None) or ctx.now
    gate = Gate(
        name=GateName.NO_ROLLOUT,
        status=GateStatus.BLOCKED,
        evidence=reason,
        at=ctx.snapshot.at,
        remedy=remedy,
        action=action,
        closed_since=since,
    )
    ctx.update_pod(pod.key.uid, gates=(gate,), note=reason)
    ctx.set_message(reason)


def fail_on_pod_timeout(ctx: StepContext, pod: PodRun, awaited: str, detail: str = "") -> None:
    key = WaitKey(Awaited.POD_STEP, pod.key.uid)
    fail_on_timeout(ctx, key, f" waiting {awaited}. {detail}" if detail else f" waiting {awaited}")
