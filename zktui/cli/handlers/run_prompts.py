"""The prompts of a run in a plain terminal: to end a hold, to skip the heartbeat check, or to resume."""

from __future__ import annotations

import asyncio

from msgspec import Struct

from zktui.cli.handlers.console import is_interactive, read_line
from zktui.cli.handlers.output import echo, warn
from zktui.core import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.run import CommandKind, NodeStep, Run, RunCommand, RunStatus
from zktui.util.text import sanitize


class RunPrompt(Struct, frozen=True):
    """A question, and the command that its answer sends. If `answer` is empty, any line is accepted."""

    text: str
    command: RunCommand
    answer: str = ""


def find_prompt(run: Run) -> RunPrompt | None:
    """Return the question that the run's state calls for, if any."""
    if run.status is RunStatus.PAUSED:
        text = "The run is paused. Type resume to continue, or press Ctrl-C to abort: "
        return RunPrompt(text, RunCommand(CommandKind.RESUME), "resume")
    if run.node is None or run.status.has_ended:
        return None
    name = run.node.name
    if run.node.step is NodeStep.HOLD:
        return RunPrompt(f"{name} is drained and yours. Press Enter to uncordon it: ", RunCommand(CommandKind.UNCORDON))
    if run.awaiting_node:
        text = f"To uncordon {name} without waiting for it, type its name: "
        return RunPrompt(text, RunCommand(CommandKind.UNCORDON, confirmation=name, node=name), name)
    return None


async def prompt_user(engine: Engine) -> None:
    """Keep the prompt in step with the run until cancelled. A prompt that no longer applies is withdrawn."""
    shown: RunPrompt | None = None
    async with engine.subscribe() as changed, asyncio.TaskGroup() as group:
        reader: asyncio.Task[None] | None = None
        while True:
            await asyncio.sleep(0)  # The journal's new lines are printed first.
            if (prompt := find_prompt(engine.run)) != shown:
                shown = prompt
                if reader is not None:
                    reader.cancel()
                    await asyncio.wait({reader})
                reader = group.create_task(_ask(engine, prompt)) if prompt is not None else None
            await changed.wait()
            changed.clear()


async def _ask(engine: Engine, prompt: RunPrompt) -> None:
    if not is_interactive():
        if engine.run.status is RunStatus.PAUSED:
            next_command = command_hints.format_zktui("resume") if engine.run.cordoned else "the same command again"
            warn(
                f"The run is paused, and there is no terminal to resume it. Stop it (SIGTERM), then run {next_command}."
            )
        return
    while find_prompt(engine.run) == prompt:
        echo(f"\n{sanitize(prompt.text)}")
        if (line := await read_line()) is None:
            return
        if prompt.answer in ("", line.strip()):
            engine.send_command(prompt.command)
