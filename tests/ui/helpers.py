"""Helpers that read the screen of a running app and wait for a condition instead of a fixed time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import cast

from textual.pilot import Pilot

from tests.deadline import DEADLINE
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.main import MainScreen

POLL_INTERVAL = 0.05
"""Seconds between two checks of a condition."""


def get_app(pilot: Pilot[None]) -> ZktuiApp:
    return cast(ZktuiApp, pilot.app)


def get_main_screen(pilot: Pilot[None]) -> MainScreen:
    return next(screen for screen in get_app(pilot).screen_stack if isinstance(screen, MainScreen))


async def wait_for_paint(pilot: Pilot[None]) -> None:
    """Wait until the store's latest revision is on the screen."""
    app = get_app(pilot)
    async with asyncio.timeout(DEADLINE):
        await app.painter.wait_for_revision(app.session.store.revision)
    await pilot.pause()


async def wait_until(pilot: Pilot[None], condition: Callable[[], bool]) -> None:
    """Let the app run until `condition` is true, and fail after `DEADLINE` seconds."""
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, (
            f"the expected state was not reached; the screen shows:\n{read_screen(pilot)}"
        )
        # Without a delay, `pause` waits up to a second for the app to be idle. An app that keeps painting is never
        # idle.
        await pilot.pause(POLL_INTERVAL)


def read_screen(pilot: Pilot[None]) -> str:
    """Return the visible text of the screen, without styles."""
    size = pilot.app.size
    strips = pilot.app.screen._compositor.render_strips(size)  # pyright: ignore[reportPrivateUsage]  # no public way
    return "\n".join(strip.text.rstrip() for strip in strips)
