"""Tests that drive the review with keys."""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.ui.helpers import read_screen
from tests.ui.maintenance import run_states
from tests.ui.maintenance.fake_service import FakeMaintenanceService, start_wizard
from tests.ui.maintenance.named_cluster import SIZES
from zktui.cli.handlers.maintain import format_plan
from zktui.maintenance.model.options import Options
from zktui.maintenance.planner.document.findings import list_findings
from zktui.safety.model.errors import RunInProgressError, RunStartError
from zktui.safety.model.finding import Finding, FindingLevel
from zktui.tui.maintenance import plan_view
from zktui.tui.maintenance.dialogs import NoteScreen
from zktui.tui.maintenance.options import OptionsScreen
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.panels.status_banner import StatusBanner
from zktui.tui.maintenance.review import ENTER_DELAY, ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.screens.main import MainScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.footer import KeyBar
from zktui.tui.widgets.table import Grid


async def test_finding_must_be_acknowledged_before_start(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, FakeMaintenanceService(run_states.make_review_plan(FindingLevel.INFO))) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "ACKNOWLEDGE")
        assert "Start" not in wizard.enabled_hints
        await wizard.press("s")
        assert isinstance(wizard.app.screen, ReviewScreen)
        await wizard.press("k")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("n")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.banner_label == "ACKNOWLEDGE"
        await wizard.press("k")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert "Acknowledge" not in wizard.enabled_hints
        assert len(wizard.service.reviews) == 1
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)


@pytest.mark.slow
async def test_remediation_is_applied_and_plan_is_reviewed_again(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, FakeMaintenanceService(run_states.make_review_plan(FindingLevel.INFO))) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "ACKNOWLEDGE")
        assert "Press f" in wizard.read_page("plan")
        assert "Fix" in wizard.enabled_hints
        await wizard.press("f")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("n")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.service.remediations == []
        await wizard.press("f")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert wizard.read_page("plan").startswith(" Done: a budget for zk.")
        assert wizard.service.remediations == [(run_states.NO_BUDGET_FINDING.action, "")]
        assert len(wizard.service.reviews) == 2
        assert "Fix" not in wizard.enabled_hints


async def test_failed_remediation_is_reported_and_plan_is_reviewed_again(tmp_path: Path) -> None:
    service = FakeMaintenanceService(run_states.make_review_plan(FindingLevel.INFO))
    service.action_error = RunStartError("Not done: a budget covers it by now.")
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "ACKNOWLEDGE")
        await wizard.press("f")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 2)
        await wizard.wait_until(lambda: "Not done: a budget covers it by now." in wizard.read_page("plan"))


