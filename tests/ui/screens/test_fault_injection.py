"""Tests for the fault injection menu, which exists only in the demo."""

from tests.ui.fakes import KILL_LEADER, FakeFaultInjector
from tests.ui.helpers import list_notifications, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance.driver import WIDE
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.fault_injection import FaultMenuScreen
from zktui.tui.screens.main import MainScreen


async def test_selected_fault_is_applied_and_errors_are_shown(session: Session) -> None:
    injector = FakeFaultInjector()
    app = ZktuiApp(session, fault_injector=injector)
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("b")
        await wait_until(pilot, lambda: "kill-member" in read_screen(pilot))
        assert "[/red]" in read_screen(pilot)
        await pilot.press("down", "enter")
        await wait_until(pilot, lambda: injector.applied == [KILL_LEADER])
        await wait_until(pilot, lambda: list_notifications(pilot) == ["leader is killed"])
        await wait_until(pilot, lambda: "frozen zk-1" in read_screen(pilot))
        injector.error = "no member leads now"
        await pilot.press("enter")
        await wait_until(pilot, lambda: "no member leads now" in list_notifications(pilot))
        assert isinstance(app.screen, FaultMenuScreen)
        await pilot.press("escape")
        await wait_until(pilot, lambda: isinstance(app.screen, MainScreen))


async def test_fault_that_ends_by_itself_leaves_the_title(session: Session) -> None:
    injector = FakeFaultInjector()
    injector.applied.append(KILL_LEADER)
    async with ZktuiApp(session, fault_injector=injector).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("b")
        await wait_until(pilot, lambda: "frozen zk-1" in read_screen(pilot))
        await pilot.press("down")
        injector.applied.clear()
        await wait_until(pilot, lambda: "frozen zk-1" not in read_screen(pilot))
        await pilot.press("enter")
        await wait_until(pilot, lambda: injector.applied == [KILL_LEADER])


async def test_fault_menu_is_in_palette(session: Session) -> None:
    app = ZktuiApp(session, fault_injector=FakeFaultInjector())
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert "Inject fault" in {command.title for command in app.get_system_commands(app.screen)}


async def test_fault_menu_is_absent_outside_demo(session: Session) -> None:
    app = ZktuiApp(session)
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert "Inject fault" not in {command.title for command in app.get_system_commands(app.screen)}
        await pilot.press("b")
        await pilot.pause()
        assert isinstance(app.screen, MainScreen)
