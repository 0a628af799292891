"""Follows a run in a plain terminal: prints its progress, handles signals, and prints its outcome."""

import asyncio
import math
import signal
import sys
from collections.abc import Hashable, Iterator
from typing import NamedTuple

from zktui.cli.handlers.console import handle_interrupts, is_interactive
from zktui.cli.handlers.output import LONG_WAIT, ProgressPrinter, echo, echo_json, echo_stderr, warn
from zktui.cli.handlers.run_prompts import find_prompt, prompt_user
from zktui.cli.styled_text import format_paragraph, get_styled_width
from zktui.core.advice import command_hints
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.node_work import ExecStatus, NodeWork, WaitKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, Run, RunCommand
from zktui.maintenance.model.styles import get_event_style, get_status_style
from zktui.maintenance.state.exec_files import get_output_path
from zktui.maintenance.state.next_steps import list_next_steps
from zktui.safety.journal.event import JournalKind
from zktui.safety.journal.file import FileJournal, to_json
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import ActionKind
from zktui.safety.model.gate import Gate
from zktui.util.document import Styled
from zktui.util.errors import EXIT_BLOCKED, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK
from zktui.util.text import sanitize

STATUS_INTERVAL = 10.0
"""Seconds without an event after which a blocked wait is printed, and with --verbose any wait."""
LONG_CHECK_WAIT = 30.0
LONG_WORK_WAIT = 300.0
"""Seconds within which the pre-eviction checks usually pass, and a command or a reboot ends."""


class WaitProfile(NamedTuple):
    """What a run is waiting for, and when that becomes worth printing."""

    topic: Hashable
    """The identity of the wait within the run's step."""
    usual: float
    """The seconds after which the wait is unusually long."""


class _OutputPosition(NamedTuple):
    """How much of the command's output was printed."""

    node: str = ""
    attempt: int = 0
    line_count: int = 0


class RunFollower:
    """Drives one run to its end, and prints its events to a plain terminal."""

    def __init__(self, engine: Engine, *, jsonl: bool, verbose: bool = False, last_seq: int = 0) -> None:
        self._engine = engine
        self._jsonl = jsonl
        self._verbose = verbose
        self._printer = ProgressPrinter()
        self._last_seq = last_seq
        self._printed_output = _OutputPosition()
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
        run = self._engine.run
        outcome = self._engine.outcome
        if self._jsonl and run.status.has_ended:
            echo_json({"kind": "result", "status": run.status.value, "message": run.message, **outcome.to_json()})
        else:
            self._print_text("\n".join(("", *self._format_outcome())))
        for line in _iter_advice(self._engine):
            warn(line)

    def _format_outcome(self) -> Iterator[str]:
        width = get_styled_width(sys.stderr if self._jsonl else sys.stdout)
        outcome = self._engine.outcome
        style = get_status_style(self._engine.run.status.value, is_degraded=outcome.is_degraded)
        for line in outcome.lines:
            yield format_paragraph(Styled(line, style) if line == outcome.headline else line, width)

    def _print_text(self, text: str) -> None:
        """Print to standard output or, if that carries JSON, to standard error."""
        if self._jsonl:
            echo_stderr(text)
        else:
            echo(text)

    async def _print_progress(self) -> None:
        last_step: Hashable = None
        async with self._engine.subscribe() as changed:
            while True:
                self._print_new_events()
                run = self._engine.run
                step = (run.current, run.node and run.node.step)
                if step != last_step:
                    last_step = step
                    self._printer.begin_wait()
                if not self._jsonl and run.outcome is None:
                    self._show_wait(run, step)
                await changed.wait()
                changed.clear()

    def _show_wait(self, run: Run, step: Hashable) -> None:
        if self._verbose:  # Each report is a new topic, so that it is repeated.
            self._printer.show_wait(format_status(run), topic=object(), usual=STATUS_INTERVAL, redraw=False)
            return

        prompt = find_prompt(run) if is_interactive() else None
        is_asking = prompt is not None and bool(prompt.text)
        wait = classify_wait(run, is_asking=is_asking)
        self._printer.show_wait(format_status(run), topic=(step, wait.topic), usual=wait.usual, redraw=not is_asking)

    def _print_new_events(self) -> None:
        """Print the new journal events. Text output leaves out the outcome, which comes last."""
        for event in self._engine.journal.tail(self._last_seq):
            self._last_seq = event.seq
            if event.kind == JournalKind.EXEC_END:
                self._print_new_output()
            if self._jsonl:
                echo_json(to_json(event))
            elif event.is_shown(verbose=self._verbose) and not event.is_outcome:
                self._printer.print_line(event.timestamp, Styled(event.text, get_event_style(event)))
        self._print_new_output()

    def _print_new_output(self) -> None:
        """Print the command's new lines. With JSON they go to standard error."""
        output = self._engine.exec_output
        printed = self._printed_output
        is_same_attempt = printed.node == output.node and printed.attempt == output.attempt
        new_count = output.total - printed.line_count if is_same_attempt else output.total
        self._printed_output = _OutputPosition(output.node, output.attempt, output.total)
        if new_count:
            prefix = f"{sanitize(output.node)} | "
            self._print_text("\n".join(prefix + line for line in output.lines[-new_count:]))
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
    run = engine.run
    node = run.node
    if node is not None and node.work is not None and node.work.outcome is None:
        if isinstance(engine.journal, FileJournal):
            path = get_output_path(engine.journal.path.parents[1], run.id, node.name, node.work.attempts)
            if path.exists():
                yield sanitize(f"Command output: {path}")
        is_result_unknown = node.work.result.status is ExecStatus.UNKNOWN and run.plan.options.node_condition is None
        if is_result_unknown and engine.outcome.is_resumable:
            yield "A resume needs a terminal, to ask whether to repeat the command."

    flags = command_hints.get_connection_flags()
    for step in list_next_steps(run.id, engine.outcome, flags):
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
    if run.node is not None and run.status is RunStatus.RUNNING:
        for pod_run in run.node.pods:
            closed = [gate for gate in pod_run.gates if not gate.is_open]
            if pod_run.step is PodStep.GATE and closed:
                return _format_closed_gates(run.plan.name_pod(pod_run.key), closed)
    return [sanitize(run.message)]


