"""Drain and uncordon a member's node, both headless and by keys in a terminal."""

import asyncio
import json
import re
import sys
import uuid
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import ScenarioCluster, has_tool
from tests.scenarios.terminal import Terminal, open_review, start_reviewed_plan
from tests.scenarios.waits import SHORT_DWELL, index_members, read_nodes, wait_for_healthy
from tests.scenarios.znode_client import ZnodeTestClient
from zktui.clients.kube.connect import connect
from zktui.core.interfaces import Success

pytestmark = pytest.mark.real


def assert_drained(before: Any, after: Any, pod: str, znodes: ZnodeTestClient, path: str, data: bytes) -> None:
    """Assert that only this member was replaced, and that every member returns the data written before."""
    old, new = index_members(before), index_members(after)
    assert new[pod]["uid"] != old[pod]["uid"]
    for other in old.keys() - {pod}:
        assert new[other]["uid"] == old[other]["uid"], f"{other} was also replaced"
    for member in after["members"]:
        assert znodes.get(member, path) == data


@pytest.mark.parametrize("role", ["follower", "leader"])
@pytest.mark.smoke
@pytest.mark.e2e_smoke
def test_maintain_evicts_member_once_and_uncordons_after_rejoin(
    cluster: ScenarioCluster, znodes: ZnodeTestClient, role: str
) -> None:
    before = wait_for_healthy(cluster)
    victim = next(m for m in before["members"] if m["role"] == role)
    path, data = f"/maintain-{uuid.uuid4().hex[:8]}", b"written before"
    znodes.create(victim, path, data)

    # One case uses the default stabilization period from syncLimit, which is most of a drain's duration.
    dwell = () if role == "follower" else SHORT_DWELL
    result = cluster.zktui("maintain", victim["node"], "--yes", *dwell, "-o", "jsonl")

    assert result.code == 0, result
    plan, *journal = result.json_lines()
    assert plan["kind"] == "Plan"
    assert plan["go"] is True
    assert plan["evictions"] == 1
    assert plan["elections"] == (1 if role == "leader" else 0)
    kinds = [event["kind"] for event in journal]
    for earlier, later in [("claim", "cordon"), ("cordon", "evict"), ("evict", "gone"), ("gone", "rejoined")]:
        assert kinds.index(earlier) < kinds.index(later), kinds
    assert kinds.index("rejoined") < kinds.index("uncordon"), "the member must rejoin before the uncordon"
    assert kinds.count("evict") == 1
    assert journal[-1]["status"] == "done"
    assert journal[-1]["cordoned"] == []
    assert_drained(before, wait_for_healthy(cluster), victim["pod"], znodes, path, data)

    report = json.loads(cluster.zktui("runs", "last", "-o", "json").out)
    losses = [outage for outage in report["outages"] if outage["what"] == "below majority"]
    assert bool(losses) == (role == "leader")
    assert all(outage["planned"] for outage in losses), losses


def test_maintain_two_nodes_drains_leader_last(cluster: ScenarioCluster, znodes: ZnodeTestClient) -> None:
    before = wait_for_healthy(cluster)
    leader = next(m for m in before["members"] if m["role"] == "leader")
    follower = next(m for m in before["members"] if m["role"] == "follower")
    path = f"/row-{uuid.uuid4().hex[:8]}"
    znodes.create(leader, path, b"1")

    result = cluster.zktui("maintain", leader["node"], follower["node"], "--yes", *SHORT_DWELL, "-o", "jsonl")

    assert result.code == 0, result
    plan, *journal = result.json_lines()
    assert [n["name"] for n in plan["nodes"]] == [follower["node"], leader["node"]]
    evicted = [event["pod"].rpartition("/")[2] for event in journal if event["kind"] == "evict"]
    assert evicted == [follower["pod"], leader["pod"]]
    after = wait_for_healthy(cluster)
    for member in after["members"]:
        assert znodes.get(member, path) == b"1"


def test_hold_leave_keeps_cordon_and_later_runs_respect_it(cluster: ScenarioCluster) -> None:
    ensemble = wait_for_healthy(cluster)
    used = {m["node"] for m in ensemble["members"]}
    empty = next(n for n in ("node-1", "node-2", "node-3", "node-4") if n not in used)
    result = cluster.zktui("maintain", empty, "--yes", *SHORT_DWELL, "--hold", "leave")
    assert result.code == 0, result
    assert f"kubectl uncordon {empty}" in result.err
    assert read_nodes(cluster)[empty]["unschedulable"] is True

    # The member's only possible placement is the cordoned node, which a new run must leave cordoned.
    follower = next(m for m in ensemble["members"] if m["role"] == "follower")
    plan = cluster.zktui("maintain", follower["node"], "--plan", "-o", "json").json()
    (planned,) = plan["nodes"][0]["members"]
    assert planned["landing"] == []
    assert planned["waitsForUncordon"] is True

    second_run = cluster.zktui("maintain", empty, "--yes", *SHORT_DWELL)
    assert second_run.code == 0, second_run
    assert read_nodes(cluster)[empty]["unschedulable"] is True, "the run removed another run's cordon"
    uncordon(cluster, empty)


def uncordon(cluster: ScenarioCluster, node: str) -> None:
    """Uncordon the node outside any run, as a user would."""
    connection = connect(str(cluster.kubeconfig))

    async def remove_cordon() -> None:
        response = await connection.cluster.get_node(node)
        assert isinstance(response, Success)
        assert isinstance(await connection.cluster.cordon(response.value, False), Success)

    try:
        asyncio.run(remove_cordon())
    finally:
        connection.close()


@pytest.mark.sample
def test_tui_drains_leader_node_by_keys(cluster: ScenarioCluster, znodes: ZnodeTestClient, folder: Path) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    before = wait_for_healthy(cluster)
    leader = next(m for m in before["members"] if m["role"] == "leader")
    path, data = f"/keys-{uuid.uuid4().hex[:8]}", b"written before"
    znodes.create(leader, path, data)

    terminal = Terminal([sys.executable, "-m", "zktui"], cluster.build_env(), folder)
    try:
        terminal.wait_for_text("quorum 3/3", f"★ {leader['pod']}", "allows 1")
        open_review(terminal, leader["node"])
        terminal.wait_for_text("READY", "1 election", leader["pod"])
        start_reviewed_plan(terminal, "Context: ")
        # The screen must show that the member is down, and then that it has rejoined.
        member_down = (re.compile("0 +disruptions allowed"), f"◌ {leader['pod']}", "2/3 up")
        terminal.wait_for_text(*member_down, deadline=CLUSTER_DEADLINE)  # One late reply restarts the stabilization.
        terminal.wait_for_prompt("DRAINED", "3/3 up", deadline=CLUSTER_DEADLINE)
        assert read_nodes(cluster)[leader["node"]]["unschedulable"] is True
        terminal.press("u")
        terminal.wait_for_text("DONE", "all uncordoned")
        terminal.press("Enter")
        terminal.wait_for_text("Znodes", "quorum 3/3")  # only the main screen shows "Znodes"
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()
    assert_drained(before, wait_for_healthy(cluster), leader["pod"], znodes, path, data)
