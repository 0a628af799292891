"""Every lesson, by the keys that it names, at 80x23 on real servers."""

from __future__ import annotations

import os
import re
import sys

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import eventually, has
from tests.scenarios.terminal import Terminal, to_node
from zktui.tui.tour.lessons import LESSONS

WHOLE = ("quorum 3/3", "allows 1")


def start_tour(tmp_path):
    if not has("tmux"):
        pytest.skip("tmux is not on the PATH")
    kept = {
        name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "JAVA_HOME", "XDG_CACHE_HOME")
    }
    own = {"XDG_STATE_HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path), "LANG": "C.UTF-8"}
    return Terminal([sys.executable, "-m", "zktui", "demo", "--lessons"], kept | own, tmp_path, 80, 23)


@pytest.mark.sample
def test_the_tour_starts_at_the_first_lesson(tmp_path):
    terminal = start_tour(tmp_path)
    try:
        terminal.wait("Lesson 1 of", "kubectl --kubeconfig", *WHOLE, deadline=CLUSTER_DEADLINE)
        terminal.press("q")
        assert terminal.exit_code(CLUSTER_DEADLINE) == 0
    finally:
        terminal.close()


def test_the_whole_tour(tmp_path):  # noqa: PLR0915  # one learner, from the first key to the last
    terminal = start_tour(tmp_path)
    numbers = iter(range(2, len(LESSONS) + 1))

    def do(keys, *texts):
        terminal.press(*keys.split())
        return terminal.wait(*texts, deadline=CLUSTER_DEADLINE)

    def palette(words, found):
        do(":", "Search for commands")
        terminal.type(words)
        eventually(found, lambda: found in terminal.screen() and "Maintain " not in terminal.screen())
        terminal.press("Enter")

    def onward():
        do("", "✓ Done")
        assert "✓ Done" not in do(">", f"Lesson {next(numbers)} of", "▸ 1/")

    def check():
        words = re.search(r"type (checks: \d+ \w+)", do("", "type checks: "))[1]
        palette(words, f"Run {words}")
        onward()

    def cause(shown):
        """It is refused while the lesson before has not settled."""
        do("1", *WHOLE)

        def happened():
            if shown in terminal.screen():
                return True
            return terminal.press("!") if "quorum 3/3" in terminal.screen() else None

        eventually(shown, happened, every=1.0)

    try:
        assert "kubectl --kubeconfig" in do("", "Lesson 1 of", *WHOLE)
        do("1 Enter", "Container")
        do("Escape")
        for _ in range(3):
            check()
        do("3", "zookeeper")
        do("Home C", "Create a znode")
        do("hello Tab world Enter")
        onward()
        check()
        check()
        do("2", "lines")
        do("i", "What happened")
        do("Escape")
        onward()
        palette("restart", "Restart every member")
        do("", "s starts it")  # the footer shows the key before the review has enabled it
        do("s", "y restart")
        do("y", "x stop")
        do("", "r read again")
        do("Escape")
        onward()
        cause("✓ Done")
        onward()
        check()
        do("", *WHOLE)
        do("m", "Which nodes?")
        do("Space Enter", "READY")
        do("s", "Drain")
        do("y", "YOURS")
        do("u", "DONE")
        do("Enter")
        onward()
        for _ in range(2):
            cause("▸ 2/2")
            do("!")
            onward()
        cause("▸ 2/2")
        node = re.search(r"(node-\d) +.*⊘", do("n z", "⊘ cordoned", "node-4"))[1]
        to_node(terminal, node)
        do("Enter", "c uncordon")
        do("c", f"Uncordon {node}?")
        do("y", "c cordon")
        do("Escape")
        onward()
        cause("▸ 2/2")
        do("b", "broken now: frozen")
        do("Enter", "in this rehearsal")
        do("Escape", "That was the last lesson")
        do("<", f"Lesson {len(LESSONS) - 1} of")
        do("q")
        assert terminal.exit_code(CLUSTER_DEADLINE) == 0
        assert (tmp_path / "zktui" / "lesson").read_text() == str(len(LESSONS) - 2)
    finally:
        terminal.close()
