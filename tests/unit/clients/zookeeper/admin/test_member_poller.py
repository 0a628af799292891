"""Tests for polling a member through a slow or broken tunnel.

A report is dated by its request, and a tunnel failure is never blamed on the member.
"""

import socket
import time
from collections.abc import Iterator

import pytest

from tests.unit.clients.zookeeper.servers import REPLIES_DIR, LoopbackDialer, ServerFactory, make_pod
from tests.unit.clocks import OffsetClock
from zktui.clients.zookeeper.admin import member_poller
from zktui.clients.zookeeper.admin.member_poller import MemberPoller
from zktui.clients.zookeeper.connection.endpoints import Endpoint
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces.zookeeper import TunnelLostError
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EVIDENCE_MAX_AGE, ServerMode

SRVR = (REPLIES_DIR / "srvr-3.9.4-leader.txt").read_bytes()
POD_KEY = make_pod("zk-0").key


class SlowDialer(LoopbackDialer):
    """A Dialer that advances the clock by `latency` seconds for each connection."""

    def __init__(self, clock: OffsetClock, latency: float) -> None:
        super().__init__({})
        self.clock = clock
        self.latency = latency
        self.tunnel_error = ""

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        sock = super().dial(pod, port, timeout)
        self.clock.offset += self.latency
        return BrokenTunnelSocket(sock, self.tunnel_error) if self.tunnel_error else sock


class BrokenTunnelSocket(socket.socket):
    """A port-forwarded socket whose tunnel is lost."""

    def __init__(self, sock: socket.socket, error: str) -> None:
        super().__init__(fileno=sock.detach())
        self.error = error

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        raise TunnelLostError(self.error)


@pytest.fixture
def clock() -> OffsetClock:
    return OffsetClock()


@pytest.fixture
def dialer(clock: OffsetClock) -> SlowDialer:
    return SlowDialer(clock, 1.2)


@pytest.fixture
def pool(dialer: SlowDialer, clock: OffsetClock) -> Iterator[PredialPool]:
    pool = PredialPool(dialer, clock)
    yield pool
    pool.close()


@pytest.fixture
def poller(pool: PredialPool, clock: OffsetClock) -> MemberPoller:
    return MemberPoller(pool, clock)


def test_report_is_dated_by_request_not_by_dial(
    poller: MemberPoller, dialer: SlowDialer, clock: OffsetClock, make_server: ServerFactory
) -> None:
    request_times: list[float] = []

    def reply(_word: bytes, _sock: socket.socket) -> bytes:
        request_times.append(clock.now())
        return SRVR

    dialer.addresses["zk-0"] = make_server(reply).address
    started = clock.now()
    report, reached, _ = poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False)
    assert (report.mode, reached) == (ServerMode.LEADER, True)
    assert started + dialer.latency <= report.at <= request_times[0]


def test_predialed_connection_to_restarted_server_is_retried(
    poller: MemberPoller, pool: PredialPool, dialer: SlowDialer, make_server: ServerFactory
) -> None:
    """After a container restart, a connection that was dialed earlier closes without a reply on first use."""

    def close_second_connection(word: bytes, _sock: socket.socket) -> bytes | None:
        return None if len(server.received) == 2 else SRVR

    dialer.latency = 0.1
    server = make_server(close_second_connection)
    dialer.addresses["zk-0"] = server.address
    assert poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False).report.mode is ServerMode.LEADER
    while len(dialer.dialed) < 2 or pool.estimate_wait(POD_KEY, 2181):
        time.sleep(0.002)
    assert poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False).report.mode is ServerMode.LEADER
    assert server.received.count(b"srvr") == 3


def test_predialed_connection_with_lost_tunnel_is_replaced(
    poller: MemberPoller,
    pool: PredialPool,
    dialer: SlowDialer,
    make_server: ServerFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def dial(pod: PodKey, port: int, timeout: float) -> socket.socket:
        sock = SlowDialer.dial(dialer, pod, port, timeout)
        return BrokenTunnelSocket(sock, "the proxy was restarted") if len(dialer.dialed) == 2 else sock

    monkeypatch.setattr(dialer, "dial", dial)
    dialer.latency = 0.1
    dialer.addresses["zk-0"] = make_server(lambda _word, _sock: SRVR).address
    assert poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False).report.mode is ServerMode.LEADER
    while len(dialer.dialed) < 2 or pool.estimate_wait(POD_KEY, 2181):
        time.sleep(0.002)
    assert poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False).report.mode is ServerMode.LEADER


@pytest.mark.parametrize(("latency", "expected_max_wait"), [(0.01, 0.7), (0.25, EVIDENCE_MAX_AGE)])
def test_only_slow_tunnel_extends_max_wait(
    poller: MemberPoller,
    dialer: SlowDialer,
    make_server: ServerFactory,
    monkeypatch: pytest.MonkeyPatch,
    latency: float,
    expected_max_wait: float,
) -> None:
    """A frozen server eventually stops accepting connections, and waiting for it would make all other replies stale."""
    dialer.latency = latency
    dialer.addresses["zk-0"] = make_server(lambda _word, _sock: SRVR).address
    max_waits: list[float] = []

    def exchange(sock: socket.socket, *_: object, max_wait: float) -> str:
        sock.close()
        max_waits.append(max_wait)
        return SRVR.decode()

    monkeypatch.setattr(member_poller, "exchange", exchange)
    poller.poll(Endpoint(2181), POD_KEY, 0.7, detail=False)
    assert max_waits == [expected_max_wait]


def test_lost_tunnel_leaves_member_unknown(
    poller: MemberPoller, dialer: SlowDialer, make_server: ServerFactory
) -> None:
    dialer.latency = 0.1
    dialer.tunnel_error = "the API server closed the connection without a reply"
    dialer.addresses["zk-0"] = make_server(lambda _word, _sock: SRVR).address
    report, reached, _ = poller.poll(Endpoint(2181), POD_KEY, 1.5, detail=False)
    assert (report.mode, report.error, reached) == (ServerMode.UNKNOWN, dialer.tunnel_error, False)
