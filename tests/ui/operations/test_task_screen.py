"""Works from the screen: what would happen, the question, how it goes, and leaving in the midst of it."""

from __future__ import annotations

import asyncio
import dataclasses
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from textual.pilot import Pilot

from tests.ui.fakes import WALL, World
from tests.ui.pilots import app_of, main_screen, painted, screen_text, until
from tests.unit.operations.rollout import simulator as workload
from zktui.core.interfaces import Rejection
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.service import RolloutService
from zktui.operations.rollout.template_change import UpdateAction
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.resources_form import ResourcesFormScreen
from zktui.tui.operations.rollout import HistoryOperation, UpdateOperation
from zktui.tui.operations.task import OperationPreview, OperationResult, ProgressCallback
from zktui.tui.operations.task_screen import OperationScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import build_row
from zktui.util.crash_report import CrashReporter

WIDE, NARROW = (120, 36), (80, 24)


class Toil:
    """A work that waits until the test lets it end, or until it is stopped."""

    title = "Restart of [/red]zk\x1b[2J"
    verb = "restart"
    can_stop = True

    def __init__(self, *obstacles: str, may_begin: bool = True) -> None:
        self.prepared = OperationPreview(
            (build_row(" ", "zk-2 goes first"),), obstacles, "zk" if obstacles else "", may_begin
        )
        self.reads = 0
        self.typed: list[str] = []
        self.gate = asyncio.Event()
        self.stopped = False
        self.tell: ProgressCallback = lambda wall, text: None

    async def prepare(self) -> OperationPreview:
        self.reads += 1
        return self.prepared

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        self.typed.append(confirmation)
        self.tell = on_progress
        on_progress(WALL, "zk-2 goes.")
        await self.gate.wait()
        return OperationResult(not self.stopped, "stopped on request." if self.stopped else "3 members were replaced.")

    def stop(self) -> None:
        self.stopped = True
        self.gate.set()


async def opened(pilot: Pilot[None], toil: Toil) -> OperationScreen:
    await painted(pilot)
    app = app_of(pilot)
    screen = OperationScreen(app.session, app.painter, app.task_manager, toil)
    pilot.app.push_screen(screen)
    await until(pilot, lambda: pilot.app.screen is screen and "zk-2" in screen_text(pilot))
    return screen


async def asked(pilot: Pilot[None]) -> None:
    await pilot.press("s")
    await until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))


@pytest.mark.parametrize("size", [WIDE, NARROW])
async def test_it_tells_what_would_happen_asks_and_tells_how_it_goes(session: Session, size: tuple[int, int]) -> None:
    toil = Toil()
    async with ZktuiApp(session).run_test(size=size) as pilot:
        screen = await opened(pilot, toil)
        assert "nothing blocks it now" in screen_text(pilot)
        assert "✓ s starts it" in screen_text(pilot)
        assert "● quorum 3/3" in screen_text(pilot).splitlines()[0]
        assert toil.typed == []
        await asked(pilot)
        await pilot.press("n")
        await until(pilot, lambda: pilot.app.screen is screen)
        assert toil.typed == []
        await asked(pilot)
        await pilot.press("y")
        await until(pilot, lambda: "zk-2 goes." in screen_text(pilot))
        assert "▸ under way" in screen_text(pilot)
        assert "␛[2J" in screen_text(pilot)
        toil.tell(WALL + 1, "zk-2  Running, [b]Ready")
        await until(pilot, lambda: "zk-2  Running, [b]Ready" in screen_text(pilot))
        toil.gate.set()
        await until(pilot, lambda: "✓ 3 members were replaced." in screen_text(pilot))
        await pilot.press("r")
        await until(pilot, lambda: toil.reads == 2)


async def test_an_obstacle_takes_the_typed_name(session: Session) -> None:
    toil = Toil("2 of 3 voters serve")
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await opened(pilot, toil)
        assert "! 2 of 3 voters serve" in screen_text(pilot)
        await asked(pilot)
        await pilot.press("y", "enter")
        assert isinstance(pilot.app.screen, ConfirmScreen), "a key is not enough"
        await pilot.press("backspace", *"zk", "enter")
        await until(pilot, lambda: toil.typed == ["zk"])
        toil.gate.set()


