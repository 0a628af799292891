"""Tests that the work of a plan and of a run does not grow faster than the number of nodes."""

import asyncio
from unittest.mock import Mock

import pytest

from tests.unit.maintenance.engine.helpers import start_run, wait_for_run_end
from tests.unit.maintenance.plan_helpers import make_drain_plan, make_world
from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.fakes import make_harness
from zktui.maintenance.planner import simulation
from zktui.safety.lease.run_header import RunStatus


def test_placements_do_not_grow_with_the_nodes(monkeypatch):
    """In the order given, the members could move at every node."""
    counts = set()
    for spare_nodes in (20, 200):
        monkeypatch.setattr(simulation, "find_placement", find := Mock(wraps=simulation.find_placement))
        world = make_world(spare_nodes=spare_nodes)
        plan = make_drain_plan(world, tuple(world.nodes))
        assert (plan.evictions, plan.elections) == (3, 1)
        assert "10 or more evictions" in plan.savings
        counts.add(find.call_count)
    assert len(counts) == 1


@pytest.mark.parametrize(("total", "selected", "lists_all"), [(30, 24, False), (30, 25, True), (260, 25, False)])
async def test_review_lists_all_pods_only_for_a_large_part_of_the_cluster(
    tmp_path, monkeypatch, total, selected, lists_all
):
    async def call_inline(function):
        return function()

    monkeypatch.setattr(asyncio, "to_thread", to_thread := Mock(wraps=call_inline))
    harness = make_harness(tmp_path, spare_nodes=total - 3)
    names = tuple(harness.world.nodes)[-selected:]
    plan = await harness.run_until_complete(harness.service.review(names, FAST_OPTIONS))
    assert ("all pods" in harness.cluster.reads) is lists_all
    assert to_thread.called is (selected > 24)
    assert {other.pod.name for node in plan.nodes for other in node.others} == {
        pod.name for pod in harness.world.pods.values() if pod.node in names
    }


async def run_on_spare_nodes(state_dir, node_count, extra_pods):
    harness = make_harness(state_dir, spare_nodes=node_count)
    names = tuple(harness.world.nodes)[3:]
    for name in names * extra_pods:
        harness.world.add_web_pod("web", name)
    engine = await start_run(harness, names)
    assert (await wait_for_run_end(harness, 6000)).status is RunStatus.DONE
    return len(harness.members.polls), sum("state" in event.data for event in engine.journal.events)


@pytest.mark.slow
async def test_reads_for_each_node_do_not_grow_with_the_nodes(tmp_path):
    (few, _), (many, _) = [await run_on_spare_nodes(tmp_path / str(count), count, 2) for count in (2, 20)]
    assert many / 20 <= few / 2


async def test_copies_of_the_state_in_the_journal_do_not_grow_with_the_pods(tmp_path):
    (_, few), (_, many) = [await run_on_spare_nodes(tmp_path / str(count), 1, count) for count in (2, 20)]
    assert many == few
