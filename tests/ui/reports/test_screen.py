"""Past runs on their screen."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator
from pathlib import Path

import pytest
from msgspec.structs import replace
from textual.pilot import Pilot

from tests.ui.fakes import WALL, World
from tests.ui.maintenance.driver import SMALL, WIDE
from tests.ui.pilots import painted, screen_text, until
from zktui.core.interfaces import ProbeGap, ProbeSession, ProbeSummary
from zktui.core.log_buffer import LogLine
from zktui.logs.timestamps import format_log_stamp
from zktui.maintenance.model.run import JournalEvent, JsonValue
from zktui.maintenance.report.archive import STATUS_BROKEN, STATUS_RUNNING, PastRun
from zktui.maintenance.report.model import (
    STATUS_UNATTENDED,
    BudgetPoint,
    EvictionRecord,
    JournalMessage,
    NodeTimeline,
    RunReport,
)
from zktui.maintenance.report.outages import BELOW_MAJORITY, Election, Outage, QuorumPeriod
from zktui.maintenance.state.journal import FileJournal
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.view import LogView
from zktui.tui.reports import screen as pastrun
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.page import Page, PageRow
from zktui.tui.widgets.table import Grid


@pytest.fixture(autouse=True)
def utc(monkeypatch: pytest.MonkeyPatch) -> Generator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()


REPORT = RunReport(
    "20260921-141320-a1",
    "ann@desk/42 (20260921-141320-a1)",
    "done",
    "Done: every node of the plan. Nothing is left cordoned by this run.",
    WALL,
    WALL + 153,
    notes=("swapping disks, ann",),
    plan={"nodes": ["node-3", "node-2"], "evictions": 2, "elections": 1, "reasons": ["zk-1 leads, so it goes last"]},
    nodes=(
        NodeTimeline("node-3", WALL + 1, WALL + 20, WALL + 21, WALL + 30, WALL + 31),
        NodeTimeline("node-2", WALL + 40),
    ),
    moves=(
        EvictionRecord("default", "zk-2", "node-3", True, "u2", WALL + 5, WALL + 8, "node-4", WALL + 24, ("201",)),
        EvictionRecord("shop", "web-0", "node-3", False, "w0", WALL + 3, WALL + 4),
        EvictionRecord("default", "zk-1", "node-2", True, "u1", WALL + 45, WALL + 48),
    ),
    replies=(JournalMessage(WALL + 5, "reply", "evict zk-2: granted [/red]\x1b[2J"),),
    messages=(JournalMessage(WALL + 90, "pause", "the operator pauses the run"),),
    budget_points=(BudgetPoint(WALL, "zk-pdb", 1, 3, 2, 3), BudgetPoint(WALL + 6, "zk-pdb", 0, 2, 2, 3)),
    quorums=(
        QuorumPeriod(WALL, "default/zk", "quorum", 3, 3, "zk-1", 12, (0.0, 0.1), None, 1),
        QuorumPeriod(WALL + 46, "default/zk", "no quorum", 1, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(WALL + 47, "default/zk", "unknown", 0, 3, "", None, (0.0, 0.1), None, 1),
        QuorumPeriod(WALL + 48, "default/zk", "quorum", 2, 3, "zk-2", 13, (0.0, 0.1), None, 1),
    ),
    elections=(Election(WALL + 48, "default/zk", "zk-2", "zk-1", 13),),
    outages=(Outage(WALL + 46, "default/zk", BELOW_MAJORITY, 0.4, 1.2),),
    probe=ProbeSummary(
        900,
        4,
        3.7,
        {"zk-1": 3.7},
        (ProbeSession("default", "zk-1", "zk-2", 900, 4, 3.7, 0, 300, 0),),
        (ProbeGap(WALL + 46, 3.7, "zk-1", "zk-1", "zk-2", "connection lost"),),
    ),
    poll_count=306,
    max_poll_interval=0.8,
)
DONE = PastRun(REPORT.run_id, (Path("/state/runs/20260921-141320-a1.jsonl"),), "done", REPORT)
LEFT = replace(
    DONE,
    id="20260920-080000-b2",
    status=STATUS_UNATTENDED,
    report=replace(
        REPORT,
        status=STATUS_UNATTENDED,
        message="The program ended before the run did.",
        cordoned=("node-3",),
        parts=2,
        outages=(),
        probe=None,
        ended_at=WALL + 7,
    ),
)
TORN = PastRun(
    "20260919-070000-c3", (Path("/state/runs/c3.jsonl"),), STATUS_BROKEN, None, "c3.jsonl is corrupted in line 1."
)


def said(rows: list[PageRow]) -> str:
    return "\n".join(each.head.plain + each.body.plain for each in rows)


async def opened(pilot: Pilot[None], screen: RunsScreen, *, rows: int) -> Grid:
    await painted(pilot)
    pilot.app.push_screen(screen)
    await until(pilot, lambda: pilot.app.screen is screen and screen.is_mounted)
    grid = screen.query_one(Grid)
    await until(pilot, lambda: len(grid.rows) == rows and not grid.empty_message.startswith("Reading"))
    return grid


def reader(*runs: PastRun) -> Callable[[Path], tuple[PastRun, ...]]:
    return lambda _: runs


@pytest.mark.parametrize("size", [WIDE, SMALL])
async def test_the_list_and_the_report_under_the_cursor(tmp_path: Path, size: tuple[int, int]) -> None:
    world = World()
    world.ensemble()
    session = world.session(tmp_path)
    async with ZktuiApp(session).run_test(size=size) as pilot:
        screen = RunsScreen(session, reader(DONE, LEFT, TORN))
        await opened(pilot, screen, rows=3)
        text = screen_text(pilot)
        for words in ("2026-09-21 14:13", "✓ done", "node-3, node-2", "! unattended", "✖ broken", "Done: every node"):
            assert words in text
        await pilot.press("down")
        await until(pilot, lambda: "ended before the run did" in screen.query_one(Page).text)
        assert "kubectl --context CONTEXT uncordon node-3" in screen.query_one(Page).text
        await pilot.press("down")
        await until(pilot, lambda: "c3.jsonl is corrupted in line 1." in screen.query_one(Page).text)
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))


async def test_enter_gives_the_report_the_whole_screen_and_escape_takes_it_back(tmp_path: Path) -> None:
    world = World()
    world.ensemble()
    session = world.session(tmp_path)
    async with ZktuiApp(session).run_test(size=SMALL) as pilot:
        screen = RunsScreen(session, reader(DONE, LEFT))
        grid = await opened(pilot, screen, rows=2)
        await pilot.press("enter")
        await until(pilot, lambda: not grid.region.area)
        assert screen.query_one(Page).has_focus
        await pilot.press("end")
        await until(pilot, lambda: "the operator pauses the run" in screen_text(pilot))
        await pilot.press("escape")
        await until(pilot, lambda: bool(grid.region.area))
        assert grid.has_focus
        await pilot.press("slash", *"unattended", "enter")
        await until(pilot, lambda: len(grid.rows) == 1)


async def test_runs_are_read_from_the_state_folder_and_read_again_when_asked(tmp_path: Path) -> None:
    world = World()
    world.ensemble()
    session = world.session(tmp_path)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("r")
        await until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        grid = pilot.app.screen.query_one(Grid)
        await until(pilot, lambda: grid.empty_message.startswith("No run yet."))
        assert str(tmp_path / "runs") in grid.empty_message
        await pilot.press("enter")
        assert grid.region.area
        journal = FileJournal(tmp_path / "runs" / "20260921-141320-a1.jsonl")
        plan: dict[str, JsonValue] = {"run": "20260921-141320-a1", "who": "ann@desk", "nodes": ["node-3"]}
        journal.append(JournalEvent(0, WALL, "plan", "node-3", data=plan))
        journal.append(JournalEvent(0, WALL + 9, "done", "Done: every node of the plan", data={"cordoned": []}))
        journal.close()
        await pilot.press("r")
        await until(pilot, lambda: len(grid.rows) == 1)
        assert grid.rows[0].cells[1].text == "✓ done"
        assert "Done: every node of the plan" in pilot.app.screen.query_one(Page).text


async def test_from_a_run_to_the_logs_of_its_time_and_back(tmp_path: Path) -> None:
    world = World()
    world.ensemble()
    for n, name in enumerate(("zk-0", "zk-1", "zk-2")):
        lines = [
            LogLine(name, f"uid-{name}", format_log_stamp(WALL + 10 * m + n), f"{name} says {m}") for m in range(3)
        ]
        world.logs.past[f"uid-{name}"] = lines
    journal = FileJournal(tmp_path / "runs" / "20260921-141320-a1.jsonl")
    plan: dict[str, JsonValue] = {"run": "20260921-141320-a1", "who": "ann@desk", "nodes": ["node-3"]}
    journal.append(JournalEvent(0, WALL, "plan", "node-3", data=plan))
    journal.append(JournalEvent(0, WALL + 15, "evict", "evicting zk-2"))
    journal.append(JournalEvent(0, WALL + 29, "done", "Done: every node of the plan", data={"cordoned": []}))
    journal.close()
    async with ZktuiApp(world.session(tmp_path)).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("5")
        await until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        await until(pilot, lambda: len(pilot.app.screen.query_one(Grid).rows) == 1)
        await pilot.press("l")
        await until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))
        view = pilot.app.screen.query_one(LogView)
        await until(pilot, lambda: len(view) == 11)
        texts = [view.get_line(row).text for row in range(11)]
        assert texts.index("maintenance: evicting zk-2") == texts.index("zk-2 says 1") + 1
        await pilot.press("ctrl+f", *"evicting", "enter", "enter")
        await until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))
        await until(pilot, lambda: pilot.app.screen.query_one(Grid).cursor_uid == "20260921-141320-a1")


async def test_in_the_znodes_r_reads_znodes_and_5_shows_the_runs(tmp_path: Path) -> None:
    world = World()
    world.ensemble()
    async with ZktuiApp(world.session(tmp_path)).run_test(size=WIDE) as pilot:
        await painted(pilot)
        await pilot.press("3", "r")
        await pilot.pause()
        assert isinstance(pilot.app.screen, MainScreen)
        await pilot.press("5")
        await until(pilot, lambda: isinstance(pilot.app.screen, RunsScreen))


def test_a_report_tells_all_that_was_seen() -> None:
    text = said(pastrun.build_report_rows(DONE))
    for words in (
        "members moved                    2 (planned: 2)",
        "elections seen                   1 (planned: 1)",
        "members below majority           0.4 s at least, 1.2 s at most",
        "members without a leader         never seen",
        "longest gap in a client session  3.7 s",
        "failed client operations         4 of 900",
        "acknowledged writes lost         0 of 300",
        "swapping disks, ann",
        "node-3  node-4  14:13:25  14:13:28  14:13:44  16",
        "zk-1 led",
        "★ zk-2",
        "no quorum",
        "unknown",
        "zk-1: 3.7 s without an answer from zk-1 (connection lost), then zk-2",
        "Every member was asked 306 times, at most 0.8 s apart",
        "evict zk-2: granted [/red]␛[2J",
        "the operator pauses the run",
        "zk-1 leads, so it goes last",
        "/state/runs/20260921-141320-a1.md",
    ):
        assert words in text
    assert "kubectl" not in text


def test_what_is_not_known_of_a_run_is_not_made_up() -> None:
    text = said(pastrun.build_report_rows(LEFT))
    assert "resumed: 2 programs worked at it" in text
    assert "Left cordoned by this run, as far as its journal goes:" in text
    assert "Not measured" in text
    assert "writes lost" not in text
    bare = RunReport("", "", "failed", "no plan was written", WALL, WALL)
    text = said(pastrun.build_report_rows(replace(DONE, report=bare)))
    assert "by an unknown user" in text
    assert "members moved             0" in text


def test_an_outage_that_was_not_over_says_so() -> None:
    lasting = replace(REPORT, outages=(Outage(WALL, "default/zk", BELOW_MAJORITY, 4.0, None, has_ended=False),))
    assert "4.0 s at least, not over when the journal ended" in said(
        pastrun.build_report_rows(replace(DONE, report=lasting))
    )


@pytest.mark.parametrize("status", ["done", "failed", "aborted", STATUS_UNATTENDED, STATUS_RUNNING, STATUS_BROKEN])
def test_every_status_has_a_sign_beside_its_colour(status: str) -> None:
    shown = pastrun.build_run_row(replace(DONE, status=status)).cells[1].text
    assert shown.endswith(status)
    assert len(shown) == len(status) + 2
