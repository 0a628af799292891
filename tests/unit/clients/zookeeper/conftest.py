"""Fixtures for scripted servers, and for real ZooKeeper if Java is available."""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable, Iterator

import pytest

from tests.unit.clients.zookeeper.servers import LocalEnsemble, ScriptedServer, ServerFactory, find_leaked_threads
from zktui.demo.kubelet import zk_distribution


@pytest.fixture
def thread_leak_check() -> Iterator[None]:
    before = set(threading.enumerate())
    yield
    assert find_leaked_threads(before) == []


@pytest.fixture
def make_server() -> Iterator[ServerFactory]:
    servers: list[ScriptedServer] = []

    def make(handler: Callable[[bytes, socket.socket], bytes | None]) -> ScriptedServer:
        servers.append(ScriptedServer(handler))
        return servers[-1]

    yield make
    for server in servers:
        server.close()


@pytest.fixture(scope="session")
def distribution() -> zk_distribution.ZooKeeperDistribution:
    try:
        return zk_distribution.find_distribution(print)
    except zk_distribution.MissingSoftwareError as error:
        pytest.skip(str(error))


@pytest.fixture(scope="module")
def local_ensemble(
    distribution: zk_distribution.ZooKeeperDistribution, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[LocalEnsemble]:
    servers = LocalEnsemble(distribution, tmp_path_factory.mktemp("zookeeper"), 3, "srvr,mntr,conf,cons,dump")
    try:
        yield servers
    finally:
        servers.stop()
