"""A look at a member whose way is long, or breaks: its evidence is as old as its question, and no fault of the way is
the member's."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.unit.clients.zookeeper.servers import LoopbackDialer, RealClock, Scripted, make_pod
from zktui.clients.zookeeper.admin import member_poll
from zktui.clients.zookeeper.admin.member_poll import MemberPoller
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, ServerMode

SRVR = (Path(__file__).parents[1] / "replies" / "srvr-3.9.4-leader.txt").read_bytes()
POD = make_pod("zk-0").key
Make = Callable[[Callable[[bytes, socket.socket], bytes | None]], Scripted]


class Later(RealClock):
    """A clock that dialling moves."""

    ahead = 0.0

    def now(self) -> float:
        return super().now() + self.ahead


class Long(LoopbackDialer):
    """Each connection takes `takes` seconds by the clock."""

    def __init__(self, clock: Later, takes: float) -> None:
        super().__init__({})
        self.clock = clock
        self.takes = takes
        self.broken = ""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        sock = super().dial(pod, port, timeout)
        self.clock.ahead += self.takes
        return Broken(sock, self.broken) if self.broken else sock


class Broken(socket.socket):
    """A forwarded connection that breaks on the way."""

    def __init__(self, sock: socket.socket, why: str) -> None:
        super().__init__(fileno=sock.detach())
        self.why = why

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        raise TunnelLostError(self.why)


@pytest.fixture
def clock() -> Later:
    return Later()


@pytest.fixture
def dialer(clock: Later) -> Long:
    return Long(clock, 1.2)


@pytest.fixture
def pool(dialer: Long, clock: Later) -> Iterator[PredialPool]:
    pool = PredialPool(dialer, clock)
    yield pool
    pool.close()


@pytest.fixture
def looker(pool: PredialPool, clock: Later) -> MemberPoller:
    return MemberPoller(pool, clock)


def test_evidence_is_as_old_as_its_question_not_as_its_connection(
    looker: MemberPoller, dialer: Long, clock: Later, scripted: Make
) -> None:
    asked: list[float] = []

    def answer(_word: bytes, _sock: socket.socket) -> bytes:
        asked.append(clock.now())
        return SRVR

    dialer.addresses["zk-0"] = scripted(answer).address
    began = clock.now()
    report, reached = looker.poll(Endpoint(2181), POD, 1.5, detail=False)
    assert (report.mode, reached) == (ServerMode.LEADER, True)
    assert began + dialer.takes <= report.at <= asked[0]


def test_a_kept_connection_that_lost_its_server_is_not_the_new_servers_silence(
    looker: MemberPoller, pool: PredialPool, dialer: Long, scripted: Make
) -> None:
    """The container restarted: what was dialled before ends without an answer, once it is asked."""

    def outlived(word: bytes, _sock: socket.socket) -> bytes | None:
        return None if len(server.asked) == 2 else SRVR

    dialer.takes = 0.1
    server = scripted(outlived)
    dialer.addresses["zk-0"] = server.address
    assert looker.poll(Endpoint(2181), POD, 1.5, detail=False).report.mode is ServerMode.LEADER
    while len(dialer.dialled) < 2 or pool.estimate_wait(POD, 2181):
        time.sleep(0.002)
    assert looker.poll(Endpoint(2181), POD, 1.5, detail=False).report.mode is ServerMode.LEADER
    assert server.asked.count(b"srvr") == 3


def test_a_kept_connection_that_lost_its_way_is_replaced(
    looker: MemberPoller, pool: PredialPool, dialer: Long, scripted: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    def dial(pod: PodKey, port: int, timeout: float) -> socket.socket:
        sock = Long.dial(dialer, pod, port, timeout)
        return Broken(sock, "the proxy was restarted") if len(dialer.dialled) == 2 else sock

    monkeypatch.setattr(dialer, "dial", dial)
    dialer.takes = 0.1
    dialer.addresses["zk-0"] = scripted(lambda _word, _sock: SRVR).address
    assert looker.poll(Endpoint(2181), POD, 1.5, detail=False).report.mode is ServerMode.LEADER
    while len(dialer.dialled) < 2 or pool.estimate_wait(POD, 2181):
        time.sleep(0.002)
    assert looker.poll(Endpoint(2181), POD, 1.5, detail=False).report.mode is ServerMode.LEADER


@pytest.mark.parametrize(("takes", "latest"), [(0.01, 0.7), (0.25, EVIDENCE_MAX_AGE)])
def test_only_a_slow_way_has_more_time_than_its_server(
    looker: MemberPoller, dialer: Long, scripted: Make, monkeypatch: pytest.MonkeyPatch, takes: float, latest: float
) -> None:
    """A frozen server takes no connections any more after a while: who waited for it would have old answers of all."""
    dialer.takes = takes
    dialer.addresses["zk-0"] = scripted(lambda _word, _sock: SRVR).address
    given: list[float] = []

    def exchange(sock: socket.socket, *_: object, max_wait: float) -> str:
        sock.close()
        given.append(max_wait)
        return SRVR.decode()

    monkeypatch.setattr(member_poll, "exchange", exchange)
    looker.poll(Endpoint(2181), POD, 0.7, detail=False)
    assert given == [latest]


def test_a_way_that_breaks_leaves_the_member_unknown(looker: MemberPoller, dialer: Long, scripted: Make) -> None:
    dialer.takes = 0.1
    dialer.broken = "the API server closed the connection without a reply"
    dialer.addresses["zk-0"] = scripted(lambda _word, _sock: SRVR).address
    report, reached = looker.poll(Endpoint(2181), POD, 1.5, detail=False)
    assert (report.mode, report.error, reached) == (ServerMode.UNKNOWN, dialer.broken, False)
