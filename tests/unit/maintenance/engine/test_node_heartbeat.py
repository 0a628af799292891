"""After a hold, a node is uncordoned only once it is Ready and its kubelet has renewed its Lease."""

import math

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_runner import QUICK, begun, ended
from tests.unit.maintenance.engine.test_uncordon import at, cut, held
from tests.unit.maintenance.sim.fakes import bench
from zktui.cli.handlers.maintain import get_exit_code
from zktui.cli.handlers.run_prompts import find_prompt
from zktui.core.interfaces import NoResponse, Rejection
from zktui.maintenance.model.run import CommandKind, Hold, HoldKind, NodeStep, RunCommand, RunStatus

OPTIONS = replace(QUICK, hold=Hold(HoldKind.SECONDS, 20.0))


async def switch_off_during_hold(folder, options=OPTIONS):
    """Switch node-4 off halfway through its hold. It goes on reading Ready. node-2 is next."""
    table = bench(folder)
    table.world.heartbeat = 10.0
    engine = await begun(table, ("node-4", "node-2"), options)
    await table.clock.until(at(engine, NodeStep.HOLD))
    await table.finish(table.clock.sleep(12))
    table.world.nodes["node-4"].off_since = table.clock.now()
    return table, engine


async def pass_time(table, seconds=45):
    await table.finish(table.clock.sleep(seconds))


def is_waiting(table):
    return "uncordon node-4" not in table.cluster.calls and "evict zk-1" not in table.cluster.calls


async def test_a_node_that_is_off_stays_cordoned_until_it_is_back(tmp_path):
    table, engine = await switch_off_during_hold(tmp_path)
    node = table.world.nodes["node-4"]
    await pass_time(table)
    assert is_waiting(table)
    assert "Waiting for a heartbeat from node-4" in engine.run.message
    node.ready, node.off_since = False, math.inf
    await pass_time(table)
    assert is_waiting(table)
    assert engine.run.message == "Waiting for node-4 to become Ready"
    node.ready = True
    run = await ended(table)
    assert (run.status, run.awaiting_node) == (RunStatus.DONE, "")


async def test_the_timeout_ends_the_wait_with_the_node_cordoned(tmp_path):
    table, _ = await switch_off_during_hold(tmp_path, replace(OPTIONS, timeout=30.0))
    run = await ended(table)
    assert (get_exit_code(run), run.cordoned) == (3, ("node-4",))
    assert "node-4 did not come back within --timeout 30 s" in run.message


async def test_only_the_typed_name_overrides_it(tmp_path):
    table, engine = await switch_off_during_hold(tmp_path)
    await pass_time(table)
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await pass_time(table, 5)
    assert is_waiting(table)
    prompt = find_prompt(engine.run)
    assert prompt.answer == "node-4"
    engine.send_command(prompt.command)
    assert (await ended(table)).status is RunStatus.DONE
    assert [event.kind for event in engine.journal.events].count("override") == 1


@pytest.mark.parametrize("command", [CommandKind.UNCORDON, CommandKind.SKIP])
async def test_a_hold_that_the_operator_ends_is_checked_too(tmp_path, command):
    table, engine = await switch_off_during_hold(tmp_path, replace(OPTIONS, hold=Hold(HoldKind.ASK)))
    engine.send_command(RunCommand(command))
    await pass_time(table)
    assert is_waiting(table)


async def test_a_resumed_run_checks_again(tmp_path):
    table, _ = await switch_off_during_hold(tmp_path)
    await pass_time(table)
    await table.finish(table.desk.detach())
    (unfinished,) = await table.finish(table.desk.list_unfinished())
    engine = await table.finish(table.desk.resume(unfinished))
    await pass_time(table)
    assert is_waiting(table)
    assert engine.run.awaiting_node


@pytest.mark.parametrize(
    "reply",
    [Rejection(403, "Forbidden", "forbidden", 0.0), Rejection(404, "NotFound", "", 0.0), NoResponse("timed out", 0.0)],
    ids=["forbidden", "never existed", "unreadable"],
)
async def test_without_the_lease_ready_alone_decides_with_a_warning(tmp_path, reply):
    table = bench(tmp_path)
    table.world.node_lease = lambda name: reply
    engine = await begun(table, ("node-4",), OPTIONS)
    assert (await ended(table)).status is RunStatus.DONE
    assert sum("Only the Ready condition" in event.text for event in engine.journal.events) == 1


async def test_a_lease_that_was_deleted_during_the_hold_is_waited_for(tmp_path):
    table, _ = await switch_off_during_hold(tmp_path)
    table.world.node_lease = lambda name: Rejection(404, "NotFound", "", 0.0)
    await pass_time(table)
    assert is_waiting(table)
    del table.world.node_lease
    assert (await ended(table)).status is RunStatus.DONE


@pytest.mark.parametrize("replaced", [False, True])
async def test_a_node_that_was_deleted_or_replaced_is_not_waited_for(tmp_path, replaced):
    table, engine = await switch_off_during_hold(tmp_path)
    await pass_time(table)
    table.world.lose_node("node-4", replaced=replaced)
    await table.clock.until(lambda: engine.run.current == 1, 5)
    assert not engine.run.awaiting_node


async def test_a_hold_of_zero_needs_no_heartbeat(tmp_path):
    table = bench(tmp_path)
    table.world.nodes["node-4"].off_since = 0.0
    await begun(table, ("node-4",), replace(OPTIONS, hold=Hold(HoldKind.SECONDS, 0.0)))
    assert (await ended(table)).status is RunStatus.DONE


async def test_the_check_needs_no_quorum(tmp_path):
    table, _ = await held(tmp_path)
    table.world.heartbeat = 10.0
    cut(table)
    await table.clock.until(lambda: "uncordon node-2" in table.cluster.calls, 40)
    assert not table.world.quorum()
