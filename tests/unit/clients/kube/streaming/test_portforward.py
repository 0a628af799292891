from __future__ import annotations

import asyncio
import resource
import select
import socket
import threading
import time
from collections.abc import Callable

import pytest
from aiohttp import WSMsgType, web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer, refusal, stall
from tests.unit.clients.kube.conftest import SECURE
from zktui.clients.kube.connect import ClusterConnection
from zktui.clients.kube.streaming.websocket import BINARY, FrameError, FrameReader
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import AckingSocket, TrackingDialer, TunnelLostError
from zktui.core.kube.objects import PodKey

Open = Callable[..., ClusterConnection]
KEY = PodKey("zoo", "zk-0", "uid-0")
PATH = "/api/v1/namespaces/zoo/pods/zk-0/portforward"


async def accept(request: web.Request) -> web.WebSocketResponse:
    ws = web.WebSocketResponse(protocols=["v4.channel.k8s.io"])
    await ws.prepare(request)
    port = int(request.query["ports"]).to_bytes(2, "little")
    await ws.send_bytes(b"\0" + port)
    await ws.send_bytes(b"\1" + port)
    return ws


async def echo(request: web.Request) -> web.StreamResponse:
    ws = await accept(request)
    async for message in ws:
        if message.type is WSMsgType.BINARY:
            await ws.send_bytes(message.data)
    return ws


def dialled(connection: ClusterConnection) -> socket.socket:
    sock = connection.dialer.dial(KEY, 2181, DEADLINE)
    sock.settimeout(DEADLINE)
    return sock


def read_all(sock: socket.socket) -> bytes:
    found = b""
    while data := sock.recv(65536):
        found += data
    return found


@SECURE
def test_bytes_go_both_ways(server: ApiServer, open_to: Open) -> None:
    server.on("GET", PATH, echo)
    data = bytes(range(256)) * 8192  # 2 MiB: more than any buffer on the way
    with dialled(open_to()) as sock:
        writer = threading.Thread(target=sock.sendall, args=(data,))
        writer.start()
        found = b""
        while len(found) < len(data):
            found += sock.recv(65536)
        writer.join()
    assert found == data
    assert server.seen[0].headers["Authorization"] == "Bearer secret"


def test_a_reply_comes_after_the_caller_has_closed_its_writing_half(server: ApiServer, open_to: Open) -> None:
    async def answer(request: web.Request) -> web.StreamResponse:
        ws = await accept(request)
        asked = (await ws.receive_bytes())[1:]
        await ws.send_bytes(b"\0reply to " + asked)
        await ws.close()
        return ws

    server.on("GET", PATH, answer)
    with dialled(open_to()) as sock:
        sock.sendall(b"srvr")
        sock.shutdown(socket.SHUT_WR)
        assert read_all(sock) == b"reply to srvr"


@pytest.mark.parametrize("data", [b"", b"half"])
def test_a_lost_websocket_is_an_end_and_an_error_where_no_data_came(
    server: ApiServer, open_to: Open, data: bytes
) -> None:
    async def lose(request: web.Request) -> web.StreamResponse:
        ws = await accept(request)
        await ws.send_bytes(b"\0" + data)
        await asyncio.sleep(0.05)  # or what was written would be lost with the connection
        assert request.transport is not None
        request.transport.abort()
        return ws

    server.on("GET", PATH, lose)
    with dialled(open_to()) as sock:
        if data:
            assert read_all(sock) == data
        else:
            with pytest.raises(TunnelLostError, match="without a reply"):
                sock.recv(100)


def test_a_way_that_is_lost_before_the_question_is_no_broken_pipe(server: ApiServer, open_to: Open) -> None:
    """Which would count as the member's silence, and stand in a run's report as an outage."""

    async def lose(request: web.Request) -> web.StreamResponse:
        ws = await accept(request)
        await asyncio.sleep(0.05)
        assert request.transport is not None
        request.transport.abort()
        return ws

    server.on("GET", PATH, lose)
    with dialled(open_to()) as sock:
        assert select.select([sock], [], [], DEADLINE)[0]
        with pytest.raises(TunnelLostError, match="without a reply"):
            sock.sendall(b"srvr")


def test_an_error_of_the_kubelet_is_told_where_data_was_expected(server: ApiServer, open_to: Open) -> None:
    async def refuse(request: web.Request) -> web.StreamResponse:
        ws = await accept(request)
        await ws.send_bytes(b"\1error forwarding port 2181: connection refused\n")
        await asyncio.sleep(3600)
        return ws

    server.on("GET", PATH, refuse)
    with (
        dialled(open_to()) as sock,
        pytest.raises(DialError, match=r"^error forwarding port 2181: connection refused$") as error,
    ):
        sock.recv(100)
    assert not isinstance(error.value, TunnelLostError)


