"""Tests for protocol fallback in port-forward and exec when a gateway rejects some protocols.

The server side is the demo cluster's implementation, which tests/unit/demo checks against kubectl.
"""

import asyncio
import contextlib
import json
import queue
import random
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.scenarios.cluster import wait_for
from tests.unit.clients.kube.apiserver import (
    POD_KEY,
    FakeApiServer,
    Handler,
    in_sequence,
    make_error_response,
    make_status,
    reset_connection,
    unauthorized,
)
from tests.unit.clients.kube.conftest import ConnectionFactory
from tests.unit.clients.kube.stream_handlers import (
    EXEC_PATH,
    GATEWAYS,
    NGINX,
    PORT_FORWARD_PATH,
    forbid,
    make_pod_handler,
    respond_with_text,
    upgrade_required,
)
from zktui.clients.kube.streaming import upgrade
from zktui.clients.kube.streaming.channels import WebSocketChannels
from zktui.clients.kube.streaming.spdy_channels import SpdyChannels, TunneledSpdyChannels
from zktui.clients.kube.streaming.websocket import FrameError
from zktui.core.interfaces import DialError, Rejection, Success
from zktui.demo.apiserver.pod_exec import serve_exec
from zktui.demo.apiserver.portforward import TUNNEL_PROTOCOL, serve_portforward
from zktui.util import spdy


def get_protocol(request: web.Request) -> str:
    if request.headers["Upgrade"].lower() != "websocket":
        return "SPDY"
    return "tunnel" if TUNNEL_PROTOCOL in request.headers["Sec-WebSocket-Protocol"] else "WebSocket"


def make_gateway(reject: Handler, allowed: str, serve: Any) -> Handler:
    """Return a handler that passes only the `allowed` protocol, and answers all others with `reject`."""

    async def handler(request: web.Request) -> web.StreamResponse:
        return await (make_pod_handler(serve) if get_protocol(request) == allowed else reject)(request)

    return handler


@pytest.fixture
def echo_port() -> Iterator[int]:
    """A port that echoes data, and closes the connection after a chunk that ends with "."."""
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


@pytest.mark.parametrize("allowed", ["tunnel", "SPDY"])
@pytest.mark.parametrize("name", GATEWAYS)
def test_port_forward_falls_back_to_allowed_protocol_and_keeps_it(
    server: FakeApiServer, make_connection: ConnectionFactory, echo_port: int, name: str, allowed: str
) -> None:
    server.on("GET", PORT_FORWARD_PATH, make_gateway(GATEWAYS[name], allowed, serve_portforward))
    server.on("POST", PORT_FORWARD_PATH, make_gateway(GATEWAYS[name], allowed, serve_portforward))
    dialer = make_connection().dialer
    data = bytes(range(256)) * 2048 + b"."
    for _ in range(2):
        with dialer.dial(POD_KEY, echo_port, 3.0) as sock:
            sock.settimeout(DEADLINE)
            writer = threading.Thread(target=sock.sendall, args=(data,))
            writer.start()
            received = b""
            while chunk := sock.recv(65536):
                received += chunk
            writer.join()
            assert received == data
            assert sock.get_ack_time() is not None
    tried = [get_protocol(request) for request in server.received]
    attempts = ["WebSocket", "tunnel"] if allowed == "tunnel" else ["WebSocket", "tunnel", "SPDY"]
    assert tried == [*attempts, allowed], "the second dial reuses the working protocol"


@pytest.mark.parametrize("allowed", ["tunnel", "SPDY"])
def test_pod_error_is_reported_over_spdy(
    server: FakeApiServer, make_connection: ConnectionFactory, unused_port: int, allowed: str
) -> None:
    for method in ("GET", "POST"):
        server.on(method, PORT_FORWARD_PATH, make_gateway(GATEWAYS["nginx"], allowed, serve_portforward))
    with make_connection().dialer.dial(POD_KEY, unused_port, 3.0) as sock:
        sock.settimeout(DEADLINE)
        with pytest.raises(DialError, match="connection refused"):
            sock.recv(100)


@pytest.fixture
def unused_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.mark.parametrize("name", GATEWAYS)
async def test_exec_falls_back_to_spdy_and_keeps_it(
    server: FakeApiServer, make_connection: ConnectionFactory, name: str
) -> None:
    for method in ("GET", "POST"):
        server.on(method, EXEC_PATH, make_gateway(GATEWAYS[name], "SPDY", serve_exec))
    executor = make_connection().executor
    for _ in range(2):
        reply = await executor.run(POD_KEY, "zookeeper", ["both"])
        assert isinstance(reply, Success)
        assert (reply.value.stdout, reply.value.stderr, reply.value.exit_code) == ("out\n", "err\n", 3)
    assert [get_protocol(request) for request in server.received] == ["WebSocket", "SPDY", "SPDY"]


