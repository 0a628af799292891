"""Given the same pods on a node, `kubectl drain` and `zktui maintain` evict and refuse the same ones.

tests/embedded/test_parity.py runs the same cases on the embedded cluster.
"""

import pytest

from tests.e2e.parity import CASES, DAEMON, REMAINS, ParityCase
from tests.e2e.parity_rig import ParityRig
from tests.e2e.parity_runner import assert_parity
from tests.e2e.scenario_cluster import RealCluster

MANAGED_CASE = next(case for case in CASES if case.key == "managed")


@pytest.fixture(scope="module")
def rig(live_cluster: RealCluster) -> ParityRig:
    return ParityRig(live_cluster)


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_zktui_matches_kubectl_drain(rig: ParityRig, case: ParityCase) -> None:
    assert_parity(rig, case)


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
