"""The user's commands: pause, resume, abort, uncordon, override, skip, note, remediate and choose.

Each is acknowledged immediately.
"""

from __future__ import annotations

from zktui.maintenance.engine import evict, exec_steps, hold, node_heartbeat, node_work, remediate
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.run import CommandKind, NodeRun, NodeStep, PodStep, RunCommand, RunStatus
from zktui.maintenance.state.effects import ReadSnapshot
from zktui.maintenance.state.out_of_service import find_in_service_action
from zktui.maintenance.state.run_state import StepContext, find_node


def apply_command(ctx: StepContext, command: RunCommand) -> None:
    """Apply a command, or explain in the run's message why it cannot be applied."""
    if ctx.state.closing is not None:
        if command.kind is CommandKind.ABORT:
            # The run is already closing, but may be waiting to release its Lease. Acknowledge the abort anyway.
            ctx.update_run(aborting=True)
        return
    match command.kind:
        case CommandKind.PAUSE:
            _pause(ctx)
        case CommandKind.RESUME:
            _resume(ctx)
        case CommandKind.ABORT:
            _abort(ctx)
        case CommandKind.UNCORDON:
            _uncordon(ctx, command)
        case CommandKind.OVERRIDE:
            _override(ctx, command)
        case CommandKind.SKIP:
            request_skip(ctx)
        case CommandKind.NOTE:
            _set_note(ctx, command)
        case CommandKind.REMEDIATE:
            remediate.request_remediation(ctx, command)
        case CommandKind.CHOOSE:
            node_work.apply_choice(ctx, command)


def _describe_in_flight(ctx: StepContext) -> str:
    """Describe the change that awaits its reply, or return "". No command keeps its outcome from being recorded."""
    effect = ctx.state.pending_effect
    if effect is not None and not isinstance(effect, ReadSnapshot):
        return ctx.run.in_flight or "the lease"
    return ""


def _pause(ctx: StepContext) -> None:
    if ctx.run.status is not RunStatus.RUNNING or ctx.run.pausing:
        return
    ctx.record("pause", "the operator pauses the run")
    in_flight = _describe_in_flight(ctx)
    if in_flight:
        ctx.update_run(pausing=True, message=f"Pausing: waiting for the answer to: {in_flight}")
    else:
        ctx.update_run(status=RunStatus.PAUSED, message="Paused", reason="")


def _resume(ctx: StepContext) -> None:
    if ctx.run.status is not RunStatus.PAUSED and not ctx.run.pausing:
        return
    ctx.record("resume", "the operator resumes the run")
    ctx.update_run(status=RunStatus.RUNNING, pausing=False, message="Resumed: reading everything again", reason="")
    # Time spent paused does not count toward --timeout.
    ctx.update(wait_started=dict.fromkeys(ctx.state.wait_started, ctx.now))


def _abort(ctx: StepContext) -> None:
    if ctx.run.aborting:
        return
    in_flight = _describe_in_flight(ctx)
    ctx.record("abort", "the operator aborts the run")
    waiting = f": waiting for the answer to: {in_flight}" if in_flight else ""
    ctx.update_run(aborting=True, pausing=False, message=f"Aborting{waiting}")
    exec_steps.stop_command(ctx)


def _uncordon(ctx: StepContext, command: RunCommand) -> None:
    node = ctx.run.node
    if ctx.run.status is RunStatus.PAUSED:
        ctx.update_run(message="Paused: resume before you uncordon")
    elif node is not None and command.node in ("", node.name):
        if node.active_work is not None:
            ctx.update_run(message=f"{node.name} was not uncordoned, because its maintenance is still in progress")
        elif hold.get_release_delay(ctx) > 0:
            text = f"Ignored, because the previous node was only just released. {node.name} stays cordoned"
            ctx.update_run(message=text)
        elif node.step is NodeStep.HOLD:
            ctx.record("uncordon", f"the operator is done with {node.name}")
            ctx.update(released_at=ctx.now)
            ctx.enter_node_step(NodeStep.UNCORDON)
            # Remove this run's out-of-service taint first. Like any action, it is prepared from the next snapshot.
            observed = find_node(ctx.state.snapshot, node.name) if ctx.state.snapshot is not None else None
            action = find_in_service_action(observed, ctx.run.id)
            if action is not None:
                ctx.update(requested_action=(action, action.confirmation))
        elif ctx.run.awaiting_node and command.confirmation == node.name:
            node_heartbeat.override_heartbeat(ctx)
        elif not node.step.is_releasing:
            ctx.update_run(message=f"{node.name} is not held yet: it is uncordoned once it is drained")
    elif command.node in ctx.run.cordoned:
        ctx.record("uncordon", f"the operator wants {command.node}, cordoned ahead, uncordoned")
        ctx.update(extra_uncordon=command.node)
    elif command.node and command.confirmation == command.node:
        ctx.record("uncordon", f"the operator typed {command.node}, to have it uncordoned")
        ctx.update(extra_uncordon=command.node)
    elif command.node:
        text = f"{command.node} was not cordoned by this run: type its name to have it uncordoned"
        ctx.update_run(message=text)


