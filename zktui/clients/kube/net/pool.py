"""urllib3 connection pools that reach the server through any proxy that kubectl supports.

urllib3's own proxy support needs another library for SOCKS, and through an HTTPS proxy it provides no real socket for
the port-forward pump.
"""

import socket
import ssl
import time
from typing import Any, cast

import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool
from urllib3.exceptions import NewConnectionError

from zktui.clients.kube.net import proxy_tunnel
from zktui.clients.kube.net.handshake import UpgradeConnection
from zktui.clients.kube.net.http1 import get_remaining_time
from zktui.clients.kube.net.proxy import Proxy, format_authority

ConnectionClasses = tuple[type[HTTPConnection], type[HTTPSConnection]]


class _PoolManager(urllib3.PoolManager):
    """Ignores redirects by default. With `retries=False` alone, a malformed Location header raises ValueError."""

    def urlopen(self, method: str, url: str, redirect: bool = False, **kw: Any) -> urllib3.BaseHTTPResponse:
        return super().urlopen(method, url, redirect, **kw)


def create_pool_manager(
    proxy: Proxy | None, options: dict[str, Any], mixin: type[HTTPConnection]
) -> urllib3.PoolManager:
    """Create a pool manager from urllib3 `options`. Every request through it must have a timeout.

    As with kubectl, `ssl_context` and `server_hostname` also apply to an HTTPS proxy. Every connection inherits from
    `mixin`, which decides how responses are read (see `net.deadline` and `net.handshake`).
    """
    if proxy is None:
        plain = HTTPConnection
        secure = HTTPSConnection
    else:
        plain, secure = _make_proxy_classes(
            proxy, options["ssl_context"], options.get("server_hostname", ""), upgrade=mixin is UpgradeConnection
        )

    def add_mixin(base: type[HTTPConnection]) -> type:
        return type(base.__name__, (mixin, base), {})

    class PlainPool(HTTPConnectionPool):
        ConnectionCls: Any = add_mixin(plain)

    class SecurePool(HTTPSConnectionPool):
        ConnectionCls: Any = add_mixin(secure)

    manager = _PoolManager(**options)
    pool_classes: dict[str, Any] = {"http": PlainPool, "https": SecurePool}
    manager.pool_classes_by_scheme = pool_classes
    return manager


def _make_proxy_classes(
    proxy: Proxy, tls: ssl.SSLContext | None, server_name: str, *, upgrade: bool
) -> ConnectionClasses:
    def open_socket(connection: HTTPConnection, *, tunnel: bool) -> socket.socket:
        """Open the connection's socket.

        Raises `NewConnectionError`, which shows that nothing of the request was sent.
        """
        deadline = time.monotonic() + cast("float", connection.timeout)
        try:
            if tunnel:
                connection.sock = proxy_tunnel.open_tunnel(
                    connection.host, connection.port, proxy, ssl_context=tls, server_name=server_name, deadline=deadline
                )
            else:
                connection.sock = proxy_tunnel.connect_to_proxy(proxy, tls, server_name, deadline)
            connection.sock.settimeout(get_remaining_time(deadline))
        except OSError as error:
            raise NewConnectionError(connection, str(error)) from error
        return connection.sock

    class SecureTunnel(HTTPSConnection):
        def connect(self) -> None:
            context = cast("ssl.SSLContext", tls)
            self.sock = context.wrap_socket(open_socket(self, tunnel=True), server_hostname=server_name or self.host)
            self.is_verified = context.verify_mode == ssl.CERT_REQUIRED

    class PlainTunnel(HTTPConnection):
        def connect(self) -> None:
            open_socket(self, tunnel=True)

    class ForwardedConnection(HTTPConnection):
        """Hands each request to an HTTP proxy, as kubectl does for a server without TLS."""

        def connect(self) -> None:
            open_socket(self, tunnel=False)

        def putrequest(self, method: str, url: str, *args: Any, **kwargs: Any) -> None:
            super().putrequest(method, f"http://{format_authority(self.host, self.port)}{url}", *args, **kwargs)
            if authorization := proxy_tunnel.build_authorization(proxy):
                self.putheader("Proxy-Authorization", authorization)

        def getresponse(self) -> urllib3.HTTPResponse:
            response = super().getresponse()
            if response.status == 407:
                target = format_authority(self.host, self.port)
                cause = proxy_tunnel.make_status_error(proxy, status=407, reason="", target=target)
                raise NewConnectionError(self, "407") from cause
            return response

    if proxy.is_socks or upgrade:
        return PlainTunnel, SecureTunnel
    return ForwardedConnection, SecureTunnel
