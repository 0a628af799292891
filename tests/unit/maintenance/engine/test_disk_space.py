"""Tests that the review and the run require room for each voter's next snapshot."""

import pytest
from msgspec.structs import replace

from tests.unit.core.builders import make_storage
from tests.unit.maintenance.engine.helpers import (
    list_member_evictions,
    review,
    start_run,
    wait_for_run_end,
    wait_for_shortage,
)
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.core.zookeeper.types import MemberStorage
from zktui.maintenance.model.run import CommandKind, RunCommand
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.finding import FindingLevel

SHORT, ENOUGH = make_storage(73), make_storage(74)
UNWRITABLE = replace(ENOUGH, unwritable=("/data/version-2",))
UNREADABLE = MemberStorage(0, error="the container has no sh")
DENIED = MemberStorage(0, error="no permission for pods/exec", denied=True)


@pytest.fixture
def harness(tmp_path):
    return make_harness(tmp_path)


@pytest.mark.parametrize(
    ("storage", "codes"), [(SHORT, ["disk-space"]), (UNWRITABLE, ["disk-space"]), (ENOUGH, []), (UNREADABLE, [])]
)
async def test_review_stops_for_a_voter_that_stays(harness, storage, codes):
    harness.members.storage["zk-2"] = storage
    plan = await review(harness, harness.world.find_pod("zk-0").node)
    assert [stop.code for stop in plan.stops] == codes == [finding.code for finding in plan.unacknowledged]
    assert [
        finding.code for finding in plan.findings if finding.level is not FindingLevel.INFO and "zk-2" in finding.text
    ] == codes


async def test_node_without_a_member_needs_no_inspection(harness):
    harness.members.storage["zk-2"] = SHORT
    await start_run(harness, ("node-4",))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert harness.members.inspections == []


@pytest.mark.slow
async def test_acknowledged_shortage_closes_no_gate(harness):
    harness.members.storage["zk-2"] = SHORT
    await start_run(harness, ALL_NODES, replace(FAST_OPTIONS, acknowledged=frozenset({"disk-space"})))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


@pytest.mark.parametrize("storage", [SHORT, UNWRITABLE])
async def test_shortage_during_a_long_drain_stops_the_eviction(harness, storage):
    harness.world.web_budget = 0
    engine = await start_run(harness, ("node-1",), replace(FAST_OPTIONS, timeout=300))
    await harness.clock.advance_until(lambda: harness.clock.now() > 32)
    assert harness.world.nodes["node-1"].unschedulable

    harness.members.storage["zk-2"] = storage
    harness.world.web_budget = None
    await wait_for_shortage(harness, engine)
    assert list_member_evictions(harness) == []


@pytest.mark.slow
async def test_new_shortage_resists_an_override_and_ends_when_space_is_freed(harness):
    harness.cluster.on_evict = lambda pod: harness.members.storage.update({"zk-2": SHORT} if "zk" in pod.name else {})
    engine = await start_run(harness, ALL_NODES)
    pod = await wait_for_shortage(harness, engine)
    engine.send_command(RunCommand(CommandKind.OVERRIDE, pod.key.name))
    inspected, deadline = len(harness.members.inspections), harness.clock.now() + 60
    await harness.clock.advance_until(lambda: harness.clock.now() >= deadline, 600)
    assert len(list_member_evictions(harness)) == 1
    assert len(harness.members.inspections) - inspected <= 3 * 13, "each member is inspected every 5 s at most"
    harness.cluster.on_evict = lambda _: None
    harness.members.storage["zk-2"] = ENOUGH
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_shortage_outlasts_one_failed_inspection_but_not_two(harness):
    engine = await start_run(harness, ("node-1",))
    harness.members.storage["zk-2"] = SHORT
    await wait_for_shortage(harness, engine)
    harness.members.storage["zk-2"], harness.members.inspections = UNREADABLE, []
    await harness.clock.advance_until(lambda: harness.members.inspections.count("zk-2") == 2, 600)
    assert not harness.world.nodes["node-1"].unschedulable
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_missing_exec_permission_must_be_acknowledged_and_is_not_asked_again(harness):
    harness.members.storage = dict.fromkeys(("zk-0", "zk-1", "zk-2"), DENIED)
    plan = await review(harness, "node-1")
    assert [finding.code for finding in plan.unacknowledged] == ["unchecked"]

    options = replace(plan.options, acknowledged=frozenset({"unchecked"}))
    plan = await harness.run_until_complete(harness.service.review(("node-1",), options))
    harness.members.inspections.clear()
    harness.service.start(plan)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert sorted(harness.members.inspections) == ["zk-0", "zk-1", "zk-2"]


async def test_run_waits_while_a_disk_test_times_out_and_goes_on_when_it_passes(harness):
    harness.service.start(await review(harness, "node-1"))
    harness.members.storage = {"zk-2": MemberStorage(0.0, error="timed out", unanswered=True)}
    uid = harness.world.find_pod("zk-0").uid
    await harness.run_until_complete(harness.clock.sleep(100))
    assert harness.world.find_pod("zk-0").uid == uid

    harness.members.storage = {}
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
