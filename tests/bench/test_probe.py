"""A benchmark for the CPU time that `zktui probe` uses while it holds a session with each of three members."""

import time

import pytest

from tests.bench import resource_usage
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.runs import start_probe

WARM_UP_SECONDS, WINDOW_SECONDS = 1.0, 5.0
MAX_CPU_SHARE = 0.10


@pytest.mark.sample
def test_probe(small_cluster: ScenarioCluster) -> None:
    with start_probe(small_cluster, "--output", "text") as process:
        assert process.stdout is not None
        assert "3 sessions" in process.stdout.readline()
        time.sleep(WARM_UP_SECONDS)
        cpu_before, started = resource_usage.read_cpu_time(process.pid), time.monotonic()
        time.sleep(WINDOW_SECONDS)
        share = (resource_usage.read_cpu_time(process.pid) - cpu_before) / (time.monotonic() - started)
    assert share < MAX_CPU_SHARE, f"{share:.1%} of a core"
