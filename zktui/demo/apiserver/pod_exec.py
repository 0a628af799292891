"""The `pods/exec` subresource, over WebSocket (channel protocols v5 and v4) and SPDY (kubectl before 1.30).

Over SPDY, each channel is a stream that the client opens. Over a WebSocket, each binary message starts with its channel
number: 0 for stdin, 1 for stdout, 2 for stderr, 3 for the final Status and 4 for the terminal size. v5 adds 255, which
closes the channel named by the next byte.
"""

import asyncio
import contextlib
import json
from collections.abc import AsyncIterator
from typing import Protocol

from aiohttp import WSMsgType, web

from zktui.demo.apiserver import spdy
from zktui.demo.apiserver.pod_logs import check_host_assigned, resolve_container_name
from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.kubelet.runtime import ExecProcess, ExecStartError, PodRuntime
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.unstructured import JsonObject

WEBSOCKET_PROTOCOLS = ("v5.channel.k8s.io", "v4.channel.k8s.io")
STDIN = 0
STDOUT = 1
STDERR = 2
ERROR = 3
CLOSE = 255
SPDY_PROTOCOLS = ("v4.channel.k8s.io",)
STREAM_TYPES = {STDIN: "stdin", STDOUT: "stdout", STDERR: "stderr", ERROR: "error"}
STREAM_CREATION_TIMEOUT = 30.0
"""The seconds that a SPDY client has to open its streams."""

FIRST_MESSAGE_DELAY = 0.1
"""The seconds to wait before the first message.

kubectl 1.30 to 1.33 starts reading before it has created its streams, and drops messages for them
(kubernetes/kubernetes#131189). A real container takes about as long to start a command.
"""


class _StdinStream:
    """The client's stdin, as an async iterator that ends when the client closes it."""

    def __init__(self) -> None:
        self._chunks: asyncio.Queue[bytes | None] = asyncio.Queue()

    def put(self, chunk: bytes | None) -> None:
        self._chunks.put_nowait(chunk)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while (chunk := await self._chunks.get()) is not None:
            yield chunk


def build_exit_status(code: int) -> JsonObject:
    """Build the Status that is sent on the error channel after the command exits."""
    if code == 0:
        return {"metadata": {}, "status": "Success"}
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"command terminated with non-zero exit code: command terminated with exit code {code}",
        "reason": "NonZeroExitCode",
        "details": {"causes": [{"reason": "ExitCode", "message": str(code)}]},
    }


def build_failure_status(reason: str) -> JsonObject:
    """Build the Status for a command that could not be started. It has no exit code."""
    return {
        "metadata": {},
        "status": "Failure",
        "message": f"Internal error occurred: {reason}",
        "reason": "InternalError",
        "details": {"causes": [{"message": reason}]},
        "code": 500,
    }


class _Channels(Protocol):
    """The exec channels to a client, independent of the transport."""

    async def send(self, channel: int, data: bytes) -> None: ...

    async def read(self, stdin: _StdinStream | None) -> None:
        """Forward the client's input and its EOF to `stdin`, and return when the client disconnects."""
        ...

    async def close(self) -> None: ...


