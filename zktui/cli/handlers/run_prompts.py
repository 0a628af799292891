"""The prompts of a run in a plain terminal: to end a hold, to decide about its work, to skip a check, or to resume."""

import asyncio

from msgspec import Struct

from zktui.cli.handlers.console import discard_pending_input, is_interactive, read_line
from zktui.cli.handlers.output import echo_prose, warn
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.node_checks import CheckWait
from zktui.maintenance.model.node_work import SSH_DISCONNECT_CODE, ExecStatus, NodeWork, WaitKind, WorkChoice
from zktui.maintenance.model.options import Until
from zktui.maintenance.model.run import CommandKind, NodeRun, NodeStep, Run, RunCommand
from zktui.safety.lease.run_header import RunStatus
from zktui.util.text import format_duration, sanitize

_ANY_LINE = ""
"""The key of the answer that any line of input selects."""
_CHOICE_TEXTS = {
    WorkChoice.RETRY: "Run the command again",
    WorkChoice.CONTINUE: "Continue with this node anyway",
    WorkChoice.LEAVE: "Leave this node cordoned and continue (members may stay Pending longer)",
}


class RunPrompt(Struct, frozen=True):
    """A question, and the command that each answer sends."""

    text: str
    """Empty during a routine wait, when the answers work but are not offered."""
    answers: dict[str, RunCommand]
    fallback: RunCommand | None = None
    """The command to send if there is no terminal. Without one, the run keeps waiting."""
    menu: tuple[str, ...] = ()
    """The lines that follow the text and explain the answers."""


def find_prompt(run: Run) -> RunPrompt | None:
    """Return the question that the run's state calls for, if any."""
    if run.status is RunStatus.PAUSED:
        text = "The run is paused. Type resume to continue, or press Ctrl-C to abort: "
        return RunPrompt(text, {"resume": RunCommand(CommandKind.RESUME)})
    if run.node is None or run.status.has_ended:
        return None

    name = run.node.name
    if run.check_wait is not None:
        return _build_check_prompt(run.check_wait, run.node)
    if run.node.active_work is not None:
        return _find_work_prompt(name, run.node.active_work, run.plan.options.until)
    if run.node.is_held and not run.release_locked:
        text = f"Press Enter to uncordon {name}: "
        if run.keeps_foreign_cordon:
            text = f"Press Enter to continue. {name} stays cordoned: "
        return RunPrompt(text, {_ANY_LINE: RunCommand(CommandKind.UNCORDON)})
    if run.awaiting_node:
        text = "" if run.is_wait_routine else f"To uncordon {name} without waiting, type its name: "
        return RunPrompt(text, {name: RunCommand(CommandKind.UNCORDON, confirmation=name, node=name)})
    return None


def _build_check_prompt(wait: CheckWait, node: NodeRun) -> RunPrompt:
    """Accept an answer from the start, but ask only once the wait is overdue, because most end within seconds."""
    command = RunCommand(CommandKind.CHOOSE, node=wait.node, choice=WorkChoice.CONTINUE, check=wait.check)
    answers = {WorkChoice.CONTINUE.value: command}
    if node.step is NodeStep.UNCORDON:
        # The prompt of the heartbeat check, which may still be on the screen, asks for the node's name.
        answers[node.name] = command
    text = f"To go on without waiting for {wait.check}, type continue: " if wait.is_overdue else ""
    return RunPrompt(text, answers)


def _find_work_prompt(name: str, work: NodeWork, until: Until | None) -> RunPrompt | None:
    """Ask about work that has a problem, or that the user may have to retry. An ordinary wait has no prompt."""
    needs_decision = work.problem or WorkChoice.RETRY in work.choices or work.result.status is ExecStatus.UNKNOWN
    if not needs_decision or not work.choices:
        return None

    answers = {choice.value: RunCommand(CommandKind.CHOOSE, node=name, choice=choice) for choice in work.choices}
    is_rebooting = until is Until.REBOOTED and work.result.exit_code == SSH_DISCONNECT_CODE and not work.problem
    if work.wait_kind is WaitKind.HEARTBEAT or (is_rebooting and work.wait_kind is not WaitKind.NOT_REBOOTING):
        return RunPrompt(text="", answers=answers)

    lines = (f"  {choice.value:<10}{_CHOICE_TEXTS[choice]}" for choice in work.choices)
    menu = (*lines, "Type your choice, or press Ctrl-C to abort: ")
    if work.problem:
        stop = RunCommand(CommandKind.CHOOSE, node=name, choice=WorkChoice.STOP)
        return RunPrompt(f"{work.problem}. {name} stays cordoned until you choose:", answers, fallback=stop, menu=menu)

    if work.wait_kind is WaitKind.NOT_REBOOTING:
        text = f"{work.waiting_for}."
    else:
        text = f"The command for {name} did not report success. This is normal if its connection was cut."
    return RunPrompt(f"{text} Still waiting. You can also choose:", answers, menu=menu)


async def prompt_user(engine: Engine) -> None:
    """Keep the prompt in step with the run until cancelled. A prompt that no longer applies is withdrawn."""
    shown: RunPrompt | None = None
    async with engine.subscribe() as changed, asyncio.TaskGroup() as group:
        reader: asyncio.Task[None] | None = None
        while True:
            await asyncio.sleep(0)  # The journal's new lines are printed first.
            prompt = find_prompt(engine.run)
            if prompt != shown:
                if reader is not None:
                    reader.cancel()
                    await asyncio.wait({reader})
                    reader = None
                if prompt is not None:
                    if not _keeps_typed_input(shown, prompt) and is_interactive():
                        discard_pending_input()
                    reader = group.create_task(_ask(engine, prompt))
                shown = prompt

            await changed.wait()
            changed.clear()


def _keeps_typed_input(shown: RunPrompt | None, prompt: RunPrompt) -> bool:
    """Return whether an answer that is being typed stays valid, because only its hint appears."""
    return shown is not None and not shown.text and shown.answers == prompt.answers


async def _ask(engine: Engine, prompt: RunPrompt) -> None:
    if is_interactive():
        await _read_answers(engine, prompt)
    elif engine.run.status is RunStatus.PAUSED:
        limit = engine.run.plan.options.timeout
        ending = f"ends after {format_duration(limit)} (--timeout)" if limit > 0 else "waits until it gets SIGTERM"
        warn(f"The run is paused without a terminal. It continues when the cause is gone, and otherwise {ending}.")
    if prompt.fallback is not None and find_prompt(engine.run) == prompt:
        engine.send_command(prompt.fallback)


async def _read_answers(engine: Engine, prompt: RunPrompt) -> None:
    """Ask until the prompt no longer applies or the input ends."""
    while find_prompt(engine.run) == prompt:
        if prompt.text:
            echo_prose("\n".join(("", sanitize(prompt.text), *prompt.menu)))
        if (line := await read_line()) is None:
            engine.continue_without_terminal()
            return
        command = prompt.answers.get(line.strip()) or prompt.answers.get(_ANY_LINE)
        if command is not None:
            engine.send_command(command)
