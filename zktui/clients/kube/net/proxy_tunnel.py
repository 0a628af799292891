"""Connections through HTTP, HTTPS and SOCKS5 proxies. Each kind yields a plain connected socket."""

import base64
import ipaddress
import socket
import ssl

from zktui.clients.kube.net import http1
from zktui.clients.kube.net.http1 import get_remaining_time
from zktui.clients.kube.net.proxy import Proxy, ProxyError, format_authority
from zktui.clients.kube.net.tls_socket import IsolatedTlsSocket
from zktui.util.text import sanitize
lazy from zktui.clients.kube.net import tls_relay

_SOCKS_VERSION = 5
_SOCKS_CONNECT = 1
_METHOD_NO_LOGIN = 0
_METHOD_PASSWORD = 2
_PASSWORD_LOGIN_VERSION = 1
_ADDRESS_IPV4 = 1
_ADDRESS_NAME = 3
_ADDRESS_IPV6 = 4
_SOCKS_ERROR_MESSAGES = {
    1: "reported a general failure",
    2: "does not allow a connection to {}",
    3: "cannot reach {}: network unreachable",
    4: "cannot reach {}: host unreachable or unknown",
    5: "cannot reach {}: the host refused the connection",
    6: "timed out connecting to {}",
}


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
    """Perform the SOCKS5 handshake (RFC 1928 and 1929). As with kubectl, the proxy resolves the host name."""
    _log_in_socks(sock, proxy, deadline)

    header = bytes([_SOCKS_VERSION, _SOCKS_CONNECT, 0])
    sock.sendall(header + _encode_socks_address(host) + port.to_bytes(2, "big"))
    version, code, _, address_type = _recv_exactly(sock, 4, deadline)
    if version != _SOCKS_VERSION:
        raise http1.InvalidResponseError
    if code:
        reason = _SOCKS_ERROR_MESSAGES.get(code, "refused a connection to {}").format(format_authority(host, port))
        raise ProxyError(f"the {proxy} {reason}")

    if address_type == _ADDRESS_NAME:
        (address_size,) = _recv_exactly(sock, 1, deadline)
    elif address_type == _ADDRESS_IPV6:
        address_size = 16
    else:
        address_size = 4
    _recv_exactly(sock, address_size + 2, deadline)  # skip the bound address and port


def _log_in_socks(sock: socket.socket, proxy: Proxy, deadline: float) -> None:
    """Agree on a login method, and send the username and password if the proxy asks for them."""
    user = proxy.user.encode()
    password = proxy.password.encode()
    offered = [_METHOD_NO_LOGIN, _METHOD_PASSWORD] if user else [_METHOD_NO_LOGIN]
    sock.sendall(bytes([_SOCKS_VERSION, len(offered), *offered]))
    version, method = _recv_exactly(sock, 2, deadline)
    if version != _SOCKS_VERSION:
        raise http1.InvalidResponseError
    if method not in offered:
        problem = "offers no supported login method" if user else "requires a username and password"
        raise ProxyError(f"the {proxy} {problem}; set them as {proxy.scheme}://user:password@host")
    if method == _METHOD_NO_LOGIN:
        return

    if not (0 < len(user) < 256 and 0 < len(password) < 256):
        raise ProxyError(f"the {proxy} needs a username and a password of 1 to 255 bytes each")
    sock.sendall(bytes([_PASSWORD_LOGIN_VERSION, len(user), *user, len(password), *password]))
    _, error_code = _recv_exactly(sock, 2, deadline)
    if error_code:
        raise ProxyError(f"the {proxy} rejected the username and password")


def _encode_socks_address(host: str) -> bytes:
    try:
        packed = ipaddress.ip_address(host).packed
    except ValueError:
        name = format_authority(host, 0).rpartition(":")[0].encode()
        if len(name) > 255:
            raise OSError(0, "the host name is too long") from None
        return bytes([_ADDRESS_NAME, len(name)]) + name
    address_type = _ADDRESS_IPV4 if len(packed) == 4 else _ADDRESS_IPV6
    return bytes([address_type]) + packed


def _recv_exactly(sock: socket.socket, size: int, deadline: float) -> bytes:
    """Read exactly `size` bytes and no more, because the bytes that follow come from the server."""
    data = b""
    while len(data) < size:
        sock.settimeout(get_remaining_time(deadline))
        chunk = sock.recv(size - len(data))
        if not chunk:
            raise ConnectionResetError
        data += chunk
    return data


def _to_proxy_error(proxy: Proxy, error: OSError) -> ProxyError:
    match error:
        case ProxyError():
            return error
        case http1.InvalidResponseError():
            protocol = "SOCKS5" if proxy.is_socks else "HTTP"
            return ProxyError(f"the {proxy} sent an invalid {protocol} response")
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
