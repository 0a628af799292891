"""Servers whose clients need certificates, and that have no AdminServer: asked by OpenSSL in their own containers."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from tests.unit.clients.zookeeper.adminservers import Ports
from tests.unit.clients.zookeeper.connection.test_endpoints import Tls
from tests.unit.clients.zookeeper.servers import RealClock, make_ensemble, make_pod
from tests.unit.clients.zookeeper.status.test_member_client import recorded
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.demo.certificates import CertificateAuthority

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="openssl is not on the PATH")
WORD = """it's "$HOME" `x`"""
LEADER = recorded("srvr-3.9.4-leader")


class Container:
    """Runs what it is told as a container does, but for what lists its processes."""

    def __init__(self, conf: Path, port: int) -> None:
        self.conf, self.port = conf, port
        self.asked = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        if command[0] == "ps":
            line = f"zk self 0 0 20:00 ? 00:00:09 java org.apache.zookeeper.server.quorum.QuorumPeerMain {self.conf}\n"
            return Success(ExecResult(line.replace("self", "1"), "", 0), 0.0)
        if command[0] != "sh":
            return NoResponse("not played here", 0.0)
        self.asked += 1
        here = [f"127.0.0.1:{self.port}" if word.startswith("127.0.0.1:") else word for word in command]
        ran = await asyncio.create_subprocess_exec(*here, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = await ran.communicate()
        assert WORD.encode() not in out + err
        return Success(ExecResult(out.decode(), err.decode(), ran.returncode or 0), 0.0)


@pytest.fixture
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def server(authority: CertificateAuthority) -> Iterator[Tls]:
    server = Tls({b"srvr": LEADER}, authority)
    yield server
    server.close()


async def looks(server: Tls, conf: Path, times: int = 2) -> tuple[list[MemberReport], Container]:
    ports, container = Ports(), Container(conf, server.address[1])
    ports.open["zk-0", 2181] = server.address
    members = PodMemberClient(ports, RealClock(), executor=container)
    try:
        return [await members.poll(make_ensemble(), make_pod("zk-0"), 1.0) for _ in range(times)], container
    finally:
        members.close(1.0)


def store(folder: Path, authority: CertificateAuthority, kind: str) -> Path:
    """A key store as charts make them."""
    issued = authority.issue(["zk-0"])
    pem = folder / "store.pem"
    pem.write_text(issued.certificate + issued.key)
    if kind == "PEM":
        return pem
    made = folder / "key store.jks"
    words = ["openssl", "pkcs12", "-export", "-in", str(pem), "-out", str(made), "-passout", f"pass:{WORD}"]
    subprocess.run(words, check=True, capture_output=True)
    return made


@pytest.mark.parametrize("said", ["PEM", "password", "passwordPath"])
async def test_it_answers_a_client_with_its_own_certificate(
    server: Tls, authority: CertificateAuthority, tmp_path: Path, said: str
) -> None:
    conf, held = tmp_path / "zoo.cfg", tmp_path / "word"
    held.write_text(f"{WORD}\n")
    words = {"PEM": "", "password": f"password = {WORD}", "passwordPath": f"passwordPath={held}"}[said]
    other = "ssl.quorum.keyStore.location=/none"
    conf.write_text(f"{other}\n ssl.keyStore.location = {store(tmp_path, authority, said)}\nssl.keyStore.{words}\n")
    for report in (await looks(server, conf))[0]:
        assert (report.mode, report.source, str(report.zxid)) == (ServerMode.LEADER, "srvr", "1:00000000")
        assert report.note == "clients are served by TLS only, on port 2181"


async def test_one_whose_certificate_is_no_client_s_stays_unknown(server: Tls, tmp_path: Path) -> None:
    conf = tmp_path / "zoo.cfg"
    conf.write_text(f"ssl.keyStore.location={store(tmp_path, CertificateAuthority(), 'PEM')}\n")
    reports, container = await looks(server, conf, 3)
    assert [report.mode for report in reports] == [ServerMode.UNKNOWN] * 3
    assert container.asked == 1, "and is not asked so again at each look"
