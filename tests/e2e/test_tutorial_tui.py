"""Runs the tutorial's maintenance chapter with key presses in the real TUI, on the real cluster.

All drains use zktui's wizard with `hold` set to "leave", because the tutorial's drains leave their nodes
cordoned. kubectl is used only for the other steps: writing and reading /hello, and the final uncordon.
"""

import re
import sys
from collections.abc import Generator
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.e2e.drain_methods import NODES
from tests.e2e.scenario_cluster import RealCluster
from tests.scenarios.cluster import has_tool, wait_for
from tests.scenarios.terminal import Terminal, move_cursor_to_node


@pytest.fixture
def terminal(live_cluster: RealCluster, short_tmp_path: Path) -> Generator[Terminal]:
    """zktui running in a terminal. Teardown restores a healthy cluster, whatever the test did."""
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    screen = Terminal([sys.executable, "-m", "zktui"], live_cluster.build_env(), short_tmp_path, 140, 40)
    try:
        yield screen
    finally:
        screen.close()
        live_cluster.kubectl("uncordon", *NODES)
        live_cluster.kubectl("delete", "lease", "zktui-maintenance", "--ignore-not-found")
        run_zk_cli(live_cluster, "zk-0", "deleteall", "/hello")
        live_cluster.wait_for_quorum()


def run_zk_cli(live_cluster: RealCluster, pod: str, *args: str) -> str:
    """Run zkCli.sh in the pod and return its output."""
    result = live_cluster.kubectl("exec", pod, "--", "zkCli.sh", *args)
    return result.out + result.err


