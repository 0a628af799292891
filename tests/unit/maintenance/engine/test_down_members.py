"""Whole runs that finish a node without its member: one that was already down, or that waits for the user's cordon."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.cases import NOW, THREE, crash
from tests.unit.maintenance.engine.helpers import engine_at_step, list_member_evictions, start_run, wait_for_run_end
from tests.unit.maintenance.engine.work_helpers import EXEC, REPLACE, advance_time, list_started, make_work_harness
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.cli.handlers.run_follower import get_exit_code
from zktui.maintenance.engine.ensembles.down_members import release_failed_members
from zktui.maintenance.model.options import Hold, HoldKind
from zktui.maintenance.model.outcome import UnplannedKind
from zktui.maintenance.model.run import CommandKind, NodeStep, PodStep, RunCommand
from zktui.maintenance.state.run_state import QuorumObservation

pytestmark = pytest.mark.slow


async def make_broken_harness(state_dir, *, recovers=False, **world):
    """Return a cluster in which zk-0 on node-1 has been down for a while."""
    harness = make_work_harness(state_dir, reboots=False, ordered=False, **world)
    harness.world.crash(harness.world.find_pod("zk-0"), 1e6)
    if not recovers:
        harness.world.never_starting.add("zk-0")
        harness.world.ready_requires_serving = True
    await advance_time(harness, 30)
    return harness


@pytest.mark.parametrize("spare_nodes", [0, 1])
@pytest.mark.parametrize("timeout", [0, 40])
async def test_node_is_finished_although_the_member_stays_down(tmp_path, spare_nodes, timeout):
    harness = await make_broken_harness(tmp_path, spare_nodes=spare_nodes)
    engine = await start_run(harness, ("node-1",), replace(EXEC, timeout=timeout))
    await harness.clock.advance_until(lambda: list_started(harness) == ["node-1"], 20)

    run = await wait_for_run_end(harness)
    assert (get_exit_code(run), run.cordoned) == (0, ())
    assert [(event.kind, event.names) for event in run.unplanned] == [(UnplannedKind.STILL_DOWN, ("zk-0",))]
    (eviction,) = (event for event in engine.journal.events if event.kind == "evict" and event.pod == "zk-0")
    assert "0 disruptions, but" in eviction.text and "not Ready" in eviction.text


async def test_replacement_of_the_node_does_not_wait_for_the_member(tmp_path):
    harness = await make_broken_harness(tmp_path)

    async def replace_node(name):
        harness.world.delete_node(name, replaced=True)
        return 0

    harness.launcher.script = replace_node
    await start_run(harness, ("node-1",), replace(REPLACE, hold_timeout=30))
    assert get_exit_code(await wait_for_run_end(harness)) == 0


async def test_member_that_recovers_on_its_new_pod_is_awaited(tmp_path):
    harness = await make_broken_harness(tmp_path, recovers=True)
    await start_run(harness, ("node-1",), EXEC)
    run = await wait_for_run_end(harness)
    assert [pod.step for pod in run.nodes[0].pods if pod.member] == [PodStep.REJOINED]
    assert not run.unplanned


async def test_next_member_is_not_evicted(tmp_path):
    harness = await make_broken_harness(tmp_path)
    await start_run(harness, ("node-1", "node-3"), replace(EXEC, timeout=200))
    run = await wait_for_run_end(harness)
    assert (run.outcome.finished, get_exit_code(run)) == (("node-1",), 3)
    assert len(list_member_evictions(harness)) == 1


@pytest.mark.smoke
async def test_member_that_was_up_holds_up_the_command(tmp_path):
    harness = make_work_harness(tmp_path, reboots=False)
    harness.world.never_starting.add("zk-0")
    await start_run(harness, ("node-1",), replace(EXEC, timeout=200))
    assert (await wait_for_run_end(harness)).reason_code == "timeout"
    assert not list_started(harness)


@pytest.mark.parametrize(
    ("restarts", "quorum", "is_released"), [(2, "quorum", True), (1, "quorum", False), (2, "no-quorum", False)]
)
def test_repeated_crash_ends_the_wait_while_the_others_have_a_quorum(restarts, quorum, is_released):
    case = crash(THREE).pod("zk-0", restarts=restarts).at(NodeStep.REJOIN)
    case = case.track("zk-0", PodStep.SCHEDULED, was_down=True, successor=case.get_pod("zk-0").key)
    case = case.observed_state(quorums={case.ensemble.key: QuorumObservation(quorum, 2, "zk-1", (NOW, NOW))})
    assert bool(case.apply(release_failed_members).run.unplanned) is is_released


async def test_last_node_that_was_cordoned_by_hand_is_held_and_then_finished_without_its_member(tmp_path):
    harness = make_work_harness(tmp_path, spare_nodes=0)
    harness.world.kubectl_cordon("node-1")
    engine = await start_run(harness, ("node-1",), replace(FAST_OPTIONS, hold=Hold(HoldKind.ASK)))
    await advance_time(harness, 300)
    assert engine_at_step(engine, NodeStep.HOLD)()

    engine.send_command(RunCommand(CommandKind.UNCORDON))
    run = await wait_for_run_end(harness, 30)
    assert get_exit_code(run) == 0
    assert "Not rejoined: zk-0" in run.message
    assert harness.world.nodes["node-1"].unschedulable
