"""In which order the workers take the files of tests."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests import durations, workers


def test_each_worker_takes_the_longest_of_its_kind_and_then_of_the_other(monkeypatch: pytest.MonkeyPatch) -> None:
    drain, plan, grid, new = "tests/scenarios/a.py", "tests/scenarios/b.py", "tests/ui/c.py", "tests/ui/new.py"
    table = {drain: {"": 5.0, "test_slow": 90.0}, plan: {"": 20.0}, grid: {"": 30.0}}
    monkeypatch.setattr(durations, "measured", lambda: table)
    files = {new: [], plan: [], grid: [], drain: ["test_slow"]}
    assert workers.next_file(files, waits=True) == drain
    assert workers.next_file(files, waits=False) == grid
    assert workers.next_file({new: [], grid: []}, waits=True) == grid
    assert workers.next_file({new: [], drain: []}, waits=False) == new
    assert workers.next_file({plan: [], drain: ["test_short"]}, waits=True) == plan, "deselected tests do not count"


def test_durations_are_read_from_a_junit_report(tmp_path: Path) -> None:
    report = tmp_path / "times.xml"
    cases = "".join(
        f'<testcase classname="tests.ui.widgets.test_table" name="{name}" time="{seconds}"/>'
        for name, seconds in (("test_a", "0.25"), ("test_b", "0.5"), ("test_long[1]", "7.04"))
    )
    report.write_text(f"<testsuites><testsuite>{cases}</testsuite></testsuites>")
    assert durations.read(report) == {"tests/ui/widgets/test_table.py": {"": 0.8, "test_long[1]": 7.0}}
