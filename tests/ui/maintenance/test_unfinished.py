"""Tests for unfinished runs: detection at startup, display, resume and abort."""

from pathlib import Path
from typing import cast

import pytest
from msgspec.structs import replace
from textual import events

from tests.ui.fakes import NOW, TIMESTAMP, FakeWorld, make_node
from tests.ui.helpers import get_main_screen, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from tests.ui.maintenance.driver import SMALL, WIDE
from tests.ui.maintenance.fake_service import FakeMaintenanceService, start_app
from zktui.cli.handlers.document import format_document
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.zookeeper.types import ServerMode
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.resume.document import (
    UnfinishedState,
    build_unfinished_document,
    get_unfinished_state,
)
from zktui.maintenance.service import MaintenanceService
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import unfinished
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.maintenance.unfinished import UnfinishedScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.util.document import Hint


async def test_unfinished_run_is_shown_at_startup_with_holder_and_state(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        assert wizard.banner_label == "INTERRUPTED"
        text = wizard.read_page("progress")
        for expected in ("ann@desk/4242", "swapping the disk", "zk-2", "120m ago"):
            assert expected in text
        assert "kubectl uncordon node-3" in text
        assert {"Resume", "Discard", "Back"} <= set(wizard.enabled_hints)


async def test_unfinished_run_is_shown_when_screen_resumes_during_scan(tmp_path: Path) -> None:
    """The scan that starts when the screen resumes follows the first scan."""

    class FakeSlowMaintenanceService(FakeMaintenanceService):
        async def list_unfinished(self) -> tuple[UnfinishedRun, ...]:
            self.scan_count += 1
            await self.gate.wait()
            return self.unfinished_runs

    world, service = FakeWorld(), FakeSlowMaintenanceService()
    world.set_ensemble()
    service.unfinished_runs = (run_states.make_unfinished_run(),)
    service.gate.clear()
    app = ZktuiApp(world.make_session(tmp_path, maintenance=cast(MaintenanceService, service)))
    async with app.run_test(size=WIDE) as pilot:
        await wait_until(pilot, lambda: service.scan_count > 0)
        before = service.scan_count
        get_main_screen(pilot).post_message(events.ScreenResume())
        await pilot.pause()
        service.gate.set()
        await wait_until(pilot, lambda: service.scan_count > before)
        await wait_until(pilot, lambda: isinstance(app.screen, UnfinishedScreen))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("dies", [False, True])
async def test_open_ui_follows_a_run_in_another_terminal(tmp_path, dies):
    async with start_app(tmp_path, size=SMALL) as wizard:
        world = wizard.world

        async def pass_time(last_mode):
            world.clock.advance(6)
            world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, last_mode)
            await wait_for_paint(wizard.pilot)

        scans = wizard.service.scan_count
        await pass_time(ServerMode.FOLLOWER)
        assert wizard.service.scan_count == scans, "no Lease is read while nothing changes"

        wizard.service.unfinished_runs = (run_states.UNFINISHED["renewing"](),)
        world.upsert(SourceKind.NODES, make_node("node-3", unschedulable=True))
        await wizard.wait_until(lambda: "Maintenance of node-3 by ann@desk" in read_screen(wizard.pilot))
        await pass_time(ServerMode.UNREACHABLE)
        await pass_time(ServerMode.UNREACHABLE)
        assert "zk-2 is down for maintenance" in read_screen(wizard.pilot)
        assert "unfinished" not in read_screen(wizard.pilot)

        wizard.service.unfinished_runs = (run_states.make_unfinished_run(),) if dies else ()
        await pass_time(ServerMode.UNREACHABLE)
        alert = "evicted by an unfinished run" if dies else "zk-2 is unreachable"
        await wizard.wait_until(lambda: alert in read_screen(wizard.pilot))
        assert "Maintenance of" not in read_screen(wizard.pilot)


