"""Runs `zktui deploy` in an empty namespace."""

import uuid
from collections.abc import Generator

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CLUSTER_KIND, CommandResult, ScenarioCluster, wait_for

SMALL_RESOURCES = ("--cpu", "100m", "--memory", "640Mi")
"""Small enough to share the nodes with the ensemble of the other scenarios."""


@pytest.fixture
def namespace(cluster: ScenarioCluster, api: RawApiClient) -> Generator[str]:
    """An empty namespace, with volumes for three members if the cluster has no provisioner."""
    name = f"tut-{uuid.uuid4().hex[:6]}"
    api.create("/api/v1/namespaces", {"metadata": {"name": name}})
    volume_names = _create_volumes(cluster, api, name) if CLUSTER_KIND == "real" else []
    try:
        account = f"/api/v1/namespaces/{name}/serviceaccounts/default"
        if CLUSTER_KIND == "real":  # pods are rejected until it exists
            wait_for("a ServiceAccount", lambda: api.send("GET", account).code == 200)
        yield name
    finally:
        api.delete(f"/api/v1/namespaces/{name}")
        api.wait_for_deletion(f"/api/v1/namespaces/{name}")
        for pv in volume_names:
            api.delete(f"/api/v1/persistentvolumes/{pv}")


def _create_volumes(cluster: ScenarioCluster, api: RawApiClient, namespace: str) -> list[str]:
    from tests.e2e.scenario_cluster import RealCluster
    from tests.e2e.volumes import make_volume

    assert isinstance(cluster, RealCluster)
    volumes = [
        make_volume(cluster.backend.folder / "disks", namespace, f"datadir-zk-{ordinal}") for ordinal in range(3)
    ]
    return [api.create("/api/v1/persistentvolumes", pv)["metadata"]["name"] for pv in volumes]


def deploy(cluster: ScenarioCluster, namespace: str, *options: str, code: int = 0) -> CommandResult:
    result = cluster.zktui("deploy", "-n", namespace, *options)
    assert result.code == code, result
    return result


def list_pod_uids(api: RawApiClient, namespace: str) -> dict[str, str]:
    items = api.get(f"/api/v1/namespaces/{namespace}/pods")["items"]
    return {item["metadata"]["name"]: item["metadata"]["uid"] for item in items}
