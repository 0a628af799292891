"""The watcher in virtual time: when it asks, what it yields, what it leaves behind."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager
from itertools import pairwise

from msgspec.structs import replace

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from zktui.clients.zookeeper.status.member_client import PollOutcome
from zktui.clients.zookeeper.status.watcher import MemberWatcher
from zktui.core.deltas import Batch, ConfigUpdate, PollResult, SourceFailure, SourceKind
from zktui.core.interfaces import NoResponse, Reply, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    Ensemble,
    EnsembleConfig,
    MemberDetail,
    MemberReport,
    Server,
    ServerMode,
    VoterView,
)


class VirtualClock:
    """Time that moves only in `run`."""

    def __init__(self) -> None:
        self.time = 1000.0
        self._sleepers: list[tuple[float, asyncio.Future[None]]] = []

    def now(self) -> float:
        return self.time

    def timestamp(self) -> float:
        return self.time

    async def sleep(self, seconds: float) -> None:
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._sleepers.append((self.time + seconds, done))
        await done

    async def run(self, seconds: float) -> None:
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


CONFIG = EnsembleConfig(tuple(Server(n + 1, f"zk-{n}.zk-hs") for n in range(3)), "1", "/zookeeper/config")


class FakeMembers:
    """Answers after `takes` seconds by name; counts how many questions each member has at once."""

    def __init__(self, clock: VirtualClock) -> None:
        self.clock = clock
        self.takes: dict[str, float] = {}
        self.unreached: set[str] = set()
        self.asked: list[tuple[float, str, bool]] = []
        self.at_once: dict[str, int] = {}
        self.most_at_once = 0
        self.why = "the API server is slow"
        self.configs: list[tuple[float, tuple[str, ...]]] = []
        self.config_reply: EnsembleConfig | None = CONFIG

    async def poll_for_display(
        self, ensemble: Ensemble, pod: Pod, timeout: float = 1.5, *, detail: bool = True
    ) -> PollOutcome:
        asked = self.clock.now()
        self.asked.append((asked - 1000.0, pod.name, detail))
        self.at_once[pod.name] = self.at_once.get(pod.name, 0) + 1
        self.most_at_once = max(self.most_at_once, self.at_once[pod.name])
        try:
            await self.clock.sleep(self.takes.get(pod.name, 0.01))
        finally:
            self.at_once[pod.name] -= 1
        if pod.name in self.unreached:
            return PollOutcome(MemberReport(pod.key, asked, ServerMode.UNREACHABLE, error=self.why), reached=False)
        mode = ServerMode.LEADER if pod.name == "zk-2" else ServerMode.FOLLOWER
        told = MemberDetail(watches=7) if detail else None
        took = self.clock.now() - asked
        return PollOutcome(MemberReport(pod.key, asked, mode, source="srvr", duration=took, detail=told), reached=True)

    async def read_config(self, ensemble: Ensemble, pods: Sequence[Pod]) -> Reply[EnsembleConfig]:
        asked = self.clock.now()
        self.configs.append((asked - 1000.0, tuple(pod.name for pod in pods)))
        await self.clock.sleep(0.01)
        if self.config_reply is None:
            return NoResponse("no member tells", asked)
        return Success(self.config_reply, asked)


class Watched:
    """A watcher on three pods, and what it said."""

    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.members = FakeMembers(self.clock)
        self.ensemble = make_ensemble()
        self.pods = [make_pod(f"zk-{n}") for n in range(3)]
        self.watcher = MemberWatcher(self.members, self.clock, lambda: [(self.ensemble, self.pods)])
        self.batches: list[tuple[float, Batch]] = []

    async def consume(self) -> None:
        async for batch in self.watcher.open():
            self.batches.append((self.clock.now() - 1000.0, batch))

    def of(
        self, kind: type[PollResult | ConfigUpdate | SourceFailure]
    ) -> list[PollResult | ConfigUpdate | SourceFailure]:
        return [delta for _, batch in self.batches for delta in batch if isinstance(delta, kind)]

    def times(self, name: str) -> list[float]:
        return [round(at, 2) for at, asked, _ in self.members.asked if asked == name]


@asynccontextmanager
async def watching() -> AsyncGenerator[Watched]:
    watched = Watched()
    task = asyncio.create_task(watched.consume())
    yield watched
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert {t for t in asyncio.all_tasks() if t is not asyncio.current_task()} == set()


async def test_each_member_is_asked_every_second_and_answers_come_in_one_batch() -> None:
    async with watching() as watched:
        await watched.clock.run(5.5)
    assert watched.watcher.kinds == (SourceKind.MEMBERS, SourceKind.CONFIG)
    for name in ("zk-0", "zk-1", "zk-2"):
        times = watched.times(name)
        assert len(times) in (5, 6)
        assert max(b - a for a, b in pairwise(times)) < EVIDENCE_MAX_AGE * 0.6
    polled = [delta for delta in watched.of(PollResult) if isinstance(delta, PollResult)]
    assert {len(delta.reports) for delta in polled} == {3}
    assert {delta.ensemble for delta in polled} == {watched.ensemble.key}


async def test_a_silent_member_holds_up_nobody_and_is_asked_one_question_at_a_time() -> None:
    async with watching() as watched:
        watched.members.takes["zk-1"] = 1.5
        await watched.clock.run(6.2)
    assert watched.members.most_at_once == 1
    assert len(watched.times("zk-0")) >= 6
    silent = watched.times("zk-1")
    assert all(1.5 <= b - a < 1.6 for a, b in pairwise(silent))


async def test_the_interval_can_be_set_while_it_runs() -> None:
    async with watching() as watched:
        await watched.clock.run(2.1)
        watched.watcher.interval = 0.5
        await watched.clock.run(3.0)
    late = [at for at in watched.times("zk-0") if at > 2.1]
    assert len(late) in (5, 6)


async def test_details_are_asked_every_five_seconds_and_carried_along() -> None:
    async with watching() as watched:
        await watched.clock.run(9.5)
    detailed = [round(at) for at, name, detail in watched.members.asked if name == "zk-0" and detail]
    assert detailed == [0, 5]
    for delta in watched.of(PollResult):
        assert isinstance(delta, PollResult)
        assert all(report.detail == MemberDetail(watches=7) for report in delta.reports)


async def test_the_configuration_is_read_every_15_seconds_and_when_a_pod_is_reborn() -> None:
    async with watching() as watched:
        await watched.clock.run(20.0)
        watched.pods[0] = make_pod("zk-0", uid="reborn")
        await watched.clock.run(5.0)
        told = watched.of(ConfigUpdate)
    assert [round(at) for at, _ in watched.members.configs] == [0, 15, 20]
    assert watched.members.configs[-1][1] == ("zk-1", "zk-2", "zk-0")  # nothing is known of the new one yet
    assert [delta.config for delta in told if isinstance(delta, ConfigUpdate)] == [CONFIG] * 3


async def test_the_leader_and_the_silent_are_asked_last_for_the_configuration() -> None:
    async with watching() as watched:
        watched.pods.reverse()
        await watched.clock.run(16.0)
    assert watched.members.configs[-1][1] == ("zk-1", "zk-0", "zk-2")


async def test_a_configuration_that_cannot_be_read_is_told_and_tried_again_soon() -> None:
    async with watching() as watched:
        watched.members.config_reply = None
        await watched.clock.run(7.0)
    assert [round(at) for at, _ in watched.members.configs] == [0, 3, 6]
    first = watched.of(ConfigUpdate)[0]
    assert isinstance(first, ConfigUpdate)
    assert (first.config, first.error) == (None, "no member tells")


async def test_what_a_member_has_not_told_yet_is_asked_for_again_soon() -> None:
    async with watching() as watched:
        watched.members.config_reply = replace(CONFIG, voter_views={watched.pods[0].uid: VoterView(pending=True)})
        await watched.clock.run(4.0)
        watched.members.config_reply = CONFIG
        await watched.clock.run(6.0)
    assert [round(at) for at, _ in watched.members.configs] == [0, 3, 6]


async def test_no_way_to_any_member_is_lost_once_and_ends_with_the_first_answer() -> None:
    async with watching() as watched:
        await watched.clock.run(2.5)
        watched.members.unreached = {"zk-0", "zk-1", "zk-2"}
        watched.members.takes["zk-2"] = 0.5
        await watched.clock.run(5.0)
        lost = [delta for delta in watched.of(SourceFailure) if isinstance(delta, SourceFailure)]
        assert [delta.kind for delta in lost] == [SourceKind.MEMBERS, SourceKind.CONFIG]
        assert {delta.error for delta in lost} == {"the API server is slow"}
        at, last = watched.batches[-1]
        assert at < 4.2
        assert isinstance(last[0], PollResult)
        assert [(report.mode, report.error) for report in last[0].reports] == [
            (ServerMode.UNKNOWN, "the API server is slow")
        ] * 3
        assert isinstance(last[-1], SourceFailure)
        watched.members.unreached = set()
        await watched.clock.run(2.0)
    again = [delta for at, batch in watched.batches if at > 7.5 for delta in batch]
    assert {type(delta) for delta in again} == {PollResult, ConfigUpdate}


async def test_the_reason_why_none_is_reached_is_the_present_one() -> None:
    async with watching() as watched:
        watched.members.unreached = {"zk-0", "zk-1", "zk-2"}
        await watched.clock.run(4.0)
        watched.members.why = "not permitted"
        await watched.clock.run(6.0)
    told = [delta.error for delta in watched.of(SourceFailure) if delta.kind is SourceKind.MEMBERS]
    assert told == ["the API server is slow", "not permitted"]


async def test_one_member_that_is_reached_makes_the_silence_of_the_others_theirs() -> None:
    async with watching() as watched:
        watched.members.unreached = {"zk-0", "zk-1"}
        await watched.clock.run(4.0)
    assert watched.of(SourceFailure) == []
    last = watched.batches[-1][1][0]
    assert isinstance(last, PollResult)
    assert {report.pod.name: report.mode for report in last.reports} == {
        "zk-0": ServerMode.UNREACHABLE,
        "zk-1": ServerMode.UNREACHABLE,
        "zk-2": ServerMode.LEADER,
    }


async def test_pods_that_go_are_asked_no_more() -> None:
    async with watching() as watched:
        await watched.clock.run(1.5)
        watched.pods.pop()
        await watched.clock.run(3.0)
    assert max(watched.times("zk-2")) < 1.5
    assert max(watched.times("zk-0")) > 3.0


async def test_the_next_answer_comes_before_the_last_one_is_no_evidence_any_more() -> None:
    async with watching() as watched:
        watched.members.takes = {pod.name: 0.8 for pod in watched.pods}
        await watched.clock.run(10)
    for pod in watched.pods:
        assert max(later - earlier for earlier, later in pairwise(watched.times(pod.name))) < 0.9


async def test_a_member_that_begins_to_serve_is_asked_for_its_voters_at_once():
    """Until it has answered, the screen says that no member may be lost."""
    async with watching() as watched:
        watched.members.unreached = {"zk-0"}
        await watched.clock.run(2.5)
        watched.members.unreached = set()
        await watched.clock.run(5)
        assert [int(at) for at, _ in watched.members.configs] == [0, 3]
