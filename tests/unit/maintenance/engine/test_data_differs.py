"""Tests that no member is stopped, and none counts as rejoined, while the members have different data."""

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.helpers import list_member_evictions, review, start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import ALL_NODES
from tests.unit.maintenance.rules.stranded_members import get_discard_action, make_stranded_member_world
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import Harness, make_harness
from zktui.core.interfaces import Success
from zktui.maintenance.model.options import OptionChanges
from zktui.safety.journal.event import JournalKind
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.model.errors import RunStartError

ACKNOWLEDGED = frozenset({"data-differs"})


@pytest.fixture
def harness(tmp_path):
    harness = make_harness(tmp_path)
    harness.members.znodes = dict.fromkeys(("zk-0", "zk-1", "zk-2"), 31)
    return harness


def damage_first_evicted_member(harness):
    def on_evict(pod):
        if pod.name in harness.members.znodes and len(set(harness.members.znodes.values())) == 1:
            harness.members.znodes[pod.name] = 5

    harness.cluster.on_evict = on_evict


def list_rejoins(harness):
    return [event.text for event in harness.service.engine.journal.events if event.kind == JournalKind.REJOINED]


async def resume(harness, acknowledged=frozenset()):
    (unfinished,) = await harness.run_until_complete(harness.service.find_resumable(harness.service.engine.run.id))
    await harness.run_until_complete(
        harness.service.resume(unfinished, changes=OptionChanges(acknowledged=acknowledged))
    )
    return await wait_for_run_end(harness)


@pytest.mark.parametrize("damaged", ["zk-0", "zk-1", "zk-2"])
async def test_review_blocks_the_stop_of_any_member(harness, damaged):
    harness.members.znodes[damaged] = 5
    plan = await review(harness, harness.world.find_pod("zk-0").node)
    (stop,) = plan.stops
    assert (stop.code, plan.unacknowledged) == ("data-differs", (stop,))
    assert all(f"{name} has {count}" in stop.text for name, count in harness.members.znodes.items())
    assert f"{damaged}:/" in stop.command


async def test_node_without_a_member_is_drained(harness):
    harness.members.znodes["zk-0"] = 5
    await start_run(harness, ("node-4",))
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE


async def test_equal_data_lets_every_member_rejoin(harness):
    await start_run(harness, ALL_NODES)
    assert (await wait_for_run_end(harness)).status is RunStatus.DONE
    assert len(list_rejoins(harness)) == len(list_member_evictions(harness))


@pytest.mark.parametrize("dwell", [0, 10])
async def test_member_that_returns_with_other_data_ends_the_run_until_that_is_acknowledged(harness, dwell):
    damage_first_evicted_member(harness)
    await start_run(harness, ALL_NODES, replace(FAST_OPTIONS, dwell=dwell))
    run = await wait_for_run_end(harness)
    assert (run.status, run.reason_code, list_rejoins(harness)) == (RunStatus.FAILED, "data-differs", [])

    assert (await resume(harness)).reason_code == "data-differs"
    assert len(list_member_evictions(harness)) == 1

    assert (await resume(harness, ACKNOWLEDGED)).status is RunStatus.DONE
    assert list_rejoins(harness)
    assert not any("in sync" in text for text in list_rejoins(harness))


async def test_repaired_member_needs_no_acknowledgment(harness):
    damage_first_evicted_member(harness)
    await start_run(harness, ALL_NODES)
    await wait_for_run_end(harness)
    harness.cluster.on_evict = lambda _: None
    harness.members.znodes = dict.fromkeys(harness.members.znodes, 31)
    assert (await resume(harness)).status is RunStatus.DONE


async def test_difference_after_the_review_ends_the_run_before_a_member_is_evicted(harness):
    await start_run(harness, (harness.world.find_pod("zk-0").node,))
    harness.members.znodes["zk-1"] = 5
    assert (await wait_for_run_end(harness)).reason_code == "data-differs"
    assert list_member_evictions(harness) == []


async def test_pvc_is_deleted_under_different_data_only_if_that_and_the_leader_are_accepted(tmp_path, monkeypatch):
    harness = Harness(make_stranded_member_world(), tmp_path)
    harness.members.znodes = {"zk-0": 31, "zk-2": 5}
    leader = harness.world.pods[harness.world.leader].name
    action = get_discard_action(harness.world)
    assert action.leader == leader
    assert leader in action.text

    async def list_claims(_namespace):
        return Success(harness.world.list_claims(), harness.clock.now())

    async def list_volumes():
        return Success(harness.world.list_volumes(), harness.clock.now())

    async def repair(action, acknowledged):
        return await harness.run_until_complete(harness.service.remediate(action, action.confirmation, acknowledged))

    monkeypatch.setattr(harness.cluster, "list_claims", list_claims)
    monkeypatch.setattr(harness.cluster, "list_volumes", list_volumes)
    with pytest.raises(RunStartError, match=f"data of {leader}.*data-differs"):
        await repair(action, frozenset())
    with pytest.raises(RunStartError, match="leader has changed"):
        await repair(replace(action, leader="zk-9"), ACKNOWLEDGED)
    assert not any(call.startswith("delete") for call in harness.cluster.calls)
    assert "default/data-zk-1" in await repair(action, ACKNOWLEDGED)
