"""Tests that input reaches the intended widget in a burst, when pasted, and after Tab or a click."""

import pytest
from textual import events
from textual.widgets import Input

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import wait_for_paint
from tests.ui.pane_app import PaneApp
from tests.ui.znodes.driver import open_znode_pane, send_burst, wait_for_toasts
from tests.waiting import wait_until
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.logs.pane import LogPane

KAFKA_PATHS = ("/brokers/ids/0={}", "/brokers/ids/1", "/brokers/topics/a", "/zookeeper")


async def test_burst_after_g_fills_prompt_and_keys_work_after_enter(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        send_burst(pilot, "gbrokers/ids/1\ns")
        await wait_until(lambda: driver.get_title("data") == "/brokers/ids/1 · stat", "the stat view")


async def test_burst_after_slash_fills_filter(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, "/alpha", "/beta", "/gamma") as (driver, pilot):
        send_burst(pilot, "/gam\ng")
        await wait_until(lambda: driver.read_rows()[1:3] == ["    gamma", "  1 of 3 match “gam”"], "the filtered rows")
        await wait_until(lambda: "go to" in driver.read_screen(), "the next prompt")


@pytest.mark.parametrize(("keys", "path"), [("j/gam\ny", "/gamma"), ("g/beta\ny", "/beta"), ("j/gam\x1by", "/alpha")])
async def test_key_right_after_a_prompt_acts_on_the_znode_that_it_selects(world, session, keys, path):
    async with open_znode_pane(world, session, "/alpha", "/beta", "/gamma") as (_, pilot):
        send_burst(pilot, keys)
        assert await wait_for_toasts(pilot) == [f"Copied '{path}'"]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("keys", ["/node-3\ny", "/node-2\x1b/node-3\ny"])
async def test_key_right_after_a_filter_acts_on_the_matching_row(world, session, keys):
    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("n")
        send_burst(pilot, keys)
        await pilot.pause()
        assert pilot.app.clipboard == "node-3"


async def test_path_pasted_after_g_replaces_prefilled_path(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "down", "right", "g")
        pilot.app.post_message(events.Paste("/zookeeper\n"))
        await driver.press(pilot, "enter")
        assert driver.tree.cursor == "/zookeeper"


async def test_absolute_path_typed_after_g_replaces_prefilled_path(world: FakeWorld, session: Session) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "down", "right")
        send_burst(pilot, "g/zookeeper\n")
        await wait_until(lambda: driver.tree.cursor == "/zookeeper", "the cursor to reach /zookeeper")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("key", ["slash", "g"])
async def test_znode_pane_keys_work_after_prompt_loses_focus(world: FakeWorld, session: Session, key: str) -> None:
    async with open_znode_pane(world, session, *KAFKA_PATHS) as (driver, pilot):
        await driver.press(pilot, "slash", "shift+tab")  # in the prompt of g, Tab completes the path
        assert not isinstance(driver.app.focused, Input)
        assert "refresh" in driver.list_footer_hints()
        await driver.press(pilot, key)
        await pilot.click(driver.data_view)
        await driver.wait_for_idle(pilot)
        assert "refresh" in driver.list_footer_hints()
        driver.pane.focus()
        await driver.press(pilot, "down", "y")
        assert await wait_for_toasts(pilot) == ["Copied '/brokers'"]


@pytest.mark.parametrize("key", ["slash", "s"])
async def test_log_pane_keys_work_after_prompt_loses_focus(world: FakeWorld, session: Session, key: str) -> None:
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
