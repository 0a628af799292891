"""Shows --exec and --until before a run starts or resumes: the command for each node, and the condition."""

from __future__ import annotations

from collections.abc import Sequence

from zktui.maintenance.model.options import ExecCommand, Options, Until
from zktui.maintenance.model.run import Plan
from zktui.tui.support.format import format_key_hint, format_table
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_heading, build_indented_row, build_row
from zktui.util.redact import redact_secrets
from zktui.util.text import format_age, format_count

WORK_KEY = "x"
DIALOG_COMMAND_LINES, DIALOG_LINE_WIDTH = 4, 64
"""The room that a dialog has for commands, so that its keys stay visible on a small terminal."""
CONDITIONS = {
    Until.REBOOTED: "a new boot ID, Ready, and a fresh heartbeat",
    Until.REPLACED: "the Node is deleted, and its members serve elsewhere",
}


def build_review_rows(plan: Plan, *, can_exec: bool) -> list[PageRow]:
    """Build the review's section on the work, or a line with the key that sets it up."""
    options = plan.options
    if not options.has_work:
        offer = "run a command on each node, or wait for its reboot" if can_exec else "wait for each node's reboot"
        return [build_row([Span(" press", Tone.DIM), *format_key_hint(WORK_KEY, "")], [Span(f"to {offer}", Tone.DIM)])]
    rows = [build_heading("After each drain")]
    if options.exec is not None:
        rows.append(build_indented_row("Run on this machine:"))
        rows += _build_command_rows(options.exec, [node.name for node in plan.nodes], "     ")
    return [*rows, *map(build_indented_row, _describe_wait(options)), build_row()]


def build_dialog_rows(options: Options, nodes: Sequence[str]) -> list[PageRow]:
    """Build the rows that a confirmation adds for the work on these nodes."""
    rows: list[PageRow] = []
    if options.exec is not None and options.exec.template and nodes:
        rows.append(build_row("", [Span("Run on this machine, for each drained node:", Tone.STRONG)]))
        width = len(f"  {nodes[0]}  {options.exec.render(nodes[0])}")
        count = DIALOG_COMMAND_LINES if width <= DIALOG_LINE_WIDTH else 1
        rows += _build_command_rows(options.exec, nodes[:count], "  ")
        if hidden := len(nodes[count:]):
            rows.append(build_row("  ", [Span(f"and likewise for {format_count(hidden, 'more node')}", Tone.DIM)]))
    return [*rows, *(build_row("", line) for line in _describe_wait(options) if options.has_work)]


def _build_command_rows(command: ExecCommand, nodes: Sequence[str], indent: str) -> list[PageRow]:
    cells = [
        [Span(f"{indent}{name}", Tone.DIM), Span(redact_secrets(command.render(name)), Tone.KEY)] for name in nodes
    ]
    return [build_row(line[:-1], line[-1:]) for line in format_table(cells)]


def _describe_wait(options: Options) -> list[str]:
    until = options.until
    condition = f"Wait until {until}: {CONDITIONS[until]}." if until else "zktui will not wait for a reboot."
    limit = f"Time limit: {format_age(options.hold_timeout)} per node." if options.hold_timeout else "No time limit."
    return [condition, limit]
