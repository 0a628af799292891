"""Connections that are dialled ahead, by a clock that only dials and the tests move."""

from __future__ import annotations

import asyncio
import socket
import threading
import time
from collections.abc import Callable, Iterator

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.zookeeper.servers import left_behind
from zktui.clients.zookeeper.connection import predial
from zktui.clients.zookeeper.connection.predial import PredialPool
from zktui.core.interfaces import DialError
from zktui.core.kube.objects import PodKey

POD = PodKey("default", "zk-0", "uid-0")


class Hands:
    """A clock that is set."""

    def __init__(self) -> None:
        self.at = 1000.0

    def now(self) -> float:
        return self.at

    def timestamp(self) -> float:
        return self.at

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)


class Far:
    """A Dialer whose connections take `takes` seconds by the clock; the servers' ends are kept."""

    def __init__(self, clock: Hands, takes: float) -> None:
        self.clock = clock
        self.takes = takes
        self.last = 1000
        """The number of the last dial that takes any time."""
        self.servers: list[socket.socket] = []
        self.open = threading.Event()
        self.open.set()
        self.refuse: DialError | None = None

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        assert self.open.wait(DEADLINE)
        if self.refuse is not None:
            raise self.refuse
        self.clock.at += self.takes if len(self.servers) < self.last else 0.0
        near, far = socket.socketpair()
        self.servers.append(far)
        return near


def until(true: Callable[[], bool]) -> None:
    deadline = time.monotonic() + DEADLINE
    while not true():
        assert time.monotonic() < deadline
        time.sleep(0.002)


@pytest.fixture
def clock() -> Hands:
    return Hands()


@pytest.fixture
def far(clock: Hands) -> Iterator[Far]:
    far = Far(clock, 0.3)
    yield far
    far.open.set()
    for server in far.servers:
        server.close()


@pytest.fixture
def pool(far: Far, clock: Hands) -> Iterator[PredialPool]:
    before = set(threading.enumerate())
    pool = PredialPool(far, clock)
    yield pool
    pool.close()
    far.open.set()
    assert left_behind(before) == []


def ended(server: socket.socket) -> bool:
    """The client has closed."""
    server.settimeout(DEADLINE)
    return server.recv(1) == b""


def test_the_next_connection_stands_before_it_is_asked_for(pool: PredialPool, far: Far) -> None:
    first = pool.acquire(POD, 2181, 1.5)
    until(lambda: len(far.servers) == 2)
    until(lambda: pool.estimate_wait(POD, 2181) == 0.0)
    far.open.clear()  # nothing more can be dialled
    second = pool.acquire(POD, 2181, 1.5)
    assert (first.predialed, second.predialed) == (False, True)
    second.sock.sendall(b"srvr")
    assert far.servers[1].recv(4) == b"srvr"
    first.sock.close()
    second.sock.close()


def test_what_is_dialled_quickly_is_not_dialled_ahead(pool: PredialPool, far: Far) -> None:
    far.takes = 0.01
    for count in range(1, 4):
        pool.acquire(POD, 2181, 1.5).sock.close()
        assert len(far.servers) == count


def test_a_dial_outlives_the_question_that_could_not_wait(
    pool: PredialPool, far: Far, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(predial, "MAX_DIAL_WAIT", 0.0)
    far.open.clear()
    with pytest.raises(DialError, match="no connection"):
        pool.acquire(POD, 2181, 0.0)
    far.open.set()
    until(lambda: bool(far.servers) and pool.estimate_wait(POD, 2181) == 0.0)
    taken = pool.acquire(POD, 2181, 0.0)
    assert taken.predialed
    taken.sock.close()


def test_a_connection_that_ended_or_waited_too_long_is_not_used(pool: PredialPool, far: Far, clock: Hands) -> None:
    pool.acquire(POD, 2181, 1.5).sock.close()
    until(lambda: len(far.servers) == 2 and pool.estimate_wait(POD, 2181) == 0.0)
    far.servers[1].close()  # its server ended
    taken = pool.acquire(POD, 2181, 1.5)
    assert not taken.predialed
    taken.sock.close()
    until(lambda: len(far.servers) == 4 and pool.estimate_wait(POD, 2181) == 0.0)
    clock.at += predial.MAX_IDLE_SECONDS  # ZooKeeper is about to close it
    taken = pool.acquire(POD, 2181, 1.5)
    assert not taken.predialed
    assert ended(far.servers[3])
    taken.sock.close()


def test_an_unused_connection_is_closed_in_time(pool: PredialPool, far: Far, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(predial, "MAX_IDLE_SECONDS", 0.05)
    pool.acquire(POD, 2181, 1.5).sock.close()
    until(lambda: len(far.servers) == 2)
    assert ended(far.servers[1])


def test_closing_ends_what_is_open(pool: PredialPool, far: Far) -> None:
    taken = pool.acquire(POD, 2181, 1.5)
    until(lambda: len(far.servers) == 2)
    pool.close()
    assert ended(far.servers[1])
    with pytest.raises(DialError, match="closing"):
        pool.acquire(POD, 2181, 1.5)
    taken.sock.close()


def test_a_refusal_is_the_dialers_own(pool: PredialPool, far: Far) -> None:
    far.refuse = DialError("pods zk-0 is forbidden (403)")
    with pytest.raises(DialError, match="forbidden"):
        pool.acquire(POD, 2181, 1.5)
    far.refuse = None
    pool.acquire(POD, 2181, 1.5).sock.close()


def test_as_many_are_under_way_as_questions_come_while_one_is_dialled(
    pool: PredialPool, far: Far, clock: Hands
) -> None:
    far.takes, far.last = 2.4, 1  # three round trips of 800 ms
    pool.acquire(POD, 2181, 1.5, wait_for_dial=True).sock.close()
    until(lambda: len(far.servers) == 4 and pool.estimate_wait(POD, 2181) == 0.0)
    taken = pool.acquire(POD, 2181, 1.5)
    assert taken.predialed
    taken.sock.close()
