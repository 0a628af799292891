"""Shows --exec and --until in the confirmation before a run starts or resumes."""

from collections.abc import Sequence

from zktui.maintenance.model.options import Options
from zktui.maintenance.planner.document.work import build_work_blocks
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.document import to_styled_spans
from zktui.tui.widgets.page import PageRow, build_row
from zktui.util.document import Command

DIALOG_COMMAND_LINES = 4
DIALOG_LINE_WIDTH = 64
"""The room that a dialog has for commands on a small terminal."""


def build_dialog_rows(options: Options, nodes: Sequence[str]) -> list[PageRow]:
    """Build the rows that a confirmation adds for the work on these nodes."""
    command = options.exec
    is_short = command is None or all(len(command.render(name)) <= DIALOG_LINE_WIDTH for name in nodes)

    rows: list[PageRow] = []
    if command is not None and command.template and nodes:
        rows.append(build_row("", "Run on this machine, for each drained node:"))
    for block in build_work_blocks(options, nodes, DIALOG_COMMAND_LINES if is_short else 1):
        if isinstance(block, Command):
            rows.append(build_row(Span("  $ ", Tone.DIM), Span(block.line, Tone.STRONG)))
        else:
            rows.append(build_row("  " * block.indent, to_styled_spans(block.text)))
    return rows
