"""Links over TLS: a server behind its certificate, which wants the client's too."""

from __future__ import annotations

import contextlib
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.unit.clients.zookeeper.servers import LoopbackDialer, ZooKeepers, make_ensemble, make_pod
from tests.unit.clients.zookeeper.test_znode_client import place  # noqa: F401 - a fixture
from zktui.clients.zookeeper.protocol.sasl import DigestMd5, SaslError, parse_fields
from zktui.clients.zookeeper.znode_connect import PodConnector, connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, TlsFiles
from zktui.demo.certificates import CertificateAuthority
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.progress import Progress
from zktui.znodes.walk import walk


class Front:
    """TLS in front of a server, as its own secureClientPort has it."""

    def __init__(self, behind: tuple[str, int], folder: Path, authority: CertificateAuthority) -> None:
        issued = authority.issue(["127.0.0.1", "localhost"])
        pair = folder / "server.pem"
        pair.write_text(issued.certificate + issued.key)
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(pair)
        self._context.verify_mode = ssl.CERT_REQUIRED
        self._context.load_verify_locations(cadata=authority.certificate)
        self._behind = behind
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._pass_on, args=(self._listener.accept()[0],), daemon=True).start()

    def _pass_on(self, plain: socket.socket) -> None:
        """One thread for both ways: an SSLSocket is not for two."""
        with ExitStack() as stack, contextlib.suppress(OSError):
            server = stack.enter_context(socket.create_connection(self._behind))
            client = stack.enter_context(self._context.wrap_socket(plain, server_side=True))
            client.settimeout(0.002)
            server.settimeout(0.002)
            while True:
                for one, other in ((client, server), (server, client)):
                    with contextlib.suppress(TimeoutError):
                        if not (data := one.recv(1 << 16)):
                            return
                        other.settimeout(5.0)
                        other.sendall(data)
                        other.settimeout(0.002)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()


@pytest.fixture
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
def front(zookeepers: ZooKeepers, place: str, tmp_path: Path, authority: CertificateAuthority) -> Iterator[Front]:  # noqa: F811
    front = Front(zookeepers.addresses["zk-0"], tmp_path, authority)
    yield front
    front.close()


@pytest.fixture
def mine(tmp_path: Path, authority: CertificateAuthority) -> TlsFiles:
    issued = authority.issue(["ann"])
    for name, text in (("ca", authority.certificate), ("ann", issued.certificate), ("key", issued.key)):
        (tmp_path / f"{name}.pem").write_text(text)
    return TlsFiles(*(str(tmp_path / f"{name}.pem") for name in ("ca", "ann", "key")))


@pytest.mark.sample
def test_a_client_with_a_certificate_reads_many_znodes(front: Front, mine: TlsFiles) -> None:
    link = connect(f"127.0.0.1:{front.port}/links", ClientCredentials(tls=mine, writable=True))
    link.commit([CreateOp("/tls", None, OPEN_ACL), *(CreateOp(f"/tls/{n}", b"x" * 600, OPEN_ACL) for n in range(200))])
    assert len(list(walk(link, "/tls", Progress(1e9), values=True))) == 201
    assert len(link.get_acls([f"/tls/{n}" for n in range(200)])) == 200
    link.close()


def test_whom_nobody_vouches_for_is_refused(front: Front, mine: TlsFiles, tmp_path: Path) -> None:
    (tmp_path / "other.pem").write_text(CertificateAuthority().certificate)
    with pytest.raises(ConnectionLostError, match="certificate is not trusted"):
        connect(
            f"127.0.0.1:{front.port}", ClientCredentials(tls=TlsFiles(str(tmp_path / "other.pem"), mine.cert, mine.key))
        )
    with pytest.raises(ConnectionLostError, match="no member serves"):
        connect(f"127.0.0.1:{front.port}", ClientCredentials(tls=TlsFiles(mine.ca)))
    with pytest.raises(ConnectionLostError, match="certificates can't be used"):
        connect(f"127.0.0.1:{front.port}", ClientCredentials(tls=TlsFiles(mine.ca, mine.ca)))


def test_a_forwarded_port_ends_in_the_pod_that_was_meant(front: Front, mine: TlsFiles) -> None:
    """Its certificate need not name it."""
    dialer = LoopbackDialer({"zk-0": ("127.0.0.1", front.port)})
    link = PodConnector(LoopbackDialer({}), dialer, "").open(
        make_ensemble(), [make_pod("zk-0")], ClientCredentials(tls=mine)
    )
    assert link.member_name == "zk-0"
    link.close()


def test_digest_md5_answers_as_the_rfc_has_it(monkeypatch: pytest.MonkeyPatch) -> None:
    """The example of RFC 2831, with ZooKeeper's own name in the place of the mail server's."""
    monkeypatch.setattr("secrets.token_hex", lambda _: "OA6MHXh6VqTrRk")
    monkeypatch.setattr("zktui.clients.zookeeper.protocol.sasl._DIGEST_URI", "imap/elwood.innosoft.com")
    exchange = DigestMd5("chris", "secret")
    challenge = b'realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8'
    answer = exchange.respond(challenge)
    assert answer is not None
    assert parse_fields(answer)["response"] == "d388dad90d4bbd760a152321f2143af7"
    assert exchange.respond(b"rspauth=ea40f60335c427b5527b84dbabcdfffd") is None
    with pytest.raises(SaslError):
        exchange.respond(b"rspauth=00000000000000000000000000000000")
