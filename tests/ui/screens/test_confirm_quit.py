"""Tests for quitting with and without an active run, and for the run's bell and banner indicator."""

from typing import cast

import pytest
from msgspec.structs import replace

from tests.ui.fakes import FakeWorld
from tests.ui.helpers import get_app, read_screen, record_exits, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.run import CommandKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.screens.confirm_quit import LeaveScreen
from zktui.tui.screens.main import MainScreen

WIDE = (120, 36)


@pytest.fixture
def engine(session: Session) -> run_states.FakeEngine:
    fake_engine = run_states.make_engine(run_states.make_waiting_run())
    session.maintenance.engine = cast(Engine, fake_engine)
    return fake_engine


async def test_q_quits_immediately_when_idle(session: Session, monkeypatch: pytest.MonkeyPatch) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        exit_calls = record_exits(pilot, monkeypatch)
        await pilot.press("q")
        await wait_until(pilot, lambda: exit_calls == [True])


@pytest.mark.sweep(keep=2)
@pytest.mark.parametrize(
    ("key", "commands", "should_exit", "unattended"),
    [
        ("escape", [], False, False),
        ("l", [], True, False),
        ("w", [], True, True),
        ("a", [CommandKind.ABORT], True, False),
    ],
)
async def test_quit_during_run_asks_what_to_do(
    session: Session,
    engine: run_states.FakeEngine,
    monkeypatch: pytest.MonkeyPatch,
    key: str,
    commands: list[CommandKind],
    should_exit: bool,
    unattended: bool,
) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        exit_calls = record_exits(pilot, monkeypatch)
        await pilot.press("q")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, LeaveScreen))
        await pilot.pause()
        assert f": {', '.join(engine.run.cordoned)}." in read_screen(pilot)
        assert "zktui resume" in read_screen(pilot)
        await pilot.press(key)
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))
        assert [command.kind for command in engine.commands] == commands
        assert bool(exit_calls) is should_exit
        assert get_app(pilot).leave_unattended is unattended


@pytest.mark.parametrize("size", [WIDE, (80, 24)])
async def test_quit_prompt_lists_cordoned_nodes_and_members_down(
    session: Session, engine: run_states.FakeEngine, size: tuple[int, int]
) -> None:
    engine.set_run(run_states.make_hold_run(unschedulable=True))
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await pilot.press("q")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, LeaveScreen))
        await pilot.pause()
        text = read_screen(pilot)
        for expected in (
            "node 2 of 4, node-3",
            ": node-3.",
            ": zk-2.",
            "zktui resume",
        ):
            assert expected in text


async def test_bell_rings_outside_run_screen(
    world: FakeWorld, session: Session, engine: run_states.FakeEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine.set_run(run_states.STATES["gates"]())
    rings: list[bool] = []

    def ring(_: ZktuiApp) -> None:
        rings.append(True)

    monkeypatch.setattr(ZktuiApp, "bell", ring)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER, errors={0: "timed out"})
        await wait_for_paint(pilot)
        assert rings == []
        world.clock.advance(1.9)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER, errors={0: "timed out"})
        await wait_for_paint(pilot)
        assert rings == []
        world.clock.advance(0.2)
        world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.FOLLOWER, errors={0: "timed out"})
        await wait_for_paint(pilot)
        assert rings == [True]


@pytest.mark.parametrize(
    ("status", "blocked", "expected"),
    [
        (RunStatus.RUNNING, False, "▸ maintenance"),
        (RunStatus.PAUSED, False, "‖ maintenance"),
        (RunStatus.RUNNING, True, "✗ maintenance"),
    ],
)
async def test_banner_shows_run_status_and_progress(
    world: FakeWorld, session: Session, engine: run_states.FakeEngine, status: RunStatus, blocked: bool, expected: str
) -> None:
    run = run_states.make_blocked_run(GateName.BUDGET) if blocked else engine.run
    engine.set_run(replace(run, status=status))
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        banner = read_screen(pilot).splitlines()[0]
        assert expected in banner
        assert f"{run.current + 1}/{len(run.nodes)}" in banner


async def test_ended_run_is_not_in_banner_and_does_not_block_quit(
    session: Session, engine: run_states.FakeEngine, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine.set_run(run_states.make_ended_run(RunStatus.DONE))
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        get_app(pilot).painter.paint(session.store.get_view())
        await pilot.pause()
        assert "maintenance" not in read_screen(pilot).splitlines()[0]
        exit_calls = record_exits(pilot, monkeypatch)
        await pilot.press("q")
        await wait_until(pilot, lambda: exit_calls == [True])


async def test_m_opens_wizard(session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("m")
        await wait_until(pilot, lambda: "tui.maintenance" in type(pilot.app.screen).__module__)
