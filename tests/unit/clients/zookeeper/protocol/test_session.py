"""What is left of sessions when the end comes at an awkward moment: nothing."""

from __future__ import annotations

import socket
import threading
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.handlers.threading import SequentialThreadingHandler

from tests.unit.clients.zookeeper.servers import RealClock, make_ensemble, make_pod
from zktui.clients.zookeeper.protocol.session import ZooKeeperSession
from zktui.clients.zookeeper.protocol.session_pool import SessionPool
from zktui.clients.zookeeper.protocol.types import SessionLostError
from zktui.clients.zookeeper.status.leader_check import LeaderLivenessCheck
from zktui.core.kube.objects import PodKey

pytestmark = pytest.mark.usefixtures("no_threads_left")


class Silent:
    """Dials a server that takes connections and says nothing."""

    def __init__(self) -> None:
        self.servers: list[socket.socket] = []

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        near, far = socket.socketpair()
        self.servers.append(far)
        return near


def test_one_that_is_closed_while_it_begins_leaves_nothing_open(monkeypatch: pytest.MonkeyPatch) -> None:
    silent = Silent()
    session = ZooKeeperSession(silent, make_pod("zk-0").key, 2181)
    begin: Any = KazooClient.start_async
    make: Any = SequentialThreadingHandler.create_socket_pair
    made: list[socket.socket] = []

    def beginning(client: Any) -> Any:
        closing = threading.Thread(target=session.close, args=(5.0,))
        closing.start()
        closing.join(0.5)  # it may have to wait for the beginning
        return begin(client)

    def making(handler: Any) -> Any:
        made.extend(make(handler))
        return made[-2:]

    monkeypatch.setattr(KazooClient, "start_async", beginning)
    monkeypatch.setattr(SequentialThreadingHandler, "create_socket_pair", making)
    with pytest.raises(SessionLostError):
        session.open(5.0)
    session.close(20.0)
    for server in silent.servers:
        server.close()
    assert [sock for sock in made if sock.fileno() >= 0] == []


@pytest.fixture
def closed(monkeypatch: pytest.MonkeyPatch) -> list[ZooKeeperSession]:
    closed: list[ZooKeeperSession] = []

    def close(session: ZooKeeperSession) -> None:
        closed.append(session)

    monkeypatch.setattr(ZooKeeperSession, "close", close)
    return closed


def test_one_whose_question_outlasts_the_end_is_closed(
    monkeypatch: pytest.MonkeyPatch, closed: list[ZooKeeperSession]
) -> None:
    vouching = LeaderLivenessCheck(Silent(), RealClock())

    def answered(session: ZooKeeperSession, *_: object) -> None:
        assert vouching.take_sessions() == []  # the program ends here

    monkeypatch.setattr(ZooKeeperSession, "open", lambda *_: None)
    monkeypatch.setattr(ZooKeeperSession, "call", answered)
    vouching.check(make_ensemble(), make_pod("zk-0").key, 1.0)
    assert len(closed) == 1
    assert vouching.take_sessions() == []


def test_one_that_was_lost_while_nobody_asked_is_closed(closed: list[ZooKeeperSession]) -> None:
    kept = SessionPool[str]()
    lost = ZooKeeperSession(Silent(), make_pod("zk-0").key, 2181)
    kept.put("zk-0", lost)
    assert kept.take("zk-0") is None
    assert closed == [lost]
