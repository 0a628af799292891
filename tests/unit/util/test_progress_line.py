"""The line of progress of `make demo` and of the demo's start."""

import re
import sys

import pytest

from scripts.progress import run_with_progress
from zktui.util import terminal
from zktui.util.progress_line import ProgressLine


def tick(progress, times):
    for _ in range(times):
        progress.tick()


@pytest.fixture(autouse=True)
def _reset_terminal():
    terminal.init_streams()


def test_pipe_gets_one_growing_line_for_each_silence(capsys):
    progress = ProgressLine("Installing")
    tick(progress, 1)
    progress.write("quick\n")
    tick(progress, 4)
    progress.write("slow\n")
    assert capsys.readouterr().out == "quick\nInstalling .....\nslow\n"


def test_terminal_gets_a_line_that_the_next_output_replaces(capsys, monkeypatch):
    monkeypatch.setattr(terminal, "get_status_width", lambda: 79)
    progress = ProgressLine("Installing")
    tick(progress, 2)
    progress.write("done\n")
    assert re.fullmatch(r"Installing \.\.\. \d+s\r\x1b\[Kdone\n", capsys.readouterr().out)


def test_errors_and_exit_code_of_the_command_are_passed_on(capsys):
    assert run_with_progress("Installing", [sys.executable, "-c", "raise SystemExit('no such package')"]) == 1
    assert "no such package\n" in capsys.readouterr().out
