"""A slow first contact decides nothing, and no reader's task outlives `PodMembers.close`."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Sequence

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.adminservers import Ports
from tests.unit.clients.zookeeper.connection.test_endpoints import Tls
from tests.unit.clients.zookeeper.servers import RealClock, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import recorded
from zktui.clients.zookeeper.admin.via_exec import TlsExecClient
from zktui.clients.zookeeper.admin.zoo_cfg import ZooCfgReader
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.membership.timing import TimingReader
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Reply, Success
from zktui.core.kube.objects import Pod, PodKey
from zktui.core.zookeeper.processes import Process, parse_processes
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, ServerMode
from zktui.util.concurrency import cancel_leftover_tasks

LEADER = recorded("srvr-3.9.4-leader")


@pytest.mark.parametrize("first", ["timeout", "refused"])
async def test_tls_is_detected_after_a_first_attempt_that_showed_nothing(first: str) -> None:
    ports, server = Ports(), Tls({b"srvr": LEADER}, None)
    members = PodMemberClient(ports, RealClock())
    try:
        with socket.create_server(("127.0.0.1", 0)) as slow:
            if first == "timeout":
                ports.open["zk-0", 2181] = slow.getsockname()[:2]
            assert (await members.poll(make_ensemble(), make_pod("zk-0"), 0.1)).mode is ServerMode.UNREACHABLE
        ports.open["zk-0", 2181] = server.address
        assert (await members.poll(make_ensemble(), make_pod("zk-0"), 1.0)).mode is ServerMode.LEADER
    finally:
        members.close(1.0)
        server.close()


class SlowExec:
    """Times out `slow` times, and then replies."""

    def __init__(self, slow: int) -> None:
        self.slow = slow
        self.calls = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        self.calls += 1
        return NoResponse("timed out", 0.0) if self.calls <= self.slow else Success(ExecResult(LEADER, "", 0), 0.0)


def build_process() -> Process:
    return parse_processes(
        "zk 1 0 0 20:00 ? 00:00:09 java org.apache.zookeeper.server.quorum.QuorumPeerMain /zoo.cfg\n"
    )[0]


@pytest.mark.parametrize(("slow", "answered", "calls"), [(1, True, 5), (100, False, 3)])
async def test_a_slow_openssl_is_retried_at_once_but_not_for_ever(slow: int, answered: bool, calls: int) -> None:
    executor, approach = SlowExec(slow), Endpoint(2181, process=build_process())
    inside = TlsExecClient(RealClock(), executor, ZooCfgReader(executor))
    replies = [await inside.send_srvr(make_ensemble(), make_pod("zk-0"), approach, 1.0) for _ in range(5)]
    assert (replies[1] is not None, executor.calls) == (answered, calls)


async def test_closing_cancels_the_reads_of_timing() -> None:
    async def read(_: Ensemble, pod: Pod, __: float | None) -> EnsembleConfig | str:
        if pod.name != "zk-0":
            await asyncio.Event().wait()
        return "forbidden"

    before, timings = asyncio.all_tasks(), TimingReader(read)
    await timings.read(make_ensemble(), [make_pod("zk-0"), make_pod("zk-1")], EnsembleConfig(()))
    (task,) = asyncio.all_tasks() - before
    timings.close()
    await asyncio.wait({task}, timeout=DEADLINE)
    assert task.cancelled()
    await timings.read(make_ensemble(), [make_pod("zk-2")], EnsembleConfig(()))
    assert asyncio.all_tasks() == before


async def test_closing_cancels_the_questions_for_the_membership() -> None:
    ports = Ports()
    members, before = PodMemberClient(ports, RealClock()), asyncio.all_tasks()
    with socket.create_server(("127.0.0.1", 0)) as hung:
        ports.open["zk-0", 2181] = hung.getsockname()[:2]
        reading = asyncio.create_task(members.read_config(make_ensemble(), [make_pod("zk-0")]))
        await asyncio.sleep(0)
        questions = asyncio.all_tasks() - before - {reading}
        assert questions
        reading.cancel()
        members.close()
        await asyncio.wait({reading, *questions}, timeout=DEADLINE)
    assert all(task.cancelled() for task in questions)


async def test_leftover_tasks_end_before_their_block_is_left() -> None:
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
