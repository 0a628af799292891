"""Ending a run: waiting for its ensembles, recording its outcome, and releasing its Leases."""

import json

from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import Lease, Pod
from zktui.core.zookeeper.quorum import QuorumHealth
from zktui.core.zookeeper.types import Ensemble, ServerMode
from zktui.maintenance.engine.lifecycle.outcome import build_outcome, describe_cordons, find_protected_nodes
from zktui.maintenance.engine.lifecycle.resume_flags import find_resume_flags
from zktui.maintenance.engine.nodes import protection
from zktui.maintenance.engine.nodes.node_health import record_health
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.outcome import EnsembleCondition, RunOutcome
from zktui.maintenance.model.run import NodeStep, Run
from zktui.maintenance.state.effects import UpdateLease
from zktui.maintenance.state.lease_record import build_lease_annotations
from zktui.maintenance.state.run_state import StepContext
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.object_names import STATE_ANNOTATION
from zktui.safety.model.pause_reason import PauseReason
from zktui.safety.snapshot.scope import SnapshotScope
from zktui.util.structs import replace
from zktui.util.text import format_duration, summarize_names

MAX_RELEASE_CHECKS = 3
"""The number of reads that a closing run makes for Leases whose release or last renewal got no response."""
FINAL_QUORUM_TIMEOUT = 10.0
"""Seconds that a completed run keeps polling until every ensemble is observed with a quorum."""
FINAL_RECOVERY_TIMEOUT = 30.0
"""Seconds that a completed run waits for a degraded ensemble to recover."""
FINAL_ELECTION_TIMEOUT = 75.0
"""Seconds that a completed run waits for LOOKING members. Their election messages back off to once a minute."""
PROTECTION_TIMEOUT = 20.0
"""Seconds that a closing run spends on its nodes' annotations, well within the duration of its Lease."""
_FINAL_WAIT_KEY = WaitKey(Awaited.FINAL_RECOVERY)


def complete_run(ctx: StepContext) -> None:
    """End the run as done after a short wait for its ensembles, so that it does not end on a slow read or election."""
    ctx.start_wait_once(_FINAL_WAIT_KEY)
    waited = ctx.get_wait_time(_FINAL_WAIT_KEY)
    for ensemble, condition in zip(ctx.state.ensembles, ctx.state.observed.conditions, strict=True):
        if activity := _final_wait_reason(ctx, ensemble, condition, waited):
            ctx.set_message(f"All nodes complete. {activity}")
            return
    close_run(ctx, RunStatus.DONE, _describe_completion(ctx.run))


def _final_wait_reason(ctx: StepContext, ensemble: Ensemble, condition: EnsembleCondition, waited: float) -> str:
    """Return why the completed run still waits for this ensemble, or "" if it does not."""
    if condition.has_accepted_outage:
        return ""

    has_quorum = ctx.state.observed.quorums[ensemble.key].health == QuorumHealth.QUORUM
    looking = [ctx.name_pod(pod) for pod in ctx.snapshot.get_member_pods(ensemble) if _is_looking(ctx, pod)]
    if not has_quorum and waited < FINAL_QUORUM_TIMEOUT:
        return f"Confirming the quorum of {condition.name}"
    if looking and waited < FINAL_ELECTION_TIMEOUT:
        return f"Waiting for {summarize_names(looking)} to find the leader"
    if condition.is_degraded and waited < FINAL_RECOVERY_TIMEOUT:
        return f"Waiting for {condition.name} to recover: {condition.description}"
    return ""


def _is_looking(ctx: StepContext, pod: Pod) -> bool:
    """Return whether the server is running but has not joined its ensemble. Members rejoin one by one."""
    report = ctx.snapshot.reports.get(pod.uid)
    return report is not None and report.mode is ServerMode.LOOKING and not pod.is_terminating


def _describe_completion(run: Run) -> str:
    skipped = [node.name for node in run.nodes if node.step is NodeStep.SKIPPED and not node.finished_by]
    incomplete = [n.name for n in run.nodes if n.work is not None and n.work.outcome is WorkOutcome.LEFT_CORDONED]

    total = len(run.nodes)
    noun = "node" if total == 1 else "nodes"
    text = f"Done: {total - len(skipped)}/{total} {noun}"
    if skipped:
        text += f" ({summarize_names(skipped)} skipped)"
    if incomplete:
        text += f". The work on {summarize_names(incomplete)} is incomplete"
    return text


def fail_run(ctx: StepContext, code: str, reason: str) -> None:
    """Fail the run without undoing anything."""
    close_run(ctx, RunStatus.FAILED, reason, code)


def has_timed_out(ctx: StepContext, key: WaitKey) -> bool:
    return 0 < ctx.run.plan.options.timeout < ctx.get_wait_time(key)


