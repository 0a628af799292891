"""Tests for the screen of past runs and their reports."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.real_names import GKE
from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import join_rows, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance.driver import SMALL, WIDE
from tests.ui.reports.past_runs import BROKEN_RUN, DONE_RUN, REPORT, UNATTENDED_RUN, make_reader, open_runs_screen
from zktui.core.logs.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING
from zktui.maintenance.report.model import (
    STATUS_UNATTENDED,
    RunReport,
)
from zktui.safety.journal.event import JournalEvent, JsonValue
from zktui.safety.journal.file import FileJournal
from zktui.safety.monitor.outages import BELOW_MAJORITY, Outage
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.view import LogView
from zktui.tui.reports import screen as runs_screen
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid

pytestmark = pytest.mark.usefixtures("utc_timezone")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, SMALL])
async def test_list_shows_runs_and_report_follows_cursor(tmp_path: Path, size: tuple[int, int]) -> None:
    world = FakeWorld()
    world.set_ensemble()
    session = world.make_session(tmp_path)
    async with ZktuiApp(session).run_test(size=size) as pilot:
        screen = RunsScreen(session, make_reader(DONE_RUN, UNATTENDED_RUN, BROKEN_RUN))
        await open_runs_screen(pilot, screen, rows=3)
        text = read_screen(pilot)
        for expected in (
            "2026-09-21 14:13",
            "✓ done",
            "node-3, node-2",
            "! unattended",
            "✖ broken",
            "Done: every node",
        ):
            assert expected in text
        await pilot.press("down")
        await wait_until(pilot, lambda: "interrupted" in screen.query_one(Page).text)
        assert "kubectl --context CONTEXT uncordon node-3" in screen.query_one(Page).text
        await pilot.press("down")
        await wait_until(pilot, lambda: "c3.jsonl is corrupted in line 1." in screen.query_one(Page).text)
        await pilot.press("escape")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))


@pytest.mark.slow
async def test_enter_maximizes_report_and_escape_restores_list(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble()
    session = world.make_session(tmp_path)
    async with ZktuiApp(session).run_test(size=SMALL) as pilot:
        screen = RunsScreen(session, make_reader(DONE_RUN, UNATTENDED_RUN))
        grid = await open_runs_screen(pilot, screen, rows=2)
        await pilot.press("enter")
        await wait_until(pilot, lambda: not grid.region.area)
        assert screen.query_one(Page).has_focus
        await pilot.press("end")
        await wait_until(pilot, lambda: "the operator pauses the run" in read_screen(pilot))
        await pilot.press("escape")
        await wait_until(pilot, lambda: bool(grid.region.area))
        assert grid.has_focus
        await pilot.press("slash", *"unattended", "enter")
        await wait_until(pilot, lambda: len(grid.rows) == 1)


@pytest.mark.slow
async def test_runs_are_read_from_state_dir_and_reloaded_with_r(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble()
    session = world.make_session(tmp_path)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("r")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        grid = pilot.app.screen.query_one(Grid)
        await wait_until(pilot, lambda: grid.empty_message.startswith("No runs"))
        assert str(tmp_path / "runs") in grid.empty_message
        await pilot.press("enter")
        assert grid.region.area
        journal = FileJournal(tmp_path / "runs" / "20260921-141320-a1.jsonl")
        plan: dict[str, JsonValue] = {"run": "20260921-141320-a1", "who": "ann@desk", "nodes": ["node-3"]}
        journal.append(JournalEvent(0, TIMESTAMP, "plan", "node-3", data=plan))
        journal.append(JournalEvent(0, TIMESTAMP + 9, "done", "Done: every node of the plan", data={"cordoned": []}))
        journal.close()
        await pilot.press("r")
        await wait_until(pilot, lambda: len(grid.rows) == 1)
        assert grid.rows[0].cells[1].text == "✓ done"
        assert "Done: every node of the plan" in pilot.app.screen.query_one(Page).text


@pytest.mark.slow
async def test_l_opens_logs_of_run_and_enter_returns_to_run(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble()
    for n, name in enumerate(("zk-0", "zk-1", "zk-2")):
        lines = [
            LogLine(name, f"uid-{name}", format_log_stamp(TIMESTAMP + 10 * m + n), f"{name} says {m}") for m in range(3)
        ]
        world.logs.history[f"uid-{name}"] = lines
    journal = FileJournal(tmp_path / "runs" / "20260921-141320-a1.jsonl")
    plan: dict[str, JsonValue] = {"run": "20260921-141320-a1", "who": "ann@desk", "nodes": ["node-3"]}
    journal.append(JournalEvent(0, TIMESTAMP, "plan", "node-3", data=plan))
    journal.append(JournalEvent(0, TIMESTAMP + 15, "evict", "evicting zk-2"))
    journal.append(JournalEvent(0, TIMESTAMP + 29, "done", "Done: every node of the plan", data={"cordoned": []}))
    journal.close()
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("5")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        await wait_until(pilot, lambda: len(pilot.app.screen.query_one(Grid).rows) == 1)
        await pilot.press("l")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))
        view = pilot.app.screen.query_one(LogView)
        await wait_until(pilot, lambda: len(view) == 11)
        texts = [view.get_line(row).text for row in range(11)]
        assert texts.index("INFO maintenance: evicting zk-2") == texts.index("zk-2 says 1") + 1
        await pilot.press("ctrl+f", *"evicting", "enter", "enter")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        await wait_until(pilot, lambda: pilot.app.screen.query_one(Grid).cursor_uid == "20260921-141320-a1")


async def test_r_stays_in_znode_pane_and_5_opens_runs(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble()
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("3", "r")
        await pilot.pause()
        assert isinstance(pilot.app.screen, MainScreen)
        await pilot.press("5")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))


def test_report_shows_all_recorded_details(snapshot) -> None:
    text = join_rows(runs_screen.build_report_rows(DONE_RUN))
    assert "evict zk-2: granted [/red]␛[2J" in text and "kubectl" not in text
    assert text == snapshot


def test_report_does_not_invent_missing_details(snapshot) -> None:
    bare = RunReport("", "", "failed", "no plan was written", TIMESTAMP, TIMESTAMP)
    for run in (UNATTENDED_RUN, replace(DONE_RUN, report=bare)):
        text = join_rows(runs_screen.build_report_rows(run))
        assert "lost writes" not in text
        assert text == snapshot


def test_report_marks_outage_that_had_not_ended() -> None:
    report = replace(REPORT, outages=(Outage(TIMESTAMP, "default/zk", BELOW_MAJORITY, 4.0, None, has_ended=False),))
    assert "at least 4s (ongoing" in join_rows(runs_screen.build_report_rows(replace(DONE_RUN, report=report)))


def test_filter_finds_node_that_the_row_only_counts() -> None:
    row = runs_screen.build_run_row(replace(DONE_RUN, report=replace(REPORT, plan={"nodes": [*GKE.nodes]})))
    assert row.cells[2].text.endswith("+29")
    assert row.matches(f"done {GKE.nodes[17]}") and not row.matches("node-3")


@pytest.mark.parametrize("status", ["done", "failed", "aborted", STATUS_UNATTENDED, STATUS_RUNNING, STATUS_BROKEN])
def test_every_status_has_symbol_as_well_as_color(status: str) -> None:
    label = runs_screen.build_run_row(replace(DONE_RUN, status=status)).cells[1].text
    assert label.endswith(status)
    assert len(label) == len(status) + 2
