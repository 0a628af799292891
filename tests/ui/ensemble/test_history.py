"""The last hour, the one clock, columns that go back, and the way to another context."""

from __future__ import annotations

from dataclasses import replace

from tests.ui.maintenance.test_wizard import opened
from tests.ui.pane_app import PaneApp, line, seen
from tests.ui.pilots import painted, screen_text, until
from zktui.config.settings import ScreenSettings, UserConfig
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.history import MetricSample, compute_peaks, render_sparkline
from zktui.tui.support import timezone
from zktui.tui.widgets import table as grid
from zktui.tui.widgets.columns import Column

WIDE = (120, 36)


async def test_history_has_elections_from_before_the_start_and_a_gap_where_a_member_was_silent(world, session):
    elected = "2026-09-21 14:00:07,000 [myid:2] - INFO  [main:Leader@1] - LEADING - LEADER ELECTION TOOK - 9 MS"
    world.logs.past["uid-zk-1"] = [line(7, "zk-1", elected)]
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        for last in (ServerMode.UNREACHABLE, ServerMode.FOLLOWER):
            await painted(pilot)
            world.clock.advance(5)
            world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, last)
        await painted(pilot)
        await pilot.press("H")
        await until(pilot, lambda: "14:00:07  zk-1 was elected leader" in screen_text(pilot))
        assert "·▃▃▃     9, max 9" in screen_text(pilot)
        assert "·█·█    31, max 31" in screen_text(pilot)


def test_a_spike_is_not_averaged_away():
    samples = [MetricSample(at, (70 if at == 25 else 0,)) for at in range(0, 60, 5)]
    assert render_sparkline(compute_peaks(samples, 0, 59, 4, 20), 70) == "·▁█▁"


async def test_one_key_turns_the_clock(world, session):
    east = replace(session, config=UserConfig(screen=ScreenSettings(time_zone="JST-9")))
    try:
        async with ZktuiApp(east).run_test(size=WIDE) as pilot:
            world.logs.write(world.store.get_view().pods[0].key, "hello")
            await until(pilot, lambda: "23:13:20.000" in screen_text(pilot))
            assert "JST" in screen_text(pilot).splitlines()[0]
            await pilot.press("Z")
            await until(pilot, lambda: "14:13:20.000" in screen_text(pilot))
            assert "UTC" in screen_text(pilot).splitlines()[0]
    finally:
        timezone.set_zone("")


async def test_a_column_goes_back_but_not_at_once(monkeypatch):
    table = grid.Grid((Column("A", 2, 30), Column("B", 1)))
    monkeypatch.setattr(grid, "SHRINK_DELAY", 1e9)

    def width_with(word):
        table.set_rows([grid.TableRow("1", (grid.build_cell(word), grid.build_cell("x")))])
        return seen(table)[0].index("B")

    async with PaneApp(table).run_test() as pilot:
        await pilot.pause()
        assert [width_with(word) for word in ("ok", "ContainerCreating", "ok")] == [6, 21, 21]
        monkeypatch.setattr(grid, "SHRINK_DELAY", 0)
        assert [width_with("ok"), width_with("ok")] == [21, 6]


async def test_the_context_stays_while_a_run_is_in_progress(tmp_path):
    async with opened(tmp_path, run="hold") as wizard:
        await wizard.press("d", "K")
        await wizard.until(lambda: any("in progress" in each.message for each in wizard.app._notifications))
        assert "Contexts" not in screen_text(wizard.pilot)
