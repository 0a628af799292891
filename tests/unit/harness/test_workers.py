"""Tests for the order in which the workers take test files."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests import durations, workers


def test_worker_takes_longest_file_of_its_kind_first(monkeypatch: pytest.MonkeyPatch) -> None:
    drain, plan, grid, new = "tests/scenarios/a.py", "tests/scenarios/b.py", "tests/ui/c.py", "tests/ui/new.py"
    table = {drain: {"": 5.0, "test_slow": 90.0}, plan: {"": 20.0}, grid: {"": 30.0}}
    monkeypatch.setattr(durations, "load_durations", lambda: table)
    files = {new: [], plan: [], grid: [], drain: ["test_slow"]}
    assert workers.choose_next_file(files, io_bound=True) == drain
    assert workers.choose_next_file(files, io_bound=False) == grid
    assert workers.choose_next_file({new: [], grid: []}, io_bound=True) == grid
    assert workers.choose_next_file({new: [], drain: []}, io_bound=False) == new
    without_slow_test = {plan: [], drain: ["test_short"]}
    assert workers.choose_next_file(without_slow_test, io_bound=True) == plan, "deselected tests do not count"


def test_durations_are_read_from_junit_report(tmp_path: Path) -> None:
    report = tmp_path / "times.xml"
    cases = "".join(
        f'<testcase classname="tests.ui.widgets.test_table" name="{name}" time="{seconds}"/>'
        for name, seconds in (("test_a", "0.25"), ("test_b", "0.5"), ("test_long[1]", "7.04"))
    )
    report.write_text(f"<testsuites><testsuite>{cases}</testsuite></testsuites>")
    assert durations.parse_junit_report(report) == {"tests/ui/widgets/test_table.py": {"": 0.8, "test_long[1]": 7.0}}
