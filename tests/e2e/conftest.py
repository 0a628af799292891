"""Cluster fixtures for the end-to-end tests, with real nodes or with simulated ones."""

from collections.abc import Generator
from pathlib import Path

import pytest

from tests.e2e import power, requirements
from tests.e2e.__main__ import build, start_cluster
from tests.e2e.cluster import KWOK, Cluster, has_condition
from tests.e2e.controlplane import ControlPlane
from tests.e2e.drain_methods import NODES, DrainHarness
from tests.e2e.reboot_runs import read_nodes
from tests.e2e.scenario_cluster import RealCluster, skip_if_unmet
from tests.scenarios.cluster import wait_for
from tests.scenarios.waits import restore_cluster


@pytest.fixture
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
def harness(live_cluster: RealCluster) -> Generator[DrainHarness]:
    """A healthy cluster whose spare node is empty. Afterwards, every node is running and Ready again."""
    harness = DrainHarness(live_cluster)
    harness.reset(0.0)
    yield harness
    for node in NODES:
        power.power_on(live_cluster.backend.folder, node)
    wait_for("every node to be Ready", lambda: all(has_condition(n, "Ready") for n in read_nodes(harness).values()))
    restore_cluster(live_cluster)


@pytest.fixture
def short_tmp_path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A temporary directory with a short path, because the kubelet's socket paths under it have a length limit."""
    return tmp_path_factory.mktemp("e2e")
