"""One user's zktui is killed with SIGKILL, and a user on another machine takes the run over in the TUI."""

import re
import sys
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import RawApiClient
from tests.scenarios.cluster import ScenarioCluster, has_tool, wait_for
from tests.scenarios.runs import (
    find_holding_run,
    find_newest_run,
    list_evicted_uids,
    read_journal,
    run_where,
    shorten_lease,
)
from tests.scenarios.terminal import Terminal, open_review, start_reviewed_plan
from tests.scenarios.waits import index_members, read_nodes, wait_for_healthy, wait_for_serving
from zktui.maintenance.resume.document import UnfinishedState

WRONG_RUN_ID = "19700101-000000-0000"


def start_tui_as(cluster: ScenarioCluster, user: str, folder: Path) -> Terminal:
    """Start the TUI as this user, with a separate state folder that simulates another machine."""
    environment = {**cluster.build_env(), "LOGNAME": user, "XDG_STATE_HOME": str(cluster.folder / user / "state")}
    return Terminal([sys.executable, "-m", "zktui"], environment, folder)


def drain_by_keys(terminal: Terminal, node: str, note: str) -> None:
    """Start a run for this node from the main screen, adding a note in the review."""
    terminal.wait_for_text("quorum 3/3", "zk-pdb allows 1", deadline=CLUSTER_DEADLINE)
    open_review(terminal, node)
    terminal.wait_for_text("READY")
    terminal.press("n")
    terminal.wait_for_text("Shown in the journal")
    terminal.type(note)
    terminal.press("Enter")
    terminal.wait_for_text(f"Note: {note}")
    start_reviewed_plan(terminal, node, note)


def wait_for_pod_deletion(cluster: ScenarioCluster, user: str, pod: str) -> str:
    """Wait until the user's journal records the evicted pod's deletion, and return the run's ID.

    A run that is killed earlier may leave the eviction in doubt, which takes minutes to wait out. test_resume.py covers
    that case.
    """

    def find_run_with_deletion() -> str:
        run_id = find_newest_run(cluster.folder / user)
        lines = read_journal(cluster.folder / user, run_id) if run_id else []
        return run_id if any((line["kind"], line.get("pod")) == ("gone", pod) for line in lines) else ""

    return wait_for(f"the journal to record {pod}'s deletion", find_run_with_deletion, interval=0.02)


def open_held_run(terminal):
    """Open the run's screen. It opens by itself only if the run no longer seems to be alive."""
    if "Maintenance of" in terminal.wait_for_text(re.compile("Maintenance of|LOCKED")):
        terminal.press("u")


def assert_wrong_run_id_is_rejected(terminal: Terminal) -> None:
    """Assert that the prompt rejects another run ID, and then clear the field."""
    terminal.type(WRONG_RUN_ID)
    terminal.press("Enter")
    terminal.type("x")
    assert "Resume this run?" in terminal.wait_for_text(f"{WRONG_RUN_ID}x"), "a wrong run ID was accepted"
    terminal.press("C-u")
    # Text that is typed faster than any user could may reach the field before the key that clears it.
    wait_for("the field to be empty", lambda: WRONG_RUN_ID not in terminal.read_screen())


def test_tui_takes_over_killed_run_and_later_aborts_it(
    cluster: ScenarioCluster, api: RawApiClient, folder: Path
) -> None:
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    before = wait_for_healthy(cluster)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    node = victim["node"]
    ann = start_tui_as(cluster, "ann", folder)
    bob = bob_again = None
    try:
        drain_by_keys(ann, node, "new disk")
        run_id = wait_for_pod_deletion(cluster, "ann", victim["pod"])
        ann.kill()
        shorten_lease(api)

        bob = start_tui_as(cluster, "bob", folder)
        open_held_run(bob)
        bob.wait_for_text(UnfinishedState.LOCKED.value, "ann@", "Lease expires in", run_id, "new disk", node)
        bob.wait_for_text(UnfinishedState.INTERRUPTED.value, deadline=CLUSTER_DEADLINE)
        bob.press("r")
        bob.wait_for_prompt("Resume this run?", re.compile(r"ann@\S+ may still"), f"Type {run_id}")
        assert_wrong_run_id_is_rejected(bob)
        bob.type(run_id)
        bob.wait_for_text(f"> {run_id}")
        bob.press("Enter")
        bob.wait_for_text(re.compile(rf"DRAINED +{node}"), "new disk", deadline=CLUSTER_DEADLINE)
        new_uid = index_members(wait_for_serving(cluster))[victim["pod"]]["uid"]
        evicted_uids = list_evicted_uids(read_journal(cluster.folder / "ann", run_id))
        evicted_uids += list_evicted_uids(read_journal(cluster.folder / "bob", run_id, 2))
        assert evicted_uids == [victim["uid"]]
        wait_for("the Lease to record the hold", lambda: find_holding_run(api) == run_id, DEADLINE)
        bob.kill()

        # On the same machine the process is known to be dead, so no run ID and no waiting are needed.
        bob_again = start_tui_as(cluster, "bob", folder)
        bob_again.wait_for_text(
            UnfinishedState.INTERRUPTED.value, "bob@", "process exited", re.compile(rf"{node} +on hold")
        )
        bob_again.press("a")
        bob_again.wait_for_prompt("Discard this run?", f"{node} stays cordoned")
        bob_again.press("y")
        bob_again.wait_for_prompt("ABORTED", f"kubectl uncordon {node}")
        assert read_nodes(cluster)[node]["unschedulable"] is True, "an abort must not uncordon the node"
        bob_again.press("Enter")
        bob_again.wait_for_text("Znodes", "quorum 3/3")
        bob_again.press("q")
        assert bob_again.wait_for_exit() == 0
    finally:
        for terminal in (ann, bob, bob_again):
            if terminal is not None:
                terminal.close()
    api.patch(f"/api/v1/nodes/{node}", {"spec": {"unschedulable": None}})
    after = index_members(wait_for_healthy(cluster))
    old = index_members(before)
    assert after[victim["pod"]]["uid"] == new_uid != victim["uid"], "the member must be replaced exactly once"
    assert {name: after[name]["uid"] for name in old.keys() - {victim["pod"]}} == {
        name: old[name]["uid"] for name in old.keys() - {victim["pod"]}
    }
    assert run_where(cluster, code=0, state_dir=str(cluster.folder / "bob" / "state"))["runs"] == []
