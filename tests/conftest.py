"""Shared hooks and fixtures: the real cluster, cleanup after each scenario, and failure on skipped tests in CI."""

import gc
import os
import signal
import time
from collections.abc import Generator
from typing import cast
from unittest import mock

import pytest
from _pytest.terminal import TerminalReporter

from tests.parts import parse_part, pytest_collection_modifyitems
from tests.scenarios.cluster import ScenarioCluster
from tests.tiers import pytest_configure, pytest_itemcollected, pytest_pycollect_makeitem
from tests.workers import pytest_make_collect_report, pytest_xdist_auto_num_workers, pytest_xdist_make_scheduler
from zktui.util import redact

__all__ = [
    "pytest_collection_modifyitems",
    "pytest_configure",
    "pytest_itemcollected",
    "pytest_make_collect_report",
    "pytest_pycollect_makeitem",
    "pytest_xdist_auto_num_workers",
    "pytest_xdist_make_scheduler",
]

os.environ["TZ"] = "UTC"  # screens show local time
time.tzset()

gc.set_threshold(50_000)  # pytest's collection and Textual allocate so much that the default slows them down

# Under nohup, or in the background of a script, the programs under test would ignore these signals too. Unlike SIG_IGN,
# a handler is not inherited.
for _signal in (signal.SIGINT, signal.SIGHUP):
    if signal.getsignal(_signal) is signal.SIG_IGN:
        signal.signal(_signal, lambda _number, _frame: None)

EXPECTED_SKIP_PREFIXES = ("not on the embedded cluster: ", "not on real nodes: ", "NODES=kwok: ")
"""Prefixes of skip reasons that follow from the chosen cluster, not from something that the machine lacks."""

SUMMARY_PROPERTY = "summary"
"""The user property whose value is printed in the terminal summary, whether its test passed or failed."""

_unexpected_skips: list[str] = []
_FAILED_KEY = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options of all tiers. Without a path argument, pytest accepts options only from this file."""
    parser.addoption("--part", type=parse_part, metavar="K/N", help="run the Kth of N parts of about equal duration")
    parser.addoption("--quick", action="store_true", help="run each benchmark once, without writing the page")
    parser.addoption("--update", action="store_true", help="refresh the measured sections of docs/benchmarks.md")


@pytest.fixture(scope="session")
def real_cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """Four real nodes and three real members in quorum. Skips with the missing requirement if they cannot run."""
    from tests.e2e.scenario_cluster import RealCluster, require_real_nodes
    from tests.scenarios.waits import wait_for_member_names

    require_real_nodes()
    cluster = RealCluster(tmp_path_factory.mktemp("real"))
    try:
        cluster.wait_for_quorum()
        wait_for_member_names(cluster)
        yield cluster
    finally:
        cluster.stop()


def pytest_collection_finish() -> None:
    """Freeze the collected tests and modules, which live until the end, so that the garbage collector skips them."""
    gc.collect()
    gc.freeze()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    item.stash[_FAILED_KEY] = item.stash.get(_FAILED_KEY, False) or report.failed
    return report


@pytest.fixture(autouse=True)
def forget_secrets() -> Generator[None]:
    """Unregister a test's secrets, which would otherwise be redacted from the output of later tests."""
    with mock.patch.object(redact, "_registered", set(redact._registered)):
        yield


@pytest.fixture(autouse=True)
def clean_cluster(request: pytest.FixtureRequest) -> Generator[None]:
    """Clean up the cluster after a scenario, whatever its outcome, so that its leftovers cannot fail later ones."""
    yield
    scenario = cast(pytest.Function, request.node)  # pyright: ignore[reportUnknownMemberType]  pytest leaves it untyped
    cluster = scenario.funcargs.get("live_cluster", scenario.funcargs.get("cluster"))
    if not isinstance(cluster, ScenarioCluster):  # the test has none, or it could not be started
        return
    from tests.scenarios.waits import clear_leftovers, restore_cluster

    if scenario.stash.get(_FAILED_KEY, False):
        restore_cluster(cluster)
    else:
        leftovers = clear_leftovers(cluster)
        assert not leftovers, f"the test did not clean up: {', '.join(leftovers)}"


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if os.environ.get("CI") and report.skipped and isinstance(report.longrepr, tuple):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if not reason.startswith(EXPECTED_SKIP_PREFIXES):
            _unexpected_skips.append(f"{report.nodeid}: {reason}")


def pytest_terminal_summary(terminalreporter: TerminalReporter) -> None:
    for report in (*terminalreporter.getreports("passed"), *terminalreporter.getreports("failed")):
        for name, summary in report.user_properties:
            if name == SUMMARY_PROPERTY:
                terminalreporter.line(f"{report.nodeid.partition('::')[0]}: {summary}")
    if _unexpected_skips:
        terminalreporter.section("unexpected skips in CI", red=True)
        for line in _unexpected_skips:
            terminalreporter.line(line)


def pytest_sessionfinish(session: pytest.Session) -> None:
    if _unexpected_skips:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
