"""Fixtures for the embedded cluster. They ignore ZKTUI_CLUSTER, because these tests apply to no other cluster."""

from __future__ import annotations

from collections.abc import Generator

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Generator[ScenarioCluster]:
    """Provide four nodes and three members in quorum. Each test must leave the ensemble healthy."""
    started = ScenarioCluster(tmp_path_factory.mktemp("stage"))
    try:
        yield started.wait_for_quorum()
    finally:
        started.stop()


@pytest.fixture
def api(cluster: ScenarioCluster) -> Generator[RawApiClient]:
    client = RawApiClient(cluster.kubeconfig)
    yield client
    client.close()
