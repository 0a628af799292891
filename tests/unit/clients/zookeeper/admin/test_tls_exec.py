"""Tests for polling by OpenSSL inside the container, for servers that need client certificates and lack AdminServer."""

import asyncio
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from tests.unit.clients.zookeeper.fake_admin import FakePortDialer
from tests.unit.clients.zookeeper.fake_executor import run_with_fake_files
from tests.unit.clients.zookeeper.servers import load_reply, make_ensemble, make_pod
from tests.unit.clients.zookeeper.tls_servers import FakeTlsServer
from tests.unit.clocks import RealClock
from zktui.clients.zookeeper.status.member_client import PodMemberClient
from zktui.core.interfaces import ExecResult, NoResponse, Reply, Success
from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import MemberReport, ServerMode
from zktui.demo.certificates import CertificateAuthority

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="openssl is not on the PATH")
PASSWORD = """it's "$HOME" `x`"""
LEADER_SRVR = load_reply("srvr-3.9.4-leader")


class LocalExecutor:
    """An executor that runs shell commands locally and fakes the output of `ps`."""

    def __init__(self, conf: Path, port: int) -> None:
        self.conf, self.port = conf, port
        self.shell_runs = 0

    async def run(
        self, pod: PodKey, container: str, command: Sequence[str], *, timeout: float = 10.0, limit: int = 262_144
    ) -> Reply[ExecResult]:
        if "processes()" in command[-1]:
            line = f"zk self 0 0 20:00 ? 00:00:09 java org.apache.zookeeper.server.quorum.QuorumPeerMain {self.conf}\n"
            return run_with_fake_files(command, line.replace("self", "1"), {}, 0)
        if command[0] != "sh":
            return NoResponse("not played here", 0.0)
        self.shell_runs += 1
        local_command = [f"127.0.0.1:{self.port}" if arg.startswith("127.0.0.1:") else arg for arg in command]
        process = await asyncio.create_subprocess_exec(*local_command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = await process.communicate()
        assert PASSWORD.encode() not in out + err
        return Success(ExecResult(out.decode(), err.decode(), process.returncode or 0), 0.0)


@pytest.fixture
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def server(authority: CertificateAuthority) -> Iterator[FakeTlsServer]:
    server = FakeTlsServer({b"srvr": LEADER_SRVR}, authority)
    yield server
    server.close()


async def poll_repeatedly(
    server: FakeTlsServer, conf: Path, times: int = 2
) -> tuple[list[MemberReport], LocalExecutor]:
    dialer, executor = FakePortDialer(), LocalExecutor(conf, server.address[1])
    dialer.addresses["zk-0", 2181] = server.address
    members = PodMemberClient(dialer, RealClock(), executor=executor)
    try:
        return [await members.poll(make_ensemble(), make_pod("zk-0"), 1.0) for _ in range(times)], executor
    finally:
        members.close(1.0)


def write_key_store(folder: Path, authority: CertificateAuthority, kind: str) -> Path:
    """Write a key store like those that Helm charts create."""
    issued = authority.issue(["zk-0"])
    pem = folder / "store.pem"
    pem.write_text(issued.certificate + issued.key)
    if kind == "PEM":
        return pem
    pkcs12 = folder / "key store.jks"
    argv = ["openssl", "pkcs12", "-export", "-in", str(pem), "-out", str(pkcs12), "-passout", f"pass:{PASSWORD}"]
    subprocess.run(argv, check=True, capture_output=True)
    return pkcs12


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("variant", ["PEM", "password", "passwordPath"])
async def test_server_is_polled_with_its_own_certificate(
    server: FakeTlsServer, authority: CertificateAuthority, tmp_path: Path, variant: str
) -> None:
    conf, password_file = tmp_path / "zoo.cfg", tmp_path / "word"
    password_file.write_text(f"{PASSWORD}\n")
    password_setting = {
        "PEM": "",
        "password": f"password = {PASSWORD}",
        "passwordPath": f"passwordPath={password_file}",
    }[variant]
    quorum_setting = "ssl.quorum.keyStore.location=/none"
    key_store = write_key_store(tmp_path, authority, variant)
    conf.write_text(f"{quorum_setting}\n ssl.keyStore.location = {key_store}\nssl.keyStore.{password_setting}\n")
    for report in (await poll_repeatedly(server, conf))[0]:
        assert (report.mode, report.source, str(report.zxid)) == (ServerMode.LEADER, "srvr", "1:00000000")
        assert report.tls_only and "2181" in report.note


async def test_member_stays_unknown_when_own_certificate_is_rejected(server: FakeTlsServer, tmp_path: Path) -> None:
    conf = tmp_path / "zoo.cfg"
    conf.write_text(f"ssl.keyStore.location={write_key_store(tmp_path, CertificateAuthority(), 'PEM')}\n")
    reports, executor = await poll_repeatedly(server, conf, 3)
    assert [report.mode for report in reports] == [ServerMode.UNKNOWN] * 3
    assert executor.shell_runs == 1, "the failed exec is not repeated at every poll"
