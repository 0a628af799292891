"""An unresponsive member never makes the other evidence stale."""

import math
import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.engine.test_runner import QUICK
from tests.unit.maintenance.sim.cluster import World
from tests.unit.maintenance.sim.fakes import Bench, FakeMembers
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.core.zookeeper.types import DataDirs, MemberReport, ServerMode
from zktui.maintenance.model.run import RunStatus
from zktui.maintenance.snapshot.collect import read_snapshot
from zktui.maintenance.snapshot.scope import SnapshotScope


class WaitingMembers(FakeMembers):
    """Waits for a member that does not respond, as the real client does."""

    unreachable = False

    def is_down(self, pod):
        return pod.uid in self.world.pods and self.world.mode(self.world.pods[pod.uid]) is ServerMode.UNREACHABLE

    async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
        if not (self.unreachable and self.is_down(pod)):
            return await super().poll(ensemble, pod, timeout, detail=detail)
        asked = self.clock.now()
        await self.clock.sleep(4.0)
        return MemberReport(pod.key, asked, ServerMode.UNKNOWN, error="the port-forward timed out", duration=4.0)

    async def read_config(self, ensemble, pods):
        reply = await super().read_config(ensemble, pods)
        if any(map(self.is_down, pods)):
            await self.clock.sleep(2.2)
        return reply


async def break_follower(folder, voters, fault):
    bench = Bench(World(random.Random(1), voters, ordered=False), folder)
    bench.members = bench.desk._members = WaitingMembers(bench.world, bench.clock)
    pod = next(pod for pod in bench.world.members() if pod.uid != bench.world.leader)
    if fault == "crash-looping":
        bench.world.crash(pod, math.inf)
    else:
        bench.world.freeze(pod, math.inf)
        bench.members.unreachable = fault == "partitioned"
    await bench.finish(bench.clock.sleep(20))
    return bench, pod


@pytest.mark.parametrize("voters", [3, 5])
@pytest.mark.parametrize("fault", ["frozen", "partitioned", "crash-looping"])
async def test_its_node_can_be_drained(tmp_path, voters, fault):
    bench, pod = await break_follower(tmp_path, voters, fault)
    plan = await bench.finish(bench.desk.review((pod.node,), QUICK))
    assert get_plan_exit_code(plan) == 0
    bench.desk.start(plan)
    run = await bench.finish(bench.desk.task, 120)
    assert run.status is RunStatus.DONE, run.message
    assert f"evict {pod.name}" in bench.cluster.calls


async def test_a_member_that_is_down_does_not_wait_for_others_that_started_recently(tmp_path):
    bench, pod = await break_follower(tmp_path, 3, "frozen")
    for other in bench.world.members():
        other.run_at = 1.0
    plan = await bench.finish(bench.desk.review((pod.node,), replace(QUICK, dwell=30.0)))
    bench.desk.start(plan)
    await bench.clock.until(lambda: f"evict {pod.name}" in bench.cluster.calls, 20)
    await bench.finish(bench.desk.detach())


async def test_its_data_directories_are_taken_from_a_pod_of_the_same_template(tmp_path):
    bench, pod = await break_follower(tmp_path, 3, "crash-looping")

    async def data_dirs(ensemble, asked):
        assert asked.uid != pod.uid
        return DataDirs("/zk", "/txn")

    bench.members.read_data_dirs = data_dirs
    scope = SnapshotScope((bench.world.ensemble(),), (pod.node,), for_gates=True)
    facts = await bench.finish(read_snapshot(bench.cluster, bench.members, bench.clock, scope))
    assert facts.data_dirs == {pod.uid: DataDirs("/zk", "/txn")}


async def test_the_survey_keeps_its_report_and_renews_everything_else(tmp_path):
    bench, pod = await break_follower(tmp_path, 3, "partitioned")
    ensemble = bench.world.ensemble()
    scope = SnapshotScope((ensemble,), (pod.node,), for_gates=True)
    facts = await bench.finish(read_snapshot(bench.cluster, bench.members, bench.clock, scope))
    now = bench.clock.now()
    assert facts.reports[pod.uid].error == "the port-forward timed out"
    assert sum(report.is_serving(now) for report in facts.reports.values()) == 2
    readings = (facts.get_budgets("default"), facts.pods[ensemble.key], facts.configs[ensemble.key], facts.nodes)
    assert all(reading.is_fresh(now) for reading in readings)
