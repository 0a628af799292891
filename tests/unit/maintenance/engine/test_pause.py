"""How a pause begins, and how it ends without a terminal."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import REBOOT, advance_time, make_work_harness, wait_for_command
from tests.unit.maintenance.schedules.faults import AUTOSCALER_TAINT
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.journals import find_events
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.core.interfaces import NoResponse
from zktui.maintenance.model.outcome import UnplannedKind
from zktui.maintenance.model.run import NodeStep
from zktui.maintenance.report.model import build_report
from zktui.safety.lease.run_header import RunStatus

pytestmark = pytest.mark.slow

OPTIONS = replace(REBOOT, acknowledged=frozenset({"elections"}))


def cordon(world, present):
    world.kubectl_cordon("node-3", unschedulable=present)


def taint(world, present):
    world.nodes["node-3"].taints = (AUTOSCALER_TAINT,) if present else ()


def disrupt(world, present):
    (world.disruption_targets.add if present else world.disruption_targets.discard)(world.find_pod("zk-2").uid)


async def pause_between_nodes(tmp_path, cause, *, has_terminal=False, timeout=0.0):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-4", "node-2"), replace(OPTIONS, timeout=timeout))
    if not has_terminal:
        engine.continue_without_terminal()
    await wait_for_command(harness)
    cause(harness.world, True)
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    return harness, engine


@pytest.mark.parametrize("cause", [cordon, taint, disrupt])
async def test_pause_without_a_terminal_ends_with_its_cause(tmp_path, cause):
    harness, engine = await pause_between_nodes(tmp_path, cause)
    await advance_time(harness)
    assert (engine.run.status, engine.run.cordoned) == (RunStatus.PAUSED, ())
    cause(harness.world, False)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_cause_that_comes_back_pauses_the_run_again(tmp_path):
    harness, engine = await pause_between_nodes(tmp_path, taint)
    taint(harness.world, False)
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.RUNNING)
    taint(harness.world, True)
    await advance_time(harness, 5)
    assert len(find_events(engine.journal.events, "pause")) == 2


async def test_failed_read_does_not_end_a_pause(tmp_path):
    harness, engine = await pause_between_nodes(tmp_path, taint)

    async def fail():
        return NoResponse("timed out", harness.clock.now())

    harness.cluster.list_nodes = fail
    await advance_time(harness)
    assert not find_events(engine.journal.events, "resume")


async def test_pause_at_a_terminal_waits_for_the_user_and_ignores_the_timeout(tmp_path):
    harness, engine = await pause_between_nodes(tmp_path, cordon, has_terminal=True, timeout=30.0)
    cordon(harness.world, False)
    await advance_time(harness, 100)
    assert engine.run.status is RunStatus.PAUSED


@pytest.mark.smoke
async def test_timeout_ends_a_pause_without_a_terminal(tmp_path):
    harness, _ = await pause_between_nodes(tmp_path, cordon, timeout=30.0)
    paused_at = harness.clock.now()
    run = await wait_for_run_end(harness)
    assert (run.reason_code, get_exit_code(run)) == ("timeout", 3) and 30 <= harness.clock.now() - paused_at < 33
    assert (run.outcome.finished, run.outcome.remaining, run.outcome.is_resumable) == (("node-4",), ("node-2",), True)


async def test_run_does_not_cordon_again_what_someone_has_uncordoned(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-2",), replace(OPTIONS, timeout=30.0))
    engine.continue_without_terminal()
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAIN))
    harness.world.kubectl_uncordon("node-2")
    assert get_exit_code(await wait_for_run_end(harness)) == 3
    assert harness.cluster.calls.count("cordon node-2") == 1


async def test_foreign_update_pauses_the_run_before_its_next_cordon_and_explains_its_elections(tmp_path):
    harness = make_work_harness(tmp_path, ready_requires_serving=True, ordered=False, spare_nodes=2, startup_factor=3)
    engine = await start_run(harness, ("node-4", "node-5"), FAST_OPTIONS)
    engine.continue_without_terminal()
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    harness.world.change_template()
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED)
    await harness.clock.advance_until(lambda: "cordon node-5" in harness.cluster.calls)
    assert harness.world.current_revision == harness.world.update_revision

    run = await wait_for_run_end(harness)
    update = next(event for event in run.outcome.unplanned if event.kind is UnplannedKind.UPDATE)
    elections = build_report(engine.journal.events).elections
    assert (update.subject, sorted(update.names)) == ("statefulset/zk", ["zk-0", "zk-1", "zk-2"])
    assert elections and [election.update for election in elections] == ["statefulset/zk"] * update.count
    assert UnplannedKind.MEMBER_DOWN not in [event.kind for event in run.outcome.unplanned]


@pytest.mark.parametrize("step", [NodeStep.DRAIN, NodeStep.DRAINED, NodeStep.HOLD])
async def test_node_for_which_a_member_waits_is_finished_despite_a_foreign_update(tmp_path, step):
    harness = make_work_harness(tmp_path, spare_nodes=0, ordered=False, ready_requires_serving=True)
    engine = await start_run(harness, ("node-3", "node-2"), OPTIONS)
    first = engine.run.nodes[0].name
    order = [*NodeStep]
    await harness.clock.advance_until(lambda: order.index(engine.run.node.step) >= order.index(step))
    harness.world.change_template()
    await harness.clock.advance_until(lambda: engine.run.status is RunStatus.PAUSED and engine.run.current == 1)
    assert f"uncordon {first}" in harness.cluster.calls and engine.run.cordoned == ()


async def test_own_eviction_under_a_held_update_is_not_taken_for_a_foreign_update(tmp_path):
    harness = make_work_harness(tmp_path, partition=1, ordered=False)
    harness.world.change_template()
    await advance_time(harness, 120)
    engine = await start_run(harness, (harness.world.find_pod("zk-2").node,), FAST_OPTIONS)
    run = await wait_for_run_end(harness)
    assert (run.status, run.unplanned, find_events(engine.journal.events, "pause")) == (RunStatus.DONE, (), [])
