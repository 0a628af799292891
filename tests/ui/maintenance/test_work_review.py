"""Tests for --exec, --until and --hold-timeout in the review, and before a resume."""

import re

import pytest
from msgspec.structs import replace

from tests.ui.helpers import join_rows, read_screen
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import edit_work, open_review, start_app
from tests.ui.maintenance.work_states import OPTIONS
from zktui.cli.handlers.maintain import format_plan
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, Hold, HoldKind, OptionChanges, Options, Until
from zktui.safety.lease.run_header import RunStatus
from zktui.tui.maintenance import unfinished, work_review
from zktui.tui.maintenance.option_editors import OptionsDraft
from zktui.tui.maintenance.options import OptionRow, OptionsScreen
from zktui.tui.maintenance.review import ReviewScreen
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.select_nodes import SelectNodesScreen
from zktui.tui.widgets.confirm import ConfirmScreen
from zktui.tui.widgets.form import FormScreen

pytestmark = pytest.mark.slow

SECRET_COMMAND = ExecCommand("curl [b]https://ann:hunter22@bmc/{node}")


async def test_default_hold_follows_exec_and_until(tmp_path):
    async with open_review(tmp_path) as wizard:
        assert "Press x to reboot or replace" in read_screen(wizard.pilot)
        expected = Options(exec=ExecCommand("up"), hold=NO_HOLD)
        assert await edit_work(wizard, *"jjj", "space", *"up", "enter") == expected
        expected = replace(expected, until=Until.REBOOTED, hold_timeout=90.0)
        assert await edit_work(wizard, "down", "space", "down", "9", "0") == expected
        expected = replace(expected, exec=None)
        assert await edit_work(wizard, *"jj", "space", "backspace", "backspace", "enter") == expected
        assert await edit_work(wizard, "down", "left") == Options(hold_timeout=90.0)


async def test_chosen_manual_hold_survives_later_edits_and_reviews(tmp_path):
    async with open_review(tmp_path) as wizard:
        assert await edit_work(wizard, *"jjjj", "space", *"jj", "space") == Options(until=Until.REBOOTED)
        await wizard.press("escape")
        await wizard.wait_for_screen(SelectNodesScreen)
        await wizard.press("enter")
        await wizard.wait_for_screen(ReviewScreen)
        assert await edit_work(wizard, "down", "space") == Options(until=Until.REPLACED)


@pytest.mark.parametrize("hold", [Hold(HoldKind.SECONDS, 60.0), Hold(HoldKind.LEAVE), NO_HOLD])
def test_chosen_hold_stays_when_work_is_set_and_cleared(hold):
    draft = OptionsDraft().apply(Options(hold=hold))
    for until in (Until.REBOOTED, None):
        draft = draft.apply(replace(draft.options, until=until))
        assert draft.options == Options(hold=hold, until=until)


@pytest.mark.smoke
async def test_review_and_confirmation_show_each_command_redacted(tmp_path):
    async with open_review(tmp_path, replace(OPTIONS, exec=SECRET_COMMAND)) as wizard:
        review = wizard.read_page("plan")
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "y start" in read_screen(wizard.pilot)
        for text in (review, read_screen(wizard.pilot)):
            assert all(f"$ curl [b]https://[hidden]@bmc/node-{n}" in text for n in range(1, 5))
            assert "until the node is rebooted" in text
            assert "Time limit: 30m per node" in text


async def test_confirmation_keeps_its_keys_in_view_with_a_command_that_wraps(tmp_path):
    command = ExecCommand(
        "ssh -o ServerAliveInterval=5 administrator@{node} 'sudo apt-get --yes upgrade && sudo reboot'"
    )
    async with open_review(tmp_path, replace(OPTIONS, exec=command)) as wizard:
        await wizard.pilot.resize_terminal(80, 23)
        await wizard.press("s")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "y start" in read_screen(wizard.pilot)


@pytest.mark.parametrize(("length", "listed"), [(10, 4), (100, 1), (5000, 1)])
def test_confirmation_counts_the_nodes_that_it_cannot_list(length, listed):
    options = Options(exec=ExecCommand("x" * length + " {node}"))
    text = join_rows(work_review.build_dialog_rows(options, [f"n{n}" for n in range(50)]))
    assert text.count("x" * length) == listed
    assert f"{50 - listed} more nodes" in text
    assert "will not wait for a reboot" in text


