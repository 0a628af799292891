"""On the screen, each stop of a rollout or a drill takes a typed confirmation of its own."""

from __future__ import annotations

from tests.ui.operations.test_task_screen import WIDE, asked, opened, rollout
from tests.ui.pilots import screen_text, until
from tests.unit.operations.rollout.simulator import World
from zktui.operations.rollout.template_change import UpdateAction
from zktui.session import Session
from zktui.tui.app import ZktuiApp


async def test_the_statefulsets_name_does_not_accept_a_data_loss(session: Session) -> None:
    world = World("OnDelete")
    world.servers["zk-0"].standalone = True
    work = rollout(session, world, UpdateAction.RESTART)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await opened(pilot, work)
        assert "✗ zk-0 runs in standalone mode" in screen_text(pilot)
        await asked(pilot)
        await pilot.press(*"zk", "enter")
        assert "type zk-0 to accept it" in screen_text(pilot)
        await pilot.press(*"-0", "enter")
        await until(pilot, lambda: "type zk to restart" in screen_text(pilot))
        assert world.patches == []
        await pilot.press(*"zk", "enter")
        await until(pilot, lambda: "3 members were replaced" in screen_text(pilot))
    assert world.evicted[0] == "zk-0"
