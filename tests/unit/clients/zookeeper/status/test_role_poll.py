"""Quiet members are asked for their role over connections that stay, and by `srvr` wherever that leaves a doubt."""

from __future__ import annotations

import asyncio
import json
import socket
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE, DEADLINE
from tests.unit.clients.zookeeper.servers import (
    LoopbackDialer,
    Scripted,
    ZooKeepers,
    left_behind,
    make_ensemble,
    make_pod,
)
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.clients.zookeeper.status.role_poll import STATS_MAX_AGE, AdminConnection, LeaderReply, parse_leader_reply
from zktui.core.discovery.client_ports import DEFAULT_ADMIN_PORT
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, MemberReport, ServerMode
from zktui.demo.kubelet import zk_distribution

REPLIES = Path(__file__).parents[1] / "replies"
ENSEMBLE, POD = make_ensemble(), make_pod("zk-0")


class Clock:
    """Real seconds, and those that were skipped."""

    def __init__(self) -> None:
        self.skipped = 0.0

    def now(self) -> float:
        return time.monotonic() + self.skipped

    def timestamp(self) -> float:
        return time.time()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


class AdminServer:
    """Answers every request on a connection with `says`; silent while that is None."""

    def __init__(self) -> None:
        self.says: dict[str, object] | None = {"is_leader": True, "leader_id": 1, "error": None}
        self.asked = 0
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
                self.asked += 1
                if self.says is not None:
                    body = json.dumps(self.says).encode()
                    sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body))
                    sock.sendall(body)

    def close(self) -> None:
        for sock in (self._listener, *self.connections):
            with suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()


class Member:
    """One server with both its ports, and who looks at it."""

    def __init__(self) -> None:
        self.clock = Clock()
        self.admin = AdminServer()
        self.srvr = (REPLIES / "srvr-3.9.4-leader.txt").read_text()
        self.server = Scripted(lambda word, _: self.srvr.encode() if word == b"srvr" else None)
        self.dialer = LoopbackDialer({"zk-0": self.server.address})
        self.dialer.admin["zk-0"] = self.admin.address
        self.members = PodMemberClient(self.dialer, self.clock)

    @property
    def words(self) -> int:
        return self.server.asked.count(b"srvr")

    async def look(self) -> MemberReport:
        report, reached = await self.members.poll_for_display(ENSEMBLE, POD, detail=False)
        assert reached
        return report

    async def settled(self) -> None:
        """Look until it is asked over the connection that stays."""
        async with asyncio.timeout(DEADLINE):
            while not self.admin.asked:
                assert (await self.look()).mode is ServerMode.LEADER
                await asyncio.sleep(0.01)

    def close(self) -> None:
        self.members.close(1.0)
        self.server.close()
        self.admin.close()


@pytest.fixture
async def member() -> AsyncIterator[Member]:
    before = set(threading.enumerate())
    member = Member()
    yield member
    member.close()
    assert [name for name in left_behind(before) if name.startswith("zk-")] == []


async def test_a_quiet_member_is_asked_over_one_connection_and_its_report_is_as_old_as_that_answer(
    member: Member,
) -> None:
    await member.settled()
    words = member.words
    for _ in range(5):
        asked = member.clock.now()
        report = await member.look()
        assert (report.mode, report.znodes, report.source) == (ServerMode.LEADER, 5, "srvr")
        assert report.at >= asked
        assert report.metrics_age == STATS_MAX_AGE, "only its role was asked for"
    assert member.words == words
    assert len(member.admin.connections) == 1


async def test_its_figures_are_asked_for_by_the_clients_port_from_time_to_time(member: Member) -> None:
    await member.settled()
    words = member.words
    member.clock.skipped += STATS_MAX_AGE
    member.srvr = member.srvr.replace("Node count: 5", "Node count: 6")
    report = await member.look()
    assert (report.znodes, report.metrics_age) == (6, 0.0)
    assert member.words == words + 1
    assert (await member.look()).znodes == 6
    assert member.words == words + 2, "what changes is asked for each time"


