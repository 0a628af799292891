"""Tests for how the member client reports replies, timeouts, and failures that are not the member's fault."""

import asyncio
import errno
import socket
import threading
import time
from collections.abc import AsyncIterator
from unittest.mock import AsyncMock

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.servers import (
    LoopbackDialer,
    ServerFactory,
    find_leaked_threads,
    load_reply,
    make_disabled_reply,
    make_ensemble,
    make_pod,
    reply_with,
)
from tests.unit.clocks import FakeClock, RealClock
from zktui.clients.zookeeper.connection.predial import DIAL_TIMEOUT
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import DialError, NoResponse, Success
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import ServerMode


@pytest.fixture
async def dialer() -> LoopbackDialer:
    return LoopbackDialer({})


@pytest.fixture
async def members(dialer: LoopbackDialer) -> AsyncIterator[PodMemberClient]:
    before = set(threading.enumerate())
    members = PodMemberClient(dialer, RealClock())
    yield members
    members.close(1.0)
    assert [name for name in find_leaked_threads(before) if name.startswith("zk-")] == []


async def test_srvr_alone_yields_complete_report(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    server = make_server(reply_with({b"srvr": load_reply("srvr-3.9.4-leader"), b"mntr": make_disabled_reply("mntr")}))
    dialer.addresses["zk-0"] = server.address
    before = time.monotonic()
    report = await members.poll(make_ensemble(), make_pod("zk-0"))
    assert before <= report.at <= time.monotonic() - report.duration
    assert (report.mode, report.source, report.error, report.detail) == (ServerMode.LEADER, "srvr", "", None)
    assert (report.version, report.connections, report.outstanding, report.znodes) == ("3.9.4", 0, 0, 5)
    assert str(report.zxid) == "1:00000000"


async def test_disabled_mntr_is_not_retried_until_pod_is_replaced(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    server = make_server(reply_with({b"srvr": load_reply("srvr-3.9.4-leader"), b"mntr": make_disabled_reply("mntr")}))
    dialer.addresses["zk-0"] = server.address
    for _ in range(3):
        await members.poll(make_ensemble(), make_pod("zk-0"))
    assert server.received == [b"srvr", b"mntr", b"srvr", b"srvr"]
    await members.poll(make_ensemble(), make_pod("zk-0", uid="reborn"))
    assert server.received[-1] == b"mntr"


async def test_mntr_adds_detail_and_its_timeout_keeps_srvr_result(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    replies = {b"srvr": load_reply("srvr-3.9.4-leader"), b"mntr": load_reply("mntr-3.9.4-leader")}
    dialer.addresses["zk-0"] = make_server(reply_with(replies)).address
    report = await members.poll(make_ensemble(), make_pod("zk-0"))
    assert report.detail is not None
    assert report.detail.synced_followers == 2
    assert (await members.poll_for_display(make_ensemble(), make_pod("zk-0"), detail=False)).report.detail is None

    def hang_on_mntr(word: bytes, sock: socket.socket) -> bytes | None:
        if word == b"mntr":
            sock.recv(1)
        return replies[b"srvr"].encode() if word == b"srvr" else None

    dialer.addresses["zk-1"] = make_server(hang_on_mntr).address
    report = await members.poll(make_ensemble(), make_pod("zk-1"), timeout=1.5)
    assert (report.mode, report.detail) == (ServerMode.LEADER, None)
    assert report.duration < 1.5


async def test_role_comes_from_mntr_when_srvr_is_disabled(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    replies = {b"srvr": make_disabled_reply("srvr"), b"mntr": load_reply("mntr-3.9.4-follower")}
    dialer.addresses["zk-0"] = make_server(reply_with(replies)).address
    report, _, _ = await members.poll_for_display(make_ensemble(), make_pod("zk-0"), detail=False)
    assert (report.mode, report.source, report.version, report.zxid) == (ServerMode.FOLLOWER, "mntr", "3.9.4", None)
    dialer.addresses["zk-1"] = make_server(
        reply_with({b"srvr": make_disabled_reply("srvr"), b"mntr": make_disabled_reply("mntr")})
    ).address
    report = await members.poll(make_ensemble(), make_pod("zk-1"))
    assert (report.mode, report.source) == (ServerMode.UNKNOWN, "srvr")
    assert "not in the whitelist" in report.error


def _hold_open(word: bytes, sock: socket.socket) -> bytes | None:
    while sock.recv(1024):
        pass
    return None


async def test_unresponsive_member_is_unreachable_with_reason(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory, socket_timeouts: list[float]
) -> None:
    stopped = make_server(_hold_open)
    dialer.addresses |= {"zk-0": make_server(_hold_open).address, "zk-1": stopped.address}
    dialer.addresses["zk-2"] = make_server(lambda word, sock: None).address
    stopped.close()  # last, so that no other server gets its port
    reports = [await members.poll(make_ensemble(), make_pod(f"zk-{n}"), timeout=0.3) for n in range(3)]
    assert [report.mode for report in reports] == [ServerMode.UNREACHABLE] * 3
    for report, term in zip(reports, ("0.3s", "connection refused", "closed"), strict=True):
        assert term in report.error
    assert reports[0].duration > 0.29
    assert max(seconds for seconds in socket_timeouts if seconds != DIAL_TIMEOUT) <= 0.3


async def test_tunnel_failure_makes_member_unknown_not_unreachable(
    members: PodMemberClient, dialer: LoopbackDialer
) -> None:
    dialer.errors["zk-0"] = DialError("not permitted: create pods/portforward in default")
    report, reached, _ = await members.poll_for_display(make_ensemble(), make_pod("zk-0"))
    assert (report.mode, report.source, reached) == (ServerMode.UNKNOWN, "", False)
    assert report.error == "not permitted: create pods/portforward in default"
    timeout_error = DialError("the API server did not answer")
    timeout_error.__cause__ = TimeoutError()
    dialer.errors["zk-0"] = timeout_error
    report, reached, _ = await members.poll_for_display(make_ensemble(), make_pod("zk-0"))
    assert (report.mode, reached) == (ServerMode.UNKNOWN, False)
    dialer.errors["zk-0"] = DialError(errno.ECONNREFUSED, "connection refused")
    report, reached, _ = await members.poll_for_display(make_ensemble(), make_pod("zk-0"))
    assert (report.mode, reached) == (ServerMode.UNREACHABLE, True)


@pytest.mark.parametrize(
    ("pod", "reason"),
    [
        (make_pod("zk-0", node=""), "not scheduled"),
        (make_pod("zk-0", phase="Pending"), "Pending"),
        (make_pod("zk-0", phase="Failed"), "Failed"),
    ],
)
async def test_pod_that_is_not_running_is_not_dialed(
    members: PodMemberClient, dialer: LoopbackDialer, pod: Pod, reason: str
) -> None:
    report = await members.poll(make_ensemble(), pod)
    assert report.mode is ServerMode.UNREACHABLE and reason in report.error
    config = await members.read_config(make_ensemble(), [pod])
    synced = await members.check_synced_read(make_ensemble(), pod)
    assert isinstance(config, NoResponse)
    assert isinstance(synced, NoResponse)
    assert not config.sent
    assert not synced.sent
    assert dialer.dialed == []


async def test_slow_members_are_polled_concurrently(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    all_connected = threading.Barrier(12, timeout=DEADLINE)

    def reply_once_all_are_connected(word: bytes, _: socket.socket) -> bytes | None:
        if word != b"srvr":
            return None
        all_connected.wait()
        return load_reply("srvr-3.9.4-leader").encode()

    server = make_server(reply_once_all_are_connected)
    dialer.addresses |= {f"zk-{n}": server.address for n in range(12)}
    polls = (members.poll(make_ensemble(), make_pod(f"zk-{n}"), timeout=DEADLINE, detail=False) for n in range(12))
    assert {report.mode for report in await asyncio.gather(*polls)} == {ServerMode.LEADER}


@pytest.mark.parametrize("leader_hangs", [False, True])
async def test_slow_first_dial_puts_the_leader_in_doubt_only_if_it_stays_silent(dialer, make_server, leader_hangs):
    clock, grace_over, leader_dialed = FakeClock(0.0), asyncio.Event(), threading.Event()
    clock.sleep = lambda _: grace_over.wait()
    members = PodMemberClient(dialer, clock)
    members.check_leader = AsyncMock(return_value=NoResponse("no response", 0.0))
    for name, role in (("zk-0", "follower"), ("zk-1", "leader")):
        reply = load_reply(f"srvr-3.9.4-{role}").encode()
        dialer.addresses[name] = make_server(lambda *_, reply=reply: reply).address
    dial = dialer.dial

    def dial_over_slow_link(pod, port, timeout):
        if pod.name == "zk-1":
            leader_dialed.wait(DEADLINE)
        clock.time = 0.7
        return dial(pod, port, timeout)

    def start_poll(name):
        return asyncio.create_task(members.poll(make_ensemble(), make_pod(name), DEADLINE, detail=False))

    dialer.dial = dial_over_slow_link
    leader_poll = start_poll("zk-1")
    try:
        assert (await start_poll("zk-0")).mode is ServerMode.FOLLOWER
        if not leader_hangs:
            leader_dialed.set()
            await leader_poll
        grace_over.set()
        for _ in range(3):
            await asyncio.sleep(0)
        assert members.check_leader.called is leader_hangs
    finally:
        leader_dialed.set()
        await leader_poll
        members.close(1.0)


async def test_config_comes_from_conf_when_sessions_are_rejected(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    dialer.addresses["zk-0"] = make_server(reply_with({b"conf": make_disabled_reply("conf")})).address
    wildcard_conf = load_reply("conf-3.9.4").replace("server.1=127.7.90.1", "server.1=0.0.0.0")
    dialer.addresses["zk-1"] = make_server(reply_with({b"conf": wildcard_conf})).address
    pods = [make_pod("zk-0"), make_pod("zk-1")]
    reply = await members.read_config(make_ensemble(), pods)
    assert isinstance(reply, Success)
    assert (reply.value.source, len(reply.value.voters), reply.value.at) == ("conf", 3, reply.at)
    assert reply.value.find_server(pods[1], pods) == reply.value.servers[0]
    assert reply.value.servers[0].host == "zk-1"


async def test_conf_suffices_when_all_sessions_hang(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    """With a frozen leader, followers answer `conf`, with the kubelet's latency, but never establish a session."""

    def answer_conf_only(word: bytes, sock: socket.socket) -> bytes | None:
        if word != b"conf":
            return _hold_open(word, sock)
        time.sleep(0.2)  # tunnel latency
        return load_reply("conf-3.9.4").encode()

    dialer.addresses = {
        "zk-0": make_server(_hold_open).address,
        "zk-1": make_server(answer_conf_only).address,
        "zk-2": make_server(answer_conf_only).address,
    }
    reply = await members.read_config(make_ensemble(), [make_pod(f"zk-{n}") for n in range(3)])
    assert isinstance(reply, Success), reply
    assert (reply.value.source, len(reply.value.voters)) == ("conf", 3)
    views = reply.value.voter_views or {}
    assert [len(views[f"uid-zk-{n}"].voters) for n in range(3)] == [0, 3, 3], "a hung member's voter view is unknown"


async def test_config_failure_lists_reason_per_member(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    dialer.addresses["zk-0"] = make_server(reply_with({b"conf": load_reply("conf-3.4.14")})).address
    dialer.errors["zk-1"] = DialError(errno.ECONNREFUSED, "connection refused")
    reply = await members.read_config(make_ensemble(), [make_pod("zk-0"), make_pod("zk-1")])
    assert isinstance(reply, NoResponse)
    assert reply.error == "zk-0: ZooKeeper 3.4.x does not report its voters; zk-1: connection refused"


async def test_synced_read_fails_for_member_without_quorum(
    members: PodMemberClient, dialer: LoopbackDialer, make_server: ServerFactory
) -> None:
    dialer.addresses |= {"zk-0": make_server(reply_with({})).address, "zk-1": make_server(_hold_open).address}
    rejected = await members.check_synced_read(make_ensemble(), make_pod("zk-0"))
    timed_out = await members.check_synced_read(make_ensemble(), make_pod("zk-1"), timeout=0.5)
    assert isinstance(rejected, NoResponse)
    assert isinstance(timed_out, NoResponse)
    assert "0.5s" in timed_out.error and "0.5s" not in rejected.error


async def test_closed_client_neither_dials_nor_raises(dialer: LoopbackDialer) -> None:
    members = PodMemberClient(dialer, RealClock())
    members.close()
    members.close()
    assert (await members.poll(make_ensemble(), make_pod("zk-0"))).mode is ServerMode.UNKNOWN
    assert isinstance(await members.read_config(make_ensemble(), [make_pod("zk-0")]), NoResponse)
    assert isinstance(await members.check_synced_read(make_ensemble(), make_pod("zk-0")), NoResponse)
    assert dialer.dialed == []
