"""Resuming a run with --exec or --until never repeats a command that may have run."""

import math

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    COMMAND,
    EXEC,
    REBOOT,
    advance_time,
    choose,
    is_cordoned,
    make_work_harness,
    set_script,
    wait_for_choices,
    wait_for_command,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.commands import FakeLauncher
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.options import ExecCommand, Hold, OptionChanges, Until
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.maintenance.state.exec_files import get_output_path, get_status_path
from zktui.maintenance.state.exec_output import format_header
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import CommandMissingError, RunStartError
from zktui.tui.maintenance.panels.node_state import build_node_states
from zktui.tui.maintenance.panels.summary import build_outcome_rows

pytestmark = pytest.mark.slow


async def find_free_run(harness):
    while True:
        (run,) = await harness.run_until_complete(harness.service.list_unfinished())
        if run.free:
            return run
        await advance_time(harness, 41)


async def resume(harness, **changes):
    run = await find_free_run(harness)
    resumed = harness.service.resume(run, run.confirmation, changes=OptionChanges(**changes))
    return await harness.run_until_complete(resumed)


async def detach(harness):
    await harness.run_until_complete(harness.service.detach())


def move_to_other_machine(harness, state_dir):
    harness.launcher = FakeLauncher(harness.clock, harness.launcher.script)
    harness.service = harness.create_service(state_dir / "other", harness.launcher, "bob@desk")


@pytest.mark.parametrize("same_machine", [True, False])
@pytest.mark.parametrize("events", range(8, 25))
async def test_node_reboots_at_most_once_wherever_the_run_is_cut_off(tmp_path, events, same_machine):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=100.0))
    await harness.clock.advance_until(lambda: len(engine.journal.events) >= events)
    await detach(harness)
    first = harness.launcher
    if not same_machine:
        move_to_other_machine(harness, tmp_path)
    await resume(harness, exec=None if same_machine else COMMAND)
    run = await wait_for_run_end(harness)
    starts = len(first.processes) + (0 if same_machine else len(harness.launcher.processes))
    if starts == 0:  # It was announced, and another machine cannot know that it never started.
        assert (same_machine, get_exit_code(run), run.cordoned) == (False, 3, ("node-4",))
    else:
        assert (starts, run.status, harness.world.nodes["node-4"].info.boot_id) == (1, RunStatus.DONE, "boot-2")


@pytest.mark.smoke
async def test_resume_waits_for_a_running_command_although_the_node_has_rebooted(tmp_path):
    harness = make_work_harness(tmp_path, seconds=100)
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    await detach(harness)
    engine = await resume(harness)
    await advance_time(harness, 80)
    assert engine.run.has_running_command and engine.run.node.health.has_rebooted
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(harness.launcher.processes) == 1


async def test_failure_while_unattended_is_not_retried_unasked(tmp_path):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    await detach(harness)
    await advance_time(harness, 10)
    assert "code 1" in (await wait_for_choices(harness, await resume(harness))).problem


@pytest.mark.parametrize("options", [EXEC, REBOOT], ids=["exec", "rebooted"])
async def test_stopped_command_is_repeated_only_on_request(tmp_path, options):
    harness = make_work_harness(tmp_path, seconds=500, reboots=False)
    engine = await start_run(harness, ("node-4",), options)
    await wait_for_command(harness)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    engine = await resume(harness)
    await advance_time(harness)
    assert len(harness.launcher.processes) == 1 and is_cordoned(harness, "node-4")
    set_script(harness)
    choose(engine, WorkChoice.RETRY)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("rebooted_by_hand", [False, True])
async def test_resume_retries_a_failed_command_unless_until_is_met(tmp_path, rebooted_by_hand):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    choose(engine, WorkChoice.STOP)
    await wait_for_run_end(harness)
    set_script(harness)
    if rebooted_by_hand:
        harness.world.boot_node("node-4")
    await resume(harness, exec=ExecCommand("fixed {node}"))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert [p.line for p in harness.launcher.processes.values()][1:] == ([] if rebooted_by_hand else ["fixed node-4"])


