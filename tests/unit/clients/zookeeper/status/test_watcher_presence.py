"""Who is there to be asked: pods that come, pods that can't be asked, and servers that something has happened to."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager

from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_pod
from tests.unit.clients.zookeeper.status.test_watcher import Watched, watching
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.core.deltas import ConfigUpdate, PollResult
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, MemberReport, ServerMode


def reports(watched: Watched, name: str) -> list[MemberReport]:
    told = [delta for delta in watched.of(PollResult) if isinstance(delta, PollResult)]
    return [report for delta in told for report in delta.reports if report.pod.name == name]


class Announced(Watched):
    """Says when its pods change."""

    def __init__(self) -> None:
        super().__init__()
        self.changed = asyncio.Event()
        self.looks = 0

        def population() -> Sequence[tuple[Ensemble, Sequence[Pod]]]:
            self.looks += 1
            return [(self.ensemble, self.pods)]

        self.watcher = MemberWatcher(self.members, self.clock, population, changes=self.changes)

    @asynccontextmanager
    async def changes(self) -> AsyncGenerator[asyncio.Event]:
        yield self.changed


@asynccontextmanager
async def announced() -> AsyncGenerator[Announced]:
    watched = Announced()
    task = asyncio.create_task(watched.consume())
    yield watched
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert {t for t in asyncio.all_tasks() if t is not asyncio.current_task()} == set()


async def test_a_pod_that_cannot_be_asked_is_told_once_and_asked_as_soon_as_it_runs() -> None:
    async with watching() as watched:
        watched.pods[1] = make_pod("zk-1", node="")
        await watched.clock.run(5.0)
        assert watched.times("zk-1") == []
        (told,) = reports(watched, "zk-1")
        assert (told.mode, told.error) == (ServerMode.UNREACHABLE, "the pod is not scheduled")
        watched.pods[1] = make_pod("zk-1", phase="Pending")
        await watched.clock.run(3.0)
        assert [report.error for report in reports(watched, "zk-1")] == [told.error, "the pod is pending"]
        watched.pods[1] = make_pod("zk-1")
        await watched.clock.run(0.4)
        assert reports(watched, "zk-1")[-1].mode is ServerMode.FOLLOWER


async def test_an_ensemble_of_which_no_pod_runs_costs_nothing_once_that_is_told() -> None:
    async with announced() as watched:
        watched.pods = [replace(pod, node="") for pod in watched.pods]
        watched.members.config_reply = None
        await watched.clock.run(1.0)
        assert watched.of(ConfigUpdate), "that its configuration can't be read is told, too"
        batches = len(watched.batches)
        await watched.clock.run(60.0)
        assert len(watched.batches) == batches
        assert watched.members.asked == []
        assert len(watched.members.configs) == 1


async def test_pods_that_arrive_are_asked_at_once_and_many_changes_are_looked_at_together() -> None:
    async with announced() as watched:
        pods, watched.pods = watched.pods, []
        await watched.clock.run(0.6)
        watched.pods = pods
        watched.changed.set()
        await watched.clock.run(0.0)
        assert watched.times("zk-0") == [0.6]
        looks = watched.looks
        for _ in range(100):
            watched.changed.set()
            await watched.clock.run(0.01)
        assert watched.looks - looks < 20


async def test_the_first_pods_are_asked_as_soon_as_they_are_listed() -> None:
    async with announced() as watched:
        first, watched.pods = watched.pods, []
        await watched.clock.run(0.05)
        watched.pods = first
        watched.changed.set()
        await watched.clock.run(0.05)
        assert watched.times("zk-0")


async def test_a_server_that_died_or_came_back_is_asked_as_soon_as_the_kubelet_says_so() -> None:
    async with announced() as watched:
        await watched.clock.run(2.2)
        before = watched.times("zk-1")
        for ready, restarts in ((True, 0), (False, 1)):
            watched.pods[1] = replace(watched.pods[1], ready=ready, restarts=restarts)
            watched.changed.set()
            await watched.clock.run(0.3)
        asked = watched.times("zk-1")[len(before) :]
        assert len(asked) == 2
        assert asked[0] < 2.3
        assert len(watched.times("zk-0")) == len(before)
