"""Fixtures: scripted servers, and real ZooKeeper where there is a Java to run it."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Iterator

import pytest

from tests.unit.clients.zookeeper.servers import Scripted, ZooKeepers, left_behind
from zktui.demo.kubelet import zk_distribution


@pytest.fixture
def no_threads_left() -> Iterator[None]:
    before = set(threading.enumerate())
    yield
    assert left_behind(before) == []


@pytest.fixture
def scripted() -> Iterator[Callable[[Callable[[bytes, socket.socket], bytes | None]], Scripted]]:
    servers: list[Scripted] = []

    def make(reply: Callable[[bytes, socket.socket], bytes | None]) -> Scripted:
        servers.append(Scripted(reply))
        return servers[-1]

    yield make
    for server in servers:
        server.close()


@pytest.fixture(scope="session")
def distribution() -> zk_distribution.ZooKeeperDistribution:
    try:
        return zk_distribution.find_distribution(print)
    except zk_distribution.MissingSoftwareError as missing:
        pytest.skip(str(missing))


@pytest.fixture(scope="module")
def zookeepers(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ZooKeepers]:
    servers = ZooKeepers(distribution, tmp_path_factory.mktemp("zookeeper"), 3, "srvr,mntr,conf,cons,dump")
    try:
        yield servers
    finally:
        servers.stop()
