"""Tests for the log pane's keys: search, level filter, jump to a time, wrap, copy and save."""

import random
import re
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace
from textual.binding import Binding, BindingType
from textual.pilot import Pilot

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import read_screen, wait_for_paint
from tests.ui.logs.driver import LogPaneDriver, open_log_pane
from tests.ui.pane_app import PaneApp, make_log_line, read_lines, type_text
from tests.waiting import wait_until
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.logs.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.logs.query import SearchQuery
from zktui.logs.timestamps import format_log_stamp
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.incident import IncidentScreen
from zktui.tui.logs.view import LogView
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid

LINE_TEMPLATE = "2026-09-21 14:00:00,123 [myid:1] - {:<5} [main:Main@1] - {}"


async def append_lines(driver: LogPaneDriver, pilot: Pilot[None], *lines: LogLine) -> None:
    driver.pane.log_view.extend(lines)
    await pilot.pause()


def get_cursor_text(driver: LogPaneDriver) -> str:
    view = driver.pane.log_view
    return view.ring[view.cursor].text if view.cursor is not None else ""


async def type_in_prompt(pilot: Pilot[None], key: str, text: str, *then_keys: str) -> None:
    await pilot.press(key)
    await type_text(pilot, text)
    await pilot.press(*then_keys)
    await pilot.pause()


