"""Three servers in virtual time, whose counters grow as a test sets them, and the polls of a UI."""

import asyncio
import math
from collections import Counter
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from tests.ui.fakes import TIMESTAMP, FakeWorld
from tests.unit.maintenance.sim.fakes import VirtualClock
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.interfaces import Rejection, Success
from zktui.core.interfaces.deltas import PollResult
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.metrics import ClientConnection, RequestCount, ServerMetrics, Timing, WorkCounters
from zktui.core.zookeeper.types import MemberDetail, MemberReport, ServerMode, Zxid
from zktui.readers.health.measure import measure_health
from zktui.readers.health.monitor import HealthMonitor
from zktui.util.structs import replace

FIRST_ZXID = 0x2_0000_1000


@dataclass(kw_only=True)
class Server:
    """Rates are per second, and times in milliseconds."""

    mode: ServerMode = ServerMode.FOLLOWER
    version: str = "3.9.4"
    has_mntr: bool = True
    has_admin_server: bool = True
    has_cons: bool = True
    fsync_time: float = 2
    write_time: float = 5
    read_time: float = 0.2
    refusal_rate: float = 0
    expiry_rate: float = 0
    mismatches_per_write: float = 0
    missing_znodes: int = 0
    lag: int = 0
    outstanding: int = 0
    open_files: int = 60
    pause: float = 0
    """The seconds of each `pause_period` for which it answers nothing."""
    pause_period: float = 2
    clients: dict[str, int] = field(default_factory=lambda: {"10.9.0.1": 2})
    """The connections from each address."""
    totals: Counter = field(default_factory=Counter)


