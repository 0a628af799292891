"""The znode screens that write do not act on a key that was pressed before they appeared."""

import pytest
from textual import events

from tests.ui.helpers import wait_for_paint, wait_until
from zktui.tui.app import ZktuiApp
from zktui.tui.znodes.diff import DiffScreen, build_text_diff


@pytest.mark.parametrize("early", [True, False])
async def test_y_writes_only_if_pressed_after_the_diff_appeared(session, early):
    answers = []
    async with ZktuiApp(session).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        key = events.Key("y", "y")
        await pilot.pause(0.1)
        pilot.app.push_screen(screen := DiffScreen(("/a",), build_text_diff("old", "new")), answers.append)
        await wait_until(pilot, lambda: pilot.app.screen is screen)
        await pilot.pause(0.1)
        pilot.app.post_message(key if early else events.Key("y", "y"))
        await pilot.pause(0.1)
        assert answers == ([] if early else ["write"])
