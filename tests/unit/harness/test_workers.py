"""Tests for the number of workers, and the order in which they take test files."""

import json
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


def test_report_of_a_part_keeps_the_durations_of_the_other_files(tmp_path, monkeypatch):
    monkeypatch.setattr(durations, "ROOT", tmp_path)
    (tmp_path / "measured.py").touch()
    (tmp_path / "other.py").touch()
    table = tmp_path / "durations.json"
    table.write_text(json.dumps({"measured.py": {"test_old": 9}, "other.py": {"": 1}, "deleted.py": {"": 1}}))
    report = tmp_path / "times.xml"
    report.write_text('<testsuite><testcase classname="measured" name="test_new" time="3"/></testsuite>')

    durations.record_report(report, table)

    assert json.loads(table.read_text()) == {"measured.py": {"test_new": 3}, "other.py": {"": 1}}


@pytest.mark.parametrize(("cores", "clusters"), [(1, 1), (2, 1), (3, 1), (4, 2), (64, workers.MAX_WORKERS)])
def test_each_real_cluster_has_two_cores(monkeypatch, cores, clusters):
    monkeypatch.setattr(workers, "CLUSTER_KIND", "real")
    monkeypatch.setattr(workers.os, "cpu_count", lambda: cores)
    assert workers.count_workers() == clusters
