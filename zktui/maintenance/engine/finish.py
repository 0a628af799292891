"""Pausing and ending a run: releasing its Leases, and reporting every node that it leaves cordoned."""

from __future__ import annotations

import json

from msgspec.structs import replace

from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.objects import Lease
from zktui.maintenance.engine.node_health import record_health
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.run import STATE_ANNOTATION, JsonValue, NodeStep, PodRun, PodStep, Run, RunStatus
from zktui.maintenance.snapshot.scope import SnapshotScope
from zktui.maintenance.state.effects import UpdateLease
from zktui.maintenance.state.lease_record import build_lease_annotations
from zktui.maintenance.state.node_annotations import format_uncordon_commands
from zktui.maintenance.state.run_state import StepContext
from zktui.util.text import summarize_names

MAX_RELEASE_CHECKS = 3
"""The number of reads that a closing run makes for Leases whose release or last renewal got no response."""


def pause_run(ctx: StepContext, code: str, reason: str, next_action: str) -> None:
    """Pause the run until the user resumes it, and explain how to continue."""
    message = f"{reason}. {next_action}"
    ctx.record("pause", f"Paused. {message}", data={"code": code})
    ctx.update_run(status=RunStatus.PAUSED, message=f"Paused. {message}", reason=message, reason_code=code)


def fail_run(ctx: StepContext, code: str, reason: str, leftovers: str | None = None) -> None:
    """Fail the run without undoing anything.

    `leftovers` replaces the description of the cordoned nodes when they belong to another process.
    """
    if ctx.state.closing is None:
        _stop_node(ctx)
        summary = (
            f"{leftovers}{_describe_members_down(ctx.run)}{describe_command(ctx.run)}"
            if leftovers is not None
            else describe_leftovers(ctx.run, with_commands=False)
        )
        text = summary if leftovers is not None else describe_current_leftovers(ctx)
        ctx.record("failed", f"{reason}. {text.strip()}".rstrip(), data={**_leftovers_to_json(ctx), "code": code})
        ctx.update(closing=RunStatus.FAILED)
        ctx.update_run(message=f"{reason}. {summary.strip()}".rstrip(), reason=reason, reason_code=code)


def close_run(ctx: StepContext, status: RunStatus, reason: str) -> None:
    """Start to end the run as done or aborted."""
    if ctx.state.closing is None:
        if status is RunStatus.ABORTED:
            _stop_node(ctx)
        kind = "abort" if status is RunStatus.ABORTED else "done"
        ctx.record(kind, _describe_ending(ctx.run, reason, with_commands=True), data=_leftovers_to_json(ctx))
        ctx.update(closing=status)
        ctx.update_run(message=_describe_ending(ctx.run, reason, with_commands=False), reason=reason, reason_code="")


def _describe_ending(run: Run, reason: str, *, with_commands: bool) -> str:
    """Return the last message. "All uncordoned" is not said if a node was deleted or has someone else's cordon."""
    is_clean = run.node is None and not run.cordoned and not _describe_members_down(run)
    if is_clean and all(node.uncordoned for node in run.nodes):
        return f"{reason}, all uncordoned."
    return f"{reason}. {describe_leftovers(run, with_commands=with_commands)}"


def _stop_node(ctx: StepContext) -> None:
    node = ctx.run.node
    if node is not None and node.step not in (NodeStep.PENDING, NodeStep.VERIFIED, NodeStep.LEFT_CORDONED):
        if node.step in (NodeStep.HOLD, NodeStep.UNCORDON):
            record_health(ctx)
        ctx.enter_node_step(NodeStep.STOPPED, node.note)


def describe_current_leftovers(ctx: StepContext) -> str:
    return describe_leftovers(ctx.run)


def _leftovers_to_json(ctx: StepContext) -> dict[str, JsonValue]:
    return {"cordoned": [*ctx.run.cordoned]}


def describe_leftovers(run: Run, *, with_commands: bool = True) -> str:
    """Describe the nodes that the run leaves cordoned and the members that have not rejoined. Any command comes last.

    The run's message omits the commands, because other users read it from the Lease and need other connection flags.
    """
    names = run.cordoned
    text = "No nodes left cordoned by this run." if not names else f"Still cordoned: {summarize_names(names)}."
    text += _describe_members_down(run) + describe_command(run)
    if names and with_commands:
        # A leftover run id on the node is harmless, but the autoscalers' annotations have to be removed.
        lines = format_uncordon_commands(names, keep_node=run.plan.options.keep_node)
        text += f" To uncordon: {'; '.join(lines if run.plan.options.keep_node else lines[:1])}"
    return text


def describe_command(run: Run) -> str:
    """Return a sentence, with a leading space, on an --exec command that did not end by itself. Otherwise return ""."""
    node = run.node
    if node is None or node.work is None or node.work.outcome is not None:
        return ""
    if node.work.is_running and not run.stopping_command:
        return f" The command for {node.name} is still running."
    if node.work.is_running or (node.work.result.status is ExecStatus.UNKNOWN and not node.work.problem):
        return f" The command for {node.name} was interrupted. Remote work may continue."
    return ""


def _describe_members_down(run: Run) -> str:
    pods = [p for n in run.nodes for p in n.pods if p.member and p.step.is_possibly_down]
    # A scheduled member may already be up, but still in its stabilization period. Its note shows that.
    names = [f"{p.pod.name} ({p.note})" if _is_note_useful(p) else p.pod.name for p in pods]
    return f" Not rejoined: {', '.join(names)}." if names else ""


def _is_note_useful(pod: PodRun) -> bool:
    return bool(pod.note) and (pod.step is PodStep.SCHEDULED or bool(pod.cause))


def release_leases(ctx: StepContext) -> None:
    """Release the next Lease, or end the run if none is left. A Lease whose state stays unknown is left to expire."""
    for namespace, lease in ctx.state.leases.items():
        lease_annotations = build_lease_annotations(ctx.state, lease)
        released = replace(lease, holder="", renewed_at=ctx.timestamp, annotations=lease_annotations)
        payload = lease_annotations.get(STATE_ANNOTATION)
        data = {"state": json.loads(payload)} if payload is not None else None
        ctx.send(UpdateLease(released), "release", f"Releasing the Lease in {namespace}", data=data)
        return
    if ctx.state.unconfirmed_leases and ctx.state.release_checks < MAX_RELEASE_CHECKS:
        ctx.update(release_checks=ctx.state.release_checks + 1)
        ctx.request_snapshot(SnapshotScope(ctx.state.ensembles, for_gates=True))
        return
    end_run(ctx)


def on_released(ctx: StepContext, change: UpdateLease, reply: Reply[Lease]) -> None:
    """Forget the released Lease. After a failure other than a missing permission, a read must check its state."""
    namespace = change.lease.namespace
    ctx.update(leases={n: lease for n, lease in ctx.state.leases.items() if n != namespace})
    if not isinstance(reply, Success) and not (isinstance(reply, Rejection) and reply.is_forbidden):
        ctx.update(unconfirmed_leases=ctx.state.unconfirmed_leases | {namespace})


def end_run(ctx: StepContext) -> None:
    status = ctx.state.closing
    assert status is not None, "a run ends only once it is closing"
    ctx.update_run(status=status, ended_at=ctx.now, in_flight="", pausing=False)
