"""Tests that an unexpected error in a pane is shown there and saved as a crash report, while the rest keeps working."""

import importlib
import inspect
import pkgutil
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, cast

import pytest
from textual.pilot import Pilot
from textual.screen import Screen
from textual.widget import Widget

from tests.ui.checks.driver import is_checking
from tests.ui.fakes import FakeWorld, make_node
from tests.ui.helpers import get_app, get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from zktui import tui
from zktui.core.interfaces.deltas import SourceKind
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.service import MaintenanceService
from zktui.readers.store import Store
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.checks.pane import ChecksPane
from zktui.tui.ensemble.alarm import QuorumAlarm
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.members import EnsemblePane
from zktui.tui.ensemble.nodes import NodesPane
from zktui.tui.logs.pane import LogPane
from zktui.tui.logs.view import LogView
from zktui.tui.maintenance import run_screen, select_nodes, unfinished
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.maintenance.unfinished import UnfinishedScreen
from zktui.tui.reports.screen import RunsScreen
from zktui.tui.support import repaint
from zktui.tui.widgets.error_boundary import ErrorBoundaryMixin, ErrorNotice
from zktui.tui.widgets.table import Grid
from zktui.tui.znodes import pane as znode_pane
from zktui.tui.znodes.pane import ZnodePane
from zktui.tui.znodes.tree import ZnodeTree
from zktui.util.crash_report import CrashReporter

SECRET = "hunter2"
ERROR_MESSAGE = f"[bold]password='{SECRET}'[/] \x1b[2J"
SIZE = (150, 44)


@dataclass
class FailureSwitch:
    """Makes patched methods raise while `enabled` is true, and counts the failed calls."""

    enabled: bool = False
    failed_calls: int = 0

    def patch(self, monkeypatch: pytest.MonkeyPatch, owner: type[object], name: str) -> None:
        original = getattr(owner, name)

        def call_or_fail(*args: object, **kwargs: object) -> object:
            if self.enabled:
                self.failed_calls += 1
                raise LookupError(ERROR_MESSAGE)
            return original(*args, **kwargs)

        async def call_or_fail_async(*args: object, **kwargs: object) -> object:
            return await cast("Any", call_or_fail(*args, **kwargs))

        monkeypatch.setattr(owner, name, call_or_fail_async if inspect.iscoroutinefunction(original) else call_or_fail)


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repaint, "PAINT_INTERVAL", 0.0)
    # The intervals must not be shorter: the pilot presses a key only after the app has been idle for a moment.
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 0.1)
    monkeypatch.setattr(znode_pane, "RECHECK_INTERVAL", 0.1)
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.1)


@pytest.fixture
def failure() -> FailureSwitch:
    return FailureSwitch()


@pytest.fixture
def crash_reporter(session: Session) -> CrashReporter:
    return CrashReporter(session.settings.state_dir)


def list_notices(pilot: Pilot[None], pane: type[Widget]) -> list[str]:
    """Return the error notices in panes of this type, or on the current screen if it has that type."""
    screen = pilot.app.screen
    containers = [screen] if isinstance(screen, pane) else list(screen.query(pane))
    return [
        str(child.render())
        for container in containers
        for child in container.children
        if isinstance(child, ErrorNotice)
    ]


def read_crash_reports(session: Session) -> list[str]:
    return [file.read_text() for file in session.settings.state_dir.glob("fault-*.txt")]


def force_repaint(pilot: Pilot[None]) -> bool:
    """Repaint all lines, which are otherwise painted only when they change. Return True, for use in conditions."""
    for widget in pilot.app.screen.query("ZnodeTree, Grid"):
        widget.refresh()
    return True


async def assert_still_painting(world: FakeWorld, pilot: Pilot[None], name: str) -> None:
    """Add a node and wait until it appears on the screen."""
    world.upsert(SourceKind.NODES, make_node(name))
    await wait_until(pilot, lambda: name in read_screen(pilot))


