"""Ports and commands where something on the way refuses one protocol or another.

What answers at the end is the embedded cluster's own side, which kubectl is held against in tests/unit/demo.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import queue
import random
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.scenarios.cluster import eventually
from tests.unit.clients.kube.apiserver import ApiServer, Handler, cut, in_turn, refusal, status
from tests.unit.clients.kube.streaming.test_pod_exec import PATH as EXEC
from tests.unit.clients.kube.streaming.test_portforward import KEY
from tests.unit.clients.kube.streaming.test_portforward import PATH as PORT
from tests.unit.demo.conftest import FakeRuntime, member
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.streaming import upgrade
from zktui.clients.kube.streaming.channels import WebSocketChannels
from zktui.clients.kube.streaming.spdy_channels import SpdyChannels, TunneledSpdyChannels
from zktui.clients.kube.streaming.websocket import FrameError
from zktui.core.interfaces import DialError, Rejection, Success
from zktui.demo.apiserver.pod_exec import serve_exec
from zktui.demo.apiserver.portforward import TUNNEL_PROTOCOL, serve_portforward
from zktui.util import spdy

Open = Callable[..., ClusterConnection]


def pod_of(serve: Any) -> Handler:
    async def handler(request: web.Request) -> web.StreamResponse:
        info = SimpleNamespace(
            namespace="zoo", name="zk-0", query=request.query, flag=lambda name: request.query.get(name) == "true"
        )
        pod = member("zk-0", "node-1")
        pod["metadata"]["uid"] = KEY.uid
        return await serve(request, info, pod, FakeRuntime())

    return handler


def way_of(request: web.Request) -> str:
    if request.headers["Upgrade"].lower() != "websocket":
        return "SPDY"
    return "tunnel" if TUNNEL_PROTOCOL in request.headers["Sec-WebSocket-Protocol"] else "WebSocket"


def gateway(no: Handler, lets_through: str, serve: Any) -> Handler:
    """Only one protocol gets past it."""

    async def handler(request: web.Request) -> web.StreamResponse:
        return await (pod_of(serve) if way_of(request) == lets_through else no)(request)

    return handler


def saying_no(code: int, text: str, **headers: str) -> Handler:
    async def handler(_: web.Request) -> web.StreamResponse:
        return web.Response(status=code, text=text, headers=headers)

    return handler


def forbidding(verb: str, what: str) -> Handler:
    async def handler(_: web.Request) -> web.StreamResponse:
        return refusal(403, "Forbidden", f'User "u" cannot {verb} resource "{what}"')

    return handler


async def upgrade_required(_: web.Request) -> web.StreamResponse:
    """An API server behind a gateway that drops Upgrade headers."""
    return refusal(400, "BadRequest", "Upgrade request required")


GATEWAYS = {
    "nginx": saying_no(400, "<html><h1>400 Bad Request</h1></html>", Server="nginx"),
    "unknown path": saying_no(404, "no such page"),
    "no upgrade": saying_no(200, "welcome"),
    "bad gateway": saying_no(502, ""),
    "headers dropped": upgrade_required,
    "cuts": cut,
    "no get": forbidding("get", "pods/portforward"),
}


@pytest.fixture
def echo() -> Iterator[int]:
    """A port that sends everything back, and closes."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def serve() -> None:
            while True:
                try:
                    sock, _ = listener.accept()
                except OSError:
                    return
                with sock:
                    while data := sock.recv(65536):
                        sock.sendall(data)
                        if data.endswith(b"."):
                            break

        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("lets_through", ["tunnel", "SPDY"])