@pytest.mark.parametrize(
    "says",
    [
        {"is_leader": False, "leader_id": 2, "error": None},
        {"command": "leader", "error": "This ZooKeeper instance is not currently serving requests"},
        None,
    ],
    ids=["another role", "not serving", "silent"],
)
async def test_whatever_else_it_says_it_is_asked_by_srvr_at_once(
    member: Member, says: dict[str, object] | None
) -> None:
    await member.settled()
    member.admin.says = says
    member.srvr = "This ZooKeeper instance is not currently serving requests\n"
    asked = member.clock.now()
    assert (await member.look()).mode is ServerMode.LOOKING
    assert member.clock.now() - asked < EVIDENCE_MAX_AGE


async def test_another_leader_of_the_same_follower_is_a_doubt(member: Member) -> None:
    member.srvr = member.srvr.replace("Mode: leader", "Mode: follower")
    member.admin.says = {"is_leader": False, "leader_id": 2, "error": None}
    async with asyncio.timeout(DEADLINE):
        while member.admin.asked < 2:
            assert (await member.look()).mode is ServerMode.FOLLOWER
            await asyncio.sleep(0.01)
    words = member.words
    member.admin.says = {"is_leader": False, "leader_id": 3, "error": None}
    await member.look()
    assert member.words == words + 1


async def test_a_server_that_ended_is_not_taken_for_one_that_serves(member: Member) -> None:
    await member.settled()
    member.admin.close()
    member.server.close()
    assert (await member.look()).mode is ServerMode.UNREACHABLE


async def test_who_is_to_be_evicted_is_always_asked_by_srvr(member: Member) -> None:
    await member.settled()
    words, asked = member.words, member.admin.asked
    assert (await member.members.poll(ENSEMBLE, POD, detail=False)).mode is ServerMode.LEADER
    assert (member.words, member.admin.asked) == (words + 1, asked)


async def test_without_an_adminserver_it_is_asked_by_srvr_and_that_port_is_left_alone(member: Member) -> None:
    del member.dialer.admin["zk-0"]
    for count in range(1, 8):
        assert (await member.look()).mode is ServerMode.LEADER
        assert member.words == count
        await asyncio.sleep(0.02)
    assert len(member.dialer.dialled) <= 7 + 1


@pytest.mark.parametrize(
    ("reply", "told"),
    [
        (b"", None),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 36\r\n\r\n{", None),
        (b'HTTP/1.1 200 OK\r\ncontent-length: 36\r\n\r\n{"is_leader": false, "leader_id": 3}\n', LeaderReply(False, 3)),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]", False),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{]", False),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", False),
        (b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", False),
        (b"x" * 70_000, False),
    ],
)
def test_replies_are_read_as_far_as_they_are_understood(reply: bytes, told: object) -> None:
    assert parse_leader_reply(reply) == told
    assert type(parse_leader_reply(reply)) is type(told)


@pytest.fixture(scope="module")
def servers(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ZooKeepers]:
    servers = ZooKeepers(distribution, tmp_path_factory.mktemp("standing"), 3, admin=True)
    try:
        yield servers
    finally:
        servers.stop()


@pytest.mark.cluster
async def test_real_servers_say_whom_they_follow_over_one_connection(servers: ZooKeepers) -> None:
    members = PodMemberClient(LoopbackDialer(servers.addresses), Clock())
    pods = [make_pod(name) for name in servers.hosts]
    modes: list[ServerMode] = []
    try:
        async with asyncio.timeout(CLUSTER_DEADLINE):
            while sorted(modes) != [ServerMode.FOLLOWER, ServerMode.FOLLOWER, ServerMode.LEADER]:
                await asyncio.sleep(0.1)
                modes = [report.mode for report in await asyncio.gather(*(members.poll(ENSEMBLE, p) for p in pods))]
    finally:
        members.close(1.0)
    leader = modes.index(ServerMode.LEADER) + 1
    for host, mode in zip(servers.hosts.values(), modes, strict=True):
        _, line = await asyncio.get_running_loop().create_connection(AdminConnection, host, DEFAULT_ADMIN_PORT)
        assert [await line.query_leader(10) for _ in range(3)] == [LeaderReply(mode is ServerMode.LEADER, leader)] * 3
        line.close()
