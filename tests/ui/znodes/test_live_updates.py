"""Tests for the tree and the value view while znodes are created, changed and deleted, or no server responds."""

import asyncio
import json
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.ui.fakes import FakeWorld
from tests.ui.pane_app import read_lines, type_text
from tests.ui.znodes.driver import open_znode_pane, wait_for_toasts
from tests.waiting import wait_until
from zktui.core.interfaces import BrowserError
from zktui.core.zookeeper.types import ServerMode
from zktui.session import Session
from zktui.tui.widgets.prompt import PromptInput
from zktui.tui.znodes import controller
from zktui.tui.znodes.pane import LOADING_DELAY, SELECT_DEBOUNCE
from zktui.tui.znodes.value import CHANGE_MARK

pytestmark = pytest.mark.slow


@pytest.mark.smoke
async def test_deleted_znode_stays_under_cursor_with_last_value(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=mine", "/b=other") as (driver, pilot):
        await driver.press(pilot, "down")
        del world.znodes.data["/a"]
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert driver.tree.cursor == "/a"
        assert driver.read_rows()[1:] == ["    a  deleted", "    b  5 B"]
        assert read_lines(driver.data_view)[0] == " mine"
        assert driver.get_title("data").startswith("/a · deleted") and driver.get_title("data").endswith("v0 · 4 B")
        await driver.press(pilot, "down", "r")
        assert driver.read_rows()[1:] == ["    b  5 B"]
        assert driver.tree.cursor == "/b"


async def test_znode_missing_from_new_listing_stays_under_cursor(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=mine", "/b/c=deep", "/d") as (driver, pilot):
        await driver.press(pilot, "down", "down", "right", "right")
        for path in ("/b", "/b/c"):
            del world.znodes.data[path]
        await driver.press(pilot, "r")
        assert driver.tree.cursor == "/b/c"
        assert driver.read_rows()[1:] == ["    a  4 B", "    b  deleted", "      c  deleted", "    d"]
        assert read_lines(driver.data_view)[0] == " deep"


async def test_recreated_znode_is_no_longer_marked_deleted(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=mine", "/b") as (driver, pilot):
        await driver.press(pilot, "down")
        del world.znodes.data["/a"]
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        world.znodes.put("/a", b"again")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert driver.read_rows()[1:] == ["    a  5 B", "    b"]


async def test_new_children_appear_while_parent_is_out_of_view(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *(f"/app/{n}" for n in range(0, 200, 2))) as (driver, pilot):
        await driver.press(pilot, "down", "right", "G", "up", "pageup", "pageup")
        assert "app" not in "".join(driver.read_rows()), "the parent is out of view"
        middle = int(driver.tree.cursor.rpartition("/")[2]) + 1
        world.znodes.put(f"/app/{middle}")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert f"      {middle}" in driver.read_rows()


async def test_long_child_list_is_relisted_only_after_backoff(
    world: FakeWorld, session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(controller, "MAX_AUTO_LIST", 5)
    monkeypatch.setattr(controller, "time", SimpleNamespace(monotonic=count().__next__))  # a listing takes a second
    async with open_znode_pane(world, session, *(f"/queue/{n}" for n in range(6))) as (driver, pilot):
        await driver.press(pilot, "down", "right", "down", "enter")
        monkeypatch.setattr(controller, "RELIST_BACKOFF_FACTOR", 1e9)
        await driver.press(pilot, "r")
        world.znodes.put("/queue/6")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert driver.read_rows()[1] == "  ▾ queue (7, 6 listed)", "children are not relisted during the backoff"
        monkeypatch.setattr(controller, "RELIST_BACKOFF_FACTOR", 0)
        await driver.press(pilot, "r")
        world.znodes.put("/queue/7")
        driver.pane.recheck()
        await driver.wait_for_idle(pilot)
        assert driver.read_rows()[1] == "  ▾ queue (8)"
        assert driver.read_rows()[-1] == "      7"


async def test_filter_moves_cursor_to_matches_and_escape_restores_it(world: FakeWorld, session: Session) -> None:
    paths = [f"/{kind}-{n}" for kind in ("old", "warm") for n in range(100)]
    async with open_znode_pane(world, session, *paths) as (driver, pilot):
        await driver.press(pilot, "G", "slash")
        await type_text(pilot, "old")
        await driver.wait_for_idle(pilot)
        assert driver.read_rows()[:3] == ["▾ / (200)", "    old-0", "    old-1"]
        assert driver.tree.cursor == "/old-0"
        await driver.press(pilot, "escape")
        assert driver.tree.cursor == "/warm-99"


async def test_previous_value_is_not_shown_while_next_znode_loads(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=mine", "/b=other") as (driver, pilot):
        await driver.press(pilot, "down")
        world.znodes.gate.clear()
        await pilot.press("down")
        await wait_until(lambda: driver.read_notice() == "Reading…", "the loading notice")
        assert driver.get_title("data") == "/b"
        world.poll(ServerMode.UNREACHABLE, ServerMode.UNREACHABLE, ServerMode.UNREACHABLE)
        driver.show()
        assert driver.read_notice().startswith("⚠ No member")
        world.znodes.gate.set()
        await driver.wait_for_idle(pilot)
        assert read_lines(driver.data_view)[0] == " other"


async def test_late_loading_notice_does_not_replace_the_value(world, session):
    async with open_znode_pane(world, session, "/a=mine") as (driver, pilot):
        reply = world.znodes.block_requests("get")
        driver.tree.go_to("/a")
        await asyncio.sleep(SELECT_DEBOUNCE + LOADING_DELAY / 2)

        # The pane is busy while the notice falls due and the value arrives.
        pane_is_free = asyncio.Event()
        driver.pane.call_later(pane_is_free.wait)
        await asyncio.sleep(LOADING_DELAY)
        reply.set()
        await wait_until(lambda: driver.pane.value == ("/a", b"mine"), "the value")
        pane_is_free.set()
        await driver.wait_for_idle(pilot)

        assert read_lines(driver.data_view)[0] == " mine"


async def test_loading_notice_does_not_outlast_its_ensemble(world, session):
    async with open_znode_pane(world, session, "/a=mine") as (driver, _):
        world.znodes.block_requests("get")
        driver.tree.go_to("/a")
        await asyncio.sleep(SELECT_DEBOUNCE + LOADING_DELAY / 2)

        driver.pane.show(None)
        await asyncio.sleep(SELECT_DEBOUNCE + 2 * LOADING_DELAY)

        assert driver.read_notice() == "No ensemble to browse."


async def test_selected_znode_does_not_wait_for_background_reads(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *(f"/{n}=x" for n in range(15))) as (driver, pilot):
        stat_gate = world.znodes.block_requests("stat")
        driver.pane.recheck()
        await pilot.press("down")
        await wait_until(lambda: driver.get_title("data").startswith("/0 · text"), "the selected value")
        stat_gate.set()
        await driver.wait_for_idle(pilot)


async def test_numeric_names_sort_numerically(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *(f"/{n}" for n in (1, 10, 9, 2))) as (driver, _):
        assert driver.read_rows()[1:] == ["    1", "    2", "    9", "    10"]


async def test_truncated_name_keeps_sequence_number(world: FakeWorld, session: Session) -> None:
    name = "_c_6b2f51de-7d0c-4c3e-9d55-2a7c0c0f6a51-lock-0000000123"
    async with open_znode_pane(world, session, f"/locks/{name}=owner", size=(80, 20)) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right")
        row = driver.read_rows()[2]
        assert row.strip().startswith("_c_")
        assert row.endswith("-0000000123  5 B")
        assert "0000000123" in driver.get_title("tree")
        assert "0000000123" in driver.get_title("data")


async def test_go_to_reaches_child_of_unlistable_parent(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/secret/open=yes", "/x", size=(140, 20)) as (driver, pilot):
        world.znodes.list_errors["/secret"] = BrowserError("/secret: not permitted by its ACL")
        await pilot.press("g")
        await type_text(pilot, "secret/open")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/secret/open"
        assert read_lines(driver.data_view)[0] == " yes"
        assert driver.read_rows()[1:4] == [
            "  ▾ secret (1)",
            "      open  3 B",
            "    ⚠ /secret: not permitted by its ACL (press r to retry)",
        ]


async def test_zero_ephemeral_owner_is_not_assumed_persistent(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=x") as (driver, pilot):
        await driver.press(pilot, "down", "s")
        row = next(row for row in read_lines(driver.data_view) if "ephemeralOwner" in row)
        assert row.split(maxsplit=1)[1] == "0x0: persistent, container or TTL"


async def test_value_is_copied_exactly(world: FakeWorld, session: Session) -> None:
    text = '{"a": "ü\t"}\r\n\n\x1b[31m'
    async with open_znode_pane(world, session, size=(120, 20)) as (driver, pilot):
        world.znodes.data |= {"/a": text.encode(), "/b": b"\xff\x00", "/c": b""}
        await driver.press(pilot, "r", "down", "Y")
        assert driver.app.copied == [text]
        driver.data_view.focus()
        await driver.press(pilot, "y")
        assert driver.app.copied == [text, text]
        driver.pane.focus()
        await driver.press(pilot, "down", "Y", "down", "Y")
        assert driver.app.copied == [text, text, "ff00"]


async def test_mouse_drag_and_ctrl_c_do_not_clear_clipboard(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=x") as (driver, pilot):
        await driver.press(pilot, "down", "y")
        for view in (driver.data_view, driver.tree):
            await pilot.mouse_down(view, offset=(1, 0))
            await pilot.hover(view, offset=(8, 1))
            await pilot.mouse_up(view, offset=(8, 1))
            await pilot.press("ctrl+c")
        assert "" not in driver.app.copied


async def test_changed_lines_and_znodes_are_marked(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/a=one\ntwo", "/b=x") as (driver, pilot):
        await driver.press(pilot, "down")
        assert not any(CHANGE_MARK in row for row in (*read_lines(driver.tree), *read_lines(driver.data_view)))
        world.znodes.put("/a", b"one\n2\nthree")
        world.znodes.put("/new")
        await driver.press(pilot, "r")
        assert [row[:1] for row in read_lines(driver.data_view)[:3]] == [" ", CHANGE_MARK, CHANGE_MARK]
        assert [row[:1] for row in read_lines(driver.tree)[1:4]] == [CHANGE_MARK, " ", CHANGE_MARK]


async def test_large_json_value_is_formatted_completely(world: FakeWorld, session: Session) -> None:
    world.znodes.put("/long", json.dumps([{"n": n, "text": "x" * 80} for n in range(9_000)]).encode())
    async with open_znode_pane(world, session) as (driver, pilot):
        await driver.press(pilot, "down")
        assert driver.get_title("data").startswith("/long · json · v0")
        assert driver.data_view.virtual_size.height == 9_000 * 4 + 2


async def test_value_is_saved_only_to_new_private_file(world: FakeWorld, session: Session, tmp_path: Path) -> None:
    async with open_znode_pane(world, session) as (driver, pilot):
        world.znodes.data |= {"/a": b"\x00exact\r\n"}
        await driver.press(pilot, "r", "down", "w")
        field = driver.app.query_one(PromptInput)
        assert field.value == "~/a"
        field.value = str(tmp_path / "kept")
        await pilot.press("enter")
        await wait_until((tmp_path / "kept").exists, "the file")
        assert (await wait_for_toasts(pilot))[0].startswith("Saved 8 B to ")
        assert (tmp_path / "kept").read_bytes() == b"\x00exact\r\n"
        assert (tmp_path / "kept").stat().st_mode & 0o777 == 0o600
        world.znodes.put("/a", b"other")
        await driver.press(pilot, "r", "w")
        field.value = str(tmp_path / "kept")
        await pilot.press("enter")
        await wait_until(lambda: "File exists" in driver.read_screen(), "the error message")
        assert (tmp_path / "kept").read_bytes() == b"\x00exact\r\n"


async def test_go_to_passes_parent_whose_stat_is_denied(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/secret/a/secret=yes", size=(200, 20)) as (driver, pilot):
        world.znodes.errors["/secret"] = BrowserError("/secret: not permitted by its ACL", denied=True)
        await pilot.press("g")
        await type_text(pilot, "secret/a/secret")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/secret/a/secret"
        assert read_lines(driver.data_view)[0] == " yes"
        await driver.press(pilot, "up", "up")
        assert "3.8.4" in driver.read_screen() and "Press L to log in" in driver.read_screen()
