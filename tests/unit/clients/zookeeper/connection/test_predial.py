"""Tests for the pool of pre-dialed connections, with a clock that only dials and the tests advance."""

import socket
import threading
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import closing

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.servers import find_leaked_threads
from tests.unit.clocks import FakeClock
from tests.waiting import block_until
from zktui.clients.zookeeper.connection import predial
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces import DialError
from zktui.core.kube.objects import PodKey

POD_KEY = PodKey("default", "zk-0", "uid-0")


class SlowDialer:
    """A Dialer that advances the clock by `latency` seconds for each connection, and keeps the server ends."""

    def __init__(self, clock: FakeClock, latency: float) -> None:
        self.clock = clock
        self.latency = latency
        self.slow_dials = 1000
        """The number of dials that take time. Later dials are instant."""
        self.server_socks: list[socket.socket] = []
        self.unblocked = threading.Event()
        self.unblocked.set()
        self.error: DialError | None = None

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        assert self.unblocked.wait(DEADLINE)
        if self.error is not None:
            raise self.error
        self.clock.time += self.latency if len(self.server_socks) < self.slow_dials else 0.0
        client_sock, server_sock = socket.socketpair()
        self.server_socks.append(server_sock)
        return client_sock


class MeteredDialer:
    """A Dialer that finishes one dial for each permit."""

    def __init__(self, dialer):
        self.dialer = dialer
        self.permits = threading.Semaphore(0)
        self.started = []

    def dial(self, pod, port, timeout):
        self.started.append(pod)
        assert self.permits.acquire(timeout=DEADLINE)
        return self.dialer.dial(pod, port, timeout)


@pytest.fixture
def clock() -> FakeClock:
    return FakeClock()


@pytest.fixture
def dialer(clock: FakeClock) -> Iterator[SlowDialer]:
    dialer = SlowDialer(clock, 0.3)
    yield dialer
    dialer.unblocked.set()
    for server_sock in dialer.server_socks:
        server_sock.close()


@pytest.fixture
def pool(dialer: SlowDialer, clock: FakeClock) -> Iterator[PredialPool]:
    before = set(threading.enumerate())
    pool = PredialPool(dialer, clock)
    yield pool
    pool.close()
    dialer.unblocked.set()
    assert find_leaked_threads(before) == []


def is_closed_by_client(server_sock: socket.socket) -> bool:
    server_sock.settimeout(DEADLINE)
    return server_sock.recv(1) == b""


def test_next_connection_is_dialed_in_advance(pool: PredialPool, dialer: SlowDialer) -> None:
    first = pool.acquire(POD_KEY, 2181, 1.5)
    block_until(lambda: len(dialer.server_socks) == 2)
    block_until(lambda: pool.estimate_wait(POD_KEY, 2181) == 0.0)
    dialer.unblocked.clear()  # block further dials
    second = pool.acquire(POD_KEY, 2181, 1.5)
    assert (first.predialed, second.predialed) == (False, True)
    second.sock.sendall(b"srvr")
    assert dialer.server_socks[1].recv(4) == b"srvr"
    first.sock.close()
    second.sock.close()


def test_fast_dials_are_not_predialed(pool: PredialPool, dialer: SlowDialer) -> None:
    dialer.latency = 0.01
    for count in range(1, 4):
        pool.acquire(POD_KEY, 2181, 1.5).sock.close()
        assert len(dialer.server_socks) == count


def test_poll_after_a_pause_leaves_no_unused_connection(
    pool: PredialPool, dialer: SlowDialer, clock: FakeClock
) -> None:
    def send_request() -> bool:
        connection = pool.acquire(POD_KEY, 2181, 1.5)
        connection.sock.close()
        block_until(lambda: not pool._states[POD_KEY, 2181].dials)
        return connection.predialed

    send_request()
    for _ in range(3):
        clock.time += 10
        dialed = len(dialer.server_socks)
        assert [send_request(), send_request()] == [False, True]
        assert len(dialer.server_socks) == dialed + 2
    assert [send_request(), send_request()] == [False, True], "continued requests are dialed in advance again"


