"""Changes to the StatefulSet's template: a rolling update, its rollback, and an update whose probes fail."""

import json
import uuid
from collections.abc import Generator
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.waits import (
    PDB_PATH,
    STATEFUL_SET_PATH,
    get_container_status,
    get_pod,
    index_members,
    is_ready,
    is_rollout_settled,
    kubectl,
    list_events,
    list_members_by_age,
    wait_for_healthy,
    wait_for_serving,
)
from tests.scenarios.znode_client import ZnodeTestClient

CONTAINER_POINTER = "/spec/template/spec/containers/0"


@pytest.fixture
def restored_template(cluster: ScenarioCluster, api: RawApiClient) -> Generator[None]:
    """Restore the pod template after the test, even if it fails midway."""
    before = api.get(STATEFUL_SET_PATH)["spec"]["template"]
    yield
    if api.get(STATEFUL_SET_PATH)["spec"]["template"] != before:
        api.patch(STATEFUL_SET_PATH, [{"op": "replace", "path": "/spec/template", "value": before}], "json")
        wait_for("the rollback to finish", lambda: is_rollout_settled(api))


def patch_container(cluster: ScenarioCluster, *changes: tuple[str, Any]) -> str:
    operations = [{"op": "replace", "path": f"{CONTAINER_POINTER}/{path}", "value": value} for path, value in changes]
    return kubectl(cluster, "patch", "statefulset", "zk", "--type=json", "-p", json.dumps(operations))


def get_revision(api: RawApiClient, name: str) -> str:
    return get_pod(api, name)["metadata"].get("labels", {}).get("controller-revision-hash", "")


@pytest.mark.usefixtures("restored_template")
def test_rolling_update_and_undo(cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient) -> None:
    before = wait_for_healthy(cluster)
    path = f"/roll-{uuid.uuid4().hex[:8]}"
    znodes.create(before["members"][0], path, b"kept")
    old = api.get(STATEFUL_SET_PATH)["status"]["currentRevision"]
    revisions = list_revision_numbers(cluster)

    assert patch_container(cluster, ("resources/requests/cpu", "0.3")) == "statefulset.apps/zk patched\n"
    wait_for("the update to block a plan", lambda: is_plan_blocked_by_update(cluster), DEADLINE)
    output = kubectl(cluster, "rollout", "status", "statefulset", "zk", "--timeout=240s")
    new = api.get(STATEFUL_SET_PATH)["status"]["updateRevision"]
    assert new != old
    assert output.endswith(f"statefulset rolling update complete 3 pods at revision {new}...\n")
    assert list_members_by_age(api, before) == ["zk-2", "zk-1", "zk-0"]
    updated = wait_for_healthy(cluster)
    assert [get_revision(api, name) for name in index_members(updated)] == [new] * 3
    assert get_pod(api, "zk-0")["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "300m"
    # Apart from the two in use, revisions beyond revisionHistoryLimit (10) are deleted, oldest first.
    assert list_revision_numbers(cluster)[-2:] == [max(revisions), max(revisions) + 1]

    # Newer kubectl versions add a warning about the last applied configuration.
    assert kubectl(cluster, "rollout", "undo", "statefulset", "zk").startswith("statefulset.apps/zk rolled back\n")
    kubectl(cluster, "rollout", "status", "statefulset", "zk", "--timeout=240s")
    after = wait_for_healthy(cluster)
    assert list_members_by_age(api, updated) == ["zk-2", "zk-1", "zk-0"]
    assert [get_revision(api, name) for name in index_members(after)] == [old] * 3
    assert list_revision_numbers(cluster)[-1] == max(revisions) + 2, "the old template becomes the newest revision"
    assert get_pod(api, "zk-0")["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "500m"
    for member in after["members"]:
        assert znodes.get(member, path) == b"kept"


def list_revision_numbers(cluster: ScenarioCluster) -> list[int]:
    """Return the revision numbers that `kubectl rollout history` lists."""
    lines = kubectl(cluster, "rollout", "history", "statefulset", "zk").splitlines()
    return [int(line.split()[0]) for line in lines if line[:1].isdigit()]


def is_plan_blocked_by_update(cluster: ScenarioCluster) -> bool:
    result = cluster.zktui("maintain", "node-1", "node-2", "node-3", "--plan", "-o", "json")
    return result.code == 3 and ("stop", "updating") in [(f["level"], f["code"]) for f in result.json()["findings"]]


@pytest.mark.usefixtures("restored_template")
def test_failing_probes_stop_update_at_one_member_until_undo(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """The readiness and liveness probes use a port on which nothing listens."""
    before = wait_for_healthy(cluster)
    failing_command = ["/opt/scripts/zookeeper-ready", "2182"]
    patch_container(
        cluster,
        ("readinessProbe/exec/command", failing_command),
        ("livenessProbe/exec/command", failing_command),
        ("livenessProbe/periodSeconds", 1),
        ("livenessProbe/failureThreshold", 3),
    )
    bad_revision = wait_for("a new revision", lambda: find_update_revision(api), DEADLINE)
    wait_for(
        "the liveness probe to restart zk-2",
        lambda: (
            get_revision(api, "zk-2") == bad_revision
            and (get_container_status(get_pod(api, "zk-2")).get("restartCount") or 0) >= 1
        ),
    )
    broken = get_pod(api, "zk-2")
    assert not is_ready(broken)
    assert get_container_status(broken)["ready"] is False
    events = list_events(api, broken["metadata"]["uid"])
    assert any(reason == "Unhealthy" and message.startswith("Readiness probe failed") for reason, message in events)
    assert any(reason == "Unhealthy" and message.startswith("Liveness probe failed") for reason, message in events)
    kill_message = "Container kubernetes-zookeeper failed liveness probe, will be restarted"
    assert ("Killing", kill_message) in events
    status = api.get(PDB_PATH)["status"]
    assert (status["currentHealthy"], status["desiredHealthy"], status["disruptionsAllowed"]) == (2, 2, 0)
    assert is_plan_blocked_by_update(cluster)
    output = kubectl(cluster, "rollout", "status", "statefulset", "zk", "--timeout=2s", code=1)
    assert "Waiting for" in output
    current, old = index_members(cluster.read_ensemble()), index_members(before)
    assert (current["zk-0"]["uid"], current["zk-1"]["uid"]) == (old["zk-0"]["uid"], old["zk-1"]["uid"])
    assert current["zk-2"]["ready"] is False

    kubectl(cluster, "rollout", "undo", "statefulset", "zk")
    after = index_members(wait_for_serving(cluster))
    assert (after["zk-0"]["uid"], after["zk-1"]["uid"]) == (old["zk-0"]["uid"], old["zk-1"]["uid"])
    assert after["zk-2"]["uid"] not in (old["zk-2"]["uid"], broken["metadata"]["uid"])
    kubectl(cluster, "rollout", "status", "statefulset", "zk", "--timeout=60s")
    wait_for_healthy(cluster)


def find_update_revision(api: RawApiClient) -> str | None:
    """Return the target revision of an update that the controller has observed, or None."""
    stateful_set = api.get(STATEFUL_SET_PATH)
    status = stateful_set["status"]
    observed = status["observedGeneration"] == stateful_set["metadata"]["generation"]
    return status["updateRevision"] if observed and status["updateRevision"] != status["currentRevision"] else None
