"""zktui is killed during a drain or a hold, and the unfinished run is then found and completed."""

import json
import os
import signal
import subprocess
import uuid
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import CommandResult, ScenarioCluster, find_kubectl, run_command, wait_for
from tests.scenarios.runs import (
    find_newest_run,
    kill,
    kill_during_hold,
    list_evicted_uids,
    read_journal,
    run_where,
    shorten_lease,
    start_maintenance,
)
from tests.scenarios.waits import LEASE_PATH, index_members, kubectl, read_nodes, restore_cluster, wait_for_healthy
from tests.scenarios.znode_client import ZnodeTestClient

pytestmark = pytest.mark.real

RESEND_MESSAGE = "an interrupted eviction may be resent, but only for the same pod UID"


def kill_after_event(
    cluster: ScenarioCluster, process: subprocess.Popen[bytes], previous_run: str, kind: str, pod: str = ""
) -> str:
    """Kill the process as soon as the new run's journal has an event of this kind, and return the run's ID."""

    def find_run_with_event() -> str:
        run_id = find_newest_run(cluster.folder)
        lines = read_journal(cluster.folder, run_id) if run_id != previous_run else []
        return run_id if any(e["kind"] == kind and pod in e.get("pod", "") for e in lines) else ""

    run_id = wait_for(f"the journal to record {kind} {pod}", find_run_with_event, interval=0.02)
    kill(process)
    return run_id


def assert_kubectl_sees_cordon(cluster: ScenarioCluster, node: str, cordoned: bool) -> None:
    """Assert that kubectl shows the expected cordon state, if kubectl is available."""
    if find_kubectl() is not None:
        assert ("SchedulingDisabled" in kubectl(cluster, "get", "node", node)) is cordoned


def assert_finished(cluster: ScenarioCluster, before: Any, victim: Any, run_id: str, result: CommandResult) -> None:
    """Assert that only the victim was replaced, and that neither zktui nor kubectl sees any trace of the run."""
    assert result.code == 0, result
    final_event = json.loads(result.out.splitlines()[-1])
    assert (final_event["status"], final_event["cordoned"]) == ("done", [])
    old, new = index_members(before), index_members(wait_for_healthy(cluster))
    assert new[victim["pod"]]["uid"] != old[victim["pod"]]["uid"]
    for other in old.keys() - {victim["pod"]}:
        assert new[other]["uid"] == old[other]["uid"], f"{other} was also replaced"
    assert run_where(cluster, code=0)["runs"] == []
    assert_kubectl_sees_cordon(cluster, victim["node"], False)
    assert run_id not in cluster.zktui("where").out


@pytest.mark.parametrize("kind", ["evict", "gone"])
def test_run_killed_during_drain_is_found_and_resumed(
    cluster: ScenarioCluster, api: RawApiClient, znodes: ZnodeTestClient, kind: str
) -> None:
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == "follower")
    path, previous_run = f"/resume-{uuid.uuid4().hex[:8]}", find_newest_run(cluster.folder)
    znodes.create(victim, path, b"written before")

    with start_maintenance(cluster, victim["node"], "--note", "new kernel") as process:
        run_id = kill_after_event(cluster, process, previous_run, kind, victim["pod"])

    lease = api.get(LEASE_PATH)
    assert run_id in lease["metadata"]["annotations"]["zktui/run"]
    state = json.loads(lease["metadata"]["annotations"]["zktui/state"])
    assert (state["run"], state["status"], state["note"]) == (run_id, "running", "new kernel")
    (unfinished,) = run_where(cluster)["runs"]
    assert unfinished["run"] == run_id
    assert unfinished["cordoned"] == [victim["node"]]
    assert (unfinished["free"], unfinished["takeOver"]) == (True, None), "a dead holder needs no confirmation or wait"
    assert unfinished["note"] == "new kernel"
    assert f"kubectl uncordon {victim['node']}" in unfinished["byHand"]
    assert_kubectl_sees_cordon(cluster, victim["node"], True)
    where_result = cluster.zktui("where")
    assert where_result.code == 3
    for text in (run_id, "exited", f"zktui resume {run_id}", f"kubectl uncordon {victim['node']}", "new kernel"):
        assert text in where_result.out, where_result.out
    plan = cluster.zktui("maintain", victim["node"], "--plan", "-o", "json")
    assert plan.code == 3, "an unfinished run must block a new one"
    assert "unfinished" in [finding["code"] for finding in plan.json()["findings"]]

    result = cluster.zktui("resume", "--yes", "-o", "jsonl")

    assert_finished(cluster, before, victim, run_id, result)
    first, second = read_journal(cluster.folder, run_id), read_journal(cluster.folder, run_id, 2)
    assert second[0]["kind"] == "note" and f"{run_id}.jsonl" in second[0]["text"]
    evicted_uids = list_evicted_uids(first) + list_evicted_uids(second)
    assert set(evicted_uids) == {victim["uid"]}, RESEND_MESSAGE
    for member in wait_for_healthy(cluster)["members"]:
        assert znodes.get(member, path) == b"written before"


