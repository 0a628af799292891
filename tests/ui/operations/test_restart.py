"""The restart of a member by keys, with the real service on a simulated cluster."""

import asyncio
import dataclasses
from contextlib import asynccontextmanager

import pytest

from tests.ui.helpers import read_screen, wait_for_paint, wait_until
from tests.ui.maintenance.simulated_store import sync_store
from tests.ui.operations.driver import NARROW, open_confirmation
from tests.unit.operations.restart.harness import RestartHarness
from zktui.readers.store import Store
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.widgets.confirm import ConfirmScreen


@pytest.fixture
async def harness(tmp_path):
    return RestartHarness(tmp_path)


@asynccontextmanager
async def open_app(session, harness):
    """Show the simulated cluster, whose time passes by itself."""
    store = Store(harness.clock)
    sync_store(store, harness)
    session = dataclasses.replace(session, store=store, clock=harness.clock, objects=harness.objects)
    vars(session)["restarts"] = harness.service

    async def pass_time():
        while True:
            await harness.let_pass(0.5)
            await asyncio.sleep(0.01)

    time = asyncio.create_task(pass_time())
    try:
        async with ZktuiApp(session).run_test(size=NARROW) as pilot:
            await wait_for_paint(pilot)
            yield pilot
    finally:
        time.cancel()


async def open_review(pilot, *keys):
    await pilot.press(*keys, "R")
    await wait_until(pilot, lambda: "Evicts pod" in read_screen(pilot))


@pytest.mark.parametrize("keys", [("down",), ("down", "enter")], ids=["row", "details"])
async def test_selected_member_is_evicted_after_the_confirmation(session, harness, keys):
    async with open_app(session, harness) as pilot:
        await open_review(pilot, *keys)
        await open_confirmation(pilot)
        assert harness.evicted == []

        await pilot.press("y")
        await wait_until(pilot, lambda: "Elections" in read_screen(pilot))
        assert "zk-1 rejoined" in read_screen(pilot)
    assert harness.evicted == ["zk-1"]


async def test_guarded_context_needs_its_name(session, harness):
    async with open_app(session, harness) as pilot:
        pilot.app.guard_confirmation = "prod"
        await open_review(pilot)
        await open_confirmation(pilot)
        await pilot.press("y", "enter")
        assert isinstance(pilot.app.screen, ConfirmScreen)
        assert harness.evicted == []

        await pilot.press("backspace", *"prod", "enter")
        await wait_until(pilot, lambda: harness.evicted == ["zk-0"])


@pytest.mark.parametrize("keys", [(), ("enter",)], ids=["row", "details"])
async def test_key_is_off_in_read_only_mode(session, harness, keys):
    session = dataclasses.replace(session, settings=dataclasses.replace(session.settings, read_only=True))
    async with open_app(session, harness) as pilot:
        await pilot.press(*keys, "R")
        await pilot.pause()
        assert not isinstance(pilot.app.screen, OperationScreen)
