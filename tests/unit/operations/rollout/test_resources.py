"""Tests for parsing and validating resource requests and limits."""

from typing import Any

import pytest

from zktui.core.zookeeper.jvm_heap import find_max_heap
from zktui.operations.rollout.resources import (
    InvalidQuantityError,
    ResourceRequirements,
    build_resources_patch,
    find_resources_error,
    parse_resources,
)


def make_container(heap: str = "--heap=512M", **resources: dict[str, str]) -> dict[str, Any]:
    return {"name": "zk", "command": ["sh", "-c", f"exec start-zookeeper {heap}"], "resources": resources}


def test_parse_resources_normalizes_quantities() -> None:
    assert parse_resources("cpu=0.3,memory=2048Mi") == {"cpu": "300m", "memory": "2Gi"}
    assert parse_resources("") == {}


@pytest.mark.parametrize("text", ["cpu", "cpu=", "cpu=x", "disk=1Gi", "cpu=0", "memory=-1Gi", "cpu=1 memory=2"])
def test_parse_resources_rejects_invalid_input(text: str) -> None:
    with pytest.raises(InvalidQuantityError):
        parse_resources(text)


def test_resources_patch_contains_only_requested_fields() -> None:
    assert build_resources_patch("zk", ResourceRequirements({"cpu": "300m"})) == {
        "spec": {"template": {"spec": {"containers": [{"name": "zk", "resources": {"requests": {"cpu": "300m"}}}]}}}
    }


@pytest.mark.parametrize(
    ("container", "desired", "message"),
    [
        (make_container(requests={"cpu": "500m"}), ResourceRequirements({"cpu": "300m"}), ""),
        (
            make_container(requests={"memory": "1Gi"}),
            ResourceRequirements(limits={"memory": "512Mi"}),
            "limit (512Mi)",
        ),
        (make_container(limits={"cpu": "1"}), ResourceRequirements({"cpu": "2"}), "limit (1)"),
        (
            make_container(),
            ResourceRequirements({"memory": "256Mi"}, {"memory": "512Mi"}),
            "heap",
        ),
        (make_container(), ResourceRequirements({"memory": "256Mi"}, {"memory": "1Gi"}), ""),
        (make_container(heap=""), ResourceRequirements(limits={"memory": "64Mi"}), ""),
    ],
)
def test_find_resources_error_checks_limits_and_heap(
    container: dict[str, Any], desired: ResourceRequirements, message: str
) -> None:
    error = find_resources_error(container, desired)
    assert (message in error) if message else not error


@pytest.mark.parametrize(
    ("command", "env", "mebibytes"),
    [
        (["java", "-Xms1g", "-Xmx1g", "-Xmx2G"], {}, 2048),
        (["start-zookeeper", "--heap=512M"], {}, 512),
        (["zkServer.sh"], {"ZK_SERVER_HEAP": "1000"}, 1000),
        (["zkServer.sh"], {"JVMFLAGS": "-Xmx768m", "ZK_SERVER_HEAP": "1000"}, 768),
        (["zkServer.sh"], {}, None),
    ],
)
def test_find_max_heap_reads_flags_and_environment(
    command: list[str], env: dict[str, str], mebibytes: int | None
) -> None:
    heap_bytes = find_max_heap(command, env)
    assert (None if heap_bytes is None else heap_bytes >> 20) == mebibytes