def list_cordoned_nodes(live_cluster: RealCluster) -> set[str]:
    nodes = live_cluster.kubectl("get", "nodes", "-o", "json").json()["items"]
    return {node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")}


def get_pod_nodes(live_cluster: RealCluster) -> dict[str, str]:
    """Return each member pod's node, or "" if the pod is not scheduled."""
    pods = live_cluster.kubectl("get", "pods", "-l", "app=zk", "-o", "json").json()["items"]
    return {pod["metadata"]["name"]: pod["spec"].get("nodeName", "") for pod in pods}


def select_member_node(terminal: Terminal, member: str) -> str:
    """Select the member's node in the wizard's node picker, open the review, and return the node's name."""
    terminal.press("m")
    row = re.compile(rf"^\W*(node-\d) +\w+ +\w+ +{member} ", re.MULTILINE)
    (node,) = row.findall(terminal.wait_for_text("SCHEDULING", row))
    move_cursor_to_node(terminal, node)
    terminal.press("Enter")
    return node


def set_hold_to_leave_cordoned(terminal: Terminal) -> None:
    """Change the `hold` option from "ask" to its last value, "leave"."""
    terminal.press("o")
    terminal.wait_for_text(re.compile(r"▸ ignore-daemonsets"), re.compile(r"hold +ask"))

    def get_selected_option() -> str:
        """Return the option under the cursor. The options list has the last cursor on the screen."""
        return terminal.read_screen().rpartition("▸ ")[2].split()[0]

    while (row := get_selected_option()) != "hold":
        terminal.press("Down")
        wait_for("the cursor to move", lambda old=row: get_selected_option() != old, DEADLINE, 0.05)
    terminal.press("Left")
    terminal.wait_for_text(re.compile(r"hold +leave"))
    terminal.press("Enter")
    # This text comes from the new review, which is built from a fresh snapshot.
    terminal.wait_for_text("(--hold=leave)")


def start_drain(terminal: Terminal, node: str) -> None:
    """Start the run from a review that allows it, and confirm."""
    terminal.wait_for_prompt("Drain order")
    terminal.press("Enter")
    terminal.wait_for_prompt("Start maintenance?", re.compile(rf"│ +{node} +│"))
    terminal.press("y")


def drain_onto_spare_node(live_cluster: RealCluster, terminal: Terminal, before: dict[str, str]) -> str:
    """Drain zk-0's node and return its name. The member rejoins on the spare node, and the node stays cordoned."""
    (spare,) = set(NODES) - set(before.values())
    node = select_member_node(terminal, "zk-0")
    assert node == before["zk-0"]
    terminal.wait_for_text("READY", node, spare)
    set_hold_to_leave_cordoned(terminal)
    terminal.wait_for_text("READY", spare)
    start_drain(terminal, node)
    row = re.compile(rf"{node} .*cordoned .*zk-0 +{spare} ")
    terminal.wait_for_text("DONE", f"{node} is still cordoned", row, deadline=CLUSTER_DEADLINE)
    assert list_cordoned_nodes(live_cluster) == {node}
    assert get_pod_nodes(live_cluster) == {**before, "zk-0": spare}
    terminal.press("Enter")
    terminal.wait_for_text("Ensemble zk", "quorum 3/3", "allows 1")
    return node


def drain_without_spare_node(live_cluster: RealCluster, terminal: Terminal, before: dict[str, str]) -> str:
    """Drain zk-1's node and return its name. The review warns that no node is left, and the pod becomes Pending."""
    node = select_member_node(terminal, "zk-1")
    assert node == before["zk-1"]
    terminal.wait_for_text("stays Pending")
    set_hold_to_leave_cordoned(terminal)
    terminal.wait_for_text("READY", "stays Pending")
    start_drain(terminal, node)
    terminal.wait_for_text("DONE", f"{node} is still cordoned", deadline=CLUSTER_DEADLINE)
    wait_for("zk-1 to be Pending", lambda: get_pod_nodes(live_cluster).get("zk-1") == "", DEADLINE)
    terminal.press("Enter")
    terminal.wait_for_text("Ensemble zk", "Unschedulable", "quorum 2/3", "allows 0")
    return node


def drain_until_blocked_by_pdb(
    live_cluster: RealCluster, terminal: Terminal, before: dict[str, str], cordoned_nodes: set[str]
) -> str:
    """Start draining zk-2's node, and check that the screen shows the blocking reason and the key that resolves it.

    Return the node that this key would uncordon.
    """
    node = select_member_node(terminal, "zk-2")
    assert node == before["zk-2"]
    terminal.wait_for_text("NOT NOW", "2/3 up")
    start_drain(terminal, node)
    offer = re.compile(r" u +Uncordon (node-\d) so that zk-1 ")
    screen = terminal.wait_for_prompt("BLOCKED", "allows 0 disruptions (2 healthy, minimum 2)", offer)
    offered = offer.search(screen)
    assert offered is not None, screen
    assert offered[1] in cordoned_nodes
    # A run changes nothing before its first gate passes.
    assert list_cordoned_nodes(live_cluster) == cordoned_nodes
    assert get_pod_nodes(live_cluster)["zk-2"] == node
    return offered[1]


@pytest.mark.weekly
def test_tutorial_maintenance_chapter(live_cluster: RealCluster, terminal: Terminal) -> None:
    # With four nodes and three members there are no extra nodes to cordon. The PDB allows one disruption.
    before = get_pod_nodes(live_cluster)
    run_zk_cli(live_cluster, "zk-0", "deleteall", "/hello")
    assert "Created /hello" in run_zk_cli(live_cluster, "zk-0", "create", "/hello", "world")
    terminal.wait_for_text("quorum 3/3", "allows 1", deadline=CLUSTER_DEADLINE)

    first = drain_onto_spare_node(live_cluster, terminal, before)
    second = drain_without_spare_node(live_cluster, terminal, before)
    freed = drain_until_blocked_by_pdb(live_cluster, terminal, before, {first, second})
    third = before["zk-2"]

    # The ensemble is still serving.
    assert "world" in run_zk_cli(live_cluster, "zk-0", "get", "/hello").splitlines()

    # Uncordoning a node that this run did not cordon requires typing its name. zk-1 rejoins, which unblocks zk-2.
    terminal.press("u")
    terminal.wait_for_prompt(f"Type {freed} to confirm")
    terminal.type(freed)
    terminal.press("Enter")
    terminal.wait_for_text("zk-1 started recently", deadline=CLUSTER_DEADLINE)
    assert get_pod_nodes(live_cluster)["zk-1"] == freed
    terminal.wait_for_prompt(
        re.compile(rf"DRAINED +{third} "), re.compile(r"zk-2 .*stays Pending"), deadline=CLUSTER_DEADLINE
    )
    assert get_pod_nodes(live_cluster)["zk-2"] == ""
    assert list_cordoned_nodes(live_cluster) == {first, second, third} - {freed}
    terminal.press("u")
    terminal.wait_for_text("DONE", "all uncordoned", deadline=CLUSTER_DEADLINE)
    assert get_pod_nodes(live_cluster)["zk-2"] == third

    # Uncordon the remaining node.
    (remaining,) = {first, second} - {freed}
    assert live_cluster.kubectl("uncordon", remaining).code == 0
    terminal.press("Enter")
    terminal.wait_for_text("quorum 3/3", "allows 1")
    # Check only above the log pane, whose markers still contain the runs' messages.
    wait_for("no cordon on screen", lambda: "cordoned" not in terminal.read_screen().partition("─ 2 Logs")[0], DEADLINE)
    assert list_cordoned_nodes(live_cluster) == set()
    assert "world" in run_zk_cli(live_cluster, "zk-2", "get", "/hello").splitlines()
    terminal.press("q")
    assert terminal.wait_for_exit() == 0
