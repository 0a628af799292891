"""Stages each problem on real servers, and tests that healthy ones of several releases cause none."""

import asyncio
import resource
import shutil
import socket
import struct
import subprocess
import time
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from tests.churning_client import ChurningClient
from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.steady_client import SteadyClient
from tests.ui.fakes import FakeWorld
from tests.unit.clients.zookeeper.releases import PROMETHEUS_CONFIG, find_release, with_netty, with_prometheus
from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.diagnosis.diagnose import diagnose_all
from zktui.core.diagnosis.repetitions import drop_repetitions
from zktui.core.interfaces import Success
from zktui.core.interfaces.deltas import PollResult
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import ServerMode
from zktui.readers.health.data_reader import DataReader
from zktui.readers.health.measure import measure_health
from zktui.readers.health.monitor import HealthMonitor

pytestmark = pytest.mark.cluster

WORDS = "srvr,mntr,cons,conf"
LEAKING_ADDRESS = "127.9.0.7"


class Harness:
    """Polls the servers and diagnoses them as the UI does."""

    def __init__(self, servers):
        self.servers = servers
        self.world = FakeWorld(clock=RealClock())
        self.world.set_ensemble(leader=None)
        dialer = LoopbackDialer(servers.addresses)
        dialer.admin_addresses = {name: (host, 8080) for name, host in servers.hosts.items()}
        self.members = PodMemberClient(dialer, RealClock())
        self.monitor = HealthMonitor(self.members, self, RealClock())
        self.problems = {}

    @property
    def view(self):
        return self.world.store.get_view().ensembles[0]

    async def list_pods_by_ip(self, address):
        return Success((Pod("shop", "cart-7", "uid", phase="Running"),) if address == LEAKING_ADDRESS else (), 0.0)

    async def poll_forever(self, pod):
        """Poll at each full second, because the UI polls all members together."""
        while True:
            outcome = await self.members.poll_for_display(self.view.ensemble, pod, detail=False)
            self.world.store.apply((PollResult(self.world.key, (outcome.report,), time.monotonic()),))
            self.problems = self._diagnose(self.monitor.update(self.world.store.get_view(), self.world.key))
            await asyncio.sleep(1.0 - time.monotonic() % 1.0)

    def _diagnose(self, healths):
        problems = diagnose_all(self.world.store.get_view(), healths=healths)[self.world.key]
        return {problem.code: problem for problem in drop_repetitions(problems) if problem.figure is not None}

    async def measure(self):
        """Return the problems that one measurement finds, as `check` takes it."""
        return self._diagnose({self.world.key: await measure_health(self.members, self, RealClock(), self.view)})

    async def wait_until(self, condition):
        async with asyncio.timeout(CLUSTER_DEADLINE):
            while not condition():  # noqa: ASYNC110
                await asyncio.sleep(0.1)

    async def wait_for_problem(self, code):
        await self.wait_until(lambda: code in self.problems)
        return self.problems[code]

    async def wait_for_roles(self):
        """Return the names of the leader and of both followers."""
        since = time.monotonic()

        def list_serving(mode):
            return [m.pod.name for m in self.view.members if m.role is mode and m.report.at > since]

        await self.wait_until(lambda: len(list_serving(ServerMode.FOLLOWER)) == 2 and list_serving(ServerMode.LEADER))
        return *list_serving(ServerMode.LEADER), *list_serving(ServerMode.FOLLOWER)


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


def open_session(host, timeout_ms, source="127.0.0.1"):
    """Return a connection that has asked for a session, and that never sends a ping."""
    connection = socket.create_connection((host, 2181), DEADLINE, source_address=(source, 0))
    request = struct.pack(">iqiqi16s", 0, 0, timeout_ms, 0, 16, b"")
    try:
        connection.sendall(struct.pack(">i", len(request)) + request)
    except ConnectionError:
        connection.close()
        raise
    return connection


def count_znodes(host):
    """Count a member's znodes with kazoo."""
    with closing(KazooClient(host)) as client:
        client.start(DEADLINE)
        client.sync("/")
        paths = [""]
        for path in paths:
            paths += [f"{path}/{child}" for child in client.get_children(path or "/")]
        client.stop()
    return len(paths)