class Servers:
    """A member client, and the world of a `VirtualClock`. zk-1 leads."""

    def __init__(self, write_rate=0):
        self.timestamp = TIMESTAMP
        self.clock = VirtualClock(self)
        self.world = FakeWorld(clock=self.clock)
        self.world.set_ensemble()
        self.by_name = {"zk-0": Server(), "zk-1": Server(mode=ServerMode.LEADER), "zk-2": Server()}
        self.write_rate = write_rate
        self.read_rate = 0
        self.create_share = 0
        """The share of the writes that add a znode."""
        self.sessions = 40
        self.round_trip = 0.004
        self.connection_limit = 60
        self.requests = Counter()
        """The requests beyond the usual polls."""
        self._writes = 0.0
        self._znodes = 500.0
        self._now = 0.0

    def change(self, name, **fields):
        vars(self.by_name[name]).update(fields)

    def change_all(self, **fields):
        for name in self.by_name:
            self.change(name, **fields)

    def advance(self, now):
        seconds = now - self._now
        self._now = now
        writes = int(self._writes + self.write_rate * seconds) - int(self._writes)
        reads = self.read_rate * seconds
        self._writes += self.write_rate * seconds
        self._znodes += writes * self.create_share
        for server in self.by_name.values():
            server.totals.update(
                reads=reads,
                read_time=reads * server.read_time,
                write_time=writes * server.write_time,
                fsync_time=writes * server.fsync_time,
                refused=server.refusal_rate * seconds,
                expired=server.expiry_rate * seconds,
                mismatches=writes * server.mismatches_per_write,
            )

    # -- the member client

    async def poll(self, _ensemble, pod, timeout=1.5, *, detail=True):
        self.requests.update(["srvr", "mntr"] if detail else ["srvr"])
        return await self._answer_poll(pod, timeout, detail=detail)

    async def read_counters(self, _ensemble, pod, timeout=4.0):
        self.requests["mntr"] += 1
        server = self.by_name[pod.name]
        sent_at = self.clock.now()
        await self.clock.sleep(min(timeout, self._get_delay(server)))
        if not server.has_mntr and not server.has_admin_server:
            return Rejection(403, "Forbidden", "Add mntr to 4lw.commands.whitelist.", sent_at)
        return Success(self._build_metrics(server), sent_at)

    async def read_connections(self, _ensemble, pod, timeout=4.0):
        self.requests["cons"] += 1
        if not self.by_name[pod.name].has_cons:
            return Rejection(403, "Forbidden", "Add cons to 4lw.commands.whitelist.", self.clock.now())
        connections = []
        for address, count in self.by_name[pod.name].clients.items():
            connections += [ClientConnection(port, f"{address}:{port}") for port in range(4000, 4000 + count)]
        return Success(tuple(connections), self.clock.now())

    async def read_connection_limit(self, _ensemble, _pod):
        return self.connection_limit

    async def list_pods_by_ip(self, address):
        pods = (Pod("shop", "cart-7", "uid-cart", phase="Running"),) if address == "10.9.0.7" else ()
        return Success(pods, self.clock.now())

    def _get_delay(self, server):
        return self.round_trip + max(0.0, server.pause - self.clock.now() % server.pause_period)

    async def _answer_poll(self, pod, timeout, *, detail):
        server = self.by_name[pod.name]
        sent_at = self.clock.now()
        delay = self._get_delay(server)
        await self.clock.sleep(min(timeout, delay))
        if delay > timeout:
            return MemberReport(pod.key, sent_at, ServerMode.UNREACHABLE, duration=timeout)
        if not server.mode.is_serving:
            return MemberReport(pod.key, sent_at, server.mode)

        metrics = replace(self._build_metrics(server), work=None)
        return MemberReport(
            pod.key,
            sent_at,
            server.mode,
            zxid=Zxid(FIRST_ZXID + int(self._writes) - server.lag),
            version=server.version,
            connections=sum(server.clients.values()),
            outstanding=server.outstanding,
            znodes=int(self._znodes) - server.missing_znodes,
            source="srvr",
            duration=delay,
            detail=MemberDetail(metrics=metrics, at=sent_at) if detail and server.has_mntr else None,
            requests=RequestCount(self.clock.now(), int(self._writes + server.totals["reads"])),
        )

    def _build_metrics(self, server):
        metrics = ServerMetrics(open_files=server.open_files, max_files=1000)
        if server.version.startswith("3.4."):
            return metrics
        totals = {key: int(value) for key, value in server.totals.items()}
        fsyncs = Timing(int(self._writes), totals.get("fsync_time", 0))
        work = WorkCounters(
            writes=Timing(int(self._writes), totals.get("write_time", 0)),
            reads=Timing(totals.get("reads", 0), totals.get("read_time", 0)),
            fsyncs=fsyncs,
        )
        return replace(
            metrics,
            work=work,
            fsyncs=fsyncs,
            refused_connections=totals.get("refused", 0),
            expired_sessions=totals.get("expired", 0),
            digest_mismatches=totals.get("mismatches", 0),
            global_sessions=self.sessions,
        )

    # -- the front ends

    async def run(self, awaitable):
        task = asyncio.ensure_future(awaitable)
        await self.clock.advance_until(task.done, math.inf)
        return task.result()

    async def sleep_until(self, at):
        await self.run(self.clock.sleep(at - self.clock.now()))

    def deliver(self, report):
        self.world.store.apply((PollResult(self.world.key, (report,), self.clock.now()),))

    async def read_view(self):
        """Poll each member once, and return the ensemble."""
        for pod in self.world.store.get_view().pods:
            self.deliver(await self.run(self._answer_poll(pod, 1.5, detail=False)))
        return self.world.store.rebuild_view().ensembles[0]

    async def measure(self):
        """Measure once, as `check` does. Return the problems, and keep the seconds that it took."""
        view = await self.read_view()
        started_at = self.clock.now()
        self.health = await self.run(measure_health(self, self, self.clock, view))
        self.seconds = self.clock.now() - started_at
        await self.read_view()
        return diagnose_all(self.world.store.get_view(), healths={self.world.key: self.health})[self.world.key]

    async def keep_polling(self, pod):
        """Poll as `MemberWatcher` does."""
        detail = None
        previous = None
        while True:
            started_at = self.clock.now()
            report = await self._answer_poll(pod, 1.5, detail=detail is None or started_at - detail.at >= 60)
            detail = report.detail or detail
            self.deliver(replace(report, detail=detail, previous_poll=previous))
            previous = report.poll_time
            due = started_at + min(1.0, 1.5 - report.duration)
            await self.clock.sleep(max(0.0, due - self.clock.now()) + 0.02)


class Screen:
    """Diagnoses twice a second, as a UI does."""

    def __init__(self, servers, *, is_displayed):
        self.servers = servers
        self.monitor = HealthMonitor(servers, servers, servers.clock)
        self.problems = ()
        self.seen = set()
        """The codes of all problems so far."""
        self._displayed = servers.world.key if is_displayed else None

    @property
    def codes(self):
        return [problem.code for problem in self.problems]

    async def wait(self, seconds, until=lambda: False):
        """Return whether the condition has come true within that time."""
        world = self.servers.world
        for _ in range(round(2 * seconds)):
            await self.servers.run(self.servers.clock.sleep(0.5))
            view = world.store.get_view()
            self.problems = diagnose_all(view, healths=self.monitor.update(view, self._displayed))[world.key]
            self.seen.update(self.codes)
            if until():
                return True
        return False


@asynccontextmanager
async def open_screen(servers, *, is_displayed=True):
    await servers.read_view()
    screen = Screen(servers, is_displayed=is_displayed)
    polls = [asyncio.create_task(servers.keep_polling(pod)) for pod in servers.world.store.get_view().pods]
    try:
        yield screen
    finally:
        for poll in polls:
            poll.cancel()
        await asyncio.wait(polls)
        await screen.monitor.close()
