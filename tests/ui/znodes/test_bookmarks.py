"""Ways to a znode: completion, bookmarks, and back."""

from __future__ import annotations

from textual.widgets import Input

from tests.ui.fakes import World
from tests.ui.pane_app import type_in, until
from tests.ui.znodes.driver import desk
from zktui.session import Session

PATHS = ("/brokers/ids/0", "/brokers/ids/10", "/brokers/topics", "/brokers-old", "/config")


async def test_tab_completes_a_path_level_by_level_and_turns_through_the_rest(world: World, session: Session) -> None:
    async with desk(world, session, *PATHS) as (at, pilot):
        field = at.app.query_one(Input)
        await pilot.press("g")
        await type_in(pilot, "bro")
        for text in ("/brokers", "/brokers/", "/brokers-old/", "/brokers/"):
            await pilot.press("tab")
            await until(lambda text=text: field.value == text, f"{text}, not {field.value}")
        await type_in(pilot, "i")
        await pilot.press("tab")
        await until(lambda: field.value == "/brokers/ids/", "the only one")
        await at.press(pilot, "enter")
        assert at.tree.cursor == "/brokers/ids"


async def test_back_returns_to_where_one_went_from(world: World, session: Session) -> None:
    async with desk(world, session, *PATHS) as (at, pilot):
        assert "back" not in at.offered()
        await at.press(pilot, "down", "g")
        await type_in(pilot, "/brokers/ids/10")
        await at.press(pilot, "enter")
        assert at.tree.cursor == "/brokers/ids/10"
        await at.press(pilot, "backspace")
        assert at.tree.cursor == "/brokers"


async def test_bookmarks_are_offered_also_by_the_next_program(world: World, session: Session) -> None:
    async with desk(world, session, *PATHS) as (at, pilot):
        await at.press(pilot, "down", "right", "right", "asterisk")
        assert at.tree.cursor == "/brokers/ids"
    async with desk(world, session, *PATHS) as (at, pilot):
        await at.press(pilot, "g", "up", "enter")
        assert at.tree.cursor == "/brokers/ids"
        await at.press(pilot, "asterisk", "home", "g")
        assert "known places" not in " ".join(at.offered()) or at.app.query_one(Input).value == "/"
