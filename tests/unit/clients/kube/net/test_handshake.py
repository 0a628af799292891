"""Exec and port-forward handshakes against a server that is scripted byte by byte."""

import contextlib
import json
import random
import re
import socket
import struct
import threading
import time

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import POD_KEY
from zktui.clients.kube.connect import connect
from zktui.clients.kube.streaming.websocket import compute_accept
from zktui.core.interfaces import DialError
from zktui.demo.certificates import KeyPair

PORT_ANNOUNCEMENTS = b"\x82\x03\x00\x85\x08" + b"\x82\x03\x01\x85\x08"


@pytest.fixture
def make_dialer(tmp_path):
    """Start a server that calls `script(sock)` for each connection, and return a dialer for it."""

    def serve(listener, script):
        with contextlib.suppress(OSError):
            while True:
                sock = listener.accept()[0]
                with sock, contextlib.suppress(OSError):
                    sock.settimeout(DEADLINE)
                    script(sock)

    def start(script, certificate=None):
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        thread = threading.Thread(target=serve, args=(listener, script), daemon=True)
        thread.start()
        stack.callback(thread.join, DEADLINE)
        stack.callback(listener.shutdown, socket.SHUT_RDWR)
        cluster = {"server": f"{'https' if certificate else 'http'}://127.0.0.1:{listener.getsockname()[1]}"}
        if certificate:
            cluster["certificate-authority-data"] = certificate.to_base64()
        config = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "users": [{"name": "test", "user": {"token": "secret"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(config))
        return stack.enter_context(contextlib.closing(connect(str(tmp_path / "kubeconfig")))).dialer

    with contextlib.ExitStack() as stack:
        yield start


def read_request(sock):
    request = b""
    while not request.endswith(b"\r\n\r\n"):
        if not (chunk := sock.recv(65536)):
            raise ConnectionResetError
        request += chunk
    return request.decode()


def make_upgrade_response(request, connection="Upgrade"):
    accept = compute_accept(re.search(r"Sec-WebSocket-Key: (\S+)", request)[1])
    return f"HTTP/1.1 101 OK\r\nConnection: {connection}\r\nSec-WebSocket-Accept: {accept}\r\n\r\n".encode()


@pytest.mark.parametrize(
    "prefix",
    [
        b"HTTP/1.1 404 ",
        b"HTTP/1.1 404 No\r\nServer: ",
        b"HTTP/1.1 404 No\r\nContent-Length: 60000\r\n\r\n",
        b"HTTP/1.1 404 No\r\nTransfer-Encoding: chunked\r\n\r\n1;",
    ],
    ids=["status line", "header", "body", "chunk size"],
)
def test_slow_drip_response_does_not_extend_timeout(make_dialer, prefix):
    """Each byte arrives well within the timeout, so a timeout for each read would never expire."""
    client_waited = threading.Event()

    def drip(sock):
        read_request(sock)
        sock.sendall(prefix)
        end = time.monotonic() + DEADLINE
        while time.monotonic() < end:
            sock.sendall(b"x")
            time.sleep(0.02)
        client_waited.set()

    with pytest.raises(DialError, match="timed out"):
        make_dialer(drip).dial(POD_KEY, 2181, 0.3)
    assert not client_waited.is_set()


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
@pytest.mark.parametrize("connection", ["Upgrade", "Upgrade, close"])
@pytest.mark.parametrize("size", [5, 60_000])
def test_data_received_with_headers_is_kept(make_dialer, tls, connection, size):
    certificate = KeyPair.create_self_signed("127.0.0.1") if tls else None
    early_data = random.Random(size).randbytes(size)

    def accept(raw_sock):
        with certificate.create_server_context().wrap_socket(raw_sock, server_side=True) if tls else raw_sock as sock:
            message = b"\x82\x7e" + (size + 1).to_bytes(2, "big") + b"\x00" + early_data
            sock.sendall(make_upgrade_response(read_request(sock), connection) + PORT_ANNOUNCEMENTS + message)
            sock.recv(100)
            sock.sendall(b"\x82\x05\x00imok")
            while sock.recv(100):
                pass

    with make_dialer(accept, certificate).dial(POD_KEY, 2181, DEADLINE) as sock, sock.makefile("rb") as reader:
        sock.settimeout(DEADLINE)
        assert reader.read(size) == early_data
        sock.sendall(b"ruok")
        assert reader.read(4) == b"imok"


def test_connection_is_not_reused_after_rejected_upgrade(make_dialer):
    after_rejection = []

    def reject(sock):
        read_request(sock)
        sock.sendall(b"HTTP/1.1 400 No\r\nContent-Length: 2\r\n\r\nno")
        after_rejection.append(sock.recv(100))

    with pytest.raises(DialError, match="WebSocket and SPDY: no"):
        make_dialer(reject).dial(POD_KEY, 2181, DEADLINE)
    assert after_rejection[:2] == [b"", b""]


def test_reset_during_tls_handshake_does_not_trigger_protocol_fallback(make_dialer):
    """A load balancer does this while the API server behind it is down."""
    connections = []

    def reset(sock):
        connections.append(sock.recv(65536))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    with pytest.raises(DialError, match="lost"):
        make_dialer(reset, KeyPair.create_self_signed("127.0.0.1")).dial(POD_KEY, 2181, DEADLINE)
    assert len(connections) == 1


def test_malformed_response_raises_dial_error(make_dialer):
    rng = random.Random(28)
    starts = [b"", b"SSH-2.0\r\n", b"HTTP/9 200\r\n", *(b"HTTP/1.1 %d X\r\n" % code for code in (100, 101, 302, 404))]
    headers = [b"Transfer-Encoding: chunked", b"Content-Length: -1", b"Content-Length: 1, 2", b"Content-Length: 9"]
    headers += [b"Content-Encoding: gzip", b"Connection: close", b"Location: http://[", b"\xff\x1b", b"A" * 70_000]
    body = [b"\r\n", b"\r\n", b"1", b"f" * 20, b"-", b";", b"0", b"\x1b[2J", b'{"status":']

    def garble(sock):
        read_request(sock)
        lines = [rng.choice(starts), *(header + b"\r\n" for header in rng.sample(headers, rng.randrange(3))), b"\r\n"]
        sock.sendall(b"".join([*lines, *rng.choices(body, k=rng.randrange(8))]))

    dialer = make_dialer(garble)
    for _ in range(500):
        with pytest.raises(DialError) as error:
            dialer.dial(POD_KEY, 2181, DEADLINE)
        assert "timed out" not in str(error.value)
        assert str(error.value).isprintable()
