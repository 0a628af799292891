"""Interference with a run: a hold ends even if the quorum is lost, and a maintenance waits for a rollout."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.drain_methods import DrainHarness
from tests.e2e.measure import monitor_ensemble
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, wait_for
from tests.scenarios.runs import find_holding_run, start_maintenance
from tests.scenarios.waits import PODS_PATH, index_members, read_nodes, wait_for_healthy, wait_for_serving


@contextmanager
def cordon_nodes(api: RawApiClient, *names: str) -> Iterator[None]:
    """Keep the nodes cordoned during the block, as another user would."""
    for name in names:
        api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": True}})
    try:
        yield
    finally:
        for name in names:
            api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": None}})


def test_hold_uncordons_node_even_after_quorum_loss(cluster: ScenarioCluster, api: RawApiClient) -> None:
    """Only the held node can take a member, so only its uncordon can restore the quorum."""
    before = index_members(wait_for_healthy(cluster))
    victim, other = (member for member in before.values() if member["role"] == "follower")
    spare = read_nodes(cluster).keys() - {member["node"] for member in before.values()}
    with start_maintenance(cluster, victim["node"], "--hold", "15s") as process:
        with cordon_nodes(api, other["node"], *spare):
            wait_for("the Lease to record the hold", lambda: find_holding_run(api))
            assert read_nodes(cluster)[victim["node"]]["unschedulable"] is True
            api.delete(f"{PODS_PATH}/{other['pod']}")
            wait_for("at most one serving member", lambda: cluster.read_ensemble()["quorum"]["serving"] <= 1, DEADLINE)
            wait_for("the uncordon", lambda: not read_nodes(cluster)[victim["node"]]["unschedulable"])
            wait_for("a majority", lambda: cluster.read_ensemble()["quorum"]["serving"] == 2)
        assert process.wait(CLUSTER_DEADLINE) == 0
    after = index_members(wait_for_healthy(cluster))
    assert {name for name in before if after[name]["uid"] != before[name]["uid"]} == {victim["pod"], other["pod"]}


@contextmanager
def start_rollout_restart(cluster: ScenarioCluster, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Run `zktui rollout restart` in the background during the block."""
    command = [sys.executable, "-m", "zktui", "rollout", "restart", "zk", "--yes", "--dwell", "3s"]
    with log.open("wb") as out:
        process = subprocess.Popen(command, env=cluster.build_env(), stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        try:
            yield process
        finally:
            if process.poll() is None:
                process.kill()
            process.wait(DEADLINE)


def test_maintenance_waits_for_running_rollout(cluster: ScenarioCluster, api: RawApiClient, folder: Path) -> None:
    """The maintenance names the rollout and waits until it ends. Two members are never down at once."""
    before: dict[str, Any] = index_members(wait_for_healthy(cluster))
    with (
        monitor_ensemble(DrainHarness(cluster), folder / "client.log") as monitoring,
        start_rollout_restart(cluster, folder / "rollout.log") as process,
    ):
        wait_for("zk-2 to be replaced", lambda: is_replaced(api, "zk-2", before))
        result = cluster.zktui("maintain", before["zk-0"]["node"], "--yes", "--dwell", "2s", "-o", "jsonl")
        assert process.wait(DEADLINE) == 0, (folder / "rollout.log").read_text()
    assert result.code == 0, result
    messages = [event["text"] for event in result.json_lines() if event["kind"] in ("note", "gate", "wait")]
    assert any("rollout" in text for text in messages), messages
    stats = monitoring.stats
    assert stats is not None
    assert stats.below_majority == 0 or stats.elections, stats
    assert [episode for episode in stats.episodes if not episode.epochs] == []
    assert all(is_replaced(api, name, before) for name in before)
    assert index_members(wait_for_serving(cluster)).keys() == before.keys()


def is_replaced(api: RawApiClient, name: str, before: dict[str, Any]) -> bool:
    response = api.send("GET", f"{PODS_PATH}/{name}")
    return response.code == 200 and response.body["metadata"]["uid"] != before[name]["uid"]
