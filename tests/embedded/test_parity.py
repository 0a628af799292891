"""`kubectl drain` and `zktui maintain` do on the embedded cluster what they must do on a real one (tests/e2e)."""

from __future__ import annotations

import os
from collections.abc import Generator, Mapping

import pytest

from tests.e2e import gobuild
from tests.e2e.parity import CASES, Case
from tests.e2e.parity_rig import Rig
from tests.e2e.parity_runner import hold_both_to
from tests.scenarios.cluster import Stage, kubectl_program


class Compared(Stage):
    """With the kubectl that was built for the real cluster, where there is one; else with the machine's own."""

    def environment(self) -> Mapping[str, str]:
        found = dict(super().environment())
        return {**found, "PATH": f"{gobuild.binaries('kubernetes')}:{found.get('PATH', os.defpath)}"}


@pytest.fixture(scope="module")
def rig(tmp_path_factory: pytest.TempPathFactory) -> Generator[Rig]:
    if kubectl_program() is None:
        pytest.skip("kubectl is not on the PATH, and not built yet (make e2e)")
    stage = Compared(tmp_path_factory.mktemp("compared"))
    try:
        yield Rig(stage.ready())
    finally:
        stage.strike()


def _param(case: Case) -> object:
    return pytest.param(case, id=case.name, marks=[pytest.mark.sample] if case.name == "managed" else [])


@pytest.mark.parametrize("case", [_param(case) for case in CASES if not case.real_only])
def test_both_do_the_same(rig: Rig, case: Case) -> None:
    hold_both_to(rig, case)
