"""The incident screen: where it opens, and which events it lists."""

from contextlib import asynccontextmanager

from tests.ui.fakes import TIMESTAMP
from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.incident import IncidentScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid


def log(world, seconds_ago, *messages):
    lines = world.logs.history.setdefault("uid-zk-1", [])
    for message in messages:
        text = f"2026-09-21 14:00:00,123 [myid:1] - INFO  [main:Main@1] - {message}"
        lines.append(LogLine("zk-1", "uid-zk-1", format_log_stamp(TIMESTAMP - seconds_ago), text))


def restart(world, seconds_ago):
    log(world, seconds_ago, "Starting quorum peer", "FOLLOWING - LEADER ELECTION TOOK - 9 MS")


@asynccontextmanager
async def open_incident(world, tmp_path):
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=(80, 23)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("i")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, IncidentScreen) and pilot.app.screen.is_mounted)
        grid = pilot.app.screen.query_one(Grid)
        await wait_until(pilot, lambda: bool(grid.rows))
        await pilot.pause()
        yield pilot, grid


def read_details(pilot):
    return pilot.app.screen.query_one("#evidence Page", Page).text


async def test_opens_at_the_incident_below_the_top_line(world, tmp_path):
    for seconds_ago in range(3000, 1000, -100):
        restart(world, seconds_ago)
    log(world, 900, "No space left on device")
    for seconds_ago in range(800, 0, -50):
        restart(world, seconds_ago)

    async with open_incident(world, tmp_path) as (pilot, _):
        screen = read_screen(pilot)
        assert "Disk full" in read_details(pilot)
        assert "! Disk full" in screen
        assert world.make_session(tmp_path).context.name in screen.splitlines()[0]


async def test_v_unfolds_a_start_and_keeps_the_place(world, tmp_path):
    restart(world, 900)
    restart(world, 300)

    async with open_incident(world, tmp_path) as (pilot, grid):
        assert len(grid.rows) == 2
        assert "Server started" in read_details(pilot)

        await pilot.press("v")
        assert (len(grid.rows), grid.cursor_uid) == (4, "2")
        await pilot.press("v")
        assert (len(grid.rows), grid.cursor_uid) == (2, "1")
