"""Tests that a screen's subscriptions end before its children are removed, whenever the screen closes."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any, cast

import pytest
from textual.pilot import Pilot
from textual.screen import Screen

from tests.deadline import DEADLINE
from tests.ui.fakes import FakeWorld, make_node
from tests.ui.helpers import get_app, read_screen, shows_run, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from zktui.core.interfaces.deltas import SourceKind
from zktui.logs import stream
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.model.options import Options
from zktui.maintenance.model.plan import Plan
from zktui.safety.lease.run_header import RunStatus
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.picker import EnsemblesScreen
from zktui.tui.maintenance import run_screen, select_nodes
from zktui.tui.maintenance.logs import LogsScreen
from zktui.tui.maintenance.review import ReviewDraft, ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.support import repaint
from zktui.tui.znodes import pane as znode_pane

WIDE = (120, 36)


@pytest.fixture(autouse=True)
def immediate_paints(monkeypatch: pytest.MonkeyPatch) -> None:
    """Paint every update in the next iteration of the event loop."""
    monkeypatch.setattr(repaint, "PAINT_INTERVAL", 0.0)
    monkeypatch.setattr(select_nodes, "PAINT_INTERVAL", 0.0)
    monkeypatch.setattr(run_screen, "MAX_PAINTS_PER_SECOND", float("inf"))
    monkeypatch.setattr(stream, "FLUSH_INTERVAL", 0.0)
    monkeypatch.setattr(znode_pane, "SELECT_DEBOUNCE", 0.0)


@pytest.fixture(autouse=True)
async def unhandled_errors() -> AsyncGenerator[list[object]]:
    """Collect the errors of callbacks and unawaited tasks that asyncio reports, and assert that there are none."""
    errors: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.append(context))
    yield errors
    assert errors == []


@asynccontextmanager
async def call_every_iteration(act: Callable[[], object]) -> AsyncGenerator[None]:
    """Call `act` in every iteration of the event loop, so that no moment of a screen's teardown is missed."""

    async def repeat() -> None:
        while True:
            act()
            await asyncio.sleep(0)

    task = asyncio.create_task(repeat())
    try:
        yield
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
    assert task.cancelled(), "the repeated callback raised an exception"


async def close_screen(pilot: Pilot[None], screen: Screen[Any], key: str, act: Callable[[], object]) -> None:
    """Press `key` and wait until the screen is detached. `run_test` raises any error from the app."""
    async with call_every_iteration(act), asyncio.timeout(DEADLINE):
        # The pilot cannot be used here: it waits for the app to be idle, which never happens.
        await asyncio.sleep(0)
        pilot.app.simulate_key(key)
        while screen.is_attached and pilot.app.is_running:  # noqa: ASYNC110  # Textual has no event for it
            await asyncio.sleep(0)
    assert get_app(pilot).return_code in (None, 0)


def make_node_toggler(world: FakeWorld) -> Callable[[], None]:
    """Return a function that cordons and uncordons a node in alternation."""
    counter = count()
    return lambda: world.upsert(SourceKind.NODES, make_node("node-1", unschedulable=bool(next(counter) % 2)))


@pytest.fixture
def engine(session: Session) -> run_states.FakeEngine:
    fake_engine = run_states.make_engine(run_states.make_ended_run(RunStatus.DONE))
    session.maintenance.engine = cast(Engine, fake_engine)
    return fake_engine


async def test_run_screen_closes_cleanly_during_updates(session: Session, engine: run_states.FakeEngine) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = RunScreen(session, engine)
        await pilot.app.push_screen(screen)
        await wait_until(pilot, lambda: shows_run(screen, engine.run))
        await close_screen(pilot, screen, "enter", lambda: engine.set_run(run_states.make_ended_run(RunStatus.DONE)))
        assert isinstance(pilot.app.screen, MainScreen)


async def test_node_selection_closes_cleanly_during_updates(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = SelectNodesScreen(session, world.key)
        await pilot.app.push_screen(screen)
        await wait_until(pilot, lambda: "node-4" in read_screen(pilot))
        await close_screen(pilot, screen, "escape", make_node_toggler(world))


@pytest.mark.slow
@pytest.mark.parametrize("delay_iterations", range(12))
async def test_review_screen_closes_cleanly_when_plan_arrives(
    session: Session, monkeypatch: pytest.MonkeyPatch, delay_iterations: int
) -> None:
    plan_ready, plan = asyncio.Event(), run_states.make_review_plan()

    async def review(names: tuple[str, ...], options: Options) -> Plan:  # as in MaintenanceService
        await plan_ready.wait()
        return plan

    monkeypatch.setattr(session.maintenance, "review", review)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = ReviewScreen(session, ["node-1"], ReviewDraft())
        await pilot.app.push_screen(screen)
        await pilot.pause()
        iterations_since_pop = count()

        def act() -> None:
            # Teardown takes several iterations. In one of the cases, the plan arrives in the middle of it.
            if screen not in pilot.app.screen_stack and next(iterations_since_pop) == delay_iterations:
                plan_ready.set()

        await close_screen(pilot, screen, "escape", act)
        assert plan_ready.is_set()


async def test_ensemble_list_closes_cleanly_during_updates(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = EnsemblesScreen(get_app(pilot).painter, world.key, dict)
        await pilot.app.push_screen(screen)
        await close_screen(pilot, screen, "escape", make_node_toggler(world))


async def test_logs_screen_closes_cleanly_while_lines_arrive(world: FakeWorld, session: Session) -> None:
    pods = [member.pod.key for member in world.store.get_view().ensembles[0].members]
    counter = count()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = LogsScreen(session, world.key)
        await pilot.app.push_screen(screen)
        await close_screen(
            pilot,
            screen,
            "escape",
            lambda: world.logs.write(pods[next(counter) % 3], "another line"),
        )


@pytest.mark.parametrize("top_screen", ["main", "run", "node selection"])
@pytest.mark.slow
async def test_app_quits_cleanly_during_updates(world: FakeWorld, tmp_path: Path, top_screen: str) -> None:
    """This uses real keys and the shutdown order of the real app, which `run_test` does not keep."""
    session = world.make_session(tmp_path)
    engine = run_states.make_engine(run_states.make_ended_run(RunStatus.DONE))
    session.maintenance.engine = cast(Engine, engine)
    pods = [member.pod.key for member in world.store.get_view().ensembles[0].members]
    for number in range(30):
        world.znodes.put(f"/a{number}", b"data")
    toggle_node, counter = make_node_toggler(world), count()
    app = ZktuiApp(session)

    def act() -> None:
        toggle_node()
        engine.set_run(run_states.make_ended_run(RunStatus.DONE))
        world.logs.write(pods[next(counter) % 3], "another line")
        for screen in app.screen_stack if app.is_running else ():
            for pane in screen.query(znode_pane.ZnodePane):
                pane.recheck()

    async def quit_app(pilot: Pilot[object]) -> None:
        await wait_for_paint(cast("Pilot[None]", pilot))
        if top_screen == "run":
            await app.push_screen(RunScreen(session, engine))
        elif top_screen == "node selection":
            await app.push_screen(SelectNodesScreen(session, world.key))
        app.simulate_key("q")

    async with asyncio.timeout(DEADLINE):
        # The updates start out here, so that they continue until the app has completely shut down.
        async with call_every_iteration(act):
            await app.run_async(headless=True, size=WIDE, auto_pilot=quit_app)
    assert app.return_code == 0
