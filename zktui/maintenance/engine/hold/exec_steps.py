"""The state machine's steps for the --exec command: starting it, taking its result, and stopping it."""

from collections.abc import Sequence

from zktui.core.kube.objects import Node, Pod
from zktui.maintenance.engine.lifecycle import lease_renewal, open_question
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.model.node_work import ExecStatus, NodeCommandResult, NodeWork
from zktui.maintenance.model.options import ExecCommand
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.rules.exec_checks import check_exec
from zktui.maintenance.state.effects import AttachExec, StartExec, StopExec
from zktui.maintenance.state.intent import IntentVerb
from zktui.maintenance.state.run_state import MachineState, StepContext, find_node
from zktui.safety.journal.event import JournalKind, JsonValue
from zktui.util.text import summarize_names

MAX_REPEATED_DRAINS = 3


def is_start_due(state: MachineState) -> bool:
    """Return whether the command starts as soon as its checks pass on a snapshot that is read for them."""
    node = state.run.node
    work = node.active_work if node is not None else None
    return work is not None and work.is_start_due and state.run.plan.options.exec is not None


def start_command(ctx: StepContext, work: NodeWork, *, has_leases: bool) -> str:
    """Announce the command in the Lease, and start it after the next snapshot. Return why it cannot start, or ""."""
    command = ctx.run.plan.options.exec
    scope = ctx.state.scope
    node = find_node(ctx.snapshot, ctx.node.name)
    assert command is not None and command.template, "a run with --exec must have its command"
    if scope is None or scope.allows_cached or not scope.uncached_node_pods:
        return ""  # that snapshot follows immediately

    verdict = check_exec(ctx)
    blocker = verdict.blocker or ("" if has_leases else "the run's Lease could not be renewed")
    if blocker or verdict.undrained or node is None:
        ctx.update(intent=None)
        if verdict.undrained:
            _drain_again(ctx, verdict.undrained)
        return blocker

    ctx.update_work(boot_id=node.info.boot_id)
    if open_question.wait_for_answer(ctx) or not lease_renewal.announce_intent(ctx, IntentVerb.EXEC, node.name):
        return ""
    _launch_command(ctx, command, node, attempt=work.attempts + 1, tolerated=verdict.tolerated)
    return ""


def _launch_command(
    ctx: StepContext, command: ExecCommand, node: Node, *, attempt: int, tolerated: Sequence[Pod]
) -> None:
    ctx.update(intent=None)
    ctx.update_drain(repeats=0)
    for pod in tolerated:
        text = f"{pod.namespace}/{pod.name} stays on {node.name}: it tolerates the cordon and replaces an evicted pod"
        ctx.note("pod-tolerates-cordon", text, pod.key, routine=True)

    ctx.update_node(work=NodeWork(node.info.boot_id, attempt, NodeCommandResult(ExecStatus.RUNNING)))
    suffix = f" (attempt {attempt})" if attempt > 1 else ""
    ctx.record(JournalKind.EXEC, f"Running the command for {node.name}{suffix}", data={"attempt": attempt})
    ctx.effects.append(StartExec(command, node, attempt))


def _drain_again(ctx: StepContext, pods: Sequence[Pod]) -> None:
    """Go back to the drain, unless pods keep coming, as those with a fixed `nodeName` do."""
    name = ctx.node.name
    names = summarize_names(f"{pod.namespace}/{pod.name}" for pod in pods)
    ctx.enter_node_step(NodeStep.DRAIN)
    ctx.update_drain(pods_listed=False, repeats=ctx.state.drain.repeats + 1)
    if ctx.state.drain.repeats <= MAX_REPEATED_DRAINS:
        ctx.note("not-drained", f"{name} is no longer drained: found {names}. Draining it again before its command")
        return

    ctx.update_run(blocked=True)
    reason = f"New pods keep landing on {name} despite its cordon ({names}), so its command was not started"
    fail_run(ctx, "pods-keep-landing", f"{reason}. Stop whatever creates them before you resume the run")


def attach_to_command(ctx: StepContext) -> None:
    """Follow the command that an earlier process of this run has started, or may have."""
    node = ctx.run.node
    if node is not None and node.work is not None and node.work.is_running:
        ctx.effects.append(AttachExec(node.name, node.work.attempts))


def stop_command(ctx: StepContext) -> None:
    """Stop the command if it is running. The run does not end before the command has."""
    if ctx.run.has_running_command and not ctx.run.stopping_command:
        text = f"Stopping the command for {ctx.node.name} (SIGTERM, then SIGKILL after 10s). Remote work may continue"
        ctx.update_run(stopping_command=True, message=text)
        ctx.note("stopping-command", text)
        ctx.effects.append(StopExec())


def on_command_ended(ctx: StepContext, result: NodeCommandResult) -> None:
    """Store the result. The run stays on a node while its command is running, so it belongs to the current one."""
    ctx.update_work(result=result, waiting_for="")
    ctx.update_run(stopping_command=False)
    data: dict[str, JsonValue] = {
        "attempt": ctx.work.attempts,
        "status": result.status.value,
        "exitCode": result.exit_code,
    }
    text = describe_result(ctx.node.name, result)
    ctx.record(JournalKind.EXEC_END, text, data=data, routine=result.status is ExecStatus.SUCCEEDED)


def describe_result(node: str, result: NodeCommandResult) -> str:
    if result.status is ExecStatus.UNKNOWN:
        reason = result.reason or "it was interrupted"
        return f"The outcome of the command for {node} is unknown: {reason}"
    if result.exit_code is None:
        reason = result.reason or "it could not be started"
        return f"The command for {node} failed: {reason}"
    return f"The command for {node} exited with code {result.exit_code}"
