"""Tests for the operation screen: preview, confirmation, progress, and leaving while an operation runs."""

import dataclasses
from pathlib import Path

import pytest

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.ui.helpers import get_app, get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.operations.driver import (
    NARROW,
    WIDE,
    FakeOperation,
    list_codes,
    make_risk,
    make_rollout_service,
    make_update,
    open_confirmation,
    open_operation,
)
from tests.ui.znodes.driver import send_burst
from tests.unit.operations.rollout import simulator
from zktui.cli.handlers.document import format_document
from zktui.core.interfaces import Rejection
from zktui.operations.rollout.resources import ResourceRequirements
from zktui.operations.rollout.update_plan import UpdateAction
from zktui.operations.summary import (
    INVALID_REQUEST_CODE,
    READ_ONLY_CODE,
    OperationResult,
    ProgressEvent,
)
from zktui.safety.model.errors import RunStartError
from zktui.safety.model.finding import Finding
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.operations.operation import ProgressCallback
from zktui.tui.operations.operation_screen import OperationScreen
from zktui.tui.operations.resources_form import ResourcesFormScreen
from zktui.tui.operations.rollout import ACTION_TITLES, HISTORY_TITLE, HistoryOperation, UpdateOperation
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.util.crash_report import CrashReporter


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, NARROW])
async def test_operation_shows_preview_asks_and_reports_progress(session: Session, size: tuple[int, int]) -> None:
    operation = FakeOperation()
    async with ZktuiApp(session).run_test(size=size) as pilot:
        screen = await open_operation(pilot, operation)
        assert "3/3" in read_screen(pilot).splitlines()[0]
        assert operation.confirmations == []
        await open_confirmation(pilot)
        await pilot.press("n")
        await wait_until(pilot, lambda: pilot.app.screen is screen)
        assert operation.confirmations == []
        await open_confirmation(pilot)
        await pilot.press("y")
        await wait_until(pilot, lambda: "zk-2 goes." in read_screen(pilot))
        assert "␛[2J" in read_screen(pilot)
        operation.on_progress(ProgressEvent(TIMESTAMP + 1, "zk-2  Running, [b]Ready"))
        await wait_until(pilot, lambda: "zk-2  Running, [b]Ready" in read_screen(pilot))
        operation.gate.set()
        await wait_until(pilot, lambda: "✓ 3 members were replaced." in read_screen(pilot))
        await pilot.press("r")
        await wait_until(pilot, lambda: operation.prepare_count == 2)


async def test_risk_requires_its_typed_code(session: Session) -> None:
    operation = FakeOperation(make_risk("degraded", "2 of 3 voters serve"))
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_operation(pilot, operation)
        assert "2 of 3 voters serve" in read_screen(pilot)
        await open_confirmation(pilot)
        await pilot.press("y", "enter")
        assert pilot.app.screen.confirmation == "degraded", "a single key does not confirm"
        await pilot.press("backspace", *"degraded", "enter")
        await wait_until(pilot, lambda: getattr(pilot.app.screen, "confirmation", None) == "")
        assert operation.confirmations == []
        await pilot.press("y")
        await wait_until(pilot, lambda: operation.confirmations == [""])
        operation.gate.set()


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("keys", ["s", "\n"])
async def test_keys_typed_ahead_do_not_confirm(session: Session, keys: str) -> None:
    operation = FakeOperation()
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await open_operation(pilot, operation)
        await pilot.pause()
        send_burst(pilot, f"{keys}y")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.pause()
        assert isinstance(pilot.app.screen, ConfirmScreen) and operation.confirmations == []


async def test_held_enter_does_not_open_confirmation(session: Session) -> None:
    operation = FakeOperation()
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await wait_for_paint(pilot)
        await pilot.press("enter")
        screen = await open_operation(pilot, operation)
        await pilot.press("enter")
        assert pilot.app.screen is screen


