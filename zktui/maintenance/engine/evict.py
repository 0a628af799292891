"""The drain of the current node, members last. Each eviction is sent once, and its outcome is then determined."""

from __future__ import annotations

from collections.abc import Mapping

from zktui.core import command_hints
from zktui.core.interfaces import EvictionReceipt, Reply
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.kube.pdb import EvictionAllowance, find_pod_budgets, predict_eviction
from zktui.core.zookeeper.types import Ensemble, ServerMode, ServerRole
from zktui.maintenance.engine import lease_renewal, unknown_servers
from zktui.maintenance.engine.finish import fail_on_timeout, fail_run
from zktui.maintenance.gates.evaluate import GateInput, MovedMember, evaluate_gates
from zktui.maintenance.gates.no_rollout import check_node_ready
from zktui.maintenance.gates.phrases import describe_budget
from zktui.maintenance.gates.quorum_rule import is_unavoidable_outage
from zktui.maintenance.gates.remediations import build_out_of_service_action
from zktui.maintenance.model.eviction_result import EvictionOutcome, EvictionResult, classify_reply
from zktui.maintenance.model.grace_period import resolve_grace_period
from zktui.maintenance.model.options import HoldKind
from zktui.maintenance.model.plan import Gate, GateName, GateStatus
from zktui.maintenance.model.run import JournalKind, NodeStep, PodRun, PodStep
from zktui.maintenance.snapshot.drain_filters import check_delete_timeout
from zktui.maintenance.snapshot.restart_facts import STORAGE_MAX_AGE
from zktui.maintenance.state.effects import EvictPod
from zktui.maintenance.state.run_state import StepContext, find_node, find_pod
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.util.structs import replace
from zktui.util.text import format_duration

GRACE_MARGIN = 30.0
"""Seconds beyond its grace period after which a terminating pod is overdue."""


def advance_drain(ctx: StepContext) -> bool:
    """Take the next step for the current node's pods. Return True once every pod to be evicted is deleted."""
    if not track_sent_evictions(ctx):
        return False
    others = [p for p in ctx.node.pods if not p.member and not p.step.is_finished]
    if others:
        _evict_next_other(ctx, others)
        return False
    members = [p for p in ctx.node.pods if p.member and not p.step.is_finished]
    if any(p.step in (PodStep.EVICT, PodStep.TERMINATING) for p in members):
        return False
    if members:
        if ctx.state.scope is not None and ctx.state.scope.for_gates:
            _evict_next_member(ctx, members)
        return False
    return True


def find_next_pod(ctx: StepContext) -> PodRun | None:
    """Return the pod that `advance_drain` would evict first if all gates were open."""
    others = [p for p in ctx.node.pods if not p.member and p.step.awaits_eviction]
    return next(iter(others or order_members(ctx, [p for p in ctx.node.pods if p.member])), None)


def is_eviction_imminent(ctx: StepContext) -> bool:
    """Return whether the Lease announces the eviction of a pod with open gates, which the next snapshot decides."""
    node, intent = ctx.run.node, ctx.state.intent
    if node is None or intent is None or intent[0] != "evict":
        return False
    return any(pod.pod.uid == intent[1] and all(gate.is_open for gate in pod.gates) for pod in node.pods)


def get_storage_max_age(ctx: StepContext, *, uncached: bool) -> float | None:
    """Return how old the restart facts may be in the next snapshot, or None if no gate needs them.

    Disks and dependencies are read anew for each snapshot that can decide the eviction of a member.
    """
    node, snapshot = ctx.run.node, ctx.state.snapshot
    if node is None:
        return None
    if node.step.is_untouched:  # Its pods may not be listed yet, and the gates decide on the cordon too.
        pods = (pod for e in ctx.state.ensembles for pod in snapshot.get_member_pods(e)) if snapshot else ()
        return STORAGE_MAX_AGE if any(pod.node == node.name for pod in pods) else None
    if not any(pod.member and pod.step.awaits_eviction for pod in node.pods):
        return None
    others_come_first = any(not pod.member and pod.step.awaits_eviction for pod in node.pods)
    return 0.0 if uncached and not others_come_first else STORAGE_MAX_AGE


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


