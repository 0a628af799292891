"""A broken TLS connection leaves the others alone. Only OpenSSL 3.4 or later has the fault that this guards against."""

import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.certificates import issue_certificate
from zktui.clients.kube.auth.tls import TlsMaterial, create_ssl_context


def connect(server_context):
    client_end, server_end = socket.socketpair()
    with ThreadPoolExecutor() as pool:
        server = pool.submit(server_context.wrap_socket, server_end, server_side=True)
        client = create_ssl_context(TlsMaterial(verify=False, ca_bundle=b"")).wrap_socket(client_end)
    client.setblocking(False)
    return client, server.result()


def test_broken_pipe_is_not_raised_again_on_a_healthy_connection(tmp_path):
    certificate = issue_certificate("server", time.time() + 3600)
    (tmp_path / "server.pem").write_text(certificate.pem + certificate.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    broken, broken_peer = connect(context)
    healthy, healthy_peer = connect(context)

    with broken, healthy, healthy_peer:
        with pytest.raises(ssl.SSLWantReadError):
            healthy.recv(1)  # Reading the session tickets would clear the error queue.
        broken_peer.close()
        with pytest.raises((BrokenPipeError, ssl.SSLEOFError)):
            broken.sendall(b"x")
        with pytest.raises(ssl.SSLWantReadError):
            healthy.recv(1)
