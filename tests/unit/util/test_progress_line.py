"""The line of progress of `make demo` and of the demo's start."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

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
    monkeypatch.setattr(terminal, "get_status_width", lambda _: 79)
    progress = ProgressLine("Installing")
    tick(progress, 2)
    progress.write("done\n")
    assert re.fullmatch(r"Installing \.\.\. \d+s\r\x1b\[Kdone\n", capsys.readouterr().out)


def test_errors_and_exit_code_are_passed_on_before_any_library_is_installed():
    script = [sys.executable, "-S", "-m", "scripts.progress", "Installing"]
    command = [sys.executable, "-c", "raise SystemExit('no such package')"]
    result = subprocess.run(
        [*script, *command], cwd=Path(__file__).parents[3], capture_output=True, text=True, check=False
    )
    assert (result.returncode, result.stderr) == (1, "")
    assert "no such package\n" in result.stdout
