"""An event loop on which UI tests behave the same however busy the machine is.

Textual's pilot considers the app idle when the process has used little CPU time, which is also true of a process that
is starved. On this loop, time passes only while nothing is ready to run. A pause therefore always ends after the app
has handled everything pending, and timers always fire in the same order.

Idle time is skipped, unless a thread, child process or socket may deliver something: then it passes in real time. A
pause does not wait for those, so a test must wait for their result with `wait_until`.
"""

import asyncio
import math
import selectors
import threading
import time
from types import SimpleNamespace

import pytest
import textual._time
import textual.app
import textual.pilot

from zktui.tui.widgets import table
from zktui.tui.widgets.type_ahead import TypeAheadGuardMixin
from zktui.tui.znodes import controller, search, tree, value, watch

CLOCK_READING_MODULES = (table, controller, search, tree, value, watch)

MAX_BUSY_ITERATIONS, TICK = 100, 0.001
"""After this many iterations without a break, each counts as TICK seconds, so that spinning cannot stop the clock."""

QUIET_PERIOD = 0.02
"""The app is idle once nothing has run for this many seconds, which is longer than one of Textual's frames."""


_press = textual.pilot.Pilot[object].press


async def press_after_paint(pilot: textual.pilot.Pilot[object], *keys: str) -> None:
    """Press keys like a user, who sees a screen before answering it. A guarded screen drops earlier keys."""
    now = asyncio.get_running_loop().time
    while isinstance(screen := pilot.app.screen, TypeAheadGuardMixin) and screen.painted_at >= now():  # noqa: ASYNC110
        await asyncio.sleep(QUIET_PERIOD)
    await _press(pilot, *keys)


class _ClockSelector(selectors.DefaultSelector):
    """A selector that keeps the loop's clock, because it is where the loop waits."""

    def __init__(self) -> None:
        super().__init__()
        self.now = time.monotonic()
        self.last_idle_period = 0.0
        self._busy_iterations = 0
        self._earlier_threads = set(threading.enumerate())

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0:
            self._busy_iterations += 1
            if self._busy_iterations > MAX_BUSY_ITERATIONS:
                self.now += TICK
            return super().select(0)
        started = time.monotonic()
        events = super().select(timeout if timeout is None or self._has_background_work() else 0)
        self.last_idle_period = time.monotonic() - started if events or timeout is None else timeout
        self.now += self.last_idle_period
        self._busy_iterations = 0
        return events

    def _has_background_work(self) -> bool:
        has_sockets = len(self.get_map()) > 1  # the first is the loop's own wake-up socket
        return has_sockets or not self._earlier_threads.issuperset(threading.enumerate())


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._clock = _ClockSelector()
        super().__init__(self._clock)

    def time(self) -> float:
        return self._clock.now

    async def wait_for_idle(self, min_sleep: float = 0, max_sleep: float = 1) -> None:
        """Replace Textual's `wait_for_idle`. Give up after `max_sleep` seconds if the app animates continuously."""
        deadline = self.time() + max_sleep
        while self.time() < deadline:
            self._clock.last_idle_period = 0.0
            await asyncio.sleep(QUIET_PERIOD)
            if math.isclose(self._clock.last_idle_period, QUIET_PERIOD, abs_tol=1e-6):
                return

    def patch_ui_clocks(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Make Textual's timers, its pilot and zktui's widgets use this loop's clock."""
        for module in CLOCK_READING_MODULES:
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=self.time))
        monkeypatch.setattr(textual._time, "get_time", self.time)
        monkeypatch.setattr(textual.app, "wait_for_idle", self.wait_for_idle)
        monkeypatch.setattr(textual.pilot, "wait_for_idle", self.wait_for_idle)
        monkeypatch.setattr(textual.pilot.Pilot, "press", press_after_paint)
