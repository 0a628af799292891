"""What is done with a log by keys: searched, chosen by level, jumped in, wrapped, copied, saved."""

from __future__ import annotations

import random
from pathlib import Path
from typing import ClassVar

import pytest
from msgspec.structs import replace
from textual.binding import Binding, BindingType
from textual.pilot import Pilot
from textual.widget import Widget

from tests.ui.fakes import WALL, World
from tests.ui.logs.test_pane import Desk, desk
from tests.ui.pane_app import PaneApp, line, seen, type_in, until
from tests.ui.pilots import painted
from zktui.core.deltas import SourceKind
from zktui.core.log_buffer import LogLine
from zktui.core.zookeeper.types import ServerMode
from zktui.logs.pattern import SearchQuery
from zktui.logs.timestamps import format_log_stamp
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.incident import IncidentScreen
from zktui.tui.logs.view import LogView
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.page import Page
from zktui.tui.widgets.table import Grid

HEAD = "2026-09-21 14:00:00,123 [myid:1] - {:<5} [main:Main@1] - {}"


async def filled(at: Desk, pilot: Pilot[None], *lines: LogLine) -> None:
    at.pane.log_view.extend(lines)
    await pilot.pause()


def cursor(at: Desk) -> str:
    view = at.pane.log_view
    return view.ring[view.cursor].text if view.cursor is not None else ""


async def typed(pilot: Pilot[None], key: str, text: str, *then: str) -> None:
    await pilot.press(key)
    await type_in(pilot, text)
    await pilot.press(*then)
    await pilot.pause()


