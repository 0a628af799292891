"""One cluster for all scenarios that leave it as they found it: the embedded one, or the real one.

``ZKTUI_CLUSTER=real`` plays them on real Kubernetes nodes with real ZooKeeper pods (tests/e2e), which takes root on
Linux and, the first time, some twenty minutes of building. ``ZKTUI_CLUSTER=kwok`` plays on a real control plane with
simulated nodes those that need nothing to run in a pod.
"""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

import pytest

from tests.scenarios.api import Api
from tests.scenarios.cluster import CLUSTER, Stage, eventually
from tests.scenarios.extra_ensembles import NODES, typed
from tests.scenarios.waits import needs_kubectl, whole
from tests.scenarios.znode_client import Znodes

NOT_ON_EMBEDDED: dict[str, str] = {}
"""Scenarios, by name, that the embedded cluster can't play, and why: none."""


NOT_ON_KWOK = {
    "test_a_terminating_pod_is_evicted_again": "its pods take no time to end",
    "test_one_eviction_at_a_time": "its pods are Ready from birth",
    "test_an_unready_pod[AlwaysAllow]": "its pods are Ready from birth",
}
"""Scenarios marked `kwok` that it cannot run after all, with the reason."""


@pytest.hookimpl(tryfirst=True)  # before xdist looks for groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Group the scenarios by file, and skip those that the chosen cluster cannot run."""
    for item in items:
        if not item.path.is_relative_to(Path(__file__).parent):
            continue
        # Side by side with others (pytest -n), a file's scenarios share one cluster and follow each other.
        item.add_marker(pytest.mark.xdist_group(item.path.stem))
        if why := _left_out(item):
            item.add_marker(pytest.mark.skip(reason=why))


def _left_out(item: pytest.Item) -> str:
    if CLUSTER == "embedded" and item.name in NOT_ON_EMBEDDED:
        return f"not on the embedded cluster: {NOT_ON_EMBEDDED[item.name]}"
    if CLUSTER == "kwok" and not item.get_closest_marker("kwok"):
        return "NODES=kwok: it needs pods that run"
    if CLUSTER == "kwok" and item.name in NOT_ON_KWOK:
        return f"NODES=kwok: {NOT_ON_KWOK[item.name]}"
    return ""


@pytest.fixture(scope="session")
def stage(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Generator[Stage]:
    """Four nodes, three members, in quorum. Scenarios uncordon what they cordon."""
    if CLUSTER == "real":
        yield request.getfixturevalue("real_stage")
        return
    playing = _raised(tmp_path_factory.mktemp("stage"))
    try:
        yield playing.ready()
    finally:
        playing.strike()


def _raised(folder: Path) -> Stage:
    if CLUSTER == "embedded":
        return Stage(folder)
    if CLUSTER == "kwok":
        from tests.e2e import requirements
        from tests.e2e import scenario_cluster as stage

        stage.need(requirements.kwok())
        return stage.SimulatedStage(folder)
    raise pytest.UsageError(f"ZKTUI_CLUSTER={CLUSTER}: embedded, real or kwok")


@pytest.fixture
def api(stage: Stage) -> Generator[Api]:
    client = Api(stage.kubeconfig)
    yield client
    client.close()


@pytest.fixture
def znodes(stage: Stage) -> Generator[Znodes]:
    client = Znodes(stage.kubeconfig)
    yield client
    client.close()


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path


@pytest.fixture(scope="module")
def theatre(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Generator[Stage]:
    """Four nodes and no ensemble."""
    needs_kubectl()
    if CLUSTER == "real":
        stage: Stage = request.getfixturevalue("real_stage")
        typed(stage, "scale", "statefulset/zk", "--replicas=0")
        typed(stage, "wait", "--for=delete", "pods", "--selector=app=zk")
        yield stage
        typed(stage, "scale", "statefulset/zk", f"--replicas={stage.members}")
        whole(stage)
        return
    playing = Stage(tmp_path_factory.mktemp("theatre"), len(NODES), 0)
    try:
        eventually("the kubeconfig", playing.kubeconfig.exists)
        yield playing
    finally:
        playing.strike()
