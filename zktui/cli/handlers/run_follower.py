"""Follows a run in a plain terminal: prints its journal as it is written, handles signals, and prints its outcome."""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Iterator

from zktui.cli.handlers.console import handle_interrupts, is_interactive
from zktui.cli.handlers.output import echo, echo_json, warn
from zktui.cli.handlers.run_prompts import prompt_user
from zktui.core import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.node_work import ExecStatus
from zktui.maintenance.model.plan import ActionKind
from zktui.maintenance.model.run import CommandKind, JournalEvent, JournalKind, PodStep, Run, RunCommand, RunStatus
from zktui.maintenance.state.exec_files import get_output_path
from zktui.maintenance.state.journal import FileJournal, to_json
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK
from zktui.util.text import format_time, sanitize

STATUS_INTERVAL = 10.0
"""Seconds without an event after which the run's current message is printed."""


class RunFollower:
    """Drives one run to its end, and prints its events to a plain terminal."""

    def __init__(self, engine: Engine, *, jsonl: bool, last_seq: int = 0) -> None:
        self._engine = engine
        self._jsonl = jsonl
        self._last_seq = last_seq
        self._output_position = ("", 0, 0)
        """The node, the attempt and the number of lines of the command's output that were printed."""
        self._interrupted = False
        self._hung_up = False
        self._ignores_hangup = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN
        """Whether zktui runs under nohup."""
        self._quit = asyncio.Event()

    async def follow(self) -> int:
        if not is_interactive():
            self._engine.continue_without_terminal()
        with handle_interrupts(self._on_signal):
            drive_task = asyncio.ensure_future(self._engine.drive())
            print_task = asyncio.create_task(self._print_progress())
            prompt_task = asyncio.create_task(prompt_user(self._engine))
            quit_task = asyncio.create_task(self._quit.wait())
            await asyncio.wait({drive_task, quit_task}, return_when=asyncio.FIRST_COMPLETED)
            for task in (print_task, prompt_task, quit_task):
                task.cancel()
            if self._hung_up:
                drive_task.cancel()  # the engine still awaits a change in flight
                await asyncio.wait({drive_task})
        self._print_new_events()
        self._print_ending()
        run = self._engine.run
        return get_exit_code(run, interrupted=self._interrupted) if run.status.has_ended else EXIT_INTERRUPTED

    def _print_ending(self) -> None:
        run, outcome = self._engine.run, self._engine.outcome
        if self._jsonl and run.status.has_ended:
            echo_json({"kind": "result", "status": run.status.value, "message": run.message, **outcome.to_json()})
        else:
            (warn if self._jsonl else echo)("\n".join(("", *map(sanitize, outcome.lines))))
        for line in _iter_advice(self._engine):
            warn(line)

    async def _print_progress(self) -> None:
        loop = asyncio.get_running_loop()
        printed_at = loop.time()
        async with self._engine.subscribe() as changed:
            while True:
                if self._print_new_events():
                    printed_at = loop.time()
                elif loop.time() - printed_at > STATUS_INTERVAL and not self._jsonl:
                    # During a long wait, periodically print what the run is waiting for.
                    printed_at = loop.time()
                    echo("\n".join(f"          {line}" for line in format_status(self._engine.run)))
                await changed.wait()
                changed.clear()

    def _print_new_events(self) -> bool:
        """Print the new journal events, and return whether any were printed.

        Text output omits renewals and polls, and the outcome, which comes last.
        """
        printed = False
        for event in self._engine.journal.tail(self._last_seq):
            self._last_seq = event.seq
            if event.kind == JournalKind.EXEC_END:
                self._print_new_output()
            if self._jsonl:
                echo_json(to_json(event))
            elif event.kind in (JournalKind.RENEW, JournalKind.POLL) or "cordoned" in event.data:
                continue
            else:
                echo(format_event(event))
            printed = True
        return self._print_new_output() or printed

    def _print_new_output(self) -> bool:
        """Print the command's new lines, and return whether there were any. With JSON they go to standard error."""
        output = self._engine.exec_output
        node, attempt, printed = self._output_position
        new_count = output.total - (printed if (node, attempt) == (output.node, output.attempt) else 0)
        self._output_position = (output.node, output.attempt, output.total)
        if new_count:
            prefix = f"{sanitize(output.node)} | "
            (warn if self._jsonl else echo)("\n".join(prefix + line for line in output.lines[-new_count:]))
        return new_count > 0

    def _on_signal(self, signum: signal.Signals) -> None:
        if signum is signal.SIGHUP:
            # A lost terminal is no decision. The run stays as it is, so that `zktui where` shows it at the next login.
            if not self._ignores_hangup and not self._interrupted and self._engine.run.outcome is None:
                self._hung_up = True
                self._quit.set()
        elif self._interrupted:
            self._quit.set()
        else:
            self._interrupted = True
            effect = "kill the command and exit" if self._engine.run.has_running_command else "exit without waiting"
            warn(f"\n{signum.name}: aborting the run. Press Ctrl-C again to {effect}.")
            self._engine.send_command(
                RunCommand(CommandKind.ABORT, text="" if signum is signal.SIGINT else signum.name)
            )