@pytest.mark.parametrize(("nodes", "needed"), [(("node-4", "node-2"), True), (("node-4",), False)])
async def test_other_machine_needs_the_command_only_to_start_it(tmp_path, nodes, needed):
    harness = make_work_harness(tmp_path)
    await start_run(harness, nodes, REBOOT)
    await wait_for_command(harness)
    await detach(harness)
    move_to_other_machine(harness, tmp_path)
    run = await find_free_run(harness)
    assert (run.needs_command, run.options.exec) == (needed, ExecCommand())
    assert any(line.startswith("# The --exec command") for line in run.manual_commands)
    if needed:
        with pytest.raises(CommandMissingError):
            await resume(harness)
    else:
        await resume(harness)
        assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_resume_can_add_the_work_to_a_held_node(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    await advance_time(harness, 5)
    await detach(harness)
    await resume(harness, exec=COMMAND, until=Until.REBOOTED)
    run = await wait_for_run_end(harness)
    assert (run.status, run.nodes[0].health.has_rebooted) == (RunStatus.DONE, True)


async def test_resume_cannot_add_a_replacement_that_needs_an_acknowledgment(tmp_path):
    harness = make_work_harness(tmp_path, local_volumes=True)
    engine = await start_run(harness, ("node-4", "node-2"), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    await detach(harness)
    with pytest.raises(RunStartError, match="is bound to node-2"):
        await resume(harness, exec=COMMAND, until=Until.REPLACED)
    assert not harness.launcher.processes


async def test_accepted_outage_survives_a_resume(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0, replicas=2)
    await start_run(harness, ("node-1",), replace(REBOOT, accept_outage=True))
    await harness.clock.advance_until(lambda: any(call.startswith("evict zk") for call in harness.cluster.calls))
    await detach(harness)
    await resume(harness)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_abandon_stops_the_command_and_writes_format_1(tmp_path):
    harness = make_work_harness(tmp_path, seconds=500)
    await start_run(harness, ("node-4",), REBOOT)
    await wait_for_command(harness)
    await detach(harness)
    await harness.run_until_complete(harness.service.abandon(await find_free_run(harness)))
    assert (await wait_for_run_end(harness)).cordoned == ("node-4",)
    assert harness.launcher.processes["node-4", 1].stopped
    assert (await find_free_run(harness)).options.until is Until.REBOOTED


async def test_served_session_cannot_resume_a_run_with_a_command(tmp_path):
    harness = make_work_harness(tmp_path)
    await start_run(harness, ("node-4", "node-2"), REBOOT)
    await wait_for_command(harness)
    await detach(harness)
    harness.service = harness.create_service(tmp_path, None)
    with pytest.raises(RunStartError, match="zktui serve"):
        await resume(harness)


@pytest.mark.parametrize("has_journal", [True, False])
async def test_last_screen_of_a_resumed_run_covers_the_whole_run(tmp_path, has_journal):
    harness = make_work_harness(tmp_path / "first", spare_nodes=0)
    engine = await start_run(harness, ("node-1", "node-2"), replace(REBOOT, acknowledged=frozenset({"elections"})))
    await harness.clock.advance_until(lambda: len(harness.launcher.processes) == 2)
    engine.send_command(RunCommand(CommandKind.ABORT))
    await wait_for_run_end(harness)
    await advance_time(harness, 300)
    if not has_journal:
        harness.service = harness.create_service(tmp_path / "second", harness.launcher, "bob@desktop")
    engine = await resume(harness)
    run = await wait_for_run_end(harness)
    states = build_node_states(run, (), (), (), harness.clock.now())
    assert [len(build_outcome_rows(state, run)) for state in states] == [1, 1]
    assert [node.health is not None and node.health.has_rebooted for node in run.nodes] == [has_journal, True]
    # The second member was Pending while nobody watched, so its time would be mostly a guess.
    assert [bool(node.pods[-1].describe_downtime()) for node in run.nodes] == [has_journal, False]


CORRECTED = ExecCommand("fixed {node}")


async def stop_after_failed_ssh(tmp_path):
    """Return a harness whose run has timed out after exit code 255, and whose next command would reboot the node."""
    harness = make_work_harness(tmp_path, code=255, reboots=False)
    await start_run(harness, ("node-4",), replace(REBOOT, hold_timeout=45.0))
    run = await wait_for_run_end(harness)
    assert run.reason_code == "hold-timeout" and "--exec" in run.reason

    status_path = get_status_path(get_output_path(tmp_path, run.id, "node-4", 1))
    status_path.write_bytes(format_header(COMMAND.render("node-4")) + b"exit 255\n")
    set_script(harness)
    return harness


def list_retries(harness):
    return [process.line for (_, attempt), process in harness.launcher.processes.items() if attempt > 1]


async def test_corrected_command_runs_once_the_node_has_stayed_up_for_a_minute(tmp_path):
    harness = await stop_after_failed_ssh(tmp_path)
    await resume(harness, exec=CORRECTED)
    await advance_time(harness, 59)
    assert list_retries(harness) == []
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert list_retries(harness) == ["fixed node-4"]


async def test_corrected_command_that_fails_too_runs_only_once(tmp_path):
    harness = await stop_after_failed_ssh(tmp_path)
    set_script(harness, code=255, reboots=False)
    await resume(harness, exec=CORRECTED, hold_timeout=200.0)
    assert (await wait_for_run_end(harness)).reason_code == "hold-timeout"
    assert list_retries(harness) == ["fixed node-4"]


@pytest.mark.parametrize("command", [None, CORRECTED], ids=["plain resume", "same correction again"])
async def test_correction_outlasts_an_interrupted_resume(tmp_path, command):
    harness = await stop_after_failed_ssh(tmp_path)
    await resume(harness, exec=CORRECTED)
    await advance_time(harness, 10)
    await detach(harness)
    await resume(harness, exec=command)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert list_retries(harness) == ["fixed node-4"]


@pytest.mark.parametrize("boots_after", [45, 65, 150])
async def test_corrected_command_does_not_run_on_a_node_that_is_rebooting(tmp_path, boots_after):
    harness = await stop_after_failed_ssh(tmp_path)
    harness.world.nodes["node-4"].powered_off_at = harness.clock.now() + 15
    # The new kubelet's first heartbeat comes before its boot ID.
    node = harness.world.nodes["node-4"]
    harness.clock.call_later(boots_after - 5, lambda: setattr(node, "powered_off_at", math.inf))
    harness.clock.call_later(boots_after, lambda: harness.world.boot_node("node-4"))
    await resume(harness, exec=CORRECTED, hold_timeout=200.0)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert list_retries(harness) == []


async def test_corrected_command_does_not_suspend_the_timeout_for_a_node_that_stays_off(tmp_path):
    harness = await stop_after_failed_ssh(tmp_path)
    harness.world.nodes["node-4"].powered_off_at = harness.clock.now()
    await resume(harness, exec=CORRECTED)
    assert (await wait_for_run_end(harness, timeout=70)).reason_code == "hold-timeout"
    assert list_retries(harness) == []


@pytest.mark.parametrize("same_machine", [True, False], ids=["same command", "no stored command"])
async def test_command_that_is_not_known_to_differ_is_not_repeated(tmp_path, same_machine):
    harness = await stop_after_failed_ssh(tmp_path)
    if not same_machine:
        move_to_other_machine(harness, tmp_path)
    await resume(harness, exec=COMMAND if same_machine else CORRECTED, hold_timeout=200.0)
    assert (await wait_for_run_end(harness)).reason_code == "hold-timeout"
    assert list_retries(harness) == []