def test_identical_commands_are_shown_once():
    options = Options(exec=ExecCommand("./patch-all"))
    plan = run_states.make_plan(options)
    dialog = join_rows(work_review.build_dialog_rows(options, [f"n{n}" for n in range(50)]))
    for text in (format_plan(plan), format_plan(plan, explain=True), dialog):
        assert text.count("./patch-all") == 1
        assert "more node" not in text


def test_plan_has_no_bare_exec_flag_and_hands_no_node_to_the_user():
    text = format_plan(run_states.make_plan(OPTIONS), explain=True)
    assert re.search("run command +node-3", text)
    assert not re.search("--exec|hold +node-", text)


async def test_served_session_has_no_exec_field(tmp_path):
    async with open_review(tmp_path, can_exec=False) as wizard:
        assert "with a command" not in wizard.read_page("plan")
        for key in "xo":
            await wizard.press(key)
            await wizard.wait_for_screen(OptionsScreen)
            names = [row.subject.name for row in wizard.app.screen.query(OptionRow)]
            assert "until" in names
            assert "exec" not in names
            await wizard.press("escape")


async def test_stored_command_is_shown_before_resume(tmp_path):
    run = run_states.make_unfinished_run(options=replace(OPTIONS, exec=SECRET_COMMAND), needs_command=True)
    async with start_app(tmp_path, run) as wizard:
        assert "curl [b]https://[hidden]@bmc/{node}" in wizard.read_page("progress")
        await wizard.press("r")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "https://[hidden]@bmc/node-1" in read_screen(wizard.pilot)
        assert "bmc/node-4" not in read_screen(wizard.pilot), "that node is finished"
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.resume_changes == [OptionChanges()]


@pytest.mark.parametrize(("state", "is_listed"), [("failed", True), ("cut-off", False), ("running", False)])
async def test_resume_lists_the_held_node_only_if_its_command_is_repeated(tmp_path, state, is_listed):
    run = run_states.make_unfinished_run(options=OPTIONS, nodes=work_states.STATES[state]().nodes, needs_command=True)
    async with start_app(tmp_path, run) as wizard:
        await wizard.press("r")
        assert "ssh node-1" in read_screen(wizard.pilot)
        assert ("ssh node-3" in read_screen(wizard.pilot)) is is_listed


async def test_missing_command_is_asked_for_and_confirmed(tmp_path):
    run = run_states.make_unfinished_run(options=replace(OPTIONS, exec=ExecCommand()), needs_command=True)
    async with start_app(tmp_path, run) as wizard:
        assert "not stored on this machine" in wizard.read_page("progress")
        await wizard.press("r")
        await wizard.wait_for_screen(FormScreen)
        await wizard.press("space", "enter")
        assert "Enter a command" in read_screen(wizard.pilot)
        await wizard.press(*"up {node}", "enter")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "up node-2" in read_screen(wizard.pilot)
        assert wizard.service.takeovers == []
        await wizard.press("y")
        await wizard.wait_for_screen(RunScreen)
        assert wizard.service.resume_changes == [OptionChanges(exec=ExecCommand("up {node}"))]


async def test_command_is_not_asked_for_if_the_run_no_longer_needs_it(tmp_path):
    async with start_app(tmp_path, run_states.make_unfinished_run(options=Options(exec=ExecCommand()))) as wizard:
        await wizard.press("r")
        assert isinstance(wizard.app.screen, ConfirmScreen)


async def test_served_session_neither_shows_nor_resumes_a_command(tmp_path):
    async with start_app(tmp_path, run_states.make_unfinished_run(options=OPTIONS, needs_command=True)) as wizard:
        wizard.service.can_exec = False
        await wizard.wait_until(lambda: "not available in zktui serve" in wizard.read_page("progress"))
        assert "sudo reboot" not in wizard.read_page("progress")
        assert "Resume" not in wizard.enabled_hints
        assert "Discard" in wizard.enabled_hints


@pytest.mark.parametrize(("nodes", "expected"), [(("a",), "a is still"), (("a", "b"), "a and b are still")])
def test_cordoned_nodes_agree_with_their_verb(nodes, expected):
    run = run_states.make_unfinished_run(status=RunStatus.ABORTED, cordoned=nodes)
    assert expected in unfinished.build_unfinished_headline(run).message
