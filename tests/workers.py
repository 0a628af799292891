"""The worker count and the scheduling of test files for `pytest -n auto --dist loadfile`.

Tests against a running cluster mostly wait, and the others are CPU-bound. There are two workers for each processor.
Only one in four starts with CPU-bound files, so that the others find a processor free when their wait ends. Each worker
takes the longest file first, which leaves the short ones for the end.

With real nodes, each worker has a whole Kubernetes cluster, so there are far fewer workers.
"""

import fcntl
import os
from collections.abc import Generator, Mapping, Sequence

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadFileScheduling
from xdist.workermanage import WorkerController

from tests import durations
from tests.scenarios.cluster import CLUSTER_KIND

IO_BOUND_DIRS = (
    "tests/scenarios/",
    "tests/e2e/",
    "tests/embedded/",
    "tests/chaos/",
    "tests/unit/clients/zookeeper/",
    "tests/unit/demo/",
)
"""The directories whose tests mostly wait."""
MAX_WORKERS = 8
"""The limit on workers, each of which keeps its own cluster in memory."""
CORES_PER_REAL_CLUSTER = 2
"""With fewer, the clusters starve each other, and execs and probes time out."""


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


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Let one worker at a time import a test file. The first caches its bytecode, which all would otherwise compile."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open() as source:
        fcntl.flock(source, fcntl.LOCK_EX)
        return (yield)


def count_workers() -> int:
    cores = os.cpu_count() or 1
    if CLUSTER_KIND == "real":
        clusters = max(1, cores // CORES_PER_REAL_CLUSTER)
        return min(clusters, MAX_WORKERS)
    return min(2 * cores, MAX_WORKERS)


def pytest_xdist_auto_num_workers() -> int:
    """Start no worker if one would do. The files then run in an order that new durations do not change."""
    workers = count_workers()
    return workers if workers > 1 else 0
