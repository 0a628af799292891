"""The rows of a table on a page, which are fitted to its width and never wrap."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from zktui.tui.support.format import CellContent, measure_cell, pad_cell, to_spans
from zktui.tui.support.text import Span, fit_spans
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column, layout_columns
from zktui.util.document import TableColumn
from zktui.util.short_names import COMPACT_WIDTH, ShortNames


class TableLine(Struct, frozen=True):
    """One row's cells, with the columns and content widths of its table."""

    cells: tuple[tuple[Span, ...], ...]
    columns: tuple[Column, ...]
    widths: tuple[int, ...]
    indent: int

    @property
    def full_width(self) -> int:
        return self.indent + sum(self.widths) + 2 * (len(self.widths) - 1)

    def lay_out(self, width: int, names: ShortNames) -> list[Span]:
        """Return the row in at most `width` cells, with names shortened and columns dropped as needed."""
        placed, gap = layout_columns(self.columns, self.widths, max(1, width - self.indent))
        spans = [Span(" " * self.indent)]
        for column in placed:
            cell = fit_spans(self.cells[column.index], column.width, names)
            align = self.columns[column.index].align
            if column is not placed[-1]:
                spans += [*pad_cell(cell, column.width, align), Span(" " * gap)]
            else:
                spans += pad_cell(cell, column.width, align) if align == "right" else cell
        return spans


def build_table_lines(
    columns: Sequence[TableColumn], rows: Sequence[Sequence[CellContent]], indent: int
) -> list[TableLine]:
    """Build the header, unless all titles are empty, and a line for each row."""
    if any(column.title for column in columns):
        header = [Span(column.title.upper(), Tone.DIM) for column in columns]
        rows = [header, *rows]

    cell_rows: list[tuple[tuple[Span, ...], ...]] = []
    widths = [0] * len(columns)
    for row in rows:
        cell_rows.append(tuple(tuple(to_spans(cell)) for cell in row))
        for index in range(len(columns)):
            widths[index] = max(widths[index], measure_cell(row[index]))

    layout = tuple(map(_to_layout_column, columns))
    return [TableLine(cells, layout, tuple(widths), indent) for cells in cell_rows]


def _to_layout_column(column: TableColumn) -> Column:
    return Column(
        column.title,
        min_width=0,
        max_width=max(COMPACT_WIDTH, len(column.title)),
        align="right" if column.align_right else "left",
        drop_priority=column.drop_priority,
    )
