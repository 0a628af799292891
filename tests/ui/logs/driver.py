"""A driver for the log pane in a single-pane app."""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

from textual.pilot import Pilot

from tests.ui.fakes import FakeWorld
from tests.ui.pane_app import PaneApp, get_border_title
from tests.waiting import wait_until
from zktui.core.cache.view import EnsembleView
from zktui.session import Session
from zktui.tui.logs.pane import LogPane
from zktui.tui.widgets.footer import KeyBar


class LogPaneDriver:
    """Drives a `LogPane` in a single-pane app, backed by a `FakeWorld`."""

    def __init__(self, world: FakeWorld, session: Session) -> None:
        self.world = world
        self.pane = LogPane(session)
        self.app = PaneApp(self.pane)

    @property
    def view(self) -> EnsembleView:
        return self.world.store.get_view().ensembles[0]

    def list_footer_hints(self) -> list[str]:
        """Return the descriptions of the footer's keys, in lower case."""
        return [key.description.lower() for key in self.app.query_one(KeyBar).hints]

    @property
    def title(self) -> str:
        return get_border_title(self.pane)

    @property
    def texts(self) -> list[str]:
        return [self.pane.log_view.get_line(row).text for row in range(len(self.pane.log_view))]

    def show(self) -> None:
        self.pane.show(self.view)

    def write(self, member: int, *texts: str, second: int = 0) -> None:
        pod = self.view.members[member].pod.key
        self.world.logs.write(pod, *texts, stamp=f"2026-09-21T14:00:{second:02d}.000000000Z")


@asynccontextmanager
async def open_log_pane(
    world: FakeWorld, session: Session, size: tuple[int, int] = (100, 20)
) -> AsyncGenerator[tuple[LogPaneDriver, Pilot[None]]]:
    driver = LogPaneDriver(world, session)
    async with driver.app.run_test(size=size) as pilot:
        driver.show()
        driver.pane.focus()
        for member in range(3):
            driver.write(member, f"from zk-{member}", f"again zk-{member}", second=member)
        await wait_until(lambda: len(driver.texts) == 6, "six lines")
        await pilot.pause()
        yield driver, pilot
