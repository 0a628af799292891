"""Tests that the rows of a table on a page stay aligned."""

from zktui.tui.widgets.page import build_table_rows, wrap_row
from zktui.util.document import TableColumn


def test_short_row_lines_up_with_rows_that_are_cut():
    rows = build_table_rows([TableColumn("a"), TableColumn("b")], [["x" * 30, "|" + "y" * 20], ["x", "|"]])
    for width in range(30, 60):
        assert len({wrap_row(row, width)[0].plain.index("|") for row in rows[1:]}) == 1, width