@pytest.mark.parametrize("name", GATEWAYS)
def test_a_port_is_reached_by_what_gets_through(
    server: ApiServer, open_to: Open, echo: int, name: str, lets_through: str
) -> None:
    server.on("GET", PORT, gateway(GATEWAYS[name], lets_through, serve_portforward))
    server.on("POST", PORT, gateway(GATEWAYS[name], lets_through, serve_portforward))
    dialer = open_to().dialer
    data = bytes(range(256)) * 2048 + b"."
    for _ in range(2):
        with dialer.dial(KEY, echo, 3.0) as sock:
            sock.settimeout(DEADLINE)
            writer = threading.Thread(target=sock.sendall, args=(data,))
            writer.start()
            got = b""
            while more := sock.recv(65536):
                got += more
            writer.join()
            assert got == data
            assert sock.get_ack_time() is not None
    tried = [way_of(request) for request in server.seen]
    search = ["WebSocket", "tunnel"] if lets_through == "tunnel" else ["WebSocket", "tunnel", "SPDY"]
    assert tried == [*search, lets_through], "and it is kept to"


@pytest.mark.parametrize("lets_through", ["tunnel", "SPDY"])
def test_what_the_pod_says_is_told_over_spdy_too(
    server: ApiServer, open_to: Open, unused_port: int, lets_through: str
) -> None:
    for method in ("GET", "POST"):
        server.on(method, PORT, gateway(GATEWAYS["nginx"], lets_through, serve_portforward))
    with open_to().dialer.dial(KEY, unused_port, 3.0) as sock:
        sock.settimeout(DEADLINE)
        with pytest.raises(DialError, match="connection refused"):
            sock.recv(100)


@pytest.fixture
def unused_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.mark.parametrize("name", GATEWAYS)
async def test_a_command_runs_by_what_gets_through(server: ApiServer, open_to: Open, name: str) -> None:
    for method in ("GET", "POST"):
        server.on(method, EXEC, gateway(GATEWAYS[name], "SPDY", serve_exec))
    executor = open_to().executor
    for _ in range(2):
        ran = await executor.run(KEY, "zookeeper", ["both"])
        assert isinstance(ran, Success)
        assert (ran.value.stdout, ran.value.stderr, ran.value.exit_code) == ("out\n", "err\n", 3)
    assert [way_of(request) for request in server.seen] == ["WebSocket", "SPDY", "SPDY"]


def test_a_slow_network_is_learned_too(server: ApiServer, open_to: Open, echo: int) -> None:
    async def slow_no(request: web.Request) -> web.StreamResponse:
        await asyncio.sleep(0.2)
        return await GATEWAYS["nginx"](request)

    for method in ("GET", "POST"):
        server.on(method, PORT, gateway(slow_no, "SPDY", serve_portforward))
    dialer = open_to().dialer
    for _ in range(10):  # none has the time for two refusals
        with contextlib.suppress(DialError):
            dialer.dial(KEY, echo, 0.35).close()
            break
    else:
        pytest.fail("it begins with the same protocols for ever")


def test_a_server_that_restarts_changes_no_protocol(server: ApiServer, open_to: Open) -> None:
    connection = open_to()

    async def last_words(request: web.Request) -> web.StreamResponse:
        server.port = 0
        return await cut(request)

    server.on("GET", PORT, last_words)
    client = connection._endpoint.upgrade_client
    send = client.request

    def request(*args: Any) -> Any:
        if not server.port:
            raise ConnectionRefusedError
        return send(*args)

    client.request = request
    port = server.port
    for _ in range(2):
        server.port = port
        with pytest.raises(DialError, match="refuses connections"):
            connection.dialer.dial(KEY, 2181, 3.0)
    assert [way_of(request) for request in server.seen] == ["WebSocket", "WebSocket"]


NGINX = GATEWAYS["nginx"]


def test_the_protocol_that_worked_is_first_again_after_an_outage(server: ApiServer, open_to: Open, echo: int) -> None:
    """Members are asked side by side, so one begins while another is trying the next protocol. A server before 1.30
    knows no tunnel."""
    working = gateway(saying_no(403, ""), "WebSocket", serve_portforward)
    dialer = open_to().dialer
    server.on("GET", PORT, working)
    dialer.dial(KEY, echo, 3.0).close()
    came, go = queue.Queue(), [threading.Event(), threading.Event()]
    turns = iter(go)

    async def down(request: web.Request) -> web.StreamResponse:
        if way_of(request) == "tunnel":
            turn = next(turns)
            came.put(None)
            await asyncio.to_thread(turn.wait, DEADLINE)
        return await GATEWAYS["bad gateway"](request)

    for method in ("GET", "POST"):
        server.on(method, PORT, down)
    with ThreadPoolExecutor(2) as pool:
        dials = []
        for _ in go:
            dials.append(pool.submit(dialer.dial, KEY, echo, 20.0))
            came.get(timeout=DEADLINE)
        for turn, dial in zip(go, dials, strict=True):
            turn.set()
            assert isinstance(dial.exception(), DialError)
    server.on("GET", PORT, working)
    dialer.dial(KEY, echo, 3.0).close()