async def test_error_at_start_is_shown_with_its_hint(session: Session) -> None:
    class FakeRejectedOperation(FakeOperation):
        async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
            raise RunStartError("Locked by ann@desk.", "zktui where")

    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_operation(pilot, FakeRejectedOperation())
        await open_confirmation(pilot)
        await pilot.press("y")
        await wait_until(pilot, lambda: "✗ Locked by ann@desk. zktui where" in read_screen(pilot))


async def test_start_is_disabled_when_operation_cannot_start(session: Session) -> None:
    operation = FakeOperation(Finding.to_block("conflict", "no update is open"))
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = await open_operation(pilot, operation)
        await pilot.press("s")
        assert pilot.app.screen is screen
        assert "✗ no update is open" in read_screen(pilot)


@pytest.mark.slow
async def test_operation_continues_after_screen_closes_and_can_be_reopened(session: Session) -> None:
    operation, other = FakeOperation(), FakeOperation()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_operation(pilot, operation)
        await open_confirmation(pilot)
        await pilot.press("y")
        await wait_until(pilot, lambda: operation.confirmations == [""])
        await pilot.press("escape")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, MainScreen))
        assert any(operation.title in c.title for c in get_main_screen(pilot).get_palette_commands())
        await open_operation(pilot, other)
        assert "zk-2 goes." in read_screen(pilot), "the running operation is shown instead of the new one"
        await pilot.press("s")
        assert other.confirmations == []
        await pilot.press("x")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await wait_until(pilot, lambda: "✗ stopped on request." in read_screen(pilot))
        assert operation.stopped


@pytest.mark.slow
async def test_quit_during_operation_asks_and_stops_it(session: Session) -> None:
    operation = FakeOperation()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_operation(pilot, operation)
        await open_confirmation(pilot)
        await pilot.press("y")
        await wait_until(pilot, lambda: operation.confirmations == [""])
        await pilot.press("q")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("n")
        await wait_until(pilot, lambda: not isinstance(pilot.app.screen, ConfirmScreen))
        assert not operation.stopped
        await pilot.press("q")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await wait_until(pilot, lambda: pilot.app.return_code == 0)
    assert operation.stopped


# -- rolling updates


async def execute_operation(operation: UpdateOperation) -> tuple[OperationResult, list[str]]:
    lines: list[str] = []
    return await operation.execute("", lambda event: lines.append(event.text)), lines


async def test_restart_previews_then_replaces_all_members(session: Session) -> None:
    world = simulator.RolloutSimulator()
    operation = make_update(session, world, UpdateAction.RESTART)
    preview = await operation.prepare()
    assert (preview.review.problems, preview.confirmation, preview.can_start) == ((), "", True)
    assert world.patches == [], "the preview changes nothing"
    result, lines = await execute_operation(operation)
    assert result.succeeded
    assert world.recreated == ["zk-2", "zk-1", "zk-0"]
    assert any("zk-2" in line for line in lines)


async def test_stopped_update_can_be_started_again(session: Session) -> None:
    world = simulator.RolloutSimulator()
    operation = make_update(session, world, UpdateAction.RESTART)
    await operation.prepare()
    operation.stop()
    assert not (await execute_operation(operation))[0].succeeded
    await operation.prepare()
    assert (await execute_operation(operation))[0].succeeded


async def test_restart_with_a_member_down_needs_an_acknowledgment(session: Session) -> None:
    world = simulator.RolloutSimulator()
    world.servers["zk-0"].broken = True
    preview = await make_update(session, world, UpdateAction.RESTART).prepare()
    assert (preview.can_start, preview.review.missing_codes) == (True, ("degraded",))


async def test_update_history_is_view_only(session: Session) -> None:
    world = simulator.RolloutSimulator()
    preview = await HistoryOperation(make_rollout_service(session, world), world.make_ensemble()).prepare()
    assert preview.is_view_only
    assert "zookeeper:3.8 -> zookeeper:3.9" in format_document(preview.document)
    view_only = FakeOperation(has_change=False)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        screen = await open_operation(pilot, view_only)
        await pilot.press("s")
        assert pilot.app.screen is screen


