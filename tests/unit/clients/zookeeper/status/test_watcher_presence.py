"""Tests for how the watcher reacts to pods that appear, cannot be polled, or change state."""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager

from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_pod
from tests.unit.clients.zookeeper.status.watcher_harness import WatcherHarness, run_watcher
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.core.interfaces.deltas import ConfigUpdate, PollResult
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode


def get_reports(harness: WatcherHarness, name: str) -> list[MemberReport]:
    results = [delta for delta in harness.get_deltas(PollResult) if isinstance(delta, PollResult)]
    return [report for delta in results for report in delta.reports if report.pod.name == name]


class NotifyingHarness(WatcherHarness):
    """A harness whose watcher is notified of pod changes."""

    def __init__(self) -> None:
        super().__init__()
        self.changed = asyncio.Event()
        self.list_calls = 0

        def list_ensembles() -> Sequence[tuple[Ensemble, Sequence[Pod]]]:
            self.list_calls += 1
            return [(self.ensemble, self.pods)]

        self.watcher = MemberWatcher(self.members, self.clock, list_ensembles, changes=self.changes)

    @asynccontextmanager
    async def changes(self) -> AsyncGenerator[asyncio.Event]:
        yield self.changed


@asynccontextmanager
async def run_notified_watcher() -> AsyncGenerator[NotifyingHarness]:
    harness = NotifyingHarness()
    task = asyncio.create_task(harness.consume())
    yield harness
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert {t for t in asyncio.all_tasks() if t is not asyncio.current_task()} == set()


async def test_unpollable_pod_is_reported_once_and_polled_when_it_runs() -> None:
    async with run_watcher() as harness:
        harness.pods[1] = make_pod("zk-1", node="")
        await harness.clock.advance(5.0)
        assert harness.get_poll_times("zk-1") == []
        (first_report,) = get_reports(harness, "zk-1")
        assert (first_report.mode, first_report.error) == (ServerMode.UNREACHABLE, "the pod is not scheduled")
        harness.pods[1] = make_pod("zk-1", phase="Pending")
        await harness.clock.advance(3.0)
        assert [report.error for report in get_reports(harness, "zk-1")] == [first_report.error, "the pod is Pending"]
        harness.pods[1] = make_pod("zk-1")
        await harness.clock.advance(0.4)
        assert get_reports(harness, "zk-1")[-1].mode is ServerMode.FOLLOWER


async def test_ensemble_without_running_pods_is_reported_once_then_idle() -> None:
    async with run_notified_watcher() as harness:
        harness.pods = [replace(pod, node="") for pod in harness.pods]
        harness.members.config_reply = None
        await harness.clock.advance(1.0)
        assert harness.get_deltas(ConfigUpdate), "the failed config read is reported too"
        batch_count = len(harness.batches)
        await harness.clock.advance(60.0)
        assert len(harness.batches) == batch_count
        assert harness.members.polls == []
        assert len(harness.members.config_reads) == 1


async def test_new_pods_are_polled_immediately_and_changes_are_coalesced() -> None:
    async with run_notified_watcher() as harness:
        pods, harness.pods = harness.pods, []
        await harness.clock.advance(0.6)
        harness.pods = pods
        harness.changed.set()
        await harness.clock.advance(0.0)
        assert harness.get_poll_times("zk-0") == [0.6]
        calls_before = harness.list_calls
        for _ in range(100):
            harness.changed.set()
            await harness.clock.advance(0.01)
        assert harness.list_calls - calls_before < 20


async def test_first_pods_are_polled_as_soon_as_listed() -> None:
    async with run_notified_watcher() as harness:
        pods, harness.pods = harness.pods, []
        await harness.clock.advance(0.05)
        harness.pods = pods
        harness.changed.set()
        await harness.clock.advance(0.05)
        assert harness.get_poll_times("zk-0")


async def test_readiness_or_restart_change_triggers_immediate_poll() -> None:
    async with run_notified_watcher() as harness:
        await harness.clock.advance(2.2)
        before = harness.get_poll_times("zk-1")
        for ready, restarts in ((True, 0), (False, 1)):
            harness.pods[1] = replace(harness.pods[1], ready=ready, restarts=restarts)
            harness.changed.set()
            await harness.clock.advance(0.3)
        poll_times = harness.get_poll_times("zk-1")[len(before) :]
        assert len(poll_times) == 2
        assert poll_times[0] < 2.3
        assert len(harness.get_poll_times("zk-0")) == len(before)
