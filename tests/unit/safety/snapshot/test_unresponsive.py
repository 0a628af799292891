"""Tests that waiting for an unresponsive member never makes the rest of a snapshot stale."""

import math
import random

import pytest
from msgspec.structs import replace

from tests.unit.maintenance.schedules.runner import FAST_OPTIONS
from tests.unit.maintenance.sim.cluster import SimWorld
from tests.unit.maintenance.sim.fakes import FakeMemberClient, Harness
from zktui.cli.handlers.maintain import get_plan_exit_code
from zktui.core.zookeeper.types import DataDirs, MemberReport, ServerMode
from zktui.safety.lease.run_header import RunStatus
from zktui.safety.snapshot.collect import read_snapshot
from zktui.safety.snapshot.scope import SnapshotScope


class FakeSlowMemberClient(FakeMemberClient):
    """A member client that waits for an unresponsive member, as the real client does."""

    unreachable = False

    def is_down(self, pod):
        return pod.uid in self.world.pods and self.world.get_mode(self.world.pods[pod.uid]) is ServerMode.UNREACHABLE

    async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
        if not (self.unreachable and self.is_down(pod)):
            return await super().poll(ensemble, pod, timeout, detail=detail)
        sent_at = self.clock.now()
        await self.clock.sleep(4.0)
        return MemberReport(pod.key, sent_at, ServerMode.UNKNOWN, error="the port-forward timed out", duration=4.0)

    async def read_config(self, ensemble, pods):
        reply = await super().read_config(ensemble, pods)
        if any(map(self.is_down, pods)):
            await self.clock.sleep(2.2)
        return reply


async def break_follower(folder, voters, fault):
    harness = Harness(SimWorld(random.Random(1), voters, ordered=False), folder)
    harness.members = harness.service._members = FakeSlowMemberClient(harness.world, harness.clock)
    pod = next(pod for pod in harness.world.list_members() if pod.uid != harness.world.leader)
    if fault == "crash-looping":
        harness.world.crash(pod, math.inf)
    else:
        harness.world.freeze(pod, math.inf)
        harness.members.unreachable = fault == "partitioned"
    await harness.run_until_complete(harness.clock.sleep(20))
    return harness, pod


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("voters", [3, 5])
@pytest.mark.parametrize("fault", ["frozen", "partitioned", "crash-looping"])
async def test_node_of_unresponsive_member_can_be_drained(tmp_path, voters, fault):
    harness, pod = await break_follower(tmp_path, voters, fault)
    plan = await harness.run_until_complete(harness.service.review((pod.node,), FAST_OPTIONS))
    assert get_plan_exit_code(plan) == 0
    harness.service.start(plan)
    run = await harness.run_until_complete(harness.service.task, 120)
    assert run.status is RunStatus.DONE, run.message
    assert f"evict {pod.name}" in harness.cluster.calls


async def test_down_member_does_not_wait_for_recently_started_members(tmp_path):
    harness, pod = await break_follower(tmp_path, 3, "frozen")
    for other in harness.world.list_members():
        other.running_at = 1.0
    plan = await harness.run_until_complete(harness.service.review((pod.node,), replace(FAST_OPTIONS, dwell=30.0)))
    harness.service.start(plan)
    await harness.clock.advance_until(lambda: f"evict {pod.name}" in harness.cluster.calls, 20)
    await harness.run_until_complete(harness.service.detach())


async def test_data_dirs_of_down_member_come_from_pod_with_same_template(tmp_path):
    harness, pod = await break_follower(tmp_path, 3, "crash-looping")

    async def read_data_dirs(ensemble, queried_pod):
        assert queried_pod.uid != pod.uid
        return DataDirs("/zk", "/txn")

    harness.members.read_data_dirs = read_data_dirs
    scope = SnapshotScope((harness.world.get_ensemble(),), (pod.node,), for_gates=True)
    snapshot = await harness.run_until_complete(read_snapshot(harness.cluster, harness.members, harness.clock, scope))
    assert snapshot.data_dirs == {pod.uid: DataDirs("/zk", "/txn")}


async def test_snapshot_keeps_slow_report_and_refreshes_other_reads(tmp_path):
    harness, pod = await break_follower(tmp_path, 3, "partitioned")
    ensemble = harness.world.get_ensemble()
    scope = SnapshotScope((ensemble,), (pod.node,), for_gates=True)
    snapshot = await harness.run_until_complete(read_snapshot(harness.cluster, harness.members, harness.clock, scope))
    now = harness.clock.now()
    assert snapshot.reports[pod.uid].error == "the port-forward timed out"
    assert sum(report.is_serving(now) for report in snapshot.reports.values()) == 2
    observations = (
        snapshot.get_budgets("default"),
        snapshot.pods[ensemble.key],
        snapshot.configs[ensemble.key],
        snapshot.nodes,
    )
    assert all(observation.is_fresh(now) for observation in observations)


async def test_starting_member_does_not_age_the_reports_of_those_that_serve(tmp_path):
    harness, pod = await break_follower(tmp_path, 3, "crash-looping")
    poll = harness.members.poll

    async def poll_starting_member(ensemble, queried, timeout=1.5, *, detail=True):
        if queried.uid == pod.uid:
            return MemberReport(queried.key, harness.clock.now(), ServerMode.LOOKING)
        return await poll(ensemble, queried, timeout, detail=detail)

    harness.members.poll = poll_starting_member
    scope = SnapshotScope((harness.world.get_ensemble(),), (pod.node,), for_gates=True)
    snapshot = await harness.run_until_complete(read_snapshot(harness.cluster, harness.members, harness.clock, scope))
    assert snapshot.reports[pod.uid].mode is ServerMode.LOOKING
    assert sum(report.is_serving(harness.clock.now()) for report in snapshot.reports.values()) == 2
