"""The wizard as tests drive it: by keys, waiting for what the screen says."""

from __future__ import annotations

from collections.abc import Callable

from textual.pilot import Pilot

from tests.ui.pilots import until
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page

WIDE, SMALL = (120, 36), (80, 24)


class Wizard:
    """The app with the wizard on top, as a test drives it."""

    def __init__(self, pilot: Pilot[None], app: ZktuiApp) -> None:
        self.pilot = pilot
        self.app = app

    async def until(self, holds: Callable[[], bool]) -> None:
        """Wait until the screen is so, and the rest of it has followed."""
        await until(self.pilot, holds)
        await self.pilot.pause()

    async def press(self, *keys: str) -> None:
        await self.pilot.press(*keys)
        await self.pilot.pause()

    async def on(self, screen: type[object]) -> None:
        await self.until(lambda: isinstance(self.app.screen, screen) and self.app.screen.is_mounted)
        await self.pilot.pause()

    @property
    def word(self) -> str:
        return self.app.screen.query_one(StatusBanner).headline.label

    def page(self, name: str) -> str:
        return self.app.screen.query_one(f"#{name}", Page).text

    @property
    def keys(self) -> list[str]:
        """Words of the footer's enabled keys."""
        return [key.description for key in self.app.screen.query_one(KeyBar).hints if key.enabled]
