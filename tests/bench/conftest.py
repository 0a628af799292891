"""Fixtures for the benchmark: the clusters, the tools that zktui is compared with, and the results page.

A run prints its tables. With --update, it also refreshes the rows that docs/benchmarks.md shows.
"""

import os
import platform
import subprocess
import sys
import sysconfig
from collections.abc import Generator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from _pytest.terminal import TerminalReporter

from tests.bench import tools
from tests.bench.page import ResultsPage, describe_background_load
from tests.bench.resource_usage import BackgroundLoadMeter
from tests.bench.terminal import OPEN_PROGRAMS
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.neighbours import run_neighbours
from tests.e2e.scenario_cluster import RealCluster, require_real_nodes
from tests.release import CHECKOUT, RELEASE, build_import_env, extract_release
from tests.scenarios.cluster import ScenarioCluster
from zktui import __version__

PAGE_PATH = Path(__file__).parents[2] / "docs" / "benchmarks.md"
BENCH_DIR = Path(__file__).parent
MODULE_ORDER = (
    "test_start",
    "test_busy_node",
    "test_idle",
    "test_load",
    "test_probe",
    "test_latency",
    "test_slow_network",
    "test_requests",
    "test_logs",
    "test_znodes",
    "test_release",
    "test_large",
)

_page_key = pytest.StashKey[ResultsPage]()


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_page_key] = ResultsPage(quick=bool(config.getoption("--quick")))


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Run the large cluster last, so that it does not load the machine during measurements on the small one."""
    items.sort(key=_get_position)


def _get_position(item: pytest.Item) -> int:
    is_ordered = item.path.parent == BENCH_DIR and item.path.stem in MODULE_ORDER
    return MODULE_ORDER.index(item.path.stem) if is_ordered else -1


@pytest.fixture(scope="session")
def page(pytestconfig: pytest.Config) -> ResultsPage:
    return pytestconfig.stash[_page_key]


@pytest.fixture(scope="session")
def other_tools(page: ResultsPage) -> tools.OtherTools:
    """The tools to compare with. They are built first, so that no build runs during a measurement."""
    built = tools.OtherTools(*(tools.build(tool) for tool in ("kubectl", "k9s", "stern")))
    page.omitted += built.describe_missing()
    return built


@pytest.fixture(scope="module")
def baseline() -> str:
    """The released commit to compare with."""
    return RELEASE


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory, baseline: str) -> dict[str, Path]:
    """The source directory of each version, byte-compiled. Both run with this interpreter and its libraries."""
    released = extract_release(tmp_path_factory.mktemp("release"), baseline)
    for source in (CHECKOUT, released):
        subprocess.run([sys.executable, "-m", "compileall", "-q", source / "zktui"], check=True)
        locate = [sys.executable, "-c", "import zktui; print(zktui.__file__)"]
        assert Path(subprocess.check_output(locate, env=build_import_env(source), text=True)).is_relative_to(source)
    return {"checkout": CHECKOUT, baseline: released}


@pytest.fixture(autouse=True)
def background_load(request: pytest.FixtureRequest, page: ResultsPage) -> Generator[None]:
    """Record the load from other programs during a test, excluding the builds and cluster starts before it."""
    for name in ("other_tools", "sources", "real_nodes", "small_cluster", "large_cluster"):
        if name in request.fixturenames:
            request.getfixturevalue(name)
    meter = BackgroundLoadMeter()
    yield
    page.background_loads.append(meter.read_share())
    for program in tuple(OPEN_PROGRAMS):
        program.close()


@pytest.fixture(scope="session")
def small_cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """A demo cluster with four nodes and three members."""
    cluster = ScenarioCluster(tmp_path_factory.mktemp("small"))
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


@pytest.fixture(scope="session")
def large_cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """A cluster with 1,000 nodes, three members, and 10,000 pods that are reported as running but have no process."""
    cluster = ScenarioCluster(tmp_path_factory.mktemp("large"), 1000, 3, "--sleeping", "10000")
    try:
        yield cluster.wait_for_quorum()
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def real_nodes(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """A real cluster with neighbour pods. It stops after each module, so that it does not load the other benchmarks."""
    require_real_nodes()
    cluster = RealCluster(tmp_path_factory.mktemp("real"))
    try:
        with run_neighbours(DrainHarness(cluster.wait_for_quorum()), cluster.folder):
            yield cluster
    finally:
        cluster.stop()


def describe_machine() -> str:
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    is_optimized = "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
    build = f"{'with' if is_optimized else 'without'} profile-guided optimization"
    python = f"Python {platform.python_version()}, built {build}"
    return f"The machine has {os.cpu_count()} cores, {memory:.0f} GB of memory and {python}."


def pytest_terminal_summary(terminalreporter: TerminalReporter, config: pytest.Config) -> None:
    page = config.stash[_page_key]
    for outcome, reports in terminalreporter.stats.items():
        if outcome in ("failed", "error", "skipped"):
            suffix = "was skipped" if outcome == "skipped" else "failed"
            page.omitted += [f"{report.nodeid.rpartition('::')[2]} {suffix}" for report in reports]
    if not page.rows:
        return
    terminalreporter.write_line(f"\n{page.render()}")
    terminalreporter.write_line(f"{describe_machine()} {describe_background_load(page.background_loads)}")
    if config.getoption("--update") and not page.quick:
        origin = f"zktui {__version__} on {datetime.now(UTC):%Y-%m-%d}"
        PAGE_PATH.write_text(page.update(PAGE_PATH.read_text(), origin))
