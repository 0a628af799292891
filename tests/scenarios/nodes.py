"""Finds the nodes with and without members, and changes nodes for the length of a block."""

from collections.abc import Generator, Mapping
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster
from tests.scenarios.waits import wait_for_healthy

ZONE_LABEL = "topology.kubernetes.io/zone"


@contextmanager
def patch_nodes(api: RawApiClient, section: str, fields: Mapping[str, Mapping[str, Any]]) -> Generator[None]:
    """Set these fields of `metadata.labels` or `spec` on the named nodes during the block."""

    def patch(name: str, values: Mapping[str, Any]) -> None:
        body = {"metadata": {"labels": values}} if section == "labels" else {"spec": values}
        api.patch(f"/api/v1/nodes/{name}", body)

    before: dict[str, dict[str, Any]] = {}
    for name, values in fields.items():
        node = api.get(f"/api/v1/nodes/{name}")
        original: Mapping[str, Any] = node["metadata"].get("labels", {}) if section == "labels" else node["spec"]
        before[name] = {key: original.get(key) for key in values}
    try:
        for name, values in fields.items():
            patch(name, values)
        yield
    finally:
        for name, values in before.items():
            patch(name, values)


def one_zone_per_node(api: RawApiClient) -> AbstractContextManager[None]:
    """Put each node into its own zone during the block, so that no move can put a quorum into one zone."""
    names = [node["metadata"]["name"] for node in api.get("/api/v1/nodes")["items"]]
    return patch_nodes(api, "labels", {name: {ZONE_LABEL: f"zone-{name}"} for name in names})


def get_member_nodes(cluster: ScenarioCluster) -> dict[str, str]:
    """Return each member's node, by pod name."""
    return {member["pod"]: member["node"] for member in wait_for_healthy(cluster)["members"]}


def list_spare_nodes(api: RawApiClient, member_nodes: Mapping[str, str]) -> list[str]:
    names = [node["metadata"]["name"] for node in api.get("/api/v1/nodes")["items"]]
    return [name for name in names if name not in member_nodes.values()]