class _WebSocketChannels:
    """Exec channels multiplexed in WebSocket messages."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket

    async def send(self, channel: int, data: bytes) -> None:
        await self._socket.send_bytes(bytes([channel]) + data)

    async def read(self, stdin: _StdinStream | None) -> None:
        async for message in self._socket:
            if message.type not in (WSMsgType.BINARY, WSMsgType.TEXT) or not message.data or stdin is None:
                continue
            data: bytes = message.data.encode() if isinstance(message.data, str) else message.data
            if data[0] == STDIN:
                stdin.put(data[1:])
            elif data[0] == CLOSE and data[1:2] == bytes([STDIN]):
                stdin.put(None)

    async def close(self) -> None:
        await self._socket.close()


class _SpdyChannels:
    """Exec channels carried as SPDY streams."""

    def __init__(self, hijacked: spdy.HijackedConnection) -> None:
        self._hijacked = hijacked
        self._connection = spdy.SpdyConnection(hijacked.write)
        self._pump_task = asyncio.create_task(spdy.pump_frames(self._connection, hijacked.read))
        self._streams: dict[str, spdy.SpdyStream] = {}

    async def wait_for_streams(self, stream_types: set[str]) -> bool:
        """Wait until the client has opened these streams. Return False if it disconnects first."""
        while not stream_types <= self._streams.keys():
            stream = await self._connection.new_streams.get()
            if stream is None:
                return False
            self._streams[stream.headers.get("streamtype", "")] = stream
        return True

    async def send(self, channel: int, data: bytes) -> None:
        stream = self._streams.get(STREAM_TYPES[channel])
        if stream is not None:
            await stream.write(data)

    async def read(self, stdin: _StdinStream | None) -> None:
        if stdin is not None:
            async for chunk in self._streams["stdin"].iter_chunks():
                stdin.put(chunk)
            stdin.put(None)
        await asyncio.wait({self._pump_task})

    async def close(self) -> None:
        with contextlib.suppress(ConnectionResetError):
            for stream in self._streams.values():
                await stream.close()
        self._pump_task.cancel()
        await asyncio.wait({self._pump_task})
        self._hijacked.close()


async def _open_channels(request: web.Request, info: RequestInfo) -> tuple[web.StreamResponse, _Channels]:
    if request.headers.get("Upgrade", "").lower() != "spdy/3.1":
        socket = web.WebSocketResponse(protocols=WEBSOCKET_PROTOCOLS)
        await socket.prepare(request)
        await asyncio.sleep(FIRST_MESSAGE_DELAY)
        return socket, _WebSocketChannels(socket)

    channels = _SpdyChannels(await spdy.upgrade_connection(request, *SPDY_PROTOCOLS))
    stream_types = {name for name in ("stdin", "stdout", "stderr") if info.get_bool_param(name)} | {"error"}
    if info.get_bool_param("tty"):
        stream_types.discard("stderr")
    async with asyncio.timeout(STREAM_CREATION_TIMEOUT):
        if not await channels.wait_for_streams(stream_types):
            raise ConnectionResetError("the client is gone")
    return web.Response(), channels


async def serve_exec(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Run the command and connect its streams to the client. The command is killed if the client disconnects."""
    command = request.query.getall("command", [])
    if not command:
        raise new_bad_request("you must specify at least one command for the container")
    container = resolve_container_name(pod, info.query.get("container", ""))
    check_host_assigned(pod)
    if request.headers.get("Upgrade", "").lower() not in ("websocket", "spdy/3.1"):
        raise new_bad_request("Upgrade request required")

    stdin = _StdinStream() if info.get_bool_param("stdin") else None
    try:
        process = await runtime.exec(
            info.namespace, info.name, container, command, aiter(stdin) if stdin is not None else None
        )
    except ExecStartError as exc:
        response, channels = await _open_channels(request, info)
        # The prefix appears twice: the kubelet wraps the runtime's error, and the API server wraps the kubelet's.
        status = build_failure_status(f"Internal error occurred: error executing command in container: {exc}")
        await channels.send(ERROR, json.dumps(status).encode())
        await channels.close()
        return response

    try:
        response, channels = await _open_channels(request, info)
        await _stream_process(channels, process, stdin, tty=info.get_bool_param("tty"))
    finally:
        process.kill()
    return response


async def _stream_process(channels: _Channels, process: ExecProcess, stdin: _StdinStream | None, *, tty: bool) -> None:
    reader = asyncio.create_task(channels.read(stdin))
    writer = asyncio.create_task(_copy_output(channels, process, tty=tty))
    try:
        await asyncio.wait({reader, writer}, return_when=asyncio.FIRST_COMPLETED)
        if writer.done():
            writer.result()
            await channels.send(ERROR, json.dumps(build_exit_status(await process.wait())).encode())
            # Cancel the reader first, so that `close` can receive the client's reply to the close frame.
            reader.cancel()
            await asyncio.wait({reader})
            await channels.close()
    except ConnectionResetError:
        pass  # the client disconnected; the cleanup follows below
    finally:
        for task in (reader, writer):
            task.cancel()
        await asyncio.wait({reader, writer})


async def _copy_output(channels: _Channels, process: ExecProcess, *, tty: bool) -> None:
    """Copy stdout and stderr to the client until both end. With a TTY, both go to the stdout channel."""

    async def pump(channel: int, chunks: AsyncIterator[bytes]) -> None:
        try:
            async for chunk in chunks:
                await channels.send(channel, chunk)
        except ConnectionResetError:
            pass  # the client disconnected, which the reader also notices

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(pump(STDOUT, process.stdout))
        tasks.create_task(pump(STDOUT if tty else STDERR, process.stderr))
