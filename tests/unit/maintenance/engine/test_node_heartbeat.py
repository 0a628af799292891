"""After a hold, a node is uncordoned only once it is Ready and its kubelet has renewed its Lease."""

import math

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.held_runs import break_quorum, start_held_run
from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.core.interfaces import NoResponse, Rejection
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

OPTIONS = replace(FAST_OPTIONS, hold=Hold(HoldKind.SECONDS, 20.0))


async def power_off_during_hold(state_dir, options=OPTIONS):
    """Power off node-4 halfway through its hold. It still appears Ready, and node-2 is next."""
    harness = make_harness(state_dir)
    harness.world.heartbeat_interval = 10.0
    engine = await start_run(harness, ("node-4", "node-2"), options)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    await harness.run_until_complete(harness.clock.sleep(12))
    harness.world.nodes["node-4"].powered_off_at = harness.clock.now()
    return harness, engine


async def advance_time(harness, seconds=45):
    await harness.run_until_complete(harness.clock.sleep(seconds))


def is_waiting(harness):
    return "uncordon node-4" not in harness.cluster.calls and "evict zk-1" not in harness.cluster.calls


@pytest.mark.smoke
async def test_powered_off_node_stays_cordoned_until_heartbeat_and_ready(tmp_path):
    harness, engine = await power_off_during_hold(tmp_path)
    node = harness.world.nodes["node-4"]
    await advance_time(harness)
    assert is_waiting(harness)
    assert "heartbeat" in engine.run.awaiting_node and engine.run.message == engine.run.awaiting_node
    node.ready, node.powered_off_at = False, math.inf
    await advance_time(harness)
    assert is_waiting(harness)
    assert "Ready" in engine.run.awaiting_node and engine.run.message == engine.run.awaiting_node
    node.ready = True
    run = await wait_for_run_end(harness)
    assert (run.status, run.awaiting_node) == (RunStatus.DONE, "")


async def test_timeout_ends_wait_with_node_cordoned(tmp_path):
    harness, _ = await power_off_during_hold(tmp_path, replace(OPTIONS, timeout=30.0))
    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.cordoned) == (3, ("node-4",))
    assert run.reason_code == "timeout" and "node-4" in run.reason and "30s" in run.reason


async def test_heartbeat_override_requires_node_name(tmp_path):
    harness, engine = await power_off_during_hold(tmp_path)
    await advance_time(harness)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await advance_time(harness, 5)
    assert is_waiting(harness)
    prompt = find_prompt(engine.run)
    assert list(prompt.answers) == ["node-4"]
    engine.send_command(prompt.answers["node-4"])
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert [event.kind for event in engine.journal.events].count("override") == 1


@pytest.mark.parametrize(("waited", "is_offered"), [(1, False), (12, False), (18, True)])
async def test_override_is_offered_once_the_heartbeat_is_overdue_but_always_works(tmp_path, waited, is_offered):
    harness, engine = await power_off_during_hold(tmp_path)
    await harness.clock.advance_until(lambda: bool(engine.run.awaiting_node))
    await advance_time(harness, waited)
    prompt = find_prompt(engine.run)
    assert bool(prompt.text) is is_offered
    engine.send_command(prompt.answers["node-4"])
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("command", [CommandKind.UNCORDON, CommandKind.SKIP])
async def test_heartbeat_is_checked_when_user_ends_hold(tmp_path, command):
    harness, engine = await power_off_during_hold(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    engine.send_command(RunCommand(command))
    await advance_time(harness)
    assert is_waiting(harness)


async def test_resumed_run_checks_heartbeat_again(tmp_path):
    harness, _ = await power_off_during_hold(tmp_path)
    await advance_time(harness)
    await harness.run_until_complete(harness.service.detach())
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    engine = await harness.run_until_complete(harness.service.resume(unfinished))
    await advance_time(harness)
    assert is_waiting(harness)
    assert engine.run.awaiting_node


@pytest.mark.parametrize(
    "reply",
    [Rejection(403, "Forbidden", "forbidden", 0.0), Rejection(404, "NotFound", "", 0.0), NoResponse("timed out", 0.0)],
    ids=["forbidden", "never existed", "unreadable"],
)
async def test_unavailable_node_lease_falls_back_to_ready_with_warning(tmp_path, reply):
    harness = make_harness(tmp_path)
    harness.world.get_node_lease = lambda name: reply
    engine = await start_run(harness, ("node-4",), OPTIONS)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(find_events(engine.journal.events, "note", "heartbeat-unavailable")) == 1


async def test_node_lease_deleted_during_hold_is_awaited(tmp_path):
    harness, _ = await power_off_during_hold(tmp_path)
    harness.world.get_node_lease = lambda name: Rejection(404, "NotFound", "", 0.0)
    await advance_time(harness)
    assert is_waiting(harness)
    del harness.world.get_node_lease
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("replaced", [False, True])
async def test_deleted_or_replaced_node_is_not_awaited(tmp_path, replaced):
    harness, engine = await power_off_during_hold(tmp_path)
    await advance_time(harness)
    harness.world.delete_node("node-4", replaced=replaced)
    await harness.clock.advance_until(lambda: engine.run.current == 1, 5)
    assert not engine.run.awaiting_node


async def test_zero_hold_needs_no_heartbeat(tmp_path):
    harness = make_harness(tmp_path)
    harness.world.nodes["node-4"].powered_off_at = 0.0
    await start_run(harness, ("node-4",), replace(OPTIONS, hold=Hold(HoldKind.SECONDS, 0.0)))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_heartbeat_check_needs_no_quorum(tmp_path):
    harness, _ = await start_held_run(tmp_path)
    harness.world.heartbeat_interval = 10.0
    break_quorum(harness)
    await harness.clock.advance_until(lambda: "uncordon node-2" in harness.cluster.calls, 40)
    assert not harness.world.has_quorum()
