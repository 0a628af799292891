"""The dialogs about a run follow it, make it wait, and apply an answer only to what they named."""

import pytest
from msgspec.structs import replace

from tests.ui.helpers import read_screen, record_exits
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import start_wizard
from zktui.maintenance.model.node_work import NodeWork
from zktui.maintenance.model.run import CommandKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.gate import GateName
from zktui.tui.maintenance import run_requests
from zktui.tui.widgets.question import Question, Withdrawal

pytestmark = pytest.mark.slow


async def wait_for_text(wizard, text):
    await wizard.wait_until(lambda: text in read_screen(wizard.pilot))


@pytest.mark.parametrize("key", ["a", "s", "q", "ctrl+c"])
async def test_run_waits_while_the_question_is_open(tmp_path, key):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.press(key)
        assert wizard.engine.is_question_open
        assert "Until you answer" in read_screen(wizard.pilot)

        await wizard.press("escape")
        assert not wizard.engine.is_question_open


async def test_run_waits_until_the_last_of_two_questions_is_answered(tmp_path):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.press("a", "ctrl+q", "escape")
        assert wizard.engine.is_question_open

        states = []
        wizard.engine.send_command = lambda command: states.append((command.kind, wizard.engine.is_question_open))
        await wizard.press("y")
        assert states == [(CommandKind.ABORT, True)]
        assert not wizard.engine.is_question_open


@pytest.mark.parametrize(("key", "keeps_waiting"), [("w", True), ("l", False)])
async def test_only_a_suspended_run_keeps_waiting_as_the_app_exits(tmp_path, monkeypatch, key, keeps_waiting):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        exits = record_exits(wizard.pilot, monkeypatch)
        await wizard.press("q")
        await wizard.press(key)
        assert exits
        assert wizard.engine.is_question_open is keeps_waiting


@pytest.mark.parametrize("key", ["a", "q"])
async def test_dialog_warns_of_a_command_that_started_just_before_it(tmp_path, key):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        await wizard.press(key)
        assert "SIGTERM" not in read_screen(wizard.pilot)

        wizard.engine.set_run(work_states.STATES["running"]())
        await wait_for_text(wizard, "SIGTERM")


async def test_quit_dialog_offers_only_to_quit_once_the_run_has_ended(tmp_path, monkeypatch):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        exits = record_exits(wizard.pilot, monkeypatch)
        await wizard.press("q", "q")
        assert not exits

        wizard.engine.set_run(run_states.make_ended_run(RunStatus.DONE))
        await wait_for_text(wizard, "The run has ended.")
        assert "Abort the run" not in read_screen(wizard.pilot)
        await wizard.press("q")
        assert exits


@pytest.mark.smoke
async def test_skip_is_not_applied_to_the_next_node_and_its_dialog_stays_open(tmp_path):
    async with start_wizard(tmp_path, run_state="gates") as wizard:
        run = wizard.engine.run
        await wizard.press("s")

        wizard.engine.set_run(replace(run, current=run.current + 1))
        await wizard.press("y")

        assert wizard.engine.commands == []
        assert f"This no longer applies to {run.node.name}." in read_screen(wizard.pilot)
        assert wizard.engine.is_question_open


def test_skip_still_applies_while_the_command_waits_to_start():
    draining = run_states.STATES["gates"]()
    draining = replace(draining, plan=replace(draining.plan, options=work_states.OPTIONS))
    asked = run_requests.find_skip(draining)

    current = run_requests.refresh_question(asked, run_requests.find_skip, work_states.make_run(NodeWork()))

    assert isinstance(current, Question)


def test_override_is_not_applied_to_another_pod_of_the_same_name():
    def find_override(run):
        return run_requests.find_override(GateName.QUORUM, run)

    run = run_states.STATES["blocked-quorum"]()
    asked = find_override(run)
    successors = tuple(replace(pod, key=pod.key._replace(uid=f"new-{pod.key.uid}")) for pod in run.node.pods)

    current = run_requests.refresh_question(asked, find_override, work_states.update_node(run, pods=successors))

    assert isinstance(current, Withdrawal)
