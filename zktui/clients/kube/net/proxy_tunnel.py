"""Connections through HTTP, HTTPS and SOCKS5 proxies. Each kind yields a plain connected socket."""

import base64
import socket
import ssl
from typing import Any, Self, cast

lazy import python_socks
lazy from python_socks.sync import Proxy as SocksClient

from zktui.clients.kube.net import http1
from zktui.clients.kube.net.http1 import get_remaining_time
from zktui.clients.kube.net.proxy import Proxy, ProxyError, format_authority
from zktui.clients.kube.net.tls_socket import IsolatedTlsSocket
from zktui.util.text import sanitize
lazy from zktui.clients.kube.net import tls_relay


def open_tunnel(
    host: str, port: int, proxy: Proxy, ssl_context: ssl.SSLContext | None, server_name: str, deadline: float
) -> socket.socket:
    """Return a blocking socket that is connected to the host through the proxy.

    `ssl_context` verifies an HTTPS proxy, whose certificate must match `server_name` if that is set. kubectl also uses
    the cluster's settings for both. Raises `OSError`, or `ProxyError` if the proxy is at fault.
    """
    sock = connect_to_proxy(proxy, ssl_context, server_name, deadline)
    try:
        if proxy.is_socks:
            _handshake_socks(sock, proxy, host, port, deadline)
        else:
            _handshake_http(sock, proxy, format_authority(host, port), deadline)
    except ProxyError:
        sock.close()
        raise
    except OSError as error:
        sock.close()
        raise _to_proxy_error(proxy, error) from error
    except BaseException:
        sock.close()
        raise
    return sock


def connect_to_proxy(
    proxy: Proxy, ssl_context: ssl.SSLContext | None, server_name: str, deadline: float
) -> socket.socket:
    """Return a socket to the proxy itself, through TLS for an HTTPS proxy. Raises `ProxyError`."""
    try:
        sock = _connect_tcp(proxy.host, proxy.port, deadline)
        if proxy.scheme != "https":
            return sock
        try:
            context = ssl_context or ssl.create_default_context()
            context.sslsocket_class = IsolatedTlsSocket
            tls_sock = context.wrap_socket(sock, server_hostname=server_name or proxy.host)
        except BaseException:
            sock.close()
            raise
        return tls_relay.to_plain_socket(tls_sock)
    except OSError as error:
        raise _to_proxy_error(proxy, error) from error


def build_authorization(proxy: Proxy) -> str:
    """Return the Proxy-Authorization value for an HTTP proxy, or "" if it has no credentials."""
    if not proxy.user and not proxy.password:
        return ""
    return "Basic " + base64.b64encode(f"{proxy.user}:{proxy.password}".encode()).decode()


def build_socket_options() -> list[tuple[int, int, int]]:
    """Return socket options with which the kernel drops a dead peer after 10 + 5 x 4 s, even on an idle connection."""
    options = [(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1), (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)]
    # macOS calls the idle time TCP_KEEPALIVE.
    for name, value in (("TCP_KEEPIDLE", 10), ("TCP_KEEPALIVE", 10), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 4)):
        if hasattr(socket, name):
            options.append((socket.IPPROTO_TCP, getattr(socket, name), value))
    return options


def make_status_error(proxy: Proxy, status: int, reason: str, target: str) -> ProxyError:
    """Return the error for an HTTP proxy's response with a status other than 200."""
    status_text = f"{status} {sanitize(reason)[:80]}".strip()
    if status == 407:
        problem = (
            "rejected the username and password" if build_authorization(proxy) else "requires a username and password"
        )
        return ProxyError(f"the {proxy} {problem} ({status_text}); set them as {proxy.scheme}://user:password@host")
    if status in (502, 503, 504):
        return ProxyError(f"the {proxy} cannot reach {target} ({status_text})")
    return ProxyError(f"the {proxy} refused a tunnel to {target} ({status_text})")


def _connect_tcp(host: str, port: int, deadline: float) -> socket.socket:
    try:
        sock = socket.create_connection((host, port), timeout=get_remaining_time(deadline))
    except UnicodeError:  # a label is empty or longer than 63 characters
        raise socket.gaierror(socket.EAI_NONAME, "invalid host name") from None
    for option in build_socket_options():
        sock.setsockopt(*option)
    return sock


def _handshake_http(sock: socket.socket, proxy: Proxy, target: str, deadline: float) -> None:
    headers = [("Host", target), ("User-Agent", "zktui")]
    if authorization := build_authorization(proxy):
        headers.append(("Proxy-Authorization", authorization))
    sock.sendall(http1.encode_request(f"CONNECT {target} HTTP/1.1", headers))
    status, reason = http1.read_status(sock, deadline)
    if status != 200:
        raise make_status_error(proxy, status, reason, target)


def _handshake_socks(sock: socket.socket, proxy: Proxy, host: str, port: int, deadline: float) -> None:
    """Perform the SOCKS5 handshake. As with kubectl, the proxy resolves the host name."""
    client = SocksClient(
        python_socks.ProxyType.SOCKS5,
        proxy.host,
        proxy.port,
        username=cast("str", _Utf8Login(proxy.user.encode())),
        password=cast("str", _Utf8Login(proxy.password.encode())),
        rdns=True,
        forward=cast("Any", _SocksLink(sock, deadline)),
    )
    try:
        client.connect(host, port)
    except python_socks.ProxyError as error:
        if error.error_code is not None:
            raise ProxyError(f"the {proxy} did not connect to {format_authority(host, port)} ({error})") from None
        advice = f"if it requires a login, set it as {proxy.scheme}://user:password@host"
        raise ProxyError(f"the {proxy} failed the SOCKS5 handshake ({error}); {advice}") from None
    except ValueError:
        raise ProxyError(f"the {proxy} needs a username, password and host name of at most 255 bytes each") from None


class _SocksLink:
    """Lends a connected socket to python-socks, whose own timeout would start again with each byte that arrives."""

    def __init__(self, sock: socket.socket, deadline: float) -> None:
        self._sock = sock
        self._deadline = deadline
        self.sendall = sock.sendall
        self.close = sock.close

    def connect(self, **_: object) -> Self:
        return self

    def recv(self, size: int) -> bytes:
        self._sock.settimeout(get_remaining_time(self._deadline))
        return self._sock.recv(size)


class _Utf8Login(bytes):
    """A username or password that is already encoded. python-socks would accept only ASCII, unlike kubectl."""

    def encode(self, _encoding: str) -> bytes:
        return self


def _to_proxy_error(proxy: Proxy, error: OSError) -> ProxyError:
    match error:
        case ProxyError():
            return error
        case http1.InvalidResponseError():
            reason = "sent an invalid HTTP response"
        case ssl.SSLCertVerificationError():
            reason = f"has a certificate that the cluster's CA does not verify ({error.verify_message})"
        case socket.gaierror():
            reason = "has a host name that cannot be resolved"
        case ConnectionRefusedError():
            reason = "refused the connection"
        case TimeoutError():
            reason = "timed out"
        case ssl.SSLError():
            detail = error.reason or "no reason given"
            reason = f"failed the TLS handshake ({detail})"
        case ConnectionError():
            reason = "closed the connection without a response"
        case _:
            detail = error.strerror or "no connection"
            reason = f"is unreachable ({detail})"
    return ProxyError(f"the {proxy} {reason}")