@pytest.mark.slow
async def test_unreadable_lease_is_not_reported_as_finished(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        wizard.service.read_failures = (
            ReadFailure("the lease default/zktui-maintenance", "leases is forbidden", denied=True),
        )
        wizard.service.unfinished_runs = ()
        await wizard.wait_until(lambda: wizard.banner_label == "UNKNOWN")
        assert "leases is forbidden" in read_screen(wizard.pilot)
        wizard.service.read_failures = ()
        await wizard.wait_until(lambda: wizard.banner_label == "DONE")


async def test_nothing_is_shown_without_unfinished_run(tmp_path: Path) -> None:
    async with start_app(tmp_path) as wizard:
        await wizard.press("u")
        assert isinstance(wizard.app.screen, MainScreen)
        assert "unfinished" not in read_screen(wizard.pilot)


async def test_unfinished_run_found_later_only_shows_in_banner(tmp_path: Path) -> None:
    async with start_app(tmp_path) as wizard:
        await wizard.press("m")
        await wizard.wait_for_screen(SelectNodesScreen)
        wizard.service.unfinished_runs = (run_states.make_unfinished_run(),)
        await wizard.press("escape")
        await wizard.wait_for_screen(MainScreen)
        await wizard.wait_until(lambda: "⚠ unfinished run u" in read_screen(wizard.pilot))
        await wizard.press("u")
        await wizard.wait_for_screen(UnfinishedScreen)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, SMALL])
async def test_dismissed_run_stays_in_banner_and_can_be_reopened(tmp_path: Path, size: tuple[int, int]) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run(), size=size) as wizard:
        await wizard.press("escape")
        await wizard.wait_for_screen(MainScreen)
        assert "⚠ unfinished run u" in read_screen(wizard.pilot).splitlines()[0]
        assert wizard.service.takeovers == []
        await wizard.press("u")
        await wizard.wait_for_screen(UnfinishedScreen)


async def test_own_run_is_resumed_with_single_key_confirmation(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("n")
        await wizard.wait_for_screen(UnfinishedScreen)
        assert wizard.service.takeovers == []
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        wizard.service.unfinished_runs = ()
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("resume", "20260921-141008-k7", "")]
        await wizard.press("d")
        await wizard.wait_for_screen(MainScreen)
        await wizard.wait_until(lambda: "unfinished" not in read_screen(wizard.pilot))


@pytest.mark.slow
async def test_resuming_run_of_other_user_requires_typed_confirmation(tmp_path: Path) -> None:
    run = run_states.UNFINISHED["expired"]()
    async with start_app(tmp_path, run) as wizard:
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y", "enter")
        assert isinstance(wizard.app.screen, ConfirmScreen)
        assert "! bob@bastion/77" in read_screen(wizard.pilot)
        await wizard.press("backspace", *("minus" if char == "-" else char for char in run.confirmation), "enter")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("resume", run.run_id, run.confirmation)]


@pytest.mark.slow
async def test_abort_ends_run_and_names_nodes_left_cordoned(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "node-3 stays cordoned" in read_screen(wizard.pilot)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("abandon", "20260921-141008-k7", "")]
        await wizard.wait_until(lambda: wizard.banner_label == "ABORTED")


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("state", ["held", "renewing"])
async def test_held_run_cannot_be_resumed_or_aborted(tmp_path: Path, state: str) -> None:
    async with start_app(tmp_path, run_states.UNFINISHED[state]()) as wizard:
        assert wizard.banner_label == ("LOCKED" if state == "held" else "ACTIVE")
        assert not {"Resume", "Discard"} & set(wizard.enabled_hints)
        await wizard.press("r", "a")
        assert isinstance(wizard.app.screen, UnfinishedScreen)


@pytest.mark.slow
async def test_run_becomes_resumable_when_lease_expires(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.01)
    async with start_app(tmp_path, run_states.UNFINISHED["held"]()) as wizard:
        assert wizard.banner_label == "LOCKED"
        wizard.service.unfinished_runs = (run_states.UNFINISHED["expired"](),)
        await wizard.wait_until(lambda: "Resume" in wizard.enabled_hints)
        assert wizard.banner_label == "INTERRUPTED"
        wizard.service.unfinished_runs = ()
        await wizard.wait_until(lambda: wizard.banner_label == "DONE")
        assert not {"Resume", "Discard"} & set(wizard.enabled_hints)


async def test_run_that_cannot_be_resumed_can_be_aborted(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.UNFINISHED["not-resumable"]()) as wizard:
        assert wizard.banner_label == "CANNOT RESUME"
        assert "Resume" not in wizard.enabled_hints
        assert "Discard" in wizard.enabled_hints
        assert "written by a newer zktui" in wizard.read_page("progress")


