"""Read a member's log, and follow it while its pod is deleted and replaced."""

import asyncio
import json
import re
import sys
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import PODS_PATH, get_pod, index_members, kubectl, wait_for_healthy
from zktui.clients.kube.connect import connect
from zktui.core.interfaces import LogBatch
from zktui.core.kube.objects import PodKey
from zktui.core.logs.log_buffer import LogLine

pytestmark = pytest.mark.real

CONTAINER = "kubernetes-zookeeper"
ELECTED = "LEADING - LEADER ELECTION TOOK"
"""A server logs this before any follower has joined it, so the newest such line need not be the leader's."""


@pytest.mark.e2e_smoke
def test_kubectl_logs_honors_tail_timestamps_and_limit_bytes(cluster: ScenarioCluster) -> None:
    wait_for_healthy(cluster)
    lines = kubectl(cluster, "logs", "zk-0", "--tail", "20").splitlines()
    assert len(lines) == 20
    stamped = kubectl(cluster, "logs", "zk-0", "--tail", "1", "--timestamps").split(maxsplit=1)
    assert stamped[0].endswith("Z")
    assert stamped[1].strip()
    assert len(kubectl(cluster, "logs", "zk-0", "--limit-bytes", "100").encode()) == 100


def test_log_stream_ends_with_old_pod_and_starts_with_new_one(cluster: ScenarioCluster, api: RawApiClient) -> None:
    before = wait_for_healthy(cluster)
    member = next(m for m in before["members"] if m["role"] == "follower")
    old = PodKey("default", member["pod"], member["uid"])
    connection = connect(str(cluster.kubeconfig))

    async def follow_across_replacement() -> tuple[list[LogLine], str, list[LogLine]]:
        stream = connection.logs.follow(old, CONTAINER, tail=5)
        old_lines = [line async for line in read_lines(stream, 5)]
        api.delete(f"{PODS_PATH}/{old.name}")
        end_reason = ""
        async with asyncio.timeout(CLUSTER_DEADLINE):
            async for batch in stream:
                old_lines += batch.lines
                end_reason = batch.end_reason or end_reason
        wait_for("the replacement pod", lambda: is_replaced(api, old))
        new = PodKey("default", old.name, get_pod(api, old.name)["metadata"]["uid"])
        new_stream = connection.logs.follow(new, CONTAINER, tail=500)
        async with asyncio.timeout(CLUSTER_DEADLINE):
            new_lines = [line async for line in read_until(new_stream, "LOOKING")]
        return old_lines, end_reason, new_lines

    async def read_lines(stream: AsyncIterator[LogBatch], count: int) -> AsyncIterator[LogLine]:
        async for batch in stream:
            for line in batch.lines:
                yield line
            count -= len(batch.lines)
            if count <= 0:
                return

    async def read_until(stream: AsyncIterator[LogBatch], text: str) -> AsyncIterator[LogLine]:
        async for batch in stream:
            assert not batch.end_reason, batch.end_reason
            for line in batch.lines:
                yield line
            if any(text in line.text for line in batch.lines):
                return

    try:
        old_lines, end_reason, new_lines = asyncio.run(follow_across_replacement())
    finally:
        connection.close()
    assert end_reason, "the end of the old pod's log must be reported"
    assert {line.uid for line in old_lines} == {old.uid}
    (uid,) = {line.uid for line in new_lines}
    assert uid == index_members(wait_for_healthy(cluster))[old.name]["uid"]
    stamps = [line.stamp for line in old_lines + new_lines]
    assert stamps == sorted(stamps), "the lines must be in order"
    assert "QuorumPeer" in "".join(line.text for line in new_lines), "the new log must include the startup"


def is_replaced(api: RawApiClient, old: PodKey) -> bool:
    return get_pod(api, old.name)["metadata"].get("uid", old.uid) != old.uid


def test_log_pane_announces_replacement_pod(cluster: ScenarioCluster, api: RawApiClient, folder: Path) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    before = wait_for_healthy(cluster)
    name = next(m["pod"] for m in before["members"] if m["role"] == "follower")
    terminal = Terminal([sys.executable, "-m", "zktui"], cluster.build_env(), folder, 160, 60)
    try:
        terminal.wait_for_text("quorum 3/3", "Logs  zk-0 zk-1 zk-2 · follow", "INFO")
        api.delete(f"{PODS_PATH}/{name}")
        screen = terminal.wait_for_text(re.compile(rf"Pod {name} .*\(UID \w+\)"), deadline=CLUSTER_DEADLINE)
        uid = get_pod(api, name)["metadata"]["uid"]
        assert f"(UID {uid[:8]})" in screen
        terminal.wait_for_text("quorum 3/3", deadline=CLUSTER_DEADLINE)
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()


@pytest.mark.sample
def test_logs_command_prints_same_lines_as_kubectl(cluster: ScenarioCluster) -> None:
    """The lines are merged by time, with none repeated or lost, and each member's lines stay in order."""
    before = wait_for_healthy(cluster)
    kubectl_lines = {
        member["pod"]: kubectl(cluster, "logs", member["pod"]).splitlines() for member in before["members"]
    }
    result = cluster.zktui("logs", "--health-checks", "-o", "json")
    assert result.code == 0, result
    records = [json.loads(row) for row in result.out.splitlines()]
    for name, lines in kubectl_lines.items():
        assert [line["text"] for line in records if line["pod"] == name][: len(lines)] == lines
    timestamps = [line["time"].removesuffix("Z") for line in records if line["source"]]
    assert timestamps == sorted(timestamps)

    matches = cluster.zktui("logs", "--grep", ELECTED, "-o", "json").json_lines()
    assert all(ELECTED in line["text"] for line in matches)
    assert before["leader"] in {line["pod"] for line in matches}
    for name, lines in kubectl_lines.items():
        expected = [line for line in lines if ELECTED in line]
        assert [line["text"] for line in matches if line["pod"] == name][: len(expected)] == expected

    tails = cluster.zktui("logs", "--health-checks", "--tail", "5", "-o", "json").json_lines()
    assert Counter(line["pod"] for line in tails) == dict.fromkeys(kubectl_lines, 5)


def test_incident_names_elected_leader(cluster: ScenarioCluster) -> None:
    leader = wait_for_healthy(cluster)["leader"]
    logged = [line for line in kubectl(cluster, "logs", leader).splitlines() if ELECTED in line]
    result = cluster.zktui("incident", "--since", "1d", "-o", "json")
    assert result.code == 0, result
    elections = [event for event in result.json()["events"] if event["kind"] == "leads"]
    assert {event["pod"] for event in elections if logged[-1] in [line["text"] for line in event["lines"]]} == {leader}
