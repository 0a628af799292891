"""Tests for requests, watches, port-forwards and exec through every kind of proxy, and for proxy errors."""

import asyncio
import json
import random
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import POD_KEY, FakeApiServer, respond_with, stream_chunks
from tests.unit.clients.kube.conftest import FAST_INTERVALS
from tests.unit.clients.kube.proxyserver import FakeProxy, run_proxy
from tests.unit.clients.kube.stream_handlers import EXEC_PATH, PORT_FORWARD_PATH, echo, make_exec_handler
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.net import http1, proxy_tunnel
from zktui.clients.kube.net.proxy import ProxyError, find_proxy
from zktui.clients.kube.rest.transport import ResponseStream, Timeouts
from zktui.core.interfaces import DialError, NoResponse, Success
from zktui.demo.certificates import KeyPair
from zktui.util.errors import ConnectionFailedError

PASSWORD = "p:w%/@ü"
ENCODED_USERINFO = "ops:p%3Aw%25%2F%40%C3%BC"


@pytest.fixture(scope="module")
def certificate() -> KeyPair:
    return KeyPair.create_self_signed("127.0.0.1")


@pytest.fixture(scope="module", params=["http", "https"])
def api(request: pytest.FixtureRequest, certificate: KeyPair) -> Iterator[FakeApiServer]:
    server = FakeApiServer(certificate if request.param == "https" else None)
    server.start()
    server.on("GET", "/version", respond_with({"gitVersion": "v1.37.2"}))
    server.on("GET", "/lines", stream_chunks(b"one\n", then="end"))
    server.on("GET", PORT_FORWARD_PATH, echo)
    server.on("GET", EXEC_PATH, make_exec_handler((1, b"zk-0\n")))
    yield server
    server.stop()


def connect_via_proxy(
    folder: Path, server: str, proxy_url: str, certificate: KeyPair | None = None
) -> ClusterConnection:
    """Return a connection whose kubeconfig has this proxy-url."""
    cluster: dict[str, Any] = {"server": server, "proxy-url": proxy_url}
    if certificate is not None:
        cluster["certificate-authority-data"] = certificate.to_base64()
    config = {
        "current-context": "here",
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"token": "secret"}}],
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
    }
    (folder / "config").write_text(json.dumps(config))
    return connect(str(folder / "config"), timeouts=Timeouts(1, 1, 1), intervals=FAST_INTERVALS)


