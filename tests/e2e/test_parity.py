"""Given the same pods on a node, `kubectl drain` and `zktui maintain` evict and refuse the same ones.

tests/embedded/test_parity.py runs the same cases on the embedded cluster.
"""

from __future__ import annotations

import pytest
from _pytest.mark import ParameterSet

from tests.e2e.parity import CASES, DAEMON, REMAINS, ParityCase
from tests.e2e.parity_rig import ParityRig
from tests.e2e.parity_runner import assert_parity
from tests.e2e.scenario_cluster import RealCluster

MANAGED_CASE = next(case for case in CASES if case.key == "managed")


@pytest.fixture(scope="module")
def rig(live_cluster: RealCluster) -> ParityRig:
    return ParityRig(live_cluster)


def make_grouped_param(case: ParityCase) -> ParameterSet:
    """Assign the case to one of two xdist groups, so that under pytest -n each group can use its own cluster."""
    half = 1 if CASES.index(case) < len(CASES) // 2 else 2
    return pytest.param(case, id=case.name, marks=pytest.mark.xdist_group(f"parity-{half}"))


@pytest.mark.parametrize("case", map(make_grouped_param, CASES))
def test_zktui_matches_kubectl_drain(rig: ParityRig, case: ParityCase) -> None:
    assert_parity(rig, case)


@pytest.mark.xdist_group("parity-1")
def test_denied_cordon_stops_zktui_but_not_kubectl(rig: ParityRig) -> None:
    """kubectl continues and evicts from the uncordoned node. zktui deliberately changes nothing.

    tests/scenarios/test_degraded.py covers the missing permission on the embedded cluster.
    """
    node, kubeconfig_flag = rig.find_spare_node(), f"--kubeconfig={rig.create_user('create', 'pods/eviction')}"
    try:
        rig.create_pods(MANAGED_CASE, node)
        before = rig.list_pods()
        result = rig.cluster.zktui("maintain", node, "--yes", "--hold", "leave", kubeconfig_flag)
        assert result.code == 4, result
        assert "patch nodes" in result.out
        assert rig.list_pods().keys() == before.keys() and not rig.is_cordoned(node)

        drained = rig.kubectl("drain", node, kubeconfig_flag)
        assert f'unable to cordon node "{node}"' in drained.err, drained
        assert drained.code == 0 and not rig.list_pods() and not rig.is_cordoned(node)
    finally:
        rig.clean_up(node, last=True)


@pytest.mark.xdist_group("parity-1")
def test_pod_that_stays_needs_no_right_to_evict_it(rig: ParityRig) -> None:
    node = rig.find_spare_node()
    flags = ("--ignore-daemonsets", f"--kubeconfig={rig.create_user('patch', 'nodes')}")
    try:
        rig.create_pods(ParityCase("agent", (DAEMON,), (REMAINS,)), node)
        result = rig.cluster.zktui("maintain", node, "--yes", *flags)
        assert result.code == 0, result
        rig.kubectl_checked("drain", node, *flags)
    finally:
        rig.clean_up(node, last=True)
