"""One line that shows that slow work is going on while the work itself prints nothing."""

import sys
import threading
import time
from typing import Self

from zktui.util import terminal

TICK_INTERVAL = 1.0
QUIET_TICKS = 2
"""The ticks without output after which the line appears."""


class ProgressLine:
    """A context manager for the line. On a terminal it counts seconds and disappears. Elsewhere it grows by dots."""

    def __init__(self, label: str) -> None:
        self._label = label
        self._started_at = time.monotonic()
        self._silent_ticks = 0
        self._has_open_line = False
        self._lock = threading.Lock()
        self._ended = threading.Event()
        self._ticker = threading.Thread(target=self._tick_until_end, name="zktui-progress", daemon=True)

    def __enter__(self) -> Self:
        self._ticker.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        self.write("")

    def write(self, text: str) -> None:
        """End the line, and print the work's own output."""
        with self._lock:
            terminal.write_stdout(f"\n{text}" if self._has_open_line else text)
            self._has_open_line = False
            self._silent_ticks = 0

    def tick(self) -> None:
        with self._lock:
            self._silent_ticks += 1
            if self._silent_ticks < QUIET_TICKS or self._ended.is_set():
                return
            if width := terminal.get_status_width(sys.stdout):
                terminal.show_status(
                    f"{self._label} ... {time.monotonic() - self._started_at:.0f}s"[:width], sys.stdout
                )
            elif not self._has_open_line:
                terminal.write_stdout(f"{self._label} ...")
                self._has_open_line = True
            elif not terminal.is_plain():
                terminal.write_stdout(".")

    def _tick_until_end(self) -> None:
        while not self._ended.wait(TICK_INTERVAL):
            self.tick()
