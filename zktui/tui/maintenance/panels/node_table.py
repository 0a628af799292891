"""The run screen's table of nodes, and the line of steps for one node."""

from collections.abc import Sequence
from typing import ClassVar

from textual.binding import Binding, BindingType

from zktui.tui.maintenance.panels.node_state import NodeState, Status, Step, StepKind
from zktui.tui.maintenance.panels.wording import format_elapsed
from zktui.tui.support.format import CURRENT_MARK, LEADER_MARK, OK_MARK, PENDING_MARK, STOP_MARK, measure_cell
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column
from zktui.tui.widgets.table import Grid, TableCell, TableLayout, build_cell
from zktui.util.short_names import COMPACT_WIDTH

STATUS_MARKS = {
    Status.PENDING: (PENDING_MARK, Tone.DIM),
    Status.ACTIVE: (CURRENT_MARK, Tone.KEY),
    Status.DONE: (OK_MARK, Tone.SAFE),
    Status.SKIPPED: ("–", Tone.DIM),
    Status.WARNING: ("!", Tone.WAITING),
    Status.STOPPED: (STOP_MARK, Tone.BLOCKED),
}


def _build_phase_cell(node: NodeState) -> TableCell:
    mark, tone = STATUS_MARKS[node.status]
    if node.status is Status.ACTIVE:
        mark = "●"
    return build_cell(f"{mark} {node.phase}", tone)


def _build_member_cell(node: NodeState) -> TableCell:
    if not node.members:
        return build_cell("  –", Tone.DIM)
    first, *others = node.members
    more = [Span(f" +{len(others)}", Tone.DIM)] if others else []
    star = Span(f"{LEADER_MARK} " if node.has_leader else "  ", Tone.LEADER)
    return TableCell((star, Span(first), *more))


def _build_destination_cell(node: NodeState) -> TableCell:
    destinations = dict.fromkeys(move.destination for move in node.moves if move.destination)
    return build_cell(", ".join(destinations), Tone.DIM)


def _build_elapsed_cell(node: NodeState) -> TableCell:
    return build_cell("" if node.elapsed is None else format_elapsed(node.elapsed), Tone.DIM)


NODE_TABLE = TableLayout[NodeState](
    (Column("NODE", min_width=6, max_width=COMPACT_WIDTH), lambda node: build_cell(node.name)),
    (Column("PHASE", min_width=13), _build_phase_cell),
    (Column("  MEMBER", min_width=8, max_width=COMPACT_WIDTH), _build_member_cell),
    (Column("MOVED TO", min_width=COMPACT_WIDTH, max_width=COMPACT_WIDTH, drop_priority=1), _build_destination_cell),
    (Column("TIME", min_width=5, max_width=6, align="right"), _build_elapsed_cell),
)


class NodeTable(Grid, inherit_bindings=False):
    """Lists the nodes in the order of the run. It cannot be sorted, and leaves `s` and Space to the screen."""

    BINDINGS: ClassVar[list[BindingType]] = [
        binding
        for binding in Grid.BINDINGS
        if isinstance(binding, Binding) and binding.action.startswith(("move", "page", "jump"))
    ]

    def __init__(self) -> None:
        super().__init__(NODE_TABLE.columns, id="steps")

    def show(self, nodes: Sequence[NodeState]) -> None:
        self.set_rows([NODE_TABLE.build_row(node.name, node) for node in nodes])

    def sort(self, column: int | None, reverse: bool = False) -> None:
        """Ignore a click on the header."""


def format_steps(steps: Sequence[Step], width: int) -> list[Span]:
    """Format a node's steps as one line, with durations and then full labels if they fit into `width` cells.

    If even the short form does not fit, an ellipsis replaces the first steps that are done, and then the last steps.
    """
    for has_times in (True, False):
        line = _join_steps(steps, has_times=has_times, is_short=False)
        if measure_cell(line) <= width:
            return line

    start = 0
    end = len(steps)
    while True:
        line = [
            Span("…  " if start > 0 else "", Tone.DIM),
            *_join_steps(steps[start:end], has_times=False, is_short=True),
            Span("  …" if end < len(steps) else "", Tone.DIM),
        ]
        if measure_cell(line) <= width or end - start <= 1:
            return line

        if steps[start].status is Status.DONE or steps[end - 1].status is Status.ACTIVE:
            start += 1
        else:
            end -= 1


def _join_steps(steps: Sequence[Step], *, has_times: bool, is_short: bool) -> list[Span]:
    line: list[Span] = []
    for step in steps:
        if line:
            line.append(Span("   " if has_times else "  "))

        mark, tone = STATUS_MARKS[step.status]
        label = "In sync" if is_short and step.kind is StepKind.SYNC else step.label
        line += [Span(f"{mark} ", tone), Span(label, Tone.PLAIN if step.status is Status.DONE else tone)]
        if has_times and step.seconds is not None and step.seconds >= 1:
            line.append(Span(f" {format_elapsed(step.seconds)}", Tone.DIM))
    return line
