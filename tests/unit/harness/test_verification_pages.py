"""The generators of docs/verification/drain.md, faults.md and mutants.md."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.chaos import table
from tests.chaos.faults import FAULTS
from tests.chaos.workloads import WORKLOADS, WorkloadResult
from tests.e2e import parity
from tests.mutants import page as mutants_page

FAULTS_PAGE = table.PAGE_PATH


@pytest.fixture
def page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The path to which the faults page is written. It does not exist yet."""
    monkeypatch.setattr(table, "PAGE_PATH", tmp_path / "faults.md")
    return table.PAGE_PATH


def make_result(workload: str, fault: str, output: str, *problems: str) -> WorkloadResult:
    return WorkloadResult(workload, fault, seed=1, seconds=2.0, hits=7, code=3, outcome=output, problems=problems)


@pytest.mark.parametrize("generator", [parity, mutants_page])
def test_page_is_up_to_date(generator) -> None:
    assert generator.PAGE_PATH.read_text() == generator.render_page(), "run `make docs`"


def test_faults_page_has_the_form_that_its_generator_writes(page: Path) -> None:
    page.write_text(FAULTS_PAGE.read_text())
    table.save_results([])
    assert page.read_text() == FAULTS_PAGE.read_text(), "run `make chaos`"


def test_new_faults_page_has_every_result_in_order(page: Path) -> None:
    results = [make_result(name, fault, f"[{name} {fault}]") for name in WORKLOADS for fault in FAULTS]
    table.save_results(results[::-1])
    rows = [line for line in page.read_text().splitlines() if line.endswith("] |")]
    assert rows == [f"| {result.fault} | 7 | 3 | {result.outcome} |" for result in results]


def test_partial_run_replaces_only_its_own_rows(page: Path) -> None:
    table.save_results([make_result("status", "429", "old"), make_result("status", "500", "kept")])
    table.save_results([make_result("status", "429", "", "a|b from 127.0.0.1:6443 --kubeconfig /home/ann/kc\nmore")])
    assert page.read_text().splitlines()[-2:] == [
        "| 429 | 7 | 3 | **failed:** a\\|b from 127.0.0.1 |",
        "| 500 | 7 | 3 | kept |",
    ]
