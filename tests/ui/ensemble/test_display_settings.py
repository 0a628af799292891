"""Tests for the time zone toggle, shrinking columns and context switching."""

from dataclasses import replace

from tests.ui.helpers import read_screen, wait_until
from tests.ui.maintenance.fake_service import start_wizard
from tests.ui.pane_app import PaneApp, read_lines
from zktui.config.settings import ScreenSettings, UserConfig
from zktui.tui.app import ZktuiApp
from zktui.tui.support import timezone
from zktui.tui.widgets import table
from zktui.tui.widgets.columns import Column

WIDE = (120, 36)


async def test_shift_z_toggles_time_zone(world, session):
    jst_session = replace(session, config=UserConfig(screen=ScreenSettings(time_zone="JST-9")))
    try:
        async with ZktuiApp(jst_session).run_test(size=WIDE) as pilot:
            world.logs.write(world.store.get_view().pods[0].key, "hello")
            await wait_until(pilot, lambda: "23:13:20.000" in read_screen(pilot))
            assert "JST" in read_screen(pilot).splitlines()[0]
            await pilot.press("Z")
            await wait_until(pilot, lambda: "14:13:20.000" in read_screen(pilot))
            assert "UTC" in read_screen(pilot).splitlines()[0]
    finally:
        timezone.set_zone("")


async def test_dropped_column_returns_only_after_delay(monkeypatch):
    grid = table.Grid((Column("A", 2, 30), Column("B", 5, drop_priority=1)))
    monkeypatch.setattr(table, "SHRINK_DELAY", 1e9)

    def shows_second_column(text):
        grid.set_rows([table.TableRow("1", (table.build_cell(text), table.build_cell("x")))])
        return "B" in read_lines(grid)[0]

    async with PaneApp(grid).run_test(size=(22, 6)) as pilot:
        await pilot.pause()
        assert [shows_second_column(text) for text in ("ok", "ContainerCreating", "ok")] == [True, False, False]
        monkeypatch.setattr(table, "SHRINK_DELAY", 0)
        assert [shows_second_column("ok"), shows_second_column("ok")] == [False, True]


async def test_context_cannot_be_switched_during_run(tmp_path):
    async with start_wizard(tmp_path, run_state="hold") as wizard:
        await wizard.press("d", "K")
        await wizard.wait_until(
            lambda: any(notification.severity == "warning" for notification in wizard.app._notifications)
        )
        assert "Contexts" not in read_screen(wizard.pilot)
