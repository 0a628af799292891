"""Formats a maintenance plan for `zktui maintain`."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from zktui.cli.handlers.document import format_document
from zktui.maintenance.model.run import Plan
from zktui.maintenance.planner.document.overview import build_plan_document
from zktui.util.document import BULLET, Block, Paragraph, Section, Table, to_raw_text
from zktui.util.short_names import COMPACT_WIDTH, ShortNames
from zktui.util.terminal import display_width


def format_plan(plan: Plan, *, explain: bool = False, width: int | None = None) -> str:
    """Format the plan, starting with its verdict. It is fitted to `width`, unless `explain` is set."""
    document = build_plan_document(plan, explain=explain)
    if width is not None and not explain:
        members = [member for node in plan.nodes for member in node.members]
        nodes = (*(node.name for node in plan.nodes), *(name for m in members for name in m.placement.nodes))
        names = ShortNames(nodes, (plan.name_pod(member.pod) for member in members))
        document = tuple(Section(s.title, tuple(_fit_block(b, width, names) for b in s.blocks)) for s in document)
    return format_document(document)


def _fit_block(block: Block, width: int, names: ShortNames) -> Block:
    """Shorten a table or a bullet so that it does not wrap. Findings and commands keep their full names."""

    def measure_excess(candidate: Block) -> int:
        return max(map(display_width, format_document((Section(" ", (candidate,)),)).split("\n"))) - width

    if isinstance(block, Table):
        return next((table for table in _iter_narrower_tables(block, names) if measure_excess(table) <= 0), block)
    if isinstance(block, Paragraph) and block.mark == BULLET:
        text = to_raw_text(block.text)
        return replace(block, text=names.fit([text], display_width(text) - measure_excess(block), can_wrap=True)[0])
    return block


def _iter_narrower_tables(table: Table, names: ShortNames) -> Iterator[Table]:
    """Yield the table, then with ever shorter names, and then with ever fewer columns."""
    yield (shortened := table)
    for limit in range(4 * COMPACT_WIDTH, COMPACT_WIDTH - 1, -8):
        rows = tuple(tuple(names.shorten(to_raw_text(cell), limit) for cell in row) for row in table.rows)
        yield (shortened := replace(table, rows=rows))
    for priority in sorted({column.drop_priority for column in table.columns} - {0}, reverse=True):
        kept = [index for index, column in enumerate(table.columns) if column.drop_priority < priority]
        yield Table(tuple(table.columns[i] for i in kept), tuple(tuple(row[i] for i in kept) for row in shortened.rows))
