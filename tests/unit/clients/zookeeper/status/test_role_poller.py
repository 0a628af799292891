"""Tests for polling an idle member's role over a persistent AdminServer connection, with `srvr` as the fallback."""

import asyncio
import json
import socket
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from unittest import mock

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import (
    REPLIES_DIR,
    LocalEnsemble,
    LoopbackDialer,
    ScriptedServer,
    find_leaked_threads,
    make_ensemble,
    make_pod,
)
from tests.unit.clocks import OffsetClock
from tests.waiting import wait_until
from zktui.clients.zookeeper.status import role_poller
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.status.role_poller import (
    STATS_MAX_AGE,
    AdminConnection,
    LeaderReply,
    ParseFailure,
    parse_leader_reply,
)
from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT
from zktui.core.interfaces import DialError
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, MemberReport, ServerMode
from zktui.demo.kubelet import zk_distribution

ENSEMBLE, POD = make_ensemble(), make_pod("zk-0")
NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n"


class FakeAdminServer:
    """A keep-alive AdminServer that answers every request with `reply`, or not at all while that is None."""

    def __init__(self) -> None:
        self.reply: dict[str, object] | None = {"is_leader": True, "leader_id": 1, "error": None}
        self.request_count = 0
        self.connections: list[socket.socket] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address: tuple[str, int] = self._listener.getsockname()[:2]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                self.connections.append(self._listener.accept()[0])
                threading.Thread(target=self._serve, args=(self.connections[-1],), daemon=True).start()

    def _serve(self, sock: socket.socket) -> None:
        with suppress(OSError):
            while sock.recv(4096):
                self.request_count += 1
                if self.reply is not None:
                    body = json.dumps(self.reply).encode()
                    sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body))
                    sock.sendall(body)

    def close(self) -> None:
        for sock in (self._listener, *self.connections):
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()


class FakeMember:
    """One server with its client port and AdminServer, and a client that polls it."""

    def __init__(self) -> None:
        self.clock = OffsetClock()
        self.admin = FakeAdminServer()
        self.srvr = (REPLIES_DIR / "srvr-3.9.4-leader.txt").read_text()
        self.server = ScriptedServer(lambda word, _: self.srvr.encode() if word == b"srvr" else None)
        self.dialer = LoopbackDialer({"zk-0": self.server.address})
        self.dialer.admin_addresses["zk-0"] = self.admin.address
        self.members = PodMemberClient(self.dialer, self.clock)

    @property
    def srvr_count(self) -> int:
        return self.server.received.count(b"srvr")

    async def poll(self) -> MemberReport:
        report, reached, _ = await self.members.poll_for_display(ENSEMBLE, POD, detail=False)
        assert reached
        return report

    async def wait_for_admin_polling(self) -> None:
        """Poll until the client uses the persistent AdminServer connection."""
        async with asyncio.timeout(DEADLINE):
            while not self.admin.request_count:
                assert (await self.poll()).mode is ServerMode.LEADER
                await asyncio.sleep(0.01)

    def close(self) -> None:
        self.members.close(1.0)
        self.server.close()
        self.admin.close()


