"""Runs the member watcher against fake members in virtual time."""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.clocks import FakeClock
from zktui.clients.zookeeper.status.member_client import PollOutcome
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.core.interfaces import NoResponse, Reply, Success
from zktui.core.interfaces.deltas import Batch, ConfigUpdate, PollResult, SourceFailure
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, MemberDetail, MemberReport, Server, ServerMode

CONFIG = EnsembleConfig(tuple(Server(n + 1, f"zk-{n}.zk-hs") for n in range(3)), "1", "/zookeeper/config")


class SteppedClock(FakeClock):
    """A clock that moves only in `advance`."""

    def __init__(self) -> None:
        super().__init__()
        self._sleepers: list[tuple[float, asyncio.Future[None]]] = []

    async def sleep(self, seconds: float) -> None:
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._sleepers.append((self.time + seconds, done))
        await done

    async def advance(self, seconds: float) -> None:
        end = self.time + seconds
        await self._settle()
        while due := [s for s in self._sleepers if s[0] <= end and not s[1].done()]:
            sleeper = min(due, key=lambda s: s[0])
            self._sleepers.remove(sleeper)
            self.time = max(self.time, sleeper[0])
            sleeper[1].set_result(None)
            await self._settle()
        self.time = end

    async def _settle(self) -> None:
        for _ in range(20):
            await asyncio.sleep(0)


class FakeMemberClient:
    """A member client that replies after a per-pod latency and tracks concurrent polls of each member."""

    def __init__(self, clock: SteppedClock) -> None:
        self.clock = clock
        self.latency: dict[str, float] = {}
        self.unreachable: set[str] = set()
        self.polls: list[tuple[float, str, bool]] = []
        self.in_flight: dict[str, int] = {}
        self.peak_in_flight = 0
        self.error = "the API server is slow"
        self.config_reads: list[tuple[float, tuple[str, ...]]] = []
        self.config_reply: EnsembleConfig | None = CONFIG
        self.detail = MemberDetail(watches=7)

    async def poll_for_display(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True
    ) -> PollOutcome:
        sent_at = self.clock.now()
        self.polls.append((sent_at - 1000.0, pod.name, detail))
        self.in_flight[pod.name] = self.in_flight.get(pod.name, 0) + 1
        self.peak_in_flight = max(self.peak_in_flight, self.in_flight[pod.name])
        try:
            await self.clock.sleep(self.latency.get(pod.name, 0.01))
        finally:
            self.in_flight[pod.name] -= 1
        if pod.name in self.unreachable:
            return PollOutcome(MemberReport(pod.key, sent_at, ServerMode.UNREACHABLE, error=self.error), reached=False)
        mode = ServerMode.LEADER if pod.name == "zk-2" else ServerMode.FOLLOWER
        member_detail = self.detail if detail else None
        duration = self.clock.now() - sent_at
        return PollOutcome(
            MemberReport(pod.key, sent_at, mode, source="srvr", duration=duration, detail=member_detail), reached=True
        )

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        sent_at = self.clock.now()
        self.config_reads.append((sent_at - 1000.0, tuple(pod.name for pod in pods)))
        await self.clock.sleep(0.01)
        if self.config_reply is None:
            return NoResponse("no member tells", sent_at)
        return Success(self.config_reply, sent_at)


class WatcherHarness:
    """A watcher of three pods, and the batches that it has yielded."""

    def __init__(self) -> None:
        self.clock = SteppedClock()
        self.members = FakeMemberClient(self.clock)
        self.ensemble = make_ensemble()
        self.pods = [make_pod(f"zk-{n}") for n in range(3)]
        self.watcher = MemberWatcher(self.members, self.clock, lambda: [(self.ensemble, self.pods)])
        self.batches: list[tuple[float, Batch]] = []

    async def consume(self) -> None:
        async for batch in self.watcher.open():
            self.batches.append((self.clock.now() - 1000.0, batch))

    def get_deltas(
        self, delta_type: type[PollResult | ConfigUpdate | SourceFailure]
    ) -> list[PollResult | ConfigUpdate | SourceFailure]:
        return [delta for _, batch in self.batches for delta in batch if isinstance(delta, delta_type)]

    def get_poll_times(self, name: str) -> list[float]:
        return [round(at, 2) for at, pod_name, _ in self.members.polls if pod_name == name]


@asynccontextmanager
async def run_watcher() -> AsyncGenerator[WatcherHarness]:
    harness = WatcherHarness()
    task = asyncio.create_task(harness.consume())
    yield harness
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert {t for t in asyncio.all_tasks() if t is not asyncio.current_task()} == set()
