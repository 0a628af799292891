"""Starts the demo in a terminal, and drives it by keys."""

import os
import sys

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.scenarios.cluster import has_tool
from tests.scenarios.terminal import Terminal


def start_tour(tmp_path):
    if not has_tool("tmux"):
        pytest.skip("tmux is not on the PATH")
    inherited_env = {
        name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "JAVA_HOME", "XDG_CACHE_HOME")
    }
    test_env = {"XDG_STATE_HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path), "LANG": "C.UTF-8"}
    return Terminal([sys.executable, "-m", "zktui", "demo", "--lessons"], inherited_env | test_env, tmp_path, 80, 23)


def press_and_wait(terminal, keys, *texts):
    terminal.press(*keys.split())
    return terminal.wait_for_text(*texts, deadline=CLUSTER_DEADLINE)


def answer_prompt(terminal, text, key):
    terminal.wait_for_prompt(text, deadline=CLUSTER_DEADLINE)
    terminal.press(key)


def run_palette_command(terminal, query, title):
    press_and_wait(terminal, ":", "Search for commands")
    terminal.type(query)
    terminal.wait_for_text(title, without="Maintain ", deadline=CLUSTER_DEADLINE)
    terminal.press("Enter")