@pytest.fixture
async def member(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[FakeMember]:
    """A member whose AdminServer is never taken to be late, however busy the machine is."""
    monkeypatch.setattr(role_poller, "MIN_REPLY_TIMEOUT", DEADLINE)
    monkeypatch.setattr(role_poller, "_MAX_REPLY_TIMEOUT", DEADLINE)
    before = set(threading.enumerate())
    member = FakeMember()
    yield member
    member.close()
    assert [name for name in find_leaked_threads(before) if name.startswith("zk-")] == []


async def test_idle_member_is_polled_over_one_connection_with_fresh_reports(
    member: FakeMember,
) -> None:
    await member.wait_for_admin_polling()
    srvr_count = member.srvr_count
    for _ in range(5):
        started = member.clock.now()
        report = await member.poll()
        assert (report.mode, report.znodes, report.source) == (ServerMode.LEADER, 5, "srvr")
        assert report.at >= started
    assert member.srvr_count == srvr_count
    assert len(member.admin.connections) == 1


async def test_stats_are_refreshed_periodically_by_srvr(member: FakeMember) -> None:
    await member.wait_for_admin_polling()
    srvr_count = member.srvr_count
    member.clock.offset += STATS_MAX_AGE
    member.srvr = member.srvr.replace("Node count: 5", "Node count: 6")
    report = await member.poll()
    assert report.znodes == 6
    assert member.srvr_count == srvr_count + 1
    assert (await member.poll()).znodes == 6
    assert member.srvr_count == srvr_count + 2, "changing stats are read at every poll"


@pytest.mark.parametrize(
    "reply",
    [
        {"is_leader": False, "leader_id": 2, "error": None},
        {"command": "leader", "error": "This ZooKeeper instance is not currently serving requests"},
    ],
    ids=["role changed", "not serving"],
)
async def test_unexpected_adminserver_reply_triggers_srvr_in_the_same_poll(
    member: FakeMember, reply: dict[str, object]
) -> None:
    await member.wait_for_admin_polling()
    member.admin.reply = reply
    member.srvr = NOT_SERVING
    assert (await member.poll()).mode is ServerMode.LOOKING


async def test_silent_adminserver_is_given_up_before_the_evidence_is_stale(member, monkeypatch):
    await member.wait_for_admin_polling()
    member.admin.reply = None
    member.srvr = NOT_SERVING
    monkeypatch.undo()  # restores the real reply timeouts

    with mock.patch.object(role_poller, "asyncio", wraps=asyncio) as spy:
        report = await member.poll()

    assert report.mode is ServerMode.LOOKING
    spy.timeout.assert_called_once()
    (seconds,) = spy.timeout.call_args.args
    assert seconds < EVIDENCE_MAX_AGE


async def test_changed_leader_id_triggers_srvr(member: FakeMember) -> None:
    member.srvr = member.srvr.replace("Mode: leader", "Mode: follower")
    member.admin.reply = {"is_leader": False, "leader_id": 2, "error": None}
    async with asyncio.timeout(DEADLINE):
        while member.admin.request_count < 2:
            assert (await member.poll()).mode is ServerMode.FOLLOWER
            await asyncio.sleep(0.01)
    srvr_count = member.srvr_count
    member.admin.reply = {"is_leader": False, "leader_id": 3, "error": None}
    await member.poll()
    assert member.srvr_count == srvr_count + 1


async def test_stopped_server_is_unreachable(member: FakeMember) -> None:
    await member.wait_for_admin_polling()
    member.admin.close()
    member.server.close()
    assert (await member.poll()).mode is ServerMode.UNREACHABLE


async def test_close_does_not_wait_for_a_connection_to_the_adminserver(member, monkeypatch):
    dialing, released, finished = threading.Event(), threading.Event(), threading.Event()
    dial = member.dialer.dial

    def dial_slowly(pod, port, timeout):
        if port == DEFAULT_ADMIN_PORT:
            dialing.set()
            released.wait(DEADLINE)
            finished.set()
            raise DialError("timed out")
        return dial(pod, port, timeout)

    monkeypatch.setattr(member.dialer, "dial", dial_slowly)
    await member.poll()
    await member.poll()
    await wait_until(dialing.is_set)
    member.members.close(2 * DEADLINE)
    assert not finished.is_set()
    released.set()


async def test_safety_poll_always_uses_srvr(member: FakeMember) -> None:
    await member.wait_for_admin_polling()
    srvr_count, admin_count = member.srvr_count, member.admin.request_count
    assert (await member.members.poll(ENSEMBLE, POD, detail=False)).mode is ServerMode.LEADER
    assert (member.srvr_count, member.admin.request_count) == (srvr_count + 1, admin_count)


async def test_missing_adminserver_falls_back_to_srvr_and_is_not_redialed(member: FakeMember) -> None:
    del member.dialer.admin_addresses["zk-0"]
    for count in range(1, 8):
        assert (await member.poll()).mode is ServerMode.LEADER
        assert member.srvr_count == count
        await asyncio.sleep(0.02)
    assert len(member.dialer.dialed) <= 7 + 1


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (b"", ParseFailure.INCOMPLETE),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 36\r\n\r\n{", ParseFailure.INCOMPLETE),
        (b'HTTP/1.1 200 OK\r\ncontent-length: 36\r\n\r\n{"is_leader": false, "leader_id": 3}\n', LeaderReply(False, 3)),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]", ParseFailure.INVALID),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{]", ParseFailure.INVALID),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", ParseFailure.INVALID),
        (b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", ParseFailure.INVALID),
        (b"x" * 70_000, ParseFailure.INVALID),
    ],
)
def test_parse_leader_reply_handles_partial_and_invalid_responses(reply: bytes, expected: object) -> None:
    assert parse_leader_reply(reply) == expected
    assert type(parse_leader_reply(reply)) is type(expected)


@pytest.fixture(scope="module")
def servers(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[LocalEnsemble]:
    servers = LocalEnsemble(distribution, tmp_path_factory.mktemp("role-poller"), 3, admin=True)
    try:
        yield servers
    finally:
        servers.stop()


@pytest.mark.cluster
async def test_real_servers_report_leader_over_one_connection(servers: LocalEnsemble) -> None:
    members = PodMemberClient(LoopbackDialer(servers.addresses), OffsetClock())
    pods = [make_pod(name) for name in servers.hosts]
    modes: list[ServerMode] = []
    try:
        async with asyncio.timeout(CLUSTER_DEADLINE):
            while sorted(modes) != [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]:
                await asyncio.sleep(0.1)
                modes = [report.mode for report in await asyncio.gather(*(members.poll(ENSEMBLE, p) for p in pods))]
    finally:
        members.close(1.0)
    leader_id = modes.index(ServerMode.LEADER) + 1
    for host, mode in zip(servers.hosts.values(), modes, strict=True):
        _, connection = await asyncio.get_running_loop().create_connection(AdminConnection, host, DEFAULT_ADMIN_PORT)
        replies = [await connection.query_leader(10) for _ in range(3)]
        assert replies == [LeaderReply(mode is ServerMode.LEADER, leader_id)] * 3
        connection.close()
