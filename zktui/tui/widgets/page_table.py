"""The rows of a table on a page, which are fitted to its width and never wrap."""

from collections.abc import Sequence

from msgspec import Struct

from zktui.tui.support.format import CellContent, measure_cell, pad_cell, to_spans
from zktui.tui.support.text import Span, elide_middle, fit_spans, sanitize
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.columns import Column, PlacedColumn, layout_columns
from zktui.util.document import TableColumn
from zktui.util.short_names import COMPACT_WIDTH, ShortNames

_POD_SUFFIX_LENGTH = len("-x4k2p")


class TableLine(Struct, frozen=True):
    """One row's cells, with the columns and content widths of its table."""

    cells: tuple[tuple[Span, ...], ...]
    columns: tuple[Column, ...]
    widths: tuple[int, ...]
    indent: int
    keeps_end: tuple[bool, ...]
    """For each column, whether its cells are cut in the middle."""

    @property
    def full_width(self) -> int:
        return self.indent + sum(self.widths) + 2 * (len(self.widths) - 1)

    def lay_out(self, width: int, names: ShortNames) -> list[Span]:
        """Return the row in at most `width` cells, with names shortened and columns dropped as needed."""
        placed, gap = layout_columns(self.columns, self.widths, max(1, width - self.indent))
        spans = [Span(" " * self.indent)]
        for column in placed:
            cell = self._fit_cell(column, names)
            align = self.columns[column.index].align
            if column is not placed[-1]:
                spans += [*pad_cell(cell, column.width, align), Span(" " * gap)]
            else:
                spans += pad_cell(cell, column.width, align) if align == "right" else cell
        return spans

    def _fit_cell(self, column: PlacedColumn, names: ShortNames) -> list[Span]:
        cell = self.cells[column.index]
        if self.keeps_end[column.index]:
            tail_length = max(_POD_SUFFIX_LENGTH, column.width // 3)
            cell = [Span(elide_middle(sanitize(span.text), column.width, tail_length), span.tone) for span in cell]
        return fit_spans(cell, column.width, names)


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

    layout = tuple(map(_to_layout_column, columns, widths, strict=True))
    keeps_end = tuple(column.keeps_end for column in columns)
    return [TableLine(cells, layout, tuple(widths), indent, keeps_end) for cells in cell_rows]


def _to_layout_column(column: TableColumn, content_width: int) -> Column:
    return Column(
        column.title,
        min_width=0,
        max_width=content_width if column.keeps_end else max(COMPACT_WIDTH, len(column.title)),
        align="right" if column.align_right else "left",
        drop_priority=column.drop_priority,
    )
