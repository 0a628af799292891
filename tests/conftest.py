"""For all tests: the real cluster that several of them share; and a machine that judges (CI) leaves nothing out."""

from __future__ import annotations

import gc
import os
import time
from collections.abc import Generator
from typing import cast

import pytest
from _pytest.terminal import TerminalReporter

from tests.scenarios.cluster import CLUSTER, Stage
from tests.tiers import pytest_itemcollected
from tests.workers import pytest_xdist_auto_num_workers, pytest_xdist_make_scheduler

__all__ = ["pytest_itemcollected", "pytest_xdist_auto_num_workers", "pytest_xdist_make_scheduler"]

os.environ["TZ"] = "UTC"  # screens show local time
time.tzset()

BY_CHOICE = ("not on the embedded cluster: ", "not on real nodes: ", "NODES=kwok: ")
"""How the reason of a skip begins that says nothing about the machine."""

TOLD = "told"
"""A property whose value the last lines repeat, whatever became of its test."""

LONG = (
    "test_shapes",
    *("test_resume", "test_tutorial_process", "parity-2", "parity-1", "test_tutorial_drills", "test_tutorial_deploy"),
    *("test_drain", "test_takeover", "test_tutorial_keys", "test_proof", "test_harness", "test_check"),
    *("test_tutorial_beside", "test_tutorial_nodes", "test_roles", "test_tutorial_sanity", "test_trouble"),
    *("test_rollout", "test_vectors", "test_measure", "test_plan", "test_by_hand", "test_checks_pane", "test_budgets"),
)
"""Groups that take minutes on the real cluster. They begin first, so that none is left in the end to one worker, with
the others idle."""

_left_out: list[str] = []
_failed = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    """pytest accepts options only from this file when it is given no path, so the benchmark's are here."""
    parser.addoption("--quick", action="store_true", help="one round of each part of the benchmark, and no page")
    parser.addoption("--update", action="store_true", help="put the parts chosen by -k into the page")


@pytest.fixture(scope="session")
def real_stage(tmp_path_factory: pytest.TempPathFactory) -> Generator[Stage]:
    """Four real nodes and three real members in quorum. Skips, saying what is missing, where that can't be."""
    from tests.e2e.scenario_cluster import RealStage, need_real_nodes

    need_real_nodes()
    playing = RealStage(tmp_path_factory.mktemp("real"))
    try:
        yield playing.ready()
    finally:
        playing.strike()


@pytest.hookimpl(trylast=True)  # once all have their groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if CLUSTER == "real":
        items.sort(key=_turn)


def pytest_collection_finish() -> None:
    """Thousands of tests and their modules stay to the end: the collector need not walk them again and again."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(50_000)  # Textual allocates so much that the default of 700 slows the UI tests down


def _turn(item: pytest.Item) -> int:
    found = item.get_closest_marker("xdist_group")
    return LONG.index(found.args[0]) if found is not None and found.args[0] in LONG else len(LONG)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    item.stash[_failed] = item.stash.get(_failed, False) or report.failed
    return report


@pytest.fixture(autouse=True)
def as_found(request: pytest.FixtureRequest) -> Generator[None]:
    """What a scenario leaves on its cluster must not fail those that follow, however it ended."""
    yield
    scenario = cast(pytest.Function, request.node)  # pyright: ignore[reportUnknownMemberType]  pytest leaves it untyped
    stage: Stage | None = scenario.funcargs.get("stage")  # none where it could not be raised
    if stage is None:
        return
    from tests.scenarios.waits import put_back, restore

    if scenario.stash.get(_failed, False):
        restore(stage)
    else:
        left = put_back(stage)
        assert not left, f"it left behind: {', '.join(left)}"


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if os.environ.get("CI") and report.skipped and isinstance(report.longrepr, tuple):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if not reason.startswith(BY_CHOICE):
            _left_out.append(f"{report.nodeid}: {reason}")


def pytest_terminal_summary(terminalreporter: TerminalReporter) -> None:
    for report in (*terminalreporter.getreports("passed"), *terminalreporter.getreports("failed")):
        for name, told in report.user_properties:
            if name == TOLD:
                terminalreporter.line(f"{report.nodeid.partition('::')[0]}: {told}")
    if _left_out:
        terminalreporter.section("skipped on a machine that judges", red=True)
        for line in _left_out:
            terminalreporter.line(line)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _left_out:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
