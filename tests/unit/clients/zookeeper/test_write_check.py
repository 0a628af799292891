"""Rounds through three real ZooKeeper servers on loopback, and what is left of them when they are broken off."""

from __future__ import annotations

import asyncio
import errno
import time
from collections.abc import Iterator
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, make_digest_acl  # pyright: ignore[reportUnknownVariableType] - untyped

from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, ZooKeepers, make_ensemble, make_pod
from zktui.clients.zookeeper import write_check
from zktui.clients.zookeeper.write_check import SessionWriteChecker
from zktui.core.interfaces import DialError, NoResponse, Rejection, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.write_check import StepFailure

pytestmark = [pytest.mark.cluster, pytest.mark.usefixtures("no_threads_left")]

ENSEMBLE = make_ensemble()


@pytest.fixture
def written(zookeepers: ZooKeepers) -> Iterator[Any]:
    """A client of its own, to look at what is there, once every member serves; kazoo has no types."""
    clients: list[Any] = [KazooClient(f"{host}:2181") for host in zookeepers.hosts.values()]
    for each in clients:
        each.start(40)
    client, *others = clients
    for each in others:
        each.stop()
        each.close()
    yield client
    client.stop()
    client.close()


@pytest.fixture
def pods(zookeepers: ZooKeepers) -> list[Any]:
    return [make_pod(name) for name in zookeepers.hosts]


def ours(client: Any) -> list[str]:
    client.sync("/")
    return [name for name in client.get_children("/") if name.startswith("zktui")]


async def test_a_round(zookeepers: ZooKeepers, written: Any, pods: list[Any]) -> None:
    found = await SessionWriteChecker(LoopbackDialer(zookeepers.addresses), RealClock()).run_check(ENSEMBLE, pods)
    assert [(w.member, w.failure) for w in found.writes] == [(name, None) for name in zookeepers.hosts]
    zxids = {w.member: w.zxid for w in found.writes}
    assert len(set(zxids.values())) == 3
    assert [(r.member, r.writer) for r in found.reads] == [
        (reader, writer) for reader in zookeepers.hosts for writer in zookeepers.hosts if reader != writer
    ]
    for read in found.reads:
        assert (read.failure, read.matches, read.zxid) == (None, True, zxids[read.writer])
        assert read.sync_seconds > 0
        assert read.seconds > 0
    assert found.leftover_paths == ()
    assert ours(written) == []


async def test_a_member_that_is_away_and_one_that_can_not_be_dialled(
    zookeepers: ZooKeepers, written: Any, pods: list[Any]
) -> None:
    dialer = LoopbackDialer(zookeepers.addresses)
    dialer.refuse = {
        "zk-1": DialError(errno.ECONNREFUSED, "connection refused"),
        "zk-2": DialError(errno.EACCES, "pods/portforward is forbidden"),
    }
    found = await SessionWriteChecker(dialer, RealClock()).run_check(ENSEMBLE, pods)
    assert [w.failure for w in found.writes] == [
        None,
        StepFailure("no session: connection refused"),
        StepFailure("no session: pods/portforward is forbidden", member_at_fault=False),
    ]
    assert [(r.member, r.writer, r.failure is None) for r in found.reads] == [
        ("zk-1", "zk-0", False),
        ("zk-2", "zk-0", False),
    ]
    assert ours(written) == []


async def test_a_root_that_may_not_be_written(zookeepers: ZooKeepers, written: Any, pods: list[Any]) -> None:
    written.add_auth("digest", "u:p")
    written.set_acls("/", [make_digest_acl("u", "p", all=True)])
    try:
        found = await SessionWriteChecker(LoopbackDialer(zookeepers.addresses), RealClock()).run_check(ENSEMBLE, pods)
    finally:
        written.set_acls("/", OPEN_ACL_UNSAFE)
    assert {w.failure for w in found.writes} == {StepFailure("not permitted by its ACL", member_at_fault=False)}
    assert (found.reads, found.leftover_paths) == ((), ())


async def test_a_round_that_is_cancelled_leaves_nothing(
    zookeepers: ZooKeepers, written: Any, pods: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Broken off once everything is written, with each member at its first read."""
    reading = asyncio.Event()
    loop = asyncio.get_running_loop()

    def held(*_: object) -> Any:
        loop.call_soon_threadsafe(reading.set)
        time.sleep(0.2)
        raise write_check.SessionLostError("held")

    monkeypatch.setattr(write_check, "ReadResult", held)
    playing = asyncio.ensure_future(
        SessionWriteChecker(LoopbackDialer(zookeepers.addresses), RealClock()).run_check(ENSEMBLE, pods)
    )
    await reading.wait()
    playing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await playing
    assert ours(written) == []


async def test_a_round_that_is_cancelled_before_its_sessions_stand(
    zookeepers: ZooKeepers, written: Any, pods: list[Any]
) -> None:
    dialling = asyncio.Event()
    loop = asyncio.get_running_loop()
    dialer = LoopbackDialer(zookeepers.addresses)
    dial = dialer.dial

    def slowly(pod: PodKey, port: int, timeout: float) -> Any:
        loop.call_soon_threadsafe(dialling.set)
        time.sleep(0.3)
        return dial(pod, port, timeout)

    dialer.dial = slowly
    playing = asyncio.ensure_future(SessionWriteChecker(dialer, RealClock()).run_check(ENSEMBLE, pods))
    await dialling.wait()
    playing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await playing
    assert ours(written) == []


async def test_a_lasting_znode(zookeepers: ZooKeepers, written: Any, pods: list[Any]) -> None:
    port = SessionWriteChecker(LoopbackDialer(zookeepers.addresses), RealClock())
    path = "/zktui-drill-test"
    made = await port.create(ENSEMBLE, pods[0], path, b"world")
    assert isinstance(made, Success)
    assert made.value.data == b"world"
    for pod in pods:
        found = await port.read(ENSEMBLE, pod, path)
        assert isinstance(found, Success)
        assert found.value == made.value
    again = await port.create(ENSEMBLE, pods[1], path, b"other")
    assert isinstance(again, Rejection)
    assert written.get(path)[0] == b"world"
    first, second = await port.delete(ENSEMBLE, pods[2], path), await port.delete(ENSEMBLE, pods[2], path)
    assert isinstance(first, Success)
    assert isinstance(second, Success)
    assert (first.value, second.value) == (True, False)
    gone = await port.read(ENSEMBLE, pods[1], path)
    assert isinstance(gone, Rejection)
    assert gone.is_not_found


async def test_a_member_that_can_not_be_reached_was_sent_nothing(zookeepers: ZooKeepers, pods: list[Any]) -> None:
    dialer = LoopbackDialer(zookeepers.addresses)
    dialer.refuse = {"zk-0": DialError(errno.ECONNREFUSED, "connection refused")}
    reply = await SessionWriteChecker(dialer, RealClock()).create(ENSEMBLE, pods[0], "/zktui-drill-test", b"")
    assert isinstance(reply, NoResponse)
    assert not reply.sent
