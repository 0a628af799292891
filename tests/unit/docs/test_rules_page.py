"""Tests that docs/reference/stop-rules.md shows the table that the review uses."""

from tests.unit.docs.pages import ROOT
from tests.unit.docs.rules_page import render_page


def test_page_is_current():
    assert (ROOT / "docs" / "reference" / "stop-rules.md").read_text() == render_page(), "run `make docs`"
