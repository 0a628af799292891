"""Tests for the znode client over mutual TLS, and for SASL DIGEST-MD5."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.clients.zookeeper.servers import LocalEnsemble, LoopbackDialer, make_ensemble, make_pod
from tests.unit.clients.zookeeper.tls_servers import TlsProxy
from zktui.clients.zookeeper.protocol.sasl import DigestMd5, SaslError, parse_fields
from zktui.clients.zookeeper.znode_connect import PodConnector, connect
from zktui.core.interfaces.znodes import ClientCredentials, ConnectionLostError, CreateOp, TlsFiles
from zktui.demo.certificates import CertificateAuthority
from zktui.znodes.acl import OPEN_ACL
from zktui.znodes.progress import Progress
from zktui.znodes.walk import walk


@pytest.fixture
def tls_proxy(
    local_ensemble: LocalEnsemble,
    connect_string: str,
    tmp_path: Path,
    authority: CertificateAuthority,
) -> Iterator[TlsProxy]:
    proxy = TlsProxy(local_ensemble.addresses["zk-0"], tmp_path, authority)
    yield proxy
    proxy.close()


@pytest.mark.sample
def test_client_with_certificate_reads_many_znodes(tls_proxy: TlsProxy, tls_files: TlsFiles) -> None:
    client = connect(f"127.0.0.1:{tls_proxy.port}/links", ClientCredentials(tls=tls_files, writable=True))
    client.commit(
        [CreateOp("/tls", None, OPEN_ACL), *(CreateOp(f"/tls/{n}", b"x" * 600, OPEN_ACL) for n in range(200))]
    )
    assert len(list(walk(client, "/tls", Progress(1e9), values=True))) == 201
    assert len(client.get_acls([f"/tls/{n}" for n in range(200)])) == 200
    client.close()


def test_untrusted_missing_or_invalid_certificates_are_rejected(
    tls_proxy: TlsProxy, tls_files: TlsFiles, tmp_path: Path
) -> None:
    (tmp_path / "other.pem").write_text(CertificateAuthority().certificate)
    with pytest.raises(ConnectionLostError, match="verify"):
        connect(
            f"127.0.0.1:{tls_proxy.port}",
            ClientCredentials(tls=TlsFiles(str(tmp_path / "other.pem"), tls_files.cert, tls_files.key)),
        )
    with pytest.raises(ConnectionLostError, match="no member"):
        connect(f"127.0.0.1:{tls_proxy.port}", ClientCredentials(tls=TlsFiles(tls_files.ca)))
    with pytest.raises(ConnectionLostError, match="load"):
        connect(f"127.0.0.1:{tls_proxy.port}", ClientCredentials(tls=TlsFiles(tls_files.ca, tls_files.ca)))


def test_host_name_is_not_verified_over_port_forward(tls_proxy: TlsProxy, tls_files: TlsFiles) -> None:
    """A port-forward always reaches the intended pod, so the certificate need not name it."""
    dialer = LoopbackDialer({"zk-0": ("127.0.0.1", tls_proxy.port)})
    client = PodConnector(LoopbackDialer({}), dialer, "").open(
        make_ensemble(), [make_pod("zk-0")], ClientCredentials(tls=tls_files)
    )
    assert client.member_name == "zk-0"
    client.close()


def test_digest_md5_matches_rfc_2831_example(monkeypatch: pytest.MonkeyPatch) -> None:
    """The digest URI of the RFC's mail server replaces ZooKeeper's."""
    monkeypatch.setattr("secrets.token_hex", lambda _: "OA6MHXh6VqTrRk")
    monkeypatch.setattr("zktui.clients.zookeeper.protocol.sasl._DIGEST_URI", "imap/elwood.innosoft.com")
    exchange = DigestMd5("chris", "secret")
    challenge = b'realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8'
    response = exchange.respond(challenge)
    assert response is not None
    assert parse_fields(response)["response"] == "d388dad90d4bbd760a152321f2143af7"
    assert exchange.respond(b"rspauth=ea40f60335c427b5527b84dbabcdfffd") is None
    with pytest.raises(SaslError):
        exchange.respond(b"rspauth=00000000000000000000000000000000")
