"""Helpers for the tests of --exec and --until."""

import json

from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.maintenance.model.options import NO_HOLD, ExecCommand, OptionChanges, Until
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.safety.model.object_names import STATE_ANNOTATION

COMMAND = ExecCommand("patch --key hunter2 {node}")
EXEC = replace(FAST_OPTIONS, hold=NO_HOLD, exec=COMMAND)
REBOOT = replace(EXEC, until=Until.REBOOTED)
REPLACE = replace(EXEC, until=Until.REPLACED)


def make_work_harness(state_dir, *, code=0, seconds=2.0, reboots=True, **world):
    """Return a harness whose command takes `seconds`, exits with `code`, and may begin a reboot."""
    harness = make_harness(state_dir, **world)
    harness.world.heartbeat_interval = 10.0
    set_script(harness, code=code, seconds=seconds, reboots=reboots)
    return harness


def set_script(harness, *, code=0, seconds=2.0, reboots=True):
    async def script(name):
        if reboots:
            harness.world.nodes[name].powered_off_at = harness.clock.now() + 3.0
            harness.clock.call_later(25.0, lambda: harness.world.boot_node(name))
        await harness.clock.sleep(seconds)
        return code

    harness.launcher.script = script


async def advance_time(harness, seconds=60):
    await harness.run_until_complete(harness.clock.sleep(seconds), seconds + 1)


async def wait_for_command(harness):
    await harness.clock.advance_until(lambda: bool(harness.launcher.processes))


async def wait_for_choices(harness, engine):
    await harness.clock.advance_until(lambda: engine.run.node.work is not None and bool(engine.run.node.work.choices))
    return engine.run.node.work


def choose(engine, choice, node=None):
    engine.send_command(RunCommand(CommandKind.CHOOSE, node=node or engine.run.node.name, choice=choice))


def read_record(harness):
    return json.loads(harness.world.leases["default"].annotations[STATE_ANNOTATION])


def is_cordoned(harness, name):
    return harness.world.nodes[name].unschedulable


def list_started(harness):
    """Return the node of each command that was started, in order."""
    return [node for node, _ in harness.launcher.processes]


def list_web_pods(harness, node):
    return [p.name for p in harness.world.pods.values() if p.node == node and not p.is_member and not p.is_daemon]


async def resume_by_id(harness, run_id, **changes):
    """Resume the run as `zktui resume RUN` does."""
    service = harness.service
    listed = [run for run in await harness.run_until_complete(service.list_unfinished()) if run.run_id == run_id]
    run = listed[0] if listed else await harness.run_until_complete(service.find_stopped(run_id))
    assert run is not None, f"run {run_id} was not found"
    return await harness.run_until_complete(service.resume(run, changes=OptionChanges(**changes)))
