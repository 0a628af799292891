"""An unexpected error in one pane is told in that pane and kept for a report; everything else goes on."""

from __future__ import annotations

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

from tests.ui.fakes import World, node
from tests.ui.maintenance import run_states as states
from tests.ui.pilots import app_of, main_screen, painted, screen_text, until
from zktui import tui
from zktui.core.cache.store import Store
from zktui.core.deltas import SourceKind
from zktui.maintenance.engine.runner import Engine
from zktui.maintenance.service import MaintenanceService
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.checks.pane import ChecksPane
from zktui.tui.ensemble.banner import Banner
from zktui.tui.ensemble.bell import QuorumAlarm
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
from zktui.tui.znodes import pane as znodes
from zktui.tui.znodes.pane import ZnodePane
from zktui.tui.znodes.tree import ZnodeTree
from zktui.util.crash_report import CrashReporter

SECRET = "hunter2"
WORDS = f"[bold]password='{SECRET}'[/] \x1b[2J"
SIZE = (150, 44)


@dataclass
class Ill:
    """Something that fails while it is `on`."""

    on: bool = False
    calls: int = 0

    def make(self, monkeypatch: pytest.MonkeyPatch, owner: type[object], name: str) -> None:
        real = getattr(owner, name)

        def fails(*args: object, **options: object) -> object:
            if self.on:
                self.calls += 1
                raise LookupError(WORDS)
            return real(*args, **options)

        async def fails_later(*args: object, **options: object) -> object:
            return await cast("Any", fails(*args, **options))

        monkeypatch.setattr(owner, name, fails_later if inspect.iscoroutinefunction(real) else fails)


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repaint, "PAINT_INTERVAL", 0.0)
    # Not quicker: a pilot's key is pressed only once the app has been idle for a moment.
    monkeypatch.setattr(repaint, "REEVALUATE_INTERVAL", 0.1)
    monkeypatch.setattr(znodes, "RECHECK_INTERVAL", 0.1)
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.1)


@pytest.fixture
def ill() -> Ill:
    return Ill()


@pytest.fixture
def faults(session: Session) -> CrashReporter:
    return CrashReporter(session.settings.state_dir)


def notes(pilot: Pilot[None], pane: type[Widget]) -> list[str]:
    """What is told of faults in that pane, or on a screen itself."""
    screen = pilot.app.screen
    around = [screen] if isinstance(screen, pane) else list(screen.query(pane))
    return [str(child.render()) for one in around for child in one.children if isinstance(child, ErrorNotice)]


def kept(session: Session) -> list[str]:
    return [file.read_text() for file in session.settings.state_dir.glob("fault-*.txt")]


def drawn_anew(pilot: Pilot[None]) -> bool:
    """Lines are painted only when they change: have them all painted once more."""
    for widget in pilot.app.screen.query("ZnodeTree, Grid"):
        widget.refresh()
    return True


async def lives(world: World, pilot: Pilot[None], name: str) -> None:
    """What comes from now on is painted."""
    world.upsert(SourceKind.NODES, node(name))
    await until(pilot, lambda: name in screen_text(pilot))


PAINTED: dict[str, tuple[type[object], str, type[Widget]]] = {
    "members": (EnsemblePane, "show", EnsemblePane),
    "nodes": (NodesPane, "show", NodesPane),
    "logs": (LogPane, "show", LogPane),
    "znodes": (ZnodePane, "show", ZnodePane),
    "banner": (Banner, "paint", Screen),
    "a line of a table": (Grid, "_paint", EnsemblePane),
    "a line of the tree": (ZnodeTree, "paint_row", ZnodePane),
    "the look at what is in view": (ZnodePane, "recheck", ZnodePane),
    "the alarm": (QuorumAlarm, "watch", Screen),
    "the store's view": (Store, "refreshed", Screen),
}


