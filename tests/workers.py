"""For `pytest -n auto --dist loadfile`: how many workers there are, and which plays which file of tests, and when.

Tests of a running cluster mostly wait, the others compute. With two workers for each processor, one in four of them
begins with what computes, so that the others find a processor free when what they wait for has come. Each begins with
its longest file: what is left for the end is short.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadFileScheduling
from xdist.workermanage import WorkerController

from tests import durations

WAIT = ("tests/scenarios/", "tests/embedded/", "tests/chaos/", "tests/unit/clients/zookeeper/", "tests/unit/demo/")
"""Folders whose tests mostly wait."""
MOST = 8
"""Threads, each with a cluster of its own in its memory."""


class Scheduler(LoadFileScheduling):
    def _assign_work_unit(self, node: WorkerController) -> None:
        number = int(node.gateway.id.removeprefix("gw"))
        selected = {file: [nodeid.partition("::")[2] for nodeid in tests] for file, tests in self.workqueue.items()}
        following = next_file(selected, waits=number % 4 != 0)
        self.workqueue.move_to_end(following, last=False)
        super()._assign_work_unit(node)


def next_file(files: Mapping[str, Sequence[str]], *, waits: bool) -> str:
    """Return the file whose selected tests take longest, preferring the given kind."""
    return max(files, key=lambda file: (file.startswith(WAIT) is waits, durations.of_tests(file, files[file])))


def pytest_xdist_make_scheduler(config: pytest.Config, log: Producer) -> Scheduler | None:
    return Scheduler(config, log) if config.getoption("dist") == "loadfile" else None


def count() -> int:
    return min(2 * (os.cpu_count() or 1), MOST)


def pytest_xdist_auto_num_workers() -> int:
    return count()
