"""The user's commands: pause, resume, abort, uncordon, override, skip, note, remediate and choose.

Each is acknowledged immediately.
"""

from zktui.maintenance.engine.drain.sent_evictions import track_sent_evictions
from zktui.maintenance.engine.hold import check_waits, exec_steps, hold_step, node_heartbeat, node_work
from zktui.maintenance.engine.lifecycle.pause import resume_run
from zktui.maintenance.engine.requests import extra_uncordons, remediate
from zktui.maintenance.model.node_work import WorkOutcome
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import CommandKind, NodeRun, NodeStep, PodRun, PodStep, RunCommand
from zktui.maintenance.state.effects import ReadSnapshot
from zktui.maintenance.state.out_of_service import find_in_service_action
from zktui.maintenance.state.run_state import RequestedAction, StepContext, find_node
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus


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
            _abort(ctx, command.text)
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
        case CommandKind.CHOOSE if command.check is not None:
            check_waits.override_wait(ctx, command)
        case CommandKind.CHOOSE:
            _choose(ctx, command)


def _describe_in_flight(ctx: StepContext) -> str:
    """Describe the change that awaits its reply, or return "". No command keeps its outcome from being recorded."""
    effect = ctx.state.pending_effect
    if effect is not None and not isinstance(effect, ReadSnapshot):
        return ctx.run.in_flight or "Updating the Lease"
    return ""


def _pause(ctx: StepContext) -> None:
    ctx.update_pause(cause=None)  # A pause that is already in effect becomes the user's, and no longer ends by itself.
    if ctx.run.status is not RunStatus.RUNNING or ctx.run.pausing or ctx.run.aborting:
        return

    ctx.record(JournalKind.PAUSE, f"Paused by {ctx.user}")
    in_flight = _describe_in_flight(ctx)
    if in_flight:
        ctx.update_run(pausing=True, message=f"Pausing after the current request ({in_flight})")
    else:
        ctx.update_run(status=RunStatus.PAUSED, message="Paused", reason="", reason_code="")


def _resume(ctx: StepContext) -> None:
    is_paused = ctx.run.status is RunStatus.PAUSED or ctx.run.pausing
    if is_paused and not ctx.run.aborting:
        resume_run(ctx, f"Resumed by {ctx.user}")


def _abort(ctx: StepContext, signal_name: str) -> None:
    if ctx.run.aborting:
        return

    in_flight = _describe_in_flight(ctx)
    ctx.record(JournalKind.ABORT, f"Abort requested by {signal_name or ctx.user}")
    waiting = f" after the current request ({in_flight})" if in_flight else ""
    ctx.update_run(aborting=True, pausing=False, message=f"Aborting{waiting}")
    ctx.update_run(reason=f"Aborted by {signal_name}" if signal_name else "Aborted")
    exec_steps.stop_command(ctx)


def _uncordon(ctx: StepContext, command: RunCommand) -> None:
    node = ctx.run.node
    if ctx.run.status is RunStatus.PAUSED:
        ctx.update_run(message="The run is paused. Resume it before you uncordon")
    elif node is not None and command.node in ("", node.name):
        _uncordon_current_node(ctx, node, command.confirmation)
    elif command.node in ctx.run.cordoned:
        ctx.record(JournalKind.UNCORDON, f"Early uncordon of {command.node} requested by {ctx.user}")
        extra_uncordons.add(ctx, command.node)
    elif command.node and command.confirmation == command.node:
        ctx.record(JournalKind.UNCORDON, f"Uncordon of {command.node} confirmed by {ctx.user}")
        extra_uncordons.add(ctx, command.node, is_confirmed=True)
    elif command.node:
        text = f"{command.node} was not cordoned by this run. Type its name to uncordon it"
        ctx.update_run(message=text)


def _uncordon_current_node(ctx: StepContext, node: NodeRun, confirmation: str) -> None:
    if node.active_work is not None:
        ctx.update_run(message=f"{node.name} was not uncordoned: its maintenance is still in progress")
    elif hold_step.get_release_delay(ctx) > 0:
        ctx.update_run(message=f"Ignored as a repeated key press. {node.name} stays cordoned")
    elif node.step is NodeStep.HOLD:
        _end_hold(ctx, node)
    elif node.step is NodeStep.UNCORDON and confirmation == node.name:
        _stop_waiting_for_node(ctx)
    elif not node.step.is_releasing:
        ctx.update_run(message=f"Cannot uncordon {node.name} yet: the drain is not complete")


def _end_hold(ctx: StepContext, node: NodeRun) -> None:
    ctx.record(JournalKind.UNCORDON, f"Hold on {node.name} released by {ctx.user}", routine=True)
    ctx.update_hold(released_at=ctx.now)
    ctx.enter_node_step(NodeStep.UNCORDON)

    # Remove this run's out-of-service taint first. Like any action, it is prepared from the next snapshot.
    observed = find_node(ctx.state.snapshot, node.name) if ctx.state.snapshot is not None else None
    action = find_in_service_action(observed, ctx.run.id)
    if action is not None:
        ctx.update_requests(action=RequestedAction(action, action.confirmation))