async def test_a_search_lights_matches_and_n_and_shift_n_go_through_them(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await filled(at, pilot, *(line(n, text=f"{'fsync' if n % 10 == 0 else 'other'} {n}") for n in range(60)))
        await typed(pilot, "ctrl+f", "fsync", "enter")
        assert len(at.texts) == 66, "a search leaves out nothing"
        assert cursor(at) == "fsync 50"
        assert "search fsync: 6 of 6" in at.title
        await pilot.press("N", "N")
        assert cursor(at) == "fsync 30"
        await pilot.press("n")
        assert cursor(at) == "fsync 40"
        assert any("fsync 40" in row for row in seen(at.pane.log_view))
        await pilot.press("n", "n")
        assert cursor(at) == "fsync 0", "behind the last comes the first"
        await pilot.press("escape")
        assert at.pane.log_view.search_query is None


async def test_n_keeps_its_meaning_while_no_search_is_on(world: World, session: Session) -> None:
    pressed: list[str] = []

    class Around(PaneApp):
        BINDINGS: ClassVar[list[BindingType]] = [Binding("n", "nodes", "Nodes")]

        def action_nodes(self) -> None:
            pressed.append("nodes")

    made = Desk(world, session)
    made.app = Around(made.pane)
    async with made.app.run_test() as pilot:
        made.show()
        made.pane.focus()
        await filled(made, pilot, line(0), line(1))
        await pilot.press("n")
        assert pressed == ["nodes"]
        await typed(pilot, "ctrl+f", "line", "enter", "n")
        assert pressed == ["nodes"]
        await pilot.press("escape", "n")
        assert pressed == ["nodes", "nodes"]


async def test_a_search_that_is_taken_back_goes_on_following(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await typed(pilot, "ctrl+f", "zk-0")
        assert not at.pane.log_view.follow
        await pilot.press("escape")
        assert at.pane.log_view.follow
        assert at.pane.log_view.search_query is None


async def test_regular_expressions_and_what_is_none_yet(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await pilot.press("slash")
        at.pane.log_view.app.query_one("Input").value = "~again|(zk-0"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.pause()
        assert len(at.texts) == 6
        assert "is not a valid regular expression" in at.title
        at.pane.log_view.app.query_one("Input").value = "~again|(zk-0)"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.pause()
        assert "is not a valid regular expression" not in at.title
        assert at.texts == ["from zk-0", "again zk-0", "again zk-1", "again zk-2"]


async def test_levels_and_stack_traces_that_stay_whole(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        trace = ("java.io.IOException: broken", "\tat org.apache.Foo(Foo.java:1)")
        texts = (HEAD.format("INFO", "fine"), HEAD.format("WARN", "cut"), *trace, HEAD.format("ERROR", "gone"))
        await filled(at, pilot, *(line(n, text=text) for n, text in enumerate(texts)))
        await pilot.press("l")
        assert at.texts == [texts[1], *trace, texts[4]]
        await pilot.pause()
        assert "WARN and worse" in at.title
        await pilot.press("l")
        assert at.texts == [*texts[1:4], texts[4]], "an exception is an error, whatever its message was logged as"
        await pilot.press("l")
        assert len(at.texts) == 11
        await typed(pilot, "slash", "foo.java", "enter")
        assert at.texts == [*texts[1:4]]


async def test_clearing_a_filter_keeps_the_place(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await filled(at, pilot, *(line(n, text=f"{'odd' if n % 2 else 'even'} {n}") for n in range(400)))
        await pilot.press("space", *["pageup"] * 5)
        before = seen(at.pane.log_view)
        await typed(pilot, "slash", "odd")
        assert all("odd" in row for row in seen(at.pane.log_view) if row)
        assert any(row.split()[-1] in before[0] + before[1] for row in seen(at.pane.log_view)[:2]), "near where one was"
        await pilot.press("escape")
        await pilot.pause()
        assert seen(at.pane.log_view) == before
        await typed(pilot, "slash", "odd", "enter")
        await pilot.press("pageup")
        await pilot.pause()
        top = seen(at.pane.log_view)[0]
        await pilot.press("escape")
        await pilot.pause()
        assert seen(at.pane.log_view)[0] == top, "what was read under the filter is there, with what is around it"


async def test_a_time_is_jumped_to(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        at.pane.log_view.clear()
        await filled(at, pilot, *(line(n) for n in range(600)))
        await pilot.press("g")
        at.app.query_one("Input").value = "14:05"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await pilot.pause()
        assert "line 300" in seen(at.pane.log_view)[0]
        assert not at.pane.log_view.follow
        await pilot.press("g")
        at.app.query_one("Input").value = "soon"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await pilot.pause()
        assert "line 300" in seen(at.pane.log_view)[0]


async def test_older_lines_are_read_for_a_time_before_them(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        now = at.texts
        for n in range(3):
            uid = at.view.members[n].pod.uid
            world.logs.past[uid] = [
                LogLine(f"zk-{n}", uid, f"2026-09-21T13:{minute:02d}:0{n}Z", f"old {minute} {n}")
                for minute in range(60)
            ] + [LogLine(f"zk-{n}", uid, f"2026-09-21T14:00:0{n}.000000000Z", "told already")]
        await pilot.press("g")
        at.app.query_one("Input").value = "13:30"  # pyright: ignore[reportAttributeAccessIssue]
        await pilot.press("enter")
        await until(lambda: len(at.texts) > 6)
        await pilot.pause()
        assert at.texts == [f"old {minute} {n}" for minute in range(30, 60) for n in range(3)] + now
        assert "old 30 0" in seen(at.pane.log_view)[0]
        at.write(0, "live", second=50)
        await until(lambda: at.texts[-1] == "live")


@pytest.mark.parametrize("words", ["", "old"])
@pytest.mark.slow
async def test_a_time_far_back_in_a_long_history_is_the_one_shown(world, session, words):
    async with desk(world, session) as (at, pilot):
        uid = at.view.members[0].pod.uid
        world.logs.past[uid] = [LogLine("zk-0", uid, f"2026-09-21T13:30:01.{n:05}Z", f"old {n}") for n in range(25_000)]
        if words:
            await typed(pilot, "slash", words, "enter")
        await pilot.press("g")
        at.app.query_one("Input").value = "13:30"
        await pilot.press("enter")
        await until(lambda: len(at.pane.log_view) >= 25_000)
        await pilot.pause()
        assert seen(at.pane.log_view)[0].endswith("old 0")


async def test_the_previous_containers_log(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await pilot.press("P")
        assert not world.logs.read_as, "nobody was restarted"
        pod = at.view.members[1].pod
        world.upsert(SourceKind.PODS, replace(pod, restarts=1))
        at.show()
        world.logs.past[pod.uid] = [LogLine("zk-1", pod.uid, "2026-09-21T13:00:00Z", "last words")]
        await pilot.press("P")
        await until(lambda: at.texts[0] == "last words")
        ((key, past),) = world.logs.read_as
        assert (key, past.previous) == (pod.key, True)


async def test_lines_are_copied(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        await pilot.press("y")
        assert at.app.copied == ["2026-09-21T14:00:02.000000000Z zk-2 again zk-2"]
        await pilot.press("up", "up", "y")
        assert at.app.copied[-1].endswith("zk-1 again zk-1")
        await pilot.press("shift+up", "shift+up", "y")
        assert [row.split(" ", 2)[2] for row in at.app.copied[-1].split("\n")] == [
            "again zk-0",
            "from zk-1",
            "again zk-1",
        ]
        await pilot.press("escape")
        assert at.pane.log_view.selected_range is None


async def test_shown_or_all_lines_are_saved_and_no_file_is_overwritten(
    world: World, session: Session, tmp_path: Path
) -> None:
    async with desk(world, session) as (at, pilot):
        await filled(at, pilot, line(9, "zk-9", "\tat \x1b[31mFoo"))
        await typed(pilot, "slash", "again", "enter")
        for name, more in (("shown", ()), ("all", ("tab",)), ("shown", ())):
            await pilot.press("w")
            at.app.query_one("Input").value = str(tmp_path / name)  # pyright: ignore[reportAttributeAccessIssue]
            await pilot.press(*more, "enter")
            await until(lambda name=name: (tmp_path / name).exists())
            await at.app.workers.wait_for_complete()
        assert [row.split(" ", 2)[2] for row in (tmp_path / "shown").read_text().splitlines()] == [
            f"again zk-{n}" for n in range(3)
        ]
        rows = (tmp_path / "all").read_text().splitlines()
        assert len(rows) == 7
        assert rows[-1].endswith("zk-9 \tat ␛[31mFoo")
        assert (tmp_path / "all").stat().st_mode & 0o77 == 0


async def test_elections_and_a_lost_quorum_are_marked_with_their_time(world: World, session: Session) -> None:
    async with desk(world, session) as (at, pilot):
        world.poll(ServerMode.LEADER, ServerMode.FOLLOWER, ServerMode.FOLLOWER, zxid=0xD_0000_0001)
        at.show()
        await until(lambda: len(at.texts) == 7)
        await pilot.pause()
        assert at.texts[-1] == "zk-0 was elected leader after zk-1, epoch 13"
        assert seen(at.pane.log_view)[6].startswith("14:13:20")


async def test_what_happened_leads_to_the_lines_of_its_time(world: World, tmp_path: Path) -> None:
    uid = "uid-zk-1"
    slow = "fsync-ing the write ahead log in SyncThread:1 took 4210ms which will"
    world.logs.past[uid] = [
        LogLine("zk-1", uid, format_log_stamp(WALL - 100 + n), HEAD.format("WARN", slow if n == 50 else f"line {n}"))
        for n in range(99)
    ]
    async with ZktuiApp(world.session(tmp_path)).run_test(size=(140, 40)) as pilot:
        await painted(pilot)
        await pilot.press("2", "i")
        await until(lambda: isinstance(pilot.app.screen, IncidentScreen))
        grid = pilot.app.screen.query_one(Grid)
        await until(lambda: len(grid.rows) == 1)
        assert grid.rows[0].cells[2].text == "waited for its disk: an fsync took 4210 ms"
        assert slow in pilot.app.screen.query_one(Page).text
        await pilot.press("enter")
        await until(lambda: isinstance(pilot.app.screen, MainScreen))
        view = pilot.app.screen.query_one(LogView)
        await until(lambda: len(view) == 49)
        assert "fsync-ing" in seen(view)[0]


async def test_long_lines_are_wrapped(world: World, session: Session) -> None:
    async with desk(world, session, size=(60, 16)) as (at, pilot):
        long = " ".join(f"word{n}" for n in range(40))
        await filled(at, pilot, *(line(n, text=f"{n} {long}") for n in range(30)))
        assert "word39" not in " ".join(seen(at.pane.log_view))
        await pilot.press("W")
        await pilot.pause()
        text = " ".join(seen(at.pane.log_view))
        assert "29 word0" in text
        assert seen(at.pane.log_view)[-1].endswith("word39") or "word39" in text.replace(" ", "")
        await pilot.press("home")
        await pilot.pause()
        assert "from zk-0" in seen(at.pane.log_view)[0]
        await pilot.press("W")
        await pilot.pause()
        assert "word39" not in " ".join(seen(at.pane.log_view))


KEYS = ("up", "down", "pageup", "pagedown", "home", "end", "shift+up", "shift+down")


@pytest.mark.parametrize("seed", range(6))
async def test_no_order_of_keys_loses_the_view(seed: int) -> None:
    """Whatever is pressed while lines come, go and are chosen, every row can be painted."""
    chance = random.Random(seed)
    view = LogView(60)
    app = PaneApp(view)
    faults: list[str] = []
    view.record_failure = lambda what, error: faults.append(f"{what}: {error!r}")  # pyright: ignore[reportAttributeAccessIssue]
    async with app.run_test(size=(50, 12)) as pilot:
        view.focus()
        number = 0
        for _ in range(80):
            match chance.randrange(8):
                case 0:
                    view.update_filter(SearchQuery(chance.choice(("", "1", "~[13]$", "nothing"))))
                case 1:
                    view.find(SearchQuery(chance.choice(("", "2", "~^line"))))
                case 2:
                    view.go_to_match(chance.choice((-1, 1)))
                case 3:
                    view.toggle_wrap()
                case 4 | 5:
                    count = chance.choice((1, 5, 70))
                    view.extend(
                        [
                            line(n, text=f"line {n} " + "x" * chance.choice((0, 90)))
                            for n in range(number, number + count)
                        ]
                    )
                    number += count
                case _:
                    await pilot.press(chance.choice(KEYS))
            rows = seen(view)
            assert not any("can't be shown" in row for row in rows)
        await pilot.pause()
    assert faults == []


def test_stamps_of_markers_are_those_of_the_clock() -> None:
    assert format_log_stamp(WALL) == "2026-09-21T14:13:20Z"
    assert isinstance(LogView(), Widget)
