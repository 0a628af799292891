"""Opens the checks pane, runs its checks and reads its rows."""

from textual.pilot import Pilot

from tests.ui.checks import sample_reports
from tests.ui.fakes import FakeWorld
from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from zktui.operations.checks.model import CheckReport
from zktui.tui.checks.pane import ChecksGrid, ChecksPane
from zktui.tui.widgets.page import Page


def get_pane(pilot: Pilot[None]) -> ChecksPane:
    return get_main_screen(pilot).query_one(ChecksPane)


def is_checking(pilot: Pilot[None]) -> bool:
    return get_pane(pilot)._active_run is not None


def read_details(pilot: Pilot[None]) -> str:
    return get_pane(pilot).query_one(Page).text


async def open_checks_pane(pilot: Pilot[None]) -> None:
    await wait_for_paint(pilot)
    await pilot.press("4")
    await wait_until(pilot, lambda: get_pane(pilot).query_one(ChecksGrid).has_focus)


async def run_checks_in_pane(
    pilot: Pilot[None], world: FakeWorld, report: CheckReport = sample_reports.MIXED_REPORT
) -> None:
    """Open the pane, which runs the checks, with `report` as their result. Then list all of them, from the top."""
    world.inspector.report = report
    await open_checks_pane(pilot)
    await wait_until(pilot, lambda: bool(get_pane(pilot).results) and not is_checking(pilot))
    if "showing only problems" in read_screen(pilot):
        await pilot.press("p", "home")


async def select_row(pilot: Pilot[None], uid: str) -> None:
    assert get_pane(pilot).query_one(ChecksGrid).move_to(uid)
    await pilot.pause()
