"""Tests for the run screen during --exec and --until: the live node, the output, the choices and their dialogs."""

from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from tests.ui.fakes import NOW, TIMESTAMP
from tests.ui.helpers import join_rows, read_screen, shows_run
from tests.ui.maintenance import run_states, work_states
from tests.ui.maintenance.fake_service import start_wizard
from tests.ui.maintenance.run_scenes import build_view, read_details
from tests.ui.maintenance.work_states import REBOOTED, STATES, UNCHANGED
from zktui.core.kube.objects import NodeInfo
from zktui.maintenance.model.node_checks import CheckWait
from zktui.maintenance.model.node_work import ExecOutput, NodeHealth, WaitKind, WorkChoice
from zktui.maintenance.model.options import NodeCheck
from zktui.maintenance.model.run import CommandKind, NodeRun, NodeStep, RunCommand
from zktui.safety.model.finding import Action, ActionKind
from zktui.tui.app import ZktuiApp
from zktui.tui.ensemble.banner import build_run_parts
from zktui.tui.maintenance import dialogs
from zktui.tui.maintenance.panels import node_health, work
from zktui.tui.maintenance.panels.node_state import Status, StepKind
from zktui.tui.maintenance.panels.safety import Severity
from zktui.tui.maintenance.run_screen import RunScreen
from zktui.tui.maintenance.work_dialogs import UNVERIFIED_WARNING
from zktui.tui.screens.confirm_quit import LeaveScreen
from zktui.tui.support.text import to_plain_text
from zktui.tui.widgets.confirm import ConfirmScreen

WORK_STATES = [name for name in STATES if name not in ("held", "done")]


@asynccontextmanager
async def open_run(folder, state):
    async with start_wizard(folder, run_state="gates", size=(80, 23)) as wizard:
        wizard.engine.exec_output = work_states.OUTPUT
        await show_run(wizard, STATES[state]())
        yield wizard


async def show_run(wizard, run):
    screen = next(screen for screen in wizard.app.screen_stack if isinstance(screen, RunScreen))
    wizard.engine.set_run(run)
    await wizard.wait_until(lambda: shows_run(screen, run))


def read_dialog(wizard):
    return join_rows(wizard.app.screen._lines)


def read_health(health, since=NOW - 60):
    return join_rows(node_health.build_rows(NodeRun("node-3", "", health=health, since=since), NOW))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("is_overdue", [False, True])
async def test_check_wait_names_its_cause_and_continues_on_the_typed_node_name(tmp_path, is_overdue):
    wait = CheckWait(
        NodeCheck.WORKLOADS, "node-4", "workloads before node-3", "[red]db has 1 of 2", NOW - 20, is_overdue
    )
    async with open_run(tmp_path, "running") as wizard:
        run = work_states.update_node(STATES["running"](), step=NodeStep.PENDING, work=None, health=None, pods=())
        await show_run(wizard, replace(run, check_wait=wait))
        screen = read_screen(wizard.app)
        assert wait.subject in screen and wait.detail in screen
        assert ("Continue without waiting" in screen) == ("Continue" in wizard.enabled_hints) == is_overdue
        await wizard.press("c")
        await wizard.press(*"node-4", "enter")
        assert wizard.engine.commands == [
            RunCommand(CommandKind.CHOOSE, node="node-4", choice=WorkChoice.CONTINUE, check=NodeCheck.WORKLOADS)
        ]


def test_node_health(snapshot):
    healths = (
        UNCHANGED,
        REBOOTED,
        replace(UNCHANGED, ready=False, heartbeat_at=NOW - 75),
        replace(UNCHANGED, gone=True),
        replace(UNCHANGED, read_error="timed out"),
        NodeHealth(NodeInfo(), NodeInfo()),
    )
    assert "\n\n".join(map(read_health, healths)) == snapshot


def test_heartbeat_is_not_unknown_before_its_first_read():
    unread = replace(UNCHANGED, heartbeat_at=None)
    assert "heartbeat" not in read_health(unread, since=NOW - 2)
    assert "heartbeat unknown" in read_health(unread)


async def test_node_stays_visible_during_the_heartbeat_check():
    run = replace(work_states.update_node(STATES["held"](), step=NodeStep.UNCORDON), awaiting_node="Waiting")
    assert "6.1.0-17 → 6.1.0-18" in read_details(run)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("is_routine", [True, False])
async def test_routine_heartbeat_wait_invites_no_override_but_takes_it(tmp_path, is_routine):
    run = work_states.update_node(STATES["held"](), step=NodeStep.UNCORDON)
    async with open_run(tmp_path, "held") as wizard:
        await show_run(
            wizard, replace(run, awaiting_node="Waiting for a kubelet heartbeat", is_wait_routine=is_routine)
        )
        screen = read_screen(wizard.pilot)
        assert ("without waiting" in screen) == ("Override" in wizard.enabled_hints) == (not is_routine)
        assert "heartbeat 1s ago" not in screen
        await wizard.press("o")
        await wizard.press(*"node-3", "enter")
        assert wizard.engine.commands == [RunCommand(CommandKind.UNCORDON, confirmation="node-3", node="node-3")]


