"""The clusters, the tools beside zktui, and the page: a run of all parts writes it, a run of some prints its tables."""

from __future__ import annotations

import os
import platform
import sys
from collections.abc import Generator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from _pytest.terminal import TerminalReporter

from tests.bench import tools
from tests.bench.page import Page, table
from tests.bench.resource_usage import Others
from tests.bench.terminal import LIVING
from tests.scenarios.cluster import CLUSTER, Stage

PAGE = Path(__file__).parents[2] / "docs" / "speed.md"
HERE = Path(__file__).parent
ORDER = (
    "test_start",
    "test_rest",
    "test_reaction",
    "test_line",
    "test_requests",
    "test_logs",
    "test_znodes",
    "test_release",
    "test_large",
)

_page = pytest.StashKey[Page]()
_chosen = pytest.StashKey[bool]()


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_page] = Page(quick=bool(config.getoption("--quick")))


def pytest_deselected(items: list[pytest.Item]) -> None:
    if items:
        items[0].config.stash[_chosen] = True


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """The large cluster comes last: it would run beside what is measured on the small one."""
    items.sort(key=_position)


def _position(item: pytest.Item) -> int:
    return ORDER.index(item.path.stem) if item.path.parent == HERE and item.path.stem in ORDER else -1


@pytest.fixture(scope="session")
def page(pytestconfig: pytest.Config) -> Page:
    return pytestconfig.stash[_page]


@pytest.fixture(scope="session")
def beside(page: Page) -> tools.Tools:
    """Built first, so that nothing is built while something is measured."""
    found = tools.Tools(*(tools.build(tool) for tool in ("kubectl", "k9s", "stern")))
    page.left_out += found.missing()
    return found


@pytest.fixture(autouse=True)
def others(request: pytest.FixtureRequest, page: Page) -> Generator[None]:
    """How busy the rest of the machine was. Of what is built and started before, it sees nothing."""
    for name in ("beside", "small", "large"):
        if name in request.fixturenames:
            request.getfixturevalue(name)
    watching = Others()
    yield
    page.others.append(watching.share())
    for program in tuple(LIVING):
        program.close()


@pytest.fixture(scope="session")
def small(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Generator[Stage]:
    """Four nodes, three members."""
    if CLUSTER == "real":
        yield request.getfixturevalue("real_stage")
        return
    playing = Stage(tmp_path_factory.mktemp("small"))
    try:
        yield playing.ready()
    finally:
        playing.strike()


@pytest.fixture(scope="session")
def large(tmp_path_factory: pytest.TempPathFactory) -> Generator[Stage]:
    """1,000 nodes, three members, and 10,000 pods that only seem to run."""
    playing = Stage(tmp_path_factory.mktemp("large"), 1000, 3, "--sleeping", "10000")
    try:
        yield playing.ready()
    finally:
        playing.strike()


def machine() -> str:
    """What it was measured on, without its name."""
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    cluster = "a real Kubernetes 1.37" if CLUSTER == "real" else "the embedded cluster, with real ZooKeeper servers"
    return (
        f"Measured on {datetime.now(UTC):%-d %B %Y} on {os.cpu_count()} processors and {memory:.0f} GB, Python "
        f"{platform.python_version()}, against {cluster}, on the same machine."
    )


def pytest_terminal_summary(terminalreporter: TerminalReporter, config: pytest.Config) -> None:
    made = config.stash[_page]
    for what, reports in terminalreporter.stats.items():
        if what in ("failed", "error"):
            made.left_out += [f"{report.nodeid.rpartition('::')[2]} failed" for report in reports]
    if not made.rows:
        return
    if made.quick or config.stash.get(_chosen, False) or [Path(one).resolve() for one in config.args] != [HERE]:
        for part, rows in made.rows.items():
            terminalreporter.write_line(f"\n{part}\n{table(rows)}")
        terminalreporter.write_line(f"\n{machine()} {made.others}")
        if config.getoption("--update") and not made.quick:
            passed = [report.nodeid.rpartition("::")[2] for report in terminalreporter.getreports("passed")]
            PAGE.write_text(made.within(PAGE.read_text(), machine(), passed))
        return
    PAGE.write_text(made.text(machine()))
    terminalreporter.write_line(f"wrote {PAGE.relative_to(Path.cwd())}")
    sys.stdout.flush()
