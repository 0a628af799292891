"""Tests for the checks pane: running checks, the age of results, and the details of the selected check."""

import asyncio
from pathlib import Path

import pytest
from textual.pilot import Pilot

from tests.ui.checks import sample_reports
from tests.ui.checks.driver import get_pane, is_checking, open_checks_pane, read_details, run_checks_in_pane, select_row
from tests.ui.fakes import FakeWorld
from tests.ui.helpers import get_app, get_main_screen, read_screen, wait_for_paint, wait_until
from tests.unit.operations.checks.builders import make_healthy_inventory
from zktui.core.diagnosis.facts import Activity, Maintenance, RolloutLease
from zktui.monitoring.other_runs import RunScanner
from zktui.operations.checks.model import Chapter, CheckReport, CheckResult
from zktui.operations.checks.runner import run_checks
from zktui.session import Session
from zktui.tui.app import ZktuiApp
from zktui.tui.checks import rows as check_rows
from zktui.tui.checks.pane import UNASKED_CHAPTERS, ChecksGrid
from zktui.tui.screens.help import HelpScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.page import Page

WIDE, NARROW, LARGE = (120, 36), (80, 24), (160, 45)


def read_status(pilot: Pilot[None]) -> str:
    return read_screen(pilot).splitlines()[get_pane(pilot).query_one("#check-state").region.y][: WIDE[0] // 2]


def list_row_uids(pilot: Pilot[None]) -> list[str]:
    return [row.uid for row in get_pane(pilot).query_one(ChecksGrid).rows]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, NARROW, LARGE])
async def test_read_only_checks_run_once_when_the_pane_first_opens(world, session, size):
    world.inspector.gate.clear()
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await wait_for_paint(pilot)
        assert world.inspector.requests == []
        await open_checks_pane(pilot)
        await wait_until(pilot, lambda: "… running" in read_screen(pilot))
        text = read_screen(pilot)
        assert list_row_uids(pilot) == [check_rows.get_heading_uid(chapter) for chapter in Chapter]
        assert "3/3" in text.splitlines()[0]
        for chapter in ("1 Deploy", "2 Identity"):
            assert chapter in text

        world.inspector.gate.set()
        await wait_until(pilot, lambda: not is_checking(pilot))
        await pilot.press("1", "4")
        await wait_for_paint(pilot)
        (chapters,) = world.inspector.requests
        assert set(Chapter) - set(chapters) == {Chapter.MAINTENANCE}
        assert world.inspector.may_write == [False]


OTHER_RUN = Maintenance(run_id="r7", namespace="default", owner="ana@laptop", is_active=True)


@pytest.mark.parametrize(
    "activity", [Activity(runs=(OTHER_RUN,)), Activity(rollouts={"default": RolloutLease(owner="ana@laptop")})]
)
async def test_unasked_checks_wait_for_the_end_of_a_run(world, session, monkeypatch, activity):
    found = asyncio.Event()

    async def scan(scanner):
        await found.wait()
        scanner.activity = activity

    monkeypatch.setattr(RunScanner, "scan", scan)
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_checks_pane(pilot)
        found.set()
        await wait_until(pilot, lambda: "in progress" in read_status(pilot))
        assert world.inspector.requests == []

        get_main_screen(pilot)._run_scanner.activity = Activity()
        await wait_until(pilot, lambda: world.inspector.requests == [UNASKED_CHAPTERS])


