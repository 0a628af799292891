"""Tests for running commands through `pods/exec`, against well-behaved and faulty servers."""

import asyncio
import json
from typing import Any

import pytest
from aiohttp import web

from tests.unit.clients.kube.apiserver import POD_KEY, FakeApiServer, make_error_response, stall
from tests.unit.clients.kube.conftest import WITH_TLS, ConnectionFactory
from tests.unit.clients.kube.stream_handlers import EXEC_PATH, SUCCESS_STATUS, make_exec_handler
from zktui.clients.kube.connect import ClusterConnection
from zktui.core.interfaces import ExecResult, NoResponse, Rejection, Reply, Success


def make_exit_status(code: int) -> dict[str, Any]:
    """Return the Status with which the kubelet reports a non-zero exit code."""
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: exit status {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }


async def run_command(connection: ClusterConnection, *command: str, **options: Any) -> Reply[ExecResult]:
    return await connection.executor.run(POD_KEY, "server", command or ("hostname",), **options)


@WITH_TLS
@pytest.mark.parametrize("protocol", ["v5.channel.k8s.io", "v4.channel.k8s.io"])
async def test_exec_sends_command_and_returns_stdout_and_stderr(
    server: FakeApiServer, make_connection: ConnectionFactory, protocol: str
) -> None:
    server.on(
        "GET", EXEC_PATH, make_exec_handler((1, b""), (1, b"zk-"), (2, b"careful\n"), (1, b"0\n"), protocol=protocol)
    )
    reply = await run_command(make_connection(), "cat", "/a b&c")
    assert isinstance(reply, Success)
    assert reply.value == ExecResult("zk-0\n", "careful\n", 0, truncated=False)
    (request,) = server.received
    assert list(request.query.items()) == [
        ("container", "server"),
        ("stdout", "true"),
        ("stderr", "true"),
        ("command", "cat"),
        ("command", "/a b&c"),
    ]
    assert request.headers["Authorization"] == "Bearer secret"


async def test_nonzero_exit_code_is_successful_reply(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on(
        "GET", EXEC_PATH, make_exec_handler((2, b"cat: /x: No such file or directory\n"), status=make_exit_status(1))
    )
    reply = await run_command(make_connection(), "cat", "/x")
    assert isinstance(reply, Success)
    assert (reply.value.exit_code, reply.value.stdout) == (1, "")
    assert reply.value.stderr == "cat: /x: No such file or directory\n"


async def test_missing_executable_is_rejection(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    status = {"status": "Failure", "code": 500, "reason": "InternalError", "message": 'exec: "x": not found in $PATH'}
    server.on("GET", EXEC_PATH, make_exec_handler(status=status))
    reply = await run_command(make_connection(), "x")
    assert isinstance(reply, Rejection)
    assert (reply.code, reply.message) == (500, 'exec: "x": not found in $PATH')


@pytest.mark.parametrize(("code", "reason"), [(403, "Forbidden"), (404, "NotFound")])
async def test_rejected_handshake_keeps_status_code(
    server: FakeApiServer, make_connection: ConnectionFactory, code: int, reason: str
) -> None:
    async def handler(_: web.Request) -> web.StreamResponse:
        return make_error_response(code, reason, "pods/exec: no")

    server.on("GET", EXEC_PATH, handler)
    reply = await run_command(make_connection())
    assert isinstance(reply, Rejection)
    assert reply.code == code
    assert "pods/exec: no" in reply.message


async def test_output_over_limit_is_truncated_and_flagged(
    server: FakeApiServer, make_connection: ConnectionFactory
) -> None:
    server.on("GET", EXEC_PATH, make_exec_handler((1, b"x" * 700), (1, b"y" * 700), (2, b"whole")))
    reply = await run_command(make_connection(), limit=1000)
    assert isinstance(reply, Success)
    assert (reply.value.stdout, reply.value.stderr) == ("x" * 700 + "y" * 300, "whole")
    assert reply.value.truncated


async def test_output_at_limit_is_not_truncated(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", EXEC_PATH, make_exec_handler((1, b"x" * 1000)))
    reply = await run_command(make_connection(), limit=1000)
    assert isinstance(reply, Success)
    assert (len(reply.value.stdout), reply.value.truncated) == (1000, False)


async def test_invalid_utf8_is_replaced(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    # A character split across two messages is decoded intact. Invalid UTF-8 is not dropped silently.
    server.on("GET", EXEC_PATH, make_exec_handler((1, b"\xc3"), (1, b"\xa9\xff")))
    reply = await run_command(make_connection())
    assert isinstance(reply, Success)
    assert reply.value.stdout == "é\ufffd"


async def test_close_without_status_is_no_response(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", EXEC_PATH, make_exec_handler((1, b"half"), status=None))
    reply = await run_command(make_connection())
    assert isinstance(reply, NoResponse)
    assert reply.sent
    assert "without an exit status" in reply.error


async def test_malformed_status_is_no_response(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    server.on("GET", EXEC_PATH, make_exec_handler(status=b"{nonsense"))
    reply = await run_command(make_connection())
    assert isinstance(reply, NoResponse)
    assert "invalid" in reply.error


async def test_connection_reset_is_no_response(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        ws = web.WebSocketResponse(protocols=["v5.channel.k8s.io"])
        await ws.prepare(request)
        await ws.send_bytes(b"\x01half")
        await asyncio.sleep(0.05)  # otherwise the reset would discard the written data
        assert request.transport is not None
        request.transport.abort()
        return ws

    server.on("GET", EXEC_PATH, handler)
    reply = await run_command(make_connection())
    assert isinstance(reply, NoResponse)
    assert "lost" in reply.error


@pytest.mark.parametrize("upgraded", [False, True], ids=["handshake hangs", "command hangs"])
async def test_exec_honors_timeout(
    server: FakeApiServer, make_connection: ConnectionFactory, socket_timeouts: list[float], upgraded: bool
) -> None:
    async def hang(request: web.Request) -> web.StreamResponse:
        ws = web.WebSocketResponse(protocols=["v5.channel.k8s.io"])
        await ws.prepare(request)
        return await stall(request)

    server.on("GET", EXEC_PATH, hang if upgraded else stall)
    reply = await run_command(make_connection(), timeout=0.4)
    assert isinstance(reply, NoResponse)
    assert max(socket_timeouts) <= 0.4
    assert reply.sent is upgraded
    if upgraded:
        assert "0.4s" in reply.error


async def test_ping_is_answered(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    pongs: list[bytes] = []

    async def handler(request: web.Request) -> web.StreamResponse:
        ws = web.WebSocketResponse(protocols=["v5.channel.k8s.io"], autoping=False)
        await ws.prepare(request)
        await ws.ping(b"there?")
        message = await ws.receive(5)
        pongs.append(message.data)
        await ws.send_bytes(b"\x03" + json.dumps(SUCCESS_STATUS).encode())
        await ws.close()
        return ws

    server.on("GET", EXEC_PATH, handler)
    assert isinstance(await run_command(make_connection()), Success)
    assert pongs == [b"there?"]


async def test_concurrent_commands_do_not_mix_output(server: FakeApiServer, make_connection: ConnectionFactory) -> None:
    async def handler(request: web.Request) -> web.StreamResponse:
        word = request.query.getall("command")[-1].encode()
        return await make_exec_handler((1, word[:1]), (1, word[1:]))(request)

    server.on("GET", EXEC_PATH, handler)
    connection = make_connection()
    words = [f"word-{n}" for n in range(24)]
    replies = await asyncio.gather(*(run_command(connection, "echo", word) for word in words))
    assert [r.value.stdout for r in replies if isinstance(r, Success)] == words