async def test_what_may_not_begin_has_no_start(session: Session) -> None:
    toil = Toil("no update is open", may_begin=False)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = await opened(pilot, toil)
        await pilot.press("s")
        assert pilot.app.screen is screen
        assert "✗ nothing to start" in screen_text(pilot)


async def test_it_goes_on_while_its_screen_is_closed_and_is_found_again(session: Session) -> None:
    toil, other = Toil(), Toil()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await opened(pilot, toil)
        await asked(pilot)
        await pilot.press("y")
        await until(pilot, lambda: toil.typed == [""])
        await pilot.press("escape")
        await until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))
        assert any(c.title.startswith("Under way: ") for c in main_screen(pilot).get_palette_commands())
        await opened(pilot, other)
        assert "▸ under way" in screen_text(pilot), "the one that goes on is shown, not another"
        await pilot.press("s")
        assert other.typed == []
        await pilot.press("x")
        await until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await until(pilot, lambda: "✗ stopped on request." in screen_text(pilot))
        assert toil.stopped


async def test_leaving_in_the_midst_of_it_awaits_what_is_in_flight(session: Session) -> None:
    toil = Toil()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await opened(pilot, toil)
        await asked(pilot)
        await pilot.press("y")
        await until(pilot, lambda: toil.typed == [""])
        await pilot.press("q")
        await until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("n")
        await until(pilot, lambda: not isinstance(pilot.app.screen, ConfirmScreen))
        assert not toil.stopped
        await pilot.press("q")
        await until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await until(pilot, lambda: pilot.app.return_code == 0)
    assert toil.stopped


# -- rolling updates


def workloads(session: Session, world: workload.World) -> RolloutService:
    ports = world.ports()
    fields: dict[str, Any] = {
        "cluster": ports.cluster,
        "members": ports.members,
        "clock": ports.clock,
        "objects": ports.objects,
    }
    found = dataclasses.replace(session, **fields).workloads
    assert found is not None
    return found


def rollout(
    session: Session, world: workload.World, verb: UpdateAction, wish: ResourceRequirements | None = None
) -> UpdateOperation:
    return UpdateOperation(workloads(session, world), world.ensemble(), verb, wish)


def said(prepared: OperationPreview) -> str:
    return "\n".join(each.head.plain + each.body.plain for each in prepared.rows)


async def carried_out(work: UpdateOperation) -> tuple[OperationResult, list[str]]:
    lines: list[str] = []
    return await work.execute("", lambda wall, text: lines.append(text)), lines


async def test_a_restart_from_question_to_end(session: Session) -> None:
    world = workload.World()
    work = rollout(session, world, UpdateAction.RESTART)
    prepared = await work.prepare()
    assert (prepared.obstacles, prepared.confirmation, prepared.can_start) == ((), "", True)
    assert world.patches == [], "nothing is changed before the question"
    text = said(prepared)
    for words in (
        "3 of 3 on zk-old",
        "zk-2  Running, Ready, leader",
        "From the highest ordinal down: zk-2, zk-1, zk-0",
    ):
        assert words in text
    assert "zookeeper:3.8 -> zookeeper:3.9" in text
    ending, lines = await carried_out(work)
    assert ending.succeeded
    assert ending.text.startswith("3 members were replaced.")
    assert world.born == ["zk-2", "zk-1", "zk-0"]
    assert "zk-2 is being replaced." in lines


async def test_a_member_that_is_away_stands_in_the_way(session: Session) -> None:
    world = workload.World()
    world.servers["zk-0"].broken = True
    prepared = await rollout(session, world, UpdateAction.RESTART).prepare()
    assert prepared.confirmation == "zk"
    assert any("2 of 3 voters serve" in each for each in prepared.obstacles)


async def test_updates_and_their_history_are_only_told(session: Session) -> None:
    world = workload.World()
    prepared = await HistoryOperation(workloads(session, world), world.ensemble()).prepare()
    assert (prepared.view_only, prepared.can_start, prepared.obstacles) == (True, False, ())
    assert "3 of 3 on zk-old" in said(prepared)
    assert "zookeeper:3.8 -> zookeeper:3.9" in said(prepared)
    told = Toil(may_begin=False)
    told.prepared = replace(told.prepared, view_only=True)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = await opened(pilot, told)
        assert "· read-only" in screen_text(pilot)
        assert "stands in its way" not in screen_text(pilot)
        await pilot.press("s")
        assert pilot.app.screen is screen


