"""Tests that zktui stays within a member's maxClientCnxns, measured by the connections on the server's side."""

import asyncio
import contextlib
import select
import socket
import threading
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import cast

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.fake_admin import make_admin_handler
from tests.unit.clients.zookeeper.fake_executor import FakeExecutor
from tests.unit.clients.zookeeper.servers import (
    Address,
    LocalEnsemble,
    LoopbackDialer,
    ScriptedServer,
    ServerFactory,
    load_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clocks import RealClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.client_probe import SessionProbe
from zktui.clients.zookeeper.connection.counted_socket import LINGER_CUT
from zktui.clients.zookeeper.connection.limiter import CountedExecutor
from zktui.clients.zookeeper.connection.max_connections import ConnectionLimit, find_declared_limit, parse_config_limit
from zktui.clients.zookeeper.connection.slots import MemberSlots, NoSlotError, Slot, SlotPurpose
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.znode_connect import PodConnector
from zktui.core.interfaces import ExecResult, Reply, Success
from zktui.core.interfaces.znodes import (
    AclEntry,
    ClientCredentials,
    CreateMode,
    CreateOp,
    WatchEventType,
    WritableZnodeClient,
    ZnodeClient,
    ZnodeError,
    ZnodeErrorReason,
)
from zktui.core.kube.objects import Container, Pod, PodKey, PodSpec
from zktui.core.zookeeper.types import ServerMode, Stat
from zktui.demo.kubelet import zk_distribution

ENSEMBLE = make_ensemble()
SRVR = load_reply("srvr-3.9.4-leader")
CONF_DISABLED = "conf is not executed because it is not in the whitelist.\n"


def make_member(limit: int | None, name: str = "zk-0", *, exec_probes: bool = False) -> Pod:
    env = () if limit is None else (("ZOO_MAX_CLIENT_CNXNS", str(limit)),)
    server = Container("zookeeper", "zookeeper:3.9", env=env, has_exec_probe=exec_probes)
    return replace(make_pod(name, started=998.0), spec=PodSpec((server,)))


@pytest.mark.parametrize(
    ("limit", "capacity"), [(1, 1), (2, 1), (3, 1), (4, 2), (5, 2), (6, 3), (10, 5), (60, 30), (61, 30)]
)
def test_capacity_is_half_of_limit_and_leaves_two_connections_free(limit: int, capacity: int) -> None:
    connection_limit = ConnectionLimit(limit, looked_up=True)
    assert connection_limit.capacity == capacity
    assert connection_limit.reason == (f"maxClientCnxns is {limit}" if limit <= 3 else "")


def test_capacity_for_zero_and_unknown_limits() -> None:
    assert ConnectionLimit(0).capacity > 10_000
    assert (ConnectionLimit().capacity, ConnectionLimit().reason) == (1, "")
    assert ConnectionLimit(looked_up=True).capacity == 30
    assert ConnectionLimit(looked_up=True, exec_probes=True).capacity == 1


@pytest.mark.parametrize(
    ("command", "env", "limit"),
    [
        (("start-zookeeper", "--max_client_cnxns=2"), (), 2),
        (("start-zookeeper", "--max_client_cnxns", "3"), (), 3),
        (("sh", "-c", "# maxClientCnxns=1\necho maxClientCnxns=0 >> zoo.cfg"), (), 0),
        (("sh", "-c", "echo maxClientCnxns=$LIMIT"), (), None),
        ((), (("ZOOKEEPER_MAX_CLIENT_CNXNS", "2"),), 2),
        ((), (("ZOO_MAX_CLIENT_CNXNS", "0"), ("ZOO_CFG_EXTRA", "maxCnxns=1 maxClientCnxns=3")), 3),
    ],
)
def test_limit_is_found_in_container_command_or_env(
    command: tuple[str, ...], env: tuple[tuple[str, str], ...], limit: int | None
) -> None:
    assert find_declared_limit(Container("zookeeper", command=command, env=env)) == limit


def test_last_complete_setting_in_config_wins() -> None:
    assert parse_config_limit("maxClientCnxns=60\n#maxClientCnxns=1\n maxClientCnxns = 2\r\n") == 2
    assert parse_config_limit("tickTime=2000\nmaxClientCnxns=6") is None


class ConcurrencyRecorder:
    """A handler that answers four-letter words slowly and records the peak number of concurrent requests."""

    def __init__(self, conf: str = CONF_DISABLED, min_concurrency: int = 0) -> None:
        """Hold each reply until `min_concurrency` requests have been in progress at once."""
        self.peak = 0
        self._open = 0
        self._conf, self._min_concurrency = conf, min_concurrency
        self._changed = threading.Condition()

    def reply(self, word: bytes, _sock: socket.socket) -> bytes | None:
        with self._changed:
            self._open += 1
            self.peak = max(self.peak, self._open)
            self._changed.notify_all()
            self._changed.wait_for(lambda: self.peak >= self._min_concurrency, DEADLINE)
        time.sleep(0.02)
        with self._changed:
            self._open -= 1
        return (self._conf if word == b"conf" else SRVR).encode()


class Harness:
    def __init__(self) -> None:
        self.dialer = LoopbackDialer({})
        self.executor = FakeExecutor()
        self.members = PodMemberClient(self.dialer, RealClock(), threads=8, executor=self.executor)

    def open_client(self, pod: Pod, *, writable: bool = False) -> ZnodeClient:
        connector = PodConnector(self.members.session_dialer, self.members.limiter, "", self.members.limits)
        return connector.open(ENSEMBLE, [pod], ClientCredentials(writable=writable))


@pytest.fixture
async def harness() -> AsyncIterator[Harness]:
    harness = Harness()
    yield harness
    await harness.members.limits.stop()
    harness.members.close(1.0)


@pytest.mark.parametrize(("limit", "peak"), [(None, 1), (1, 1), (3, 1), (4, 2), (6, 3), (0, 6)])
async def test_concurrent_requests_stay_within_limit(
    harness: Harness, make_server: ServerFactory, limit: int | None, peak: int
) -> None:
    recorder, pod = ConcurrencyRecorder(min_concurrency=peak), make_member(limit)
    harness.dialer.addresses["zk-0"] = make_server(recorder.reply).address
    replies = await asyncio.gather(*(harness.members.send_command(ENSEMBLE, pod, "srvr", DEADLINE) for _ in range(6)))
    assert [type(reply) for reply in replies] == [Success] * 6
    assert recorder.peak == peak


@pytest.mark.parametrize("source", ["conf", "AdminServer", "zoo.cfg"])
async def test_limit_from_server_overrides_pod_spec(harness: Harness, make_server: ServerFactory, source: str) -> None:
    pod = make_member(60, exec_probes=True)
    conf = "clientPort=2181\nmaxClientCnxns=2\n" if source == "conf" else CONF_DISABLED
    harness.dialer.addresses["zk-0"] = make_server(ConcurrencyRecorder(conf).reply).address
    if source == "AdminServer":
        handler = make_admin_handler({"configuration": {"max_client_cnxns": 2}}, [])
        harness.dialer.admin_addresses["zk-0"] = make_server(handler).address
    if source == "zoo.cfg":
        harness.executor.files["zk-0"] += "maxClientCnxns=2\n"
    assert (await harness.members.poll(ENSEMBLE, pod, detail=False)).note == ""
    await harness.members.limits.look_up(ENSEMBLE, [pod], DEADLINE)
    report = await harness.members.poll(ENSEMBLE, pod, detail=False)
    assert report.note.startswith("maxClientCnxns is 2: ")
    assert bool(harness.executor.commands) == (source == "zoo.cfg")


@pytest.mark.parametrize("exec_probes", [False, True])
async def test_unknown_limit_restricts_only_pods_with_exec_probes(
    harness: Harness, make_server: ServerFactory, exec_probes: bool
) -> None:
    pod = make_member(None, exec_probes=exec_probes)
    harness.dialer.addresses["zk-0"] = make_server(ConcurrencyRecorder().reply).address
    harness.executor.denied = True
    await harness.members.limits.look_up(ENSEMBLE, [pod], DEADLINE)
    report = await harness.members.poll(ENSEMBLE, pod, detail=False)
    assert report.note.startswith("maxClientCnxns unknown: ") == exec_probes
    assert harness.members.limits.track(ENSEMBLE, pod).has_background_capacity(2181) != exec_probes


async def test_rejected_connection_is_retried_and_member_is_not_marked_down(
    harness: Harness, make_server: ServerFactory
) -> None:
    pod, replies = make_member(2), [SRVR, None, SRVR]
    server = make_server(lambda _word, _sock: reply.encode() if replies and (reply := replies.pop()) else None)
    harness.dialer.addresses["zk-0"] = server.address
    for _ in range(2):
        assert (await harness.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER
    report = await harness.members.poll(ENSEMBLE, pod, detail=False)
    assert report.mode is ServerMode.UNKNOWN
    assert report.error.endswith("localhost has probably reached maxClientCnxns (2)")
    server.close()
    assert (await harness.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.UNREACHABLE


async def test_queue_at_frozen_member_does_not_delay_other_members(
    harness: Harness, make_server: ServerFactory
) -> None:
    thaw = threading.Event()
    frozen, healthy = make_member(1), make_member(1, "zk-1")
    server = make_server(lambda _word, _sock: SRVR.encode() if thaw.wait(DEADLINE) else None)
    harness.dialer.addresses |= {"zk-0": server.address, "zk-1": make_server(reply_with({b"srvr": SRVR})).address}
    tasks = [asyncio.create_task(harness.members.send_command(ENSEMBLE, frozen, "srvr", DEADLINE)) for _ in range(20)]
    try:
        await wait_until(lambda: server.received)
        assert (await harness.members.poll(ENSEMBLE, healthy, detail=False)).mode is ServerMode.LEADER
        assert (await harness.members.poll(ENSEMBLE, frozen, 0.6, detail=False)).mode is ServerMode.UNREACHABLE
        assert len(server.received) == 1
    finally:
        for task in tasks:
            task.cancel()
        thaw.set()
        await asyncio.wait(tasks)
    assert (await harness.members.poll(ENSEMBLE, frozen, DEADLINE, detail=False)).mode is ServerMode.LEADER


async def test_aborted_connection_keeps_its_slot_briefly(harness: Harness, make_server: ServerFactory) -> None:
    pod = make_member(1)
    harness.dialer.addresses["zk-0"] = make_server(ConcurrencyRecorder().reply).address
    harness.members.limits.track(ENSEMBLE, pod)
    first = harness.members.limiter.dial(pod.key, 2181, DEADLINE)
    closed_at = time.monotonic()
    first.close()
    assert (await harness.members.poll(ENSEMBLE, pod, 0.5, detail=False)).at >= closed_at + LINGER_CUT


async def test_exec_command_holds_slot_until_cancelled(harness: Harness, make_server: ServerFactory) -> None:
    running = asyncio.Event()

    class HangingExecutor:
        async def run(
            self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 0
        ) -> Reply[ExecResult]:
            running.set()
            return await asyncio.Future[Reply[ExecResult]]()

    pod = make_member(2)
    harness.dialer.addresses["zk-0"] = make_server(ConcurrencyRecorder().reply).address
    assert (await harness.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER
    command = asyncio.create_task(
        CountedExecutor(HangingExecutor(), harness.members.limiter).run(pod.key, "zookeeper", ["nc"])
    )
    await running.wait()
    report = await harness.members.poll(ENSEMBLE, pod, 0.1, detail=False)
    assert report.mode is ServerMode.UNKNOWN and "maxClientCnxns is 2" in report.error
    command.cancel()
    await asyncio.wait([command])
    assert (await harness.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER


def test_background_slots_leave_one_free_and_are_evicted_when_limit_drops() -> None:
    slots, evicted = MemberSlots(), threading.Event()
    slots.set_limit(ConnectionLimit(4))
    slots.acquire(Slot(2181, SlotPurpose.BACKGROUND, evicted.set), 0.0)
    with pytest.raises(NoSlotError):
        slots.acquire(Slot(2181, SlotPurpose.BACKGROUND), 0.0)
    slots.acquire(Slot(2181, SlotPurpose.BRIEF), 0.0)
    assert not evicted.is_set()
    slots.set_limit(ConnectionLimit(3))
    assert evicted.is_set()


class CountingProxy:
    """A proxy in front of a real server that counts each connection until either side closes it."""

    def __init__(self, target: Address) -> None:
        self.active = self.peak = self.total = 0
        self._target = target
        self._lock = threading.Lock()
        self.server = ScriptedServer(self._forward)

    def _update_count(self, delta: int) -> None:
        with self._lock:
            self.active += delta
            self.total += max(0, delta)
            self.peak = max(self.peak, self.active)

    def _forward(self, first: bytes, client: socket.socket) -> bytes | None:
        self._update_count(1)
        reply = b""
        with contextlib.suppress(OSError), socket.create_connection(self._target) as server:
            server.sendall(first)
            peers = {client: server, server: client}
            while data := (ready := select.select(list(peers), [], [])[0][0]).recv(65536):
                if first.isalpha():
                    reply += data  # Buffered, so the server has closed before the client gets the reply.
                else:
                    peers[ready].sendall(data)
        self._update_count(-1)
        return reply or None


@pytest.fixture(scope="module")
def standalone_address(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Address]:
    """A server with `conf` disabled, so that the limit comes from the pod spec."""
    servers = LocalEnsemble(distribution, tmp_path_factory.mktemp("standalone"), 1)
    try:
        yield servers.addresses["zk-0"]
    finally:
        servers.stop()


@pytest.fixture
async def proxy(harness: Harness, standalone_address: Address) -> AsyncIterator[CountingProxy]:
    harness.dialer.addresses["ready"] = standalone_address
    deadline = time.monotonic() + DEADLINE
    while not (await harness.members.poll(ENSEMBLE, make_member(0, "ready"), detail=False)).mode.is_serving:
        assert time.monotonic() < deadline
        await asyncio.sleep(0.1)
    proxy = CountingProxy(standalone_address)
    harness.dialer.addresses["zk-0"] = proxy.server.address
    yield proxy
    proxy.server.close()


async def test_busy_user_session_yields_to_polls_and_closes_when_idle(harness: Harness, proxy: CountingProxy) -> None:
    pod, stop = make_member(2), threading.Event()
    client = await asyncio.to_thread(harness.open_client, pod)

    def read_until_stopped() -> None:
        while not stop.is_set():
            assert isinstance(client.get_stats(["/zookeeper"])[0], Stat)

    reader = asyncio.create_task(asyncio.to_thread(read_until_stopped))
    try:
        for _ in range(3):
            assert (await harness.members.poll(ENSEMBLE, pod, DEADLINE, detail=False)).mode.is_serving
            await wait_until(lambda: proxy.active)
    finally:
        stop.set()
        await reader
    await wait_until(lambda: not proxy.active)
    assert client.is_alive and isinstance((await asyncio.to_thread(client.get_stats, ["/zookeeper"]))[0], Stat)
    client.close()
    assert proxy.peak == 1


async def test_watch_and_ephemeral_are_rejected_at_limit_one(harness: Harness, proxy: CountingProxy) -> None:
    client = cast("WritableZnodeClient", await asyncio.to_thread(harness.open_client, make_member(1), writable=True))
    create = CreateOp("/ephemeral", b"", (AclEntry(31, "world", "anyone"),), CreateMode.EPHEMERAL)
    for request in (lambda: client.watch("/", lambda _event, _path: None), lambda: client.commit([create])):
        with pytest.raises(ZnodeError, match="on zk-0, maxClientCnxns is 1") as exc_info:
            await asyncio.to_thread(request)
        assert exc_info.value.code is ZnodeErrorReason.CONNECTION_LIMIT
    assert isinstance((await asyncio.to_thread(client.get_stats, ["/ephemeral"]))[0], ZnodeError)
    await wait_until(lambda: not proxy.active)
    client.close()


async def test_watch_at_limit_three_lasts_until_poll_needs_connection(harness: Harness, proxy: CountingProxy) -> None:
    pod, events = make_member(3), list[WatchEventType]()
    client = await asyncio.to_thread(harness.open_client, pod)
    await asyncio.to_thread(client.watch, "/", lambda event, _: events.append(event))
    assert client.is_alive and not events
    assert (await harness.members.poll(ENSEMBLE, pod, DEADLINE, detail=False)).mode.is_serving
    await wait_until(lambda: WatchEventType.SESSION_LOST in events)
    client.close()
    client = await asyncio.to_thread(harness.open_client, pod)
    with pytest.raises(ZnodeError, match="maxClientCnxns is 3"):
        await asyncio.to_thread(client.watch, "/", lambda _event, _path: None)
    client.close()
    assert proxy.peak == 1


@pytest.mark.parametrize(("limit", "is_kept"), [(3, False), (4, True)])
async def test_sync_session_is_kept_only_with_spare_capacity(
    harness: Harness, proxy: CountingProxy, limit: int, is_kept: bool
) -> None:
    for _ in range(2):
        assert isinstance(await harness.members.check_leader(ENSEMBLE, make_member(limit), DEADLINE), Success)
    await wait_until(lambda: proxy.active == is_kept)
    assert sum(word != b"conf" for word in proxy.server.received) == (1 if is_kept else 2)


async def test_probe_skips_member_with_low_limit_and_reports_reason(harness: Harness, proxy: CountingProxy) -> None:
    harness.dialer.addresses["zk-1"] = harness.dialer.addresses["ready"]
    probe = SessionProbe(harness.members.probe_dialer, RealClock(), limits=harness.members.limits)
    probe.start(ENSEMBLE, [make_member(3), make_member(4, "zk-1")])
    await wait_until(lambda: probe.summarize().operations > 2 and proxy.total and not proxy.active)
    summary = await probe.stop()
    assert [session.home for session in summary.sessions] == ["zk-1"]
    assert summary.off.startswith("The client probe is off on zk-0, where maxClientCnxns is 3.")
    assert proxy.server.received == [b"conf"]
