"""What is typed goes where it was meant to go: in one burst, pasted, and with Tab or the mouse in between."""

from __future__ import annotations

import pytest
from textual import events
from textual.widgets import Input

from tests.ui.fakes import World
from tests.ui.pane_app import PaneApp, until
from tests.ui.znodes.driver import burst, desk, told
from zktui.session import Session
from zktui.tui.logs.pane import LogPane

KAFKA = ("/brokers/ids/0={}", "/brokers/ids/1", "/brokers/topics/a", "/zookeeper")


async def test_a_burst_after_g_goes_into_the_question_and_what_follows_enter_is_a_key_again(
    world: World, session: Session
) -> None:
    async with desk(world, session, *KAFKA) as (at, pilot):
        burst(pilot, "gbrokers/ids/1\ns")
        await until(lambda: at.title("data") == "/brokers/ids/1 · stat", "the stat of the znode gone to")


async def test_a_burst_after_slash_filters(world: World, session: Session) -> None:
    async with desk(world, session, "/alpha", "/beta", "/gamma") as (at, pilot):
        burst(pilot, "/gam\ng")
        await until(lambda: at.rows()[1:3] == ["    gamma", "  1 of 3 match “gam”"], "the one that matches")
        assert "go to" in at.screen_text()


async def test_a_path_pasted_after_g_is_taken_as_it_is(world: World, session: Session) -> None:
    async with desk(world, session, *KAFKA) as (at, pilot):
        await at.press(pilot, "down", "right", "g")
        pilot.app.post_message(events.Paste("/zookeeper\n"))
        await at.press(pilot, "enter")
        assert at.tree.cursor == "/zookeeper"


async def test_an_absolute_path_typed_after_what_stands_there_is_taken_as_it_is(world: World, session: Session) -> None:
    async with desk(world, session, *KAFKA) as (at, pilot):
        await at.press(pilot, "down", "right")
        burst(pilot, "g/zookeeper\n")
        await until(lambda: at.tree.cursor == "/zookeeper", "the znode gone to")


@pytest.mark.parametrize("key", ["slash", "g"])
async def test_the_panes_keys_work_after_tab_or_a_click_left_its_question(
    world: World, session: Session, key: str
) -> None:
    async with desk(world, session, *KAFKA) as (at, pilot):
        await at.press(pilot, "slash", "shift+tab")  # after g it completes
        assert not isinstance(at.app.focused, Input)
        assert "refresh" in at.offered()
        await at.press(pilot, key)
        await pilot.click(at.data_view)
        await at.settle(pilot)
        assert "refresh" in at.offered()
        at.pane.focus()
        await at.press(pilot, "down", "y")
        assert await told(pilot) == ["Copied '/brokers'"]


@pytest.mark.parametrize("key", ["slash", "s"])
async def test_so_do_those_of_the_log(world: World, session: Session, key: str) -> None:
    pane = LogPane(session)
    app = PaneApp(pane)
    async with app.run_test() as pilot:
        pane.show(world.store.get_view().ensembles[0])
        pane.focus()
        await pilot.press(key)
        pane.log_view.focus()
        await pilot.pause()
        assert pane.log_view.follow
        await pilot.press("space")
        assert not pane.log_view.follow
