"""Fixtures for UI tests: virtual time, a fake ensemble and a session on it."""

import asyncio
import time
from collections.abc import Callable, Generator
from pathlib import Path
from unittest import mock

import pytest
from textual.css.stylesheet import Stylesheet

from tests.ui.fakes import FakeWorld
from tests.ui.virtual_time import VirtualTimeLoop
from zktui.session import Session


def pytest_asyncio_loop_factories() -> dict[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"virtual-time": VirtualTimeLoop}


@pytest.fixture(autouse=True)
async def virtual_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the UI on the clock of the test's loop. A synchronous test starts its own, ordinary loop."""
    loop = asyncio.get_running_loop()
    if isinstance(loop, VirtualTimeLoop):
        loop.patch_ui_clocks(monkeypatch)


@pytest.fixture(scope="session", autouse=True)
def shared_css() -> Generator[None]:
    """Parse each stylesheet once for all apps. Textual keeps the result only for one."""
    parse, parsed = Stylesheet._parse_rules, {}

    def parse_once(stylesheet, *args, **kwargs):
        key = (frozenset(stylesheet._variables.items()), args, frozenset(kwargs.items()))
        if key not in parsed:
            parsed[key] = parse(stylesheet, *args, **kwargs)
        return parsed[key]

    with mock.patch.object(Stylesheet, "_parse_rules", parse_once):
        yield


@pytest.fixture
async def world() -> FakeWorld:
    """A healthy three-member ensemble on four nodes, with zk-1 as the leader."""
    fake_world = FakeWorld()
    fake_world.set_ensemble()
    return fake_world


@pytest.fixture
def session(world: FakeWorld, tmp_path: Path) -> Session:
    return world.make_session(tmp_path)


@pytest.fixture
def utc_timezone(monkeypatch: pytest.MonkeyPatch) -> Generator[None]:
    monkeypatch.setenv("TZ", "UTC")
    time.tzset()
    yield
    monkeypatch.undo()
    time.tzset()
