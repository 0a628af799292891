"""A program in a terminal of the harness's own: all that it writes is kept with the moment at which it came.

The screen is drawn from that later, so that looking at it neither delays a measured moment nor moves it.
"""

from __future__ import annotations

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

from tests.scenarios.latency_proxy import Line

LOOK = 0.02
LIVING: list[Watched] = []
"""What was not closed yet: a part that fails leaves programs behind."""


class Came(NamedTuple):
    at: float
    """`time.monotonic` at which it was on the screen."""
    data: bytes


class Screen:
    """What a terminal of that size shows after what came. Escape sequences it does not know draw nothing."""

    def __init__(self, columns: int, rows: int) -> None:
        self._screen = pyte.Screen(columns, rows)
        self._stream = pyte.ByteStream(self._screen)

    def feed(self, data: bytes) -> None:
        self._stream.feed(data)

    def text(self) -> str:
        return "\n".join(self._screen.display)


class Watched:
    """Runs in a pty until `close`. Linux's setsid gives it the terminal, since some programs open /dev/tty.

    With lines, what it writes and what is typed travel over them first.
    """

    def __init__(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        *,
        columns: int = 120,
        rows: int = 36,
        lines: tuple[Line, Line] | None = None,
    ) -> None:
        self.came: list[Came] = []
        self._drawn = 0
        self._screen = Screen(columns, rows)
        self._typing, self._showing = lines or (Line(), Line())
        self._terminal, inside = pty.openpty()
        termios.tcsetwinsize(self._terminal, (rows, columns))
        LIVING.append(self)
        self.begun = time.monotonic()
        try:
            self.process = subprocess.Popen(
                ["setsid", "--ctty", *command],
                env={**environment, "TERM": "xterm-256color", "COLORTERM": "truecolor"},
                stdin=inside,
                stdout=inside,
                stderr=inside,
            )
        finally:
            os.close(inside)
        self._reader = threading.Thread(target=self._read, name="terminal", daemon=True)
        self._reader.start()

    @property
    def pid(self) -> int:
        return self.process.pid

    def _read(self) -> None:
        with suppress(OSError):  # the other end is closed when the program has ended
            while data := os.read(self._terminal, 65536):
                self.came.append(Came(self._showing.arrival(time.monotonic(), len(data)), data))

    def press(self, keys: str) -> float:
        """Type that, as the bytes that a terminal sends. The moment at which the key went down."""
        data, now = keys.encode(), time.monotonic()
        time.sleep(max(0.0, self._typing.arrival(now, len(data)) - time.monotonic()))
        os.write(self._terminal, data)
        return now

    def first(self) -> float:
        """Seconds from the start to the first byte."""
        return self.came[0].at - self.begun

    def wait(self, what: str, shown: Callable[[str], object], deadline: float = 60.0, since: float = 0.0) -> float:
        """The moment at which the screen first showed it, as `shown` judges its text, and not before `since`."""
        end = time.monotonic() + deadline
        while True:
            if over := self.process.poll() is not None:
                self._reader.join(1.0)  # what it wrote last may still be on its way
            while self._drawn < len(self.came):
                at, data = self.came[self._drawn]
                self._drawn += 1
                self._screen.feed(data)
                if at >= since and shown(self._screen.text()):
                    return at
            if over or time.monotonic() > end:
                raise AssertionError(f"waited in vain for {what} ({self.process.args}):\n{self._screen.text()}")
            time.sleep(LOOK)

    def screen(self) -> str:
        """As it is now."""
        with suppress(AssertionError):
            self.wait("", lambda _: False, 0.0)
        return self._screen.text()

    def written(self, since: float) -> int:
        """Bytes that came since that moment."""
        return sum(len(data) for at, data in self.came if at >= since)

    def close(self, keys: str = "") -> None:
        """Leave it by these keys; one that does not go is killed."""
        LIVING.remove(self)
        with suppress(OSError):
            if keys:
                os.write(self._terminal, keys.encode())
        try:
            self.process.wait(10 if keys else 0)
        except subprocess.TimeoutExpired:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait(10)
        self._reader.join(5)
        os.close(self._terminal)
