"""Tests for navigating to a znode with path completion, bookmarks and the back key."""

from textual.widgets import Input

from tests.ui.fakes import FakeWorld
from tests.ui.pane_app import type_text
from tests.ui.znodes.driver import open_znode_pane
from tests.waiting import wait_until
from zktui.session import Session

PATHS = ("/brokers/ids/0", "/brokers/ids/10", "/brokers/topics", "/brokers-old", "/config")


async def test_tab_completes_path_by_level_and_cycles_through_candidates(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *PATHS) as (driver, pilot):
        field = driver.app.query_one(Input)
        await pilot.press("g")
        await type_text(pilot, "bro")
        for text in ("/brokers", "/brokers/", "/brokers-old/", "/brokers/"):
            await pilot.press("tab")
            await wait_until(lambda text=text: field.value == text, f"the completion {text} (was {field.value})")
        await type_text(pilot, "i")
        await pilot.press("tab")
        await wait_until(lambda: field.value == "/brokers/ids/", "the single completion")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/brokers/ids"


async def test_back_returns_to_previous_znode(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *PATHS) as (driver, pilot):
        assert "back" not in driver.list_footer_hints()
        await driver.press(pilot, "down", "g")
        await type_text(pilot, "/brokers/ids/10")
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/brokers/ids/10"
        await driver.press(pilot, "backspace")
        assert driver.tree.cursor == "/brokers"


async def test_bookmarks_persist_across_restarts(world: FakeWorld, session: Session) -> None:
    session.settings.state_dir.mkdir(parents=True, exist_ok=True)
    (session.settings.state_dir / "bookmarks.json").write_text("[" * 1_000_000)  # a damaged file is replaced
    async with open_znode_pane(world, session, *PATHS) as (driver, pilot):
        await driver.press(pilot, "down", "right", "right", "asterisk")
        assert driver.tree.cursor == "/brokers/ids"
    async with open_znode_pane(world, session, *PATHS) as (driver, pilot):
        await driver.press(pilot, "g", "up", "enter")
        assert driver.tree.cursor == "/brokers/ids"
        await driver.press(pilot, "asterisk")
    async with open_znode_pane(world, session, *PATHS) as (driver, pilot):
        await driver.press(pilot, "g", "up")
        assert driver.app.query_one(Input).value == "/", "the removed bookmark is no longer suggested"
