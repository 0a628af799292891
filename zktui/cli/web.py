"""Serves the UI to a browser with textual-serve, protected by a secret and by Host and Origin checks.

The secret is the first segment of every path. A cookie would also be sent to every other port of the same host.
"""

import asyncio
import ipaddress
import secrets
import shlex
import socket
import ssl
import sys
from collections.abc import Sequence

from aiohttp import web
from aiohttp.typedefs import Handler
from textual_serve.server import Server

from zktui.cli.handlers.console import handle_interrupts
from zktui.util import terminal
from zktui.util.errors import EXIT_OK, UsageError
from zktui.util.pem_files import load_certificate

SECURITY_HEADERS = {
    # The library's page requests a font from a third party, which this policy blocks.
    "Content-Security-Policy": "default-src 'self' 'unsafe-inline' data:; frame-ancestors 'none'",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}


def build_tls_context(cert: str | None, key: str | None) -> ssl.SSLContext | None:
    if cert is None:
        if key is not None:
            raise UsageError("--tls-key requires --tls-cert.")
        return None
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    try:
        load_certificate(context, cert, key or "")
    except OSError as error:
        raise UsageError(f"Cannot load the certificate {cert} and its key: {error.strerror}.") from None
    return context


def open_listener(host: str, port: int, *, secure: bool) -> socket.socket:
    """Return a listening socket. Raises UsageError, before listening, for a non-loopback address without TLS."""
    try:
        family, _, _, _, sockaddr = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)[0]
        address = ipaddress.ip_address(sockaddr[0])
        if not address.is_loopback and not secure:
            raise UsageError(
                f"Listening on {host} requires TLS, because it is not a loopback address.",
                "Set --tls-cert, or use ssh -L.",
            )
        if address.is_unspecified:
            raise UsageError(
                f"Cannot serve on the wildcard address {host}.", "Set --host to the name that browsers will use."
            )
        return socket.create_server((str(address), port), family=family)
    except (OSError, OverflowError, ValueError) as error:
        raise UsageError(f"Cannot listen on {host}, port {port}: {error}.") from None


class _GuardedServer(Server):
    """A textual-serve server that starts one zktui process for each page that is opened."""

    async def on_startup(self, app: web.Application) -> None:
        """Do nothing, which suppresses the library's banner."""

    async def build_app(self, secret: str) -> web.Application:
        origin = self.public_url

        @web.middleware
        async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
            # Browsers send Origin with every WebSocket request, but not when they open a link.
            request_origin = request.headers.get("Origin", "" if "Upgrade" in request.headers else origin)
            if request_origin != origin or request.headers.get("Host") != origin.partition("://")[2]:
                raise web.HTTPForbidden(text="Forbidden: the Host or Origin header does not match this server.")
            token = request.path[1:].partition("/")[0].encode("utf-8", "replace")
            if not secrets.compare_digest(token, secret.encode()):
                raise web.HTTPForbidden(text="Forbidden: invalid access token. Open the link that zktui serve printed.")
            return await handler(request)

        async def add_headers(_: web.Request, response: web.StreamResponse) -> None:
            response.headers.update(SECURITY_HEADERS)

        outer = web.Application(middlewares=[guard])
        outer.on_response_prepare.append(add_headers)
        # Private, but the public `Server.serve` takes no middleware, path prefix, socket or TLS context.
        outer.add_subapp(f"/{secret}", await self._make_app())
        return outer


def serve(listener: socket.socket, host: str, tls: ssl.SSLContext | None, flags: Sequence[str]) -> int:
    """Serve until Ctrl-C. `flags` are passed to each zktui process that is started."""
    name = f"[{host}]" if ":" in host else host.lower()
    scheme = "https" if tls else "http"
    default_port = 443 if tls else 80
    port = listener.getsockname()[1]
    origin = f"{scheme}://{name}:{port}".removesuffix(f":{default_port}")
    command = shlex.join(["exec", sys.executable, "-P", "-m", "zktui", *flags])

    async def run() -> None:
        secret = secrets.token_urlsafe(24)
        ended = asyncio.Event()
        app = await _GuardedServer(command, title="zktui", public_url=origin).build_app(secret)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=2.0)
        await runner.setup()
        with handle_interrupts(lambda _: ended.set()):
            await web.SockSite(runner, listener, ssl_context=tls).start()
            mode = "Read-only" if "--read-only" in flags else "Changes are allowed"
            terminal.write_stdout(f"{origin}/{secret}/\n{mode}. Do not share this link. Press Ctrl-C to stop.\n")
            await ended.wait()
            await runner.cleanup()

    asyncio.run(run())
    return EXIT_OK
