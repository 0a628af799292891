"""Ensembles are recognized by what their StatefulSets run, in any namespace, whatever their names and labels."""

import uuid
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import wait_for_healthy


@pytest.fixture
def namespace(api: RawApiClient) -> Generator[str]:
    name = f"found-{uuid.uuid4().hex[:8]}"
    api.create("/api/v1/namespaces", {"metadata": {"name": name}})
    yield name
    api.delete(f"/api/v1/namespaces/{name}")
    api.wait_for_deletion(f"/api/v1/namespaces/{name}")


def create_stateful_set(api: RawApiClient, namespace: str, name: str, image: str, *command: str) -> None:
    """Create a StatefulSet with no replicas, because discovery must not depend on running pods."""
    labels = {"team": name}
    container: dict[str, Any] = {"name": "main", "image": image}
    if command:
        container["command"] = list(command)
    spec = {
        "serviceName": name,
        "replicas": 0,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
    }
    body = {"metadata": {"name": name}, "spec": spec}
    api.create(f"/apis/apps/v1/namespaces/{namespace}/statefulsets", body)


def list_ensembles(cluster: ScenarioCluster, *arguments: str) -> list[tuple[str, str]]:
    ensembles = cluster.zktui(*arguments, "status", "-o", "json").json()["ensembles"]
    return sorted((e["namespace"], e["name"]) for e in ensembles)


def test_discovers_ensembles_among_other_stateful_sets(
    cluster: ScenarioCluster, api: RawApiClient, namespace: str
) -> None:
    wait_for_healthy(cluster)
    create_stateful_set(api, namespace, "coordination", "registry.invalid/team/zookeeper:3.8.4")
    create_stateful_set(
        api, namespace, "own-build", "registry.invalid/team/thing:1", "/opt/zk/bin/zkServer.sh", "start-foreground"
    )
    create_stateful_set(api, namespace, "web", "registry.invalid/team/web:1")
    expected = [("default", "zk"), (namespace, "coordination"), (namespace, "own-build")]
    assert wait_for("the ensembles", lambda: list_ensembles(cluster, "--all-namespaces")) == sorted(expected)
    assert list_ensembles(cluster) == [("default", "zk")], "the default scope is the context's namespace"
    assert list_ensembles(cluster, "--namespace", namespace) == expected[1:]
    assert list_ensembles(cluster, "--all-namespaces", "--ensemble", "own-build") == expected[2:]


def test_config_file_overrides_detection(
    cluster: ScenarioCluster, api: RawApiClient, namespace: str, tmp_path: Path
) -> None:
    create_stateful_set(api, namespace, "coordination", "registry.invalid/team/zookeeper:3.8.4")
    create_stateful_set(api, namespace, "web", "registry.invalid/team/web:1")
    file = tmp_path / "zktui" / "config.toml"
    file.parent.mkdir()
    rules = [("web", "*", "true"), ("coordination", "*", "false"), ("web", "another-context", "false")]
    entries = [
        f'[[workload]]\nname = "sts/{name}"\nnamespace = "{namespace}"\ncontext = "{context}"\n'
        f"zookeeper = {is_zookeeper}\n"
        for name, context, is_zookeeper in rules
    ]
    file.write_text("\n".join([entries[0], "[[workload]]\nname = 7\n", *entries[1:]]))
    result = cluster.zktui("-n", namespace, "status", "--explain", "-o", "json", XDG_CONFIG_HOME=str(tmp_path))
    assert [ensemble["name"] for ensemble in result.json()["ensembles"]] == ["web"]
    reasons = {workload["name"]: workload["why"] for workload in result.json()["workloads"]}
    assert reasons == {
        "web": [f"{file} line 5: zookeeper = true"],
        "coordination": [f"{file} line 14: zookeeper = false"],
    }
    (error,) = result.err.splitlines()
    assert error.startswith(f"zktui: {file} line 8: [[workload]] needs a name")
    assert list_ensembles(cluster, "-n", namespace) == [(namespace, "coordination")], "no overrides without the file"
