"""Connections through HTTP, HTTPS and SOCKS5 proxies. Each kind yields a plain connected socket."""

from __future__ import annotations

import base64
import ipaddress
import socket
import ssl

from zktui.clients.kube.net import http1
from zktui.clients.kube.net.http1 import left
from zktui.clients.kube.net.proxy import Proxy, ProxyFailed, authority
from zktui.util.text import sanitize

_SOCKS_REFUSALS = {
    1: "has failed",
    2: "does not allow a connection to {}",
    3: "can't reach {}: no network leads there",
    4: "can't reach {}: the host is unreachable, or its name unknown",
    5: "can't reach {}: it refuses connections",
    6: "can't reach {} in time",
}


def connect(
    host: str, port: int, proxy: Proxy, trust: ssl.SSLContext | None, server_name: str, deadline: float
) -> socket.socket:
    """A blocking socket that leads there.

    `trust` judges an https proxy, and `server_name` is the name it must bear if any is given: kubectl takes the
    cluster's settings for both. Raises OSError; ProxyFailed where the proxy is what fails.
    """
    sock = reach(proxy, trust, server_name, deadline)
    try:
        if proxy.socks:
            _socks(sock, proxy, host, port, deadline)
        else:
            _tunnel(sock, proxy, authority(host, port), deadline)
    except ProxyFailed:
        sock.close()
        raise
    except OSError as error:
        sock.close()
        raise _failed(proxy, error) from error
    except BaseException:
        sock.close()
        raise
    return sock


def reach(proxy: Proxy, trust: ssl.SSLContext | None, server_name: str, deadline: float) -> socket.socket:
    """A socket to the proxy itself, in TLS where it speaks that. Raises ProxyFailed."""
    try:
        sock = _tcp(proxy.host, proxy.port, deadline)
        if proxy.scheme != "https":
            return sock
        from zktui.clients.kube.net import tls_relay  # noqa: PLC0415 - rare

        try:
            secure = (trust or ssl.create_default_context()).wrap_socket(
                sock, server_hostname=server_name or proxy.host
            )
        except BaseException:
            sock.close()
            raise
        return tls_relay.plain(secure)
    except OSError as error:
        raise _failed(proxy, error) from error


def authorization(proxy: Proxy) -> str:
    """Of an HTTP proxy; empty where it gets none."""
    if not proxy.user and not proxy.password:
        return ""
    return "Basic " + base64.b64encode(f"{proxy.user}:{proxy.password}".encode()).decode()


def options() -> list[tuple[int, int, int]]:
    """The kernel gives a dead peer up after 10 + 5 x 4 s, also where nothing is being sent."""
    found = [(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1), (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)]
    # macOS has another name for the idle time.
    for name, value in (("TCP_KEEPIDLE", 10), ("TCP_KEEPALIVE", 10), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 4)):
        if hasattr(socket, name):
            found.append((socket.IPPROTO_TCP, getattr(socket, name), value))
    return found


def refusal(proxy: Proxy, status: int, reason: str, where: str) -> ProxyFailed:
    """What an HTTP proxy's answer other than 200 means."""
    said = f"{status} {sanitize(reason)[:80]}".strip()
    if status == 407:
        known = (
            "does not accept the user and password given" if authorization(proxy) else "requires a user and password"
        )
        return ProxyFailed(f"the {proxy} {known} ({said}); they are written as {proxy.scheme}://user:password@host")
    if status in (502, 503, 504):
        return ProxyFailed(f"the {proxy} can't reach {where} ({said})")
    return ProxyFailed(f"the {proxy} refuses a tunnel to {where} ({said})")


def _tcp(host: str, port: int, deadline: float) -> socket.socket:
    try:
        sock = socket.create_connection((host, port), timeout=left(deadline))
    except UnicodeError:  # an empty part, or one of more than 63 letters
        raise socket.gaierror(socket.EAI_NONAME, "this is no name") from None
    for option in options():
        sock.setsockopt(*option)
    return sock


