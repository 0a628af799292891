"""A certificate is read from half a handshake, whatever the server would ask of its client."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from tests.certificates import issue_certificate
from tests.deadline import DEADLINE
from zktui.clients.zookeeper.admin.tls_certificate import receive_certificate


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("client_auth", [ssl.CERT_REQUIRED, ssl.CERT_NONE])
def test_returns_the_leaf_and_the_server_sees_only_a_close(tmp_path, version, client_auth):
    authority = issue_certificate("ca", 2_000_000_000)
    leaf = issue_certificate("zk", 1_600_000_000, authority)
    (tmp_path / "store").write_text(leaf.pem + authority.pem + leaf.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "store")
    context.load_verify_locations(cadata=authority.pem)
    context.maximum_version = version
    context.verify_mode = client_auth

    client, server = socket.socketpair()
    server.settimeout(DEADLINE)
    with server, ThreadPoolExecutor(1) as pool:
        accepted = pool.submit(context.wrap_socket, server, server_side=True)
        with client:
            der = receive_certificate(client, DEADLINE)
        assert isinstance(accepted.exception(), ssl.SSLEOFError)
    assert der == leaf.certificate.public_bytes(Encoding.DER)


@pytest.mark.parametrize("reply", [b"", b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\x16\x03\x03\x00\x09\x0b\xff\xff"])
def test_any_other_reply_is_an_error(reply):
    client, server = socket.socketpair()
    with client, server:
        server.sendall(reply)
        server.shutdown(socket.SHUT_WR)
        with pytest.raises((ssl.SSLError, ConnectionError)):
            receive_certificate(client, DEADLINE)
