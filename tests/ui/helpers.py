"""Helpers that inspect a running app and wait for a condition instead of a fixed time."""

import asyncio
import time
from collections.abc import Callable, Sequence
from typing import cast

import pytest
from textual.pilot import Pilot

from tests.deadline import DEADLINE
from zktui.core.cache.view import ClusterView
from zktui.maintenance.model.run import Run
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.support.repaint import Painter
from zktui.tui.widgets.page import PageRow

POLL_INTERVAL = 0.05
"""Seconds between two checks of a condition."""


def get_app(pilot: Pilot[None]) -> ZktuiApp:
    return cast(ZktuiApp, pilot.app)


def get_main_screen(pilot: Pilot[None]) -> MainScreen:
    return next(screen for screen in get_app(pilot).screen_stack if isinstance(screen, MainScreen))


async def wait_for_revision(painter: Painter, revision: int) -> None:
    """Wait until this revision of the store, or a later one, has been painted."""
    painted = asyncio.Event()

    def note(view: ClusterView) -> None:
        if view.revision >= revision:
            painted.set()

    unsubscribe = painter.subscribe(note)
    try:
        await painted.wait()
    finally:
        unsubscribe()


async def wait_for_paint(pilot: Pilot[None]) -> None:
    """Wait until the store's latest revision is on the screen."""
    app = get_app(pilot)
    async with asyncio.timeout(DEADLINE):
        await wait_for_revision(app.painter, app.session.store.get_view().revision)
    await pilot.pause()


async def wait_until(pilot: Pilot[None], condition: Callable[[], bool]) -> None:
    """Let the app run until `condition` is true, and fail after `DEADLINE` seconds."""
    deadline = time.monotonic() + DEADLINE
    while not condition():
        assert time.monotonic() < deadline, f"timed out; the screen shows:\n{read_screen(pilot)}"
        # Without a delay, `pause` waits up to a second for the app to be idle, which a painting app never is.
        await pilot.pause(POLL_INTERVAL)


def read_screen(pilot: Pilot[None]) -> str:
    """Return the visible text of the screen, without styles."""
    size = pilot.app.size
    strips = pilot.app.screen._compositor.render_strips(size)  # pyright: ignore[reportPrivateUsage]  # no public way
    return "\n".join(strip.text.rstrip() for strip in strips)


def shows_run(screen: RunScreen, run: Run) -> bool:
    return screen.view is not None and screen.view.run is run


def join_rows(rows: Sequence[PageRow]) -> str:
    """Return the rows of a page as plain text, one per line."""
    return "\n".join(row.head.plain + row.body.plain for row in rows)


def list_notifications(pilot: Pilot[None]) -> list[str]:
    notifications = pilot.app._notifications  # pyright: ignore[reportPrivateUsage]  # no public way
    return [notification.message for notification in notifications]


def record_exits(pilot: Pilot[None], monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """Stub the app's `exit`, and return a list that gains an entry for each call."""
    exit_calls: list[bool] = []
    monkeypatch.setattr(pilot.app, "exit", lambda: exit_calls.append(True))
    return exit_calls
