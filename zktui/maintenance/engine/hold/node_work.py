"""The work on a drained node: first --exec, then --until, and the user's choices if either does not succeed."""

from zktui.maintenance.engine.hold import check_waits, exec_steps, until
from zktui.maintenance.engine.lifecycle import lease_renewal
from zktui.maintenance.engine.lifecycle.finish import fail_run
from zktui.maintenance.engine.lifecycle.pause import on_foreign_uncordon
from zktui.maintenance.model.node_checks import WaitReason
from zktui.maintenance.model.node_work import (
    SSH_DISCONNECT_CODE,
    ExecStatus,
    NodeWork,
    WaitKind,
    WorkChoice,
    WorkOutcome,
    describe_versions,
)
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import NodeStep, RunCommand
from zktui.maintenance.state.run_state import StepContext, describe_gone_node, find_node, is_node_gone
from zktui.maintenance.state.waits import Awaited, WaitKey
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.util.text import format_age


def _get_wait_key(ctx: StepContext) -> WaitKey:
    return WaitKey(Awaited.WORK, ctx.node.name)


def begin_work(ctx: StepContext) -> None:
    """Begin the current node's work if the run has any, or restart its timeout after a second drain."""
    node = ctx.node
    if node.work is None and ctx.run.plan.options.has_work:
        ctx.update_node(work=NodeWork(boot_id=node.health.after.boot_id if node.health is not None else ""))
        if node.health is not None and ctx.run.plan.options.exec is None:
            # Without a command, someone else may have rebooted the node as soon as it was empty.
            ctx.update_work(boot_id=node.health.before.boot_id)
    if ctx.node.active_work is not None:
        ctx.start_wait(_get_wait_key(ctx))


def advance_work(ctx: StepContext, *, has_leases: bool) -> None:
    """Take the next step of the current node's work, which must be in progress."""
    ctx.start_wait_once(_get_wait_key(ctx))
    if exec_steps.is_start_due(ctx.state) and _advance_start(ctx, has_leases=has_leases):
        return

    work = ctx.work
    if work.is_running:
        _wait(ctx, WaitReason(f"Running the command for {ctx.node.name}"), journal=False)
    elif problem := _find_problem(ctx, work):
        _ask_user(ctx, problem)
    elif reason := until.find_unmet_reason(ctx, work):
        _wait_for_condition(ctx, work, reason, has_leases=has_leases)
    elif work.failure_accepted and ctx.run.plan.options.node_condition is None:
        finish_work(ctx, WorkOutcome.OVERRIDDEN)
    elif work.result.status is ExecStatus.NOT_STARTED and ctx.run.plan.options.exec is not None:
        finish_work(ctx, WorkOutcome.NODE_GONE)
    else:
        finish_work(ctx, WorkOutcome.COMPLETED)


def _wait_for_condition(ctx: StepContext, work: NodeWork, reason: WaitReason, *, has_leases: bool) -> None:
    key = WaitKey(Awaited.UNTIL, ctx.node.name, work.attempts)
    ctx.start_wait_once(key)
    kind = until.classify_wait(ctx, work, ctx.get_wait_time(key))
    if work.has_new_command and _has_stayed_up(ctx, kind):
        ctx.note("new-command", f"{ctx.node.name} did not reboot. Retrying with the new command")
        _carry_out_choice(ctx, work, WorkChoice.RETRY)
        return

    if kind is WaitKind.NOT_REBOOTING:
        reason = WaitReason(f"{ctx.node.name} is still up, with the same boot ID. Its command may not have reached it")
    elif _is_new_command_pending(ctx):
        delay = format_age(until.SHUTDOWN_SECONDS)
        reason = WaitReason(f"{ctx.node.name} may still be rebooting. The new command runs if it stays up for {delay}")

    # The boot ID must be in the Lease before the run announces that it is waiting for a reboot.
    journal = not has_leases or lease_renewal.store_progress(ctx)
    _wait(ctx, reason, _list_choices(ctx, work), journal=journal, kind=kind)


def _has_stayed_up(ctx: StepContext, kind: WaitKind) -> bool:
    """Return whether the node has been up without a break for longer than a shutdown takes.

    A heartbeat after a break proves nothing: a new kubelet can renew its Lease before it reports the new boot ID.
    """
    key = WaitKey(Awaited.NO_REBOOT, ctx.node.name)
    return ctx.track_duration(key, holds=kind.is_still_up) >= until.SHUTDOWN_SECONDS


