"""Tests of logs, exec and port-forward with raw HTTP and WebSocket clients."""

import asyncio
import json
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import pytest

from tests.deadline import DEADLINE
from zktui.demo.apiserver import portforward
from zktui.demo.storage.store import ObjectStore

POD = "/api/v1/namespaces/default/pods/zk-0"


async def get_text(http: aiohttp.ClientSession, path: str) -> tuple[int, str]:
    async with http.get(path) as reply:
        return reply.status, await reply.text()


async def test_log_options(http: aiohttp.ClientSession, runtime: Any) -> None:
    assert (await get_text(http, f"{POD}/log?tailLines=2"))[1] == "line 98\nline 99\n"
    assert (await get_text(http, f"{POD}/log?tailLines=0"))[1] == ""
    assert (await get_text(http, f"{POD}/log?limitBytes=10"))[1] == "line 0\nlin"
    path = f"{POD}/log?sinceTime=2026-01-01T00%3A00%3A00.5Z&timestamps=true&container=zookeeper"
    assert (await get_text(http, path))[0] == 200
    options = runtime.log_requests[-1]
    assert (options.since, options.timestamps, options.container) == (1767225600.5, True, "zookeeper")


@pytest.mark.parametrize(
    ("query", "code", "message"),
    [
        ("container=other", 400, "container other is not valid for pod zk-0"),
        ("previous=true", 400, "previous terminated container"),
        ("tailLines=-1", 422, "must be greater than or equal to 0"),
        ("sinceSeconds=1&sinceTime=2026-01-01T00:00:00Z", 422, "at most one of"),
        ("tailLines=x", 400, "invalid syntax"),
    ],
)
async def test_invalid_log_request_is_rejected(
    http: aiohttp.ClientSession, query: str, code: int, message: str
) -> None:
    status, text = await get_text(http, f"{POD}/log?{query}")
    assert status == code
    assert message in text


async def test_unscheduled_pod_has_no_log(http: aiohttp.ClientSession, store: ObjectStore, make_member: Any) -> None:
    store.create("pods", make_member("zk-9"))
    assert await get_text(http, POD.replace("zk-0", "zk-9") + "/log") == (204, "")


async def test_log_follow_streams_until_client_disconnects(http: aiohttp.ClientSession, runtime: Any) -> None:
    async with http.get(f"{POD}/log?follow=true&tailLines=1") as reply:
        assert await asyncio.wait_for(reply.content.readline(), DEADLINE) == b"line 99\n"
        runtime.follow_chunks.put_nowait(b"more\n")
        assert await asyncio.wait_for(reply.content.readline(), DEADLINE) == b"more\n"
        assert not runtime.log_closed.is_set()
    await asyncio.wait_for(runtime.log_closed.wait(), DEADLINE)


async def run_exec(
    http: aiohttp.ClientSession, query: str, stdin: bytes | None = None, protocol: str = "v5.channel.k8s.io"
) -> dict[int, bytes]:
    """Run an exec until the server closes it, and return the bytes received on each channel."""
    channels: dict[int, bytes] = {}
    async with http.ws_connect(f"{POD}/exec?stdout=true&stderr=true&{query}", protocols=(protocol,)) as socket:
        assert socket.protocol == protocol
        if stdin is not None:
            await socket.send_bytes(b"\x00" + stdin)
            await socket.send_bytes(bytes([255, 0]))
        async for message in socket:
            data: bytes = message.data
            channels[data[0]] = channels.get(data[0], b"") + data[1:]
    return channels


@pytest.mark.parametrize("protocol", ["v5.channel.k8s.io", "v4.channel.k8s.io"])
async def test_exec(http: aiohttp.ClientSession, protocol: str) -> None:
    channels = await run_exec(http, "command=echo&command=a&command=b", protocol=protocol)
    assert channels[1] == b"a b\n"
    assert json.loads(channels[3]) == {"metadata": {}, "status": "Success"}


async def test_exec_separates_streams_and_reports_exit_code(http: aiohttp.ClientSession) -> None:
    channels = await run_exec(http, "command=both")
    assert (channels[1], channels[2]) == (b"out\n", b"err\n")
    status = json.loads(channels[3])
    assert (status["status"], status["reason"]) == ("Failure", "NonZeroExitCode")
    assert status["details"]["causes"] == [{"reason": "ExitCode", "message": "3"}]


async def test_exec_stdin_ends_when_channel_is_closed(http: aiohttp.ClientSession) -> None:
    channels = await run_exec(http, "command=cat&stdin=true", b"typed")
    assert channels[1] == b"typed"


async def test_invalid_exec_request_is_rejected(http: aiohttp.ClientSession) -> None:
    for query, message in (("stdout=true", "at least one command"), ("command=x&container=other", "is not valid")):
        with pytest.raises(aiohttp.WSServerHandshakeError) as caught:
            await http.ws_connect(f"{POD}/exec?{query}")
        assert caught.value.status == 400
        assert message in (await get_text(http, f"{POD}/exec?{query}"))[1]
    assert "Upgrade request required" in (await get_text(http, f"{POD}/exec?command=x"))[1]


@pytest.fixture
async def echo_port() -> AsyncIterator[int]:
    """Provide the port of a TCP server that echoes each line in upper case and closes after `bye`."""
    handlers: set[asyncio.Task[Any] | None] = set()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        handlers.add(asyncio.current_task())
        while (line := await reader.readline()) and line != b"bye\n":
            writer.write(line.upper())
            await writer.drain()
        writer.close()
        await writer.wait_closed()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1]
    server.close()
    await asyncio.wait_for(asyncio.gather(*filter(None, handlers)), DEADLINE)


