"""A signal ends a UI whose event loop is stuck and restores its terminal, but never cuts an orderly stop short."""

import os
import re
import select
import signal
import subprocess
import sys
import termios
from contextlib import contextmanager

import pytest

from tests.deadline import DEADLINE
from zktui.util.errors import EXIT_INTERRUPTED

PROGRAM = """
import asyncio, os, re, sys, threading
from pathlib import Path
from textual.app import App
from zktui.cli import ui_signals
from zktui.util import terminal
from zktui.util.crash_report import CrashReporter

behavior, state_dir = sys.argv[1:]
ui_signals.TICK_INTERVAL = 0.1
ui_signals.REPORT_TICKS *= 10  # The ticks are shorter here, but writing the report is no faster.
STUCK_SECONDS = ui_signals.MAX_STUCK_TICKS * ui_signals.TICK_INTERVAL
if behavior == "slow":
    ui_signals.MAX_STUCK_TICKS = 15  # A busy machine must not make the loop look stuck.
    ui_signals.MAX_CLOSING_TICKS = 1000
    STUCK_SECONDS = ui_signals.MAX_STUCK_TICKS * ui_signals.TICK_INTERVAL

class Probe(App):
    async def on_key(self):
        os.write(2, b"BEGUN")
        if behavior == "spin":
            while True:
                pass
        elif behavior == "regex":
            re.match("(a+)+b", "a" * 100)
        elif behavior == "lock":
            threading.Event().wait()
        elif behavior == "write":
            while True:
                os.write(2, b"x" * 4096)
        elif behavior == "await":
            await asyncio.Event().wait()

    async def on_unmount(self):
        if behavior == "slow":
            await asyncio.sleep(1.5 * STUCK_SECONDS)

async def main():
    app = Probe()
    with ui_signals.close_ui_on_signal(lambda _: app.exit(), CrashReporter(Path(state_dir))), terminal.screen_mode():
        await app.run_async()
    threading.Event().wait(1.5 * STUCK_SECONDS)  # like a run that detaches
    print("ORDERLY")

asyncio.run(main())
"""
MODE_PATTERN = re.compile(rb"\x1b\[\?(\d+)([hl])")
MODES_THAT_ARE_ON = {b"7", b"25"}
"""Line wrap and the cursor."""


class Ui:
    def __init__(self, process, master, slave):
        self.process = process
        self.master = master
        self.slave = slave
        self.output = b""

    def read_until(self, text):
        while text not in self.output:
            assert select.select([self.master], [], [], DEADLINE)[0], self.output[-2000:]
            self.output += os.read(self.master, 65536)

    def list_changed_modes(self):
        last_states = dict(MODE_PATTERN.findall(self.output))
        return [mode for mode, state in last_states.items() if (state == b"h") != (mode in MODES_THAT_ARE_ON)]


@contextmanager
def start_ui(behavior, state_dir):
    """Run a Textual app on a terminal, until its key handler has begun. Its terminal must be restored in the end."""
    master, slave = os.openpty()
    mode = termios.tcgetattr(slave)
    command = [sys.executable, "-c", PROGRAM, behavior, str(state_dir)]
    environment = {**os.environ, "TERM": "xterm"}
    with subprocess.Popen(command, env=environment, stdin=slave, stdout=slave, stderr=slave) as process:
        try:
            ui = Ui(process, master, slave)
            ui.read_until(b"\x1b[?2004h")
            os.write(master, b"x")
            ui.read_until(b"BEGUN")
            assert termios.tcgetattr(slave) != mode
            yield ui
            assert termios.tcgetattr(slave) == mode
        finally:
            process.kill()
            os.close(master)
            os.close(slave)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(
    ("behavior", "signum"),
    [("spin", signal.SIGTERM), ("regex", signal.SIGHUP), ("lock", signal.SIGHUP), ("await", signal.SIGTERM)],
)
def test_signal_ends_a_stuck_ui(tmp_path, behavior, signum):
    with start_ui(behavior, tmp_path) as ui:
        ui.process.send_signal(signum)
        ui.read_until(b"Crash report")
        assert ui.process.wait(DEADLINE) == EXIT_INTERRUPTED

    assert ui.list_changed_modes() == []
    (report,) = tmp_path.glob("fault-*.txt")
    assert ("in on_key" in report.read_text()) is (behavior != "await")


@pytest.mark.slow
def test_signal_ends_a_ui_whose_terminal_is_not_read(tmp_path):
    with start_ui("write", tmp_path) as ui:
        ui.process.terminate()
        assert ui.process.wait(DEADLINE) == EXIT_INTERRUPTED


@pytest.mark.slow
def test_slow_but_orderly_stop_is_not_cut_short(tmp_path):
    with start_ui("slow", tmp_path) as ui:
        ui.process.terminate()
        ui.read_until(b"ORDERLY")
        assert ui.process.wait(DEADLINE) == 0

    assert ui.list_changed_modes() == []
    assert not any(tmp_path.iterdir())