def _set_note(ctx: StepContext, command: RunCommand) -> None:
    text = f"the operator notes: {command.text}" if command.text else "the operator takes the note away"
    ctx.record("note", text, data={"note": command.text})
    ctx.update_run(note=command.text)


def _override(ctx: StepContext, command: RunCommand) -> None:
    """Override one gate for one pod's current step, and journal that. The pod's name is the confirmation."""
    node = ctx.run.node
    pods = node.pods if node is not None else ()
    gated = [p for p in pods if p.step is PodStep.GATE and (p.member or p.unknown_server is not None)]
    pod = next((p for p in gated if p.pod.name == command.confirmation), gated[0] if gated else None)
    gate = next((g for g in pod.gates if g.name is command.gate), None) if pod is not None else None
    if pod is None or gate is None or gate.is_open:
        ctx.update_run(message="There is no such closed gate to override")
    elif gate.final:
        ctx.update_run(message=f"The gate {gate.name} can't be overridden: {gate.evidence}")
    elif command.confirmation != pod.pod.name:
        ctx.update_run(message=f"Not overridden: type {pod.pod.name}, the pod's own name")
    else:
        ctx.record("override", f"{gate.name} overridden for {pod.pod.name}: {gate.evidence}", pod.pod)
        ctx.update(overrides=ctx.state.overrides | {(pod.pod.uid, gate.name)})


# --- skipping a node --------------------------------------------------------------------------------------------------


def request_skip(ctx: StepContext) -> None:
    """Mark the current node to be skipped."""
    node = ctx.run.node
    if node is None:
        ctx.update_run(message="No node is left to skip")
    elif node.step.is_releasing:
        ctx.update_run(message=f"{node.name} is being uncordoned already")
    elif ctx.run.has_running_command:
        ctx.update_run(message=f"{node.name} was not skipped, because its command is running. Abort stops the command")
    elif ctx.state.skipping != node.name:
        ctx.record("skip", f"the operator skips {node.name}: {_describe_skip(node)}")
        ctx.update(skipping=node.name)
        pausing = ctx.run.status is RunStatus.PAUSED or ctx.run.pausing
        when = " once the run is resumed" if pausing else ""
        ctx.update_run(message=f"Skipping {node.name}{when}: {_describe_skip(node)}")


def _describe_skip(node: NodeRun) -> str:
    if node.step.is_untouched and not node.cordoned_by_us:
        return "it stays as it is"
    return "nothing more is evicted, and it is uncordoned"


def advance_skip(ctx: StepContext) -> bool:
    """Move a skipped node toward its end. Return True if nothing else should be done with this snapshot."""
    node = ctx.run.node
    if node is None or node.name != ctx.state.skipping:
        if ctx.state.skipping:
            ctx.update(skipping="")
        return False
    if node.step.is_untouched and not node.cordoned_by_us:
        ctx.enter_node_step(NodeStep.SKIPPED, "skipped by the operator")
        ctx.move_to_next_node()
        ctx.update(skipping="")
        return True
    if node.step is NodeStep.DRAIN and _skip_remaining_pods(ctx):
        return True
    if node.active_work is not None:
        node_work.finish_work(ctx, WorkOutcome.OVERRIDDEN)
    # A cordon with an unknown outcome is first resolved as usual, so the skip continues with the next snapshot.
    if node.step is not NodeStep.CORDON and not node.step.is_releasing:
        ctx.enter_node_step(NodeStep.UNCORDON)
    return False


def _skip_remaining_pods(ctx: StepContext) -> bool:
    """Skip the pods not yet evicted. Return True if an eviction's outcome is still unknown or the run is closing."""
    evict.track_sent_evictions(ctx)
    for pod in ctx.node.pods:
        if pod.step.awaits_eviction:
            ctx.update_pod(pod.pod.uid, step=PodStep.SKIPPED, gates=(), note="its node was skipped")
    return ctx.state.closing is not None or any(pod.step is PodStep.EVICT for pod in ctx.node.pods)
