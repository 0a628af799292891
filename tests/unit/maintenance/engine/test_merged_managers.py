"""Beyond ten managers, the API server merges the oldest into `ancient-changes`, which proves nothing about a cordon."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import engine_at_step, start_run, wait_for_run_end
from tests.unit.maintenance.engine.scenarios import make_scenario
from tests.unit.maintenance.engine.work_helpers import (
    REBOOT,
    advance_time,
    is_cordoned,
    list_started,
    make_work_harness,
    resume_by_id,
)
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from zktui.maintenance.model.options import NO_HOLD, Hold
from zktui.maintenance.model.run import CommandKind, NodeStep, RunCommand
from zktui.safety.lease.run_header import RunStatus


def list_codes(engine):
    return [event.data["code"] for event in engine.journal.events if "code" in event.data]


async def hold_node(harness):
    engine = await start_run(harness, ("node-4",), replace(FAST_OPTIONS, hold=Hold()))
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.HOLD))
    return engine


async def test_run_keeps_its_cordon_when_the_entry_is_merged_before_the_command(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await start_run(harness, ("node-1",), REBOOT)
    await harness.clock.advance_until(engine_at_step(engine, NodeStep.DRAIN))
    node = harness.world.nodes["node-1"]
    node.has_merged_managers = True
    run = await wait_for_run_end(harness)
    assert (run.status, list_started(harness)) == (RunStatus.DONE, ["node-1"])
    assert (node.unschedulable, node.annotations) == (False, {})


def test_run_keeps_each_cordon_whose_entry_is_merged():
    def merge(scenario):
        for node in scenario.world.nodes.values():
            node.has_merged_managers = node.unschedulable

    scenario = make_scenario(("node-4", "node-2"), merge)
    scenario.run()
    assert scenario.state.run.status is RunStatus.DONE
    assert not [node for node in scenario.world.nodes.values() if node.unschedulable]


async def test_cordon_that_was_seen_to_be_someone_elses_stays_so(tmp_path):
    harness = make_work_harness(tmp_path)
    engine = await hold_node(harness)
    harness.world.kubectl_uncordon("node-4")
    harness.world.kubectl_cordon("node-4")
    await advance_time(harness, 5)
    harness.world.nodes["node-4"].has_merged_managers = True
    engine.send_command(RunCommand(CommandKind.UNCORDON))
    await wait_for_run_end(harness)
    assert is_cordoned(harness, "node-4")


@pytest.mark.parametrize("is_uncordoned_meanwhile", [False, True])
async def test_resumed_run_leaves_the_cordon_and_says_that_its_owner_is_unknown(tmp_path, is_uncordoned_meanwhile):
    harness = make_work_harness(tmp_path)
    (await hold_node(harness)).send_command(RunCommand(CommandKind.ABORT))
    run = await wait_for_run_end(harness)
    harness.world.nodes["node-4"].has_merged_managers = True
    (unfinished,) = await harness.run_until_complete(harness.service.list_unfinished())
    assert unfinished.cordoned == ("node-4",)

    engine = await resume_by_id(harness, run.id, hold=NO_HOLD)
    if is_uncordoned_meanwhile:
        harness.world.kubectl_uncordon("node-4")
    run = await wait_for_run_end(harness)
    assert (run.status, is_cordoned(harness, "node-4")) == (RunStatus.DONE, not is_uncordoned_meanwhile)
    assert list_codes(engine).count("cordon-owner-unknown") == 1
    assert ("owner unknown: node-4" in run.message) is not is_uncordoned_meanwhile
    assert is_uncordoned_meanwhile or not [event for event in engine.journal.events if "someone else" in event.text]
