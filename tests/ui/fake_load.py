"""Servers for a `FakeWorld` whose counters grow at the rates that a test sets."""

from collections import Counter
from dataclasses import dataclass, field

from tests.ui.fake_cluster import FakeMembers
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import PollResult
from zktui.core.zookeeper.metrics import ClientConnection, RequestCount, ServerMetrics, Timing, WorkCounters
from zktui.core.zookeeper.own_sessions import is_own_session
from zktui.core.zookeeper.types import MemberDetail, MemberReport, ServerMode, Zxid


@dataclass(kw_only=True)
class FakeServer:
    """An old server, whose lifetime average no load moves. Rates are per second, and times in milliseconds."""

    mode: ServerMode = ServerMode.FOLLOWER
    version: str = "3.9.4"
    has_sources: bool = True
    read_rate: int = 0
    write_rate: int = 0
    own_rate: int = 1
    read_time: float = 0.2
    write_time: float = 3
    outstanding: int = 0
    client_rates: dict[int, int] = field(default_factory=dict)
    """The rate of each session in the list of connections."""
    addresses: dict[int, str] = field(default_factory=dict)
    """The addresses of the sessions that do not have one of their own."""
    tls_clients: int = 0
    """The connections that `srvr` counts and `cons` omits."""
    received: int = 10**9
    own: int = 0
    reads: Timing = field(default_factory=lambda: Timing(10**9, 10**8))
    writes: Timing = field(default_factory=lambda: Timing(10**6, 10**6))

    def work_for_a_second(self):
        self.own += self.own_rate
        self.received += self.read_rate + self.write_rate + self.own_rate
        self.reads += Timing(self.read_rate, round(self.read_rate * self.read_time))
        self.writes += Timing(self.write_rate, round(self.write_rate * self.write_time))


class LoadedMembers(FakeMembers):
    def __init__(self, world):
        super().__init__(world)
        self.servers = {"zk-0": FakeServer(), "zk-1": FakeServer(mode=ServerMode.LEADER), "zk-2": FakeServer()}
        self.zxid = 0xC_0000_1F3A
        self.requests = Counter()
        """The requests beyond the usual polls, by four-letter word."""
        self.own_sessions = 0
        self.read_seconds = 0.0

    def advance(self, *, polls=True):
        """Let a second pass, and deliver the usual polls."""
        world = self._world
        world.clock.advance(1)
        for server in self.servers.values():
            server.work_for_a_second()
            self.zxid += server.write_rate
        if polls:
            reports = tuple(map(self._build_report, world.store.get_view().pods))
            world.store.apply((PollResult(world.key, reports, world.clock.now()),))

    def elect(self):
        self.zxid = (Zxid(self.zxid).epoch + 1) << 32
        for server in self.servers.values():
            server.received = 0

    def _build_report(self, pod):
        server = self.servers[pod.name]
        now = self._world.clock.now()
        if not server.mode.is_serving:
            return MemberReport(pod.key, now, server.mode)
        return MemberReport(
            pod.key,
            now,
            server.mode,
            zxid=Zxid(self.zxid),
            version=server.version,
            connections=server.tls_clients + sum(not is_own_session(session) for session in server.client_rates),
            latency=(0, 2.0, 90),
            outstanding=server.outstanding,
            znodes=127,
            source="srvr",
            detail=MemberDetail(metrics=ServerMetrics(), at=now // 60 * 60) if server.has_sources else None,
            requests=RequestCount(now, server.received, server.own, self.own_sessions),
        )

    async def poll(self, ensemble, pod, timeout=1.5, *, detail=True):
        self.requests["srvr"] += 1
        return self._build_report(pod)

    async def read_counters(self, ensemble, pod, timeout=4.0):
        server = self.servers[pod.name]
        writes = sum(other.writes.count for other in self.servers.values())
        work = WorkCounters(
            writes=server.writes,
            reads=server.reads,
            fsyncs=Timing(writes, 4 * writes),
            path_reads={"/solr[b]": server.reads.count},
            path_writes={"/kafka": writes},
        )
        metrics = ServerMetrics(
            work=work, global_sessions=40, watches=1200, data_bytes=5 << 20, open_files=95, max_files=1024
        )
        return await self._reply(server, "mntr", metrics)

    async def read_connections(self, ensemble, pod, timeout=4.0):
        server = self.servers[pod.name]
        now = self._world.clock.now()
        connections = tuple(
            ClientConnection(
                session, server.addresses.get(session, f"10.9.{session // 250}.{session % 250}:4000"), round(rate * now)
            )
            for session, rate in server.client_rates.items()
        )
        return await self._reply(server, "cons", connections)

    async def _reply(self, server, word, value):
        self.requests[word] += 1
        sent_at = self._world.clock.now()
        if not server.has_sources:
            return Rejection(403, "Forbidden", f"Add {word} to 4lw.commands.whitelist.", sent_at)
        await self._world.clock.sleep(self.read_seconds)
        return Success(value, sent_at)