def _is_new_command_pending(ctx: StepContext) -> bool:
    """Return whether it is too early to tell if the node needs the command that a resume has brought."""
    work = ctx.work
    if not work.has_new_command or work.result.exit_code != SSH_DISCONNECT_CODE or work.is_start_due:
        return False
    if ctx.run.plan.options.until is not Until.REBOOTED or until.has_taken_effect(ctx, work):
        return False
    return ctx.get_wait_time(WaitKey(Awaited.UNTIL, ctx.node.name, work.attempts)) < until.SHUTDOWN_SECONDS


def _advance_start(ctx: StepContext, *, has_leases: bool) -> bool:
    """Try to start the command. Return False once it has started, or has become unnecessary or impossible."""
    work = ctx.work
    name = ctx.node.name
    if is_node_gone(ctx) or (work.is_settled_by_until(ctx.run.plan.options) and until.has_taken_effect(ctx, work)):
        ctx.update(intent=None)
        ctx.update_work(retry_requested=False)
        return False

    node = find_node(ctx.snapshot, name)
    if node is not None and not node.unschedulable:
        on_foreign_uncordon(ctx, f"{name} was uncordoned by someone else, so its command was not started")
        return True

    if check_waits.wait_before_command(ctx):
        ctx.update(intent=None)
        if ctx.run.check_wait is not None:
            ctx.update_work(problem="", waiting_for=ctx.run.check_wait.message, choices=())
            ctx.start_wait(_get_wait_key(ctx))  # the check has a time limit of its own
        return True

    blocker = exec_steps.start_command(ctx, work, has_leases=has_leases)
    if ctx.node.step is not NodeStep.HOLD:
        return True
    if ctx.work.is_running:
        ctx.start_wait(_get_wait_key(ctx))  # a wait for its checks must not cut the command short
        return False

    reason = f"Waiting to start the command for {name}: {blocker}" if blocker else f"Starting the command for {name}"
    _wait(ctx, WaitReason(reason), journal=bool(blocker))
    return True


def _is_command_unsettled(ctx: StepContext, work: NodeWork) -> bool:
    """Return whether the command has ended without success, and only the user can say what follows."""
    is_settled = work.failure_accepted or work.is_settled_by_until(ctx.run.plan.options)
    return work.result.status in (ExecStatus.FAILED, ExecStatus.UNKNOWN) and not is_settled


def _find_problem(ctx: StepContext, work: NodeWork) -> str:
    """Return why the work needs a choice from the user, or "" if it does not."""
    options = ctx.run.plan.options
    if _is_command_unsettled(ctx, work):
        return exec_steps.describe_result(ctx.node.name, work.result)
    if options.until is Until.REBOOTED and is_node_gone(ctx):
        return f"{describe_gone_node(ctx)}, so --until rebooted cannot be met"
    if options.until is Until.REBOOTED and not work.boot_id:
        return f"{ctx.node.name} reported no boot ID after its drain, so --until rebooted cannot be met"
    return ""


def _list_choices(ctx: StepContext, work: NodeWork) -> tuple[WorkChoice, ...]:
    options = ctx.run.plan.options
    is_gone = is_node_gone(ctx)
    is_settled = work.is_settled_by_until(options) and until.has_taken_effect(ctx, work)
    has_failed = work.result.status in (ExecStatus.FAILED, ExecStatus.UNKNOWN) and not is_settled
    can_retry = has_failed and not is_gone and options.exec is not None and bool(options.exec.template)
    # No later member could be evicted while one of this node's members waits for the uncordon.
    is_needed = not ctx.run.is_on_last_node and any(pod.member and pod.step.is_down for pod in ctx.node.pods)

    choices: list[WorkChoice] = []
    if can_retry:
        choices.append(WorkChoice.RETRY)
    choices.append(WorkChoice.CONTINUE)
    if not is_gone and not is_needed:
        choices.append(WorkChoice.LEAVE)
    return tuple(choices)


def _ask_user(ctx: StepContext, problem: str) -> None:
    """Wait for the user's choice, without a timeout."""
    if problem != ctx.work.problem and not _is_command_unsettled(ctx, ctx.work):
        ctx.note("work-problem", problem)  # the command's result is already in the journal
    ctx.update_work(problem=problem, waiting_for="", choices=_list_choices(ctx, ctx.work), wait_kind=WaitKind.ORDINARY)
    ctx.set_message(problem)