PAINT_FAILURES: dict[str, tuple[type[object], str, type[Widget]]] = {
    "members": (EnsemblePane, "show", EnsemblePane),
    "nodes": (NodesPane, "show", NodesPane),
    "logs": (LogPane, "show", LogPane),
    "znodes": (ZnodePane, "show", ZnodePane),
    "banner": (Banner, "paint", Screen),
    "table row": (Grid, "_paint_row", EnsemblePane),
    "tree row": (ZnodeTree, "paint_row", ZnodePane),
    "znode recheck": (ZnodePane, "recheck", ZnodePane),
    "alarm": (QuorumAlarm, "update", Screen),
    "store view": (Store, "rebuild_view", Screen),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", PAINT_FAILURES)
async def test_paint_error_is_shown_in_its_pane_until_recovery(
    world: FakeWorld,
    session: Session,
    crash_reporter: CrashReporter,
    failure: FailureSwitch,
    monkeypatch: pytest.MonkeyPatch,
    case: str,
) -> None:
    owner, name, pane = PAINT_FAILURES[case]
    failure.patch(monkeypatch, owner, name)
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        failure.enabled = True
        world.upsert(SourceKind.NODES, make_node("node-1", unschedulable=True))
        await wait_until(pilot, lambda: force_repaint(pilot) and bool(list_notices(pilot, pane)))
        (notice,) = list_notices(pilot, pane)
        assert "(LookupError)" in notice
        assert "fault-" in notice
        assert SECRET not in read_screen(pilot)
        await wait_until(pilot, lambda: force_repaint(pilot) and failure.failed_calls > 3)
        assert get_app(pilot).return_code is None
        failure.enabled = False
        await wait_until(pilot, lambda: force_repaint(pilot) and not list_notices(pilot, pane))
        await assert_still_painting(world, pilot, "node-9")
    assert read_crash_reports(session)
    assert len(read_crash_reports(session)) <= 3, "repeated failures share a crash report"
    for text in read_crash_reports(session):
        assert "in call_or_fail" in text
        assert SECRET not in text


@pytest.mark.slow
async def test_read_error_is_shown_in_place_of_value_and_r_retries(
    world: FakeWorld, session: Session, crash_reporter: CrashReporter
) -> None:
    world.znodes.put("/a", b"data")
    world.znodes.errors["/a"] = cast("Any", LookupError(ERROR_MESSAGE))
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("3", "down")
        await wait_until(pilot, lambda: bool(list_notices(pilot, ZnodePane)))
        await wait_until(pilot, lambda: "⚠ internal error while reading (LookupError)" in read_screen(pilot))
        (notice,) = list_notices(pilot, ZnodePane)
        assert notice.startswith(f"⚠ {ZnodePane.ERROR_SUBJECT}") and "(LookupError)" in notice
        assert ZnodePane.ERROR_HINT in notice
        world.znodes.errors.clear()
        await pilot.press("r")
        await wait_until(pilot, lambda: not list_notices(pilot, ZnodePane))
        await wait_until(pilot, lambda: "/a · text" in read_screen(pilot))
        await assert_still_painting(world, pilot, "node-9")
    assert 1 <= len(read_crash_reports(session)) <= 2, "the data and stat reads may each write a report"


@pytest.mark.slow
async def test_crashed_checks_can_be_run_again(
    world: FakeWorld,
    session: Session,
    crash_reporter: CrashReporter,
    failure: FailureSwitch,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    failure.patch(monkeypatch, type(world.inspector), "inspect")
    failure.enabled = True
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("4", "r")
        await wait_until(pilot, lambda: bool(list_notices(pilot, ChecksPane)))
        assert not is_checking(pilot)
        assert ChecksPane.ERROR_HINT in list_notices(pilot, ChecksPane)[0]
        failure.enabled = False
        await pilot.press("r")
        await wait_until(pilot, lambda: not list_notices(pilot, ChecksPane))
    assert world.inspector.requests


@pytest.mark.slow
async def test_crashed_log_stream_does_not_affect_other_members(
    world: FakeWorld, session: Session, crash_reporter: CrashReporter, monkeypatch: pytest.MonkeyPatch
) -> None:
    failing_pod, healthy_pod, _ = (member.pod for member in world.store.get_view().ensembles[0].members)
    original = world.logs.follow

    def follow(pod: Any, *args: Any, **kwargs: Any) -> Any:
        if pod == failing_pod.key:
            raise LookupError(ERROR_MESSAGE)
        return original(pod, *args, **kwargs)

    monkeypatch.setattr(world.logs, "follow", follow)
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        world.logs.write(healthy_pod.key, "still heard")
        await wait_until(pilot, lambda: "still heard" in read_screen(pilot))
        world.clock.advance(1)
        await wait_until(pilot, lambda: "internal error (LookupError)" in read_screen(pilot))
    assert len(read_crash_reports(session)) == 1


@pytest.mark.slow
async def test_error_appending_log_lines_is_shown_in_log_pane(
    world: FakeWorld,
    session: Session,
    crash_reporter: CrashReporter,
    failure: FailureSwitch,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    failure.patch(monkeypatch, LogView, "extend")
    failure.enabled = True
    pod = world.store.get_view().ensembles[0].members[0].pod
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        world.logs.write(pod.key, "lost")
        await wait_until(pilot, lambda: bool(list_notices(pilot, LogPane)))
        failure.enabled = False
        world.logs.write(pod.key, "taken in")
        await wait_until(pilot, lambda: not list_notices(pilot, LogPane) and "taken in" in read_screen(pilot))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("name", ["action_move", "check_action"])
async def test_key_handler_error_is_shown_and_next_key_works(
    world: FakeWorld,
    session: Session,
    crash_reporter: CrashReporter,
    failure: FailureSwitch,
    monkeypatch: pytest.MonkeyPatch,
    name: str,
) -> None:
    failure.patch(monkeypatch, ZnodeTree, name)
    world.znodes.put("/a", b"data")
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("3")
        failure.enabled = True
        await pilot.press("down")
        await wait_until(pilot, lambda: bool(list_notices(pilot, ZnodePane)))
        failure.enabled = False
        await pilot.press("down")
        await wait_until(pilot, lambda: not list_notices(pilot, ZnodePane))
        assert pilot.app.screen.query_one(ZnodeTree).cursor == "/a"


SCREEN_FAILURES: dict[str, tuple[type[object], str, Callable[[Session, FakeWorld], Screen[Any]]]] = {
    "node selection": (SelectNodesScreen, "_paint", lambda session, world: SelectNodesScreen(session, world.key)),
    "run": (RunScreen, "_update_title", lambda session, _: RunScreen(session, cast(Any, session.maintenance.engine))),
    "unfinished runs": (MaintenanceService, "list_unfinished", lambda session, _: UnfinishedScreen(session, ())),
    "past runs": (RunsScreen, "_show_report", lambda session, _: RunsScreen(session)),
}


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("case", SCREEN_FAILURES)
async def test_screen_shows_update_error_and_recovers(
    world: FakeWorld,
    session: Session,
    crash_reporter: CrashReporter,
    failure: FailureSwitch,
    monkeypatch: pytest.MonkeyPatch,
    case: str,
) -> None:
    owner, name, make_screen = SCREEN_FAILURES[case]
    monkeypatch.setattr(select_nodes, "PAINT_INTERVAL", 0.0)
    monkeypatch.setattr(run_screen, "MAX_PAINTS_PER_SECOND", float("inf"))
    failure.patch(monkeypatch, owner, name)
    engine = run_states.make_engine(run_states.make_waiting_run())
    session.maintenance.engine = cast(Engine, engine)
    async with ZktuiApp(session, crash_reporter.add).run_test(size=SIZE) as pilot:
        await wait_for_paint(pilot)
        failure.enabled = True
        screen = make_screen(session, world)
        await pilot.app.push_screen(screen)
        await wait_until(pilot, lambda: bool(list_notices(pilot, type(screen))))
        assert SECRET not in read_screen(pilot)
        failure.enabled = False
        world.upsert(SourceKind.NODES, make_node("node-9"))
        engine.set_run(run_states.make_waiting_run())
        if case == "past runs":
            await pilot.press("r")
        await wait_until(pilot, lambda: not list_notices(pilot, type(screen)))
        assert get_app(pilot).return_code is None
        await pilot.press("escape")
        await wait_until(pilot, lambda: pilot.app.screen is get_main_screen(pilot))


async def test_error_ends_app_without_crash_reporter(
    session: Session, failure: FailureSwitch, monkeypatch: pytest.MonkeyPatch
) -> None:
    failure.patch(monkeypatch, ZnodeTree, "action_move")
    failure.enabled = True
    with pytest.raises(LookupError):
        async with ZktuiApp(session).run_test(size=SIZE) as pilot:
            await pilot.press("3", "down")


def test_every_screen_has_error_boundary() -> None:
    screen_count = 0
    for module in pkgutil.walk_packages(tui.__path__, f"{tui.__name__}."):
        for _, cls in inspect.getmembers(importlib.import_module(module.name), inspect.isclass):
            if issubclass(cls, Screen) and cls.__module__ == module.name:
                screen_count += 1
                assert issubclass(cls, ErrorBoundaryMixin), cls
                assert cls.ERROR_SUBJECT, cls
    assert screen_count > 10