async def test_undo_tells_what_would_be_as_before(session: Session) -> None:
    world = workload.World()
    work = rollout(session, world, UpdateAction.UNDO)
    text = said(await work.prepare())
    assert "Back to revision 1" in text
    assert "zookeeper:3.9 -> zookeeper:3.8" in text
    ending, _ = await carried_out(work)
    assert ending.succeeded


async def test_nothing_to_go_on_with_and_then_a_hold(session: Session) -> None:
    world = workload.World()
    prepared = await rollout(session, world, UpdateAction.RESUME).prepare()
    assert (prepared.can_start, prepared.obstacles) == (False, ("No update is open",))
    hold = rollout(session, world, UpdateAction.PAUSE)
    assert (await hold.prepare()).can_start
    ending, _ = await carried_out(hold)
    assert ending.succeeded
    assert world.partition == 3
    prepared = await rollout(session, world, UpdateAction.PAUSE).prepare()
    assert prepared.obstacles == ("It is held already, at partition 3",)


async def test_a_hold_that_is_refused(session: Session) -> None:
    world = workload.World()
    hold = rollout(session, world, UpdateAction.PAUSE)
    await hold.prepare()
    world.on_patch.append(Rejection(403, "Forbidden", "statefulsets is forbidden", 0.0))
    ending, _ = await carried_out(hold)
    assert not ending.succeeded
    assert "statefulsets is forbidden" in ending.text


async def test_resources_that_no_container_can_have(session: Session) -> None:
    wish = ResourceRequirements({"cpu": "300m"})
    prepared = await rollout(session, workload.World(), UpdateAction.SET_RESOURCES, wish).prepare()
    assert not prepared.can_start  # this world's document names no container
    assert prepared.obstacles == ("There is no container zookeeper",)


async def test_read_only_tells_and_does_nothing(world: World, tmp_path: Path) -> None:
    closed = world.session(tmp_path, read_only=True)
    prepared = await rollout(closed, workload.World(), UpdateAction.RESTART).prepare()
    assert (prepared.can_start, prepared.obstacles) == (False, (closed.settings.read_only_reason.removesuffix("."),))


async def test_the_palette_opens_them_and_asks_for_amounts(session: Session) -> None:
    table = workload.World()
    session = dataclasses.replace(session, objects=table.ports().objects)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await painted(pilot)
        commands = {c.title: c for c in main_screen(pilot).get_palette_commands()}
        assert {
            "Updates and their history",
            "Restart every member",
            "Undo the last update",
            "Pause an update",
        } <= commands.keys()
        commands["Change CPU or memory"].callback()
        await until(pilot, lambda: isinstance(pilot.app.screen, ResourcesFormScreen))
        await pilot.press("enter")
        await until(pilot, lambda: "✗ nothing was asked for" in screen_text(pilot))
        await pilot.press(*"cpu=many", "enter")
        await until(pilot, lambda: "is not an amount" in screen_text(pilot))
        await pilot.press(*(["backspace"] * 4), *"300m", "enter")
        await until(pilot, lambda: isinstance(pilot.app.screen, OperationScreen))
        await until(pilot, lambda: "Change CPU or memory of zk" in screen_text(pilot))


async def test_one_that_fails_unexpectedly_is_over_and_says_what_is_not_known(session: Session) -> None:
    faults = CrashReporter(session.settings.state_dir)

    class Broken(Toil):
        async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
            raise LookupError("password='hunter2'")

    async with ZktuiApp(session, faults.add).run_test(size=WIDE) as pilot:
        await opened(pilot, Broken())
        await asked(pilot)
        await pilot.press("y")
        await until(pilot, lambda: "zktui failed while doing this (LookupError)" in screen_text(pilot))
        assert app_of(pilot).task_manager.active_run is None
        assert "may have been carried out" in " ".join(screen_text(pilot).split())
        assert "hunter2" not in screen_text(pilot)
    assert len(list(session.settings.state_dir.glob("fault-*.txt"))) == 1