@pytest.mark.sweep(keep=3)
@pytest.mark.parametrize("credentials", [None, ("ops", PASSWORD)], ids=["no auth", "password"])
@pytest.mark.parametrize("scheme", ["http", "https", "socks5", "socks5h"])
async def test_all_traffic_goes_through_proxy(
    api: FakeApiServer,
    tmp_path: Path,
    certificate: KeyPair,
    scheme: str,
    credentials: tuple[str, str] | None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    proxy_certificate = certificate if scheme == "https" else None
    (tmp_path / "ca").write_text(certificate.certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca"))  # verifies the proxy if the server has no TLS
    with run_proxy(scheme, api.port, credentials=credentials, certificate=proxy_certificate) as proxy:
        connection = connect_via_proxy(
            tmp_path, api.url, proxy.format_url(ENCODED_USERINFO if credentials else ""), certificate
        )
        try:
            connection.prepare()
            assert connection.version == "v1.37.2"
            stream = connection.cluster._transport.open_stream("/lines", {}, 1.0)
            assert isinstance(stream, ResponseStream)
            assert stream.read() == b"one\n"
            stream.release()
            reply = await connection.executor.run(POD_KEY, "server", ["hostname"])
            assert isinstance(reply, Success)
            assert reply.value.stdout == "zk-0\n"
            data = bytes(range(256)) * 2048
            with await asyncio.to_thread(connection.dialer.dial, POD_KEY, 2181, 2.0) as sock:
                sock.settimeout(DEADLINE)
                sending = asyncio.create_task(asyncio.to_thread(sock.sendall, data))
                received = b""
                while len(received) < len(data):
                    received += await asyncio.to_thread(sock.recv, 65536)
                await sending
                assert received == data
        finally:
            connection.close()
        address = f"127.0.0.1:{api.port}"
        assert len(proxy.targets) >= 3
        forwarded_urls = {"http://" + address + path for path in ("/version", "/lines")}
        assert set(proxy.targets) <= {address} | (forwarded_urls if api.url.startswith("http:") else set())


@pytest.mark.parametrize("scheme", ["http", "socks5", "socks5h"])
def test_host_names_are_resolved_by_proxy(
    server: FakeApiServer, tmp_path: Path, scheme: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    server.on("GET", PORT_FORWARD_PATH, echo)
    monkeypatch.setattr(socket, "getaddrinfo", _forbid_name_lookups(socket.getaddrinfo))
    with run_proxy(scheme, server.port) as proxy:
        connection = connect_via_proxy(tmp_path, "http://api.nowhere.test:6443", proxy.format_url())
        connection.prepare()
        connection.dialer.dial(POD_KEY, 2181, 2.0).close()
        connection.close()
        assert proxy.targets[-1] == "api.nowhere.test:6443"


def _forbid_name_lookups(resolve: Any) -> Any:
    def lookup(host: str, *args: Any, **kwargs: Any) -> Any:
        assert host == "127.0.0.1", f"{host} was resolved locally"
        return resolve(host, *args, **kwargs)

    return lookup


PROXY_PREFIX_PATTERN = r"the proxy {scheme}://127\.0\.0\.1:\d+ \(proxy-url in the kubeconfig\) "


@pytest.mark.parametrize(
    ("scheme", "credentials", "rejection", "message"),
    [
        ("http", ("ops", "other"), 0, "rejected .* password"),
        ("socks5", ("ops", "other"), 0, "password authentication failure"),
        ("http", None, 403, r"tunnel to 127\.0\.0\.1:1 \(403 No Way\)"),
        ("http", None, 502, r"reach 127\.0\.0\.1:1 \(502 No Way\)"),
        ("http", None, b"HTTP/1.1 403 \x1b[2Jgone\r\n\r\n", r"tunnel to 127\.0\.0\.1:1 \(403 ␛\[2Jgone\)"),
        ("http", None, b"SSH-2.0-OpenSSH\r\n", "invalid HTTP"),
        ("http", None, b"", "closed"),
        ("socks5", None, 2, r"127\.0\.0\.1:1 .*not allowed"),
        ("socks5", None, 5, r"127\.0\.0\.1:1 .*refused"),
        ("socks5", None, 77, "Invalid reply code"),
        ("socks5", None, b"HTTP/1.1 400 Bad Request\r\n\r\n", "Unexpected SOCKS version"),
        ("https", None, b"", "TLS handshake"),
    ],
)
async def test_proxy_rejection_names_proxy_and_hides_credentials(
    tmp_path: Path, certificate: KeyPair, scheme: str, credentials: Any, rejection: Any, message: str
) -> None:
    with run_proxy(scheme, 1, credentials=credentials, rejection=rejection) as proxy:
        connection = connect_via_proxy(tmp_path, "https://127.0.0.1:1", proxy.format_url(ENCODED_USERINFO), certificate)
        expected = PROXY_PREFIX_PATTERN.format(scheme=scheme) + ".*" + message
        with pytest.raises(ConnectionFailedError, match="(?i)^" + expected) as connect_error:
            connection.prepare()
        assert "Check the proxy" in connect_error.value.hint
        with pytest.raises(DialError, match=expected) as dial_error:
            connection.dialer.dial(POD_KEY, 2181, 1.0)
        reply = await connection.executor.run(POD_KEY, "server", ["hostname"])
        connection.close()
    assert isinstance(reply, NoResponse)
    assert not reply.sent
    for text in (str(connect_error.value), str(dial_error.value), reply.error):
        assert not any(secret in text for secret in (PASSWORD, "p%3Aw", "ops", "\x1b"))


@pytest.mark.parametrize("scheme", ["http", "socks5"])
def test_proxy_auth_error_shows_url_syntax(tmp_path: Path, scheme: str) -> None:
    with run_proxy(scheme, 1, credentials=("ops", "pw")) as proxy:
        for server in ("https://127.0.0.1:1", "http://127.0.0.1:1"):
            connection = connect_via_proxy(tmp_path, server, proxy.format_url())
            with pytest.raises(ConnectionFailedError, match=f"requires .*{scheme}://user:password@host"):
                connection.prepare()
            connection.close()


@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
def test_stopped_proxy_is_reported_as_refusing_connections(tmp_path: Path, scheme: str) -> None:
    proxy = FakeProxy(scheme, 1)
    proxy.close()
    connection = connect_via_proxy(tmp_path, "https://127.0.0.1:1", proxy.format_url())
    with pytest.raises(ConnectionFailedError, match="(?i)" + PROXY_PREFIX_PATTERN.format(scheme=scheme) + "refused"):
        connection.prepare()
    connection.close()


def test_unresolvable_proxy_name_is_reported(tmp_path: Path) -> None:
    connection = connect_via_proxy(tmp_path, "https://127.0.0.1:1", "http://a..b:1")
    with pytest.raises(ConnectionFailedError, match="resolved"):
        connection.prepare()
    connection.close()


@pytest.mark.parametrize("scheme", ["http", "socks5"])
def test_unresponsive_proxy_times_out(scheme: str, socket_timeouts: list[float]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        proxy = find_proxy("", f"{scheme}://127.0.0.1:{listener.getsockname()[1]}")
        with pytest.raises(ProxyError, match="timed out"):
            proxy_tunnel.open_tunnel("api.test", 443, proxy, None, "", time.monotonic() + 0.2)
        assert max(socket_timeouts) <= 0.2


def test_https_proxy_certificate_is_verified(tmp_path: Path, certificate: KeyPair) -> None:
    with run_proxy("https", 1, certificate=KeyPair.create_self_signed("127.0.0.1")) as proxy:
        connection = connect_via_proxy(tmp_path, "https://127.0.0.1:1", proxy.format_url(), certificate)
        with pytest.raises(ConnectionFailedError, match=r"proxy .* certificate"):
            connection.prepare()
        connection.close()


def test_random_proxy_replies_produce_proxy_errors() -> None:
    rng = random.Random(17)
    parts = [b"HTTP/1.1 ", b"200", b" OK", b"\r\n", b"\r\n\r\n", b"\x05", b"\x00", b"\x02", b"\xff", b":", b"A" * 70000]
    for _ in range(300):
        scheme = rng.choice(["http", "socks5"])
        proxy_sock, client_sock = socket.socketpair()
        with proxy_sock, client_sock:
            proxy_sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**20)
            proxy_sock.setblocking(False)
            proxy_sock.send(b"".join(rng.choices(parts, k=rng.randrange(9))))
            proxy_sock.shutdown(socket.SHUT_WR)
            proxy = find_proxy("", f"{scheme}://u:p@p")
            assert proxy is not None
            handshake = proxy_tunnel._handshake_socks if proxy.is_socks else _handshake_http
            try:
                handshake(client_sock, proxy, "api.test", 443, time.monotonic() + DEADLINE)
            except TimeoutError:
                pytest.fail("the handshake kept reading after the proxy closed the connection")
            except OSError as error:
                assert str(proxy_tunnel._to_proxy_error(proxy, error)).startswith("the proxy ")


def _handshake_http(sock: socket.socket, proxy: Any, host: str, port: int, deadline: float) -> None:
    proxy_tunnel._handshake_http(sock, proxy, f"{host}:{port}", deadline)


def test_read_status_parses_connect_response() -> None:
    proxy_sock, client_sock = socket.socketpair()
    with proxy_sock, client_sock:
        proxy_sock.sendall(b"HTTP/1.1 200 Connection established\r\nA: b:c\r\n\r\n")
        assert http1.read_status(client_sock, time.monotonic() + DEADLINE) == (200, "Connection established")
