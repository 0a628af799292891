"""zktui finishes the drains of some generated clusters. `python -m tests.seeds SEED --show` describes a cluster."""

from collections.abc import Generator
from contextlib import closing
from pathlib import Path

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND
from tests.scenarios.waits import require_kubectl
from tests.seeds.generate import generate
from tests.seeds.machines import MachineProvider, RealMachines, provide_demo
from tests.seeds.runner import run_seed
from tests.seeds.verdict import Verdict

# The shared real cluster has four machines, so no seed here may need more.
KEPT_SEEDS = [
    pytest.param(973, id="pinned-members-on-full-nodes"),
    pytest.param(754, id="ensemble-nodes-without-pdb"),
    pytest.param(18, id="karpenter-adds-a-node"),
    pytest.param(71, id="node-that-karpenter-has-tainted"),
    pytest.param(11, id="member-already-crash-looping"),
    pytest.param(728, id="only-copy-on-a-host-path"),
    pytest.param(620, id="five-members-spread-by-zone", marks=pytest.mark.real),
]


@pytest.fixture
def provide(request: pytest.FixtureRequest) -> Generator[MachineProvider]:
    require_kubectl()
    if CLUSTER_KIND != "real":
        yield provide_demo
        return
    cluster = request.getfixturevalue("empty_cluster")
    with closing(RawApiClient(cluster.kubeconfig)) as api:
        machines = RealMachines(cluster, api)
        yield machines.provide
        machines.restore()


@pytest.mark.parametrize("seed", KEPT_SEEDS)
def test_drain_finishes_safely(provide: MachineProvider, folder: Path, seed: int) -> None:
    result = run_seed(provide, generate(seed), folder)
    assert result.verdict is Verdict.FINISHED, result.describe()
