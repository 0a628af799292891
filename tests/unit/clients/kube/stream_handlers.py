"""Handlers with which the fake API server serves or refuses exec and port-forward requests."""

import json
import socket
from types import SimpleNamespace
from typing import Any

from aiohttp import WSMsgType, web

from tests.unit.clients.kube.apiserver import POD_KEY, Handler, make_error_response, reset_connection
from tests.unit.demo.conftest import FakeRuntime, make_member_pod

EXEC_PATH = "/api/v1/namespaces/zoo/pods/zk-0/exec"
SUCCESS_STATUS: dict[str, Any] = {"metadata": {}, "status": "Success"}
PORT_FORWARD_PATH = "/api/v1/namespaces/zoo/pods/zk-0/portforward"


def make_exec_handler(
    *messages: tuple[int, bytes], status: object = SUCCESS_STATUS, protocol: str = "v5.channel.k8s.io"
) -> Handler:
    """Return a handler that sends the (channel, bytes) messages and then `status`, or no status if that is None."""

    async def handler(request: web.Request) -> web.StreamResponse:
        ws = web.WebSocketResponse(protocols=[protocol])
        await ws.prepare(request)
        for channel, data in messages:
            await ws.send_bytes(bytes([channel]) + data)
        if status is not None:
            await ws.send_bytes(b"\x03" + (status if isinstance(status, bytes) else json.dumps(status).encode()))
        await ws.close()
        return ws

    return handler


async def accept_port_forward(request: web.Request) -> web.WebSocketResponse:
    ws = web.WebSocketResponse(protocols=["v4.channel.k8s.io"])
    await ws.prepare(request)
    port = int(request.query["ports"]).to_bytes(2, "little")
    await ws.send_bytes(b"\0" + port)
    await ws.send_bytes(b"\1" + port)
    return ws


async def echo(request: web.Request) -> web.StreamResponse:
    ws = await accept_port_forward(request)
    async for message in ws:
        if message.type is WSMsgType.BINARY:
            await ws.send_bytes(message.data)
    return ws


def read_all(sock: socket.socket) -> bytes:
    received = b""
    while data := sock.recv(65536):
        received += data
    return received


def make_pod_handler(serve: Any) -> Handler:
    async def handler(request: web.Request) -> web.StreamResponse:
        info = SimpleNamespace(
            namespace="zoo",
            name="zk-0",
            query=request.query,
            get_bool_param=lambda name: request.query.get(name) == "true",
        )
        pod = make_member_pod("zk-0", "node-1")
        pod["metadata"]["uid"] = POD_KEY.uid
        return await serve(request, info, pod, FakeRuntime())

    return handler


def respond_with_text(code: int, text: str, **headers: str) -> Handler:
    async def handler(_: web.Request) -> web.StreamResponse:
        return web.Response(status=code, text=text, headers=headers)

    return handler


def forbid(verb: str, resource: str) -> Handler:
    async def handler(_: web.Request) -> web.StreamResponse:
        return make_error_response(403, "Forbidden", f'User "u" cannot {verb} resource "{resource}"')

    return handler


async def upgrade_required(_: web.Request) -> web.StreamResponse:
    """Respond like an API server behind a gateway that drops Upgrade headers."""
    return make_error_response(400, "BadRequest", "Upgrade request required")


GATEWAYS = {
    "nginx": respond_with_text(400, "<html><h1>400 Bad Request</h1></html>", Server="nginx"),
    "unknown path": respond_with_text(404, "no such page"),
    "no upgrade": respond_with_text(200, "welcome"),
    "bad gateway": respond_with_text(502, ""),
    "headers dropped": upgrade_required,
    "connection reset": reset_connection,
    "get forbidden": forbid("get", "pods/portforward"),
}
NGINX = GATEWAYS["nginx"]