async def test_undo_previews_reverted_changes(session: Session) -> None:
    world = simulator.RolloutSimulator()
    operation = make_update(session, world, UpdateAction.UNDO)
    preview = await operation.prepare()
    text = format_document(preview.document)
    assert "revision 1" in text
    assert "zookeeper:3.9 -> zookeeper:3.8" in text
    result, _ = await execute_operation(operation)
    assert result.succeeded


async def test_resume_needs_open_update_and_pause_sets_partition(session: Session) -> None:
    world = simulator.RolloutSimulator()
    preview = await make_update(session, world, UpdateAction.RESUME).prepare()
    assert preview.is_view_only
    pause = make_update(session, world, UpdateAction.PAUSE)
    assert (await pause.prepare()).can_start
    result, _ = await execute_operation(pause)
    assert result.succeeded
    assert world.partition == 3
    preview = await make_update(session, world, UpdateAction.PAUSE).prepare()
    assert preview.is_view_only


async def test_rejected_pause_reports_error(session: Session) -> None:
    world = simulator.RolloutSimulator()
    pause = make_update(session, world, UpdateAction.PAUSE)
    await pause.prepare()
    world.patch_failures.append(Rejection(403, "Forbidden", "statefulsets is forbidden", 0.0))
    result, _ = await execute_operation(pause)
    assert not result.succeeded
    assert "statefulsets is forbidden" in result.text


async def test_set_resources_is_blocked_without_matching_container(session: Session) -> None:
    resources = ResourceRequirements({"cpu": "300m"})
    preview = await make_update(session, simulator.RolloutSimulator(), UpdateAction.SET_RESOURCES, resources).prepare()
    assert not preview.can_start  # the simulated StatefulSet's document has no container
    assert list_codes(preview) == [INVALID_REQUEST_CODE]


async def test_read_only_mode_prevents_restart(world: FakeWorld, tmp_path: Path) -> None:
    read_only_session = world.make_session(tmp_path, read_only=True)
    preview = await make_update(read_only_session, simulator.RolloutSimulator(), UpdateAction.RESTART).prepare()
    assert (preview.can_start, list_codes(preview)) == (False, [READ_ONLY_CODE])


@pytest.mark.slow
async def test_palette_lists_updates_and_validates_resources_form(session: Session) -> None:
    simulation = simulator.RolloutSimulator()
    session = dataclasses.replace(session, objects=simulation.make_clients().objects)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        commands = {c.title: c for c in get_main_screen(pilot).get_palette_commands()}
        assert {HISTORY_TITLE, *ACTION_TITLES.values()} <= commands.keys()
        commands[ACTION_TITLES[UpdateAction.SET_RESOURCES]].callback()
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ResourcesFormScreen))
        await pilot.press("enter")
        await wait_until(pilot, lambda: "✗ " in read_screen(pilot))
        await pilot.press(*"cpu=many", "enter")
        await wait_until(pilot, lambda: "'many'" in read_screen(pilot))
        await pilot.press(*(["backspace"] * 4), *"300m", "enter")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, OperationScreen))
        await wait_until(pilot, lambda: ACTION_TITLES[UpdateAction.SET_RESOURCES] in read_screen(pilot))


async def test_unexpected_error_ends_operation_and_warns_of_unknown_outcome(session: Session) -> None:
    crash_reporter = CrashReporter(session.settings.state_dir)

    class FakeFailingOperation(FakeOperation):
        async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
            raise LookupError("password='hunter2'")

    async with ZktuiApp(session, crash_reporter.add).run_test(size=WIDE) as pilot:
        await open_operation(pilot, FakeFailingOperation())
        await open_confirmation(pilot)
        await pilot.press("y")
        await wait_until(pilot, lambda: "LookupError" in read_screen(pilot))
        assert get_app(pilot).operation_runner.active_run is None
        assert get_app(pilot).operation_runner.latest.result.is_unknown
        assert "hunter2" not in read_screen(pilot)
    assert len(list(session.settings.state_dir.glob("fault-*.txt"))) == 1
