"""Tests that run every lesson with the keys that it names, in an 80x23 terminal against real servers."""

from __future__ import annotations

import os
import re
import sys

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import has_tool, wait_for
from tests.scenarios.terminal import Terminal, move_cursor_to_node
from zktui.tui.tour.lessons import LESSONS

HEALTHY_TEXTS = ("quorum 3/3", "allows 1")


def start_tour(tmp_path):
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    inherited_env = {
        name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "JAVA_HOME", "XDG_CACHE_HOME")
    }
    test_env = {"XDG_STATE_HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path), "LANG": "C.UTF-8"}
    return Terminal([sys.executable, "-m", "zktui", "demo", "--lessons"], inherited_env | test_env, tmp_path, 80, 23)


def complete_reboot_lesson(terminal):
    """Reboot all four nodes. No key is pressed between the start of the run and its end."""
    steps = [
        ("", ("Reboot every node", *HEALTHY_TEXTS)),
        ("!", ("Which nodes?",)),
        ("e Enter", ("READY", "reboot-node=node-4", "Wait until rebooted")),
        ("s", ("y start",)),
        ("y", ("node 2 of 4",)),
        ("", ("node 3 of 4",)),
        ("", ("node 4 of 4",)),
        ("", ("✔ DONE", "No node is left cordoned", "rebooted · kernel")),
        ("Enter", ("That was the last lesson",)),
    ]
    for keys, texts in steps:
        terminal.press(*keys.split())
        terminal.wait_for_text(*texts, deadline=CLUSTER_DEADLINE)


@pytest.mark.sample
def test_tour_starts_at_first_lesson(tmp_path):
    terminal = start_tour(tmp_path)
    try:
        terminal.wait_for_text("Lesson 1 of", "kubectl --kubeconfig", *HEALTHY_TEXTS, deadline=CLUSTER_DEADLINE)
        terminal.press("q")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
    finally:
        terminal.close()


def test_every_lesson_can_be_completed(tmp_path):  # noqa: PLR0915  # one user, from the first key to the last
    terminal = start_tour(tmp_path)
    lesson_numbers = iter(range(2, len(LESSONS) + 1))

    def press_and_wait(keys, *texts):
        terminal.press(*keys.split())
        return terminal.wait_for_text(*texts, deadline=CLUSTER_DEADLINE)

    def run_palette_command(query, title):
        press_and_wait(":", "Search for commands")
        terminal.type(query)
        wait_for(title, lambda: title in terminal.read_screen() and "Maintain " not in terminal.read_screen())
        terminal.press("Enter")

    def go_to_next_lesson():
        press_and_wait("", "✓ Done")
        assert "✓ Done" not in press_and_wait(">", f"Lesson {next(lesson_numbers)} of", "▸ 1/")

    def complete_checks_lesson():
        query = re.search(r"type (checks: \d+ \w+)", press_and_wait("", "type checks: "))[1]
        run_palette_command(query, f"Run {query}")
        go_to_next_lesson()

    def inject_fault(expected):
        """Press `!` until `expected` appears. The fault is rejected until the previous lesson has settled."""
        press_and_wait("1", *HEALTHY_TEXTS)

        def try_inject():
            if expected in terminal.read_screen():
                return True
            return terminal.press("!") if "quorum 3/3" in terminal.read_screen() else None

        wait_for(expected, try_inject, interval=1.0)

    try:
        assert "kubectl --kubeconfig" in press_and_wait("", "Lesson 1 of", *HEALTHY_TEXTS)
        press_and_wait("1 Enter", "Container")
        press_and_wait("Escape")
        for _ in range(3):
            complete_checks_lesson()
        press_and_wait("3", "zookeeper")
        press_and_wait("Home C", "Create a znode")
        press_and_wait("hello Tab world Enter")
        go_to_next_lesson()
        complete_checks_lesson()
        complete_checks_lesson()
        press_and_wait("2", "lines")
        press_and_wait("i", "What happened")
        press_and_wait("Escape")
        go_to_next_lesson()
        run_palette_command("restart", "Restart every member")
        press_and_wait("", "s starts it")  # the footer shows the key before the review has enabled it
        press_and_wait("s", "y restart")
        press_and_wait("y", "x stop")
        press_and_wait("", "r read again")
        press_and_wait("Escape")
        go_to_next_lesson()
        inject_fault("✓ Done")
        go_to_next_lesson()
        complete_checks_lesson()
        press_and_wait("", *HEALTHY_TEXTS)
        press_and_wait("m", "Which nodes?")
        press_and_wait("Space Enter", "READY")
        press_and_wait("s", "Drain")
        press_and_wait("y", "YOURS")
        press_and_wait("u", "DONE")
        press_and_wait("Enter")
        go_to_next_lesson()
        for _ in range(2):
            inject_fault("▸ 2/2")
            press_and_wait("!")
            go_to_next_lesson()
        inject_fault("▸ 2/2")
        node = re.search(r"(node-\d) +.*⊘", press_and_wait("n z", "⊘ cordoned", "node-4"))[1]
        move_cursor_to_node(terminal, node)
        press_and_wait("Enter", "c uncordon")
        press_and_wait("c", f"Uncordon {node}?")
        press_and_wait("y", "c cordon")
        press_and_wait("Escape")
        go_to_next_lesson()
        inject_fault("▸ 2/2")
        press_and_wait("b", "broken now: frozen")
        press_and_wait("Enter", "in this rehearsal")
        press_and_wait("Escape")
        go_to_next_lesson()
        complete_reboot_lesson(terminal)
        press_and_wait("<", f"Lesson {len(LESSONS) - 1} of")
        press_and_wait("q")
        assert terminal.wait_for_exit(CLUSTER_DEADLINE) == 0
        assert (tmp_path / "zktui" / "lesson").read_text() == str(len(LESSONS) - 2)
    finally:
        terminal.close()