def _wait(
    ctx: StepContext,
    reason: WaitReason,
    choices: tuple[WorkChoice, ...] = (),
    *,
    journal: bool = True,
    kind: WaitKind = WaitKind.ORDINARY,
) -> None:
    """Wait for the command or for --until, and fail the run once --hold-timeout has passed."""
    text = str(reason)
    if journal and reason.summary != ctx.state.hold.journaled_wait:
        ctx.update_hold(journaled_wait=reason.summary)
        ctx.record(JournalKind.WORK, text, routine=True)
    ctx.update_work(problem="", waiting_for=text, choices=choices, wait_kind=kind)
    ctx.set_message(text)
    if _is_new_command_pending(ctx):
        return  # Otherwise, a short --hold-timeout would end every resume before the new command.

    limit = ctx.run.plan.options.hold_timeout
    if 0 < limit <= ctx.get_wait_time(_get_wait_key(ctx)) and ctx.state.pending_effect is None:
        exec_steps.stop_command(ctx)
        ctx.update_run(blocked=True)
        detail = "The command was still running" if ctx.work.is_running else text
        if kind.is_still_up:
            detail += ". If the command was wrong, resume with a corrected --exec"
        fail_run(ctx, "hold-timeout", f"--hold-timeout {format_age(limit)} expired on {ctx.node.name}. {detail}")


def get_time_left(ctx: StepContext) -> float | None:
    """Return the seconds until --hold-timeout expires, or None if it does not apply."""
    limit = ctx.run.plan.options.hold_timeout
    return limit - ctx.get_wait_time(_get_wait_key(ctx)) if limit > 0 and not ctx.work.problem else None


def finish_work(ctx: StepContext, outcome: WorkOutcome) -> None:
    text = _describe_outcome(ctx, outcome)
    condition = ctx.run.plan.options.until
    data = {"outcome": outcome.value, "until": condition.value if condition is not None else None}
    ctx.record(JournalKind.WORK, text, data=data)

    ctx.update(intent=None)
    ctx.update_work(outcome=outcome, problem="", waiting_for="", choices=(), retry_requested=False)
    ctx.enter_node_step(NodeStep.HOLD, ctx.node.note)  # the hold itself begins now
    ctx.set_message(text)


def _describe_outcome(ctx: StepContext, outcome: WorkOutcome) -> str:
    name = ctx.node.name
    match outcome:
        case WorkOutcome.COMPLETED:
            return _describe_completion(ctx)
        case WorkOutcome.OVERRIDDEN:
            return f"Continuing without confirmation that the work on {name} is complete"
        case WorkOutcome.LEFT_CORDONED:
            return f"{name} stays cordoned; its work is incomplete"
        case WorkOutcome.NODE_GONE:
            return f"{name} no longer exists; the command was not run"


def _describe_completion(ctx: StepContext) -> str:
    name = ctx.node.name
    match ctx.run.plan.options.until:
        case None | Until.EXITED:
            return f"The command for {name} is complete"
        case Until.REBOOTED:
            health = ctx.node.health
            upgrades = describe_versions(health.before, health.after, only_changed=True) if health is not None else ()
            return ", ".join((f"{name} has been rebooted", *upgrades))
        case Until.REPLACED if any(pod.member and pod.step.is_down for pod in ctx.node.pods):
            return f"{name} has been deleted"
        case Until.REPLACED:
            return f"{name} has been deleted, and no member is waiting for a node"


def apply_choice(ctx: StepContext, command: RunCommand) -> None:
    """Apply the user's choice if it is on offer for the node that the command names."""
    node = ctx.run.node
    choice = command.choice
    work = node.active_work if node is not None and node.name == command.node else None

    if work is not None and work.problem and choice is WorkChoice.STOP:
        ctx.update_run(blocked=work.result.status is not ExecStatus.FAILED or work.failure_accepted)
        fail_run(ctx, "work-problem", work.problem)
    elif work is None or choice is None or choice not in work.choices or ctx.run.aborting:
        ctx.update_run(message=f"That choice no longer applies to {command.node}. Nothing was changed")
    elif ctx.run.status is RunStatus.PAUSED:
        ctx.update_run(message="The run is paused. Resume it first")
    else:
        text = f'{ctx.user} chose "{choice}" for {command.node}. {work.problem or work.waiting_for}'
        ctx.record(JournalKind.OVERRIDE, text, data={"choice": choice.value})
        _carry_out_choice(ctx, work, choice)


def _carry_out_choice(ctx: StepContext, work: NodeWork, choice: WorkChoice) -> None:
    if choice is WorkChoice.LEAVE:
        finish_work(ctx, WorkOutcome.LEFT_CORDONED)
    elif choice is WorkChoice.CONTINUE and not _is_command_unsettled(ctx, work):
        finish_work(ctx, WorkOutcome.OVERRIDDEN)
    else:
        is_retry = choice is WorkChoice.RETRY
        ctx.update_work(retry_requested=is_retry, failure_accepted=not is_retry, problem="", choices=())
        ctx.update_work(wait_kind=WaitKind.ORDINARY)
        ctx.start_wait(_get_wait_key(ctx))
        verb = "Retrying" if is_retry else "Continuing after"
        ctx.set_message(f"{verb} the command for {ctx.node.name}")
