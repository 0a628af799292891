"""The screen in a browser, by textual-serve, behind a secret and checks of Host and Origin.

The secret is the first part of every path. A cookie would also be sent to every other port of the same host.
"""

from __future__ import annotations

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

from zktui.cli.handlers.console import interrupts
from zktui.util import terminal
from zktui.util.errors import EXIT_OK, UsageError

HEADERS = {
    # The library's page asks a third party for a font: this keeps the browser from it.
    "Content-Security-Policy": "default-src 'self' 'unsafe-inline' data:; frame-ancestors 'none'",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}


def secured(cert: str | None, key: str | None) -> ssl.SSLContext | None:
    if cert is None:
        if key is not None:
            raise UsageError("--tls-key belongs to a certificate.", "Give --tls-cert too.")
        return None
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    try:
        context.load_cert_chain(cert, key)
    except OSError as error:
        raise UsageError(f"{cert} and its key can't be used: {error.strerror}.") from None
    return context


def listening(host: str, port: int, *, secure: bool) -> socket.socket:
    """Raises UsageError, before it listens, for an address that other machines would reach in the clear."""
    try:
        family, _, _, _, found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)[0]
        address = ipaddress.ip_address(found[0])
        if not address.is_loopback and not secure:
            raise UsageError(f"{host} is not loopback, and needs TLS.", "Give --tls-cert, or use ssh -L.")
        if address.is_unspecified:
            raise UsageError(f"Browsers can't ask for {host}.", "Give --host the name that they will type.")
        return socket.create_server((str(address), port), family=family)
    except (OSError, OverflowError, ValueError) as error:
        raise UsageError(f"zktui can't listen on {host}, port {port}: {error}.") from None


class _Screens(Server):
    """Starts one zktui for each page that is opened."""

    async def on_startup(self, app: web.Application) -> None:
        """Without the library's banner."""

    async def guarded(self, secret: str) -> web.Application:
        origin = self.public_url

        @web.middleware
        async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
            # Browsers name the origin of every WebSocket, and none for a link that is opened.
            named = request.headers.get("Origin", "" if "Upgrade" in request.headers else origin)
            if named != origin or request.headers.get("Host") != origin.partition("://")[2]:
                raise web.HTTPForbidden(text="This request names another host or origin than zktui serves.")
            given = request.path[1:].partition("/")[0].encode("utf-8", "replace")
            if not secrets.compare_digest(given, secret.encode()):
                raise web.HTTPForbidden(text="Open the link that zktui serve printed: it has the secret.")
            return await handler(request)

        async def add_headers(_: web.Request, response: web.StreamResponse) -> None:
            response.headers.update(HEADERS)

        outer = web.Application(middlewares=[guard])
        outer.on_response_prepare.append(add_headers)
        # Private, but the public `Server.serve` takes no middleware, path prefix, socket or TLS context.
        outer.add_subapp(f"/{secret}", await self._make_app())
        return outer


def serve(listener: socket.socket, host: str, tls: ssl.SSLContext | None, flags: Sequence[str]) -> int:
    """Until Ctrl-C. `flags` are those of each zktui that it starts."""
    name = f"[{host}]" if ":" in host else host.lower()
    origin = f"{'https' if tls else 'http'}://{name}:{listener.getsockname()[1]}".removesuffix(":443" if tls else ":80")
    command = shlex.join(["exec", sys.executable, "-P", "-m", "zktui", *flags])

    async def run() -> None:
        secret, ended = secrets.token_urlsafe(24), asyncio.Event()
        app = await _Screens(command, title="zktui", public_url=origin).guarded(secret)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=2.0)
        await runner.setup()
        with interrupts(lambda _: ended.set()):
            await web.SockSite(runner, listener, ssl_context=tls).start()
            allowed = "Read-only" if "--read-only" in flags else "Changes are allowed"
            terminal.write_stdout(f"{origin}/{secret}/\n{allowed}. Keep this link to yourself. Ctrl-C ends it.\n")
            await ended.wait()
            await runner.cleanup()

    asyncio.run(run())
    return EXIT_OK
