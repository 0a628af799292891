"""When a server's process exits, the kubelet restarts it in the same pod and it rejoins the ensemble."""

import uuid

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import (
    get_container_status,
    get_pod,
    index_members,
    is_ready,
    kubectl,
    list_events,
    wait_for_healthy,
)
from tests.scenarios.znode_client import ZnodeTestClient

pytestmark = pytest.mark.real


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_killed_server_restarts_in_place_and_keeps_data(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient, role: str
) -> None:
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == role)
    name, restarts = victim["pod"], get_container_status(get_pod(api, victim["pod"]))["restartCount"]
    path = f"/crash-{uuid.uuid4().hex[:8]}"
    znodes.create(victim, path, b"kept")

    api.exec("default", name, "pkill", "java")

    wait_for(
        "the container to restart",
        lambda: get_container_status(get_pod(api, name)).get("restartCount") == restarts + 1,
    )
    wait_for("the pod to be Ready again", lambda: is_ready(get_pod(api, name)))
    after = wait_for_healthy(cluster)
    restarted_pod = get_pod(api, name)
    assert {m["pod"]: m["uid"] for m in after["members"]} == {m["pod"]: m["uid"] for m in before["members"]}
    assert restarted_pod["spec"]["nodeName"] == victim["node"]
    terminated = get_container_status(restarted_pod)["lastState"]["terminated"]
    assert (terminated["exitCode"], terminated["reason"]) == (143, "Error")
    assert "running" in get_container_status(restarted_pod)["state"]
    assert ("Started", "Container started") in list_events(api, restarted_pod["metadata"]["uid"])
    if role == "follower":
        assert after["leader"] == before["leader"], "losing a follower must not change the leader"
    else:
        assert index_members(after)[after["leader"]]["role"] == "leader"
    for member in after["members"]:
        assert znodes.get(member, path) == b"kept"
    # A busy kubelet can fail to query containerd about an exited container, and returns that error as the log.
    wait_for(
        "the previous container's log",
        lambda: "ZooKeeper" in kubectl(cluster, "logs", name, "--previous", "--tail", "200"),
        DEADLINE,
        1.0,
    )