def _format_closed_gates(pod_name: str, gates: list[Gate]) -> list[str]:
    lines = [f"Waiting to evict {pod_name}."]
    for gate in gates:
        lines.append(f"  {gate.summary}")
        # An override needs the interactive screen, so it is not a remedy here.
        override = gate.action.text if gate.action is not None and gate.action.kind is ActionKind.OVERRIDE else ""
        if gate.remedy not in ("", override):
            lines.append(f"    → {gate.remedy}")
    return [sanitize(line) for line in dict.fromkeys(lines)]  # several checks can have one remedy


def classify_wait(run: Run, *, is_asking: bool) -> WaitProfile:
    """Return the profile of the run's current wait. `is_asking` tells whether a prompt is on the screen."""
    node = run.node
    if run.status is RunStatus.PAUSED:
        return WaitProfile(topic=None, usual=math.inf)
    if node is not None and node.is_held:
        is_announced = is_asking or node.work is None  # No line has announced a hold that follows the work.
        return WaitProfile(topic=None, usual=math.inf if is_announced else LONG_WAIT)

    if run.check_wait is not None:
        return WaitProfile(run.check_wait.check, usual=0.0 if run.check_wait.is_overdue else math.inf)
    if run.awaiting_node:
        return WaitProfile(run.awaiting_node, usual=math.inf if run.is_wait_routine else 0.0)
    if node is not None and node.active_work is not None:
        return _classify_work_wait(run, node.active_work, is_asking=is_asking)
    return _classify_drain_wait(run)


def _classify_work_wait(run: Run, work: NodeWork, *, is_asking: bool) -> WaitProfile:
    # The prompt describes a problem, and a node that is not rebooting.
    if work.problem:
        return WaitProfile(work.wait_kind, usual=math.inf)
    if work.wait_kind is WaitKind.NOT_REBOOTING:
        return WaitProfile(work.wait_kind, usual=math.inf if is_asking else 0.0)

    is_held_up = work.is_start_due and run.plan.options.exec is not None
    return WaitProfile(work.result.status, usual=STATUS_INTERVAL if is_held_up else LONG_WORK_WAIT)


def _classify_drain_wait(run: Run) -> WaitProfile:
    dwell = run.plan.options.dwell or 0.0
    closed = tuple((gate.name, gate.status) for gate in run.gates if not gate.is_open)
    if closed:
        return WaitProfile(closed, usual=STATUS_INTERVAL if run.blocked_gates else LONG_CHECK_WAIT + dwell)

    node = run.node
    if node is not None and any(pod.last_outcome is not None for pod in node.remaining_ordinary_pods):
        return WaitProfile(NodeStep.DRAIN, usual=LONG_WORK_WAIT)  # The journal names the pod that holds up the drain.
    is_without_quorum = node is not None and node.step is NodeStep.DRAINED and bool(node.note)
    return WaitProfile(is_without_quorum, usual=STATUS_INTERVAL if is_without_quorum else LONG_WAIT + dwell)
