"""The progress of --exec, --until and the node checks on the run screen: choices, timeouts and the output."""

from itertools import accumulate

from zktui.maintenance.model.node_checks import CheckWait
from zktui.maintenance.model.node_work import ExecOutput, ExecStatus, NodeWork, WaitKind, WorkChoice, WorkOutcome
from zktui.maintenance.model.options import Options, Until
from zktui.maintenance.model.run import NodeRun
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.maintenance.panels import node_health
from zktui.tui.maintenance.panels.gates import build_key_row
from zktui.tui.maintenance.panels.node_health import build_field
from zktui.tui.maintenance.panels.offers import CHOICE_KEYS
from zktui.tui.maintenance.panels.run_view import RunView
from zktui.tui.maintenance.panels.wording import format_elapsed
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.text import format_age, format_count

MAX_OUTPUT_LINES = 200
MAX_OUTPUT_CHARACTERS = 20_000
"""Bounds the time that it takes to wrap the output again for each new line."""
MAX_LAST_LINE_LENGTH = 190
_COMPLETIONS = {None: "command succeeded", Until.REBOOTED: "rebooted", Until.REPLACED: "deleted"}


def build_rows(view: RunView, node: NodeRun, work: NodeWork, *, compact: bool) -> list[PageRow]:
    """Build the rows for the work in progress, with what the user has to decide at the top."""
    rows = _build_last_line_rows(view.output, node, work)

    hints: list[Span] = []
    for choice, (key, label) in CHOICE_KEYS.items():
        if choice in view.offers.choices:
            hints += [Span(f"{key} ", Tone.KEY), Span(f"{label}   ", Tone.STRONG)]
    if hints and not view.offers.is_routine:
        rows.append(build_row(" ", hints))

    timeout = _format_timeout(view, work)
    if view.run.plan.options.exec is not None:
        rows.append(build_field("Command", *_format_command_state(work), node_health.SEPARATOR, timeout))
    else:
        rows.append(build_field("Waiting", timeout))

    is_back = node.health is not None and node.health.has_rebooted and bool(node.health.ready) and not work.is_running
    return [*rows, *node_health.build_rows(node, view.now, compact=compact, awaits_heartbeat=is_back)]


def _build_last_line_rows(output: ExecOutput, node: NodeRun, work: NodeWork) -> list[PageRow]:
    """Show why the command ended while its node is still up. Only that tells a failed ssh from a slow shutdown."""
    is_current = (output.node, output.attempt) == (node.name, work.attempts)
    if work.wait_kind not in (WaitKind.STILL_UP, WaitKind.NOT_REBOOTING) or not is_current:
        return []
    line = next((line for line in reversed(output.lines) if line.strip()), "")
    if not line:
        return []

    text = line if len(line) <= MAX_LAST_LINE_LENGTH else f"{line[:MAX_LAST_LINE_LENGTH]}…"
    tone = Tone.BLOCKED if work.wait_kind is WaitKind.NOT_REBOOTING else Tone.WAITING
    return [build_row([Span(" Last line ", Tone.STRONG)], [Span(text, tone)])]


def build_check_rows(view: RunView, wait: CheckWait) -> list[PageRow]:
    """Build the rows for a node check that is awaited. The key works from the start, but a routine wait omits it."""
    rows = [build_row(" ", [Span(f"{wait.detail}.", Tone.WAITING)])]
    if wait.is_overdue and WorkChoice.CONTINUE in view.offers.choices:
        key, _ = CHOICE_KEYS[WorkChoice.CONTINUE]
        rows.append(build_key_row(key, f"Continue without waiting for {wait.check}"))

    limit = view.run.plan.options.hold_timeout
    if wait.is_overdue and limit and view.run.status is RunStatus.RUNNING:
        left = format_elapsed(max(0.0, wait.since + limit - view.now))
        rows.append(build_row(" ", [Span(f"Times out in {left} (--hold-timeout {format_age(limit)})", Tone.DIM)]))
    return rows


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
            text = "failed to start" if result.exit_code is None else f"exit code {result.exit_code}"
            state = Span(text, Tone.BLOCKED if work.problem else Tone.WAITING)
        case ExecStatus.UNKNOWN:
            reason = result.reason or "interrupted"
            state = Span(f"outcome unknown: {reason}", Tone.WAITING)
    return [state, Span(f" (attempt {work.attempts})" if work.attempts > 1 else "", Tone.DIM)]


def _format_timeout(view: RunView, work: NodeWork) -> Span:
    limit = view.run.plan.options.hold_timeout
    if work.problem or not limit:
        return Span("no timeout", Tone.DIM)

    flag = f"--hold-timeout {format_age(limit)}"
    if view.time_left is None:
        return Span(f"{flag} restarts on resume" if view.run.status is RunStatus.PAUSED else flag, Tone.DIM)
    tone = Tone.WAITING if view.time_left < limit / 5 else Tone.DIM
    return Span(f"times out in {format_elapsed(view.time_left)} ({flag})", tone)


def format_outcome(node: NodeRun, options: Options) -> Span | None:
    """Format how the node's work ended, or return None if it has not begun."""
    if node.work is None:
        return None
    match node.work.outcome:
        case WorkOutcome.COMPLETED:
            return Span(_COMPLETIONS[options.node_condition], Tone.SAFE)
        case WorkOutcome.OVERRIDDEN:
            return Span("maintenance not verified", Tone.WAITING)
        case WorkOutcome.NODE_GONE:
            return Span("deleted before the command ran", Tone.WAITING)
        case WorkOutcome.LEFT_CORDONED | None:
            return Span("maintenance incomplete", Tone.WAITING)


def format_output_title(output: ExecOutput) -> str:
    attempt = f" (attempt {output.attempt})" if output.attempt > 1 else ""
    return f"--exec output: {output.node}{attempt}" if output.node else "--exec output"


def build_output_rows(output: ExecOutput) -> list[PageRow]:
    """Build the rows for the end of the command's output."""
    running_totals = accumulate(len(line) for line in reversed(output.lines[-MAX_OUTPUT_LINES:]))
    shown_count = sum(total <= MAX_OUTPUT_CHARACTERS for total in running_totals)
    if not shown_count:
        return [build_row(" ", [Span("No output yet." if output.node else "No command has run yet.", Tone.DIM)])]

    rows: list[PageRow] = []
    if hidden := output.total - shown_count:
        rows.append(build_row(" ", [Span(f"({format_count(hidden, 'earlier line')} not shown)", Tone.DIM)]))
    rows += [build_row(" ", line) for line in output.lines[-shown_count:]]
    return rows
