"""Which StatefulSets are ensembles: told by what they run, in any namespace, whatever their names and labels are."""

from __future__ import annotations

import uuid
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually
from tests.scenarios.waits import whole


@pytest.fixture
def namespace(api: Api) -> Generator[str]:
    name = f"found-{uuid.uuid4().hex[:8]}"
    api.create("/api/v1/namespaces", {"metadata": {"name": name}})
    yield name
    api.delete(f"/api/v1/namespaces/{name}")
    api.gone(f"/api/v1/namespaces/{name}")


def make(api: Api, namespace: str, name: str, image: str, *command: str) -> None:
    """A StatefulSet of no pods: what is found must not depend on any that run."""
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


def found(stage: Stage, *arguments: str) -> list[tuple[str, str]]:
    ensembles = stage.zktui(*arguments, "status", "-o", "json").json()["ensembles"]
    return sorted((e["namespace"], e["name"]) for e in ensembles)


def test_ensembles_among_others(stage: Stage, api: Api, namespace: str) -> None:
    whole(stage)
    make(api, namespace, "coordination", "registry.invalid/team/zookeeper:3.8.4")
    make(api, namespace, "own-build", "registry.invalid/team/thing:1", "/opt/zk/bin/zkServer.sh", "start-foreground")
    make(api, namespace, "web", "registry.invalid/team/web:1")
    expected = [("default", "zk"), (namespace, "coordination"), (namespace, "own-build")]
    assert eventually("all of them", lambda: found(stage, "--all-namespaces")) == sorted(expected)
    assert found(stage) == [("default", "zk")], "the context's namespace alone, unless told otherwise"
    assert found(stage, "--namespace", namespace) == expected[1:]
    assert found(stage, "--all-namespaces", "--ensemble", "own-build") == expected[2:]


def test_the_user_has_the_last_word(stage: Stage, api: Api, namespace: str, tmp_path: Path) -> None:
    make(api, namespace, "coordination", "registry.invalid/team/zookeeper:3.8.4")
    make(api, namespace, "web", "registry.invalid/team/web:1")
    file = tmp_path / "zktui" / "config.toml"
    file.parent.mkdir()
    rules = [("web", "*", "true"), ("coordination", "*", "false"), ("web", "another-context", "false")]
    entries = [
        f'[[workload]]\nname = "sts/{name}"\nnamespace = "{namespace}"\ncontext = "{context}"\nzookeeper = {said}\n'
        for name, context, said in rules
    ]
    file.write_text("\n".join([entries[0], "[[workload]]\nname = oops\n", *entries[1:]]))
    ended = stage.zktui("-n", namespace, "status", "--explain", "-o", "json", XDG_CONFIG_HOME=str(tmp_path))
    assert [each["name"] for each in ended.json()["ensembles"]] == ["web"]
    why = {each["name"]: each["why"] for each in ended.json()["workloads"]}
    assert why == {
        "web": [f"{file} line 5: zookeeper = true"],
        "coordination": [f"{file} line 14: zookeeper = false"],
    }
    (wrong,) = ended.err.splitlines()
    assert wrong.startswith(f"zktui: {file} line 8: Invalid value")
    assert found(stage, "-n", namespace) == [(namespace, "coordination")], "nothing is said without that file"
