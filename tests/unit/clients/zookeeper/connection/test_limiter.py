"""zktui stays within a member's maxClientCnxns, judged by the connections that the server's side sees."""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from typing import cast

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.admin.test_zoo_cfg import Containers
from tests.unit.clients.zookeeper.adminservers import admin
from tests.unit.clients.zookeeper.servers import (
    Address,
    LoopbackDialer,
    RealClock,
    Scripted,
    ZooKeepers,
    make_ensemble,
    make_pod,
)
from tests.unit.clients.zookeeper.status.test_member_client import Make, recorded, saying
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
SRVR = recorded("srvr-3.9.4-leader")
CLOSED = "conf is not executed because it is not in the whitelist.\n"


def make_member(limit: int | None, name: str = "zk-0", *, exec_probes: bool = False) -> Pod:
    env = () if limit is None else (("ZOO_MAX_CLIENT_CNXNS", str(limit)),)
    server = Container("zookeeper", "zookeeper:3.9", env=env, has_exec_probe=exec_probes)
    return replace(make_pod(name, started=998.0), spec=PodSpec((server,)))


async def wait_until(is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + DEADLINE
    while not is_done():
        assert time.monotonic() < deadline
        await asyncio.sleep(0.01)


@pytest.mark.parametrize(
    ("limit", "capacity"), [(1, 1), (2, 1), (3, 1), (4, 2), (5, 2), (6, 3), (10, 5), (60, 30), (61, 30)]
)
def test_half_of_the_limit_is_used_and_two_connections_stay_free(limit: int, capacity: int) -> None:
    known = ConnectionLimit(limit, looked_up=True)
    assert known.capacity == capacity
    assert known.reason == (f"maxClientCnxns is {limit}" if limit <= 3 else "")


def test_zero_is_unlimited_and_unknown_is_one_unless_no_probe_can_fail() -> None:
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
def test_the_spec_declares_a_limit(
    command: tuple[str, ...], env: tuple[tuple[str, str], ...], limit: int | None
) -> None:
    assert find_declared_limit(Container("zookeeper", command=command, env=env)) == limit


def test_only_the_last_complete_setting_of_a_file_counts() -> None:
    assert parse_config_limit("maxClientCnxns=60\n#maxClientCnxns=1\n maxClientCnxns = 2\r\n") == 2
    assert parse_config_limit("tickTime=2000\nmaxClientCnxns=6") is None


class Witness:
    """Answers four-letter commands slowly, and records how many it had at once."""

    def __init__(self, conf: str = CLOSED, company: int = 0) -> None:
        """Each answer waits until there have been `company` commands at once."""
        self.most = 0
        self._open = 0
        self._conf, self._company = conf, company
        self._changed = threading.Condition()

    def reply(self, word: bytes, _sock: socket.socket) -> bytes | None:
        with self._changed:
            self._open += 1
            self.most = max(self.most, self._open)
            self._changed.notify_all()
            self._changed.wait_for(lambda: self.most >= self._company, DEADLINE)
        time.sleep(0.02)
        with self._changed:
            self._open -= 1
        return (self._conf if word == b"conf" else SRVR).encode()


class Bench:
    def __init__(self) -> None:
        self.dialer = LoopbackDialer({})
        self.containers = Containers()
        self.members = PodMemberClient(self.dialer, RealClock(), threads=8, executor=self.containers)

    def open_link(self, pod: Pod, *, writable: bool = False) -> ZnodeClient:
        links = PodConnector(self.members.session_dialer, self.members.limiter, "", self.members.limits)
        return links.open(ENSEMBLE, [pod], ClientCredentials(writable=writable))


@pytest.fixture
async def bench() -> AsyncIterator[Bench]:
    bench = Bench()
    yield bench
    await bench.members.limits.stop()
    bench.members.close(1.0)


@pytest.mark.parametrize(("limit", "most"), [(None, 1), (1, 1), (3, 1), (4, 2), (6, 3), (0, 6)])
async def test_concurrent_questions_stay_within_the_limit(
    bench: Bench, scripted: Make, limit: int | None, most: int
) -> None:
    witness, pod = Witness(company=most), make_member(limit)
    bench.dialer.addresses["zk-0"] = scripted(witness.reply).address
    replies = await asyncio.gather(*(bench.members.send_command(ENSEMBLE, pod, "srvr", DEADLINE) for _ in range(6)))
    assert [type(reply) for reply in replies] == [Success] * 6
    assert witness.most == most


@pytest.mark.parametrize("source", ["conf", "AdminServer", "zoo.cfg"])
async def test_the_server_s_own_limit_replaces_the_spec_s(bench: Bench, scripted: Make, source: str) -> None:
    pod = make_member(60, exec_probes=True)
    conf = "clientPort=2181\nmaxClientCnxns=2\n" if source == "conf" else CLOSED
    bench.dialer.addresses["zk-0"] = scripted(Witness(conf).reply).address
    if source == "AdminServer":
        bench.dialer.admin["zk-0"] = scripted(admin({"configuration": {"max_client_cnxns": 2}}, [])).address
    if source == "zoo.cfg":
        bench.containers.files["zk-0"] += "maxClientCnxns=2\n"
    assert (await bench.members.poll(ENSEMBLE, pod, detail=False)).note == ""
    await bench.members.limits.look_up(ENSEMBLE, [pod], DEADLINE)
    report = await bench.members.poll(ENSEMBLE, pod, detail=False)
    assert report.note.startswith("maxClientCnxns is 2: ")
    assert bool(bench.containers.ran) == (source == "zoo.cfg")


@pytest.mark.parametrize("exec_probes", [False, True])
async def test_an_unknown_limit_restricts_only_a_pod_with_exec_probes(
    bench: Bench, scripted: Make, exec_probes: bool
) -> None:
    pod = make_member(None, exec_probes=exec_probes)
    bench.dialer.addresses["zk-0"] = scripted(Witness().reply).address
    bench.containers.denied = True
    await bench.members.limits.look_up(ENSEMBLE, [pod], DEADLINE)
    report = await bench.members.poll(ENSEMBLE, pod, detail=False)
    assert report.note.startswith("maxClientCnxns unknown: ") == exec_probes
    assert bench.members.limits.track(ENSEMBLE, pod).has_background_room(2181) != exec_probes


async def test_a_rejected_connection_is_retried_and_is_not_a_member_that_is_down(bench: Bench, scripted: Make) -> None:
    pod, replies = make_member(2), [SRVR, None, SRVR]
    server = scripted(lambda _word, _sock: reply.encode() if replies and (reply := replies.pop()) else None)
    bench.dialer.addresses["zk-0"] = server.address
    for _ in range(2):
        assert (await bench.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER
    report = await bench.members.poll(ENSEMBLE, pod, detail=False)
    assert report.mode is ServerMode.UNKNOWN
    assert report.error.endswith("localhost has probably reached maxClientCnxns (2)")
    server.close()
    assert (await bench.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.UNREACHABLE


async def test_a_queue_at_a_frozen_member_does_not_delay_another_member(bench: Bench, scripted: Make) -> None:
    thaw = threading.Event()
    frozen, healthy = make_member(1), make_member(1, "zk-1")
    server = scripted(lambda _word, _sock: SRVR.encode() if thaw.wait(DEADLINE) else None)
    bench.dialer.addresses |= {"zk-0": server.address, "zk-1": scripted(saying({b"srvr": SRVR})).address}
    queue = [asyncio.create_task(bench.members.send_command(ENSEMBLE, frozen, "srvr", DEADLINE)) for _ in range(20)]
    try:
        await wait_until(lambda: server.asked)
        assert (await bench.members.poll(ENSEMBLE, healthy, detail=False)).mode is ServerMode.LEADER
        assert (await bench.members.poll(ENSEMBLE, frozen, 0.6, detail=False)).mode is ServerMode.UNREACHABLE
        assert len(server.asked) == 1
    finally:
        for question in queue:
            question.cancel()
        thaw.set()
        await asyncio.wait(queue)
    assert (await bench.members.poll(ENSEMBLE, frozen, DEADLINE, detail=False)).mode is ServerMode.LEADER


async def test_a_connection_that_was_cut_is_still_counted_for_a_moment(bench: Bench, scripted: Make) -> None:
    pod = make_member(1)
    bench.dialer.addresses["zk-0"] = scripted(Witness().reply).address
    bench.members.limits.track(ENSEMBLE, pod)
    first = bench.members.limiter.dial(pod.key, 2181, DEADLINE)
    cut_at = time.monotonic()
    first.close()
    assert (await bench.members.poll(ENSEMBLE, pod, 0.5, detail=False)).at >= cut_at + LINGER_CUT


async def test_a_command_in_the_pod_takes_the_connection_until_it_is_cancelled(bench: Bench, scripted: Make) -> None:
    running = asyncio.Event()

    class Hanging:
        async def run(
            self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 0
        ) -> Reply[ExecResult]:
            running.set()
            return await asyncio.Future[Reply[ExecResult]]()

    pod = make_member(2)
    bench.dialer.addresses["zk-0"] = scripted(Witness().reply).address
    assert (await bench.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER
    command = asyncio.create_task(CountedExecutor(Hanging(), bench.members.limiter).run(pod.key, "zookeeper", ["nc"]))
    await running.wait()
    report = await bench.members.poll(ENSEMBLE, pod, 0.1, detail=False)
    assert report.mode is ServerMode.UNKNOWN and "maxClientCnxns is 2" in report.error
    command.cancel()
    await asyncio.wait([command])
    assert (await bench.members.poll(ENSEMBLE, pod, detail=False)).mode is ServerMode.LEADER


def test_background_sessions_leave_a_connection_for_safety_reads_and_end_when_the_limit_drops() -> None:
    slots, evicted = MemberSlots(), threading.Event()
    slots.set_limit(ConnectionLimit(4))
    slots.acquire(Slot(2181, SlotPurpose.BACKGROUND, evicted.set), 0.0)
    with pytest.raises(NoSlotError):
        slots.acquire(Slot(2181, SlotPurpose.BACKGROUND), 0.0)
    slots.acquire(Slot(2181, SlotPurpose.BRIEF), 0.0)
    assert not evicted.is_set()
    slots.set_limit(ConnectionLimit(3))
    assert evicted.is_set()


class Relay:
    """Stands in front of a real server, and counts a connection until either side closes it."""

    def __init__(self, target: Address) -> None:
        self.open = self.most = self.total = 0
        self._target = target
        self._lock = threading.Lock()
        self.server = Scripted(self._copy)

    def _count(self, change: int) -> None:
        with self._lock:
            self.open += change
            self.total += max(0, change)
            self.most = max(self.most, self.open)

    def _copy(self, first: bytes, client: socket.socket) -> bytes | None:
        self._count(1)
        reply = b""
        with contextlib.suppress(OSError), socket.create_connection(self._target) as server:
            server.sendall(first)
            peers = {client: server, server: client}
            while data := (ready := select.select(list(peers), [], [])[0][0]).recv(65536):
                if first.isalpha():
                    reply += data  # A server has closed the connection by the time this reply arrives.
                else:
                    peers[ready].sendall(data)
        self._count(-1)
        return reply or None


@pytest.fixture(scope="module")
def standalone(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Address]:
    """A server with `conf` closed, so that the limit is the one in the pod's spec."""
    servers = ZooKeepers(distribution, tmp_path_factory.mktemp("standalone"), 1)
    try:
        yield servers.addresses["zk-0"]
    finally:
        servers.stop()


@pytest.fixture
async def relay(bench: Bench, standalone: Address) -> AsyncIterator[Relay]:
    bench.dialer.addresses["ready"] = standalone
    deadline = time.monotonic() + DEADLINE
    while not (await bench.members.poll(ENSEMBLE, make_member(0, "ready"), detail=False)).mode.is_serving:
        assert time.monotonic() < deadline
        await asyncio.sleep(0.1)
    relay = Relay(standalone)
    bench.dialer.addresses["zk-0"] = relay.server.address
    yield relay
    relay.server.close()


async def test_a_busy_user_session_yields_to_polls_and_is_closed_when_idle(bench: Bench, relay: Relay) -> None:
    pod, stop = make_member(2), threading.Event()
    link = await asyncio.to_thread(bench.open_link, pod)

    def read_until_stopped() -> None:
        while not stop.is_set():
            assert isinstance(link.get_stats(["/zookeeper"])[0], Stat)

    reading = asyncio.create_task(asyncio.to_thread(read_until_stopped))
    try:
        for _ in range(3):
            assert (await bench.members.poll(ENSEMBLE, pod, DEADLINE, detail=False)).mode.is_serving
            await wait_until(lambda: relay.open)
    finally:
        stop.set()
        await reading
    await wait_until(lambda: not relay.open)
    assert link.is_alive and isinstance((await asyncio.to_thread(link.get_stats, ["/zookeeper"]))[0], Stat)
    link.close()
    assert relay.most == 1


async def test_a_watch_and_an_ephemeral_znode_are_refused_at_a_limit_of_one(bench: Bench, relay: Relay) -> None:
    link = cast("WritableZnodeClient", await asyncio.to_thread(bench.open_link, make_member(1), writable=True))
    create = CreateOp("/ephemeral", b"", (AclEntry(31, "world", "anyone"),), CreateMode.EPHEMERAL)
    for request in (lambda: link.watch("/", lambda _event, _path: None), lambda: link.commit([create])):
        with pytest.raises(ZnodeError, match="on zk-0, maxClientCnxns is 1") as refusal:
            await asyncio.to_thread(request)
        assert refusal.value.code is ZnodeErrorReason.CONNECTION_LIMIT
    assert isinstance((await asyncio.to_thread(link.get_stats, ["/ephemeral"]))[0], ZnodeError)
    await wait_until(lambda: not relay.open)
    link.close()


async def test_a_watch_at_a_limit_of_three_lasts_until_a_poll_needs_the_connection(bench: Bench, relay: Relay) -> None:
    pod, events = make_member(3), list[WatchEventType]()
    link = await asyncio.to_thread(bench.open_link, pod)
    await asyncio.to_thread(link.watch, "/", lambda event, _: events.append(event))
    assert link.is_alive and not events
    assert (await bench.members.poll(ENSEMBLE, pod, DEADLINE, detail=False)).mode.is_serving
    await wait_until(lambda: WatchEventType.SESSION_LOST in events)
    link.close()
    link = await asyncio.to_thread(bench.open_link, pod)
    with pytest.raises(ZnodeError, match="maxClientCnxns is 3"):
        await asyncio.to_thread(link.watch, "/", lambda _event, _path: None)
    link.close()
    assert relay.most == 1


@pytest.mark.parametrize(("limit", "is_kept"), [(3, False), (4, True)])
async def test_a_sync_session_is_kept_only_where_there_is_room(
    bench: Bench, relay: Relay, limit: int, is_kept: bool
) -> None:
    for _ in range(2):
        assert isinstance(await bench.members.check_leader(ENSEMBLE, make_member(limit), DEADLINE), Success)
    await wait_until(lambda: relay.open == is_kept)
    assert sum(word != b"conf" for word in relay.server.asked) == (1 if is_kept else 2)


async def test_the_probe_leaves_out_a_member_with_a_low_limit_and_says_why(bench: Bench, relay: Relay) -> None:
    bench.dialer.addresses["zk-1"] = bench.dialer.addresses["ready"]
    probe = SessionProbe(bench.members.probe_dialer, RealClock(), limits=bench.members.limits)
    probe.start(ENSEMBLE, [make_member(3), make_member(4, "zk-1")])
    await wait_until(lambda: probe.summarize().operations > 2 and relay.total and not relay.open)
    summary = await probe.stop()
    assert [session.home for session in summary.sessions] == ["zk-1"]
    assert summary.off.startswith("The client probe is off on zk-0, where maxClientCnxns is 3.")
    assert relay.server.asked == [b"conf"]