def order_members(ctx: StepContext, members: list[PodRun]) -> list[PodRun]:
    """Sort the members still to be evicted: schedulable ones first, then observers before voters and the leader last.

    The order is a preference, and is decided again before each step.
    """

    def sort_key(pod: PodRun) -> tuple[bool, bool, bool, str]:
        report = ctx.snapshot.reports.get(pod.pod.uid)
        planned = ctx.state.find_planned_member(pod, ctx.node.name)
        ensemble = ctx.state.get_ensemble(pod.ensemble)
        members = ctx.snapshot.list_members(ensemble) if ensemble is not None else ()
        server = next((m.server for m in members if m.pod.uid == pod.pod.uid), None)
        voter = server is None or server.role is ServerRole.PARTICIPANT
        needs_uncordon = planned is not None and planned.placement.needs_uncordon
        return (needs_uncordon, report is not None and report.mode is ServerMode.LEADER, voter, pod.pod.name)

    return sorted((p for p in members if p.step.awaits_eviction), key=sort_key)


def build_gate_input(ctx: StepContext, ensemble: Ensemble, pod: PodKey) -> GateInput:
    """Return what the gates need to know of the run, for a member that is stopped in place."""
    state = ctx.state
    request = GateInput(
        ensemble, pod, "", ctx.run.plan.options, state.holder, state.leases.held, evicted=state.drain.evicted
    )
    return replace(request, stable_since={uid: period.since for uid, period in state.observed.stable_periods.items()})


def evaluate_member_gates(ctx: StepContext, pod: PodRun) -> tuple[Gate, ...]:
    """Evaluate the member's gates, and add how long each has been closed and whether it is overridden."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    assert ensemble is not None, "every member belongs to one of the plan's ensembles"
    run, node = ctx.run, ctx.node
    moved: dict[tuple[str, str], MovedMember] = {}
    for other in (p for n in run.nodes for p in n.pods if p.member and p.ensemble is not None):
        is_same_pod = (other.pod.namespace, other.pod.name) == (pod.pod.namespace, pod.pod.name)
        if (other.step is PodStep.TERMINATING or other.step.is_deleted) and not is_same_pod and other.ensemble:
            successor = other.successor.uid if other.successor is not None else ""
            key = (other.ensemble.uid, f"{other.pod.namespace}/{other.pod.name}")
            moved[key] = MovedMember(other.pod.name, other.ensemble.uid, other.step, successor)
    request = replace(
        build_gate_input(ctx, ensemble, pod.pod),
        node=node.name,
        planned=ctx.state.find_planned_member(pod, node.name),
        moved=tuple(moved.values()),
        last_rejection=ctx.state.drain.rejections.get(pod.pod.uid, ("", "")),
        stays_cordoned=run.plan.options.hold.kind is HoldKind.LEAVE and run.is_on_last_node,
        left_cordoned=frozenset(n.name for n in run.nodes if n.step is NodeStep.LEFT_CORDONED),
    )
    closed_since: Mapping[GateName, float | None] = {gate.name: gate.closed_since for gate in pod.gates}
    return tuple(
        _with_history(ctx, pod, gate, closed_since.get(gate.name))
        for gate in evaluate_gates(ctx.snapshot, request, ctx.now)
    )


def _with_history(ctx: StepContext, pod: PodRun, gate: Gate, closed_since: float | None) -> Gate:
    if gate.status is GateStatus.OK:
        return gate
    overridden = (pod.pod.uid, gate.name) in ctx.state.drain.overrides and not gate.final
    return replace(gate, closed_since=closed_since if closed_since is not None else ctx.now, overridden=overridden)


def update_gates(ctx: StepContext, pod: PodRun) -> bool:
    """Evaluate a member's gates and store them in the run. Return whether all are open."""
    gates = evaluate_member_gates(ctx, pod)
    closed = [gate for gate in gates if not gate.is_open]
    note = closed[0].evidence if closed else ""
    already_blocked = {gate.name for gate in pod.gates if gate.status is GateStatus.BLOCKED}
    for gate in closed:
        if gate.status is GateStatus.BLOCKED and gate.name not in already_blocked:
            text = f'Eviction of {ctx.name_pod(pod.pod)} blocked by check "{gate.name.label}". {gate.evidence}'
            ctx.record(JournalKind.GATE, text, pod.pod, {"gate": gate.name.value})
    ctx.update_pod(
        pod.pod.uid, step=PodStep.GATE, gates=gates, note=note, outage_accepted=_is_outage_accepted(ctx, pod)
    )
    if closed:
        ctx.set_message(f"Waiting to evict {ctx.name_pod(pod.pod)}. {closed[0].evidence}")
        _fail_on_timeout(ctx, pod, f"to evict {ctx.name_pod(pod.pod)}", closed[0].evidence)
    return not closed