async def test_n_and_shift_n_cycle_through_search_matches(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await append_lines(
            driver, pilot, *(make_log_line(n, text=f"{'fsync' if n % 10 == 0 else 'other'} {n}") for n in range(60))
        )
        await type_in_prompt(pilot, "ctrl+f", "fsync", "enter")
        assert len(driver.texts) == 66, "a search hides no lines"
        assert get_cursor_text(driver) == "fsync 50"
        assert "search fsync: 6 of 6" in driver.title
        await pilot.press("N", "N")
        assert get_cursor_text(driver) == "fsync 30"
        await pilot.press("n")
        assert get_cursor_text(driver) == "fsync 40"
        assert any("fsync 40" in row for row in read_lines(driver.pane.log_view))
        await pilot.press("n", "n")
        assert get_cursor_text(driver) == "fsync 0", "the search wraps around"
        await pilot.press("escape")
        assert driver.pane.log_view.search_query is None


async def test_n_reaches_app_binding_without_active_search(world: FakeWorld, session: Session) -> None:
    pressed: list[str] = []

    class AppWithNodesBinding(PaneApp):
        BINDINGS: ClassVar[list[BindingType]] = [Binding("n", "nodes", "Nodes")]

        def action_nodes(self) -> None:
            pressed.append("nodes")

    driver = LogPaneDriver(world, session)
    driver.app = AppWithNodesBinding(driver.pane)
    async with driver.app.run_test() as pilot:
        driver.show()
        driver.pane.focus()
        await append_lines(driver, pilot, make_log_line(0), make_log_line(1))
        await pilot.press("n")
        assert pressed == ["nodes"]
        await type_in_prompt(pilot, "ctrl+f", "line", "enter", "n")
        assert pressed == ["nodes"]
        await pilot.press("escape", "n")
        assert pressed == ["nodes", "nodes"]


async def test_cancelled_search_resumes_following(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await type_in_prompt(pilot, "ctrl+f", "zk-0")
        assert not driver.pane.log_view.follow
        await pilot.press("escape")
        assert driver.pane.log_view.follow
        assert driver.pane.log_view.search_query is None


async def test_regex_filter_applies_only_when_valid(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("slash")
        driver.pane.log_view.app.query_one("Input").value = "~again|(zk-0"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.pause()
        assert len(driver.texts) == 6
        assert "is not a valid regular expression" in driver.title
        driver.pane.log_view.app.query_one("Input").value = "~again|(zk-0)"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.pause()
        assert "is not a valid regular expression" not in driver.title
        assert driver.texts == ["from zk-0", "again zk-0", "again zk-1", "again zk-2"]


async def test_level_and_text_filters_keep_stack_traces_intact(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        trace = ("java.io.IOException: broken", "\tat org.apache.Foo(Foo.java:1)")
        texts = (
            LINE_TEMPLATE.format("INFO", "fine"),
            LINE_TEMPLATE.format("WARN", "cut"),
            *trace,
            LINE_TEMPLATE.format("ERROR", "gone"),
        )
        await append_lines(driver, pilot, *(make_log_line(n, text=text) for n, text in enumerate(texts)))
        await pilot.press("o", "l")
        assert driver.texts == [texts[1], *trace, texts[4]]
        await pilot.pause()
        assert "WARN" in driver.title
        await pilot.press("l")
        assert driver.texts == [texts[4]], "a stack trace does not make a warning an error"
        await pilot.press("l")
        assert len(driver.texts) == 11
        await type_in_prompt(pilot, "slash", "foo.java", "enter")
        assert driver.texts == [*texts[1:4]]


async def test_clearing_filter_keeps_scroll_position(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await append_lines(
            driver, pilot, *(make_log_line(n, text=f"{'odd' if n % 2 else 'even'} {n}") for n in range(400))
        )
        await pilot.press("space", *["pageup"] * 5)
        before = read_lines(driver.pane.log_view)
        await type_in_prompt(pilot, "slash", "odd")
        assert all("odd" in row for row in read_lines(driver.pane.log_view) if row)
        assert any(row.split()[-1] in before[0] + before[1] for row in read_lines(driver.pane.log_view)[:2]), (
            "the filtered view stays near the previous position"
        )
        await pilot.press("escape")
        await pilot.pause()
        assert read_lines(driver.pane.log_view) == before
        await type_in_prompt(pilot, "slash", "odd", "enter")
        await pilot.press("pageup")
        await pilot.pause()
        top = read_lines(driver.pane.log_view)[0]
        await pilot.press("escape")
        await pilot.pause()
        assert read_lines(driver.pane.log_view)[0] == top


async def test_g_jumps_to_time(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        driver.pane.log_view.clear()
        await append_lines(driver, pilot, *(make_log_line(n) for n in range(600)))
        await pilot.press("g")
        driver.app.query_one("Input").value = "14:05"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await pilot.pause()
        assert "line 300" in read_lines(driver.pane.log_view)[0]
        assert not driver.pane.log_view.follow
        await pilot.press("g")
        driver.app.query_one("Input").value = "soon"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await pilot.pause()
        assert "line 300" in read_lines(driver.pane.log_view)[0]


async def test_jump_before_first_line_loads_older_lines(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        recent_texts = driver.texts
        for n in range(3):
            uid = driver.view.members[n].pod.uid
            world.logs.history[uid] = [
                LogLine(f"zk-{n}", uid, f"2026-09-21T13:{minute:02d}:0{n}Z", f"old {minute} {n}")
                for minute in range(60)
            ] + [LogLine(f"zk-{n}", uid, f"2026-09-21T14:00:0{n}.000000000Z", "told already")]
        await pilot.press("g")
        driver.app.query_one("Input").value = "13:30"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await wait_until(lambda: len(driver.texts) > 6)
        await pilot.pause()
        assert driver.texts == [f"old {minute} {n}" for minute in range(30, 60) for n in range(3)] + recent_texts
        assert "old 30 0" in read_lines(driver.pane.log_view)[0]
        driver.write(0, "live", second=50)
        await wait_until(lambda: driver.texts[-1] == "live")


@pytest.mark.parametrize("filter_text", ["", "old"])
@pytest.mark.slow
async def test_jump_far_back_in_long_history_shows_requested_time(world, session, filter_text):
    async with open_log_pane(world, session) as (driver, pilot):
        uid = driver.view.members[0].pod.uid
        world.logs.history[uid] = [
            LogLine("zk-0", uid, f"2026-09-21T13:30:01.{n:05}Z", f"old {n}") for n in range(25_000)
        ]
        if filter_text:
            await type_in_prompt(pilot, "slash", filter_text, "enter")
        await pilot.press("g")
        driver.app.query_one("Input").value = "13:30"
        await pilot.press("enter")
        await wait_until(lambda: len(driver.pane.log_view) >= 25_000)
        await pilot.pause()
        assert read_lines(driver.pane.log_view)[0].endswith("old 0")


async def test_shift_p_loads_previous_container_log(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("P")
        assert not world.logs.read_calls, "no container has restarted"
        pod = driver.view.members[1].pod
        world.upsert(SourceKind.PODS, replace(pod, restarts=1))
        driver.show()
        world.logs.history[pod.uid] = [LogLine("zk-1", pod.uid, "2026-09-21T13:00:00Z", "last words")]
        await pilot.press("P")
        await wait_until(lambda: driver.texts[0] == "last words")
        ((key, log_range),) = world.logs.read_calls
        assert (key, log_range.previous) == (pod.key, True)


async def test_y_copies_line_or_selection(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await pilot.press("y")
        assert driver.app.copied == ["2026-09-21T14:00:02.000000000Z zk-2 again zk-2"]
        await pilot.press("up", "up", "y")
        assert driver.app.copied[-1].endswith("zk-1 again zk-1")
        await pilot.press("shift+up", "shift+up", "y")
        assert [row.split(" ", 2)[2] for row in driver.app.copied[-1].split("\n")] == [
            "again zk-0",
            "from zk-1",
            "again zk-1",
        ]
        await pilot.press("escape")
        assert driver.pane.log_view.selected_range is None


async def test_w_saves_shown_or_all_lines_to_private_file(world: FakeWorld, session: Session, tmp_path: Path) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        await append_lines(driver, pilot, make_log_line(9, "zk-9", "\tat \x1b[31mFoo"))
        await type_in_prompt(pilot, "slash", "again", "enter")
        for name, extra_keys in (("shown", ()), ("all", ("tab",)), ("shown", ())):
            await pilot.press("w")
            driver.app.query_one("Input").value = str(tmp_path / name)  # pyright: ignore[reportAttributeAccessIssue]
            await pilot.press(*extra_keys, "enter")
            await wait_until(lambda name=name: (tmp_path / name).exists())
            await driver.app.workers.wait_for_complete()
        assert [row.split(" ", 2)[2] for row in (tmp_path / "shown").read_text().splitlines()] == [
            f"again zk-{n}" for n in range(3)
        ]
        rows = (tmp_path / "all").read_text().splitlines()
        assert len(rows) == 7
        assert rows[-1].endswith("zk-9 \tat ␛[31mFoo")
        assert (tmp_path / "all").stat().st_mode & 0o77 == 0


async def test_election_is_marked_with_its_time(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session) as (driver, pilot):
        world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER, zxid=0xD_0000_0001)
        driver.show()
        await wait_until(lambda: len(driver.texts) == 7)
        await pilot.pause()
        assert "zk-1 → zk-0" in driver.texts[-1] and "epoch 13" in driver.texts[-1]
        assert read_lines(driver.pane.log_view)[6].startswith("14:13:20")


@pytest.mark.slow
async def test_incident_event_jumps_to_log_lines_at_its_time(world: FakeWorld, tmp_path: Path) -> None:
    uid = "uid-zk-1"
    slow_fsync = "fsync-ing the write ahead log in SyncThread:1 took 4210ms which will"
    world.logs.history[uid] = [
        LogLine(
            "zk-1",
            uid,
            format_log_stamp(TIMESTAMP - 100 + n),
            LINE_TEMPLATE.format("WARN", slow_fsync) if n == 50 else LINE_TEMPLATE.format("INFO", f"line {n}"),
        )
        for n in range(99)
    ]
    async with ZktuiApp(world.make_session(tmp_path)).run_test(size=(140, 40)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("2", "i")
        await wait_until(lambda: isinstance(pilot.app.screen, IncidentScreen))
        grid = pilot.app.screen.query_one(Grid)
        await wait_until(lambda: len(grid.rows) == 1)
        assert "4.2s" in grid.rows[0].cells[2].text
        assert slow_fsync in pilot.app.screen.query_one("#evidence Page", Page).text
        await pilot.press("enter")
        await wait_until(lambda: isinstance(pilot.app.screen, MainScreen))
        view = pilot.app.screen.query_one(LogView)
        await wait_until(lambda: len(view) == 49)
        assert "fsync-ing" in read_lines(view)[0]


async def test_enter_shows_a_line_whole(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session, size=(60, 16)) as (driver, pilot):
        words = [f"[b]{n}" for n in range(60)]
        driver.write(0, " ".join(words) + " \x1b[2J", second=9)
        await wait_until(lambda: len(driver.texts) == 7)
        await pilot.press("enter")
        page = pilot.app.screen.query_one(Page)
        assert " ".join(read_lines(page)).split() == [*words, "␛[2J"]
        await pilot.press("escape", "up", "enter")
        assert pilot.app.screen.query_one(Page).text.strip() == "again zk-2"


async def test_long_lines_are_wrapped(world: FakeWorld, session: Session) -> None:
    async with open_log_pane(world, session, size=(60, 16)) as (driver, pilot):
        long_text = " ".join(f"word{n}" for n in range(40))
        await append_lines(driver, pilot, *(make_log_line(n, text=f"{n} {long_text}") for n in range(30)))
        assert "word39" not in " ".join(read_lines(driver.pane.log_view))
        await pilot.press("W")
        await pilot.pause()
        text = " ".join(read_lines(driver.pane.log_view))
        assert "29 word0" in text
        assert read_lines(driver.pane.log_view)[-1].endswith("word39") or "word39" in text.replace(" ", "")
        await pilot.press("home")
        await pilot.pause()
        assert "from zk-0" in read_lines(driver.pane.log_view)[0]
        await pilot.press("W")
        await pilot.pause()
        assert "word39" not in " ".join(read_lines(driver.pane.log_view))


NAVIGATION_KEYS = ("up", "down", "pageup", "pagedown", "home", "end", "shift+up", "shift+down")


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("seed", range(6))
async def test_random_input_never_breaks_rendering(seed: int) -> None:
    """Every row stays paintable for any key presses while lines are added, dropped and filtered."""
    rng = random.Random(seed)
    view = LogView(60)
    app = PaneApp(view)
    failures: list[str] = []
    view.record_failure = lambda subject, error: failures.append(f"{subject}: {error!r}")  # pyright: ignore[reportAttributeAccessIssue]
    async with app.run_test(size=(50, 12)) as pilot:
        view.focus()
        number = 0
        for _ in range(80):
            match rng.randrange(8):
                case 0:
                    view.update_filter(query=SearchQuery(rng.choice(("", "1", "~[13]$", "nothing"))))
                case 1:
                    view.find(SearchQuery(rng.choice(("", "2", "~^line"))))
                case 2:
                    view.go_to_match(rng.choice((-1, 1)))
                case 3:
                    view.toggle_wrap()
                case 4 | 5:
                    count = rng.choice((1, 5, 70))
                    view.extend(
                        [
                            make_log_line(n, text=f"line {n} " + "x" * rng.choice((0, 90)))
                            for n in range(number, number + count)
                        ]
                    )
                    number += count
                case _:
                    await pilot.press(rng.choice(NAVIGATION_KEYS))
            rows = read_lines(view)
            assert not any("⚠ Cannot display" in row for row in rows)
        await pilot.pause()
    assert failures == []


def test_marker_stamp_is_formatted_from_timestamp() -> None:
    assert format_log_stamp(TIMESTAMP) == "2026-09-21T14:13:20Z"


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("padding", ["x" * 300, "漢" * 90])
async def test_match_beyond_the_right_edge_is_shown(world, session, padding):
    async with open_log_pane(world, session) as (driver, pilot):
        text = LINE_TEMPLATE.format("INFO", f"beginning {padding} needle7 {padding}")
        await append_lines(driver, pilot, make_log_line(0, text=text))
        await type_in_prompt(pilot, "slash", "needle", "enter")
        await pilot.pause()
        assert re.search("beginning.*….* needle7 ", read_screen(pilot))
