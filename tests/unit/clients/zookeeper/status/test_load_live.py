"""Compares the load figures with what kazoo clients measure themselves, on real servers."""

import asyncio
import time
from contextlib import asynccontextmanager
from statistics import fmean, mean

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.steady_client import SteadyClient
from tests.ui.fakes import FakeWorld
from tests.unit.clients.zookeeper.releases import PROMETHEUS_CONFIG, find_release, with_prometheus
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer
from tests.unit.clocks import RealClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces.deltas import PollResult
from zktui.core.load.history import MarkKind
from zktui.core.load.meter import RATE_SECONDS
from zktui.demo.kubelet.zk_distribution import ZOOKEEPER_VERSION
from zktui.readers.load.clients import ClientMeter
from zktui.readers.load.monitor import LoadMonitor

pytestmark = pytest.mark.cluster

TOLERANCE = 0.2
POLL_SECONDS = 1.0


class Harness:
    """Polls the servers as the UI does, with its dashboard open."""

    def __init__(self, servers):
        self.servers = servers
        self.world = FakeWorld(clock=RealClock())
        self.world.set_ensemble(leader=None)
        self.dialer = LoopbackDialer(servers.addresses)
        self.dialer.admin_addresses = {name: (host, 8080) for name, host in servers.hosts.items()}
        self.members = PodMemberClient(self.dialer, RealClock())
        self.monitor = LoadMonitor(self.members, RealClock())
        self.monitor.watchers.add(self)
        self.monitor.update(self.world.store.get_view(), self.world.key)
        self.history = self.monitor.get_history(self.world.key)

    async def poll_forever(self, pod):
        while True:
            outcome = await self.members.poll_for_display(self.history.ensemble.ensemble, pod, detail=False)
            self.world.store.apply((PollResult(self.world.key, (outcome.report,), time.monotonic()),))
            self.monitor.update(self.world.store.get_view(), self.world.key)
            await asyncio.sleep(POLL_SECONDS)

    async def wait_for_roles(self):
        """Return the leader's name and a follower's pod."""
        async with asyncio.timeout(CLUSTER_DEADLINE):
            while len(self.history.list_serving()) < 3 or not self.history.ensemble.quorum.leader:  # noqa: ASYNC110
                await asyncio.sleep(0.1)
        leader = self.history.ensemble.quorum.leader
        return leader, next(pod for pod in self.world.store.get_view().pods if pod.name != leader)

    async def stutter(self, name, count):
        for _ in range(count):
            self.servers.freeze(name)
            await asyncio.sleep(0.45)
            self.servers.thaw(name)
            await asyncio.sleep(0.05)

    def get_interval(self, pod):
        """Return the start and end of the time that the member's latency and paths describe, if they are known."""
        meter = next(meter for member, meter in self.history.list_serving() if member.pod.name == pod.name)
        interval = meter.get_interval(time.monotonic())
        return interval and (interval.end - interval.seconds, interval.end)

    def list_samples(self, since):
        return [sample for sample in self.history.samples if sample.at >= since]


@asynccontextmanager
async def watch(servers):
    harness = Harness(servers)
    polls = [asyncio.create_task(harness.poll_forever(pod)) for pod in harness.world.store.get_view().pods]
    try:
        yield harness
    finally:
        for poll in polls:
            poll.cancel()
        await asyncio.wait(polls)
        await harness.monitor.close()
        harness.members.close(1.0)
        servers.stop()


def measure_rate_before(samples, client):
    """Return the client's mean rate in the periods that the samples describe. On a busy machine, its rate varies."""
    return mean(client.measure_rate(sample.at - RATE_SECONDS - POLL_SECONDS, sample.at) for sample in samples)


def average_latency(loads):
    """Weight each interval by its writes, as the client's own mean does. On a busy machine, their lengths vary."""
    return fmean([load.latency for load in loads], weights=[load.writes.count for load in loads])


