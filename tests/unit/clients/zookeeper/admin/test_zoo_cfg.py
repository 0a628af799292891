"""Membership of ZooKeeper 3.4, which its servers tell to nobody: read from the zoo.cfg that they were started with."""

from __future__ import annotations

import socket
from collections.abc import AsyncIterator, Callable, Sequence

import pytest

from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, Scripted, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import recorded, saying
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EnsembleConfig

Make = Callable[[Callable[[bytes, socket.socket], bytes | None]], Scripted]

PS = (
    "UID          PID    PPID  C STIME TTY          TIME CMD\n"
    "zookeep+       1       0  0 20:00 ?        00:00:00 sh -c start-zookeeper --servers=3\n"
    "zookeep+       7       1  1 20:00 ?        00:00:09 java -cp /usr/lib org.apache.zookeeper.server.quorum."
    "QuorumPeerMain /opt/zookeeper/bin/../conf/zoo.cfg\n"
)
ZOO_CFG = (
    "clientPort=2181\ndataDir=/var/lib/zookeeper/data\nautopurge.purgeInteval=12\n"
    "server.1=zk-0.zk-hs.default.svc.cluster.local:2888:3888\n"
    "server.2=zk-1.zk-hs.default.svc.cluster.local:2888:3888\n"
    "server.3 = zk-2.zk-hs.default.svc.cluster.local:2888:3888:observer\n"
)


class Containers:
    """What commands in containers print; `files` by pod name."""

    def __init__(self) -> None:
        self.files: dict[str, str] = {f"zk-{n}": ZOO_CFG for n in range(3)}
        self.myids: dict[str, str] = {}
        """The file `myid` in /data, by pod name."""
        self.denied = False
        self.written = 1_000
        """When the file was written, in wall seconds."""
        self.ran: list[tuple[str, ...]] = []

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        self.ran.append((pod.name, container, *command))
        if self.denied:
            return Rejection(403, "Forbidden", "pods/exec is forbidden", 0.0)
        if command[0] == "ps":
            return Success(ExecResult(PS, "", 0), 0.0)
        if command[-1] == "/data/myid":
            return Success(ExecResult(self.myids[pod.name] if command[0] == "cat" else f"{self.written}\n", "", 0), 0.0)
        assert command[-1] == "/opt/zookeeper/bin/../conf/zoo.cfg"
        if command[0] == "stat":
            return Success(ExecResult(f"{self.written}\n", "", 0), 0.0)
        if pod.name not in self.files:
            return Success(ExecResult("", "cat: zoo.cfg: No such file or directory\n", 1), 0.0)
        return Success(ExecResult(self.files[pod.name], "", 0), 0.0)


class Bench:
    def __init__(self, scripted: Make) -> None:
        self.scripted = scripted
        self.dialer = LoopbackDialer({})
        self.containers = Containers()
        self.members = PodMemberClient(self.dialer, RealClock(), executor=self.containers)
        self.pods = [make_pod(f"zk-{n}", started=998.0) for n in range(3)]

    def serve(self, version: str, *names: str) -> None:
        for name in names or ("zk-0", "zk-1", "zk-2"):
            conf = recorded("conf-3.4.14").replace("serverId=1", f"serverId={int(name[-1]) + 1}")
            replies = {b"srvr": recorded(f"srvr-{version}-follower"), b"conf": conf}
            self.dialer.addresses[name] = self.scripted(saying(replies)).address

    async def config(self) -> Reply[EnsembleConfig]:
        return await self.members.read_config(make_ensemble(), self.pods)


@pytest.fixture
async def bench(scripted: Make) -> AsyncIterator[Bench]:
    bench = Bench(scripted)
    yield bench
    bench.members.close(1.0)


async def test_it_is_what_the_servers_were_started_with(bench: Bench) -> None:
    bench.serve("3.4.14")
    reply = await bench.config()
    assert isinstance(reply, Success), reply
    assert (reply.value.source, [s.myid for s in reply.value.servers]) == ("zoo.cfg", [1, 2, 3])
    assert [s.myid for s in reply.value.voters] == [1, 2]
    assert reply.value.find_server(bench.pods[1], bench.pods) == reply.value.servers[1]
    assert reply.value.at == reply.at
    bench.containers.ran.clear()
    again = await bench.config()
    assert isinstance(again, Success)
    assert bench.containers.ran == [], "what a server was started with does not change"


async def test_a_file_that_was_changed_since_is_not_what_the_server_counts(bench: Bench) -> None:
    """As a mounted ConfigMap is, when the ensemble is to grow."""
    bench.serve("3.4.14")
    bench.containers.written = 1_100
    reply = await bench.config()
    assert isinstance(reply, NoResponse)
    assert reply.error.endswith("zoo.cfg: it was changed after the server had read it")


async def test_each_counts_by_its_own_file(bench: Bench) -> None:
    bench.serve("3.4.14")
    bench.containers.files["zk-2"] = ZOO_CFG.replace(":observer", "")
    reply = await bench.config()
    assert isinstance(reply, Success), reply
    counts = reply.value.voter_views or {}
    assert [sorted(counts[pod.uid].voters) for pod in bench.pods] == [[1, 2], [1, 2], [1, 2, 3]]
    assert [s.myid for s in reply.value.voters] == [1, 2, 3], "whoever is a voter for one of them is one"


async def test_one_that_can_t_be_read_leaves_the_others_word(bench: Bench) -> None:
    bench.serve("3.4.14")
    del bench.containers.files["zk-1"]
    assert isinstance(await bench.config(), Success)


async def test_its_own_line_may_be_any_address(bench: Bench) -> None:
    bench.serve("3.4.14")
    for number in range(3):
        host = f"zk-{number}.zk-hs.default.svc.cluster.local"
        bench.containers.files[f"zk-{number}"] = ZOO_CFG.replace(host, "0.0.0.0")
    reply = await bench.config()
    assert isinstance(reply, Success), reply
    assert all(reply.value.find_server(pod, bench.pods) is not None for pod in bench.pods)


async def test_it_says_why_when_nobody_may_look(bench: Bench) -> None:
    bench.serve("3.4.14")
    bench.containers.denied = True
    reply = await bench.config()
    assert isinstance(reply, NoResponse)
    told = "zk-0, zk-1, zk-2: ZooKeeper 3.4.x does not report its voters; zoo.cfg: pods/exec is forbidden"
    assert reply.error == told


async def test_without_a_quorum_the_version_of_before_counts(bench: Bench) -> None:
    bench.serve("3.4.14")
    assert isinstance(await bench.config(), Success)
    looking = {b"srvr": "This ZooKeeper instance is not currently serving requests\n"}
    for pod in bench.pods:
        bench.dialer.addresses[pod.name] = bench.scripted(saying(looking)).address
    assert isinstance(await bench.config(), Success)
