"""Drills: a killed server rejoins, and a deleted and recreated StatefulSet keeps its data."""

import shlex
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, find_kubectl, wait_for
from tests.scenarios.waits import (
    PODS_PATH,
    STATEFUL_SET_PATH,
    get_container_status,
    get_pod,
    index_members,
    kubectl,
    wait_for_healthy,
    wait_for_serving,
)
from tests.scenarios.znode_client import ZnodeTestClient


def run_drill(cluster: ScenarioCluster, *arguments: str, code: int = 0) -> list[dict[str, Any]]:
    """Run `zktui drill … --yes -o jsonl`, assert its exit code, and return its events."""
    result = cluster.zktui("drill", *arguments, "--yes", "-o", "jsonl")
    assert result.code == code, result
    return result.json_lines()


def list_kinds(events: list[dict[str, Any]]) -> list[str]:
    return [event["kind"] for event in events]


def list_pod_uids(api: RawApiClient) -> dict[str, str]:
    items = api.get(f"{PODS_PATH}?labelSelector=app%3Dzk")["items"]
    return {item["metadata"]["name"]: item["metadata"]["uid"] for item in items}


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_process_drill_kills_server_and_sees_it_rejoin(cluster: ScenarioCluster, api: RawApiClient, role: str) -> None:
    ensemble = wait_for_healthy(cluster)
    member = next(m for m in ensemble["members"] if m["role"] == role)
    before = get_container_status(get_pod(api, member["pod"]))
    events = run_drill(cluster, "process", member["pod"])
    milestones = ["kill", "restarted", "ready", "rejoined", "result"]
    assert [kind for kind in list_kinds(events) if kind in milestones] == milestones
    result = events[-1]["data"]
    assert result["well"] is True
    assert result["led"] is (role == "leader")
    assert 0 <= result["stopped"] <= result["restarted"] <= result["rejoined"]
    # The "elected" event appears exactly when the result reports an election.
    assert ("elected" in list_kinds(events)) is (result["elected"] is not None)
    after = get_pod(api, member["pod"])
    assert after["metadata"]["uid"] == member["uid"]
    assert get_container_status(after)["restartCount"] == before["restartCount"] + 1
    assert get_container_status(after)["lastState"]["terminated"]["exitCode"] == 143
    assert wait_for_serving(cluster)["quorum"]["health"] == "quorum"
    (exits,) = [
        check
        for check in cluster.zktui("check", "process-failure", "-o", "json").json()["ensembles"][0]["checks"]
        if check["code"] == "process-failure.exits"
    ]
    evidence = next(e for e in exits["evidence"] if e["member"] == member["pod"])
    assert evidence["result"] == "warn"
    assert "143, SIGTERM" in evidence["message"]