def test_all_protocols_are_tried_again_however_often_it_is_asked(
    server: ApiServer, open_to: Open, echo: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(upgrade, "NEGOTIATION_COOLDOWN", 1.0)
    for method in ("GET", "POST"):
        server.on(method, PORT, GATEWAYS["bad gateway"])
    dialer = open_to().dialer
    with pytest.raises(DialError):
        dialer.dial(KEY, echo, 3.0)
    server.on("POST", PORT, pod_of(serve_portforward))

    def reached() -> bool:
        with contextlib.suppress(DialError), dialer.dial(KEY, echo, 3.0):
            return True
        return False

    assert eventually("SPDY to be tried again", reached, DEADLINE, 0.05)


def test_a_busy_gateway_is_not_asked_in_other_protocols(server: ApiServer, open_to: Open) -> None:
    """An API server's own 429 is plain text too."""
    server.on("GET", PORT, saying_no(429, "Too many requests, please try again later."))
    with pytest.raises(DialError, match="Too many requests"):
        open_to().dialer.dial(KEY, 2181, 3.0)
    assert len(server.seen) == 1


@pytest.mark.parametrize(
    ("get", "post", "said"),
    [
        (NGINX, NGINX, r"a gateway on the way \(nginx\) refuses WebSocket and SPDY: 400 Bad Request \(400\)"),
        (upgrade_required, upgrade_required, "^a gateway on the way refuses WebSocket and SPDY: .* Upgrade header"),
        (NGINX, cut, r"\(nginx\) refuses WebSocket: .*; http://127.0.0.1:\d+ refuses SPDY: it closes the"),
        (
            forbidding("get", "pods/portforward"),
            forbidding("create", "pods/portforward"),
            r'cannot get resource "pods/portforward" \(403\); .* cannot create resource "pods/portforward" \(403\); '
            "it takes a role with get and create on pods/portforward",
        ),
        (
            forbidding("create", "pods/portforward"),
            forbidding("create", "pods/portforward"),
            r'^User "u" cannot create resource "pods/portforward" \(403\); it takes a role with get and create',
        ),
        (saying_no(503, "\x1b[31mred", Server="Envoy"), NGINX, r"\(Envoy\) refuses WebSocket: ␛\[31mred \(503\)"),
    ],
)
def test_who_refuses_all_is_named(server: ApiServer, open_to: Open, get: Handler, post: Handler, said: str) -> None:
    server.on("GET", PORT, get)
    server.on("POST", PORT, post)
    dialer = open_to().dialer
    with pytest.raises(DialError, match=said) as error:
        dialer.dial(KEY, 2181, 3.0)
    assert "\x1b" not in str(error.value)
    seen = len(server.seen)
    with pytest.raises(DialError):
        dialer.dial(KEY, 2181, 3.0)
    assert len(server.seen) == seen + 1, "a broken pod is not asked three times each second"


async def test_a_refusal_that_a_gateway_cut_into_chunks_is_the_api_servers(server: ApiServer, open_to: Open) -> None:
    async def no(request: web.Request) -> web.StreamResponse:
        answer = web.StreamResponse(status=404)
        answer.enable_chunked_encoding()
        await answer.prepare(request)
        body = json.dumps(status(404, "NotFound", "pods zk-0 not found")).encode()
        for start in range(0, len(body), 20):
            await answer.write(body[start : start + 20])
        return answer

    server.on("GET", EXEC, no)
    ran = await open_to().executor.run(KEY, "zookeeper", ["both"])
    assert isinstance(ran, Rejection)
    assert ran.message == "pods zk-0 not found (404)"
    assert len(server.seen) == 1


@pytest.mark.parametrize(
    ("code", "reason", "said"),
    [
        (404, "NotFound", "pods zk-0 not found"),
        (400, "BadRequest", "pod zk-0 does not have a host assigned"),
        (429, "TooManyRequests", "later"),
        (500, "InternalError", "error dialing backend"),
    ],
)
async def test_what_is_no_matter_of_protocols_is_asked_once(
    server: ApiServer, open_to: Open, code: int, reason: str, said: str
) -> None:
    async def no(_: web.Request) -> web.StreamResponse:
        return refusal(code, reason, said)

    server.on("GET", EXEC, no)
    ran = await open_to().executor.run(KEY, "zookeeper", ["both"])
    assert isinstance(ran, Rejection)
    assert (ran.code, ran.message) == (code, f"{said} ({code})")
    assert len(server.seen) == 1


def test_a_401_renews_the_login_and_asks_again(server: ApiServer, open_to: Open, echo: int) -> None:
    async def unauthorized(_: web.Request) -> web.StreamResponse:
        return refusal(401, "Unauthorized", "Unauthorized")

    server.on("GET", PORT, in_turn(unauthorized, pod_of(serve_portforward)))
    connection = open_to()
    connection._endpoint._attempted_at = float("-inf")  # as after a while
    connection.dialer.dial(KEY, echo, 3.0).close()
    assert len(server.seen) == 2


def test_any_bytes_end_in_channels_or_a_broken_frame() -> None:
    chance = random.Random(17)
    framer = spdy.Framer()
    known = [
        spdy.encode_data(1, b"x" * 9),
        spdy.encode_data(3, b"", fin=True),
        spdy.encode_ping(1),
        spdy.encode_ping(2),
        framer.encode_syn_stream(5, {"a": "b"}),
    ]
    known += [b"\x82\x03abc", b"\x81\x00", b"\x88\x00", b"\x80\x7f" + b"\xff" * 8, b"\x80\x03\x00\x01\x00\x00\x00\x01"]
    for _ in range(3000):
        streams = SpdyChannels({1: "error", 0: "data"}, {"port": "1"}, 0)
        for channels in (
            WebSocketChannels(),
            WebSocketChannels(port_prefix=True),
            streams,
            TunneledSpdyChannels(SpdyChannels({0: "data"}, {}, 0)),
        ):
            parts = [chance.choice(known) if chance.random() < 0.7 else chance.randbytes(9) for _ in range(6)]
            try:
                for part in parts:
                    assert all(isinstance(payload, bytes) for _, payload in channels.feed(part))
            except FrameError:
                continue


def test_headers_that_swell_are_refused() -> None:
    """16 KiB that would become 16 MiB."""
    framer = spdy.Framer()
    bomb = framer.encode_syn_stream(1, {"a": "0" * 2**24})
    assert len(bomb) < 2**15
    with pytest.raises(spdy.MalformedFrameError, match="without end"):
        spdy.Framer().feed(bomb)


def test_frames_of_spdy_come_in_any_pieces() -> None:
    ours, theirs = spdy.Framer(), spdy.Framer()
    sent = (
        ours.encode_syn_stream(1, {"streamtype": "error", "port": "2181"})
        + spdy.encode_data(1, b"abc", fin=True)
        + ours.encode_syn_stream(3, {"x": ""})
    )
    frames = [frame for byte in sent for frame in theirs.feed(bytes((byte,)))]
    assert [(frame.kind, frame.stream, frame.data, dict(frame.headers), frame.fin) for frame in frames] == [
        (spdy.SYN_STREAM, 1, b"", {"streamtype": "error", "port": "2181"}, False),
        (spdy.DATA, 1, b"abc", {}, True),
        (spdy.SYN_STREAM, 3, b"", {"x": ""}, False),
    ]
