"""Which server a member is, by what is asked of it anyway."""

from __future__ import annotations

import json
import random
import socket
from collections.abc import AsyncIterator, Callable
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from tests.unit.clients.zookeeper.admin.test_zoo_cfg import Containers
from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, Scripted, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import closed, recorded, saying
from zktui.clients.zookeeper.admin.server_id import ServerIdentity, identity_from_session, parse_configuration
from zktui.clients.zookeeper.membership import voters
from zktui.clients.zookeeper.protocol.types import RequestRejectedError, SessionLostError
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import Success
from zktui.core.zookeeper.types import EnsembleConfig, Server

Make = Callable[[Callable[[bytes, socket.socket], bytes | None]], Scripted]
NAMES = ("zk-0", "zk-1", "zk-2")
SHOWN = "server.{0}=0.0.0.0:2888:3888\nserver.{1}=zk-b-svc:2888:3888\nserver.{2}=zk-c-svc:2888:3888\nversion={3}"


class Bench:
    """Members that answer no `conf`; sessions to them are played."""

    def __init__(self, scripted: Make, monkeypatch: pytest.MonkeyPatch) -> None:
        self._scripted = scripted
        self.ids = dict(zip(NAMES, (1, 2, 3), strict=True))
        self.shown = SHOWN.format(1, 2, 3, "100000000")
        self.old = False
        """They are of ZooKeeper 3.4."""
        self.quorum = True
        self.opened: list[str] = []
        monkeypatch.setattr(voters, "ZooKeeperSession", self._session)
        self.dialer = LoopbackDialer(dict.fromkeys(NAMES, scripted(saying({b"conf": closed("conf")})).address))
        self.containers = Containers()
        self.members = PodMemberClient(self.dialer, RealClock(), executor=self.containers)
        self.pods = [make_pod(name, started=1000.0) for name in NAMES]

    def _session(self, _: object, pod: Any, port: int) -> Any:
        def open_(_: float) -> None:
            if not self.quorum:
                raise SessionLostError("it takes no sessions")
            self.opened.append(pod.name)

        def call(*_: object) -> tuple[bytes, Mock]:
            if self.old:
                raise RequestRejectedError("it is gone", no_node=True)
            return self.shown.encode(), Mock(mtime=2_000_000)

        # A signed number, as it comes over the wire.
        session = int.from_bytes(bytes((self.ids[pod.name] & 0xFF, *b"1234567")), signed=True)
        return Mock(alive=False, id=(session, b""), open=open_, call=call)

    def open_conf(self, name: str, myid: int) -> None:
        """This one answers `conf`."""
        text = f"clientPort=2181\nserverId={myid}\nelectionPort=3888\nmembership: \n{self.shown}"
        self.dialer.addresses[name] = self._scripted(saying({b"conf": text})).address

    async def config(self) -> EnsembleConfig:
        reply = await self.members.read_config(make_ensemble(), self.pods)
        assert isinstance(reply, Success), reply
        return reply.value

    async def servers(self) -> list[int | None]:
        config = await self.config()
        found = [config.find_server(pod, self.pods) for pod in self.pods]
        return [server.myid if server is not None else None for server in found]


@pytest.fixture
async def bench(scripted: Make, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Bench]:
    bench = Bench(scripted, monkeypatch)
    yield bench
    bench.members.close(1.0)


async def test_the_session_that_is_opened_anyway_tells_it(bench: Bench) -> None:
    """Each shows the membership as the leader has it, whose own line is 0.0.0.0: not that of who shows it."""
    assert await bench.servers() == [1, 2, 3]
    assert sorted(bench.opened) == list(NAMES)
    assert set(bench.dialer.dialled) == set(NAMES) and len(bench.dialer.dialled) == 3, "conf alone was asked beside it"
    assert [server.host for server in (await bench.config()).servers] == ["zk-0", "zk-b-svc", "zk-c-svc"]