def test_drills_are_rejected_when_quorum_has_no_spare(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """Another member is Pending, because no node can take it."""
    ensemble = wait_for_healthy(cluster)
    members = index_members(ensemble)
    member_nodes = {members[name]["node"] for name in ("zk-0", "zk-1")}
    others = [
        n["metadata"]["name"] for n in api.get("/api/v1/nodes")["items"] if n["metadata"]["name"] not in member_nodes
    ]
    restarts = get_container_status(get_pod(api, "zk-0"))["restartCount"]
    try:
        for name in others:
            api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": True}})
        api.delete(f"{PODS_PATH}/zk-2")
        wait_for(
            "zk-2 to be recreated and Pending",
            lambda: (
                get_pod(api, "zk-2")["metadata"].get("uid") not in (None, members["zk-2"]["uid"])
                and get_pod(api, "zk-2")["status"].get("phase") == "Pending"
            ),
        )
        result = cluster.zktui("drill", "process", "zk-0", "--yes")
        assert result.code == 3, result
        assert "quorum" in result.err
        assert get_container_status(get_pod(api, "zk-0"))["restartCount"] == restarts
        storage = cluster.zktui("drill", "storage", "--yes")
        assert storage.code == 3, storage
        assert "zk-2" in storage.err
    finally:
        for name in others:
            api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": None}})
    wait_for_healthy(cluster)


def test_drills_change_nothing_without_confirmation(cluster: ScenarioCluster, api: RawApiClient) -> None:
    wait_for_healthy(cluster)
    before = list_pod_uids(api)
    for arguments in (("process", "zk-0"), ("storage",)):
        result = cluster.zktui("drill", *arguments)
        assert result.code == 2, result
        assert "--yes" in result.err
        result = cluster.zktui("drill", *arguments, "--yes", "--read-only")
        assert result.code == 3, result
        result = cluster.zktui("drill", *arguments, "--plan", "--read-only")
        assert result.code == 0, result
    unknown = cluster.zktui("drill", "process", "zk-9", "--yes")
    assert unknown.code == 2
    assert "zk-9" in unknown.err and "default/zk" in unknown.err
    outage = cluster.zktui("drill", "storage", "--cascade", "background", "--yes")
    assert outage.code == 3
    assert "--accept-outage" in outage.err
    assert list_pod_uids(api) == before


@pytest.mark.sample
def test_storage_drill_recreates_stateful_set_and_keeps_pods(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient
) -> None:
    members = index_members(wait_for_healthy(cluster))
    znodes_before = znodes.list_children(members["zk-0"], "/")
    pods_before, original = list_pod_uids(api), api.get(STATEFUL_SET_PATH)
    events = run_drill(cluster, "storage")
    assert [k for k in list_kinds(events) if k != "note"] == [
        *("mark", "mark", "delete", "gone", "create", "applied", "whole"),
        *("data", "data", "data", "cleared", "result"),
    ]
    assert events[-1]["data"]["well"] is True
    recreated = api.get(STATEFUL_SET_PATH)
    assert recreated["metadata"]["uid"] != original["metadata"]["uid"]
    assert recreated["spec"] == original["spec"]
    assert recreated["metadata"].get("labels") == original["metadata"].get("labels")
    assert list_pod_uids(api) == pods_before
    assert znodes.list_children(index_members(wait_for_healthy(cluster))["zk-0"], "/") == znodes_before


def test_cascading_storage_drill_replaces_pods_and_keeps_data(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient
) -> None:
    """With the outage accepted, every pod is replaced, keeps its PVC, and still has the data."""
    members = index_members(wait_for_healthy(cluster))
    pods_before, claims = list_pod_uids(api), list_bound_volumes(api)
    events = run_drill(cluster, "storage", "--cascade", "background", "--accept-outage")
    assert events[-1]["data"]["well"] is True
    assert list_kinds(events).count("data") == 3
    after = index_members(wait_for_healthy(cluster))
    assert not {*list_pod_uids(api).values()} & {*pods_before.values()}
    assert list_bound_volumes(api) == claims
    for member in after.values():
        assert member["myid"] == members[member["pod"]]["myid"]
        assert not [name for name in znodes.list_children(member, "/") if name.startswith("zktui-drill")]


def list_bound_volumes(api: RawApiClient) -> dict[str, str]:
    """Map each member's PVC to the volume that it is bound to."""
    items = api.get("/api/v1/namespaces/default/persistentvolumeclaims")["items"]
    return {
        c["metadata"]["name"]: c["spec"]["volumeName"] for c in items if c["metadata"]["name"].startswith("datadir-zk-")
    }


def test_killed_storage_drill_can_be_finished(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient
) -> None:
    """Kill the drill after the deletion. The next drill reports that, and its advice restores the ensemble and data."""
    members = index_members(wait_for_healthy(cluster))
    znodes.create(members["zk-0"], "/hello-drill", b"world")
    pods_before = list_pod_uids(api)
    command = [sys.executable, "-m", "zktui", "drill", "storage", "--cascade", "background", "--accept-outage"]
    with subprocess.Popen(
        [*command, "--yes", "-o", "jsonl"], env=dict(cluster.build_env()), stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            wait_for(
                "the StatefulSet to be deleted", lambda: api.send("GET", STATEFUL_SET_PATH).code == 404, interval=0.05
            )
        finally:
            process.send_signal(signal.SIGKILL)
    # The drill may already have recreated the StatefulSet, which leaves less to do manually.
    next_drill = cluster.zktui("drill", "storage", "--yes")
    assert next_drill.code == 3, next_drill
    assert "zktui drill storage --finish" in next_drill.err
    where = cluster.zktui("where", "-o", "json")
    assert where.code == 3, where
    assert [drill["name"] for drill in where.json()["drills"]] == ["zk"]
    instructions = _find_instructions_file(next_drill)
    assert "StatefulSet default/zk" in instructions.read_text()
    if api.send("GET", STATEFUL_SET_PATH).code == 404 and find_kubectl() is not None:
        line = next(line for line in next_drill.err.splitlines() if " -f " in line)
        output = kubectl(cluster, *shlex.split(line)[1:])
        assert output.strip() in ("statefulset.apps/zk created", "statefulset.apps/zk serverside-applied")
    events = run_drill(cluster, "storage", "--finish")
    assert events[-1]["data"]["well"] is True
    assert list_kinds(events).count("data") == 3
    nothing_to_finish = cluster.zktui("drill", "storage", "--finish")
    assert (nothing_to_finish.code, len(nothing_to_finish.out.splitlines())) == (0, 1), nothing_to_finish
    assert cluster.zktui("where", "-o", "json").json()["drills"] == []
    after = index_members(wait_for_healthy(cluster))
    assert not {*list_pod_uids(api).values()} & {*pods_before.values()}
    for member in after.values():
        assert znodes.get(member, "/hello-drill") == b"world"
        assert not [name for name in znodes.list_children(member, "/") if name.startswith("zktui-drill")]


def _find_instructions_file(result: CommandResult) -> Path:
    return Path(next(line for line in result.err.splitlines() if line.endswith("BY-HAND.txt")).partition(": ")[2])
