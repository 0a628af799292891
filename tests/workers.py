"""The worker count and the scheduling of test files for `pytest -n auto --dist loadfile`.

Tests against a running cluster mostly wait, and the others are CPU-bound. There are two workers for each processor.
Only one in four starts with CPU-bound files, so that the others find a processor free when their wait ends. Each worker
takes the longest file first, which leaves the short ones for the end.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadFileScheduling
from xdist.workermanage import WorkerController

from tests import durations

IO_BOUND_DIRS = (
    "tests/scenarios/",
    "tests/embedded/",
    "tests/chaos/",
    "tests/unit/clients/zookeeper/",
    "tests/unit/demo/",
)
"""The directories whose tests mostly wait."""
MAX_WORKERS = 8
"""The limit on workers, each of which keeps its own cluster in memory."""


class LongestFirstScheduler(LoadFileScheduling):
    def _assign_work_unit(self, node: WorkerController) -> None:
        worker_index = int(node.gateway.id.removeprefix("gw"))
        selected = {file: [nodeid.partition("::")[2] for nodeid in tests] for file, tests in self.workqueue.items()}
        next_file = choose_next_file(selected, io_bound=worker_index % 4 != 0)
        self.workqueue.move_to_end(next_file, last=False)
        super()._assign_work_unit(node)


def choose_next_file(files: Mapping[str, Sequence[str]], *, io_bound: bool) -> str:
    """Return the file whose selected tests take longest, preferring files that match `io_bound`."""
    return max(
        files,
        key=lambda file: (file.startswith(IO_BOUND_DIRS) is io_bound, durations.estimate_seconds(file, files[file])),
    )


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> LongestFirstScheduler | None:
    return LongestFirstScheduler(config, log) if config.getoption("dist") == "loadfile" else None


def count_workers() -> int:
    return min(2 * (os.cpu_count() or 1), MAX_WORKERS)


def pytest_xdist_auto_num_workers() -> int:
    return count_workers()
