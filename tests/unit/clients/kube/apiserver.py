"""A scriptable fake of the Kubernetes API server, which runs in a thread on loopback."""

import asyncio
import json
import socket
import threading
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from aiohttp import web

from tests.deadline import DEADLINE
from zktui.core.kube.objects import PodKey
from zktui.demo.certificates import KeyPair

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
POD_KEY = PodKey("zoo", "zk-0", "uid-0")
EVICTION_PATH = "/api/v1/namespaces/zoo/pods/zk-0/eviction"
ANY_PATH = "*"
"""The route path that matches every path without a route of its own."""


class FakeApiServer:
    """An HTTP server that dispatches by `routes`, keyed by (method, path). Unknown paths get a 404 Status."""

    def __init__(self, certificate: KeyPair | None = None) -> None:
        """Serve TLS if a certificate is given. Clients send no credentials over plain HTTP."""
        self.certificate = certificate
        self.tls = certificate.create_server_context() if certificate is not None else None
        self.routes: dict[tuple[str, str], Handler] = {}
        self.received: list[web.Request] = []
        self.bodies: list[Any] = []
        self.loop = asyncio.new_event_loop()
        self._started = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.port = 0

    def start(self) -> None:
        self._thread.start()
        assert self._started.wait(DEADLINE)

    def stop(self) -> None:
        if self._thread.is_alive():
            self.loop.call_soon_threadsafe(self._stop.set)
            self._thread.join(DEADLINE)
        assert not self._thread.is_alive()

    @property
    def url(self) -> str:
        return f"{'https' if self.tls else 'http'}://127.0.0.1:{self.port}"

    def on(self, method: str, path: str, handler: Handler) -> None:
        self.routes[method, path] = handler

    def get_requests(self, path: str) -> list[web.Request]:
        return [request for request in self.received if request.path == path]

    def write_kubeconfig(self, folder: Path, user: str = "{token: secret}") -> str:
        file = folder / "kubeconfig"
        ca_field = (
            f", certificate-authority-data: {self.certificate.to_base64()}" if self.certificate is not None else ""
        )
        file.write_text(
            "apiVersion: v1\nkind: Config\ncurrent-context: here\n"
            f"clusters: [{{name: c, cluster: {{server: '{self.url}'{ca_field}}}}}]\n"
            f"users: [{{name: u, user: {user}}}]\n"
            "contexts: [{name: here, context: {cluster: c, user: u, namespace: zoo}}]\n"
        )
        return str(file)

    def _run(self) -> None:
        asyncio.set_event_loop(self.loop)
        self.loop.run_until_complete(self._serve())
        self.loop.close()

    async def _serve(self) -> None:
        self._stop = asyncio.Event()
        app = web.Application(client_max_size=2**26)
        app.router.add_route("*", "/{tail:.*}", self._dispatch)
        runner = web.AppRunner(app, shutdown_timeout=0.1)
        await runner.setup()
        listener = socket.create_server(("127.0.0.1", 0))
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        site = web.SockSite(runner, listener, ssl_context=self.tls)
        await site.start()
        self.port = runner.addresses[0][1]
        self._started.set()
        await self._stop.wait()
        # aiohttp closes only registered connections, and registering an accepted one takes a few loop iterations.
        self.loop.remove_reader(listener)
        for _ in range(5):
            await asyncio.sleep(0)
        await runner.cleanup()
        pending = asyncio.all_tasks() - {asyncio.current_task()}
        for task in pending:  # stalled handlers
            task.cancel()
        await asyncio.gather(*pending, return_exceptions=True)
        if self.tls:
            await asyncio.sleep(0.05)  # let TLS shut down, or its sockets stay open
        for transport in list(self.loop._transports.values()):
            if transport.get_protocol() is not None:
                transport.abort()
        await asyncio.sleep(0)

    async def _dispatch(self, request: web.Request) -> web.StreamResponse:
        self.received.append(request)
        read = request.json if request.content_type.endswith(("json", "yaml")) else request.text
        self.bodies.append(await read() if request.can_read_body else None)
        handler = self.routes.get((request.method, request.path)) or self.routes.get((request.method, ANY_PATH))
        if handler is None:
            return make_error_response(404, "NotFound", f"{request.path} not found")
        return await handler(request)


def make_error_response(
    code: int, reason: str, message: str, *, headers: dict[str, str] | None = None, **details: Any
) -> web.Response:
    return web.json_response(make_status(code, reason, message, **details), status=code, headers=headers)


def make_status(code: int, reason: str, message: str, **details: Any) -> dict[str, Any]:
    body = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "reason": reason}
    return {**body, "message": message, "details": details}


def respond_with(body: Any, code: int = 200, headers: dict[str, str] | None = None) -> Handler:
    async def handler(_: web.Request) -> web.StreamResponse:
        return web.json_response(body, status=code, headers=headers)

    return handler


def in_sequence(*handlers: Handler) -> Handler:
    """Return a handler that uses `handlers` in order, one per request, and then repeats the last one."""
    remaining = list(handlers)

    async def handler(request: web.Request) -> web.StreamResponse:
        return await (remaining.pop(0) if len(remaining) > 1 else remaining[0])(request)

    return handler


async def reset_connection(request: web.Request) -> web.StreamResponse:
    """Reset the connection without a response."""
    assert request.transport is not None
    request.transport.abort()
    return web.Response()


async def unauthorized(_: web.Request) -> web.StreamResponse:
    return make_error_response(401, "Unauthorized", "Unauthorized")


async def stall(_: web.Request) -> web.StreamResponse:
    """Never respond."""
    await asyncio.sleep(3600)
    return web.Response()


def trickle(start: bytes) -> Handler:
    """Return a handler that sends the raw `start` of a response, and then one byte at a time without end."""

    async def handler(request: web.Request) -> web.StreamResponse:
        transport = request.transport
        assert transport is not None
        transport.write(start)
        while not transport.is_closing():
            transport.write(b" ")
            await asyncio.sleep(0.02)
        return web.Response()

    return handler


ENDLESS_RESPONSES = {
    "headers": b"HTTP/1.1 200 OK\r\nX-Slow:",
    "body": b"HTTP/1.1 200 OK\r\nContent-Length: 999999\r\n\r\n",
    "chunk": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nfffff\r\n",
    "rejection": b"HTTP/1.1 429 Busy\r\nContent-Length: 999999\r\n\r\n",
}


def stream_chunks(*chunks: bytes, then: str = "hold") -> Handler:
    """Return a handler that streams `chunks` in a 200 response.

    `then` is "hold" to keep the stream open, "end" to finish it, or "cut" to reset the connection.
    """

    async def handler(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        for chunk in chunks:
            await response.write(chunk)
        if then == "hold":
            await asyncio.sleep(3600)
        elif then == "cut":
            await asyncio.sleep(0.05)  # otherwise the reset would discard the written data
            return await reset_connection(request)
        return response

    return handler


def route_by_query(key: str, if_present: Handler, if_absent: Handler) -> Handler:
    async def handler(request: web.Request) -> web.StreamResponse:
        return await (if_present if key in request.query else if_absent)(request)

    return handler


def make_page(*items: Any, version: str = "1", continue_token: str = "") -> dict[str, Any]:
    return {"kind": "List", "metadata": {"resourceVersion": version, "continue": continue_token}, "items": list(items)}


def make_watch_event(event_type: str, body: Any) -> bytes:
    return json.dumps({"type": event_type, "object": body}).encode() + b"\n"


def make_node(name: str, version: str = "1", **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, "uid": f"uid-{name}", "resourceVersion": version}, "spec": spec, "status": {}}
