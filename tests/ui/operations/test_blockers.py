"""Tests that each risk of a rollout requires its own typed confirmation on the screen."""

from tests.ui.helpers import read_screen, wait_until
from tests.ui.operations.driver import WIDE, make_update, open_confirmation, open_operation
from tests.unit.operations.rollout.simulator import RolloutSimulator
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.session import Session
from zktui.tui.app import ZktuiApp


async def test_each_risk_is_confirmed_by_its_own_text(session: Session) -> None:
    world = RolloutSimulator("OnDelete")
    world.servers["zk-0"].standalone = True
    operation = make_update(session, world, UpdateAction.RESTART)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_operation(pilot, operation)
        assert "standalone" in read_screen(pilot)
        await open_confirmation(pilot)
        await pilot.press(*"degraded", "enter")
        await wait_until(pilot, lambda: getattr(pilot.app.screen, "confirmation", None) == "zk-0")
        await pilot.press(*"zk", "enter")
        assert pilot.app.screen.confirmation == "zk-0"
        await pilot.press(*"-0", "enter")
        await wait_until(pilot, lambda: getattr(pilot.app.screen, "confirmation", None) == "")
        assert world.patches == []
        await pilot.press("y")
        await wait_until(pilot, lambda: len(world.recreated) == 3 and pilot.app.operation_runner.active_run is None)
    assert world.evicted[0] == "zk-0"
