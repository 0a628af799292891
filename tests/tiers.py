"""Markers that a test gets from its directory, its fixtures or its place in a sweep, and the resulting timeout.

The Makefile selects each tier by a marker expression, and a bare `pytest` selects that of `make test`. pyproject.toml
describes the markers.
"""

from collections.abc import Generator
from functools import cache
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE

TESTS = Path(__file__).parent
DEFAULT_MARKERS = "(not (cluster or slow) or smoke) and not explore"
"""The tests of `make test`: FAST in the Makefile."""
DIRECTORY_MARKERS = {
    "scenarios": ("cluster", "scenario"),
    "embedded": ("cluster",),
    "chaos": ("cluster",),
    "e2e": ("cluster", "e2e"),
    "tour": ("cluster", "tour"),
    "bench": ("cluster", "bench"),
    "packages": ("cluster", "packages"),
}
HEAVY_PATHS = (
    # Whole runs on a simulated cluster
    "unit/cli/handlers/test_rollout_suggestions.py",
    "unit/cli/handlers/test_run_follower.py",
    "unit/maintenance/engine",
    "unit/maintenance/planner/test_gate_forecast.py",
    "unit/maintenance/resume",
    "unit/maintenance/schedules",
    "unit/maintenance/test_many_nodes.py",
    "unit/operations/rollout",
    # Long waits for processes or sockets
    "unit/clients/kube/streaming/test_shared_forward.py",
    "unit/demo/kubelet/test_kubelet.py",
    "unit/demo/kubelet/test_sandbox.py",
    "unit/harness/test_mutants.py",
    # `zktui demo` looks for Java even if it starts no member
    "unit/demo/test_cluster.py",
    "unit/demo/test_node_command.py",
)
"""The files and directories that `make unit` leaves out, apart from the tables of rules in them."""


def pytest_configure(config: pytest.Config) -> None:
    """Select the tests of `make test`, unless the command line selects by marker or by path."""
    has_marker_option = config.option.markexpr or "-m" in config.invocation_params.args  # -m "" selects every test
    if not has_marker_option and not _names_part_of_suite(config):
        config.option.markexpr = DEFAULT_MARKERS
    if config.option.markexpr:
        # syrupy would report the snapshots of a sweep's other cases as unused, and delete them in an update.
        config.option.disable_unused_snapshots = True


def _names_part_of_suite(config: pytest.Config) -> bool:
    """Return whether the command line has a path other than that of the whole suite, such as `tests` or `.`."""
    paths = [(config.invocation_params.dir / argument).resolve() for argument in config.option.file_or_dir]
    return any(not TESTS.resolve().is_relative_to(path) for path in paths)


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem() -> Generator[None, object, object]:
    """Mark most cases of a `sweep` as slow. This hook sees all of them, even if the command line names only one."""
    collected = yield
    is_test_function = isinstance(collected, list) and collected
    if is_test_function and (sweep := collected[0].get_closest_marker("sweep")):
        kept = choose_kept_cases(len(collected), **sweep.kwargs)
        for index, case in enumerate(collected):
            if index not in kept:
                case.add_marker("slow")
    return collected


def choose_kept_cases(count: int, *, keep: int) -> set[int]:
    """Return the indexes of `keep` cases, evenly spaced from the first to the last."""
    if keep == 1:
        return {0}
    step = (count - 1) / (keep - 1)
    return {round(position * step) for position in range(keep)}


def pytest_itemcollected(item: pytest.Item) -> None:
    for marker in _list_directory_markers(item.path):
        item.add_marker(marker)
    if _is_heavy(item.path):
        item.add_marker("heavy")
    if "distribution" in getattr(item, "fixturenames", ()):  # the fixture that finds ZooKeeper
        item.add_marker("cluster")
    if item.get_closest_marker("timeout") is None:
        item.add_marker(pytest.mark.timeout(_choose_timeout(item)))


@cache
def _list_directory_markers(path: Path) -> list[str]:
    return [m for name, markers in DIRECTORY_MARKERS.items() if path.is_relative_to(TESTS / name) for m in markers]


@cache
def _is_heavy(path: Path) -> bool:
    if path.name.endswith("_rules.py"):
        return False
    return any(path.is_relative_to(TESTS / name) for name in HEAVY_PATHS)


def _choose_timeout(item: pytest.Item) -> float:
    """Return the timeout of the whole test. It exceeds any single wait, whose own failure is more informative."""
    if item.get_closest_marker("bench"):
        return 8 * CLUSTER_DEADLINE
    if item.get_closest_marker("cluster") or item.get_closest_marker("slow"):
        return 4 * CLUSTER_DEADLINE
    return 4 * DEADLINE