@pytest.mark.e2e_smoke
def test_run_killed_during_hold_resumes_without_eviction(cluster: ScenarioCluster, api: RawApiClient) -> None:
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == "leader")
    previous_run = find_newest_run(cluster.folder)

    with start_maintenance(cluster, victim["node"], "--hold", "600") as process:
        run_id = kill_during_hold(cluster, api, process, previous_run)

    (unfinished,) = run_where(cluster)["runs"]
    assert [(n["node"], n["step"]) for n in unfinished["nodes"]] == [(victim["node"], "hold")]
    assert unfinished["away"] == []
    assert read_nodes(cluster)[victim["node"]]["unschedulable"] is True
    result = cluster.zktui("resume", run_id, "--yes", "--hold", "1", "-o", "jsonl")
    assert_finished(cluster, before, victim, run_id, result)
    assert list_evicted_uids(read_journal(cluster.folder, run_id, 2)) == []


@pytest.mark.sample
def test_abort_keeps_cordon_and_prints_working_manual_commands(cluster: ScenarioCluster, api: RawApiClient) -> None:
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == "follower")
    previous_run = find_newest_run(cluster.folder)
    with start_maintenance(cluster, victim["node"], "--hold", "600") as process:
        run_id = kill_during_hold(cluster, api, process, previous_run)

    result = cluster.zktui("abort", "--yes")

    assert result.code == 0, result
    assert f"Still cordoned: {victim['node']}" in result.out and f"kubectl uncordon {victim['node']}" in result.err
    assert read_nodes(cluster)[victim["node"]]["unschedulable"] is True
    (unfinished,) = run_where(cluster)["runs"]
    assert (unfinished["run"], unfinished["status"]) == (run_id, "aborted")
    if find_kubectl() is not None:
        for line in unfinished["byHand"]:
            command_result = run_command(["sh", "-c", line], cluster.build_env())
            assert command_result.code == 0, (line, command_result)
    else:
        resumed = cluster.zktui("resume", run_id, "--yes", "--hold", "0")
        assert resumed.code == 0, resumed
    assert run_where(cluster, code=0)["runs"] == []
    wait_for_healthy(cluster)


def test_takeover_from_another_machine_requires_run_id(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """Another machine has no journal of the run, so it needs the Lease to expire and the user to confirm."""
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == "follower")
    previous_run = find_newest_run(cluster.folder)
    with start_maintenance(cluster, victim["node"]) as process:
        run_id = kill_after_event(cluster, process, previous_run, "evict", victim["pod"])
    shorten_lease(api)
    elsewhere = str(cluster.folder / "elsewhere" / "state")

    (unfinished,) = run_where(cluster, state_dir=elsewhere)["runs"]
    assert (unfinished["free"], unfinished["takeOver"]) == (False, run_id)
    assert 0 < unfinished["wait"] <= 12
    rejected = cluster.zktui("resume", "--yes", XDG_STATE_HOME=elsewhere)
    assert rejected.code == 3
    assert f"zktui resume --take-over {run_id}" in rejected.err
    wrong_id_result = cluster.zktui("resume", "--take-over", "20000101-000000-0000", XDG_STATE_HOME=elsewhere)
    assert wrong_id_result.code == 2, wrong_id_result

    result = cluster.zktui("resume", "--take-over", run_id, "-o", "jsonl", XDG_STATE_HOME=elsewhere)

    assert "Lease to expire" in result.err
    assert_finished(cluster, before, victim, run_id, result)
    evicted_uids = list_evicted_uids(read_journal(cluster.folder, run_id))
    evicted_uids += list_evicted_uids(read_journal(cluster.folder / "elsewhere", run_id, 2))
    assert set(evicted_uids) == {victim["uid"]}, RESEND_MESSAGE
    restore_cluster(cluster)
    assert run_where(cluster, code=0)["runs"] == [], "no run may remain after the cleanup"


def test_live_run_cannot_be_taken_over(cluster: ScenarioCluster) -> None:
    wait_for_healthy(cluster)
    follower = next(m for m in cluster.read_ensemble()["members"] if m["role"] == "follower")
    previous_run = find_newest_run(cluster.folder)
    with start_maintenance(cluster, follower["node"], "--hold", "600") as process:

        def is_holding() -> bool:
            run_id = find_newest_run(cluster.folder)
            return run_id != previous_run and any(e["kind"] == "hold" for e in read_journal(cluster.folder, run_id))

        wait_for("the node to be held", is_holding)
        (unfinished,) = run_where(cluster)["runs"]
        assert (unfinished["free"], unfinished["wait"]) == (False, None)
        rejected = cluster.zktui("resume", "--take-over", unfinished["run"])
        assert rejected.code == 3 and "active on this machine" in rejected.err
        os.kill(process.pid, signal.SIGINT)
        assert process.wait(DEADLINE) == 130
    # The interrupted run recorded its cordon, so resuming it uncordons the node.
    resumed = cluster.zktui("resume", "--yes", "--hold", "0")
    assert resumed.code == 0, resumed
    wait_for_healthy(cluster)
