"""Cluster fixtures for the tests of the harness itself, and for tests that need an API server but no kubelet."""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

import pytest

from tests.e2e import requirements
from tests.e2e.__main__ import build, start_cluster
from tests.e2e.cluster import KWOK, Cluster
from tests.e2e.controlplane import ControlPlane
from tests.e2e.scenario_cluster import RealCluster, skip_if_unmet


@pytest.hookimpl(tryfirst=True)  # before xdist reads the group markers
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Under pytest -n, run each file's tests on one worker unless they set their own group."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent) and item.get_closest_marker("xdist_group") is None:
            item.add_marker(pytest.mark.xdist_group(item.path.stem))


@pytest.fixture(scope="session")
def kwok_plane(tmp_path_factory: pytest.TempPathFactory) -> Generator[ControlPlane]:
    """A real control plane with four nodes simulated by kwok."""
    skip_if_unmet(requirements.check_kwok())
    build(KWOK)
    cluster = Cluster(tmp_path_factory.mktemp("kwok") / "cluster")
    plane = start_cluster(cluster, KWOK, 4, affinity=False)
    try:
        yield plane
    finally:
        cluster.down()


@pytest.fixture(scope="session")
def live_cluster(real_cluster: RealCluster) -> RealCluster:
    """A cluster of four real nodes, with three ZooKeeper members in quorum."""
    return real_cluster


@pytest.fixture
def short_tmp_path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A temporary directory with a short path, because the kubelet's socket paths under it have a length limit."""
    return tmp_path_factory.mktemp("e2e")
