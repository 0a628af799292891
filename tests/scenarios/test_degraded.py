"""Missing permissions, unresponsive members and a small terminal are reported clearly, and change nothing."""

import sys
from pathlib import Path

import pytest

from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.faults import FaultInjector
from tests.scenarios.terminal import Terminal
from zktui.core.zookeeper.types import ServerMode


@pytest.mark.sample
async def test_status_reports_missing_list_permission(injector: FaultInjector) -> None:
    injector.deny("list", "statefulsets")
    result = await injector.zktui("status")
    assert result.code == 4, result
    assert len(result.err.strip().splitlines()) == 1
    assert "statefulsets" in result.err
    assert "Traceback" not in result.err


@pytest.mark.parametrize(
    ("verb", "resource", "expected_text"), [("patch", "nodes", "nodes"), ("create", "pods/eviction", "evict")]
)
async def test_maintain_without_write_permission_changes_nothing(
    injector: FaultInjector, verb: str, resource: str, expected_text: str
) -> None:
    injector.deny(verb, resource)
    before = injector.list_pod_uids()
    result = await injector.zktui("maintain", injector.get_node_name("zk-0"), "--yes")
    assert result.code == 4, result
    assert expected_text in result.out + result.err
    assert "Traceback" not in result.err
    assert injector.list_pod_uids() == before
    assert injector.list_cordoned_nodes() == []


async def test_missing_events_permission_does_not_stop_run(injector: FaultInjector) -> None:
    injector.deny("create", "events")
    node = injector.get_node_name("zk-0")
    result = await injector.zktui("maintain", node, "--yes", "--dwell", "2s", "-o", "jsonl")
    assert result.code == 0, result
    failures = [event for event in result.json_lines() if event.get("data", {}).get("code") == "event-failed"]
    assert len(failures) == 1, "the failure must be reported once"
    assert "events" in failures[0]["text"]
    assert injector.list_cordoned_nodes() == []


async def test_followers_of_frozen_leader_do_not_prove_a_quorum(injector: FaultInjector) -> None:
    (ensemble,) = (await injector.zktui("status", "-o", "json")).json()["ensembles"]
    with injector.freeze(ensemble["leader"]):
        result = await injector.zktui("status", "-o", "json")
        (observed,) = result.json()["ensembles"]
        assert result.code == 3, result
        assert observed["quorum"]["health"] == "unknown", "one timeout does not prove the loss either"
        assert observed["quorum"]["canLose"] == 0
        frozen = next(m for m in observed["members"] if m["pod"] == ensemble["leader"])
        assert frozen["role"] == "silent"
        follower = next(m for m in observed["members"] if m["pod"] != ensemble["leader"])
        plan = await injector.zktui("maintain", follower["node"], "--plan")
        assert plan.code == 3, plan
        assert plan.out.startswith("Blocked"), plan


async def test_status_reports_when_all_members_are_unresponsive(injector: FaultInjector) -> None:
    with injector.freeze("zk-0", "zk-1", "zk-2"):
        result = await injector.zktui("status")
        assert result.code == 3, result
        assert "QUORUM UNKNOWN" in result.out
        assert ServerMode.UNREACHABLE.label in result.out
        assert "Traceback" not in result.err


def test_tui_reports_terminal_below_minimum_size(cluster: ScenarioCluster, folder: Path) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    terminal = Terminal([sys.executable, "-m", "zktui"], cluster.build_env(), folder, 60, 19)
    try:
        terminal.wait_for_text("too small: 60x19", "60x20")
        terminal.resize(60, 20)
        terminal.wait_for_text("quorum 3/3", "PDB allows 1", "zk-0", "zk-1", "zk-2", without="too small")
        terminal.resize(59, 24)
        terminal.wait_for_text("too small: 59x24")
        terminal.resize(120, 36)
        terminal.wait_for_text("Ensemble zk", "Nodes", "Znodes")
        terminal.press("q")
        assert terminal.wait_for_exit() == 0
        assert wait_for("the exit code on the screen", lambda: "EXIT-CODE 0" in terminal.read_screen())
    finally:
        terminal.close()
