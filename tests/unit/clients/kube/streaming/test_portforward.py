"""Tests for port-forwarding over WebSocket, and for the WebSocket frame reader."""

import asyncio
import resource
import select
import socket
import threading
import time

import pytest
from aiohttp import WSMsgType, web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import POD_KEY, FakeApiServer, make_error_response, stall
from tests.unit.clients.kube.conftest import WITH_TLS, ConnectionFactory
from tests.unit.clients.kube.stream_handlers import PORT_FORWARD_PATH, accept_port_forward, echo, read_all
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.streaming.websocket import BINARY, FrameError, FrameReader
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import AckingSocket, PodSideError, PortFailure, TunnelLostError


def dial_pod(connection: ClusterConnection) -> socket.socket:
    sock = connection.dialer.dial(POD_KEY, 2181, DEADLINE)
    sock.settimeout(DEADLINE)
    return sock


@WITH_TLS
def test_data_flows_in_both_directions(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", PORT_FORWARD_PATH, echo)
    data = bytes(range(256)) * 8192  # 2 MiB, more than any buffer along the path
    with dial_pod(make_connection()) as sock:
        writer = threading.Thread(target=sock.sendall, args=(data,))
        writer.start()
        received = b""
        while len(received) < len(data):
            received += sock.recv(65536)
        writer.join()
    assert received == data
    assert server.received[0].headers["Authorization"] == "Bearer secret"


def test_local_end_of_file_closes_the_tunnel_of_a_silent_pod(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    async def respond(request: web.Request) -> web.StreamResponse:
        ws = await accept_port_forward(request)
        async for _ in ws:
            pass
        return ws

    server.on("GET", PORT_FORWARD_PATH, respond)
    with dial_pod(make_connection()) as sock:
        sock.sendall(b"srvr")
        sock.shutdown(socket.SHUT_WR)
        assert read_all(sock) == b""


@pytest.mark.parametrize("data", [b"", b"half"])
def test_lost_websocket_is_eof_after_data_and_error_before(
    server: FakeApiServer, make_connection: ConnectionFactory, data: bytes
) -> None:
    async def drop_connection(request: web.Request) -> web.StreamResponse:
        ws = await accept_port_forward(request)
        await ws.send_bytes(b"\0" + data)
        await asyncio.sleep(0.05)  # otherwise the reset would discard the written data
        assert request.transport is not None
        request.transport.abort()
        return ws

    server.on("GET", PORT_FORWARD_PATH, drop_connection)
    with dial_pod(make_connection()) as sock:
        if data:
            assert read_all(sock) == data
        else:
            with pytest.raises(TunnelLostError, match="closed"):
                sock.recv(100)


def test_send_on_lost_tunnel_raises_tunnel_lost_error(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    """A broken pipe would count as an unresponsive member, and appear as an outage in the run's report."""

    async def drop_connection(request: web.Request) -> web.StreamResponse:
        ws = await accept_port_forward(request)
        await asyncio.sleep(0.05)
        assert request.transport is not None
        request.transport.abort()
        return ws

    server.on("GET", PORT_FORWARD_PATH, drop_connection)
    with dial_pod(make_connection()) as sock:
        assert select.select([sock], [], [], DEADLINE)[0]
        with pytest.raises(TunnelLostError, match="closed"):
            sock.sendall(b"srvr")


def test_kubelet_error_is_raised_from_recv(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def refuse(request: web.Request) -> web.StreamResponse:
        ws = await accept_port_forward(request)
        await ws.send_bytes(b"\1error forwarding port 2181: connection refused\n")
        await asyncio.sleep(3600)
        return ws

    server.on("GET", PORT_FORWARD_PATH, refuse)
    with (
        dial_pod(make_connection()) as sock,
        pytest.raises(PodSideError, match=r"^connection refused$") as error,
    ):
        sock.recv(100)
    assert error.value.failure is PortFailure.REFUSED
    assert not isinstance(error.value, TunnelLostError)


def test_tunnel_acknowledges_request_that_server_does_not_answer(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    pings: list[bytes] = []

    async def answer_pings_only(request: web.Request) -> web.StreamResponse:
        """Close the connection on an empty ping, as golang.org/x/net/websocket does in the kubelet."""
        ws = web.WebSocketResponse(protocols=["v4.channel.k8s.io"], autoping=False)
        await ws.prepare(request)
        async for message in ws:
            if message.type is WSMsgType.PING:
                pings.append(message.data)
                if not message.data:
                    break
                await ws.pong(message.data)
        return ws

    server.on("GET", PORT_FORWARD_PATH, answer_pings_only)
    with dial_pod(make_connection()) as sock:
        assert isinstance(sock, AckingSocket)
        assert sock.get_ack_time() is None
        sent_at = time.monotonic()
        sock.sendall(b"srvr")
        while (acked_at := sock.get_ack_time()) is None:
            assert time.monotonic() < sent_at + DEADLINE
            time.sleep(0.005)
        assert sent_at <= acked_at <= time.monotonic()
        sock.sendall(b"more")
        sock.settimeout(0.05)
        with pytest.raises(TimeoutError):
            sock.recv(1)
    assert len(pings) == 1


def test_dial_error_includes_api_server_message(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def forbidden(_: web.Request) -> web.StreamResponse:
        return make_error_response(403, "Forbidden", "pods/portforward is forbidden")

    server.on("GET", PORT_FORWARD_PATH, forbidden)
    with pytest.raises(DialError, match=r"pods/portforward is forbidden \(403\)"):
        make_connection().dialer.dial(POD_KEY, 2181, DEADLINE)


def test_dial_honors_timeout(
    server: FakeApiServer, make_connection: ConnectionFactory, socket_timeouts: list[float]
) -> None:
    server.on("GET", PORT_FORWARD_PATH, stall)
    with pytest.raises(DialError, match="timed out"):
        make_connection().dialer.dial(POD_KEY, 2181, 0.3)
    assert max(socket_timeouts) <= 0.3


def test_dial_fails_when_connection_is_refused(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    connection = make_connection()
    server.stop()
    with pytest.raises(DialError, match="refused"):
        connection.dialer.dial(POD_KEY, 2181, 1.0)


def test_closing_dialer_closes_its_connections(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", PORT_FORWARD_PATH, echo)
    connection = make_connection()
    with dial_pod(connection) as sock:
        connection.dialer.close()
        assert read_all(sock) == b""
    with pytest.raises(DialError):
        connection.dialer.dial(POD_KEY, 2181, 1.0)


def test_closing_socket_closes_websocket(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    ended = threading.Event()

    async def handler(request: web.Request) -> web.StreamResponse:
        ws = await accept_port_forward(request)
        async for _ in ws:
            pass
        ended.set()
        return ws

    server.on("GET", PORT_FORWARD_PATH, handler)
    dial_pod(make_connection()).close()
    assert ended.wait(DEADLINE)


def test_descriptors_above_select_limit_work(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", PORT_FORWARD_PATH, echo)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 2048:
        pytest.skip("this machine allows no descriptor above 1024")
    resource.setrlimit(resource.RLIMIT_NOFILE, (2048, hard))
    fillers = [socket.socket() for _ in range(1100)]
    try:
        with dial_pod(make_connection()) as sock:
            assert sock.fileno() > 1024
            sock.sendall(b"ruok")
            assert sock.recv(4) == b"ruok"
    finally:
        for filler in fillers:
            filler.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def test_frames_are_reassembled_from_single_bytes() -> None:
    data = b"\x82\x03abc" + b"\x82\x7e\x01\x00" + b"z" * 256
    reader = FrameReader()
    frames = [frame for byte in data for frame in reader.feed(bytes((byte,)))]
    assert frames == [(BINARY, True, b"abc"), (BINARY, True, b"z" * 256)]


@pytest.mark.parametrize(
    "invalid",
    [b"\x88\x02\x03\xee", b"\x82\x81maskx", b"\xc2\x00", b"\x83\x00", b"\x82\x7f" + (2**40).to_bytes(8, "big")],
    ids=["close code 1006", "masked", "reserved bit", "unknown opcode", "1 TB"],
)
def test_frames_before_invalid_frame_are_delivered(invalid: bytes) -> None:
    with pytest.raises(FrameError):
        FrameReader().feed(invalid)
    reader = FrameReader()
    assert reader.feed(b"\x82\x03abc" + invalid) == [(BINARY, True, b"abc")]
    with pytest.raises(FrameError):
        reader.feed(b"\x82\x03abc")
