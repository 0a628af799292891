"""zktui finishes operations on some generated clusters.

`python -m tests.seeds SEED --operation OPERATION --owner OWNER --show` describes a cluster.
"""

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
from tests.seeds.spec import Operation, Owner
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
KEPT_OPERATIONS = [
    pytest.param(21, Operation.RESTART, Owner.STATEFULSET, id="restart-under-ordered-ready"),
    pytest.param(42, Operation.ROLLOUT, Owner.STATEFULSET, id="rolling-restart"),
    pytest.param(55, Operation.DRILL, Owner.DEPLOYMENTS, id="drill-of-a-deployment-under-a-closed-pdb"),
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
    result = run_seed(provide, generate(seed, Operation.DRAIN, Owner.STATEFULSET), folder)
    assert result.verdict is Verdict.FINISHED, result.describe()


@pytest.mark.parametrize(("seed", "operation", "owner"), KEPT_OPERATIONS)
def test_other_operation_finishes_safely(
    provide: MachineProvider, folder: Path, seed: int, operation: Operation, owner: Owner
) -> None:
    result = run_seed(provide, generate(seed, operation, owner), folder)
    assert result.verdict is Verdict.FINISHED, result.describe()
