"""The short form of `make chaos`: a few workloads, each under one fault. ZKTUI_SEED=17 picks other faults."""

import os
import random
from pathlib import Path

import pytest

from tests.chaos.faults import FAULTS
from tests.chaos.workloads import run_workload
from tests.scenarios.cluster import ScenarioCluster, has_tool

SEED = int(os.environ.get("ZKTUI_SEED", "1"))
WORKLOAD_NAMES = ("status", "deploy", "maintenance", "screen")
SLOW_FAULT = "no response"
"""Left to `make chaos`, because each stalled request lasts until the program's timeout."""
CHOSEN_FAULTS = random.Random(SEED).sample(sorted(FAULTS.keys() - {SLOW_FAULT}), len(WORKLOAD_NAMES))


@pytest.mark.parametrize(("name", "fault"), list(zip(WORKLOAD_NAMES, CHOSEN_FAULTS, strict=True)))
@pytest.mark.sample
def test_workload_keeps_invariants_under_network_fault(
    cluster: ScenarioCluster, folder: Path, name: str, fault: str
) -> None:
    if name == "screen" and not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    result = run_workload(cluster, name, fault, SEED, folder)
    assert not result.problems, f"{result}\nTo reproduce: ZKTUI_SEED={SEED} .venv/bin/pytest tests/chaos"
