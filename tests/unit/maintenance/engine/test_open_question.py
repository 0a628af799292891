"""While the user is asked whether to abort, quit or skip, a run starts no cordon, eviction or command."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine import held_runs
from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import (
    EXEC,
    advance_time,
    is_cordoned,
    make_work_harness,
    read_record,
    wait_for_command,
)
from tests.unit.maintenance.sim.fakes import FakeQuorumBoundMemberClient, make_harness
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

LIMIT = 60.0
NODES = ("node-1", "node-2")


def list_disruptions(harness):
    requests = [call for call in harness.cluster.calls if call.startswith(("cordon", "evict"))]
    return [*requests, *harness.launcher.processes]


async def start_and_ask(tmp_path, condition):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, NODES, replace(EXEC, timeout=LIMIT, hold_timeout=LIMIT))
    await harness.clock.advance_until(lambda: condition(harness, engine))
    engine.set_question_open(is_open=True)
    await advance_time(harness, 0.2)  # A request that was already sent arrives.
    return harness, engine


def after_disruptions(count):
    return lambda harness, engine: len(list_disruptions(harness)) >= count


@pytest.mark.parametrize("count", range(8))
async def test_next_disruption_waits_beyond_every_time_limit_and_then_follows(tmp_path, count):
    """Each of the two nodes has four: its cordon, the evictions of a web pod and a member, and its command."""
    harness, engine = await start_and_ask(tmp_path, after_disruptions(count))
    renewed_at = harness.world.timestamp

    await advance_time(harness, 4 * LIMIT)
    assert len(list_disruptions(harness)) == count
    assert engine.run.status is RunStatus.RUNNING
    assert engine.run.awaits_answer
    assert harness.world.leases["default"].renewed_at > renewed_at + 3 * LIMIT
    assert "doing" not in read_record(harness)

    engine.set_question_open(is_open=False)
    assert not engine.run.awaits_answer
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(list_disruptions(harness)) == 8


@pytest.mark.smoke
async def test_announced_eviction_is_withdrawn(tmp_path):
    def is_member_announced(harness, engine):
        return engine._is_member_announced()

    harness, _ = await start_and_ask(tmp_path, is_member_announced)
    await advance_time(harness, 30)

    assert not any(call.startswith("evict zk") for call in harness.cluster.calls)
    assert "doing" not in read_record(harness)


async def test_node_whose_command_has_started_is_still_uncordoned(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, NODES, EXEC)
    await wait_for_command(harness)
    engine.set_question_open(is_open=True)

    await advance_time(harness, 120)

    assert engine.run.current == 1
    assert not any(is_cordoned(harness, name) for name in NODES)


@pytest.mark.parametrize("kind", [CommandKind.ABORT, CommandKind.SKIP])
async def test_command_that_waited_is_never_started_after_the_answer(tmp_path, kind):
    harness = make_work_harness(tmp_path, reboots=False)
    engine = await start_run(harness, ("node-1",), EXEC)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAINED))
    engine.set_question_open(is_open=True)
    await harness.clock.advance_until(lambda: engine.run.awaits_answer)

    engine.send_command(RunCommand(kind))
    engine.set_question_open(is_open=False)
    await wait_for_run_end(harness)

    assert not harness.launcher.processes


async def test_node_is_still_given_back(tmp_path):
    harness = make_harness(tmp_path, spare_nodes=0, ordered=False)
    world = harness.world
    harness.service._members = FakeQuorumBoundMemberClient(world, harness.clock)
    evicted, crashing = (pod for pod in world.list_members() if pod.uid != world.leader)
    node = evicted.node
    harness.cluster.on_evict = lambda pod: world.crash(crashing, 150) if pod.name == evicted.name else None
    engine = await start_run(harness, (node,), held_runs.OPTIONS)
    await harness.clock.advance_until(lambda: not world.has_quorum())

    engine.set_question_open(is_open=True)
    run = await wait_for_run_end(harness)

    assert run.reason_code == "node-given-back"
    assert not is_cordoned(harness, node)