def test_the_way_confirms_a_question_that_the_server_leaves_unanswered(server: ApiServer, open_to: Open) -> None:
    pings: list[bytes] = []

    async def mute(request: web.Request) -> web.StreamResponse:
        """As golang.org/x/net/websocket in the kubelet: an empty ping ends the connection."""
        ws = web.WebSocketResponse(protocols=["v4.channel.k8s.io"], autoping=False)
        await ws.prepare(request)
        async for message in ws:
            if message.type is WSMsgType.PING:
                pings.append(message.data)
                if not message.data:
                    break
                await ws.pong(message.data)
        return ws

    server.on("GET", PATH, mute)
    with dialled(open_to()) as sock:
        assert isinstance(sock, AckingSocket)
        assert sock.get_ack_time() is None
        asked = time.monotonic()
        sock.sendall(b"srvr")
        while (confirmed := sock.get_ack_time()) is None:
            assert time.monotonic() < asked + DEADLINE
            time.sleep(0.005)
        assert asked <= confirmed <= time.monotonic()
        sock.sendall(b"more")
        sock.settimeout(0.05)
        with pytest.raises(TimeoutError):
            sock.recv(1)
    assert len(pings) == 1


def test_what_the_api_server_says_when_it_refuses(server: ApiServer, open_to: Open) -> None:
    async def forbidden(_: web.Request) -> web.StreamResponse:
        return refusal(403, "Forbidden", "pods/portforward is forbidden")

    server.on("GET", PATH, forbidden)
    with pytest.raises(DialError, match=r"pods/portforward is forbidden \(403\)"):
        open_to().dialer.dial(KEY, 2181, DEADLINE)


def test_a_dial_keeps_its_time(server: ApiServer, open_to: Open, socket_timeouts: list[float]) -> None:
    server.on("GET", PATH, stall)
    with pytest.raises(DialError, match="in time"):
        open_to().dialer.dial(KEY, 2181, 0.3)
    assert max(socket_timeouts) <= 0.3


def test_nobody_listens(server: ApiServer, open_to: Open) -> None:
    connection = open_to()
    server.stop()
    with pytest.raises(DialError, match="refuses connections"):
        connection.dialer.dial(KEY, 2181, 1.0)


def test_closing_the_dialer_ends_its_connections(server: ApiServer, open_to: Open) -> None:
    server.on("GET", PATH, echo)
    connection = open_to()
    with dialled(connection) as sock:
        connection.dialer.close()
        assert read_all(sock) == b""
    with pytest.raises(DialError):
        connection.dialer.dial(KEY, 2181, 1.0)


def test_open_connections_are_counted_by_pod_and_port(server: ApiServer, open_to: Open) -> None:
    server.on("GET", PATH, echo)
    dialer = open_to().dialer
    assert isinstance(dialer, TrackingDialer)
    with dialer.dial(KEY, 2181, DEADLINE), dialer.dial(KEY, 2181, DEADLINE), dialer.dial(KEY, 8080, DEADLINE):
        assert (dialer.count_connections(KEY, 2181), dialer.count_connections(KEY, 8080)) == (2, 1)
        assert dialer.count_connections(PodKey("zoo", "zk-0", "uid-1"), 2181) == 0
    deadline = time.monotonic() + DEADLINE
    while dialer.count_connections(KEY, 2181) and time.monotonic() < deadline:
        time.sleep(0.001)  # the pump's thread closes them
    assert dialer.count_connections(KEY, 2181) == 0


def test_the_callers_close_reaches_the_server(server: ApiServer, open_to: Open) -> None:
    ended = threading.Event()

    async def handler(request: web.Request) -> web.StreamResponse:
        ws = await accept(request)
        async for _ in ws:
            pass
        ended.set()
        return ws

    server.on("GET", PATH, handler)
    dialled(open_to()).close()
    assert ended.wait(DEADLINE)


def test_descriptors_beyond_select_are_served(server: ApiServer, open_to: Open) -> None:
    server.on("GET", PATH, echo)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 2048:
        pytest.skip("this machine allows no descriptor above 1024")
    resource.setrlimit(resource.RLIMIT_NOFILE, (2048, hard))
    held = [socket.socket() for _ in range(1100)]
    try:
        with dialled(open_to()) as sock:
            assert sock.fileno() > 1024
            sock.sendall(b"ruok")
            assert sock.recv(4) == b"ruok"
    finally:
        for item in held:
            item.close()
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def test_frames_come_in_any_pieces() -> None:
    whole = b"\x82\x03abc" + b"\x82\x7e\x01\x00" + b"z" * 256
    reader = FrameReader()
    found = [frame for byte in whole for frame in reader.feed(bytes((byte,)))]
    assert found == [(BINARY, True, b"abc"), (BINARY, True, b"z" * 256)]


@pytest.mark.parametrize(
    "invalid",
    [b"\x88\x02\x03\xee", b"\x82\x81maskx", b"\xc2\x00", b"\x83\x00", b"\x82\x7f" + (2**40).to_bytes(8, "big")],
    ids=["close code 1006", "masked", "reserved bit", "unknown opcode", "1 TB"],
)
def test_frames_before_an_invalid_frame_are_delivered(invalid: bytes) -> None:
    with pytest.raises(FrameError):
        FrameReader().feed(invalid)
    reader = FrameReader()
    assert reader.feed(b"\x82\x03abc" + invalid) == [(BINARY, True, b"abc")]
    with pytest.raises(FrameError):
        reader.feed(b"\x82\x03abc")