@pytest.mark.slow
async def test_heartbeat_after_a_reboot_invites_no_choice(tmp_path):
    waiting = replace(STATES["waiting"]().node.work, wait_kind=WaitKind.HEARTBEAT)
    async with open_run(tmp_path, "waiting") as wizard:
        assert "c continue" in read_screen(wizard.pilot)
        await show_run(wizard, work_states.make_run(waiting, REBOOTED))
        assert not any(text in read_screen(wizard.pilot) for text in ("continue", "leave cordoned", "1s ago"))
        await wizard.press("c")
        assert isinstance(wizard.app.screen, ConfirmScreen)


@pytest.mark.parametrize(("state", "is_shown"), [("cut-off", False), ("still-up", True), ("not-rebooting", True)])
async def test_last_line_of_the_command_is_shown_while_the_node_stays_up(state, is_shown):
    output = ExecOutput("node-3", 1, ("Connecting", "ssh: Could not resolve hostname", ""), 3)
    assert ("Could not resolve hostname" in read_details(STATES[state](), output=output)) is is_shown
    assert "resolve" not in read_details(STATES[state](), output=replace(output, node="node-4"))


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("size", [(60, 20), (80, 23), (100, 28), (160, 45)], ids=str)
async def test_output_gets_the_space_and_the_allowed_disruptions_stay_visible(tmp_path, size):
    async with open_run(tmp_path, "running") as wizard:
        wizard.engine.exec_output = ExecOutput("node-3", 1, tuple(f"step {n}" for n in range(50)), 50)
        await wizard.pilot.resize_terminal(*size)
        await wizard.wait_until(lambda: read_screen(wizard.pilot).count("step ") >= min(9, size[1] - 14))
        for key in "2345":
            screen = read_screen(wizard.pilot)
            assert "PDB allows 1" in screen or " 1  disruption allowed" in screen or " 1  allowed" in screen
            await wizard.press(key)
            assert wizard.app.focused.region.area


@pytest.mark.slow
async def test_nodes_get_their_place_and_the_focus_back_after_the_command(tmp_path):
    async with open_run(tmp_path, "running") as wizard:
        assert wizard.app.focused.id == "output"
        await show_run(wizard, STATES["held"]())
        assert wizard.app.focused.id == "steps" and "2 Nodes" in read_screen(wizard.pilot)


def list_steps(run):
    return {step.kind: (step.status, step.seconds and round(step.seconds)) for step in build_view(run).current.steps}


@pytest.mark.parametrize("state", WORK_STATES)
async def test_node_is_not_handed_to_the_user_during_the_work(state):
    view = build_view(STATES[state]())
    assert view.headline.label != "DRAINED"
    assert "uncordon" not in view.offers.actions
    assert "hold" not in to_plain_text(build_run_parts(view.run)[0].spans).lower()
    assert list_steps(view.run)[StepKind.WORK][0] is Status.ACTIVE


async def test_steps_time_the_work_and_the_hold_separately():
    held = STATES["held"]()
    assert [list_steps(held)[kind] for kind in (StepKind.WORK, StepKind.HOLD)] == [
        (Status.DONE, 47),
        (Status.ACTIVE, 9),
    ]
    durations = (*held.nodes[1].durations, (NodeStep.HOLD, 20.0))
    steps = list_steps(work_states.update_node(held, step=NodeStep.UNCORDON, durations=durations))
    assert [steps[kind] for kind in (StepKind.WORK, StepKind.HOLD)] == [(Status.DONE, 47), (Status.DONE, 20)]


async def test_done_run_names_the_node_whose_work_is_incomplete(snapshot):
    view = build_view(STATES["done"]())
    assert view.headline.severity is Severity.WAITING
    assert [node.status for node in view.nodes] == [Status.DONE, Status.WARNING]
    assert read_details(view.run) == snapshot


@pytest.mark.parametrize(("state", "time_left"), [("running", 1700), ("waiting", 1700), ("failed", None)])
async def test_hold_timeout_counts_down_unless_a_decision_is_due(state, time_left):
    view = build_view(STATES[state](), timeout_started=TIMESTAMP - 100)
    assert view.time_left == time_left
    assert ("28m20s" in join_rows(work.build_rows(view, view.run.node, view.run.node.work, compact=True))) is bool(
        time_left
    )


def test_uncordoning_a_node_with_incomplete_work_needs_its_name():
    action = Action(ActionKind.UNCORDON, "node-3", "uncordon node-3 so that zk-0 can land there")
    assert dialogs.build_uncordon_question(action, STATES["done"]()).confirmation == "node-3"


@pytest.mark.parametrize(("line", "shown"), [("x", 200), ("x" * 1000, 20)])
def test_only_the_end_of_the_output_is_shown(line, shown):
    rows = work.build_output_rows(ExecOutput("node-3", 1, (line,) * 4000, 5000))
    assert join_rows(rows).splitlines() == [f" ({5000 - shown} earlier lines not shown)", *[f" {line}"] * shown]


