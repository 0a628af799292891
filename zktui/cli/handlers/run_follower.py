"""Follows a run in a plain terminal: prints its progress, handles signals, and prints its outcome."""

from __future__ import annotations

import asyncio
import math
import signal
from collections.abc import Hashable, Iterator

from zktui.cli.handlers.console import handle_interrupts, is_interactive
from zktui.cli.handlers.output import LONG_WAIT, ProgressPrinter, echo, echo_json, warn
from zktui.cli.handlers.run_prompts import find_prompt, prompt_user
from zktui.core import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.node_work import ExecStatus, WaitKind
from zktui.maintenance.model.plan import ActionKind
from zktui.maintenance.model.run import CommandKind, JournalKind, NodeStep, PodStep, Run, RunCommand, RunStatus
from zktui.maintenance.state.exec_files import get_output_path
from zktui.maintenance.state.journal import FileJournal, to_json
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK
from zktui.util.text import sanitize

STATUS_INTERVAL = 10.0
"""Seconds without an event after which a blocked wait is printed, and with --verbose any wait."""
LONG_CHECK_WAIT, LONG_WORK_WAIT = 30.0, 300.0
"""Seconds within which the pre-eviction checks usually pass, and a command or a reboot ends."""


class RunFollower:
    """Drives one run to its end, and prints its events to a plain terminal."""

    def __init__(self, engine: Engine, *, jsonl: bool, verbose: bool = False, last_seq: int = 0) -> None:
        self._engine = engine
        self._jsonl = jsonl
        self._verbose = verbose
        self._printer = ProgressPrinter()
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
        step: Hashable = None
        async with self._engine.subscribe() as changed:
            while True:
                self._print_new_events()
                run = self._engine.run
                if step != (step := (run.current, run.node and run.node.step)):
                    self._printer.begin_wait()
                if not self._jsonl and run.outcome is None:
                    self._show_wait(run, step)
                await changed.wait()
                changed.clear()

    def _show_wait(self, run: Run, step: Hashable) -> None:
        if self._verbose:  # Each report is a new topic, so that it is repeated.
            self._printer.show_wait(format_status(run), object(), STATUS_INTERVAL, redraw=False)
            return
        is_asking = is_interactive() and (prompt := find_prompt(run)) is not None and bool(prompt.text)
        topic, usual = classify_wait(run, is_asking=is_asking)
        self._printer.show_wait(format_status(run), (step, topic), usual, redraw=not is_asking)

    def _print_new_events(self) -> None:
        """Print the new journal events. Text output leaves out the outcome, which comes last."""
        for event in self._engine.journal.tail(self._last_seq):
            self._last_seq = event.seq
            if event.kind == JournalKind.EXEC_END:
                self._print_new_output()
            if self._jsonl:
                echo_json(to_json(event))
            elif event.is_shown(verbose=self._verbose) and not event.is_outcome:
                self._printer.print_line(event.timestamp, event.text)
        self._print_new_output()

    def _print_new_output(self) -> None:
        """Print the command's new lines. With JSON they go to standard error."""
        output = self._engine.exec_output
        node, attempt, printed = self._output_position
        new_count = output.total - (printed if (node, attempt) == (output.node, output.attempt) else 0)
        self._output_position = (output.node, output.attempt, output.total)
        if new_count:
            prefix = f"{sanitize(output.node)} | "
            (warn if self._jsonl else echo)("\n".join(prefix + line for line in output.lines[-new_count:]))
            self._printer.begin_wait()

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
    lines = [f"Waiting to evict {run.plan.name_pod(pod.pod)}."]
    for gate in (gate for gate in pod.gates if not gate.is_open):
        lines.append(f"  {gate.summary}")
        # An override needs the interactive screen, so it is not a remedy here.
        override = gate.action.text if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE else ""
        if gate.remedy not in ("", override):
            lines.append(f"    → {gate.remedy}")
    return [sanitize(line) for line in dict.fromkeys(lines)]  # several checks can have one remedy


def classify_wait(run: Run, *, is_asking: bool) -> tuple[Hashable, float]:
    """Return what identifies the run's wait within its step, and the seconds from which it is unusually long."""
    node, dwell = run.node, run.plan.options.dwell or 0.0
    if run.status is RunStatus.PAUSED:
        return None, math.inf
    if node is not None and node.is_held:  # No line has announced a hold that follows the work.
        return None, math.inf if is_asking or node.work is None else LONG_WAIT
    if run.check_wait is not None:
        return run.check_wait.check, 0.0 if run.check_wait.is_overdue else math.inf
    if run.awaiting_node:
        return run.awaiting_node, math.inf if run.is_wait_routine else 0.0
    if node is not None and (work := node.active_work) is not None:
        if work.problem or work.wait_kind is WaitKind.NOT_REBOOTING:  # The prompt says it.
            return work.wait_kind, math.inf if is_asking or work.problem else 0.0
        is_held_up = work.is_start_due and run.plan.options.exec is not None
        return work.result.status, STATUS_INTERVAL if is_held_up else LONG_WORK_WAIT
    if closed := tuple((gate.name, gate.status) for gate in run.gates if not gate.is_open):
        return closed, STATUS_INTERVAL if run.blocked_gates else LONG_CHECK_WAIT + dwell
    if node is not None and any(pod.last_outcome is not None for pod in node.remaining_ordinary_pods):
        return NodeStep.DRAIN, LONG_WORK_WAIT  # The journal names the pod that holds up the drain.
    is_without_quorum = node is not None and node.step is NodeStep.DRAINED and bool(node.note)
    return is_without_quorum, STATUS_INTERVAL if is_without_quorum else LONG_WAIT + dwell