def _is_outage_accepted(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether the member passes the quorum gate only by an override or by --accept-outage."""
    ensemble = ctx.state.get_ensemble(pod.ensemble)
    if (pod.pod.uid, GateName.QUORUM) in ctx.state.drain.overrides:
        return True
    accepts = ctx.run.plan.options.accept_outage
    return accepts and ensemble is not None and is_unavoidable_outage(ctx.snapshot, ensemble, pod.pod.uid)


def can_start_drain(ctx: StepContext) -> bool:
    """Return whether the node can be cordoned: one of its members can be evicted, or it has no members."""
    if not unknown_servers.can_start_drain(ctx):
        return False
    members = order_members(ctx, [p for p in ctx.node.pods if p.member])
    return not members or _choose_member(ctx, members) is not None


def _choose_member(ctx: StepContext, ordered: list[PodRun]) -> PodRun | None:
    """Return the first member whose gates are all open, so that a blocked follower does not hold up the others.

    If there is none, show the gates of the first member, which is the one to wait for.
    """
    evictable = [
        pod for pod in ordered if all(gate.is_open for gate in evaluate_member_gates(ctx, pod)) and _can_retry(ctx, pod)
    ]
    shown = (evictable or ordered)[0]
    for other in ordered:
        if other.pod != shown.pod and other.step is PodStep.GATE:
            ctx.update_pod(other.pod.uid, step=PodStep.PENDING, gates=(), note="")
    return shown if update_gates(ctx, shown) and evictable else None


def _evict_next_member(ctx: StepContext, members: list[PodRun]) -> None:
    ordered = order_members(ctx, members)
    chosen = _choose_member(ctx, ordered)
    if chosen is not None:
        if lease_renewal.announce_intent(ctx, "evict", chosen.pod.uid) and _is_snapshot_uncached(ctx):
            _evict(ctx, chosen)
    elif all(gate.is_open for pod in ctx.node.pods if pod.pod == ordered[0].pod for gate in pod.gates):
        ctx.set_message(
            f"Retrying the eviction of {ctx.name_pod(ordered[0].pod)} shortly. Last reply: {ordered[0].last_reply}"
        )
        _fail_on_timeout(ctx, ordered[0], f"to evict {ctx.name_pod(ordered[0].pod)}")


def _get_budget_version(ctx: StepContext, pod: Pod) -> str:
    budgets = find_pod_budgets(pod, ctx.snapshot.get_budgets(pod.namespace).value or ())
    return budgets[0].resource_version if budgets else ""


def _can_retry(ctx: StepContext, pod: PodRun) -> bool:
    """Return whether an eviction can be sent. After a rejection, the delay must have passed or the PDB have changed."""
    if pod.retry_at is None or ctx.now >= pod.retry_at:
        return True
    observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
    message, version = ctx.state.drain.rejections.get(pod.pod.uid, ("", ""))
    return observed is not None and bool(message and version) and _get_budget_version(ctx, observed) != version


def _evict_next_other(ctx: StepContext, others: list[PodRun]) -> None:
    """Evict at most one pod that is not a member. A pod blocked by its PDB does not hold up the next one."""
    for pod in others:
        if not pod.step.awaits_eviction or not _can_retry(ctx, pod):
            continue
        observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
        if observed is None:
            continue
        if (gate := _check_other_pod(ctx, observed)) is None:
            gate = unknown_servers.check_gate(ctx, pod)
        elif pod.unknown_server is not None:
            gate = replace(gate, final=True)  # an override applies only to the server's own gate
        if gate is not None and not gate.is_open:
            ctx.update_pod(pod.pod.uid, step=PodStep.GATE, gates=(gate,), note=gate.evidence)
            continue
        if pod.gates:
            ctx.update_pod(pod.pod.uid, gates=(), note="")
        if lease_renewal.announce_intent(ctx, "evict", pod.pod.uid) and _is_snapshot_uncached(ctx):
            _evict(ctx, pod)
        return
    waiting = next((p for p in ctx.node.pods if not p.member and not p.step.is_finished), others[0])
    ctx.set_message(
        f"Waiting for {ctx.name_pod(waiting.pod)} to be evicted: {waiting.note or waiting.last_reply or 'terminating'}"
    )
    for pod in others:
        if pod.step.awaits_eviction:
            _fail_on_timeout(ctx, pod, f"to evict {ctx.name_pod(pod.pod)}")


def _is_snapshot_uncached(ctx: StepContext) -> bool:
    """Return whether the members' pods, PDBs and StatefulSets were read directly, as an eviction requires.

    A watch may lag. If they came from one, a direct read follows immediately.
    """
    scope = ctx.state.scope
    return scope is None or not scope.for_gates or scope.uncached


def _check_other_pod(ctx: StepContext, pod: Pod) -> Gate | None:
    """Return a closed gate if the pod's node is not Ready or its PDB forbids the eviction.

    If the PDBs could not be read, the decision is left to the API server.
    """
    if (not_ready_gate := check_node_ready(ctx.snapshot, pod)) is not None:
        return replace(not_ready_gate, closed_since=ctx.now)
    budgets = ctx.snapshot.get_budgets(pod.namespace)
    if not budgets.is_fresh(ctx.now):
        return None
    verdict = predict_eviction(pod, budgets.value or ())
    if verdict.allowance is EvictionAllowance.YES:
        return None
    status = GateStatus.BLOCKED if verdict.allowance is EvictionAllowance.MULTIPLE_BUDGETS else GateStatus.WAITING
    return Gate(GateName.BUDGET, status, verdict.reason, budgets.at, closed_since=ctx.now)


def _evict(ctx: StepContext, pod: PodRun) -> None:
    grace = _get_grace_period(ctx, pod)
    ctx.update_drain(evicted=ctx.state.drain.evicted | {pod.pod.uid})
    observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
    if not pod.member and observed is not None and observed.owner is not None:
        ctx.update_drain(evicted_owners=ctx.state.drain.evicted_owners | {observed.owner.uid})
    ctx.update_pod(pod.pod.uid, step=PodStep.EVICT, attempts=pod.attempts + 1, retry_at=None, note="eviction requested")
    ctx.set_message(f"Evicting {ctx.name_pod(pod.pod)}")
    text = ctx.run.message + describe_budget(ctx.snapshot, observed)
    ctx.send(EvictPod(pod.pod, grace), JournalKind.EVICT, text, pod.pod)


def _get_grace_period(ctx: StepContext, pod: PodRun) -> int | None:
    return resolve_grace_period(ctx.run.plan.options, is_server=pod.member or pod.unknown_server is not None)


def on_reply(ctx: StepContext, change: EvictPod, reply: Reply[EvictionReceipt]) -> None:
    """Apply the reply to an eviction. Nothing is sent until the next snapshot has been read."""
    pod = next((p for p in ctx.node.pods if p.pod == change.pod), None)
    if pod is None:
        return
    result = classify_reply(reply, pod.attempts)
    text, is_granted = result.describe(ctx.name_pod(pod.pod)), result.outcome is EvictionOutcome.GRANTED
    ctx.record(JournalKind.REPLY, text, pod.pod, {"outcome": result.outcome.value}, routine=is_granted)
    match result.outcome:
        case EvictionOutcome.GRANTED:
            ctx.update_pod(
                pod.pod.uid,
                step=PodStep.TERMINATING,
                gates=(),
                evicted_at=ctx.now,
                last_reply=result.message,
                note="terminating",
            )
        case EvictionOutcome.UNKNOWN | EvictionOutcome.GONE:
            note = "eviction outcome unknown; checking the pod"
            ctx.update_pod(pod.pod.uid, last_reply=result.message, retry_at=ctx.now + result.retry_delay, note=note)
        case EvictionOutcome.FORBIDDEN:
            ctx.update_pod(pod.pod.uid, step=PodStep.GATE, last_reply=result.message)
            ctx.update_drain(evicted=ctx.state.drain.evicted - {pod.pod.uid})
            fail_run(ctx, "forbidden", text)
        case _:
            _on_rejected(ctx, pod, result)


def _on_rejected(ctx: StepContext, pod: PodRun, result: EvictionResult) -> None:
    """Return the pod to its gates, with the server's message, until the delay has passed or the PDB has changed."""
    observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
    version = _get_budget_version(ctx, observed) if observed is not None else ""
    if result.outcome in (EvictionOutcome.THROTTLED, EvictionOutcome.NOT_SENT, EvictionOutcome.REJECTED):
        version = ""  # the PDB did not cause this, so a change in it does not end the delay
    ctx.update_drain(
        evicted=ctx.state.drain.evicted - {pod.pod.uid},
        rejections={**ctx.state.drain.rejections, pod.pod.uid: (result.message, version)},
    )
    ctx.update_pod(
        pod.pod.uid,
        step=PodStep.GATE,
        gates=(),
        last_reply=result.message,
        retry_at=ctx.now + result.retry_delay,
        note=result.message,
    )


def _resolve_unknown_eviction(ctx: StepContext, pod: PodRun) -> None:
    """Determine whether an eviction with an unknown outcome took effect, while the pod is not terminating.

    The request may still arrive, or may be granted with the deletion still to come. The server adds the pod's name to
    the PDB's disruptedPods before it deletes the pod, and the entry expires after two minutes.
    """
    observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
    if observed is None or (pod.retry_at is not None and ctx.now < pod.retry_at):
        return
    budgets = ctx.snapshot.get_budgets(pod.pod.namespace)
    if not budgets.is_fresh(ctx.now):
        _fail_on_timeout(ctx, pod, f"for the outcome of the eviction of {ctx.name_pod(pod.pod)}", budgets.reason)
        return
    granting = [b for b in find_pod_budgets(observed, budgets.value or ()) if observed.name in b.disrupted_pods]
    if granting:
        note = f"listed as disrupted in PDB {granting[0].name}; the deletion may still follow"
        ctx.update_pod(pod.pod.uid, note=note)
        return
    # The UID stays in `evicted`, because a server that crashed midway may have marked the pod for this eviction.
    ctx.note("not-evicted", f"{ctx.name_pod(pod.pod)} was not evicted. Repeating the pre-eviction checks", pod.pod)
    ctx.update_pod(pod.pod.uid, step=PodStep.GATE, gates=(), note="")


def _track_termination(ctx: StepContext, pod: PodRun) -> None:
    observed = find_pod(ctx.snapshot, pod.pod.uid, ctx.node.name)
    grace = _get_grace_period(ctx, pod)
    if grace is None:
        grace = observed.spec.grace_period if observed is not None else 30
    time_limit = grace + GRACE_MARGIN
    waited = ctx.get_wait_time(WaitKey(Awaited.POD_STEP, pod.pod.uid))
    node = find_node(ctx.snapshot, ctx.node.name)
    not_ready = node is not None and node.ready is not True
    node_hint = f": {ctx.node.name} is NotReady" if not_ready else ""
    ctx.update_pod(pod.pod.uid, note=f"terminating{node_hint}")
    ctx.set_message(f"{ctx.name_pod(pod.pod)} is terminating{node_hint}")
    overdue_finding = (
        check_delete_timeout(observed, ctx.run.plan.options, ctx.timestamp)
        if observed is not None and not pod.member
        else None
    )
    if overdue_finding is not None:
        ctx.note("delete-timeout", f"{ctx.name_pod(pod.pod)}: {overdue_finding.text}", pod.pod)
        ctx.update_pod(pod.pod.uid, step=PodStep.SKIPPED, gates=(), note=overdue_finding.text)
        return
    if waited > time_limit:
        reason = (
            f"{ctx.name_pod(pod.pod)} is still terminating after {format_duration(waited)} (grace period "
            f"{format_duration(grace)}){node_hint}"
        )
        since = next((gate.closed_since for gate in pod.gates), None) or ctx.now
        action = build_out_of_service_action(ctx.node.name) if not_ready else None
        command = command_hints.format_kubectl("describe", "pod", pod.pod.name, namespace=pod.pod.namespace)
        remedy = action.text if action else f"zktui does not force-delete pods. Inspect the pod: {command}"
        gate = Gate(
            GateName.NO_ROLLOUT, GateStatus.BLOCKED, reason, ctx.snapshot.at, remedy, action, closed_since=since
        )
        ctx.update_pod(pod.pod.uid, gates=(gate,), note=reason)
        ctx.set_message(reason)
    _fail_on_timeout(ctx, pod, f"for {ctx.name_pod(pod.pod)} to terminate")


def _fail_on_timeout(ctx: StepContext, pod: PodRun, awaited: str, detail: str = "") -> None:
    key = WaitKey(Awaited.POD_STEP, pod.pod.uid)
    fail_on_timeout(ctx, key, f" waiting {awaited}. {detail}" if detail else f" waiting {awaited}")