@pytest.mark.slow
async def test_output_is_followed_also_while_its_pane_is_hidden(tmp_path):
    def write_lines(count):
        wizard.engine.exec_output = ExecOutput("node-3", 1, tuple(f"line {n}." for n in range(count)), count)
        return show_run(wizard, STATES["running"]())

    async with open_run(tmp_path, "running") as wizard:
        assert "[red]E:[/] Could not get lock" in read_screen(wizard.pilot)
        await write_lines(30)
        assert "line 29." in read_screen(wizard.pilot)
        await wizard.press("4")
        await write_lines(40)
        assert "line 39." not in read_screen(wizard.pilot)
        await wizard.press("5")
        assert all(f"line {n}." in read_screen(wizard.pilot) for n in range(28, 40))


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize(
    ("state", "key", "answer", "choice", "expected"),
    [
        ("failed", "r", "y", WorkChoice.RETRY, "ssh node-3 sudo reboot"),
        ("cut-off", "r", "y", WorkChoice.RETRY, "may already have run"),
        ("unknown", "r", "y", WorkChoice.RETRY, "may already have run"),
        ("failed", "c", "y", WorkChoice.CONTINUE, "rebooted"),
        ("failed-without-until", "c", "node-3", WorkChoice.CONTINUE, UNVERIFIED_WARNING),
        ("cut-off", "c", "node-3", WorkChoice.CONTINUE, UNVERIFIED_WARNING),
        ("failed", "L", "y", WorkChoice.LEAVE, "node-3 stays cordoned"),
        ("waiting", "s", "node-3", None, UNVERIFIED_WARNING),
    ],
)
async def test_each_choice_is_confirmed(tmp_path, state, key, answer, choice, expected):
    async with open_run(tmp_path, state) as wizard:
        await wizard.press(key)
        await wizard.wait_for_screen(ConfirmScreen)
        assert expected in read_dialog(wizard)
        assert ("may already have run" in read_dialog(wizard)) is (expected == "may already have run")
        if answer != "y":
            await wizard.press("y", "enter", "backspace")
        assert wizard.engine.commands == []
        await wizard.press(*answer, *["enter"] * (answer != "y"))
        command = (
            RunCommand(CommandKind.CHOOSE, node="node-3", choice=choice) if choice else RunCommand(CommandKind.SKIP)
        )
        assert wizard.engine.commands == [command]


@pytest.mark.slow
async def test_keys_that_are_not_on_offer_do_nothing(tmp_path):
    async with open_run(tmp_path, "running") as wizard:
        for state, keys in (("running", "usrcL"), ("waiting", "ur"), ("failed-paused", "urcL"), ("held", "srcL")):
            await show_run(wizard, STATES[state]())
            for key in keys:
                await wizard.press(key)
                assert isinstance(wizard.app.screen, RunScreen), (state, key)
        assert wizard.engine.commands == []


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize(("run", "key"), [(STATES["failed"](), "c"), (run_states.STATES["gates"](), "s")])
async def test_answer_is_dropped_if_the_work_moved_on(tmp_path, run, key):
    """Sent later, the command would end the wait for the reboot although no name was typed."""
    async with open_run(tmp_path, "running") as wizard:
        await show_run(wizard, run)
        await wizard.press(key)
        await wizard.wait_for_screen(ConfirmScreen)
        wizard.engine.set_run(STATES["waiting"]())
        await wizard.press("y")
        assert wizard.engine.commands == []
        assert "This no longer applies to node-3." in read_screen(wizard.pilot)


@pytest.mark.slow
async def test_bell_rings_once_while_the_run_screen_is_detached(tmp_path, monkeypatch):
    rings = []
    monkeypatch.setattr(ZktuiApp, "bell", lambda _: rings.append(True))
    async with open_run(tmp_path, "running") as wizard:
        await wizard.press("d")
        await wizard.wait_until(lambda: "running --exec" in read_screen(wizard.pilot))
        assert rings == []
        wizard.engine.set_run(STATES["failed"]())
        await wizard.wait_until(lambda: "decision needed" in read_screen(wizard.pilot))
        await wizard.press("m")
        await wizard.wait_for_screen(RunScreen)
        await show_run(wizard, STATES["failed"]())
        assert rings == [True]


@pytest.mark.slow
async def test_abort_and_quit_say_what_becomes_of_the_command(tmp_path):
    async with open_run(tmp_path, "running") as wizard:
        await wizard.press("a")
        await wizard.wait_for_screen(ConfirmScreen)
        assert "SIGKILL after 10s" in read_dialog(wizard)
        await wizard.press("n", "q")
        await wizard.wait_for_screen(LeaveScreen)
        assert "keeps running" in read_screen(wizard.pilot)
        await wizard.press("escape")
        await show_run(wizard, replace(STATES["running"](), aborting=True, stopping_command=True))
        assert "SIGTERM" in wizard.read_page("now")
