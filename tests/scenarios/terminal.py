"""Run the real program in a real terminal through tmux, send it keys and read its screen."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import time
import uuid
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.deadline import DEADLINE
from tests.scenarios.cleanup import CleanupGuard
from tests.scenarios.cluster import wait_for
from zktui.tui.maintenance.key_guard import OPENING_DELAY
from zktui.tui.maintenance.review import ENTER_DELAY
from zktui.tui.widgets.type_ahead import REPEAT_INTERVAL

KEY_GUARD_PERIOD = max(OPENING_DELAY, ENTER_DELAY, REPEAT_INTERVAL) + 0.1
"""The seconds after which a new screen accepts every key."""


class Terminal:
    """A private tmux server with one window. Call `close` when done."""

    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], folder: Path, columns: int = 120, rows: int = 36
    ) -> None:
        self._socket = str(folder / f"tmux-{uuid.uuid4().hex[:8]}")
        self._pid_file = Path(f"{self._socket}.pid")
        shell_command = "trap : INT; "  # Ctrl-C must not end the shell that prints the exit code.
        shell_command += f"sh -c 'echo $$ >$0; exec \"$@\"' {shlex.quote(str(self._pid_file))} env -i "
        shell_command += " ".join(shlex.quote(f"{k}={v}") for k, v in environment.items() if k != "TERM")
        shell_command += " TERM=tmux-256color COLORTERM=truecolor " + shlex.join(command)
        # Keep the exit code on the screen after the program exits.
        shell_command += "; echo EXIT-CODE $?; exec sleep 600"
        self._guard = CleanupGuard("tmux", "-S", self._socket, "kill-server")
        self._run_tmux("new-session", "-d", "-x", str(columns), "-y", str(rows), shell_command)

    def _run_tmux(self, *arguments: str) -> str:
        completed = subprocess.run(
            ["tmux", "-S", self._socket, "-f", "/dev/null", *arguments], capture_output=True, text=True, check=True
        )
        return completed.stdout

    @property
    def pid(self) -> int:
        """The process ID of the program."""
        return int(self._pid_file.read_text())

    def press(self, *keys: str) -> None:
        """Press keys by their tmux names (`Enter`, `Space`, `C-c`). Any other string is typed literally."""
        for key in keys:
            self._run_tmux("send-keys", key)

    def type(self, text: str) -> None:
        self._run_tmux("send-keys", "-l", text)

    def resize(self, columns: int, rows: int) -> None:
        self._run_tmux("resize-window", "-x", str(columns), "-y", str(rows))

    def read_screen(self) -> str:
        return self._run_tmux("capture-pane", "-p")

    def wait_for_text(
        self, *texts: str | re.Pattern[str], without: str | None = None, deadline: float = DEADLINE
    ) -> str:
        """Wait until the screen shows all of the texts and not `without`, and return it. Fail with the current screen.

        Widgets are painted one by one, so the rest of that screen may be a frame old. Pass every text that is expected.
        """

        def probe() -> str | None:
            screen = self.read_screen()
            matched = all(text in screen if isinstance(text, str) else text.search(screen) for text in texts)
            return screen if matched and (without is None or without not in screen) else None

        description = " and ".join(map(str, texts)) + (f", without {without}" if without is not None else "")
        try:
            return wait_for(description, probe, deadline, 0.1)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.read_screen()}") from None

    def wait_for_prompt(
        self, *texts: str | re.Pattern[str], without: str | None = None, deadline: float = DEADLINE
    ) -> str:
        """Wait for the texts, and then until the screen accepts keys that change the cluster. Return the screen.

        The guards against typing ahead are timers that the screen does not show, so this has to wait for a period.
        """
        self.wait_for_text(*texts, without=without, deadline=deadline)
        time.sleep(KEY_GUARD_PERIOD)
        return self.wait_for_text(*texts, without=without)

    def wait_for_exit(self, deadline: float = DEADLINE) -> int:
        screen = self.wait_for_text("EXIT-CODE", deadline=deadline)
        code = int(screen.split("EXIT-CODE")[1].split()[0])
        if code:
            print(self._run_tmux("capture-pane", "-p", "-S", "-"))  # noqa: T201  shown with a failure
        return code

    def kill(self) -> None:
        """Kill the program with SIGKILL, so that none of its cleanup runs."""
        os.kill(self.pid, signal.SIGKILL)
        self.wait_for_text(f"EXIT-CODE {128 + signal.SIGKILL}")

    def close(self) -> None:
        """End the program and tmux. Return only after the program has exited, so that it has no later effects."""
        # The program may not have started, tmux may have exited, or even SIGKILL may fail to end the program.
        with contextlib.suppress(OSError, ValueError, subprocess.CalledProcessError, AssertionError):
            if "EXIT-CODE" not in self.read_screen():
                os.kill(self.pid, signal.SIGHUP)
                try:
                    self.wait_for_text("EXIT-CODE")
                except AssertionError:
                    self.kill()
        subprocess.run(["tmux", "-S", self._socket, "kill-server"], capture_output=True, check=False)
        self._guard.dismiss()


def move_cursor_to_node(terminal: Terminal, node: str) -> None:
    """Move the cursor to this node in a list of nodes, checking the screen after each key."""

    def read_cursor_node() -> str:
        # The list may have a frame, and a selected node has a mark between the cursor and its name.
        match = re.search(r"^[┃│]?▸\W*([\w.-]+)", terminal.read_screen(), re.MULTILINE)
        return match[1] if match is not None else ""

    while (current := wait_for("the cursor", read_cursor_node, DEADLINE, 0.05)) != node:
        above_cursor = re.split(r"^[┃│]?▸", terminal.read_screen(), maxsplit=1, flags=re.MULTILINE)[0]
        terminal.press("Up" if re.search(rf"^\W*{re.escape(node)} ", above_cursor, re.MULTILINE) else "Down")
        wait_for(
            f"the cursor to leave {current}",
            lambda previous=current: read_cursor_node() not in ("", previous),
            DEADLINE,
            0.05,
        )


def open_review(terminal: Terminal, *nodes: str) -> None:
    """Open the wizard from the main screen, select these nodes, and go on to the review."""
    terminal.press("m")
    terminal.wait_for_text("Select the nodes to drain", *nodes)
    for node in nodes:
        move_cursor_to_node(terminal, node)
        terminal.press("Space")
    terminal.press("Enter")


def start_reviewed_plan(terminal: Terminal, *texts: str) -> None:
    """Start the plan in the review, and confirm with `y` once the dialog shows the texts."""
    terminal.wait_for_prompt("READY")
    terminal.press("Enter")
    terminal.wait_for_prompt("Start maintenance?", *texts)
    terminal.press("y")