def create_znodes(host, parent, count):
    with closing(KazooClient(host)) as client:
        client.start(DEADLINE)
        for number in range(count):
            client.create(f"{parent}-{number}")
        client.stop()


@pytest.fixture
def delay_dir(tmp_path, monkeypatch):
    """The servers that start from now on delay each fsync by the milliseconds in the file that their PID names."""
    if shutil.which("cc") is None:
        pytest.skip("a slow disk is staged with a C library, and cc is not installed")
    library = tmp_path / "slow_disk.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).parents[1] / "slow_disk.c"], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    monkeypatch.setenv("SLOW_DISK_DIR", str(tmp_path))
    return tmp_path


@pytest.mark.parametrize("source", [pytest.param("mntr", marks=pytest.mark.sample), "AdminServer with Prometheus"])
async def test_slow_disk_delays_writes_only_once_the_quorum_needs_it(distribution, tmp_path, delay_dir, source):
    if source == "mntr":
        servers = LocalEnsemble(distribution, tmp_path, 3, WORDS)
    else:
        servers = LocalEnsemble(with_prometheus(distribution), tmp_path, 3, admin=True, config=PROMETHEUS_CONFIG)

    async with watch(servers) as harness:
        leader, slow, other = await harness.wait_for_roles()
        delay_file = delay_dir / str(servers.processes[slow].pid)
        with SteadyClient(servers.hosts[leader], "/write", 10, writes=True) as writer:
            delay_file.write_text("400")
            assert (await harness.wait_for_problem("slow-disk")).subject == slow
            assert (await harness.measure())["slow-disk"].subject == slow

            servers.kill(other)
            killed_at = time.monotonic()
            assert (await harness.wait_for_problem("slow-requests")).subject == slow
            assert writer.measure_milliseconds(killed_at) >= 100
            assert "slow-disk" not in harness.problems

            delay_file.unlink()
            await harness.wait_until(lambda: not harness.problems)


@pytest.mark.parametrize("role", ["leader", "follower"])
async def test_member_that_pauses(distribution, tmp_path, role):
    servers = LocalEnsemble(distribution, tmp_path, 3, WORDS, admin=role == "follower")
    async with watch(servers) as harness:
        leader, follower, _ = await harness.wait_for_roles()
        name = leader if role == "leader" else follower

        async def keep_pausing():
            while True:
                servers.freeze(name)
                await asyncio.sleep(0.9)
                servers.thaw(name)
                await asyncio.sleep(0.45)

        pauses = asyncio.create_task(keep_pausing())
        assert (await harness.wait_for_problem("member-pauses")).subject == name
        pauses.cancel()
        servers.thaw(name)
        await harness.wait_until(lambda: not harness.problems)


@pytest.mark.parametrize("server_class", ["NIOServerCnxnFactory", "NettyServerCnxnFactory"])
async def test_client_at_its_connection_limit(distribution, tmp_path, server_class):
    config = (
        f"maxClientCnxns=8\nmaxSessionTimeout=600000\nserverCnxnFactory=org.apache.zookeeper.server.{server_class}\n"
    )
    release = with_netty(distribution) if server_class.startswith("Netty") else distribution
    servers = LocalEnsemble(release, tmp_path, 3, WORDS, config=config)
    async with watch(servers) as harness:
        leader, follower, _ = await harness.wait_for_roles()
        with SteadyClient(servers.hosts[leader], "/write", 5, writes=True), ExitStack() as stack:

            async def keep_leaking():
                while True:
                    with suppress(ConnectionError):  # The server resets a connection that it refuses.
                        stack.enter_context(open_session(servers.hosts[follower], 600_000, LEAKING_ADDRESS))
                    await asyncio.sleep(0.3)

            leak = asyncio.create_task(keep_leaking())
            await harness.wait_for_problem("clients-refused")
            await harness.wait_until(lambda: "shop/cart-7" in harness.problems["clients-refused"].message)
            measured = (await harness.measure())["clients-refused"]
            assert (measured.subject, "shop/cart-7" in measured.message) == (follower, True)
            leak.cancel()
            await harness.wait_until(lambda: not harness.problems)
    assert "Too many connections" in (tmp_path / follower / "out").read_text()


