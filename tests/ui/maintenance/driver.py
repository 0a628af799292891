"""A driver that presses keys in the maintenance wizard and waits for the screen."""

from collections.abc import Callable

from textual.pilot import Pilot

from tests.ui.helpers import wait_until
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.page import Page

WIDE, SMALL = (120, 36), (80, 24)


class WizardDriver:
    """Drives an app whose top screen is the maintenance wizard."""

    def __init__(self, pilot: Pilot[None], app: ZktuiApp) -> None:
        self.pilot = pilot
        self.app = app

    async def wait_until(self, condition: Callable[[], bool]) -> None:
        """Wait until `condition` is true and the rest of the screen has caught up."""
        await wait_until(self.pilot, condition)
        await self.pilot.pause()

    async def press(self, *keys: str) -> None:
        """Press the keys as a user who has read the screen."""
        screen = self.app.screen
        if isinstance(screen, RunScreen):
            await wait_until(self.pilot, lambda: screen.key_guard.is_open or not screen.is_active)
        await self.pilot.press(*keys)
        await self.pilot.pause()

    async def wait_for_screen(self, screen_type: type[object]) -> None:
        await self.wait_until(lambda: isinstance(self.app.screen, screen_type) and self.app.screen.is_mounted)
        await self.pilot.pause()

    @property
    def banner_label(self) -> str:
        screen = self.app.screen
        if isinstance(screen, RunScreen):
            return screen.view.headline.label if screen.view is not None else ""
        return screen.query_one(StatusBanner).headline.label

    def read_page(self, name: str) -> str:
        return self.app.screen.query_one(f"#{name}", Page).text

    @property
    def enabled_hints(self) -> list[str]:
        """The descriptions of the footer's enabled keys."""
        return [key.description for key in self.app.screen.query_one(KeyBar).hints if key.enabled]
