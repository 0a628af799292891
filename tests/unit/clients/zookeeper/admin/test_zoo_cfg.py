"""Tests for reading the membership from zoo.cfg, because ZooKeeper 3.4 servers do not report it."""

from collections.abc import AsyncIterator

import pytest

from tests.unit.clients.zookeeper.fake_executor import (
    ZOO_CFG,
    FakeExecutor,
)
from tests.unit.clients.zookeeper.servers import (
    LoopbackDialer,
    ServerFactory,
    load_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import NoResponse, Reply, Success
from zktui.core.zookeeper.types import EnsembleConfig


class Harness:
    def __init__(self, make_server: ServerFactory) -> None:
        self.make_server = make_server
        self.dialer = LoopbackDialer({})
        self.executor = FakeExecutor()
        self.members = PodMemberClient(self.dialer, RealClock(), executor=self.executor)
        self.pods = [make_pod(f"zk-{n}", started=998.0) for n in range(3)]

    def serve(self, version: str, *names: str) -> None:
        for name in names or ("zk-0", "zk-1", "zk-2"):
            conf = load_reply("conf-3.4.14").replace("serverId=1", f"serverId={int(name[-1]) + 1}")
            replies = {b"srvr": load_reply(f"srvr-{version}-follower"), b"conf": conf}
            self.dialer.addresses[name] = self.make_server(reply_with(replies)).address

    async def read_config(self) -> Reply[EnsembleConfig]:
        return await self.members.read_config(make_ensemble(), self.pods)


@pytest.fixture
async def harness(make_server: ServerFactory) -> AsyncIterator[Harness]:
    harness = Harness(make_server)
    yield harness
    harness.members.close(1.0)


async def test_membership_is_read_from_zoo_cfg_once(harness: Harness) -> None:
    harness.serve("3.4.14")
    reply = await harness.read_config()
    assert isinstance(reply, Success), reply
    assert (reply.value.source, [s.myid for s in reply.value.servers]) == ("zoo.cfg", [1, 2, 3])
    assert [s.myid for s in reply.value.voters] == [1, 2]
    assert reply.value.find_server(harness.pods[1], harness.pods) == reply.value.servers[1]
    assert reply.value.at == reply.at
    harness.executor.commands.clear()
    again = await harness.read_config()
    assert isinstance(again, Success)
    assert harness.executor.commands == [], "zoo.cfg is cached until the server restarts"


async def test_zoo_cfg_modified_after_start_is_not_trusted(harness: Harness) -> None:
    """A mounted ConfigMap changes like this before the ensemble is scaled up."""
    harness.serve("3.4.14")
    harness.executor.mtime = 1_100
    reply = await harness.read_config()
    assert isinstance(reply, NoResponse)
    assert "zoo.cfg: modified" in reply.error


async def test_each_voter_view_comes_from_own_zoo_cfg(harness: Harness) -> None:
    harness.serve("3.4.14")
    harness.executor.files["zk-2"] = ZOO_CFG.replace(":observer", "")
    reply = await harness.read_config()
    assert isinstance(reply, Success), reply
    views = reply.value.voter_views or {}
    assert [sorted(views[pod.uid].voters) for pod in harness.pods] == [[1, 2], [1, 2], [1, 2, 3]]
    assert [s.myid for s in reply.value.voters] == [1, 2, 3], "a voter in any view counts as a voter"


async def test_one_unreadable_zoo_cfg_does_not_fail_read(harness: Harness) -> None:
    harness.serve("3.4.14")
    del harness.executor.files["zk-1"]
    assert isinstance(await harness.read_config(), Success)


async def test_own_server_line_may_use_wildcard_address(harness: Harness) -> None:
    harness.serve("3.4.14")
    for ordinal in range(3):
        host = f"zk-{ordinal}.zk-hs.default.svc.cluster.local"
        harness.executor.files[f"zk-{ordinal}"] = ZOO_CFG.replace(host, "0.0.0.0")
    reply = await harness.read_config()
    assert isinstance(reply, Success), reply
    assert all(reply.value.find_server(pod, harness.pods) is not None for pod in harness.pods)


async def test_forbidden_exec_is_reported(harness: Harness) -> None:
    harness.serve("3.4.14")
    harness.executor.denied = True
    reply = await harness.read_config()
    assert isinstance(reply, NoResponse)
    expected = "zk-0, zk-1, zk-2: ZooKeeper 3.4.x does not report its voters; zoo.cfg: pods/exec is forbidden"
    assert reply.error == expected


async def test_version_is_remembered_after_quorum_loss(harness: Harness) -> None:
    harness.serve("3.4.14")
    assert isinstance(await harness.read_config(), Success)
    looking = {b"srvr": "This ZooKeeper instance is not currently serving requests\n"}
    for pod in harness.pods:
        harness.dialer.addresses[pod.name] = harness.make_server(reply_with(looking)).address
    assert isinstance(await harness.read_config(), Success)
