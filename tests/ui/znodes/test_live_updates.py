"""The tree and the value while znodes come, change and go, and while nobody answers."""

from __future__ import annotations

import json
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.ui.fakes import World
from tests.ui.pane_app import seen, type_in, until
from tests.ui.znodes.driver import desk, told
from zktui.core.interfaces import BrowserError
from zktui.core.zookeeper.types import ServerMode
from zktui.session import Session
from zktui.tui.widgets.prompt import PromptInput
from zktui.tui.znodes import controller as browsing
from zktui.tui.znodes.value import CHANGE_MARK


async def test_a_deleted_znode_stays_under_the_cursor_with_its_last_value(world: World, session: Session) -> None:
    async with desk(world, session, "/a=mine", "/b=other") as (at, pilot):
        await at.press(pilot, "down")
        del world.trees.data["/a"]
        at.pane.recheck()
        await at.settle(pilot)
        assert at.tree.cursor == "/a"
        assert at.rows()[1:] == ["    a  deleted", "    b  5 B"]
        assert seen(at.data_view)[0] == " mine"
        assert at.title("data") == "/a · deleted; its last value · text · v0 · 4 B"
        await at.press(pilot, "down", "r")
        assert at.rows()[1:] == ["    b  5 B"]
        assert at.tree.cursor == "/b"


async def test_so_does_one_that_a_new_list_no_longer_has(world: World, session: Session) -> None:
    async with desk(world, session, "/a=mine", "/b/c=deep", "/d") as (at, pilot):
        await at.press(pilot, "down", "down", "right", "right")
        for path in ("/b", "/b/c"):
            del world.trees.data[path]
        await at.press(pilot, "r")
        assert at.tree.cursor == "/b/c"
        assert at.rows()[1:] == ["    a  4 B", "    b  deleted", "      c  deleted", "    d"]
        assert seen(at.data_view)[0] == " deep"


async def test_one_that_is_made_again_is_no_longer_called_deleted(world: World, session: Session) -> None:
    async with desk(world, session, "/a=mine", "/b") as (at, pilot):
        await at.press(pilot, "down")
        del world.trees.data["/a"]
        at.pane.recheck()
        await at.settle(pilot)
        world.trees.put("/a", b"again")
        at.pane.recheck()
        await at.settle(pilot)
        assert at.rows()[1:] == ["    a  5 B", "    b"]


async def test_children_that_come_in_the_middle_of_the_view_show_up(world: World, session: Session) -> None:
    async with desk(world, session, *(f"/app/{n}" for n in range(0, 200, 2))) as (at, pilot):
        await at.press(pilot, "down", "right", "G", "up", "pageup", "pageup")
        assert "app" not in "".join(at.rows()), "the znode that lists them is out of view"
        middle = int(at.tree.cursor.rpartition("/")[2]) + 1
        world.trees.put(f"/app/{middle}")
        at.pane.recheck()
        await at.settle(pilot)
        assert f"      {middle}" in at.rows()