def test_fallback_progresses_across_timed_out_dials(
    server: FakeApiServer, make_connection: ConnectionFactory, echo_port: int
) -> None:
    async def reject_slowly(request: web.Request) -> web.StreamResponse:
        await asyncio.sleep(0.2)
        return await GATEWAYS["nginx"](request)

    for method in ("GET", "POST"):
        server.on(method, PORT_FORWARD_PATH, make_gateway(reject_slowly, "SPDY", serve_portforward))
    dialer = make_connection().dialer
    for _ in range(10):  # no single dial has time for two rejections
        with contextlib.suppress(DialError):
            dialer.dial(POD_KEY, echo_port, 0.35).close()
            break
    else:
        pytest.fail("every dial started again with the rejected protocols")


def test_server_restart_does_not_change_protocol(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    connection = make_connection()

    async def reset_and_stop(request: web.Request) -> web.StreamResponse:
        server.port = 0
        return await reset_connection(request)

    server.on("GET", PORT_FORWARD_PATH, reset_and_stop)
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
        with pytest.raises(DialError, match="refused"):
            connection.dialer.dial(POD_KEY, 2181, 3.0)
    assert [get_protocol(request) for request in server.received] == ["WebSocket", "WebSocket"]


def test_working_protocol_is_tried_first_after_outage(
    server: FakeApiServer, make_connection: ConnectionFactory, echo_port: int
) -> None:
    """Members are queried concurrently, so one dial starts while another is trying the next protocol.

    API servers before 1.30 do not support the tunnel.
    """
    working = make_gateway(respond_with_text(403, ""), "WebSocket", serve_portforward)
    dialer = make_connection().dialer
    server.on("GET", PORT_FORWARD_PATH, working)
    dialer.dial(POD_KEY, echo_port, 3.0).close()
    arrivals, releases = queue.Queue(), [threading.Event(), threading.Event()]
    pending_releases = iter(releases)

    async def bad_gateway(request: web.Request) -> web.StreamResponse:
        if get_protocol(request) == "tunnel":
            release = next(pending_releases)
            arrivals.put(None)
            await asyncio.to_thread(release.wait, DEADLINE)
        return await GATEWAYS["bad gateway"](request)

    for method in ("GET", "POST"):
        server.on(method, PORT_FORWARD_PATH, bad_gateway)
    with ThreadPoolExecutor(2) as pool:
        dials = []
        for _ in releases:
            dials.append(pool.submit(dialer.dial, POD_KEY, echo_port, 20.0))
            arrivals.get(timeout=DEADLINE)
        for release, dial in zip(releases, dials, strict=True):
            release.set()
            assert isinstance(dial.exception(), DialError)
    server.on("GET", PORT_FORWARD_PATH, working)
    dialer.dial(POD_KEY, echo_port, 3.0).close()


def test_all_protocols_are_retried_despite_frequent_dials(
    server: FakeApiServer, make_connection: ConnectionFactory, echo_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(upgrade, "NEGOTIATION_COOLDOWN", 1.0)
    for method in ("GET", "POST"):
        server.on(method, PORT_FORWARD_PATH, GATEWAYS["bad gateway"])
    dialer = make_connection().dialer
    with pytest.raises(DialError):
        dialer.dial(POD_KEY, echo_port, 3.0)
    server.on("POST", PORT_FORWARD_PATH, make_pod_handler(serve_portforward))

    def can_dial() -> bool:
        with contextlib.suppress(DialError), dialer.dial(POD_KEY, echo_port, 3.0):
            return True
        return False

    assert wait_for("SPDY to be tried again", can_dial, DEADLINE, 0.05)


def test_429_does_not_trigger_protocol_fallback(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    """The API server's own 429 is plain text too."""
    server.on("GET", PORT_FORWARD_PATH, respond_with_text(429, "Too many requests, please try again later."))
    with pytest.raises(DialError, match="Too many requests"):
        make_connection().dialer.dial(POD_KEY, 2181, 3.0)
    assert len(server.received) == 1


@pytest.mark.parametrize(
    ("get", "post", "message"),
    [
        (NGINX, NGINX, r"a gateway \(nginx\) rejected WebSocket and SPDY: 400 Bad Request \(400\)"),
        (upgrade_required, upgrade_required, "^a gateway rejected WebSocket and SPDY: .* Upgrade header"),
        (NGINX, reset_connection, r"\(nginx\) rejected WebSocket: .*; http://127.0.0.1:\d+ rejected SPDY: .*closed"),
        (
            forbid("get", "pods/portforward"),
            forbid("create", "pods/portforward"),
            r'cannot get resource "pods/portforward" \(403\); .* cannot create resource "pods/portforward" \(403\); '
            ".*get and create on pods/portforward",
        ),
        (
            forbid("create", "pods/portforward"),
            forbid("create", "pods/portforward"),
            r'^User "u" cannot create resource "pods/portforward" \(403\); .*get and create',
        ),
        (
            respond_with_text(503, "\x1b[31mred", Server="Envoy"),
            NGINX,
            r"\(Envoy\) rejected WebSocket: ␛\[31mred \(503\)",
        ),
    ],
)
def test_error_names_component_that_rejects_all_protocols(
    server: FakeApiServer, make_connection: ConnectionFactory, get: Handler, post: Handler, message: str
) -> None:
    server.on("GET", PORT_FORWARD_PATH, get)
    server.on("POST", PORT_FORWARD_PATH, post)
    dialer = make_connection().dialer
    with pytest.raises(DialError, match=message) as error:
        dialer.dial(POD_KEY, 2181, 3.0)
    assert "\x1b" not in str(error.value)
    request_count = len(server.received)
    with pytest.raises(DialError):
        dialer.dial(POD_KEY, 2181, 3.0)
    assert len(server.received) == request_count + 1, "the next dial tries only one protocol"


async def test_chunked_status_is_attributed_to_api_server(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def reject(request: web.Request) -> web.StreamResponse:
        response = web.StreamResponse(status=404)
        response.enable_chunked_encoding()
        await response.prepare(request)
        body = json.dumps(make_status(404, "NotFound", "pods zk-0 not found")).encode()
        for start in range(0, len(body), 20):
            await response.write(body[start : start + 20])
        return response

    server.on("GET", EXEC_PATH, reject)
    reply = await make_connection().executor.run(POD_KEY, "zookeeper", ["both"])
    assert isinstance(reply, Rejection)
    assert reply.message == "pods zk-0 not found (404)"
    assert len(server.received) == 1


@pytest.mark.parametrize(
    ("code", "reason", "message"),
    [
        (404, "NotFound", "pods zk-0 not found"),
        (400, "BadRequest", "pod zk-0 does not have a host assigned"),
        (429, "TooManyRequests", "later"),
        (500, "InternalError", "error dialing backend"),
    ],
)
async def test_error_unrelated_to_protocol_is_not_retried(
    server: FakeApiServer, make_connection: ConnectionFactory, code: int, reason: str, message: str
) -> None:
    async def reject(_: web.Request) -> web.StreamResponse:
        return make_error_response(code, reason, message)

    server.on("GET", EXEC_PATH, reject)
    reply = await make_connection().executor.run(POD_KEY, "zookeeper", ["both"])
    assert isinstance(reply, Rejection)
    assert (reply.code, reply.message) == (code, f"{message} ({code})")
    assert len(server.received) == 1


def test_dial_is_retried_with_renewed_credentials_after_401(
    server: FakeApiServer, make_connection: ConnectionFactory, echo_port: int
) -> None:
    server.on("GET", PORT_FORWARD_PATH, in_sequence(unauthorized, make_pod_handler(serve_portforward)))
    connection = make_connection()
    connection._endpoint._attempted_at = float("-inf")  # as if the last renewal were long ago
    connection.dialer.dial(POD_KEY, echo_port, 3.0).close()
    assert len(server.received) == 2


def test_random_bytes_yield_payloads_or_frame_error() -> None:
    rng = random.Random(17)
    framer = spdy.Framer()
    samples = [
        spdy.encode_data(1, b"x" * 9),
        spdy.encode_data(3, b"", fin=True),
        spdy.encode_ping(1),
        spdy.encode_ping(2),
        framer.encode_syn_stream(5, {"a": "b"}),
    ]
    samples += [
        b"\x82\x03abc",
        b"\x81\x00",
        b"\x88\x00",
        b"\x80\x7f" + b"\xff" * 8,
        b"\x80\x03\x00\x01\x00\x00\x00\x01",
    ]
    for _ in range(3000):
        streams = SpdyChannels({1: "error", 0: "data"}, {"port": "1"}, 0)
        for channels in (
            WebSocketChannels(),
            WebSocketChannels(port_prefix=True),
            streams,
            TunneledSpdyChannels(SpdyChannels({0: "data"}, {}, 0)),
        ):
            parts = [rng.choice(samples) if rng.random() < 0.7 else rng.randbytes(9) for _ in range(6)]
            try:
                for part in parts:
                    assert all(isinstance(payload, bytes) for _, payload in channels.feed(part))
            except FrameError:
                continue


def test_header_decompression_bomb_is_rejected() -> None:
    """The 16 KiB frame would expand to 16 MiB."""
    framer = spdy.Framer()
    bomb = framer.encode_syn_stream(1, {"a": "0" * 2**24})
    assert len(bomb) < 2**15
    with pytest.raises(spdy.MalformedFrameError, match="too large"):
        spdy.Framer().feed(bomb)


def test_spdy_frames_are_reassembled_from_single_bytes() -> None:
    sender, receiver = spdy.Framer(), spdy.Framer()
    sent = (
        sender.encode_syn_stream(1, {"streamtype": "error", "port": "2181"})
        + spdy.encode_data(1, b"abc", fin=True)
        + sender.encode_syn_stream(3, {"x": ""})
    )
    frames = [frame for byte in sent for frame in receiver.feed(bytes((byte,)))]
    assert [(frame.kind, frame.stream, frame.data, dict(frame.headers), frame.fin) for frame in frames] == [
        (spdy.SYN_STREAM, 1, b"", {"streamtype": "error", "port": "2181"}, False),
        (spdy.DATA, 1, b"abc", {}, True),
        (spdy.SYN_STREAM, 3, b"", {"x": ""}, False),
    ]
