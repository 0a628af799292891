"""Tests for unfinished runs: detection at startup, display, resume and abort."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

import pytest
from msgspec.structs import replace
from textual import events

from tests.ui.fakes import NOW, TIMESTAMP, FakeWorld
from tests.ui.helpers import get_main_screen, join_rows, read_screen, wait_for_paint, wait_until
from tests.ui.maintenance import run_states
from tests.ui.maintenance.driver import SMALL, WIDE, WizardDriver
from tests.ui.maintenance.test_wizard import FakeMaintenanceService
from zktui.maintenance.model.errors import RunStartError
from zktui.maintenance.model.read_errors import ReadFailure
from zktui.maintenance.model.run import UnfinishedRun
from zktui.maintenance.service import MaintenanceService
from zktui.tui.app import ZktuiApp
from zktui.tui.maintenance import unfinished
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.maintenance.unfinished import UnfinishedScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen


class UnfinishedRunDriver(WizardDriver):
    service: FakeMaintenanceService
    world: FakeWorld


@asynccontextmanager
async def start_app(
    folder: Path, *runs: UnfinishedRun, size: tuple[int, int] = WIDE, read_only: bool = False
) -> AsyncGenerator[UnfinishedRunDriver]:
    """Start the app with the given unfinished runs."""
    world = FakeWorld()
    world.set_ensemble()
    service = FakeMaintenanceService(read_only=read_only)
    service.unfinished_runs = runs
    app = ZktuiApp(world.make_session(folder, maintenance=cast(MaintenanceService, service)))
    async with app.run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        wizard = UnfinishedRunDriver(pilot, app)
        wizard.service, wizard.world = service, world
        await wizard.wait_until(lambda: service.scan_count > 0)
        if runs:
            await wizard.wait_for_screen(UnfinishedScreen)
        yield wizard


async def test_unfinished_run_is_shown_at_startup_with_holder_and_state(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        assert wizard.banner_label == "UNATTENDED"
        text = wizard.read_page("progress")
        for expected in ("ann@desk/4242", "from this machine", "swapping the disk", "zk-2 waits", "2 h 00 min ago"):
            assert expected in text
        assert "kubectl uncordon node-3" in text
        assert {"Resume", "Abort", "Leave it"} <= set(wizard.enabled_hints)


async def test_unfinished_run_is_shown_when_screen_resumes_during_scan(tmp_path: Path) -> None:
    """The scan that starts when the screen resumes replaces the first scan."""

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
        await wait_until(pilot, lambda: service.scan_count > before)
        service.gate.set()
        await wait_until(pilot, lambda: isinstance(app.screen, UnfinishedScreen))


async def test_unreadable_lease_is_not_reported_as_finished(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        wizard.service.read_failures = (
            ReadFailure("the lease default/zktui-maintenance", "leases is forbidden", denied=True),
        )
        wizard.service.unfinished_runs = ()
        await wizard.wait_until(lambda: wizard.banner_label == "NOT KNOWN")
        assert "leases is forbidden" in read_screen(wizard.pilot)
        wizard.service.read_failures = ()
        await wizard.wait_until(lambda: wizard.banner_label == "ALL OVER")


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


async def test_resuming_run_of_other_user_requires_typed_confirmation(tmp_path: Path) -> None:
    run = run_states.UNFINISHED["expired"]()
    async with start_app(tmp_path, run) as wizard:
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y", "enter")
        assert isinstance(wizard.app.screen, ConfirmScreen)
        assert "bob@bastion/77 may still be working on it" in " ".join(read_screen(wizard.pilot).split())
        await wizard.press("backspace", *("minus" if char == "-" else char for char in run.confirmation), "enter")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("resume", run.run_id, run.confirmation)]


async def test_abort_ends_run_and_names_nodes_left_cordoned(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "node-3 stays cordoned" in read_screen(wizard.pilot)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.takeovers == [("abandon", "20260921-141008-k7", "")]
        await wizard.wait_until(lambda: wizard.banner_label == "ABORTED")


@pytest.mark.parametrize("state", ["held", "renewing"])
async def test_held_run_cannot_be_resumed_or_aborted(tmp_path: Path, state: str) -> None:
    async with start_app(tmp_path, run_states.UNFINISHED[state]()) as wizard:
        assert wizard.banner_label == "HELD"
        assert not {"Resume", "Abort"} & set(wizard.enabled_hints)
        await wizard.press("r", "a")
        assert isinstance(wizard.app.screen, UnfinishedScreen)


async def test_run_becomes_resumable_when_lease_expires(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unfinished, "SCAN_INTERVAL", 0.01)
    async with start_app(tmp_path, run_states.UNFINISHED["held"]()) as wizard:
        assert wizard.banner_label == "HELD"
        wizard.service.unfinished_runs = (run_states.UNFINISHED["expired"](),)
        await wizard.wait_until(lambda: "Resume" in wizard.enabled_hints)
        assert wizard.banner_label == "UNATTENDED"
        wizard.service.unfinished_runs = ()
        await wizard.wait_until(lambda: wizard.banner_label == "ALL OVER")
        assert not {"Resume", "Abort"} & set(wizard.enabled_hints)


async def test_run_that_cannot_be_resumed_can_be_aborted(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.UNFINISHED["not-resumable"]()) as wizard:
        assert wizard.banner_label == "BY HAND"
        assert "Resume" not in wizard.enabled_hints
        assert "Abort" in wizard.enabled_hints
        assert "written by a newer zktui" in wizard.read_page("progress")


async def test_rejected_resume_shows_error_and_can_be_retried(tmp_path: Path) -> None:
    async with start_app(tmp_path, run_states.make_unfinished_run()) as wizard:
        wizard.service.action_error = RunStartError("Somebody took it a moment ago.", "Look again: zktui where")
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(UnfinishedScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "NOT DONE")
        assert "Somebody took it a moment ago." in read_screen(wizard.pilot)
        wizard.service.action_error = None
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)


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
        assert not {"Resume", "Abort"} & set(wizard.enabled_hints)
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
    ("state", "severity", "label"),
    [
        ("own", Severity.WAITING, "UNATTENDED"),
        ("expired", Severity.WAITING, "UNATTENDED"),
        ("held", Severity.WAITING, "HELD"),
        ("renewing", Severity.WAITING, "HELD"),
        ("released", Severity.WAITING, "LEFT BEHIND"),
        ("not-resumable", Severity.BLOCKED, "BY HAND"),
    ],
)
def test_unfinished_headline_label_and_severity_for_each_state(state: str, severity: Severity, label: str) -> None:
    run = run_states.UNFINISHED[state]()
    headline = unfinished.build_unfinished_headline(run, TIMESTAMP)
    assert (headline.severity, headline.label) == (severity, label)
    assert headline.message
    text = join_rows(unfinished.build_rows(run, TIMESTAMP))
    assert ("resume: " in text) == (run.free and not run.blocking_reason)
    assert ("abort: " in text) == run.free
    assert "esc" in text


def test_missing_run_details_are_not_invented() -> None:
    bare = run_states.make_unfinished_run(
        started=0.0, renewed=0.0, nodes=(), members_down=(), cordoned=(), note="", manual_commands=()
    )
    text = join_rows(unfinished.build_rows(bare, TIMESTAMP + NOW))
    assert "begun     not known" in text
    assert "renewed" not in text
    assert "cordoned  nothing" in text