def test_dial_outlives_timed_out_request(
    pool: PredialPool, dialer: SlowDialer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(predial, "MAX_DIAL_WAIT", 0.0)
    dialer.unblocked.clear()
    with pytest.raises(DialError, match="timed out"):
        pool.acquire(POD_KEY, 2181, 0.0)
    dialer.unblocked.set()
    block_until(lambda: bool(dialer.server_socks) and pool.estimate_wait(POD_KEY, 2181) == 0.0)
    connection = pool.acquire(POD_KEY, 2181, 0.0)
    assert connection.predialed
    connection.sock.close()


def test_requests_get_connections_in_the_order_of_their_arrival(dialer, clock, monkeypatch):
    monkeypatch.setattr(predial, "_RECHECK_INTERVAL", 0.001)  # so that the threads wake in any order
    dialer.latency = 0.0
    metered = MeteredDialer(dialer)
    with ThreadPoolExecutor(predial.MAX_CONCURRENT_DIALS) as threads, closing(PredialPool(metered, clock)) as pool:
        requests = []
        for _ in range(predial.MAX_CONCURRENT_DIALS):
            requests.append(threads.submit(pool.dial, POD_KEY, 2181, 1.5))
            block_until(lambda: len(metered.started) == len(requests))

        while requests:
            metered.permits.release()
            served, _ = wait(requests, DEADLINE, return_when=FIRST_COMPLETED)
            earliest = requests.pop(0)
            assert served == {earliest}
            earliest.result().close()


def test_closed_or_expired_connection_is_not_used(pool: PredialPool, dialer: SlowDialer, clock: FakeClock) -> None:
    pool.acquire(POD_KEY, 2181, 1.5).sock.close()
    block_until(lambda: len(dialer.server_socks) == 2 and pool.estimate_wait(POD_KEY, 2181) == 0.0)
    dialer.server_socks[1].close()  # the server has exited
    connection = pool.acquire(POD_KEY, 2181, 1.5)
    assert not connection.predialed
    connection.sock.close()
    block_until(lambda: len(dialer.server_socks) == 4 and pool.estimate_wait(POD_KEY, 2181) == 0.0)
    clock.time += predial.MAX_IDLE_SECONDS  # ZooKeeper is about to close it
    connection = pool.acquire(POD_KEY, 2181, 1.5)
    assert not connection.predialed
    assert is_closed_by_client(dialer.server_socks[3])
    connection.sock.close()


def test_idle_connection_is_closed(pool: PredialPool, dialer: SlowDialer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(predial, "MAX_IDLE_SECONDS", 0.05)
    pool.acquire(POD_KEY, 2181, 1.5).sock.close()
    block_until(lambda: len(dialer.server_socks) == 2)
    assert is_closed_by_client(dialer.server_socks[1])


def test_close_closes_idle_connections_and_rejects_requests(pool: PredialPool, dialer: SlowDialer) -> None:
    connection = pool.acquire(POD_KEY, 2181, 1.5)
    block_until(lambda: len(dialer.server_socks) == 2)
    pool.close()
    assert is_closed_by_client(dialer.server_socks[1])
    with pytest.raises(DialError, match="shutting down"):
        pool.acquire(POD_KEY, 2181, 1.5)
    connection.sock.close()


def test_dial_error_is_propagated(pool: PredialPool, dialer: SlowDialer) -> None:
    dialer.error = DialError("pods zk-0 is forbidden (403)")
    with pytest.raises(DialError, match="forbidden"):
        pool.acquire(POD_KEY, 2181, 1.5)
    dialer.error = None
    pool.acquire(POD_KEY, 2181, 1.5).sock.close()


def test_number_of_predials_scales_with_dial_latency(pool: PredialPool, dialer: SlowDialer, clock: FakeClock) -> None:
    dialer.latency, dialer.slow_dials = 2.4, 1  # three round trips of 800 ms
    pool.acquire(POD_KEY, 2181, 1.5, wait_for_dial=True).sock.close()
    block_until(lambda: len(dialer.server_socks) == 4 and pool.estimate_wait(POD_KEY, 2181) == 0.0)
    connection = pool.acquire(POD_KEY, 2181, 1.5)
    assert connection.predialed
    connection.sock.close()
