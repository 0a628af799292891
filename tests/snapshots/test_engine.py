"""The wording of a run: its journal as `maintain -v` prints it, its status lines, its Events and its prompts."""

import re

from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.recording import make_recording_harness
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    advance_time,
    choose,
    make_work_harness,
    set_script,
    wait_for_choices,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.cli.handlers.run_follower import format_status
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.maintenance.model.node_work import WorkChoice
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.lease.run_header import RunStatus

MANUAL_HOLD = replace(FAST_OPTIONS, hold=Hold(HoldKind.ASK))


def hide_run_id(text):
    return re.sub(r"\d{8}-\d{6}-[0-9a-f]{4}", "RUN", text)


def format_journal(engine):
    events = (event for event in engine.journal.events if event.is_shown(verbose=True))
    lines = [f"{event.kind:9} {event.text}" for event in events]
    return hide_run_id("\n".join([*lines, "", engine.run.message]))


def format_prompt(engine):
    prompt = find_prompt(engine.run)
    return "\n".join(line.rstrip() for line in (prompt.text, *prompt.menu))


async def test_rolling_maintenance(tmp_path, snapshot):
    harness = make_recording_harness(tmp_path)
    engine = await start_run(harness, tuple(harness.world.nodes), note="new kernel")
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert format_journal(engine) == snapshot(name="journal")
    events = (f"{e.kind}/{e.name} {e.reason}: {e.message}" for e in harness.event_recorder.events)
    assert hide_run_id("\n".join(events)) == snapshot(name="events")


async def test_blocked_run_lists_every_failing_check_and_times_out(tmp_path, snapshot):
    """zk-1 is Pending because node-2 was left cordoned, so zk-2 cannot be evicted."""
    harness = make_harness(tmp_path, spare_nodes=0, ordered=False)
    harness.world.nodes["node-2"].unschedulable = True
    harness.world.delete_pod(harness.world.find_pod("zk-1"))
    await advance_time(harness, 10)
    engine = await start_run(harness, ("node-3",), replace(FAST_OPTIONS, timeout=30))
    await harness.clock.advance_until(lambda: bool(engine.run.blocked_gates))
    assert "\n".join(format_status(engine.run)) == snapshot(name="status")
    assert (await wait_for_run_end(harness)).reason_code == "timeout"
    assert format_journal(engine) == snapshot(name="journal")


async def test_run_that_is_paused_and_aborted_in_its_hold(tmp_path, snapshot):
    harness = make_harness(tmp_path, spare_nodes=0)
    engine = await start_run(harness, ("node-1",), MANUAL_HOLD)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    assert f"{engine.run.message}\n{format_prompt(engine)}" == snapshot(name="hold")
    for kind in (CommandKind.PAUSE, CommandKind.RESUME, CommandKind.ABORT):
        await advance_time(harness, 5)
        engine.send_command(RunCommand(kind))
    assert (await wait_for_run_end(harness)).status is RunStatus.ABORTED
    assert format_journal(engine) == snapshot(name="journal")


async def test_member_that_never_returns(tmp_path, snapshot):
    """The only node that fits zk-0 fails right after its uncordon."""
    harness = make_harness(tmp_path, spare_nodes=0)
    engine = await start_run(harness, ("node-1",), replace(MANUAL_HOLD, timeout=60))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    await advance_time(harness, 5)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await harness.clock.advance_until(lambda: not harness.world.nodes["node-1"].unschedulable)
    harness.world.nodes["node-1"].ready = False
    await advance_time(harness, 10)
    assert format_status(engine.run) == snapshot(name="status")
    assert (await wait_for_run_end(harness)).reason_code == "timeout"
    assert format_journal(engine) == snapshot(name="journal")


async def test_command_that_fails_and_is_retried(tmp_path, snapshot):
    harness = make_work_harness(tmp_path, code=1, reboots=False)
    engine = await start_run(harness, ("node-4",), REBOOT)
    await wait_for_choices(harness, engine)
    assert format_prompt(engine) == snapshot(name="prompt")
    set_script(harness)
    choose(engine, WorkChoice.RETRY)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert format_journal(engine) == snapshot(name="journal")