async def test_request_during_the_unasked_checks_follows_them(world, session):
    world.inspector.gate.clear()
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_checks_pane(pilot)
        await wait_until(pilot, lambda: is_checking(pilot))
        await pilot.press("r")
        assert world.inspector.requests == [UNASKED_CHAPTERS]
        world.inspector.gate.set()
        await wait_until(pilot, lambda: Chapter.MAINTENANCE in get_pane(pilot).results)
        assert world.inspector.requests == [UNASKED_CHAPTERS, ()]


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, NARROW, LARGE])
async def test_every_result_has_symbol_and_label(world: FakeWorld, session: Session, size: tuple[int, int]) -> None:
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await run_checks_in_pane(pilot, world)
        await pilot.press("r")
        await wait_until(pilot, lambda: Chapter.MAINTENANCE in get_pane(pilot).results)
        rows = {row.uid: [cell.text for cell in row.cells] for row in get_pane(pilot).query_one(ChecksGrid).rows}
        assert rows["identity.hostname"][:2] == ["✓ pass", f"  {sample_reports.IDENTITY[0].title}"]
        assert rows["identity.myid"][0] == "✗ fail"
        assert rows["discovery.publish-not-ready"][0] == "! warn"
        assert rows["logging.level"][0] == "? unknown"
        assert rows["sanity.write"][0] == "– skipped"
        assert rows["chapter 2"][:2] == ["✗ fail", "2 Identity"], "a chapter shows its worst result"
        assert rows["chapter 1"][0] == "– none"
        title = next(line for line in read_screen(pilot).splitlines() if "Checks  ✗ 1" in line)
        assert "✗ 1 fail  ? 1 unknown  ! 1 warn  ✓ 3 pass" in title or "✗ 1  ? 1  ! 1  ✓ 3" in title


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, NARROW, LARGE])
async def test_details_show_evidence_per_member_advice_and_commands(
    world: FakeWorld, session: Session, size: tuple[int, int]
) -> None:
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await run_checks_in_pane(pilot, world)
        check = sample_reports.IDENTITY[1]
        await select_row(pilot, check.code)
        details = read_details(pilot)
        assert all(part in details for part in (check.code, check.title, check.advice, check.manual_command))
        assert [line.split()[:2] for line in details.splitlines()[1:4]] == [
            ["✓", "zk-0:"],
            ["✗", "zk-1:"],
            ["?", "zk-2:"],
        ]
        await select_row(pilot, "discovery.publish-not-ready")
        assert f"$ {sample_reports.PATCH_COMMAND}" in read_details(pilot)


