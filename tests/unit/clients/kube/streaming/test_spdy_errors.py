"""Tests for SPDY port-forward errors, which containerd sends after the data stream has ended."""

import asyncio
import select
import socket
from collections.abc import Awaitable, Callable

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import POD_KEY, FakeApiServer
from tests.unit.clients.kube.conftest import ConnectionFactory
from tests.unit.clients.kube.stream_handlers import NGINX, PORT_FORWARD_PATH, read_all
from zktui.clients.kube.streaming import portforward
from zktui.core.interfaces import DialError
from zktui.demo.apiserver import spdy
from zktui.demo.apiserver.portforward import SPDY_PROTOCOL

Script = Callable[[spdy.SpdyStream, spdy.SpdyStream], Awaitable[object]]


def dial(
    server: FakeApiServer, make_connection: ConnectionFactory, script: Script, *, hang_up: bool = False
) -> socket.socket:
    """Connect over bare SPDY to a runtime that runs `script` on the data stream and the error stream."""

    async def runtime(request: web.Request) -> web.StreamResponse:
        upgraded = await spdy.upgrade_connection(request, SPDY_PROTOCOL)
        connection = spdy.SpdyConnection(upgraded.write)
        pump_task = asyncio.create_task(spdy.pump_frames(connection, upgraded.read))
        error, data = await connection.new_streams.get(), await connection.new_streams.get()
        assert error is not None
        assert data is not None
        await script(data, error)
        if hang_up:
            upgraded.close()
        await pump_task
        upgraded.close()
        return web.Response()

    server.on("GET", PORT_FORWARD_PATH, NGINX)
    server.on("POST", PORT_FORWARD_PATH, runtime)
    sock = make_connection().dialer.dial(POD_KEY, 2181, DEADLINE)
    sock.settimeout(DEADLINE)
    return sock


@pytest.fixture
def long_error_stream_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the wait outlast the socket's timeout, so that only the streams can end the connection."""
    monkeypatch.setattr(portforward, "ERROR_STREAM_TIMEOUT", 10 * DEADLINE)


@pytest.mark.usefixtures("long_error_stream_timeout")
def test_error_after_data_stream_closes_is_reported(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def refuse(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        await data.close()
        await asyncio.sleep(0.1)
        await error.write(b"dial tcp4 127.0.0.1:2181: connect: connection refused")

    with dial(server, make_connection, refuse) as sock, pytest.raises(DialError, match="connection refused"):
        sock.recv(1)


def test_refusal_before_send_raises_dial_error_not_broken_pipe(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    with dial(server, make_connection, lambda _, error: error.write(b"connect: connection refused")) as sock:
        assert select.select([sock], [], [], DEADLINE)[0], "the pump should have closed its end"
        with pytest.raises(DialError, match="connection refused"):
            sock.sendall(b"srvr")


@pytest.mark.usefixtures("long_error_stream_timeout")
def test_two_empty_streams_are_plain_eof(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def close(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        await data.close()
        await error.close()

    with dial(server, make_connection, close) as sock:
        assert sock.recv(1) == b""


@pytest.mark.usefixtures("long_error_stream_timeout")
@pytest.mark.parametrize("error_first", [False, True])
def test_reply_does_not_wait_for_error_stream(
    server: FakeApiServer, make_connection: ConnectionFactory, error_first: bool
) -> None:
    async def reply(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        if error_first:
            await error.close()
            await asyncio.sleep(0.05)
        await data.write(b"imok")
        await data.close()

    with dial(server, make_connection, reply) as sock:
        assert read_all(sock) == b"imok"


@pytest.mark.parametrize("hang_up", [False, True])
def test_wait_for_open_error_stream_is_bounded(
    server: FakeApiServer, make_connection: ConnectionFactory, hang_up: bool
) -> None:
    with dial(server, make_connection, lambda data, _: data.close(), hang_up=hang_up) as sock:
        assert sock.recv(1) == b""
