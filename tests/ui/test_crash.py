"""Tests that a crash of the interactive app prints one line instead of a traceback, and does not abandon a run."""

from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest
from textual.pilot import Pilot

from tests.ui.fakes import FakeWorld
from tests.ui.maintenance import run_states
from zktui.cli import bootstrap
from zktui.maintenance.engine.runner import Engine
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.util.concurrency import spawn_task

AppAction = Callable[[ZktuiApp], object]
ERROR_MESSAGE = "nobody [expected] this"


async def fail() -> None:
    raise LookupError(ERROR_MESSAGE)


CRASH_TRIGGERS: dict[str, AppAction] = {
    "worker": lambda app: app.run_worker(fail()),
    "handler": lambda app: app.call_later(fail),
    "timer": lambda app: app.set_timer(0.01, fail),
    "background task": lambda app: spawn_task(fail(), "a stream"),
    "during shutdown": lambda app: (app.exit(), spawn_task(fail(), "a stream")),
}


@pytest.fixture
def session(tmp_path: Path) -> Session:
    world = FakeWorld()
    world.set_ensemble()
    return world.make_session(tmp_path)


def run_headless(session: Session, monkeypatch: pytest.MonkeyPatch, action: AppAction) -> int:
    """Run `zktui` on this session without a cluster or a terminal, and call `action` once the app is ready."""

    class HeadlessApp(ZktuiApp):
        async def run_async(self, **_: Any) -> None:
            async def act(pilot: Pilot[object]) -> None:
                await pilot.pause()
                action(self)

            await super().run_async(headless=True, size=(120, 36), auto_pilot=act)

    def fake_connect(*_: object) -> None: ...

    @asynccontextmanager
    async def fake_open_session(*_: object, **__: object) -> AsyncGenerator[Session]:
        yield session

    monkeypatch.setattr(bootstrap, "_connect", fake_connect)
    monkeypatch.setattr(bootstrap, "open_session", fake_open_session)
    monkeypatch.setattr(bootstrap, "ZktuiApp", HeadlessApp)
    return bootstrap.run_interactive(session.settings)


def test_normal_quit_prints_nothing(
    session: Session, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    assert run_headless(session, monkeypatch, lambda app: app.simulate_key("q")) == 0
    assert capfd.readouterr() == ("", "")
    assert not list(session.settings.state_dir.glob("fault-*"))


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize("trigger", CRASH_TRIGGERS)
def test_crash_prints_one_line_and_writes_report(
    session: Session, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], trigger: str
) -> None:
    assert run_headless(session, monkeypatch, CRASH_TRIGGERS[trigger]) == 1
    (file,) = session.settings.state_dir.glob("fault-*.txt")
    stdout, stderr = capfd.readouterr()
    assert (stdout, stderr.count("\n")) == ("", 1)
    assert f"LookupError: {ERROR_MESSAGE}" in stderr and stderr.endswith(f"{file}\n")
    assert "raise LookupError(ERROR_MESSAGE)" in file.read_text()


def test_run_continues_in_terminal_after_crash(
    session: Session, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """This also holds when Textual itself fails. The crash message is printed before the run's output."""
    engine = run_states.make_engine(run_states.make_waiting_run())
    session.maintenance.engine = cast(Engine, engine)
    attach_calls: list[tuple[object, str]] = []

    async def fake_attach(engine: Engine) -> int:
        attach_calls.append((engine, capfd.readouterr().err))
        return 0

    def exit_with_failing_shutdown(app: ZktuiApp) -> None:
        async def shutdown() -> None:
            await real_shutdown()
            raise LookupError(ERROR_MESSAGE)

        real_shutdown = app._shutdown  # pyright: ignore[reportPrivateUsage]  # there is no other way to break it
        monkeypatch.setattr(app, "_shutdown", shutdown)
        app.exit()

    monkeypatch.setattr(bootstrap, "attach_to_run", fake_attach)
    assert run_headless(session, monkeypatch, exit_with_failing_shutdown) == 1
    ((attached_engine, stderr),) = attach_calls
    assert attached_engine is engine
    assert f"LookupError: {ERROR_MESSAGE}" in stderr
