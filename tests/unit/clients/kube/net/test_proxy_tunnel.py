"""Requests, watches, ports and commands by way of proxies of every kind, and what is said of those that fail."""

from __future__ import annotations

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
from tests.unit.clients.kube.apiserver import ApiServer, always, streaming
from tests.unit.clients.kube.conftest import QUICK
from tests.unit.clients.kube.proxyserver import ProxyServer, proxying
from tests.unit.clients.kube.streaming.test_pod_exec import PATH as EXEC
from tests.unit.clients.kube.streaming.test_pod_exec import saying
from tests.unit.clients.kube.streaming.test_portforward import KEY, echo
from tests.unit.clients.kube.streaming.test_portforward import PATH as PORT
from zktui.clients.kube.connect import ClusterConnection, connect
from zktui.clients.kube.net import http1, proxy_tunnel
from zktui.clients.kube.net.proxy import ProxyError, find_proxy
from zktui.clients.kube.rest.transport import ResponseStream, Timeouts
from zktui.core.interfaces import DialError, NoResponse, Success
from zktui.demo.certificates import KeyPair
from zktui.util.errors import ConnectionFailedError

PASSWORD = "p:w%/@ü"
WRITTEN = "ops:p%3Aw%25%2F%40%C3%BC"


@pytest.fixture(scope="module")
def certificate() -> KeyPair:
    return KeyPair.create_self_signed("127.0.0.1")


@pytest.fixture(scope="module", params=["http", "https"])
def api(request: pytest.FixtureRequest, certificate: KeyPair) -> Iterator[ApiServer]:
    server = ApiServer(certificate if request.param == "https" else None)
    server.start()
    server.on("GET", "/version", always({"gitVersion": "v1.37.2"}))
    server.on("GET", "/lines", streaming(b"one\n", then="end"))
    server.on("GET", PORT, echo)
    server.on("GET", EXEC, saying((1, b"zk-0\n")))
    yield server
    server.stop()


def through(folder: Path, server: str, proxy: str, certificate: KeyPair | None = None) -> ClusterConnection:
    """A connection by a kubeconfig with this proxy-url."""
    cluster: dict[str, Any] = {"server": server, "proxy-url": proxy}
    if certificate is not None:
        cluster["certificate-authority-data"] = certificate.to_base64()
    config = {
        "current-context": "here",
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": [{"name": "u", "user": {"token": "secret"}}],
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
    }
    (folder / "config").write_text(json.dumps(config))
    return connect(str(folder / "config"), timeouts=Timeouts(1, 1, 1), intervals=QUICK)


