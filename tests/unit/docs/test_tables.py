"""Tests that no row of a Markdown table is broken by a line break or an unescaped pipe."""

import re

import pytest

from tests.unit.docs.pages import PAGES, get_name, list_tables

CELL_BORDER = re.compile(r"(?<!\\)\|")


@pytest.mark.parametrize("page", PAGES, ids=get_name)
def test_every_row_has_the_columns_of_its_header(page):
    for header, *rows in list_tables(page):
        for row in rows:
            assert len(CELL_BORDER.findall(row)) == len(CELL_BORDER.findall(header)), row
