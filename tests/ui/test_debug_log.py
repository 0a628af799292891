"""The debug log records that the screen warned, and from where, but not what it said."""

import re

from tests.ui.fakes import FakeWorld
from tests.unit.util.debug_files import logging_to, read_messages
from zktui.tui.app import ZktuiApp


async def test_warning_is_recorded_without_its_text(tmp_path):
    with logging_to(tmp_path / "log"):
        async with ZktuiApp(FakeWorld().make_session(tmp_path)).run_test() as pilot:
            pilot.app.screen.notify("PLANTED")
            pilot.app.screen.notify("PLANTED", severity="warning")
    (message,) = read_messages(tmp_path / "log")
    assert re.fullmatch(r"warning shown by zktui/tui/app\.py:\d+", message)
