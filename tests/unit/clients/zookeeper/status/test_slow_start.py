"""Tests that a slow first contact is not final, and that no reader task outlives `PodMemberClient.close`."""

import asyncio
import socket
import time
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.fake_admin import FakePortDialer
from tests.unit.clients.zookeeper.servers import load_reply, make_ensemble, make_pod
from tests.unit.clients.zookeeper.tls_servers import FakeTlsServer
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.admin.tls_exec import TlsExecClient
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint, EndpointCache
from zktui.clients.zookeeper.membership.timing import TimingReader
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.processes import Process, parse_processes
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, ServerMode
from zktui.util.concurrency import cancel_leftover_tasks

LEADER_SRVR = load_reply("srvr-3.9.4-leader")


@pytest.mark.parametrize("first_attempt", ["timeout", "refused"])
async def test_tls_is_detected_after_inconclusive_first_attempt(first_attempt: str) -> None:
    dialer, server = FakePortDialer(), FakeTlsServer({b"srvr": LEADER_SRVR}, None)
    members, pod = PodMemberClient(dialer, RealClock()), replace(make_pod("zk-0"), ready=True)
    try:
        with socket.create_server(("127.0.0.1", 0)) as slow:
            if first_attempt == "timeout":
                dialer.addresses["zk-0", 2181] = slow.getsockname()[:2]
            assert (await members.poll(make_ensemble(), pod, 0.1)).mode is ServerMode.UNREACHABLE
        dialer.addresses["zk-0", 2181] = server.address
        assert (await members.poll(make_ensemble(), pod, 1.0)).mode is ServerMode.LEADER
    finally:
        members.close(1.0)
        server.close()


class SlowExecutor:
    """An executor that times out `timeouts` times, and then replies."""

    def __init__(self, timeouts: int) -> None:
        self.timeouts = timeouts
        self.calls = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        self.calls += 1
        return (
            NoResponse("timed out", 0.0)
            if self.calls <= self.timeouts
            else Success(ExecResult(LEADER_SRVR, "", 0), 0.0)
        )


def make_process() -> Process:
    return parse_processes(
        "zk 1 0 0 20:00 ? 00:00:09 java org.apache.zookeeper.server.quorum.QuorumPeerMain /zoo.cfg\n"
    )[0]


@pytest.mark.parametrize(("timeouts", "answered", "calls"), [(1, True, 5), (100, False, 3)])
async def test_slow_openssl_is_retried_immediately_with_bounded_attempts(
    timeouts: int, answered: bool, calls: int
) -> None:
    executor, endpoint = SlowExecutor(timeouts), Endpoint(2181, process=make_process())
    client = TlsExecClient(RealClock(), executor, ZooCfgReader(executor))
    replies = [await client.send_srvr(make_ensemble(), make_pod("zk-0"), endpoint, 1.0) for _ in range(5)]
    assert (replies[1] is not None, executor.calls) == (answered, calls)


async def test_close_cancels_timing_reads() -> None:
    async def read(_: Ensemble, pod: Pod, __: float | None) -> EnsembleConfig | str:
        if pod.name != "zk-0":
            await asyncio.Event().wait()
        return "forbidden"

    before, reader = asyncio.all_tasks(), TimingReader(read)
    await reader.read(make_ensemble(), [make_pod("zk-0"), make_pod("zk-1")], EnsembleConfig(()))
    (task,) = asyncio.all_tasks() - before
    reader.close()
    await asyncio.wait({task}, timeout=DEADLINE)
    assert task.cancelled()
    await reader.read(make_ensemble(), [make_pod("zk-2")], EnsembleConfig(()))
    assert asyncio.all_tasks() == before


async def test_close_cancels_membership_requests() -> None:
    dialer = FakePortDialer()
    members, before = PodMemberClient(dialer, RealClock()), asyncio.all_tasks()
    with socket.create_server(("127.0.0.1", 0)) as hung:
        dialer.addresses["zk-0", 2181] = hung.getsockname()[:2]
        config_task = asyncio.create_task(members.read_config(make_ensemble(), [make_pod("zk-0")]))
        await asyncio.sleep(0)
        request_tasks = asyncio.all_tasks() - before - {config_task}
        assert request_tasks
        config_task.cancel()
        members.close()
        await asyncio.wait({config_task, *request_tasks}, timeout=DEADLINE)
    assert all(task.cancelled() for task in request_tasks)


async def test_leftover_tasks_finish_before_context_exits() -> None:
    ended: list[str] = []

    async def linger() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            ended.append("cleaned up")

    older = asyncio.create_task(asyncio.Event().wait())
    async with cancel_leftover_tasks():
        leftover = asyncio.create_task(linger())
        await asyncio.sleep(0)
    assert (leftover.cancelled(), ended, older.done()) == (True, ["cleaned up"], False)
    older.cancel()


@pytest.mark.parametrize(("is_ready", "age", "tries_tls"), [(False, 0, False), (True, 0, True), (False, 600, True)])
async def test_starting_server_gets_no_tls_hello(is_ready, age, tries_tls):
    dialer, server, ensemble = FakePortDialer(), FakeTlsServer({b"srvr": LEADER_SRVR}, None), make_ensemble()
    pod = replace(make_pod("zk-0"), ready=is_ready, start_times=((ensemble.container, time.time() - age),))
    members = PodMemberClient(dialer, RealClock())
    dialer.addresses["zk-0", 2181] = server.address
    try:
        await members.poll(ensemble, pod, 0.5)
    finally:
        members.close(1.0)
        server.close()
    assert any(server.began_with_tls) == tries_tls


@pytest.mark.parametrize(("is_ready", "age", "is_starting"), [(True, 0, True), (False, 600, True), (True, 600, False)])
def test_successor_of_a_plaintext_server_has_longer_to_start(is_ready, age, is_starting):
    cache, ensemble, old = EndpointCache(), make_ensemble(), make_pod("zk-0")
    cache.get(ensemble, old).plaintext_ports.add(2181)
    cache.forget(frozenset({old.uid}))
    new = replace(old, uid="new", ready=is_ready, start_times=((ensemble.container, time.time() - age),))
    assert cache.get(ensemble, new).is_starting(time.time()) == is_starting