@pytest.mark.parametrize("what", PAINTED)
async def test_what_fails_while_it_is_painted_is_told_in_its_pane_until_it_works_again(
    world: World, session: Session, faults: CrashReporter, ill: Ill, monkeypatch: pytest.MonkeyPatch, what: str
) -> None:
    owner, name, pane = PAINTED[what]
    ill.make(monkeypatch, owner, name)
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        ill.on = True
        world.upsert(SourceKind.NODES, node("node-1", unschedulable=True))
        await until(pilot, lambda: drawn_anew(pilot) and bool(notes(pilot, pane)))
        (said,) = notes(pilot, pane)
        assert "may be old: zktui failed (LookupError)." in said
        assert "fault-" in said
        assert SECRET not in screen_text(pilot)
        await until(pilot, lambda: drawn_anew(pilot) and ill.calls > 3)
        assert app_of(pilot).return_code is None
        ill.on = False
        await until(pilot, lambda: drawn_anew(pilot) and not notes(pilot, pane))
        await lives(world, pilot, "node-9")
    assert kept(session), "it was written down"
    assert len(kept(session)) <= 3, "and not each time that it failed"
    for text in kept(session):
        assert "in fails" in text
        assert SECRET not in text


async def test_a_read_that_fails_is_told_where_its_answer_would_stand_and_r_reads_again(
    world: World, session: Session, faults: CrashReporter
) -> None:
    world.trees.put("/a", b"data")
    world.trees.errors["/a"] = cast("Any", LookupError(WORDS))
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        await pilot.press("3", "down")
        await until(pilot, lambda: bool(notes(pilot, ZnodePane)))
        await until(pilot, lambda: "⚠ zktui failed to read it (LookupError)" in screen_text(pilot))
        (said,) = notes(pilot, ZnodePane)
        assert said.startswith("⚠ What is shown of znodes may be old: zktui failed (LookupError).")
        assert "r reads again." in said
        world.trees.errors.clear()
        await pilot.press("r")
        await until(pilot, lambda: not notes(pilot, ZnodePane))
        await until(pilot, lambda: "/a · text" in screen_text(pilot))
        await lives(world, pilot, "node-9")
    assert 1 <= len(kept(session)) <= 2, "its data and its stat are read, by lines of their own"


async def test_checks_that_fail_can_be_run_again(
    world: World, session: Session, faults: CrashReporter, ill: Ill, monkeypatch: pytest.MonkeyPatch
) -> None:
    ill.make(monkeypatch, type(world.inspector), "inspect")
    ill.on = True
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        await pilot.press("4", "r")
        await until(pilot, lambda: bool(notes(pilot, ChecksPane)))
        assert not pilot.app.screen.query_one(ChecksPane).is_checking
        assert "r runs them again." in notes(pilot, ChecksPane)[0]
        ill.on = False
        await pilot.press("r")
        await until(pilot, lambda: not notes(pilot, ChecksPane))
    assert world.inspector.asked, "they were run"


async def test_the_log_of_one_member_fails_and_the_others_are_followed(
    world: World, session: Session, faults: CrashReporter, monkeypatch: pytest.MonkeyPatch
) -> None:
    zero, one, _ = (member.pod for member in world.store.get_view().ensembles[0].members)
    real = world.logs.follow

    def follow(pod: Any, *args: Any, **options: Any) -> Any:
        if pod == zero.key:
            raise LookupError(WORDS)
        return real(pod, *args, **options)

    monkeypatch.setattr(world.logs, "follow", follow)
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        world.logs.write(one.key, "still heard")
        await until(pilot, lambda: "still heard" in screen_text(pilot))
        world.clock.advance(1)
        await until(pilot, lambda: "zktui failed to read it (LookupError)" in screen_text(pilot))
    assert len(kept(session)) == 1