def fail_on_timeout(ctx: StepContext, key: WaitKey, suffix: str) -> None:
    """Fail the run if the wait with this key has lasted longer than --timeout. `suffix` ends the message."""
    if has_timed_out(ctx, key):
        limit = format_duration(ctx.run.plan.options.timeout)
        fail_run(ctx, "timeout", f"Timed out after {limit} (--timeout){suffix}")


def close_run(ctx: StepContext, status: RunStatus, reason: str, code: str = "") -> None:
    """Start to end the run, and journal its outcome."""
    if ctx.state.closing is not None:
        return

    if code == "timeout":
        ctx.update_run(resume_flags=find_resume_flags(ctx))
    if status is not RunStatus.DONE:
        _stop_node(ctx)
    ctx.update(closing=status)
    ctx.update_run(reason=reason, reason_code=code)
    outcome = set_outcome(ctx, reason)

    kind = JournalKind.ABORT if status is RunStatus.ABORTED else JournalKind(status.value)
    details = {"code": code, "cordonText": describe_cordons(ctx.run, ctx.now) if outcome.cordoned else ""}
    ctx.record(kind, outcome.message, data=outcome.to_json() | {key: text for key, text in details.items() if text})


def set_outcome(ctx: StepContext, reason: str) -> RunOutcome:
    outcome = build_outcome(ctx.state, reason, ctx.now)
    ctx.update_run(outcome=outcome, message=outcome.message)
    return outcome


def _stop_node(ctx: StepContext) -> None:
    node = ctx.run.node
    if node is not None and node.step not in (NodeStep.PENDING, NodeStep.VERIFIED, NodeStep.LEFT_CORDONED):
        if node.step in (NodeStep.HOLD, NodeStep.UNCORDON):
            record_health(ctx)
        ctx.enter_node_step(NodeStep.STOPPED, node.note)


def release_leases(ctx: StepContext) -> None:
    """Release the next Lease, or end the run if none is left. A Lease whose state stays unknown is left to expire."""
    if _settle_protection(ctx):
        return

    leases = ctx.state.leases
    if leases.held:
        _release_lease(ctx, namespace=next(iter(leases.held)))
    elif leases.unconfirmed and leases.release_checks < MAX_RELEASE_CHECKS:
        ctx.update_leases(release_checks=leases.release_checks + 1)
        ctx.request_snapshot(SnapshotScope(ctx.state.ensembles, for_gates=True))
    else:
        end_run(ctx)


def _release_lease(ctx: StepContext, namespace: str) -> None:
    lease = ctx.state.leases.held[namespace]
    lease_annotations = build_lease_annotations(ctx.state, lease)
    released = replace(lease, holder="", renewed_at=ctx.timestamp, annotations=lease_annotations)

    payload = lease_annotations.get(STATE_ANNOTATION)
    data = {"state": json.loads(payload)} if payload is not None else None
    ctx.send(UpdateLease(released), JournalKind.RELEASE, f"Releasing the Lease in {namespace}", data=data, routine=True)


def _settle_protection(ctx: StepContext) -> bool:
    """Take the next step for the protection of the nodes that the run leaves behind. Return False if there is none.

    One more snapshot shows the nodes' annotations, the members' volumes, and that the run still holds its Lease.
    """
    state = ctx.state
    if not (protection.has_nodes_to_settle(ctx.run) and state.leases.held):
        return False
    if ctx.mark_reported(PauseReason("protection", "the last read", text="")):
        ctx.request_snapshot(SnapshotScope(state.ensembles, for_gates=True, uncached=False, configs=False))
        return True

    lease = ctx.snapshot.leases.get(state.primary_namespace)
    is_held = lease is not None and lease.value is not None and lease.value.holder == state.holder
    is_current = ctx.now - ctx.snapshot.at < PROTECTION_TIMEOUT and len(state.leases.held) == len(state.namespaces)
    if not (is_held and is_current):
        return False
    if (change := protection.find_change(ctx)) is not None:
        protection.send_change(ctx, change)
        return True
    protection.explain_kept_nodes(ctx)
    return False


def on_released(ctx: StepContext, change: UpdateLease, reply: Reply[Lease]) -> None:
    """Forget the released Lease. After a failure other than a missing permission, a read must check its state."""
    namespace = change.lease.namespace
    ctx.update_leases(held={n: lease for n, lease in ctx.state.leases.held.items() if n != namespace})
    is_forbidden = isinstance(reply, Rejection) and reply.is_forbidden
    if not isinstance(reply, Success) and not is_forbidden:
        ctx.update_leases(unconfirmed=ctx.state.leases.unconfirmed | {namespace})


def end_run(ctx: StepContext) -> None:
    status = ctx.state.closing
    assert status is not None, "a run must be closing before it ends"
    ctx.update_run(status=status, ended_at=ctx.now, in_flight="", pausing=False)
    if ctx.run.outcome is not None:
        ctx.update_run(outcome=replace(ctx.run.outcome, protected=find_protected_nodes(ctx.run)))
