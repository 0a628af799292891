"""Tests that the first screen loads only what it shows, and that closed screens release their memory."""

import gc
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from textual._styles_cache import StylesCache

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import wait_for_paint
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp

LAZY_MODULES = (
    "kubernetes",
    "kazoo",
    "aiohttp",
    "yaml",
    "zktui.operations.drills",
    "zktui.operations.rollout",
    "zktui.demo",
    "zktui.cli.handlers",
    "zktui.operations.checks.inventory",
    "zktui.operations.checks.service",
    "zktui.maintenance.service",
    "zktui.maintenance.engine.runner",
    "zktui.maintenance.planner.build_plan",
    "zktui.tui.maintenance",
    "zktui.tui.operations.operation_screen",
    "zktui.tui.reports.screen",
    "zktui.tui.logs",
    "zktui.tui.znodes",
    "zktui.tui.checks",
    "zktui.tui.screens.confirm_quit",
    "textual.widgets._text_area",
    "cryptography",
    "jsonpatch",
)


def test_first_screen_does_not_import_lazy_modules() -> None:
    modules = "zktui.cli.bootstrap, zktui.znodes.browser_session, zktui.clients.zookeeper.status.watcher, zktui.tui.app"
    code = f"import sys, {modules}; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "zktui.tui.screens.main" in loaded
    assert [name for name in loaded if f"{name}.".startswith(tuple(f"{package}." for package in LAZY_MODULES))] == []


def test_demo_control_client_does_not_import_server_libraries() -> None:
    code = "import sys, zktui.cli.demo_launcher, zktui.demo.fault_client; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert {"aiohttp", "cryptography", "jsonpatch"}.intersection(loaded) == set()


async def test_first_screen_creates_no_services(tmp_path: Path) -> None:
    """The maintenance service is created to scan for unfinished runs, but only after the members have responded."""
    world = FakeWorld()
    world.set_ensemble()
    world.poll(ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN)
    created: list[str] = []

    def make_factory(name: str) -> Any:
        return lambda: created.append(name)

    factories = {f"make_{name}": make_factory(name) for name in ("maintenance", "inspector", "drills")}
    session = replace(world.make_session(tmp_path), **factories)
    async with ZktuiApp(session).run_test(size=(160, 48)) as pilot:
        await wait_for_paint(pilot)
    assert created == []


@pytest.mark.slow
async def test_closed_screens_release_their_style_caches(session):
    async def count_style_caches_after(cycles):
        for _ in range(cycles):
            await pilot.press("question_mark")
            await pilot.press("escape")
        await pilot.pause()
        gc.collect()
        return sum(type(obj) is StylesCache for obj in gc.get_objects())

    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await wait_for_paint(pilot)
        before = await count_style_caches_after(2)
        assert await count_style_caches_after(8) < before + 8
