"""An operator's program is killed with SIGKILL; another, at another machine, takes the run over on screen."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.api import Api
from tests.scenarios.cluster import Stage, eventually, has
from tests.scenarios.terminal import Terminal, to_node
from tests.scenarios.test_resume import evictions, held, journal, newest, shorten, where
from tests.scenarios.waits import by_name, nodes, serving, whole

WRONG = "19700101-000000-0000"


def sits_down(stage: Stage, name: str, folder: Path) -> Terminal:
    """An operator's own terminal: their name, and a machine that has no journal but theirs."""
    environment = {**stage.environment(), "LOGNAME": name, "XDG_STATE_HOME": str(stage.folder / name / "state")}
    return Terminal([sys.executable, "-m", "zktui"], environment, folder)


def drain_by_keys(terminal: Terminal, node: str, note: str) -> None:
    """From the main screen to a run of this node, with a note from its review on."""
    terminal.wait("quorum 3/3", "zk-pdb allows 1", deadline=CLUSTER_DEADLINE)
    terminal.press("m")
    terminal.wait("Which nodes?", node)
    to_node(terminal, node)
    terminal.press("Space", "Enter")
    terminal.wait("READY")
    terminal.press("n")
    terminal.wait("wherever this run is listed")
    terminal.type(note)
    terminal.press("Enter")
    terminal.wait(f"note  {note}")
    terminal.press("s")
    terminal.wait(f"Drain {node}?", note)
    terminal.press("y")


def evicted(stage: Stage, name: str, pod: str) -> str:
    """Id of the operator's run, once its journal says that the evicted pod is deleted.

    A run that is killed earlier may leave the eviction in doubt, which takes minutes to wait out; test_resume.py does.
    """

    def told() -> str:
        run_id = newest(stage.folder / name)
        lines = journal(stage.folder / name, run_id) if run_id else []
        return run_id if any((line["kind"], line.get("pod")) == ("gone", pod) for line in lines) else ""

    return eventually(f"the journal to tell of {pod}'s deletion", told, every=0.02)


def another_word(terminal: Terminal) -> None:
    """Than the run's own is not taken; leaves the field empty."""
    terminal.type(WRONG)
    terminal.press("Enter")
    terminal.type("x")
    assert "Resume this run?" in terminal.wait(f"{WRONG}x"), "another word than the run's own was taken"
    terminal.press("C-u")
    # What is typed at once, as no person does, may come to the field before the key that empties it.
    eventually("the field to be empty", lambda: WRONG not in terminal.screen())


def test_taken_over_by_the_typed_word_and_ended_where_it_was_begun(stage: Stage, api: Api, folder: Path) -> None:
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    before = whole(stage)
    victim = next(member for member in before["members"] if member["role"] == "follower")
    node = victim["node"]
    ann = sits_down(stage, "ann", folder)
    bob = back = None
    try:
        drain_by_keys(ann, node, "new disk")
        run_id = evicted(stage, "ann", victim["pod"])
        ann.kill()
        shorten(api)

        bob = sits_down(stage, "bob", folder)
        bob.wait("HELD", "ann@", "Its lease expires in", run_id, "new disk", node)
        bob.wait("UNATTENDED", "resume:", deadline=CLUSTER_DEADLINE)
        bob.press("r")
        bob.wait("Resume this run?", "may still be working on it", f"type {run_id} to resume it")
        another_word(bob)
        bob.type(run_id)
        bob.wait("enter resume it")
        bob.press("Enter")
        bob.wait("YOURS", f"{node} is drained", "new disk", deadline=CLUSTER_DEADLINE)
        moved = by_name(serving(stage))[victim["pod"]]["uid"]
        sent = evictions(journal(stage.folder / "ann", run_id)) + evictions(journal(stage.folder / "bob", run_id, 2))
        assert sent == [victim["uid"]]
        eventually("the lease to say that the node is held", lambda: held(api) == run_id, DEADLINE)
        bob.kill()

        # At the same machine it is known to be dead: no word, and no waiting.
        back = sits_down(stage, "bob", folder)
        back.wait("UNATTENDED", "bob@", "from this machine", f"Hold {node}")
        back.press("a")
        back.wait("End this run?", f"{node} stays cordoned")
        back.press("y")
        back.wait("ABORTED", f"kubectl uncordon {node}")
        assert nodes(stage)[node]["unschedulable"] is True, "nothing is uncordoned by itself"
        back.press("Enter")
        back.wait("Znodes", "quorum 3/3")
        back.press("q")
        assert back.exit_code() == 0
    finally:
        for terminal in (ann, bob, back):
            if terminal is not None:
                terminal.close()
    api.patch(f"/api/v1/nodes/{node}", {"spec": {"unschedulable": None}})
    after = by_name(whole(stage))
    old = by_name(before)
    assert after[victim["pod"]]["uid"] == moved != victim["uid"], "it was moved a second time"
    assert {name: after[name]["uid"] for name in old.keys() - {victim["pod"]}} == {
        name: old[name]["uid"] for name in old.keys() - {victim["pod"]}
    }
    assert where(stage, code=0, state=str(stage.folder / "bob" / "state"))["runs"] == []