def _tunnel(sock: socket.socket, proxy: Proxy, where: str, deadline: float) -> None:
    fields = [("Host", where), ("User-Agent", "zktui")]
    if account := authorization(proxy):
        fields.append(("Proxy-Authorization", account))
    sock.sendall(http1.request(f"CONNECT {where} HTTP/1.1", fields))
    status, reason = http1.read_status(sock, deadline)
    if status != 200:
        raise refusal(proxy, status, reason, where)


def _socks(sock: socket.socket, proxy: Proxy, host: str, port: int, deadline: float) -> None:
    """RFC 1928 and 1929. The proxy resolves the name, as with kubectl."""
    account = [text.encode() for text in (proxy.user, proxy.password)]
    sock.sendall(b"\x05\x02\x00\x02" if proxy.user else b"\x05\x01\x00")
    version, method = _exactly(sock, 2, deadline)
    if version != 5:
        raise http1.BrokenHead
    if method == 2 and proxy.user:
        if any(not 0 < len(part) < 256 for part in account):
            raise ProxyFailed(f"the {proxy} can't be given this user and password: each takes 1 to 255 bytes")
        sock.sendall(b"\x01" + b"".join(bytes([len(part)]) + part for part in account))
        if _exactly(sock, 2, deadline)[1]:
            raise ProxyFailed(f"the {proxy} does not accept the user and password given")
    elif method:
        wanted = "accepts no way to log in that zktui knows" if proxy.user else "requires a user and password"
        raise ProxyFailed(f"the {proxy} {wanted}; they are written as {proxy.scheme}://user:password@host")
    sock.sendall(b"\x05\x01\x00" + _socks_address(host) + port.to_bytes(2, "big"))
    version, code, _, kind = _exactly(sock, 4, deadline)
    if version != 5:
        raise http1.BrokenHead
    if code:
        why = _SOCKS_REFUSALS.get(code, "refuses a connection to {}").format(authority(host, port))
        raise ProxyFailed(f"the {proxy} {why}")
    _exactly(sock, 2 + (_exactly(sock, 1, deadline)[0] if kind == 3 else 16 if kind == 4 else 4), deadline)


def _socks_address(host: str) -> bytes:
    try:
        packed = ipaddress.ip_address(host).packed
    except ValueError:
        name = authority(host, 0).rpartition(":")[0].encode()
        if len(name) > 255:
            raise OSError(0, "the server's name is too long") from None
        return bytes([3, len(name)]) + name
    return bytes([1 if len(packed) == 4 else 4]) + packed


def _exactly(sock: socket.socket, size: int, deadline: float) -> bytes:
    """No byte more: what follows belongs to the server."""
    data = b""
    while len(data) < size:
        sock.settimeout(left(deadline))
        more = sock.recv(size - len(data))
        if not more:
            raise ConnectionResetError
        data += more
    return data


def _failed(proxy: Proxy, error: OSError) -> ProxyFailed:
    match error:
        case ProxyFailed():
            return error
        case http1.BrokenHead():
            kind = "SOCKS5" if proxy.socks else "HTTP"
            return ProxyFailed(f"the {proxy} does not answer as {kind} proxy")
        case ssl.SSLCertVerificationError():
            why = f"shows a certificate that the cluster's authority has not signed ({error.verify_message})"
        case socket.gaierror():
            why = "has a name that can't be resolved"
        case ConnectionRefusedError():
            why = "refuses connections"
        case TimeoutError():
            why = "did not answer in time"
        case ssl.SSLError():
            why = f"fails the TLS handshake ({error.reason or 'handshake failed'})"
        case ConnectionError():
            why = "closes the connection without a reply"
        case _:
            why = f"can't be reached ({error.strerror or 'no connection'})"
    return ProxyFailed(f"the {proxy} {why}")