@pytest.mark.slow
async def test_rejected_resume_shows_error_and_can_be_retried(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        wizard.service.action_error = RunStartError("Somebody took it a moment ago.", "Look again: zktui where")
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(UnfinishedScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "ERROR")
        assert "Somebody took it a moment ago." in read_screen(wizard.pilot)
        wizard.service.action_error = None
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)


@pytest.mark.slow
async def test_abort_applies_to_run_under_cursor(tmp_path: Path) -> None:
    other = replace(
        run_states.make_unfinished_run(), run_id="20260921-120001-b2", namespace="prod", cordoned=("node-9",)
    )
    async with start_app(tmp_path, run_states.make_unfinished_run(), other) as wizard:
        assert "2 unfinished runs" in read_screen(wizard.pilot)
        await wizard.press("down")
        assert "20260921-120001-b2" in wizard.read_page("progress")
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "node-9 stays cordoned" in read_screen(wizard.pilot)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("abandon", "20260921-120001-b2", "")]


async def test_read_only_mode_disables_resume_and_abort(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run(), read_only=True) as wizard:
        assert not {"Resume", "Discard"} & set(wizard.enabled_hints)
        await wizard.press("r", "a")
        assert isinstance(wizard.app.screen, UnfinishedScreen)
        assert wizard.service.takeovers == []


async def test_real_service_finds_no_run_without_lease(tmp_path: Path) -> None:
    world = FakeWorld()
    world.set_ensemble()
    app = ZktuiApp(world.make_session(tmp_path))
    async with app.run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        assert get_main_screen(pilot).is_current


@pytest.mark.parametrize(
    ("name", "state", "keys", "verbs"),
    [
        ("own", UnfinishedState.INTERRUPTED, "ra", ["resume", "abort"]),
        ("expired", UnfinishedState.INTERRUPTED, "ra", ["resume", "abort"]),
        ("held", UnfinishedState.LOCKED, "", ["resume", "abort"]),
        ("renewing", UnfinishedState.ACTIVE, "", []),
        ("released", UnfinishedState.FAILED, "r", ["resume"]),
        ("not-resumable", UnfinishedState.NOT_RESUMABLE, "a", ["abort"]),
    ],
)
def test_state_and_offered_actions(name, state, keys, verbs) -> None:
    run = run_states.UNFINISHED[name]()
    assert get_unfinished_state(run) is state
    hints = [b for section in build_unfinished_document(run, TIMESTAMP) for b in section.blocks if isinstance(b, Hint)]
    assert "".join(hint.key for hint in hints) == keys
    assert len(hints) == len(verbs)
    for hint, verb in zip(hints, verbs, strict=True):
        assert verb in hint.command.split() and ("--take-over" in hint.command) == bool(run.confirmation)


def test_missing_run_details_are_not_invented() -> None:
    bare = run_states.make_unfinished_run(
        started=0.0, renewed=0.0, nodes=(), members_down=(), cordoned=(), note="", manual_commands=(), confirmation="w"
    )
    text = format_document(build_unfinished_document(bare, TIMESTAMP + NOW))
    assert "unknown" in text and "ago" not in text and "1970" not in text


@pytest.mark.parametrize("status", [RunStatus.RUNNING, RunStatus.ABORTED])
def test_process_is_not_said_to_have_exited_if_it_aborted_the_run(status) -> None:
    text = format_document(build_unfinished_document(run_states.make_unfinished_run(status=status), TIMESTAMP))
    assert ("exited" in text) is (status is RunStatus.RUNNING)


@pytest.mark.slow
async def test_evicted_member_follows_the_live_view(tmp_path, monkeypatch) -> None:
    """The run's record says that zk-2 is down, however long ago it rejoined."""
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.01)
    run = run_states.make_unfinished_run()
    async with start_app(tmp_path, run) as wizard:
        assert "zk-2 up" in wizard.read_page("progress") and "not confirmed" not in wizard.read_page("progress")
        wizard.world.poll(ServerMode.FOLLOWER, ServerMode.LEADER, ServerMode.UNREACHABLE)
        await wizard.wait_until(lambda: "not confirmed" in wizard.read_page("progress"))
        assert "zk-2 up" not in wizard.read_page("progress")
