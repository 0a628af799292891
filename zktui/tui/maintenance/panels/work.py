"""The progress of --exec and --until on the run screen: the wait, the user's choices, and the command's output."""

from __future__ import annotations

from itertools import accumulate

from zktui.maintenance.model.node_work import ExecOutput, ExecStatus, NodeWork, WorkChoice, WorkOutcome
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.run import NodeRun, Run, RunStatus
from zktui.tui.maintenance.panels import node_health
from zktui.tui.maintenance.panels.node_health import SEPARATOR, build_field
from zktui.tui.support.format import STOP_MARK, WAIT_MARK, format_key_hint
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_age, format_count, format_duration

CHOICE_KEYS = {
    WorkChoice.RETRY: ("r", "retry"),
    WorkChoice.CONTINUE: ("c", "continue"),
    WorkChoice.LEAVE: ("L", "leave cordoned and go on"),
}
"""The key and the label of each choice."""
MAX_OUTPUT_LINES = 200
MAX_OUTPUT_CHARACTERS = 20_000
"""Bounds the time that it takes to wrap the output again for each new line."""


def list_choices(run: Run) -> tuple[WorkChoice, ...]:
    """Return the choices that the engine would accept now."""
    work = run.node.active_work if run.node is not None else None
    is_halted = run.status is not RunStatus.RUNNING or run.pausing or run.aborting
    return work.choices if work is not None and not is_halted else ()


def describe_wait(name: str, work: NodeWork) -> str:
    """Return a sentence on the work's problem, or on what it is waiting for."""
    return f"{work.problem or work.waiting_for or f'Checking {name}'}."


def build_rows(run: Run, node: NodeRun, work: NodeWork, now: float) -> list[PageRow]:
    """Build the rows for the work in progress, with what the user has to decide at the top."""
    options = run.plan.options
    sign = Span(f" {STOP_MARK} ", Tone.BLOCKED) if work.problem else Span(f" {WAIT_MARK} ", Tone.WAITING)
    rows = [build_row([sign], [Span(describe_wait(node.name, work), Tone.STRONG)])]
    hints = [format_key_hint(key, f"{label}  ") for c, (key, label) in CHOICE_KEYS.items() if c in list_choices(run)]
    if hints:
        rows.append(build_row("   press", [span for hint in hints for span in hint]))
    rows.append(build_row())
    if options.exec is not None:
        rows.append(build_field("Command", *_format_command_state(work)))
    elapsed = format_duration(now - node.since if node.since is not None else 0.0)
    time_row = build_field("Time", Span(elapsed), SEPARATOR, Span(_describe_limit(work, options)))
    return [*rows, *node_health.build_rows(node.health, now), time_row]


def _format_command_state(work: NodeWork) -> list[Span]:
    result = work.result
    match result.status:
        case ExecStatus.NOT_STARTED:
            state = Span("not started", Tone.DIM)
        case ExecStatus.RUNNING:
            state = Span("running", Tone.WAITING)
        case ExecStatus.SUCCEEDED:
            state = Span("succeeded", Tone.SAFE)
        case ExecStatus.FAILED:
            text = "could not be started" if result.exit_code is None else f"exited with code {result.exit_code}"
            state = Span(text, Tone.BLOCKED if work.problem else Tone.WAITING)
        case ExecStatus.UNKNOWN:
            state = Span(f"outcome unknown: {result.reason or 'it was interrupted'}", Tone.WAITING)
    return [state, Span(f" (attempt {work.attempts})" if work.attempts > 1 else "", Tone.DIM)]


def _describe_limit(work: NodeWork, options: Options) -> str:
    if work.problem:
        return "no limit while waiting for your decision"
    if not options.hold_timeout:
        return "no limit"
    return f"limit {format_age(options.hold_timeout)}{' per attempt' if options.exec is not None else ''}"


def format_outcome(node: NodeRun, options: Options) -> Span | None:
    """Format how the node's work ended, or return None if it has not begun."""
    if node.work is None:
        return None
    match node.work.outcome:
        case WorkOutcome.COMPLETED:
            return Span(options.until.value if options.until is not None else "command succeeded", Tone.SAFE)
        case WorkOutcome.OVERRIDDEN:
            return Span("work not verified", Tone.WAITING)
        case WorkOutcome.NODE_GONE:
            return Span("deleted before the command ran", Tone.WAITING)
        case WorkOutcome.LEFT_CORDONED | None:
            return Span("work incomplete", Tone.WAITING)


def is_unverified(node: NodeRun) -> bool:
    """Return whether the node's work ended without proof that it is complete."""
    return node.work is not None and node.work.outcome not in (None, WorkOutcome.COMPLETED)


def format_output_title(output: ExecOutput) -> str:
    attempt = f", attempt {output.attempt}" if output.attempt > 1 else ""
    return f"Output for {output.node}{attempt}" if output.node else "Output"


def build_output_rows(output: ExecOutput) -> list[PageRow]:
    """Build the rows for the end of the command's output."""
    lengths = accumulate(len(line) for line in reversed(output.lines[-MAX_OUTPUT_LINES:]))
    lines = output.lines[len(output.lines) - sum(length <= MAX_OUTPUT_CHARACTERS for length in lengths) :]
    if not lines:
        return [
            build_row(
                " ",
                [
                    Span(
                        "No output." if output.node else "No command has run since the run was started or resumed.",
                        Tone.DIM,
                    )
                ],
            )
        ]
    hidden = output.total - len(lines)
    notice = [build_row(" ", [Span(f"({format_count(hidden, 'earlier line')} not shown)", Tone.DIM)])] if hidden else []
    return [*notice, *(build_row(" ", line) for line in lines)]