async def test_untrusted_text_is_escaped(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        await select_row(pilot, "identity.myid")
        assert "␛[2J[/red][@click=app.exit()]x[/]" in read_details(pilot)
        assert "\x1b" not in read_screen(pilot)


async def test_running_checks_show_elapsed_time_and_do_not_block_keys(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world, sample_reports.PASSING_REPORT)
        world.inspector.requests.clear()
        world.inspector.gate.clear()
        await pilot.press("r")
        await wait_until(pilot, lambda: "0s" in read_status(pilot))
        await pilot.press("r", "c", "down")
        assert get_pane(pilot).query_one(ChecksGrid).cursor_uid == "chapter 2"
        assert world.inspector.requests == [()], "only one inspection runs at a time"
        world.clock.advance(7)
        get_app(pilot).painter.paint(world.store.rebuild_view())
        await pilot.pause()
        assert "7s" in read_status(pilot)
        await pilot.press("1")
        await wait_until(pilot, lambda: not get_pane(pilot).display)
        world.inspector.gate.set()
        await wait_until(pilot, lambda: not is_checking(pilot))
        await pilot.press("4")
        await wait_until(pilot, lambda: check_rows.format_ago(0) in read_status(pilot))
        world.clock.advance(90)
        get_app(pilot).painter.paint(world.store.rebuild_view())
        await pilot.pause()
        assert "90s" in read_status(pilot)


async def test_single_chapter_runs_alone_and_has_own_age(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        world.clock.advance(300)
        world.inspector.report = CheckReport("default", "zk", sample_reports.DISCOVERY)
        await select_row(pilot, "discovery.publish-not-ready")
        await pilot.press("c")
        await wait_until(pilot, lambda: len(world.inspector.requests) == 2 and not is_checking(pilot))
        assert world.inspector.requests[1] == (Chapter.DISCOVERY,)
        ages = {row.uid: row.cells[2].text for row in get_pane(pilot).query_one(ChecksGrid).rows}
        assert (ages["chapter 2"], ages["chapter 3"]) == ("5m", "0s")
        assert "identity.myid" in list_row_uids(pilot), "results of other chapters are kept"
        assert "5m" in read_status(pilot)


@pytest.mark.slow
async def test_sanity_check_runs_only_after_confirmation(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        await select_row(pilot, "sanity.write")
        assert sample_reports.SKIPPED[0].reason in read_details(pilot)
        await pilot.press("c")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await wait_until(pilot, lambda: "znode" in read_screen(pilot))
        await pilot.press("n")
        await wait_until(pilot, lambda: not isinstance(pilot.app.screen, ConfirmScreen))
        assert len(world.inspector.requests) == 1
        await pilot.press("c")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, ConfirmScreen))
        await pilot.press("y")
        await wait_until(pilot, lambda: world.inspector.requests[1:] == [(Chapter.SANITY,)])


async def test_sanity_check_needs_no_confirmation_in_read_only_mode(world: FakeWorld, tmp_path: Path) -> None:
    async with ZktuiApp(world.make_session(tmp_path, read_only=True)).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        await select_row(pilot, "chapter 4")
        await pilot.press("c")
        await wait_until(pilot, lambda: world.inspector.requests[1:] == [(Chapter.SANITY,)])


async def test_reason_is_shown_when_all_results_are_unknown(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world, sample_reports.UNKNOWN_REPORT)
        assert "pods/exec" in read_status(pilot)


async def test_first_run_opens_on_the_worst_problem_and_later_ones_keep_the_view(world, session):
    world.inspector.report = sample_reports.MIXED_REPORT
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        world.inspector.gate.clear()
        await open_checks_pane(pilot)
        await pilot.press("end")
        world.inspector.gate.set()
        await wait_until(pilot, lambda: "▸ ✗ fail" in read_screen(pilot))
        assert get_pane(pilot).selected_check.code == "identity.myid"
        assert "identity.hostname" not in list_row_uids(pilot)

        await pilot.press("p", "r")
        await wait_until(pilot, lambda: len(world.inspector.requests) == 2 and not is_checking(pilot))
        assert "identity.hostname" in list_row_uids(pilot)


@pytest.mark.slow
async def test_filter_and_hide_passing_checks(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        status = read_status(pilot)
        await pilot.press("p")
        await wait_until(pilot, lambda: "identity.hostname" not in list_row_uids(pilot))
        assert list_row_uids(pilot) == [
            *("chapter 2", "identity.myid", "chapter 3", "discovery.publish-not-ready", "chapter 7", "logging.level"),
            "chapter 11",
        ]
        assert read_status(pilot) != status, "the status line says that rows are hidden"
        await pilot.press("p", "slash", *"identity", "enter")
        await wait_until(pilot, lambda: list_row_uids(pilot) == ["chapter 2", "identity.hostname", "identity.myid"])
        await pilot.press("slash", "escape")
        await wait_until(pilot, lambda: len(list_row_uids(pilot)) > 12)


async def test_hiding_passing_checks_shows_hint_when_all_pass(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world, sample_reports.PASSING_REPORT)
        await pilot.press("p")
        assert list_row_uids(pilot) == ["chapter 11"], "a chapter that has not run is not known to pass"
        await pilot.press("r")
        await wait_until(pilot, lambda: list_row_uids(pilot) == [])
        assert "Press p" in read_screen(pilot)
        assert read_details(pilot) == ""


@pytest.mark.slow
async def test_y_copies_patch_or_falls_back_to_manual_command(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        await select_row(pilot, "discovery.publish-not-ready")
        await pilot.press("y")
        assert pilot.app.clipboard == sample_reports.PATCH_COMMAND
        await select_row(pilot, "identity.hostname")
        await pilot.press("y")
        assert pilot.app.clipboard.startswith("for i in 0 1 2")
        await select_row(pilot, "storage.claims")
        await pilot.press("y")
        assert pilot.app.clipboard.startswith("for i in 0 1 2"), (
            "a check without a command leaves the clipboard unchanged"
        )


@pytest.mark.slow
async def test_enter_maximizes_details_and_escape_goes_back_one_level(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await run_checks_in_pane(pilot, world)
        await pilot.press("enter")
        grid = get_pane(pilot).query_one(ChecksGrid)
        await wait_until(pilot, lambda: not grid.region.area)
        assert get_pane(pilot).query_one(Page).has_focus
        await pilot.press("escape")
        await wait_until(pilot, lambda: grid.has_focus)
        await pilot.press("escape")
        await wait_until(pilot, lambda: not get_pane(pilot).display)
        assert "MEMBER" in read_screen(pilot)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("key", "selector"), [("2", "#logs"), ("3", "#znodes"), ("n", "#nodes")])
async def test_other_panes_replace_checks_pane(world: FakeWorld, session: Session, key: str, selector: str) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await open_checks_pane(pilot)
        assert not get_main_screen(pilot).query_one(selector).region.area
        await pilot.press(key)
        await wait_until(pilot, lambda: bool(get_main_screen(pilot).query_one(selector).region.area))
        assert not get_pane(pilot).display
        await pilot.press("4", "escape")
        await wait_until(pilot, lambda: not get_pane(pilot).display)
        assert get_main_screen(pilot).query_one(selector).has_focus_within


async def test_each_ensemble_has_its_own_results(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        assert get_pane(pilot).results
        other = FakeWorld(world.clock, "other")
        other.set_ensemble()
        get_pane(pilot).show(other.store.get_view().ensembles[0], has_run=True)
        assert not get_pane(pilot).results
        get_pane(pilot).show(world.store.get_view().ensembles[0], has_run=True)
        assert get_pane(pilot).results


async def test_palette_runs_all_checks_or_one_chapter(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await wait_for_paint(pilot)
        commands = {c.title: c for c in get_main_screen(pilot).get_palette_commands()}
        assert len([title for title in commands if title.startswith("Run checks: ")]) == len(Chapter)
        commands["Run checks: 3 Discovery"].callback()
        await wait_until(pilot, lambda: world.inspector.requests == [(Chapter.DISCOVERY,)])
        await wait_until(pilot, lambda: get_pane(pilot).query_one(ChecksGrid).has_focus and not is_checking(pilot))
        commands["Run all checks"].callback()
        await wait_until(pilot, lambda: world.inspector.requests == [(Chapter.DISCOVERY,), ()])


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [WIDE, NARROW])
async def test_keys_are_listed_in_footer_and_help(world: FakeWorld, session: Session, size: tuple[int, int]) -> None:
    async with ZktuiApp(session).run_test(size=size) as pilot:
        await run_checks_in_pane(pilot, world)
        footer = read_screen(pilot).splitlines()[-1]
        for expected in ("r run all", "c chapter", "/ filter", "? help"):
            assert expected in footer
        await pilot.press("question_mark")
        await wait_until(pilot, lambda: isinstance(pilot.app.screen, HelpScreen))
        text = read_screen(pilot)
        for expected in ("passed checks", "Run all checks", "past runs"):
            assert expected in text


async def test_app_quits_cleanly_while_checks_are_running(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        world.inspector.gate.clear()
        await open_checks_pane(pilot)
        await pilot.press("r")
        await wait_until(pilot, lambda: is_checking(pilot))
        await pilot.app.action_quit()
    assert pilot.app.return_code == 0


@pytest.mark.slow
async def test_chapter_details_list_only_problems(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=WIDE) as pilot:
        await run_checks_in_pane(pilot, world)
        await select_row(pilot, "chapter 2")
        details = read_details(pilot)
        assert [check.code for check in sample_reports.IDENTITY if check.code in details] == ["identity.myid"]
        assert [name for name in ("zk-0", "zk-1", "zk-2") if name in details] == ["zk-1", "zk-2"]
        assert details.endswith("$ zktui check identity --ensemble zk")


@pytest.mark.parametrize("result", list(CheckResult))
def test_result_is_readable_without_color(result: CheckResult) -> None:
    label = check_rows.format_result(result).text
    assert label.endswith(result.value)
    assert len({check_rows.format_result(other).text[0] for other in CheckResult}) == len(CheckResult)


def test_no_title_is_truncated_at_120_columns() -> None:
    """With the list and the details side by side, 41 columns remain for a title and its indent."""
    report = run_checks(make_healthy_inventory())
    titles = [check.title for check in (*report.checks, *report.skipped)]
    assert len(titles) > 40
    assert [title for title in titles if len(title) > 39] == []


async def test_running_one_chapter_selects_it(world: FakeWorld, session: Session) -> None:
    async with ZktuiApp(session).run_test(size=NARROW) as pilot:
        await run_checks_in_pane(pilot, world)
        get_pane(pilot).run_checks((Chapter.NODE_FAILURE,))
        await wait_until(pilot, lambda: not is_checking(pilot))
        await wait_for_paint(pilot)
        grid = get_pane(pilot).query_one(ChecksGrid)
        assert grid.cursor_uid == check_rows.get_heading_uid(Chapter.NODE_FAILURE)
        assert Chapter.NODE_FAILURE.heading in "".join(read_screen(pilot).splitlines()[: grid.region.bottom])