def format_ending(engine: Engine) -> list[str]:
    """Return the last lines of a run: its outcome, and what to do next."""
    return [*map(sanitize, engine.outcome.lines), *_iter_advice(engine)]


def _iter_advice(engine: Engine) -> Iterator[str]:
    run, node, journal = engine.run, engine.run.node, engine.journal
    work = node.work if node is not None and node.work is not None and node.work.outcome is None else None
    if node is not None and work is not None and isinstance(journal, FileJournal):
        path = get_output_path(journal.path.parents[1], run.id, node.name, work.attempts)
        if path.exists():
            yield sanitize(f"Command output: {path}")
    is_unknown = work is not None and work.result.status is ExecStatus.UNKNOWN and run.plan.options.until is None
    if is_unknown and engine.outcome.is_resumable:
        yield "A resume needs a terminal, to ask whether to repeat the command."
    flags = command_hints.get_connection_flags()
    for step in list_next_steps(run.id, engine.outcome, flags, keep_node=run.plan.options.keep_node):
        yield sanitize(f"To {step.action}: {step.command}")


def get_exit_code(run: Run, *, interrupted: bool = False) -> int:
    """Return 0 if the run is done, 130 if interrupted, 3 if it was waiting or left an ensemble degraded, and else 1."""
    if run.status is RunStatus.DONE:
        return EXIT_BLOCKED if run.outcome is not None and run.outcome.is_degraded else EXIT_OK
    if interrupted:
        return EXIT_INTERRUPTED
    if run.blocked or run.awaiting_node or any(not gate.is_open for gate in run.gates):
        return EXIT_BLOCKED
    return EXIT_FAILED


def format_status(run: Run) -> list[str]:
    """Return the lines that say what the run is waiting for: its message, or every failing pre-eviction check."""
    pods = run.node.pods if run.node is not None and run.status is RunStatus.RUNNING else ()
    pod = next((p for p in pods if p.step is PodStep.GATE and not all(gate.is_open for gate in p.gates)), None)
    if pod is None:
        return [sanitize(run.message)]
    lines = [f"Waiting to evict {run.plan.name_pod(pod.pod)}. Failing checks:"]
    for gate in (gate for gate in pod.gates if not gate.is_open):
        lines.append(f"  {gate.summary}")
        # An override needs the interactive screen, so it is not a remedy here.
        override = gate.action.text if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE else ""
        if gate.remedy not in ("", override):
            lines.append(f"    → {gate.remedy}")
    return [sanitize(line) for line in lines]


def format_event(event: JournalEvent) -> str:
    """Format a journal event as one line, in local time."""
    return f"{format_time(event.timestamp)}  {sanitize(event.text)}"
