from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.ui.fakes import World
from tests.ui.virtual_time import VirtualTimeLoop
from zktui.session import Session


def pytest_asyncio_loop_factories() -> dict[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"virtual-time": VirtualTimeLoop}


@pytest.fixture(autouse=True)
async def virtual_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the UI on the test's loop clock. A test that is not async starts its own, ordinary loop."""
    loop = asyncio.get_running_loop()
    if isinstance(loop, VirtualTimeLoop):
        loop.drive_ui(monkeypatch)


@pytest.fixture
async def world() -> World:
    """A healthy three-member ensemble on four nodes; zk-1 leads."""
    made = World()
    made.ensemble()
    return made


@pytest.fixture
def session(world: World, tmp_path: Path) -> Session:
    return world.session(tmp_path)
