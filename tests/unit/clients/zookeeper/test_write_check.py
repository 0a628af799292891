"""Tests for the write check on three real ZooKeeper servers, including its cleanup after cancellation."""

import asyncio
import errno
import time
from collections.abc import Iterator
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl  # pyright: ignore[reportUnknownVariableType] - untyped

from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper import write_check
from zktui.clients.zookeeper.write_check import SessionWriteChecker
from zktui.core.interfaces import DialError, NoResponse, Rejection, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.write_check import StepFailure

pytestmark = [pytest.mark.cluster, pytest.mark.usefixtures("thread_leak_check")]

ENSEMBLE = make_ensemble()


@pytest.fixture
def kazoo_client(local_ensemble: LocalEnsemble) -> Iterator[Any]:
    """A client for inspection, once every member is serving. It is typed as Any, because kazoo has no type hints."""
    clients: list[Any] = [KazooClient(f"{host}:2181") for host in local_ensemble.hosts.values()]
    for member_client in clients:
        member_client.start(40)
    client, *others = clients
    for member_client in others:
        member_client.stop()
        member_client.close()
    yield client
    client.stop()
    client.close()


@pytest.fixture
def pods(local_ensemble: LocalEnsemble) -> list[Any]:
    return [make_pod(name) for name in local_ensemble.hosts]


def list_zktui_znodes(client: Any) -> list[str]:
    client.sync("/")
    return [name for name in client.get_children("/") if name.startswith("zktui")]


async def test_each_member_writes_and_all_others_read(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any]
) -> None:
    result = await SessionWriteChecker(LoopbackDialer(local_ensemble.addresses), RealClock()).run_check(ENSEMBLE, pods)
    assert [(w.member, w.failure) for w in result.writes] == [(name, None) for name in local_ensemble.hosts]
    zxids = {w.member: w.zxid for w in result.writes}
    assert len(set(zxids.values())) == 3
    assert [(r.member, r.writer) for r in result.reads] == [
        (reader, writer) for reader in local_ensemble.hosts for writer in local_ensemble.hosts if reader != writer
    ]
    for read in result.reads:
        assert (read.failure, read.matches, read.zxid) == (None, True, zxids[read.writer])
        assert read.sync_seconds > 0
        assert read.seconds > 0
    assert result.leftover_paths == ()
    assert list_zktui_znodes(kazoo_client) == []


async def test_down_member_is_distinguished_from_forbidden_tunnel(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any]
) -> None:
    dialer = LoopbackDialer(local_ensemble.addresses)
    dialer.errors = {
        "zk-1": DialError(errno.ECONNREFUSED, "connection refused"),
        "zk-2": DialError(errno.EACCES, "pods/portforward is forbidden"),
    }
    result = await SessionWriteChecker(dialer, RealClock()).run_check(ENSEMBLE, pods)
    assert [w.failure for w in result.writes] == [
        None,
        StepFailure("no session: connection refused"),
        StepFailure("no session: pods/portforward is forbidden", member_at_fault=False),
    ]
    assert [(r.member, r.writer, r.failure is None) for r in result.reads] == [
        ("zk-1", "zk-0", False),
        ("zk-2", "zk-0", False),
    ]
    assert list_zktui_znodes(kazoo_client) == []


async def test_acl_denial_is_not_blamed_on_members(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any]
) -> None:
    kazoo_client.add_auth("digest", "u:p")
    kazoo_client.set_acls("/", [make_digest_acl("u", "p", all=True)])
    try:
        result = await SessionWriteChecker(LoopbackDialer(local_ensemble.addresses), RealClock()).run_check(
            ENSEMBLE, pods
        )
    finally:
        kazoo_client.set_acls("/", OPEN_ACL_UNSAFE)
    assert {("ACL" in w.failure.reason, w.failure.member_at_fault) for w in result.writes} == {(True, False)}
    assert (result.reads, result.leftover_paths) == ((), ())


async def test_check_cancelled_during_reads_leaves_no_znodes(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The check is cancelled after all writes, with each member at its first read."""
    reading = asyncio.Event()
    loop = asyncio.get_running_loop()

    def stall_and_fail(*_: object) -> Any:
        loop.call_soon_threadsafe(reading.set)
        time.sleep(0.2)
        raise write_check.SessionLostError("held")

    monkeypatch.setattr(write_check, "ReadResult", stall_and_fail)
    task = asyncio.ensure_future(
        SessionWriteChecker(LoopbackDialer(local_ensemble.addresses), RealClock()).run_check(ENSEMBLE, pods)
    )
    await reading.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert list_zktui_znodes(kazoo_client) == []


async def test_check_cancelled_while_dialing_leaves_no_znodes(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any]
) -> None:
    dialing = asyncio.Event()
    loop = asyncio.get_running_loop()
    dialer = LoopbackDialer(local_ensemble.addresses)
    dial = dialer.dial

    def dial_slowly(pod: PodKey, port: int, timeout: float) -> Any:
        loop.call_soon_threadsafe(dialing.set)
        time.sleep(0.3)
        return dial(pod, port, timeout)

    dialer.dial = dial_slowly
    task = asyncio.ensure_future(SessionWriteChecker(dialer, RealClock()).run_check(ENSEMBLE, pods))
    await dialing.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert list_zktui_znodes(kazoo_client) == []


async def test_persistent_znode_is_created_read_and_deleted(
    local_ensemble: LocalEnsemble, kazoo_client: Any, pods: list[Any]
) -> None:
    checker = SessionWriteChecker(LoopbackDialer(local_ensemble.addresses), RealClock())
    path = "/zktui-drill-test"
    created = await checker.create(ENSEMBLE, pods[0], path, b"world")
    assert isinstance(created, Success)
    assert created.value.data == b"world"
    for pod in pods:
        reply = await checker.read(ENSEMBLE, pod, path)
        assert isinstance(reply, Success)
        assert reply.value == created.value
    duplicate = await checker.create(ENSEMBLE, pods[1], path, b"other")
    assert isinstance(duplicate, Rejection)
    assert kazoo_client.get(path)[0] == b"world"
    first, second = await checker.delete(ENSEMBLE, pods[2], path), await checker.delete(ENSEMBLE, pods[2], path)
    assert isinstance(first, Success)
    assert isinstance(second, Success)
    assert (first.value, second.value) == (True, False)
    missing = await checker.read(ENSEMBLE, pods[1], path)
    assert isinstance(missing, Rejection)
    assert missing.is_not_found


async def test_create_is_marked_unsent_when_member_is_unreachable(
    local_ensemble: LocalEnsemble, pods: list[Any]
) -> None:
    dialer = LoopbackDialer(local_ensemble.addresses)
    dialer.errors = {"zk-0": DialError(errno.ECONNREFUSED, "connection refused")}
    reply = await SessionWriteChecker(dialer, RealClock()).create(ENSEMBLE, pods[0], "/zktui-drill-test", b"")
    assert isinstance(reply, NoResponse)
    assert not reply.sent
