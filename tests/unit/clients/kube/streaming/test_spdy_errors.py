"""Over SPDY a port's error follows the end of its data stream, as containerd sends it."""

from __future__ import annotations

import asyncio
import select
import socket
from collections.abc import Awaitable, Callable

import pytest
from aiohttp import web

from tests.deadline import DEADLINE
from tests.unit.clients.kube.apiserver import ApiServer
from tests.unit.clients.kube.streaming.test_portforward import KEY, PATH, Open, read_all
from tests.unit.clients.kube.streaming.test_upgrade import NGINX
from zktui.clients.kube.streaming import portforward
from zktui.core.interfaces import DialError
from zktui.demo.apiserver import spdy
from zktui.demo.apiserver.portforward import SPDY_PROTOCOL

Script = Callable[[spdy.SpdyStream, spdy.SpdyStream], Awaitable[object]]


def dial(server: ApiServer, open_to: Open, script: Script, *, hang_up: bool = False) -> socket.socket:
    """Connect over bare SPDY to a runtime that runs `script` on the data stream and the error stream."""

    async def runtime(request: web.Request) -> web.StreamResponse:
        taken = await spdy.upgrade_connection(request, SPDY_PROTOCOL)
        connection = spdy.SpdyConnection(taken.write)
        feeding = asyncio.create_task(spdy.pump_frames(connection, taken.read))
        error, data = await connection.new_streams.get(), await connection.new_streams.get()
        assert error is not None
        assert data is not None
        await script(data, error)
        if hang_up:
            taken.close()
        await feeding
        taken.close()
        return web.Response()

    server.on("GET", PATH, NGINX)
    server.on("POST", PATH, runtime)
    sock = open_to().dialer.dial(KEY, 2181, DEADLINE)
    sock.settimeout(DEADLINE)
    return sock


@pytest.fixture
def long_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the wait outlast the socket's timeout, so that only the streams can end the connection."""
    monkeypatch.setattr(portforward, "ERROR_STREAM_TIMEOUT", 10 * DEADLINE)


@pytest.mark.usefixtures("long_wait")
def test_an_error_after_the_data_stream_closed_is_reported(server: ApiServer, open_to: Open) -> None:
    async def refuse(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        await data.close()
        await asyncio.sleep(0.1)
        await error.write(b"dial tcp4 127.0.0.1:2181: connect: connection refused")

    with dial(server, open_to, refuse) as sock, pytest.raises(DialError, match="connection refused"):
        sock.recv(1)


def test_a_refusal_that_precedes_the_question_is_no_broken_pipe(server: ApiServer, open_to: Open) -> None:
    with dial(server, open_to, lambda _, error: error.write(b"connect: connection refused")) as sock:
        assert select.select([sock], [], [], DEADLINE)[0], "the pump has closed its end"
        with pytest.raises(DialError, match="connection refused"):
            sock.sendall(b"srvr")


@pytest.mark.usefixtures("long_wait")
def test_two_empty_streams_are_a_plain_end_of_file(server: ApiServer, open_to: Open) -> None:
    async def close(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        await data.close()
        await error.close()

    with dial(server, open_to, close) as sock:
        assert sock.recv(1) == b""


@pytest.mark.usefixtures("long_wait")
@pytest.mark.parametrize("error_first", [False, True])
def test_a_reply_does_not_wait_for_the_error_stream(server: ApiServer, open_to: Open, error_first: bool) -> None:
    async def reply(data: spdy.SpdyStream, error: spdy.SpdyStream) -> None:
        if error_first:
            await error.close()
            await asyncio.sleep(0.05)
        await data.write(b"imok")
        await data.close()

    with dial(server, open_to, reply) as sock:
        assert read_all(sock) == b"imok"


@pytest.mark.parametrize("hang_up", [False, True])
def test_an_error_stream_that_never_ends_is_not_awaited_for_ever(
    server: ApiServer, open_to: Open, hang_up: bool
) -> None:
    with dial(server, open_to, lambda data, _: data.close(), hang_up=hang_up) as sock:
        assert sock.recv(1) == b""
