"""Tests that no session leaks when shutdown races with its use."""

import socket
import threading
from typing import Any
from unittest.mock import Mock

import pytest
from kazoo.client import KazooClient
from kazoo.handlers.threading import SequentialThreadingHandler

from tests.unit.clients.zookeeper.servers import make_ensemble, make_pod
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.session_pool import SessionPool
from zktui.clients.zookeeper.protocol.types import SessionLostError
from zktui.clients.zookeeper.status.leader_check import LeaderLivenessCheck
from zktui.core.kube.objects import PodKey

pytestmark = pytest.mark.usefixtures("thread_leak_check")


class UnresponsiveDialer:
    """A Dialer whose server accepts connections and never replies."""

    def __init__(self) -> None:
        self.server_socks: list[socket.socket] = []

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        client_sock, server_sock = socket.socketpair()
        self.server_socks.append(server_sock)
        return client_sock


def test_session_closed_while_opening_leaks_no_sockets(monkeypatch: pytest.MonkeyPatch) -> None:
    dialer = UnresponsiveDialer()
    session = ZooKeeperSession(dialer, make_pod("zk-0").key, 2181)
    real_start_async: Any = KazooClient.start_async
    real_create_socket_pair: Any = SequentialThreadingHandler.create_socket_pair
    sockets: list[socket.socket] = []

    def start_while_closing(client: Any) -> Any:
        closer = threading.Thread(target=session.close, args=(5.0,))
        closer.start()
        closer.join(0.5)  # close may block until the start has finished
        return real_start_async(client)

    def record_socket_pair(handler: Any) -> Any:
        sockets.extend(real_create_socket_pair(handler))
        return sockets[-2:]

    monkeypatch.setattr(KazooClient, "start_async", start_while_closing)
    monkeypatch.setattr(SequentialThreadingHandler, "create_socket_pair", record_socket_pair)
    with pytest.raises(SessionLostError):
        session.open(5.0)
    session.close(20.0)
    for server_sock in dialer.server_socks:
        server_sock.close()
    assert [sock for sock in sockets if sock.fileno() >= 0] == []


@pytest.fixture
def closed_sessions(monkeypatch: pytest.MonkeyPatch) -> list[ZooKeeperSession]:
    sessions: list[ZooKeeperSession] = []

    def close(session: ZooKeeperSession) -> None:
        sessions.append(session)

    monkeypatch.setattr(ZooKeeperSession, "close", close)
    return sessions


def test_session_in_use_at_shutdown_is_closed(
    monkeypatch: pytest.MonkeyPatch, closed_sessions: list[ZooKeeperSession]
) -> None:
    leader_check = LeaderLivenessCheck(UnresponsiveDialer(), RealClock(), resumer=Mock())

    def shut_down_during_call(session: ZooKeeperSession, *_: object) -> None:
        assert leader_check.take_sessions() == []  # simulates shutdown

    monkeypatch.setattr(ZooKeeperSession, "open", lambda *_: None)
    monkeypatch.setattr(ZooKeeperSession, "call", shut_down_during_call)
    leader_check.check(make_ensemble(), make_pod("zk-0").key, 1.0)
    assert len(closed_sessions) == 1
    assert leader_check.take_sessions() == []


def test_pooled_session_lost_while_idle_is_closed(closed_sessions: list[ZooKeeperSession]) -> None:
    pool = SessionPool[str]()
    lost = ZooKeeperSession(UnresponsiveDialer(), make_pod("zk-0").key, 2181)
    pool.put("zk-0", lost)
    assert pool.take("zk-0") is None
    assert closed_sessions == [lost]
