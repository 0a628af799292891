"""Runs a program in a pty, and records all its output with the time of arrival.

The screen is rendered from that record later, so that inspecting it neither delays nor shifts a measurement.
"""

import os
import pty
import signal
import subprocess
import termios
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

import pyte

from tests.scenarios.latency_proxy import SimulatedLink

POLL_INTERVAL = 0.02
OPEN_PROGRAMS: list[TerminalProgram] = []
"""The programs that are not closed yet. A failed test leaves its programs running."""


class OutputChunk(NamedTuple):
    at: float
    """The `time.monotonic` value at which the data reached the screen."""
    data: bytes


class VirtualScreen:
    """An emulated terminal screen of a fixed size. Unknown escape sequences draw nothing."""

    def __init__(self, columns: int, rows: int) -> None:
        self._screen = pyte.Screen(columns, rows)
        self._stream = pyte.ByteStream(self._screen)

    def feed(self, data: bytes) -> None:
        self._stream.feed(data)

    def get_text(self) -> str:
        return "\n".join(self._screen.display)


class TerminalProgram:
    """A program that runs in a pty until `close`.

    Linux's setsid makes the pty its controlling terminal, since some programs open /dev/tty. With `links`, the input
    and the output first travel over those simulated links.
    """

    def __init__(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        *,
        columns: int = 120,
        rows: int = 36,
        links: tuple[SimulatedLink, SimulatedLink] | None = None,
    ) -> None:
        self.chunks: list[OutputChunk] = []
        self._rendered_count = 0
        self._screen = VirtualScreen(columns, rows)
        self._input_link, self._output_link = links or (SimulatedLink(), SimulatedLink())
        self._master_fd, slave_fd = pty.openpty()
        termios.tcsetwinsize(self._master_fd, (rows, columns))
        OPEN_PROGRAMS.append(self)
        self.started_at = time.monotonic()
        try:
            self.process = subprocess.Popen(
                ["setsid", "--ctty", *command],
                env={**environment, "TERM": "xterm-256color", "COLORTERM": "truecolor"},
                stdin=slave_fd,
                stdout=slave_fd,
                stderr=slave_fd,
            )
        finally:
            os.close(slave_fd)
        self._reader = threading.Thread(target=self._read, name="terminal", daemon=True)
        self._reader.start()

    @property
    def pid(self) -> int:
        return self.process.pid

    def _read(self) -> None:
        with suppress(OSError):  # the other end closes when the program exits
            while data := os.read(self._master_fd, 65536):
                self.chunks.append(OutputChunk(self._output_link.schedule(time.monotonic(), len(data)), data))

    def press(self, keys: str) -> float:
        """Send the keys as the bytes that a terminal would send, and return the time of the key press."""
        data, now = keys.encode(), time.monotonic()
        time.sleep(max(0.0, self._input_link.schedule(now, len(data)) - time.monotonic()))
        os.write(self._master_fd, data)
        return now

    def get_time_to_first_byte(self) -> float:
        """Return the seconds from the start to the first byte of output."""
        return self.chunks[0].at - self.started_at

    def wait(
        self, description: str, predicate: Callable[[str], object], timeout: float = 60.0, since: float = 0.0
    ) -> float:
        """Return the first time, not before `since`, at which the screen's text satisfied `predicate`."""
        if self._rendered_count:  # An earlier wait may have rendered it, and an idle screen sends nothing more.
            at, _ = self.chunks[self._rendered_count - 1]
            if at >= since and predicate(self._screen.get_text()):
                return at

        deadline = time.monotonic() + timeout
        while True:
            if exited := self.process.poll() is not None:
                self._reader.join(1.0)  # its last output may still be in the pty
            while self._rendered_count < len(self.chunks):
                at, data = self.chunks[self._rendered_count]
                self._rendered_count += 1
                self._screen.feed(data)
                if at >= since and predicate(self._screen.get_text()):
                    return at
            if exited or time.monotonic() > deadline:
                raise AssertionError(
                    f"waited in vain for {description} ({self.process.args}):\n{self._screen.get_text()}"
                )
            time.sleep(POLL_INTERVAL)

    def read_screen(self) -> str:
        """Return the current text of the screen."""
        with suppress(AssertionError):
            self.wait("", lambda _: False, 0.0)
        return self._screen.get_text()

    def count_bytes_since(self, since: float) -> int:
        return sum(len(data) for at, data in self.chunks if at >= since)

    def close(self, keys: str = "") -> None:
        """Send the keys that quit the program, and kill it if it does not exit."""
        OPEN_PROGRAMS.remove(self)
        with suppress(OSError):
            if keys:
                os.write(self._master_fd, keys.encode())
        try:
            self.process.wait(10 if keys else 0)
        except subprocess.TimeoutExpired:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait(10)
        self._reader.join(5)
        os.close(self._master_fd)
