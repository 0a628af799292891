"""Fixtures for scripted servers, and for real ZooKeeper if Java is available."""

import socket
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.deadline import CLUSTER_DEADLINE
from tests.unit.clients.zookeeper.servers import LocalEnsemble, ScriptedServer, ServerFactory, find_leaked_threads
from zktui.clients.zookeeper.znode_connect import connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, TlsFiles
from zktui.demo.certificates import CertificateAuthority
from zktui.demo.kubelet import zk_distribution
from zktui.znodes.acl import OPEN_ACL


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


@pytest.fixture
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def tls_files(tmp_path: Path, authority: CertificateAuthority) -> TlsFiles:
    issued = authority.issue(["ann"])
    for name, text in (("ca", authority.certificate), ("ann", issued.certificate), ("key", issued.key)):
        (tmp_path / f"{name}.pem").write_text(text)
    return TlsFiles(*(str(tmp_path / f"{name}.pem") for name in ("ca", "ann", "key")))


@pytest.fixture(scope="module")
def connect_string(local_ensemble: LocalEnsemble) -> str:
    """The ensemble's connect string, once it is serving and /links exists."""
    text = ",".join(f"{host}:{port}" for host, port in local_ensemble.addresses.values())
    deadline = time.monotonic() + CLUSTER_DEADLINE
    while True:
        try:
            client = connect(text, ClientCredentials(writable=True))
        except ConnectionLostError:
            assert time.monotonic() < deadline
            time.sleep(0.2)
            continue
        client.commit([CreateOp("/links", None, OPEN_ACL)])
        client.close()
        return text
