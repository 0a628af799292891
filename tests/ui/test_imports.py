"""The first screen loads what it shows: the rest comes when it is asked for."""

from __future__ import annotations

import gc
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from textual._styles_cache import StylesCache

from tests.ui.fakes import World
from tests.ui.pilots import painted
from zktui.core.zookeeper.types import ServerMode
from zktui.tui.app import ZktuiApp

LATER = (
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
    "zktui.tui.operations.task_screen",
    "zktui.tui.reports.screen",
    "cryptography",
    "jsonpatch",
)


def test_the_first_screen_loads_what_it_shows() -> None:
    modules = "zktui.cli.bootstrap, zktui.znodes.tree_client, zktui.clients.zookeeper.status.watcher, zktui.tui.app"
    code = f"import sys, {modules}; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "zktui.tui.screens.main" in loaded
    assert [name for name in loaded if f"{name}.".startswith(tuple(f"{each}." for each in LATER))] == []


def test_the_demo_control_client_does_not_load_the_server_libraries() -> None:
    code = "import sys, zktui.cli.demo_launcher, zktui.demo.fault_client; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert {"aiohttp", "cryptography", "jsonpatch"}.intersection(loaded) == set()


async def test_the_first_screen_makes_nothing_that_acts_or_checks(tmp_path: Path) -> None:
    """What drives runs is made to look for unfinished ones, once the members have answered."""
    world = World()
    world.ensemble()
    world.poll(ServerMode.UNKNOWN, ServerMode.UNKNOWN, ServerMode.UNKNOWN)
    made: list[str] = []

    def making(name: str) -> Any:
        return lambda: made.append(name)

    nothing = {f"make_{name}": making(name) for name in ("desk", "inspector", "drills")}
    looking = replace(world.session(tmp_path), **nothing)
    async with ZktuiApp(looking).run_test(size=(160, 48)) as pilot:
        await painted(pilot)
    assert made == []


async def test_closed_screens_leave_no_painted_lines_behind(session):
    async def held_after(times):
        for _ in range(times):
            await pilot.press("question_mark")
            await pilot.press("escape")
        await pilot.pause()
        gc.collect()
        return sum(type(each) is StylesCache for each in gc.get_objects())

    async with ZktuiApp(session).run_test(size=(120, 36)) as pilot:
        await painted(pilot)
        before = await held_after(2)
        assert await held_after(8) < before + 8
