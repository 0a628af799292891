"""The checks pane, driven by keys in a real terminal against a running cluster."""

import re
import sys
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.nodes import get_member_nodes, list_spare_nodes, patch_nodes
from tests.scenarios.terminal import Terminal
from tests.scenarios.waits import wait_for_healthy


def test_checks_pane_runs_filters_and_resizes_by_keys(
    cluster: ScenarioCluster, api: RawApiClient, folder: Path
) -> None:
    """Run all chapters, rerun one after a change, use two terminal sizes, and press a key right after Escape."""
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    wait_for_healthy(cluster)
    member_nodes = get_member_nodes(cluster)
    terminal = Terminal([sys.executable, "-m", "zktui"], cluster.build_env(), folder, 140, 40)
    try:
        terminal.wait_for_text("quorum 3/3", "follower")
        terminal.press("4")
        if "showing only problems" in terminal.wait_for_text("Checked ", deadline=CLUSTER_DEADLINE):
            terminal.press("p")
        terminal.press("Home")
        terminal.wait_for_text(re.compile("skipped +Write through each member"))
        terminal.press("End")
        terminal.wait_for_text("· not run  11 Maintenance")
        terminal.press("r")
        terminal.wait_for_text("Checking all chapters")
        terminal.press("Home")
        screen = terminal.wait_for_text(
            "Checked ", re.compile(r"✓ pass +2 Identity"), without="not run", deadline=CLUSTER_DEADLINE
        )
        assert "✗" not in screen, "no check may fail on a healthy ensemble"
        terminal.press("End")
        terminal.wait_for_text("(maintenance.order)", "zktui maintain", "can move to")
        with patch_nodes(api, "spec", {name: {"unschedulable": True} for name in list_spare_nodes(api, member_nodes)}):
            terminal.press("c")
            terminal.wait_for_text(
                re.compile(r"! warn +11 Maintenance"), "Pending", without="can move to", deadline=CLUSTER_DEADLINE
            )
        terminal.resize(80, 24)
        terminal.wait_for_text("▸4 Checks", "! warn")
        terminal.press("/")
        terminal.wait_for_text("Filter (")
        terminal.type("identity.myid")
        terminal.press("Enter")
        terminal.wait_for_text("zk-2: myid 3")
        terminal.press(":")
        terminal.wait_for_text("Search for commands")
        terminal.type("Run checks: 10")
        terminal.wait_for_text("zktui check --ensemble zk 10")
        terminal.press("Enter")
        wait_for("the palette to close", lambda: "zktui check --ensemble zk 10" not in terminal.read_screen(), DEADLINE)
        terminal.wait_for_text("Checked ")
        terminal.press("?")
        terminal.wait_for_text("Keys and symbols")
        terminal.press("Escape", "q")
        assert terminal.wait_for_exit() == 0
    finally:
        terminal.close()
    wait_for_healthy(cluster)