def _stop_waiting_for_node(ctx: StepContext) -> None:
    if ctx.run.awaiting_node or ctx.run.check_wait is not None:
        check_waits.override_check(ctx, ctx.node.name, NodeCheck.AGENTS)
    if ctx.run.awaiting_node:
        node_heartbeat.override_heartbeat(ctx)


def _choose(ctx: StepContext, command: RunCommand) -> None:
    """Apply a choice about the work. If that ends the work, go on at once, so that no hold appears by accident."""
    had_work = ctx.run.node is not None and ctx.node.active_work is not None
    node_work.apply_choice(ctx, command)
    if had_work and ctx.node.is_held:
        hold_step.advance_hold(ctx, has_leases=False)


def _set_note(ctx: StepContext, command: RunCommand) -> None:
    text = f"Note from {ctx.user}: {command.text}" if command.text else f"Note cleared by {ctx.user}"
    ctx.record(JournalKind.NOTE, text, data={"note": command.text})
    ctx.update_run(note=command.text)


def _override(ctx: StepContext, command: RunCommand) -> None:
    """Override one gate for one pod's current step, and journal that. The pod's name is the confirmation."""
    pod = _find_gated_server(ctx, command.confirmation)
    gates = pod.gates if pod is not None else ()
    gate = next((gate for gate in gates if gate.name is command.gate), None)

    if pod is None or gate is None or gate.is_open:
        ctx.update_run(message="Nothing to override: that check is not failing")
    elif gate.final:
        ctx.update_run(message=f'Check "{gate.name.label}" cannot be overridden. {gate.evidence}')
    elif command.confirmation != pod.key.name:
        ctx.update_run(message=f"Not overridden. Type the pod name, {pod.key.name}, to confirm")
    else:
        text = f'Check "{gate.name.label}" overridden for {ctx.name_pod(pod.key)} by {ctx.user}. {gate.evidence}'
        ctx.record(JournalKind.OVERRIDE, text, pod.key, {"gate": gate.name.value})
        ctx.update_drain(overrides=ctx.state.drain.overrides | {(pod.key.uid, gate.name)})


def _find_gated_server(ctx: StepContext, name: str) -> PodRun | None:
    """Return the server of this name if it waits at its gates, or else the first server that does."""
    node = ctx.run.node
    if node is None:
        return None
    gated = [pod for pod in node.pods if pod.step is PodStep.GATE and pod.is_server]
    if not gated:
        return None
    return next((pod for pod in gated if pod.key.name == name), gated[0])


# --- skipping a node --------------------------------------------------------------------------------------------------


def request_skip(ctx: StepContext) -> None:
    """Mark the current node to be skipped."""
    node = ctx.run.node
    if node is None:
        ctx.update_run(message="No node left to skip")
    elif node.step.is_releasing:
        ctx.update_run(message=f"{node.name} is already being uncordoned")
    elif ctx.run.has_running_command:
        ctx.update_run(
            message=f"Cannot skip {node.name} while its command is running. Abort the run to stop the command"
        )
    elif ctx.state.requests.skipping != node.name:
        ctx.record(JournalKind.SKIP, f"{node.name} skipped by {ctx.user}. {_describe_skip(node)}")
        ctx.update_requests(skipping=node.name)
        pausing = ctx.run.status is RunStatus.PAUSED or ctx.run.pausing
        when = " after the run is resumed" if pausing else ""
        ctx.update_run(message=f"Skipping {node.name}{when}. {_describe_skip(node)}")


def _describe_skip(node: NodeRun) -> str:
    if node.step.is_untouched and not node.cordoned_by_us:
        return "The node is unchanged"
    return "Evictions stop and the node is uncordoned"


def advance_skip(ctx: StepContext) -> bool:
    """Move a skipped node toward its end. Return True if nothing else should be done with this snapshot."""
    node = ctx.run.node
    if node is None or node.name != ctx.state.requests.skipping:
        if ctx.state.requests.skipping:
            ctx.update_requests(skipping="")
        return False

    if node.health is None and not any(pod.key.uid in ctx.state.drain.evicted for pod in node.pods):
        ctx.update_node(baseline=None)  # nothing was disturbed
    if node.step.is_untouched and not node.cordoned_by_us:
        ctx.enter_node_step(NodeStep.SKIPPED, "skipped on request")
        ctx.move_to_next_node()
        ctx.update_requests(skipping="")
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
    track_sent_evictions(ctx)
    for pod in ctx.node.pods:
        if pod.step.awaits_eviction:
            ctx.update_pod(pod.key.uid, step=PodStep.SKIPPED, gates=(), note="node skipped")
    return ctx.state.closing is not None or any(pod.step is PodStep.EVICT for pod in ctx.node.pods)