@pytest.mark.slow
async def test_leaving_review_keeps_marks_and_options(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.wait_until(lambda: len(wizard.app.screen.query_one(Grid).rows) == 4)
        await wizard.press("space", "enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.press("o")
        await wizard.wait_for_screen(OptionsScreen)
        await wizard.press("space", "enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 2)
        await wizard.press("escape")
        await wizard.wait_for_screen(SelectNodesScreen)
        assert len(wizard.app.screen.query_one(Grid).marks) == 1
        await wizard.press("enter")
        await wizard.wait_until(lambda: len(wizard.service.reviews) == 3)
        changed_options = Options(ignore_daemonsets=True)
        assert [options for _, options in wizard.service.reviews] == [Options(), changed_options, changed_options]


async def test_start_is_disabled_while_review_is_loading(tmp_path: Path) -> None:
    service = FakeMaintenanceService()
    service.gate.clear()
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.banner_label == "READING"
        assert "Start" not in wizard.enabled_hints
        await wizard.press("s")
        assert isinstance(wizard.app.screen, ReviewScreen)
        service.gate.set()
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert "Start" in wizard.enabled_hints


async def test_plan_with_stop_finding_cannot_be_started(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, FakeMaintenanceService(run_states.make_review_plan(FindingLevel.STOP))) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "BLOCKED")
        await wizard.press("s")
        assert isinstance(wizard.app.screen, ReviewScreen)
        assert wizard.service.engine is None


@pytest.mark.slow
async def test_read_only_mode_reviews_but_does_not_start(tmp_path: Path) -> None:
    async with start_wizard(tmp_path, FakeMaintenanceService(read_only=True)) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert "READ-ONLY" in str(wizard.app.screen.query_one("#context").render())
        await wizard.press("s")
        assert isinstance(wizard.app.screen, ReviewScreen)
        assert wizard.service.engine is None


async def test_confirmed_review_starts_run(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("n")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.service.engine is None
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        await wizard.press("d")
        await wizard.wait_for_screen(MainScreen)


@pytest.mark.slow
async def test_irreversible_data_loss_requires_typed_confirmation(tmp_path: Path) -> None:
    plan = run_states.make_plan(Options(delete_emptydir_data=True))
    async with start_wizard(tmp_path, FakeMaintenanceService(plan)) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y", "enter")
        assert isinstance(wizard.app.screen, ConfirmScreen)
        await wizard.press("backspace", *"zk", "enter")
        await wizard.wait_for_screen(RunScreen)


@pytest.mark.slow
async def test_start_error_is_shown_in_review(tmp_path: Path) -> None:
    service = FakeMaintenanceService()
    service.start_error = RunInProgressError("Another run is under way.", "Wait for it.")
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("y")
        await wizard.wait_for_screen(ReviewScreen)
        assert wizard.banner_label == "NOT STARTED"
        assert wizard.app.screen.query_one(StatusBanner).headline.message == "Another run is under way. Wait for it."


async def test_review_lists_the_other_pods_only_where_there_is_room(tmp_path):
    async with start_wizard(tmp_path, size=(160, 45)) as wizard:
        await wizard.press("enter")
        await wizard.wait_until(lambda: "Other pods to evict" in read_screen(wizard.pilot))
        assert "Press y to copy it" in read_screen(wizard.pilot)

        await wizard.pilot.resize_terminal(80, 23)
        await wizard.wait_until(lambda: "Other pods to evict" not in wizard.read_page("plan"))
        assert "It then waits for you" in wizard.read_page("plan")


@pytest.mark.slow
async def test_note_from_review_is_kept_and_passed_to_run(tmp_path: Path) -> None:
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        await wizard.press("n")
        await wizard.wait_for_screen(NoteScreen)
        await wizard.press(*"disk", "enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert "Note: disk" in wizard.read_page("plan")
        await wizard.press("n")
        await wizard.wait_for_screen(NoteScreen)
        await wizard.press(*"s", "escape")
        await wizard.wait_for_screen(ReviewScreen)
        # The note is kept while the user goes back to the node selection.
        await wizard.press("escape")
        await wizard.wait_for_screen(SelectNodesScreen)
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert "Note: disk" in wizard.read_page("plan")
        assert len(wizard.service.reviews) == 2, "a note does not trigger a new review"
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "Note: disk" in read_screen(wizard.pilot)
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.notes == ["disk"]


@pytest.mark.parametrize(
    ("level", "severity", "label"),
    [
        (None, Severity.SAFE, "READY"),
        (FindingLevel.WARN, Severity.WAITING, "READY"),
        (FindingLevel.STOP, Severity.BLOCKED, "BLOCKED"),
    ],
)
def test_plan_headline_label_and_severity_for_each_finding_level(
    level: FindingLevel | None, severity: Severity, label: str
) -> None:
    headline = plan_view.build_plan_headline(run_states.make_review_plan(level))
    assert (headline.severity, headline.label) == (severity, label)


def test_unacknowledged_finding_takes_priority_in_headline_and_warnings():
    (pending,) = run_states.make_review_plan(FindingLevel.INFO).findings
    plan = run_states.make_review_plan(FindingLevel.WARN)
    plan = replace(plan, findings=(*plan.findings, pending))
    assert plan_view.build_plan_headline(plan).label == "ACKNOWLEDGE"
    assert list_findings(plan, FindingLevel.WARN)[0].finding == pending
    acknowledged = replace(plan, options=replace(plan.options, acknowledged=frozenset({pending.code})))
    assert plan_view.build_plan_headline(acknowledged).label == "READY"
    assert ["Acknowledged" in format_plan(each) for each in (plan, acknowledged)] == [False, True]


def test_plan_with_closed_gate_is_not_ready() -> None:
    finding = Finding(
        FindingLevel.WARN, "The run would wait before evicting zk-1: 2 of 3 voters serve", "", "gate-closed"
    )
    headline = plan_view.build_plan_headline(replace(run_states.make_review_plan(None), findings=(finding,)))
    assert (headline.severity, headline.label) == (Severity.WAITING, "NOT NOW")


@pytest.mark.slow
async def test_enter_is_advertised_and_opens_confirmation(tmp_path):
    async with start_wizard(tmp_path) as wizard:
        await wizard.press("enter")
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        assert [h.keys for h in wizard.app.screen.query_one(KeyBar).hints if h.description == "Start"] == ["⏎"]
        await asyncio.sleep(ENTER_DELAY)
        await wizard.press("enter")
        await wizard.wait_for_screen(ConfirmScreen)
        await wizard.press("enter", "enter", "s")
        assert wizard.service.engine is None
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("keys", [(), ("o",), ("n",)], ids=["picker", "options", "note"])
async def test_held_enter_of_previous_screen_does_not_open_confirmation(tmp_path, keys):
    async with start_wizard(tmp_path) as wizard:
        if keys:
            await wizard.press("enter")
            await asyncio.sleep(2 * ENTER_DELAY)
            await wizard.press(*keys)
        for _ in range(6):
            await wizard.press("enter")
            await asyncio.sleep(ENTER_DELAY / 2)
        await wizard.press("y", "y")
        assert isinstance(wizard.app.screen, ReviewScreen)
        assert wizard.service.engine is None


@pytest.mark.slow
async def test_enter_held_during_slow_review_does_not_open_confirmation(tmp_path):
    service = FakeMaintenanceService()
    service.gate.clear()
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.press("enter")
        await asyncio.sleep(3 * ENTER_DELAY)
        service.gate.set()
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        await wizard.press("enter")
        assert isinstance(wizard.app.screen, ReviewScreen)


@pytest.mark.slow
async def test_details_are_folded_until_their_key_is_pressed(tmp_path):
    async with start_wizard(tmp_path, size=SIZES[0]) as wizard:
        await wizard.press("enter")
        await wizard.wait_until(lambda: wizard.banner_label == "READY")
        folded = read_screen(wizard.pilot)
        assert "QUORUM" not in wizard.read_page("plan")
        await wizard.press("v")
        assert "QUORUM" in read_screen(wizard.pilot)
        await wizard.press("v")
        assert read_screen(wizard.pilot) == folded


@pytest.mark.slow
async def test_read_only_review_offers_no_fix(tmp_path):
    service = FakeMaintenanceService(run_states.make_review_plan(FindingLevel.INFO), read_only=True)
    async with start_wizard(tmp_path, service) as wizard:
        await wizard.press("enter", "f")
        await wizard.wait_until(lambda: wizard.banner_label == "ACKNOWLEDGE")
        assert "Press f" not in wizard.read_page("plan")