@pytest.mark.parametrize("account", [None, ("ops", PASSWORD)], ids=["open", "password"])
@pytest.mark.parametrize("scheme", ["http", "https", "socks5", "socks5h"])
async def test_everything_goes_through_the_proxy(
    api: ApiServer,
    tmp_path: Path,
    certificate: KeyPair,
    scheme: str,
    account: tuple[str, str] | None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    own = certificate if scheme == "https" else None
    (tmp_path / "ca").write_text(certificate.certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca"))  # what vouches for a proxy where the server has no TLS
    with proxying(scheme, api.port, account=account, certificate=own) as proxy:
        connection = through(tmp_path, api.url, proxy.url(WRITTEN if account else ""), certificate)
        try:
            connection.prepare()
            assert connection.version == "v1.37.2"
            stream = connection.cluster._transport.open_stream("/lines", {}, 1.0)
            assert isinstance(stream, ResponseStream)
            assert stream.read() == b"one\n"
            stream.release()
            ran = await connection.executor.run(KEY, "server", ["hostname"])
            assert isinstance(ran, Success)
            assert ran.value.stdout == "zk-0\n"
            data = bytes(range(256)) * 2048
            with await asyncio.to_thread(connection.dialer.dial, KEY, 2181, 2.0) as sock:
                sock.settimeout(DEADLINE)
                sending = asyncio.create_task(asyncio.to_thread(sock.sendall, data))
                got = b""
                while len(got) < len(data):
                    got += await asyncio.to_thread(sock.recv, 65536)
                await sending
                assert got == data
        finally:
            connection.close()
        here = f"127.0.0.1:{api.port}"
        assert len(proxy.asked) >= 3
        handed_over = {"http://" + here + path for path in ("/version", "/lines")}
        assert set(proxy.asked) <= {here} | (handed_over if api.url.startswith("http:") else set())


@pytest.mark.parametrize("scheme", ["http", "socks5", "socks5h"])
def test_names_are_resolved_at_the_proxy(
    server: ApiServer, tmp_path: Path, scheme: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    server.on("GET", PORT, echo)
    monkeypatch.setattr(socket, "getaddrinfo", _only_addresses(socket.getaddrinfo))
    with proxying(scheme, server.port) as proxy:
        connection = through(tmp_path, "http://api.nowhere.test:6443", proxy.url())
        connection.prepare()
        connection.dialer.dial(KEY, 2181, 2.0).close()
        connection.close()
        assert proxy.asked[-1] == "api.nowhere.test:6443"


def _only_addresses(resolve: Any) -> Any:
    def lookup(host: str, *rest: Any, **more: Any) -> Any:
        assert host == "127.0.0.1", f"{host} was looked up here"
        return resolve(host, *rest, **more)

    return lookup


HERE = r"the proxy {scheme}://127\.0\.0\.1:\d+ \(proxy-url of the kubeconfig\) "


@pytest.mark.parametrize(
    ("scheme", "account", "refusal", "said"),
    [
        ("http", ("ops", "other"), 0, "does not accept the user and password given"),
        ("socks5", ("ops", "other"), 0, "does not accept the user and password given"),
        ("http", None, 403, r"refuses a tunnel to 127\.0\.0\.1:1 \(403 No Way\)"),
        ("http", None, 502, r"can't reach 127\.0\.0\.1:1 \(502 No Way\)"),
        ("http", None, b"HTTP/1.1 403 \x1b[2Jgone\r\n\r\n", r"refuses a tunnel to 127\.0\.0\.1:1 \(403 ␛\[2Jgone\)"),
        ("http", None, b"SSH-2.0-OpenSSH\r\n", "does not answer as HTTP proxy"),
        ("http", None, b"", "closes the connection without a reply"),
        ("socks5", None, 2, r"does not allow a connection to 127\.0\.0\.1:1"),
        ("socks5", None, 5, r"can't reach 127\.0\.0\.1:1: it refuses connections"),
        ("socks5", None, 77, r"refuses a connection to 127\.0\.0\.1:1"),
        ("socks5", None, b"HTTP/1.1 400 Bad Request\r\n\r\n", "does not answer as SOCKS5 proxy"),
        ("https", None, b"", "fails the TLS handshake"),
    ],
)
async def test_a_proxy_that_refuses_is_named(
    tmp_path: Path, certificate: KeyPair, scheme: str, account: Any, refusal: Any, said: str
) -> None:
    with proxying(scheme, 1, account=account, refusal=refusal) as proxy:
        connection = through(tmp_path, "https://127.0.0.1:1", proxy.url(WRITTEN), certificate)
        expected = HERE.format(scheme=scheme) + said
        with pytest.raises(ConnectionFailedError, match="(?i)^" + expected) as failed:
            connection.prepare()
        assert "Check the proxy" in failed.value.hint
        with pytest.raises(DialError, match=expected) as refused:
            connection.dialer.dial(KEY, 2181, 1.0)
        ran = await connection.executor.run(KEY, "server", ["hostname"])
        connection.close()
    assert isinstance(ran, NoResponse)
    assert not ran.sent
    for text in (str(failed.value), str(refused.value), ran.error):
        assert not any(secret in text for secret in (PASSWORD, "p%3Aw", "ops", "\x1b"))


@pytest.mark.parametrize("scheme", ["http", "socks5"])
def test_a_proxy_that_wants_a_password_says_where_to_write_it(tmp_path: Path, scheme: str) -> None:
    with proxying(scheme, 1, account=("ops", "pw")) as proxy:
        for server in ("https://127.0.0.1:1", "http://127.0.0.1:1"):
            connection = through(tmp_path, server, proxy.url())
            with pytest.raises(
                ConnectionFailedError, match=f"requires a user and password.*{scheme}://user:password@host"
            ):
                connection.prepare()
            connection.close()


@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
def test_a_dead_proxy_is_called_dead(tmp_path: Path, scheme: str) -> None:
    proxy = ProxyServer(scheme, 1)
    proxy.close()
    connection = through(tmp_path, "https://127.0.0.1:1", proxy.url())
    with pytest.raises(ConnectionFailedError, match="(?i)" + HERE.format(scheme=scheme) + "refuses connections"):
        connection.prepare()
    connection.close()


def test_a_proxy_whose_name_is_none(tmp_path: Path) -> None:
    connection = through(tmp_path, "https://127.0.0.1:1", "http://a..b:1")
    with pytest.raises(ConnectionFailedError, match="has a name that can't be resolved"):
        connection.prepare()
    connection.close()


@pytest.mark.parametrize("scheme", ["http", "socks5"])
def test_a_silent_proxy_is_given_up_in_time(scheme: str, socket_timeouts: list[float]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        proxy = find_proxy("", f"{scheme}://127.0.0.1:{listener.getsockname()[1]}")
        with pytest.raises(ProxyError, match="did not answer in time"):
            proxy_tunnel.open_tunnel("api.test", 443, proxy, None, "", time.monotonic() + 0.2)
        assert max(socket_timeouts) <= 0.2


def test_an_https_proxy_must_be_vouched_for(tmp_path: Path, certificate: KeyPair) -> None:
    with proxying("https", 1, certificate=KeyPair.create_self_signed("127.0.0.1")) as proxy:
        connection = through(tmp_path, "https://127.0.0.1:1", proxy.url(), certificate)
        with pytest.raises(
            ConnectionFailedError, match="shows a certificate that the cluster's authority has not signed"
        ):
            connection.prepare()
        connection.close()


def test_any_answer_of_a_proxy_ends_in_a_word_about_it() -> None:
    chance = random.Random(17)
    parts = [b"HTTP/1.1 ", b"200", b" OK", b"\r\n", b"\r\n\r\n", b"\x05", b"\x00", b"\x02", b"\xff", b":", b"A" * 70000]
    for _ in range(300):
        scheme = chance.choice(["http", "socks5"])
        near, far = socket.socketpair()
        with near, far:
            near.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**20)
            near.setblocking(False)
            near.send(b"".join(chance.choices(parts, k=chance.randrange(9))))
            near.shutdown(socket.SHUT_WR)
            proxy = find_proxy("", f"{scheme}://u:p@p")
            assert proxy is not None
            ask = proxy_tunnel._handshake_socks if proxy.is_socks else _tunnelled
            try:
                ask(far, proxy, "api.test", 443, time.monotonic() + DEADLINE)
            except TimeoutError:
                pytest.fail("it waited for more although the proxy had closed the connection")
            except OSError as error:
                assert str(proxy_tunnel._to_proxy_error(proxy, error)).startswith("the proxy ")


def _tunnelled(sock: socket.socket, proxy: Any, host: str, port: int, deadline: float) -> None:
    proxy_tunnel._handshake_http(sock, proxy, f"{host}:{port}", deadline)


def test_the_status_of_a_connect_response_is_read() -> None:
    near, far = socket.socketpair()
    with near, far:
        near.sendall(b"HTTP/1.1 200 Connection established\r\nA: b:c\r\n\r\n")
        assert http1.read_status(far, time.monotonic() + DEADLINE) == (200, "Connection established")