async def test_log_lines_that_cannot_be_taken_in_are_told_in_the_log_pane(
    world: World, session: Session, faults: CrashReporter, ill: Ill, monkeypatch: pytest.MonkeyPatch
) -> None:
    ill.make(monkeypatch, LogView, "extend")
    ill.on = True
    pod = world.store.get_view().ensembles[0].members[0].pod
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        world.logs.write(pod.key, "lost")
        await until(pilot, lambda: bool(notes(pilot, LogPane)))
        ill.on = False
        world.logs.write(pod.key, "taken in")
        await until(pilot, lambda: not notes(pilot, LogPane) and "taken in" in screen_text(pilot))


@pytest.mark.parametrize("name", ["action_move", "check_action"])
async def test_a_key_that_fails_is_told_in_its_pane_and_the_pane_takes_the_next_one(
    world: World, session: Session, faults: CrashReporter, ill: Ill, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    ill.make(monkeypatch, ZnodeTree, name)
    world.trees.put("/a", b"data")
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        await pilot.press("3")
        ill.on = True
        await pilot.press("down")
        await until(pilot, lambda: bool(notes(pilot, ZnodePane)))
        ill.on = False
        await pilot.press("down")
        await until(pilot, lambda: not notes(pilot, ZnodePane))
        assert pilot.app.screen.query_one(ZnodeTree).cursor == "/a"


WIZARD: dict[str, tuple[type[object], str, Callable[[Session, World], Screen[Any]]]] = {
    "the choice of nodes": (SelectNodesScreen, "_paint", lambda session, world: SelectNodesScreen(session, world.key)),
    "a run": (RunScreen, "_head", lambda session, _: RunScreen(session, cast(Any, session.maintenance.engine))),
    "unfinished runs": (MaintenanceService, "unfinished", lambda session, _: UnfinishedScreen(session, ())),
    "past runs": (RunsScreen, "_show", lambda session, _: RunsScreen(session)),
}


@pytest.mark.parametrize("what", WIZARD)
async def test_a_screen_whose_reader_fails_says_so_and_reads_on(
    world: World, session: Session, faults: CrashReporter, ill: Ill, monkeypatch: pytest.MonkeyPatch, what: str
) -> None:
    owner, name, make = WIZARD[what]
    monkeypatch.setattr(select_nodes, "PAINT_INTERVAL", 0.0)
    monkeypatch.setattr(run_screen, "MAX_PAINTS_PER_SECOND", float("inf"))
    ill.make(monkeypatch, owner, name)
    engine = states.engine(states.waiting())
    session.maintenance.engine = cast(Engine, engine)
    async with ZktuiApp(session, faults.add).run_test(size=SIZE) as pilot:
        await painted(pilot)
        ill.on = True
        screen = make(session, world)
        await pilot.app.push_screen(screen)
        await until(pilot, lambda: bool(notes(pilot, type(screen))))
        assert SECRET not in screen_text(pilot)
        ill.on = False
        world.upsert(SourceKind.NODES, node("node-9"))
        engine.become(states.waiting())
        if what == "past runs":
            await pilot.press("r")
        await until(pilot, lambda: not notes(pilot, type(screen)))
        assert app_of(pilot).return_code is None
        await pilot.press("escape")
        await until(pilot, lambda: pilot.app.screen is main_screen(pilot))


async def test_without_anybody_to_write_it_down_an_error_ends_the_program(
    session: Session, ill: Ill, monkeypatch: pytest.MonkeyPatch
) -> None:
    ill.make(monkeypatch, ZnodeTree, "action_move")
    ill.on = True
    with pytest.raises(LookupError):
        async with ZktuiApp(session).run_test(size=SIZE) as pilot:
            await pilot.press("3", "down")


def test_every_screen_tells_of_its_faults() -> None:
    found = 0
    for module in pkgutil.walk_packages(tui.__path__, f"{tui.__name__}."):
        for _, each in inspect.getmembers(importlib.import_module(module.name), inspect.isclass):
            if issubclass(each, Screen) and each.__module__ == module.name:
                found += 1
                assert issubclass(each, ErrorBoundaryMixin), each
                assert each.ERROR_SUBJECT, each
    assert found > 10
