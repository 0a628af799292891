"""Tests for finding a member's server ID from requests that are sent anyway."""

import json
import random
import socket
from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.fake_executor import FakeExecutor
from tests.unit.clients.zookeeper.servers import (
    LoopbackDialer,
    ServerFactory,
    load_reply,
    make_disabled_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.server_id import ServerIdentity, identity_from_session, parse_configuration
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success
from zktui.core.zookeeper.types import EnsembleConfig, Server

NAMES = ("zk-0", "zk-1", "zk-2")
CONFIG_TEMPLATE = (
    "server.{0}=0.0.0.0:2888:3888\nserver.{1}=zk-b-svc:2888:3888\nserver.{2}=zk-c-svc:2888:3888\nversion={3}"
)


class Harness:
    """Members that have `conf` disabled, with mocked sessions."""

    def __init__(self, make_server: ServerFactory, monkeypatch: pytest.MonkeyPatch) -> None:
        self._make_server = make_server
        self.ids = dict(zip(NAMES, (1, 2, 3), strict=True))
        self.config_text = CONFIG_TEMPLATE.format(1, 2, 3, "100000000")
        self.legacy = False
        """Whether the servers run ZooKeeper 3.4."""
        self.has_quorum = True
        self.opened: list[str] = []
        monkeypatch.setattr(voters, "ZooKeeperSession", self._make_session)
        self.dialer = LoopbackDialer(
            dict.fromkeys(NAMES, make_server(reply_with({b"conf": make_disabled_reply("conf")})).address)
        )
        self.executor = FakeExecutor()
        self.members = PodMemberClient(self.dialer, RealClock(), executor=self.executor)
        self.pods = [make_pod(name, started=1000.0) for name in NAMES]

    def _make_session(self, _: object, pod: Any, port: int) -> Any:
        def open_(_: float) -> None:
            if not self.has_quorum:
                raise SessionLostError("it takes no sessions")
            self.opened.append(pod.name)

        def call(*_: object) -> tuple[bytes, Mock]:
            if self.legacy:
                raise RequestRejectedError("it is gone", no_node=True)
            return self.config_text.encode(), Mock(mtime=2_000_000)

        # Session IDs are signed on the wire.
        session_id = int.from_bytes(bytes((self.ids[pod.name] & 0xFF, *b"1234567")), signed=True)
        return Mock(is_alive=False, id=(session_id, b""), open=open_, call=call)

    def enable_conf(self, name: str, myid: int) -> None:
        """Make this member answer `conf`."""
        text = f"clientPort=2181\nserverId={myid}\nelectionPort=3888\nmembership: \n{self.config_text}"
        self.dialer.addresses[name] = self._make_server(reply_with({b"conf": text})).address

    async def read_config(self) -> EnsembleConfig:
        reply = await self.members.read_config(make_ensemble(), self.pods)
        assert isinstance(reply, Success), reply
        return reply.value

    async def read_server_ids(self) -> list[int | None]:
        config = await self.read_config()
        servers = [config.find_server(pod, self.pods) for pod in self.pods]
        return [server.myid if server is not None else None for server in servers]


@pytest.fixture
async def harness(make_server: ServerFactory, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Harness]:
    harness = Harness(make_server, monkeypatch)
    yield harness
    harness.members.close(1.0)


async def test_server_id_is_derived_from_session_id(harness: Harness) -> None:
    """Every member returns the leader's copy of the membership, so the 0.0.0.0 line is the leader's, not its own."""
    assert await harness.read_server_ids() == [1, 2, 3]
    assert sorted(harness.opened) == list(NAMES)
    assert sorted(harness.dialer.dialed) == list(NAMES), "each member is dialed once, for conf"
    assert [server.host for server in (await harness.read_config()).servers] == ["zk-0", "zk-b-svc", "zk-c-svc"]


async def test_server_id_is_cached_until_restart_even_without_quorum(harness: Harness) -> None:
    assert await harness.read_server_ids() == [1, 2, 3]
    harness.pods[2] = replace(harness.pods[2], restarts=1)  # it may have restarted with another server's data
    harness.has_quorum = False
    harness.pods.append(make_pod("zk-9", started=1000.0))
    harness.enable_conf("zk-9", 9)
    config = await harness.read_config()
    assert config.server_ids == {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-9": 9}
    assert config.find_server(harness.pods[2], harness.pods) == config.servers[2], (
        "matched to server 3 until its ID is known"
    )


@pytest.mark.parametrize(
    ("ids", "expected"),
    [
        ((254, 255, 128), [254, 255, 128]),
        ((256, 257, 300), [256, 257, 300]),
        ((1, 257, 3), [None, None, 3]),
    ],
)
async def test_large_server_ids_are_matched_by_low_byte(
    harness: Harness, ids: tuple[int, int, int], expected: list[int | None]
) -> None:
    harness.ids = dict(zip(NAMES, ids, strict=True))
    harness.config_text = CONFIG_TEMPLATE.format(*ids, "0")
    assert await harness.read_server_ids() == expected


async def test_myid_file_resolves_ambiguous_low_byte(harness: Harness) -> None:
    """The servers run ZooKeeper 3.4, whose membership is read from zoo.cfg."""
    harness.legacy = True
    harness.ids = dict(zip(NAMES, (1, 257, 3), strict=True))
    lines = CONFIG_TEMPLATE.format(1, 257, 3, "").replace("0.0.0.0", "zk-a-svc").replace("version=", "dataDir=/data")
    harness.executor.files = dict.fromkeys(NAMES, lines)
    harness.executor.myids = {name: f"{myid}\n" for name, myid in harness.ids.items()}
    assert await harness.read_server_ids() == [1, 257, 3]
    assert sorted(command[0] for command in harness.executor.commands) == [*NAMES], "myid needs no exec of its own"


async def test_adminserver_provides_id_when_sessions_are_rejected(harness: Harness, make_server: ServerFactory) -> None:
    commands: list[bytes] = []

    def serve_admin(_: bytes, sock: socket.socket) -> bytes:
        with sock.makefile("rb") as lines:
            commands.append(lines.readline().split(b"/")[-2].split()[0])
            assert all(line.strip() for line in iter(lines.readline, b"\r\n"))
        body = {"server_id": 3, "error": None} if commands[-1] == b"configuration" else {"error": "Unknown command"}
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(body).encode()

    harness.dialer.admin_addresses = {"zk-2": make_server(serve_admin).address}
    harness.has_quorum = False
    harness.enable_conf("zk-0", 1)
    for _ in range(3):
        assert (await harness.read_config()).server_ids == {"uid-zk-0": 1, "uid-zk-2": 3}
    assert commands.count(b"configuration") == 1, "the ID is cached while the server runs"


def test_high_byte_of_session_id_identifies_server() -> None:
    rng = random.Random(16)
    for _ in range(1000):
        servers = [Server(myid, "") for myid in rng.sample(range(1, 1000), 5)]
        myid = rng.choice(servers).myid
        session_id = (myid & 0xFF) << 56 | rng.getrandbits(56)
        identity = identity_from_session(session_id - (1 << 64) * rng.choice((0, session_id >> 63)))
        same_low_byte = [server.myid for server in servers if server.myid % 256 == myid % 256]
        assert identity.resolve(servers) == (myid if same_low_byte == [myid] else None)
        assert identity.with_fallback(ServerIdentity(myid)).resolve(servers) == myid


@pytest.mark.parametrize("text", ["", "{", "[]", "null", '{"server_id": "1"}', '{"server_id": true}', '{"error": "x"}'])
def test_invalid_adminserver_configuration_yields_no_identity(text: str) -> None:
    assert parse_configuration(text.encode()) == ServerIdentity()


def test_conf_has_server_id_in_every_release() -> None:
    for version in ("3.4.14", "3.5.10", "3.6.4", "3.9.4"):
        assert "serverId=1" in load_reply(f"conf-{version}")