async def receive(socket: aiohttp.ClientWebSocketResponse) -> bytes:
    message = await asyncio.wait_for(socket.receive(), DEADLINE)
    assert message.type == aiohttp.WSMsgType.BINARY, message
    return message.data


async def test_port_forward(http: aiohttp.ClientSession, echo_port: int) -> None:
    port_bytes = echo_port.to_bytes(2, "little")
    async with http.ws_connect(f"{POD}/portforward?ports={echo_port}", protocols=("v4.channel.k8s.io",)) as socket:
        assert await receive(socket) == b"\x00" + port_bytes
        assert await receive(socket) == b"\x01" + port_bytes
        await socket.send_bytes(b"\x00srvr\n")
        assert await receive(socket) == b"\x00SRVR\n"
        await socket.send_bytes(b"\x00bye\n")
        assert (await asyncio.wait_for(socket.receive(), DEADLINE)).type == aiohttp.WSMsgType.CLOSE


async def test_port_forward_closes_after_half_close_timeout(
    http: aiohttp.ClientSession, echo_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As with a real kubelet, whose timeout is one second, data sent before the timeout is still forwarded."""
    monkeypatch.setattr(portforward, "HALF_CLOSE_TIMEOUT", 0.3)
    async with http.ws_connect(f"{POD}/portforward?ports={echo_port}", protocols=("v4.channel.k8s.io",)) as socket:
        assert [(await receive(socket))[0] for _ in range(2)] == [0, 1]
        sent_at = asyncio.get_running_loop().time()
        await socket.send_bytes(b"\x00last\nbye\n")
        assert await receive(socket) == b"\x00LAST\n"
        assert (await asyncio.wait_for(socket.receive(), DEADLINE)).type == aiohttp.WSMsgType.CLOSE
        assert asyncio.get_running_loop().time() - sent_at >= 0.3


async def test_port_forward_sends_last_bytes_without_waiting_for_close(
    http: aiohttp.ClientSession, echo_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(portforward, "HALF_CLOSE_TIMEOUT", 10 * DEADLINE)
    async with http.ws_connect(f"{POD}/portforward?ports={echo_port}", protocols=("v4.channel.k8s.io",)) as socket:
        assert [(await receive(socket))[0] for _ in range(2)] == [0, 1]
        await socket.send_bytes(b"\x00last\nbye\n")
        assert await receive(socket) == b"\x00LAST\n"


async def test_client_disconnect_closes_pod_connection_immediately(
    http: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(portforward, "HALF_CLOSE_TIMEOUT", 60.0)
    closed = asyncio.Event()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        closed.set()
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with http.ws_connect(f"{POD}/portforward?ports={port}", protocols=("v4.channel.k8s.io",)) as socket:
        assert [(await receive(socket))[0] for _ in range(2)] == [0, 1]
    await asyncio.wait_for(closed.wait(), DEADLINE)
    server.close()


@pytest.mark.parametrize("path", ["portforward?ports=2181", "exec?command=echo&stdout=true"])
async def test_client_that_leaves_during_the_upgrade_is_no_error(http, server, caplog, path):
    async def disconnect(info, request):
        request.transport.close()

    server.request_hooks.append(disconnect)
    with pytest.raises(aiohttp.ClientConnectionError):
        await http.ws_connect(f"{POD}/{path}", protocols=("v4.channel.k8s.io",))

    assert caplog.messages == []


async def test_each_forwarded_port_has_own_channels(http: aiohttp.ClientSession, echo_port: int) -> None:
    query = f"ports={echo_port}&ports={echo_port}"
    async with http.ws_connect(f"{POD}/portforward?{query}", protocols=("v4.channel.k8s.io",)) as socket:
        assert [(await receive(socket))[0] for _ in range(4)] == [0, 1, 2, 3]
        await socket.send_bytes(b"\x02second\n")
        assert await receive(socket) == b"\x02SECOND\n"


async def test_closed_port_is_reported_on_error_channel(http: aiohttp.ClientSession, unused_port: int) -> None:
    path = f"{POD}/portforward?ports={unused_port}"
    async with http.ws_connect(path, protocols=("v4.channel.k8s.io",)) as socket:
        assert [(await receive(socket))[0] for _ in range(2)] == [0, 1]
        error = await receive(socket)
        assert error.startswith(b"\x01error forwarding port " + str(unused_port).encode())
        assert (await asyncio.wait_for(socket.receive(), DEADLINE)).type == aiohttp.WSMsgType.CLOSE


@pytest.fixture
async def unused_port() -> int:
    """Provide a port on which nothing listens."""
    server = await asyncio.start_server(lambda _reader, writer: writer.close(), "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    server.close()
    await server.wait_closed()
    return port


@pytest.mark.parametrize("query", ["", "ports=x", "ports=70000"])
async def test_port_forward_with_invalid_ports_is_rejected(http: aiohttp.ClientSession, query: str) -> None:
    with pytest.raises(aiohttp.WSServerHandshakeError) as caught:
        await http.ws_connect(f"{POD}/portforward?{query}", protocols=("v4.channel.k8s.io",))
    assert caught.value.status == 400
