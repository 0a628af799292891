"""Tests whose cases are a table."""

import pytest


def for_each(cases):
    """Run a test of `(case, expected)` once for each entry of `{name: (case, expected)}`."""
    return pytest.mark.parametrize(("case", "expected"), cases.values(), ids=list(cases))
