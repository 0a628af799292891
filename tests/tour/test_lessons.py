"""Tests that run every lesson with the keys that it names, in an 80x23 terminal against real servers."""

import re

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.scenarios.cluster import wait_for
from tests.scenarios.terminal import start_reviewed_plan
from tests.tour.driver import answer_prompt, press_and_wait, run_palette_command, start_tour
from zktui.tui.tour.lessons import LESSONS
from zktui.tui.tour.panel import LAST_LESSON_HINT, PROGRESS_FILE

HEALTHY_TEXTS = ("quorum 3/3", "allows 1")
PICKER_TITLE = "Select the nodes"


def inject_fault(terminal, expected):
    """Press `!` until `expected` appears. The fault is rejected until the previous lesson has settled."""
    press_and_wait(terminal, "1", *HEALTHY_TEXTS)

    def try_inject():
        if expected in (screen := terminal.read_screen()):
            return True
        return terminal.press("!") if "quorum 3/3" in screen else None

    wait_for(expected, try_inject, interval=1.0)


def move_cursor_to_row(terminal, pattern):
    """Move the cursor of the focused table down to the row that matches. The row may be scrolled out of view."""

    def read_cursor_row():
        # The cursor of the table behind a menu can be visible too, but not its row.
        match = re.search(r"┃▸ (\w[^┃▁-█]*)", terminal.read_screen())
        return match[1].strip() if match else ""

    while not re.search(pattern, row := wait_for("the cursor", read_cursor_row, DEADLINE, 0.05)):
        terminal.press("Down")
        wait_for(f"the cursor to leave {row}", lambda: read_cursor_row() not in ("", row), DEADLINE, 0.05)


def run_chapter_checks(terminal):
    query = re.search(r"type (checks: \d+ \w+)", press_and_wait(terminal, "", "type checks: "))[1]
    run_palette_command(terminal, query, f"Run {query}")


def inspect_deployment(terminal):
    press_and_wait(terminal, "1 Enter", "Container")
    terminal.press("Escape")
    run_chapter_checks(terminal)


def create_znode(terminal):
    press_and_wait(terminal, "3", "zookeeper")
    press_and_wait(terminal, "Home C", "Create a znode")
    terminal.press("hello", "Tab", "world", "Enter")


def read_incident_summary(terminal):
    press_and_wait(terminal, "2", "lines")
    press_and_wait(terminal, "i", "Incident summary", "Timeline")
    terminal.press("Escape")


def restart_members(terminal):
    run_palette_command(terminal, "restart all", "Restart all members")
    answer_prompt(terminal, "nothing changed yet", "Enter")
    answer_prompt(terminal, "y restart", "y")
    press_and_wait(terminal, "", "x stop")
    press_and_wait(terminal, "", "✓ done")
    terminal.press("Escape")


def kill_follower(terminal):
    inject_fault(terminal, "✓ Done")


def drain_node(terminal):
    press_and_wait(terminal, "", *HEALTHY_TEXTS)
    press_and_wait(terminal, "m", PICKER_TITLE, "node-4")
    terminal.press("Enter")
    start_reviewed_plan(terminal)
    answer_prompt(terminal, "DRAINED", "u")
    answer_prompt(terminal, "DONE", "Enter")


def inject_and_clear_fault(terminal):
    inject_fault(terminal, "▸ 2/2")
    terminal.press("!")


def uncordon_forgotten_node(terminal):
    inject_fault(terminal, "▸ 2/2")
    command = re.compile(r"uncordon\s+(node-\d)")
    node = command.search(press_and_wait(terminal, "n", command, "┏━ n Nodes"))[1]
    move_cursor_to_row(terminal, rf"{node} .*⊘")
    press_and_wait(terminal, "Enter", "c uncordon")
    terminal.press("c")
    answer_prompt(terminal, f"Uncordon {node}?", "y")
    press_and_wait(terminal, "", "c cordon")
    terminal.press("Escape")


def restore_quorum(terminal):
    """Follow the banner's advice. The one member that it names must be enough for a quorum."""
    inject_fault(terminal, "▸ 2/3")
    advice = re.compile(r"Next: bring back (zk-\d)\.")
    member = advice.search(press_and_wait(terminal, "", "Likely cause", advice, "Do not restart"))[1]
    press_and_wait(terminal, "b", "active: frozen")
    move_cursor_to_row(terminal, rf"thaw-member +{member}")
    press_and_wait(terminal, "Enter", f"{member} is resumed")
    terminal.press("Escape")
    # A key that follows Escape at once would be read as Alt with that key.
    terminal.wait_for_text("▸ 3/3", "quorum 2/3", without="Inject a fault", deadline=CLUSTER_DEADLINE)
    terminal.press("!")


def reboot_all_nodes(terminal):
    """Reboot all four nodes. No key is pressed between the start of the run and its end."""
    press_and_wait(terminal, "", *HEALTHY_TEXTS)
    press_and_wait(terminal, "!", PICKER_TITLE, "node-4")
    terminal.press("e", "Enter")
    start_reviewed_plan(terminal, "reboot-node=", "rebooted")
    for finished in range(1, 4):
        press_and_wait(terminal, "", f"{finished}/4 nodes")
    terminal.wait_for_prompt("DONE", "4/4 nodes, all uncordoned", "kernel", deadline=CLUSTER_DEADLINE)
    press_and_wait(terminal, "Enter", LAST_LESSON_HINT.partition(".")[0])


SOLUTIONS = {
    1: inspect_deployment,
    **dict.fromkeys((2, 3, 5, 6, 10), run_chapter_checks),
    4: create_znode,
    7: read_incident_summary,
    8: restart_members,
    9: kill_follower,
    11: drain_node,
    **dict.fromkeys((12, 13), inject_and_clear_fault),
    14: uncordon_forgotten_node,
    15: restore_quorum,
    16: reboot_all_nodes,
}


@pytest.mark.sample
def test_tour_starts_at_first_lesson(tmp_path):
    terminal = start_tour(tmp_path)
    try:
        terminal.wait_for_text("Lesson 1 of", "kubectl --kubeconfig", *HEALTHY_TEXTS, deadline=CLUSTER_DEADLINE)
        terminal.press("q")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    finally:
        terminal.close()


@pytest.mark.parametrize(("first", "last"), [(1, 8), (9, 14), (15, len(LESSONS))])
def test_lessons_can_be_completed_in_order(tmp_path, first, last):
    progress = tmp_path / "zktui" / PROGRESS_FILE
    progress.parent.mkdir(mode=0o700)
    progress.write_text(str(first - 1))
    terminal = start_tour(tmp_path)
    try:
        press_and_wait(terminal, "", *HEALTHY_TEXTS)
        for number in range(first, last + 1):
            terminal.wait_for_text(f"Lesson {number} of", "▸ 1/", without="✓ Done")
            SOLUTIONS[number](terminal)
            press_and_wait(terminal, "", "✓ Done")
            terminal.press(">")
        press_and_wait(terminal, "", f"Lesson {last % len(LESSONS) + 1} of")
        press_and_wait(terminal, "<", f"Lesson {last} of")
        terminal.press("q")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
        assert progress.read_text() == str(last - 1)
    finally:
        terminal.close()