async def test_a_long_list_follows_its_count(world: World, session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(browsing, "MAX_AUTO_LIST", 5)
    monkeypatch.setattr(browsing, "time", SimpleNamespace(monotonic=count().__next__))  # a listing takes a second
    async with desk(world, session, *(f"/queue/{n}" for n in range(6))) as (at, pilot):
        await at.press(pilot, "down", "right", "down", "enter")
        monkeypatch.setattr(browsing, "RELIST_BACKOFF_FACTOR", 1e9)
        await at.press(pilot, "r")
        world.trees.put("/queue/6")
        at.pane.recheck()
        await at.settle(pilot)
        assert at.rows()[1] == "  ▾ queue (7, 6 listed)", "it is not read again and again"
        monkeypatch.setattr(browsing, "RELIST_BACKOFF_FACTOR", 0)
        await at.press(pilot, "r")
        world.trees.put("/queue/7")
        at.pane.recheck()
        await at.settle(pilot)
        assert at.rows()[1] == "  ▾ queue (8)"
        assert at.rows()[-1] == "      7"


async def test_a_filter_shows_its_matches_wherever_the_cursor_was(world: World, session: Session) -> None:
    paths = [f"/{kind}-{n}" for kind in ("old", "warm") for n in range(100)]
    async with desk(world, session, *paths) as (at, pilot):
        await at.press(pilot, "G", "slash")
        await type_in(pilot, "old")
        await at.settle(pilot)
        assert at.rows()[:3] == ["▾ / (200)", "    old-0", "    old-1"]
        assert at.tree.cursor == "/old-0"
        await at.press(pilot, "escape")
        assert at.tree.cursor == "/warm-99"


async def test_while_nobody_answers_the_value_of_another_znode_does_not_stand_beside_the_name(
    world: World, session: Session
) -> None:
    async with desk(world, session, "/a=mine", "/b=other") as (at, pilot):
        await at.press(pilot, "down")
        world.trees.gate.clear()
        await pilot.press("down")
        await until(lambda: at.data_view.notice == "Reading…", "the word that it is being read")
        assert at.title("data") == "/b"
        world.poll(ServerMode.UNREACHABLE, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE)
        at.show()
        assert at.data_view.notice.startswith("⚠ No member serves.")
        world.trees.gate.set()
        await at.settle(pilot)
        assert seen(at.data_view)[0] == " other"


async def test_the_chosen_znode_waits_for_no_other(world: World, session: Session) -> None:
    async with desk(world, session, *(f"/{n}=x" for n in range(15))) as (at, pilot):
        held = world.trees.hold("stat")
        at.pane.recheck()
        await pilot.press("down")
        await until(lambda: at.title("data").startswith("/0 · text"), "the chosen value")
        held.set()
        await at.settle(pilot)


async def test_numbers_sort_as_numbers(world: World, session: Session) -> None:
    async with desk(world, session, *(f"/{n}" for n in (1, 10, 9, 2))) as (at, _):
        assert at.rows()[1:] == ["    1", "    2", "    9", "    10"]


async def test_a_long_name_keeps_the_number_at_its_end(world: World, session: Session) -> None:
    name = "_c_6b2f51de-7d0c-4c3e-9d55-2a7c0c0f6a51-lock-0000000123"
    async with desk(world, session, f"/locks/{name}=owner", size=(80, 20)) as (at, pilot):
        await at.press(pilot, "down", "right", "right")
        row = at.rows()[2]
        assert row.strip().startswith("_c_")
        assert row.endswith("lock-0000000123  5 B")
        assert "0000000123" in at.title("tree")
        assert "0000000123" in at.title("data")


async def test_children_of_an_unreadable_parent_can_be_gone_to(world: World, session: Session) -> None:
    async with desk(world, session, "/secret/open=yes", "/x", size=(140, 20)) as (at, pilot):
        world.trees.unlisted["/secret"] = BrowserError("/secret: not permitted by its ACL")
        await pilot.press("g")
        await type_in(pilot, "secret/open")
        await at.press(pilot, "enter")
        assert at.tree.cursor == "/secret/open"
        assert seen(at.data_view)[0] == " yes"
        assert at.rows()[1:4] == [
            "  ▾ secret (1)",
            "      open  3 B",
            "    ⚠ /secret: not permitted by its ACL (r reads again)",
        ]


async def test_it_is_not_said_that_a_znode_is_persistent_when_that_is_not_known(world: World, session: Session) -> None:
    async with desk(world, session, "/a=x") as (at, pilot):
        await at.press(pilot, "down", "s")
        row = next(row for row in seen(at.data_view) if "ephemeralOwner" in row)
        assert row.split(maxsplit=1)[1] == "0x0: persistent, container or TTL"


async def test_the_value_is_copied_exactly(world: World, session: Session) -> None:
    text = '{"a": "ü\t"}\r\n\n\x1b[31m'
    async with desk(world, session, size=(120, 20)) as (at, pilot):
        world.trees.data |= {"/a": text.encode(), "/b": b"\xff\x00", "/c": b""}
        await at.press(pilot, "r", "down", "Y")
        assert at.app.copied == [text]
        at.data_view.focus()
        await at.press(pilot, "y")
        assert at.app.copied == [text, text]
        at.pane.focus()
        await at.press(pilot, "down", "Y", "down", "Y")
        assert at.app.copied == [text, text, "ff00"]


async def test_a_mouse_over_the_rows_and_ctrl_c_leave_the_clipboard_alone(world: World, session: Session) -> None:
    async with desk(world, session, "/a=x") as (at, pilot):
        await at.press(pilot, "down", "y")
        for view in (at.data_view, at.tree):
            await pilot.mouse_down(view, offset=(1, 0))
            await pilot.hover(view, offset=(8, 1))
            await pilot.mouse_up(view, offset=(8, 1))
            await pilot.press("ctrl+c")
        assert "" not in at.app.copied


async def test_lines_and_znodes_that_changed_are_marked(world: World, session: Session) -> None:
    async with desk(world, session, "/a=one\ntwo", "/b=x") as (at, pilot):
        await at.press(pilot, "down")
        assert not any(CHANGE_MARK in row for row in (*seen(at.tree), *seen(at.data_view)))
        world.trees.put("/a", b"one\n2\nthree")
        world.trees.put("/new")
        await at.press(pilot, "r")
        assert [row[:1] for row in seen(at.data_view)[:3]] == [" ", CHANGE_MARK, CHANGE_MARK]
        assert [row[:1] for row in seen(at.tree)[1:4]] == [CHANGE_MARK, " ", CHANGE_MARK]


async def test_a_long_value_is_laid_out_beside_the_screen(world: World, session: Session) -> None:
    world.trees.put("/long", json.dumps([{"n": n, "text": "x" * 80} for n in range(9_000)]).encode())
    async with desk(world, session) as (at, pilot):
        await at.press(pilot, "down")
        assert at.title("data").startswith("/long · json · v0")
        assert len(at.data_view.rows) == 9_000 * 4 + 2


async def test_a_value_is_saved_to_a_new_file_alone(world: World, session: Session, tmp_path: Path) -> None:
    async with desk(world, session) as (at, pilot):
        world.trees.data |= {"/a": b"\x00exact\r\n"}
        await at.press(pilot, "r", "down", "w")
        field = at.app.query_one(PromptInput)
        assert field.value == "~/a"
        field.value = str(tmp_path / "kept")
        await pilot.press("enter")
        await until((tmp_path / "kept").exists, "the file")
        assert (await told(pilot))[0].startswith("Saved 8 B to ")
        assert (tmp_path / "kept").read_bytes() == b"\x00exact\r\n"
        assert (tmp_path / "kept").stat().st_mode & 0o777 == 0o600
        world.trees.put("/a", b"other")
        await at.press(pilot, "r", "w")
        field.value = str(tmp_path / "kept")
        await pilot.press("enter")
        await until(lambda: "File exists" in at.screen_text(), "the reason")
        assert (tmp_path / "kept").read_bytes() == b"\x00exact\r\n"


async def test_go_to_passes_a_parent_whose_stat_is_denied(world: World, session: Session) -> None:
    async with desk(world, session, "/secret/a/secret=yes", size=(200, 20)) as (at, pilot):
        world.trees.errors["/secret"] = BrowserError("/secret: not permitted by its ACL", denied=True)
        await pilot.press("g")
        await type_in(pilot, "secret/a/secret")
        await at.press(pilot, "enter")
        assert at.tree.cursor == "/secret/a/secret"
        assert seen(at.data_view)[0] == " yes"
        await at.press(pilot, "up", "up")
        assert "reports no changes to znodes that your login cannot read" in at.screen_text()
