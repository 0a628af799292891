"""Waiting for the screen: until what the store holds has been painted, never for a while."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import cast

from textual.pilot import Pilot

from tests.deadline import DEADLINE
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.main import MainScreen

LOOK = 0.05
"""Seconds between two looks."""


def app_of(pilot: Pilot[None]) -> ZktuiApp:
    return cast(ZktuiApp, pilot.app)


def main_screen(pilot: Pilot[None]) -> MainScreen:
    return next(screen for screen in app_of(pilot).screen_stack if isinstance(screen, MainScreen))


async def painted(pilot: Pilot[None]) -> None:
    """Return once the store's newest revision is on the screen."""
    app = app_of(pilot)
    async with asyncio.timeout(DEADLINE):
        await app.painter.wait_for_revision(app.session.store.revision)
    await pilot.pause()


async def until(pilot: Pilot[None], holds: Callable[[], bool]) -> None:
    """Let the app work until `holds`. Fails at the deadline."""
    end = time.monotonic() + DEADLINE
    while not holds():
        assert time.monotonic() < end, f"the expected state was not reached; the screen shows:\n{screen_text(pilot)}"
        # Without a delay, it waits up to a second for the app to be idle, which one that keeps painting never is.
        await pilot.pause(LOOK)


def screen_text(pilot: Pilot[None]) -> str:
    """What a reader sees, line by line, without styles."""
    size = pilot.app.size
    lines = pilot.app.screen._compositor.render_strips(size)  # pyright: ignore[reportPrivateUsage]  # no public way
    return "\n".join(strip.text.rstrip() for strip in lines)
