"""zktui finishes the drains of some generated clusters. `python -m tests.seeds SEED --show` describes a cluster."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster
from tests.seeds.generate import generate
from tests.seeds.runner import run_seed
from tests.seeds.verdict import Verdict

KEPT_SEEDS = [
    pytest.param(2, id="pinned-members-on-full-nodes"),
    pytest.param(15, id="ensemble-nodes-without-pdb"),
    pytest.param(21, id="five-members-spread-by-zone-on-slow-link", marks=pytest.mark.real),
]


@pytest.mark.parametrize("seed", KEPT_SEEDS)
def test_drain_finishes_safely(empty_cluster: ScenarioCluster, folder: Path, seed: int) -> None:
    result = run_seed(empty_cluster, generate(seed), folder)
    assert result.verdict is Verdict.FINISHED, result.describe()
