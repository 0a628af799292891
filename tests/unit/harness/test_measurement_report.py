"""Tests for the page of measurements: medians, worst values, and which runs a new measurement replaces."""

import dataclasses
from pathlib import Path

import pytest

from tests.e2e import measurement_report, shapes
from tests.e2e.clients.stats import ClientStats
from tests.e2e.cluster import REPO_ROOT
from tests.e2e.measurement_report import MeasuredRun

RUN = MeasuredRun(
    shape="ours",
    way="headless",
    evictions=3,
    elections=1,
    below_majority=0.4,
    without_leader=0.7,
    acknowledged=900,
    lost=0,
    unchecked=0,
    longest_gap=1.5,
    seconds=60.0,
    dwell=30.0,
    blind=0.1,
    busy=0.2,
    trouble=[[3, 1, 0.7]],
    kubernetes="1.34.3",
    zktui="0.2.0",
)


def make_runs(**values: list[float]) -> list[MeasuredRun]:
    """Return one run for each position in the lists of field values."""
    (count,) = {len(column) for column in values.values()}
    return [dataclasses.replace(RUN, **{name: column[i] for name, column in values.items()}) for i in range(count)]


def find_row(text: str, method: str) -> list[str]:
    (row,) = (line for line in text.splitlines() if line.startswith(f"| {method} |"))
    return [cell.strip() for cell in row.strip("|").split("|")][1:]


def test_table_shows_median_and_worst_value() -> None:
    text = measurement_report.render_tables(
        make_runs(seconds=[60.0, 58.0, 71.0], longest_gap=[1.5, 1.5, 4.1], elections=[1, 1, 2])
    )
    assert find_row(text, "`zktui maintain`") == [
        *("3", "3", "1 (2)", "0.4 s", "0.7 s", "1.5 s (4.1)", "0", "60 s (71)", "30 s (41)")
    ]


def test_unchecked_member_counts_as_loss() -> None:
    text = measurement_report.render_tables(make_runs(unchecked=[1]))
    assert find_row(text, "`zktui maintain`")[6] == "1"


def test_failed_run_is_counted_without_measurements() -> None:
    failed = measurement_report.make_failed_run("ours", "headless", "the budget never opened")
    cells = find_row(measurement_report.render_tables([RUN, failed]), "`zktui maintain`")
    assert cells[:2] == ["2, of which 1 failed", "3"]
    assert find_row(measurement_report.render_tables([failed]), "`zktui maintain`")[1] == "–"


def test_each_kind_of_client_is_summarized_separately_over_all_runs() -> None:
    def make_run(expired: int, worst: float) -> MeasuredRun:
        clients = [
            ClientStats("kazoo", "default", "Service", expired, [1.0, 1.0]),
            ClientStats("kazoo", "default", "pod names", 0, [1.0, 3.0]),
            ClientStats("Java", "default", "Service", 0, [1.0, worst]),
        ]
        return dataclasses.replace(RUN, way="reboot", clients=clients)

    loop = dataclasses.replace(RUN, way="kubectl", clients=[ClientStats("Java", "default", "Service", 0, [5.0])])
    text = measurement_report.render_tables([loop, RUN, make_run(2, 2.0), make_run(1, 3.2)])
    assert find_row(text, "Client | Address")[1:] == ["`zktui maintain` with reboots", "`kubectl drain` loop"]
    assert find_row(text, "kazoo, default | Service")[1:] == ["1.0 s (1.0), **3 expired**", "–"]
    assert find_row(text, "kazoo, default | pod names")[1:] == ["2.0 s (3.0)", "–"]
    assert find_row(text, "Java, default | Service")[1:] == ["1.5 s (3.2)", "5.0 s (5.0)"]


def test_page_reports_version_and_machine_load() -> None:
    text = measurement_report.render_page(make_runs(busy=[0.1, 0.62], blind=[0.11, 0.4]))
    assert "zktui 0.2.0 on Kubernetes 1.34.3. CPU usage before a run was 36% (62% at most)" in text
    assert "at most 0.40 s" in text


def test_new_measurement_replaces_runs_of_same_shape_and_method(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(measurement_report, "DATA_PATH", tmp_path / "measured.jsonl")
    monkeypatch.setattr(measurement_report, "PAGE_PATH", tmp_path / "measured.md")
    other = dataclasses.replace(RUN, way="kubectl", clients=[ClientStats("Java", "tuned", "pod names", 0, [1.5])])
    measurement_report.save_runs([*make_runs(seconds=[90.0, 91.0]), other])
    measurement_report.save_runs([RUN])
    assert measurement_report.load_runs() == [other, RUN]
    assert measurement_report.PAGE_PATH.read_text() == measurement_report.render_page([other, RUN])


def test_committed_page_matches_recorded_runs() -> None:
    runs = measurement_report.load_runs()
    assert measurement_report.PAGE_PATH.read_text() == measurement_report.render_page(runs)


def test_recorded_runs_support_the_claims_of_the_readme() -> None:
    runs = measurement_report.load_runs()
    zktui_runs = [run for run in runs if run.way in measurement_report.ZKTUI_METHODS]
    assert {run.shape for run in zktui_runs} == set(shapes.SHAPES)
    assert {(run.lost, run.unchecked, run.failed) for run in runs} == {(0, 0, "")}
    assert {run.evictions for run in zktui_runs} == {3}
    assert {run.elections for run in zktui_runs if run.shape == shapes.PROJECT_SHAPE} == {1}
    own_runs = [run for run in runs if run.shape == shapes.PROJECT_SHAPE]
    through_service = [stats for run in own_runs for stats in run.clients if stats.address == "Service"]
    assert sum(run.way == "reboot" for run in own_runs) == 3
    assert {stats.expired for stats in through_service} == {0}
    longest = max(max(stats.disconnected) for stats in through_service)
    assert f"disconnected for at most {longest:.1f} s" in (REPO_ROOT / "README.md").read_text("utf-8")