async def test_sessions_expire_and_file_descriptors_run_out(distribution, tmp_path):
    servers = LocalEnsemble(distribution, tmp_path, 3, WORDS)
    async with watch(servers) as harness:
        leader, follower, _ = await harness.wait_for_roles()
        with SteadyClient(servers.hosts[leader], "/write", 5, writes=True), ExitStack() as stack:
            for _ in range(15):
                stack.enter_context(open_session(servers.hosts[follower], 8000))
            assert (await harness.wait_for_problem("sessions-expiring")).subject == leader
            await harness.wait_until(lambda: not harness.problems)
            assert (tmp_path / leader / "out").read_text().count("Expiring session") == 15

            pid = servers.processes[follower].pid
            open_files = len(await asyncio.to_thread(lambda: list(Path(f"/proc/{pid}/fd").iterdir())))
            _, hard_limit = resource.prlimit(pid, resource.RLIMIT_NOFILE)
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (open_files + 5, hard_limit))
            assert (await harness.wait_for_problem("file-descriptors")).subject == follower


async def delete_older_log(harness, folder, name, writer):
    """Restart a member without the transactions of its first log, as after a cleanup of a full disk."""
    servers = harness.servers
    for round_number in (1, 2):
        await asyncio.to_thread(create_znodes, servers.hosts[writer], f"/round-{round_number}", 300)
        await asyncio.to_thread(count_znodes, servers.hosts[name])
        servers.kill(name)
        if round_number == 2:
            min((folder / name / "data" / "version-2").glob("log.*"), key=lambda path: path.stat().st_mtime).unlink()
        servers.start(name)
        await harness.wait_for_roles()


async def test_member_without_its_older_log(distribution, tmp_path):
    servers = LocalEnsemble(distribution, tmp_path, 3, WORDS)
    async with watch(servers) as harness:
        leader, damaged, _ = await harness.wait_for_roles()
        await delete_older_log(harness, tmp_path, damaged, leader)
        counts = {name: await asyncio.to_thread(count_znodes, host) for name, host in servers.hosts.items()}
        assert counts[leader] - counts[damaged] == 300

        await harness.wait_for_problem("data-differs")
        measured = (await harness.measure())["data-differs"]
        # `srvr` counts the root twice.
        assert all(f"{name} has {count + 1}" in measured.message for name, count in counts.items())

        with ExitStack() as stack:
            for number in range(3):
                stack.enter_context(ChurningClient(servers.hosts[leader], f"/churn-{number}", 5000, batch_sizes=[1]))
            assert "data-differs" in await harness.measure()

        servers.kill(damaged)
        shutil.rmtree(tmp_path / damaged / "data")
        servers.start(damaged)
        await harness.wait_for_roles()
        await harness.wait_until(lambda: not harness.problems)


@pytest.mark.parametrize(
    ("old_members", "words"),
    [
        pytest.param([], WORDS, id="3.9"),
        pytest.param([], "srvr", id="only srvr"),
        pytest.param(["zk-0", "zk-1", "zk-2"], WORDS, id="3.4"),
        pytest.param(["zk-1", "zk-2"], WORDS, id="3.4 leads 3.9"),
        pytest.param(["zk-0"], WORDS, id="3.9 leads 3.4"),
    ],
)
async def test_healthy_members_never_differ(distribution, tmp_path, old_members, words):
    servers = LocalEnsemble(distribution, tmp_path, 3, words, jvm_options=("-Dzookeeper.jmx.log4j.disable=true",))
    for name in old_members:
        servers.kill(name)
        servers.start(name, find_release(distribution, "3.4.14"))

    async with watch(servers) as harness:
        leader, *_ = await harness.wait_for_roles()
        assert await harness.measure() == {}

        reader = DataReader(harness.members, RealClock(), harness.view.ensemble)
        with ChurningClient(servers.hosts[leader], "/churn", 30) as client:
            while client.multis < 300:
                comparison = await reader.compare(harness.view.members)
                assert not comparison.differing
                assert not comparison.suspects
                assert not harness.problems.keys() & {"data-differs", "data-may-differ", "digest-mismatch"}
                await asyncio.sleep(0.1)

        await harness.wait_for_roles()
        assert not (await reader.compare(harness.view.members)).streaks
