"""Tests that `kubectl drain` and `zktui maintain` meet the expectations of tests/e2e on the embedded cluster."""

import os
from collections.abc import Generator, Mapping

import pytest

from tests.e2e import gobuild
from tests.e2e.parity import CASES, ParityCase
from tests.e2e.parity_rig import ParityRig
from tests.e2e.parity_runner import assert_parity
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import require_kubectl


class ParityCluster(ScenarioCluster):
    """A cluster that uses the kubectl built for the real cluster if it exists, and the machine's own otherwise."""

    def build_env(self) -> Mapping[str, str]:
        env = dict(super().build_env())
        return {**env, "PATH": f"{gobuild.get_bin_dir('kubernetes')}:{env.get('PATH', os.defpath)}"}


@pytest.fixture(scope="module")
def rig(tmp_path_factory: pytest.TempPathFactory) -> Generator[ParityRig]:
    require_kubectl()
    cluster = ParityCluster(tmp_path_factory.mktemp("parity"))
    try:
        yield ParityRig(cluster.wait_for_quorum())
    finally:
        cluster.stop()


def _to_param(case: ParityCase) -> object:
    return pytest.param(case, id=case.name, marks=[pytest.mark.sample] if case.name == "managed" else [])


@pytest.mark.parametrize("case", [_to_param(case) for case in CASES if not case.real_only_reason])
def test_maintain_matches_kubectl_drain(rig: ParityRig, case: ParityCase) -> None:
    assert_parity(rig, case)