async def test_what_it_has_told_holds_while_it_runs_also_without_a_quorum(bench: Bench) -> None:
    assert await bench.servers() == [1, 2, 3]
    bench.pods[2] = replace(bench.pods[2], restarts=1)  # this one's next start may be another's data
    bench.quorum = False
    bench.pods.append(make_pod("zk-9", started=1000.0))
    bench.open_conf("zk-9", 9)
    config = await bench.config()
    assert config.server_ids == {"uid-zk-0": 1, "uid-zk-1": 2, "uid-zk-9": 9}
    assert config.find_server(bench.pods[2], bench.pods) == config.servers[2], "its seat is the third's until it tells"


@pytest.mark.parametrize(
    ("ids", "known"),
    [
        ((254, 255, 128), [254, 255, 128]),
        ((256, 257, 300), [256, 257, 300]),
        ((1, 257, 3), [None, None, 3]),
    ],
)
async def test_of_large_ids_a_session_has_the_low_byte(
    bench: Bench, ids: tuple[int, int, int], known: list[int | None]
) -> None:
    bench.ids = dict(zip(NAMES, ids, strict=True))
    bench.shown = SHOWN.format(*ids, "0")
    assert await bench.servers() == known


async def test_where_the_byte_is_not_enough_the_file_myid_tells(bench: Bench) -> None:
    """ZooKeeper 3.4, whose membership is read from zoo.cfg."""
    bench.old = True
    bench.ids = dict(zip(NAMES, (1, 257, 3), strict=True))
    lines = SHOWN.format(1, 257, 3, "").replace("0.0.0.0", "zk-a-svc").replace("version=", "dataDir=/data")
    bench.containers.files = dict.fromkeys(NAMES, lines)
    bench.containers.myids = {name: f"{myid}\n" for name, myid in bench.ids.items()}
    assert await bench.servers() == [1, 257, 3]
    read = sorted(ran[0] for ran in bench.containers.ran if ran[2:] == ("cat", "/data/myid"))
    assert read == ["zk-0", "zk-1"], "the third is known by its session"


async def test_admin_server_tells_it_of_one_that_gives_no_session(bench: Bench, scripted: Make) -> None:
    asked: list[bytes] = []

    def admin(_: bytes, sock: socket.socket) -> bytes:
        with sock.makefile("rb") as lines:
            asked.append(lines.readline().split(b"/")[-2].split()[0])
            assert all(line.strip() for line in iter(lines.readline, b"\r\n"))
        told = {"server_id": 3, "error": None} if asked[-1] == b"configuration" else {"error": "Unknown command"}
        return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(told).encode()

    bench.dialer.admin = {"zk-2": scripted(admin).address}
    bench.quorum = False
    bench.open_conf("zk-0", 1)
    for _ in range(3):
        assert (await bench.config()).server_ids == {"uid-zk-0": 1, "uid-zk-2": 3}
    assert asked.count(b"configuration") == 1, "an id does not change while its server runs"


def test_a_session_s_id_begins_with_the_server_s() -> None:
    rng = random.Random(16)
    for _ in range(1000):
        servers = [Server(myid, "") for myid in rng.sample(range(1, 1000), 5)]
        myid = rng.choice(servers).myid
        session = (myid & 0xFF) << 56 | rng.getrandbits(56)
        who = identity_from_session(session - (1 << 64) * rng.choice((0, session >> 63)))
        alike = [server.myid for server in servers if server.myid % 256 == myid % 256]
        assert who.resolve(servers) == (myid if alike == [myid] else None)
        assert who.with_fallback(ServerIdentity(myid)).resolve(servers) == myid


@pytest.mark.parametrize("text", ["", "{", "[]", "null", '{"server_id": "1"}', '{"server_id": true}', '{"error": "x"}'])
def test_what_admin_server_does_not_say_is_not_known(text: str) -> None:
    assert parse_configuration(text.encode()) == ServerIdentity()


def test_conf_tells_it_in_every_version() -> None:
    for version in ("3.4.14", "3.5.10", "3.6.4", "3.9.4"):
        assert "serverId=1" in recorded(f"conf-{version}")