@pytest.mark.parametrize("source", ["mntr", "AdminServer"])
@pytest.mark.parametrize("provider", ["default", "Prometheus"])
async def test_figures_agree_with_the_clients(distribution, tmp_path, source, provider, record_property):
    config = ""
    if provider == "Prometheus":
        distribution = with_prometheus(distribution)
        config = PROMETHEUS_CONFIG
    words = "srvr,mntr,cons" if source == "mntr" else "srvr"
    servers = LocalEnsemble(distribution, tmp_path, 3, words, admin=source == "AdminServer", config=config)

    async with watch(servers) as harness:
        leader, follower = await harness.wait_for_roles()
        host = servers.hosts[follower.name]
        with SteadyClient(host, "/read", 100) as reader, SteadyClient(host, "/write", 10, writes=True) as writer:
            await harness.stutter(leader, 16)
            async with asyncio.timeout(CLUSTER_DEADLINE):
                while harness.get_interval(follower) is None:
                    await harness.stutter(leader, 1)
            meter = ClientMeter(harness.members)
            await meter.read(harness.history)
            since = time.monotonic()
            by_interval = {}
            for _ in range(24):
                await harness.stutter(leader, 1)
                load = harness.history.measure(time.monotonic()).get_member(follower.name)
                by_interval[harness.get_interval(follower)] = load
            first_start, _ = min(by_interval)
            last_start, end = max(by_interval)

            samples = harness.list_samples(since)
            loads = [sample.get_member(follower.name) for sample in samples]
            read_rate = measure_rate_before(samples, reader)
            write_rate = measure_rate_before(samples, writer)
            busiest_path = harness.history.list_paths(time.monotonic())[0]
            reading = await meter.read(harness.history)
            (client,) = reading.clients
            figures = {
                "latency": (average_latency(by_interval.values()), writer.measure_milliseconds(first_start, end)),
                "requests": (mean(load.request_rate for load in loads), read_rate + write_rate),
                "writes": (mean(sample.write_rate for sample in samples), write_rate),
                "path": (busiest_path.read_rate, reader.measure_rate(last_start, end)),
                "client": (client.request_rate, reader.measure_rate(since) + writer.measure_rate(since)),
            }
            assert (client.connections, reading.unlisted, reading.omitted_connections) == (2, None, 0)

    record_property("shown and measured", figures)
    for name, (shown, measured) in figures.items():
        assert shown == pytest.approx(measured, rel=TOLERANCE), name


@pytest.mark.parametrize("version", ["3.4.14", ZOOKEEPER_VERSION])
async def test_frozen_leader_election_and_restart_give_no_false_figure(distribution, tmp_path, version):
    release = find_release(distribution, version)
    servers = LocalEnsemble(release, tmp_path, 3, "srvr,mntr", jvm_options=("-Dzookeeper.jmx.log4j.disable=true",))
    async with watch(servers) as harness:
        leader, follower = await harness.wait_for_roles()
        samples = harness.history.samples
        with SteadyClient(servers.hosts[follower.name], "/write", 40, writes=True):
            await wait_until(lambda: samples[-1].write_rate, "a write rate")
            servers.freeze(leader)
            await wait_until(lambda: samples[-1].get_member(follower.name).is_stalled, "the stall")
            servers.kill(leader)
            servers.start(leader)
            await wait_until(lambda: harness.history.marks, "the election")
            await wait_until(lambda: samples[-1].write_rate and len(samples[-1].members) == 3, "the recovery")

    assert MarkKind.ELECTION in [mark.kind for mark in harness.history.marks]
    assert not samples[-1].is_stalled
    for sample in samples:
        rates = [sample.write_rate, *(load.request_rate for load in sample.members.values())]
        assert all(rate is None or 0 <= rate <= 40 * (1 + TOLERANCE) for rate in rates)
        assert version != "3.4.14" or sample.latency is None


async def test_own_requests_are_counted_and_missing_sources_are_named(distribution, tmp_path):
    async with watch(LocalEnsemble(distribution, tmp_path, 3)) as harness:
        _, pod = await harness.wait_for_roles()
        ensemble = harness.history.ensemble.ensemble
        before = (await harness.members.poll(ensemble, pod)).requests
        session = ZooKeeperSession(harness.dialer, pod.key, 2181)
        session.open(DEADLINE)
        for _ in range(300):
            session.call(lambda client: client.exists_async("/"), DEADLINE)
        session.close(DEADLINE)
        for _ in range(50):
            after = (await harness.members.poll(ensemble, pod)).requests

        assert after.received - before.received > 350
        assert after.own - before.own == pytest.approx(after.received - before.received, abs=4), "polls in flight"
        assert (await harness.members.read_counters(ensemble, pod)).message == "Add mntr to 4lw.commands.whitelist."
        assert (await harness.members.read_connections(ensemble, pod)).message == "Add cons to 4lw.commands.whitelist."
