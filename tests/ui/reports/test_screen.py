"""Tests for the screen of past runs and their reports."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace
from textual.pilot import Pilot

from tests.real_names import GKE
from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import join_rows, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance.driver import SMALL, WIDE
from tests.ui.maintenance.run_states import SESSIONS
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.core.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.outcome import RunOutcome
from zktui.maintenance.model.run import JournalEvent, JournalKind, JsonValue
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING, PastRun
from zktui.maintenance.report.model import (
    STATUS_UNATTENDED,
    BudgetPoint,
    EvictionRecord,
    NodeTimeline,
    RunReport,
)
from zktui.maintenance.report.outages import BELOW_MAJORITY, Election, Outage, QuorumPeriod
from zktui.maintenance.state.journal import FileJournal
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.view import LogView
from zktui.tui.reports import screen as runs_screen
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid

pytestmark = pytest.mark.usefixtures("utc_timezone")

REPORT = RunReport(
    "20260921-141320-a1",
    "ann@desk/42 (20260921-141320-a1)",
    "done",
    "Done: every node of the plan. Nothing is left cordoned by this run.",
    TIMESTAMP,
    TIMESTAMP + 153,
    notes=("swapping disks, ann",),
    plan={"nodes": ["node-3", "node-2"], "evictions": 2, "elections": 1, "reasons": ["zk-1 leads, so it goes last"]},
    nodes=(
        NodeTimeline("node-3", TIMESTAMP + 1, TIMESTAMP + 20, TIMESTAMP + 21, TIMESTAMP + 30, TIMESTAMP + 31),
        NodeTimeline("node-2", TIMESTAMP + 40),
    ),
    moves=(
        EvictionRecord(
            "default", "zk-2", "node-3", True, "u2", TIMESTAMP + 5, TIMESTAMP + 8, "node-4", TIMESTAMP + 24, ("201",)
        ),
        EvictionRecord("shop", "web-0", "node-3", False, "w0", TIMESTAMP + 3, TIMESTAMP + 4),
        EvictionRecord("default", "zk-1", "node-2", True, "u1", TIMESTAMP + 45, TIMESTAMP + 48),
    ),
    replies=(JournalEvent(0, TIMESTAMP + 5, JournalKind.REPLY, "evict zk-2: granted [/red]\x1b[2J"),),
    messages=(JournalEvent(0, TIMESTAMP + 90, JournalKind.PAUSE, "the operator pauses the run"),),
    budget_points=(BudgetPoint(TIMESTAMP, "zk-pdb", 1, 3, 2, 3), BudgetPoint(TIMESTAMP + 6, "zk-pdb", 0, 2, 2, 3)),
    quorums=(
        QuorumPeriod(TIMESTAMP, "default/zk", "quorum", 3, 3, "zk-1", 12, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 46, "default/zk", "no quorum", 1, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 47, "default/zk", "unknown", 0, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(TIMESTAMP + 48, "default/zk", "quorum", 2, 3, "zk-2", 13, (0.0, 0.1), None, 1),
    ),
    elections=(Election(TIMESTAMP + 48, "default/zk", "zk-2", "zk-1", 13),),
    outages=(Outage(TIMESTAMP + 46, "default/zk", BELOW_MAJORITY, 0.4, 1.2),),
    probe=ProbeSummary(
        900,
        4,
        3.7,
        {"zk-1": 3.7},
        (ProbeSession("default", "zk-1", "zk-2", 900, 4, 3.7, 0, 300, 0),),
        (ProbeGap(TIMESTAMP + 46, 3.7, "zk-1", "zk-1", "zk-2", "connection lost"),),
    ),
    outcome=RunOutcome("", sessions=(SESSIONS,)),
    poll_count=306,
    max_poll_interval=0.8,
)
DONE_RUN = PastRun(REPORT.run_id, (Path("/state/runs/20260921-141320-a1.jsonl"),), "done", REPORT)
UNATTENDED_RUN = replace(
    DONE_RUN,
    id="20260920-080000-b2",
    status=STATUS_UNATTENDED,
    report=replace(
        REPORT,
        status=STATUS_UNATTENDED,
        message="The program ended before the run did.",
        outcome=RunOutcome("", cordoned=("node-3",)),
        parts=2,
        resume_count=1,
        outages=(),
        probe=None,
        ended_at=TIMESTAMP + 7,
    ),
)
BROKEN_RUN = PastRun(
    "20260919-070000-c3", (Path("/state/runs/c3.jsonl"),), STATUS_BROKEN, None, "c3.jsonl is corrupted in line 1."
)


async def open_runs_screen(pilot: Pilot[None], screen: RunsScreen, *, rows: int) -> Grid:
    await wait_for_paint(pilot)
    pilot.app.push_screen(screen)
    await wait_until(pilot, lambda: pilot.app.screen is screen and screen.is_mounted)
    grid = screen.query_one(Grid)
    await wait_until(pilot, lambda: len(grid.rows) == rows and "runs" in grid.empty_message)
    return grid


def make_reader(*runs: PastRun) -> Callable[[Path], tuple[PastRun, ...]]:
    return lambda _: runs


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
