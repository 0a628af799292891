"""The `pods/portforward` subresource, over WebSocket (the v4 channel protocol of the Python client) and SPDY.

In the channel protocol, the n-th port uses channel 2n for data and 2n+1 for errors. The first message on each channel
is the port as two little-endian bytes. Each port has one TCP connection, which is opened at once. A channel cannot
signal that the pod closed its connection, so the WebSocket is closed once all connections have ended. That happens one
second late, as with containerd (sandbox_portforward_linux.go), which gives the other direction that long after one
direction ends.

kubectl opens a pair of SPDY streams, for data and for errors, for each connection that it accepts. SPDY is tunneled in
WebSocket messages or, as before kubectl 1.31, runs directly on the connection.
"""

import asyncio
import contextlib
import errno
import os
from collections.abc import Awaitable, Callable

from aiohttp import WSMsgType, web

from zktui.demo.apiserver import spdy
from zktui.demo.apiserver.pod_logs import check_host_assigned
from zktui.demo.apiserver.request_info import RequestInfo
from zktui.demo.kubelet.runtime import PodRuntime
from zktui.demo.kubelet.zk_custom_config import refuses_localhost
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.unstructured import JsonObject

CHANNEL_PROTOCOL = "v4.channel.k8s.io"
SPDY_PROTOCOL = "portforward.k8s.io"
TUNNEL_PROTOCOL = f"SPDY/3.1+{SPDY_PROTOCOL}"
PORT_REQUIRED_MESSAGE = 'query parameter "port" is required'
"""The kubelet's response, which is plain text and not a Status."""
CHUNK_BYTES = 64 * 1024
HALF_CLOSE_TIMEOUT = 1.0
"""The seconds to wait for the other direction to end. An idle client cannot half-close a channel."""
ERROR_DELAY_SECONDS = 0.01
"""Over SPDY, containerd closes the data stream before it reports an error. The pause keeps the two frames apart."""


def parse_ports(request: web.Request) -> list[int]:
    """Return the ports in the query, which may be repeated or comma-separated. Raise a 400 for an invalid port."""
    texts = [text for value in request.query.getall("ports", []) for text in value.split(",")]
    ports = [int(text) if text.isdigit() else 0 for text in texts]
    if not all(0 < port < 65536 for port in ports):
        raise new_bad_request(f"unable to parse {','.join(texts)!r} as ports")
    return ports


class _PortForward:
    """The data and error channels of one forwarded port, and its connection to the pod."""

    def __init__(self, socket: web.WebSocketResponse, index: int, port: int) -> None:
        self._socket = socket
        self._data_channel = bytes([index * 2])
        self._error_channel = bytes([index * 2 + 1])
        self._port = port
        self._input: asyncio.Queue[bytes] = asyncio.Queue()

    async def send_port_header(self) -> None:
        port_bytes = self._port.to_bytes(2, "little")
        await self._socket.send_bytes(self._data_channel + port_bytes)
        await self._socket.send_bytes(self._error_channel + port_bytes)

    def put(self, data: bytes) -> None:
        self._input.put_nowait(data)

    async def run(self, info: RequestInfo, pod: JsonObject, runtime: PodRuntime) -> None:
        """Connect to the pod and copy in both directions, then report any failure on the error channel.

        After one direction ends, the other has `HALF_CLOSE_TIMEOUT` to finish.
        """
        try:
            reader, writer = await _dial_localhost(info, pod, runtime, self._port)
        except OSError as error:
            await self._send_error(pod, _describe_dial_error(self._port, error))
            return

        copy_tasks = {asyncio.create_task(self._copy_from_pod(reader)), asyncio.create_task(self._copy_to_pod(writer))}
        try:
            done, pending = await asyncio.wait(copy_tasks, return_when=asyncio.FIRST_COMPLETED)
            if pending:
                done_later, _ = await asyncio.wait(pending, timeout=HALF_CLOSE_TIMEOUT)
                done |= done_later
            error_texts = (task.result() for task in done)
            if error := next(filter(None, error_texts), ""):
                await self._send_error(pod, error)
        finally:
            writer.close()  # before any await, where this task may be canceled
            for task in copy_tasks:
                task.cancel()
            await asyncio.wait(copy_tasks)

    async def _copy_from_pod(self, reader: asyncio.StreamReader) -> str:
        """Copy data until the pod closes the connection. Return the error text, or "" after a clean close."""
        try:
            while data := await reader.read(CHUNK_BYTES):
                await self._socket.send_bytes(self._data_channel + data)
        except OSError as exc:
            return str(exc)
        return ""

    async def _copy_to_pod(self, writer: asyncio.StreamWriter) -> str:
        """Copy data until a write to the pod fails, and return the error text."""
        try:
            while True:
                writer.write(await self._input.get())
                await writer.drain()
        except OSError as exc:
            return str(exc)

    async def _send_error(self, pod: JsonObject, error: str) -> None:
        if not self._socket.closed:
            await self._socket.send_bytes(self._error_channel + _format_forward_error(pod, self._port, error))


async def _dial_localhost(
    info: RequestInfo, pod: JsonObject, runtime: PodRuntime, port: int
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect as a container runtime does, by dialing localhost inside the pod. Raise `OSError` on failure."""
    if refuses_localhost(pod, port):
        raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
    return await runtime.dial(info.namespace, info.name, port)


def _describe_dial_error(port: int, error: OSError) -> str:
    reason = (os.strerror(error.errno) if error.errno else str(error)).lower()
    dial_message = f"dial tcp4 127.0.0.1:{port}: connect: {reason}"
    return f"failed to connect to localhost:{port} inside namespace, IPv4: {dial_message}"


def _format_forward_error(pod: JsonObject, port: int, error: str) -> bytes:
    return f"error forwarding port {port} to pod {pod['metadata']['uid']}, uid : {error}".encode()


async def serve_portforward(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Forward the client's connection to the pod's ports until either side closes."""
    check_host_assigned(pod)
    offered = {text.strip() for text in request.headers.get("Sec-WebSocket-Protocol", "").split(",")}
    upgrade = request.headers.get("Upgrade", "").lower()
    if upgrade == "spdy/3.1":
        return await _serve_spdy(request, info, pod, runtime)
    if upgrade == "websocket" and TUNNEL_PROTOCOL in offered:
        return await _serve_tunnel(request, info, pod, runtime)
    if upgrade != "websocket" or CHANNEL_PROTOCOL not in offered:
        raise new_bad_request(
            f"only streaming with the subprotocols {CHANNEL_PROTOCOL} and {TUNNEL_PROTOCOL} is served"
        )
    return await _serve_channels(request, info, pod, runtime)


async def _serve_channels(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Serve the WebSocket channel protocol."""
    ports = parse_ports(request)
    if not ports:
        return web.Response(status=400, text=PORT_REQUIRED_MESSAGE)
    socket = web.WebSocketResponse(protocols=(CHANNEL_PROTOCOL,))
    await socket.prepare(request)
    forwards = [_PortForward(socket, index, port) for index, port in enumerate(ports)]
    for forward in forwards:
        await forward.send_port_header()

    tasks = {asyncio.create_task(forward.run(info, pod, runtime)) for forward in forwards}
    reader = asyncio.create_task(_dispatch_messages(socket, forwards))
    try:
        all_forwards = asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.wait({reader, all_forwards}, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in (*tasks, reader):
            task.cancel()
        await asyncio.wait({*tasks, reader})
    if not socket.closed:
        await socket.close()
    return socket


async def _dispatch_messages(socket: web.WebSocketResponse, forwards: list[_PortForward]) -> None:
    async for message in socket:
        if message.type != WSMsgType.BINARY or not message.data:
            continue
        data: bytes = message.data
        index, is_error_channel = divmod(data[0], 2)
        if not is_error_channel and index < len(forwards):
            forwards[index].put(data[1:])


# -- SPDY ----------------------------------------------------------------------------------------------


async def _serve_tunnel(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Serve SPDY tunneled in a WebSocket."""
    socket = web.WebSocketResponse(protocols=(TUNNEL_PROTOCOL,))
    await socket.prepare(request)

    async def read() -> bytes:
        while (message := await socket.receive()).type == WSMsgType.BINARY:
            if message.data:  # an empty message is not EOF
                return message.data
        return b""

    await _SpdyStreamHandler(info, pod, runtime).serve(spdy.SpdyConnection(socket.send_bytes), read)
    if not socket.closed:
        await socket.close()
    return socket


async def _serve_spdy(
    request: web.Request, info: RequestInfo, pod: JsonObject, runtime: PodRuntime
) -> web.StreamResponse:
    """Serve SPDY directly on the upgraded connection."""
    hijacked = await spdy.upgrade_connection(request, SPDY_PROTOCOL)
    try:
        await _SpdyStreamHandler(info, pod, runtime).serve(spdy.SpdyConnection(hijacked.write), hijacked.read)
    finally:
        hijacked.close()
    return web.Response()


class _SpdyStreamHandler:
    """Pairs the error and data streams of one SPDY connection by request ID, and forwards each pair."""

    def __init__(self, info: RequestInfo, pod: JsonObject, runtime: PodRuntime) -> None:
        self._info = info
        self._pod = pod
        self._runtime = runtime
        self._error_streams: dict[str, spdy.SpdyStream] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    async def serve(self, connection: spdy.SpdyConnection, read: Callable[[], Awaitable[bytes]]) -> None:
        """Accept and forward streams until the client disconnects."""
        pump_task = asyncio.create_task(spdy.pump_frames(connection, read))
        try:
            while (stream := await connection.new_streams.get()) is not None:
                request_id = stream.headers.get("requestid", "")
                if stream.headers.get("streamtype") == "error":
                    self._error_streams[request_id] = stream
                    continue
                task = asyncio.create_task(self._forward(stream, self._error_streams.pop(request_id, None)))
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)
        finally:
            for task in (*self._tasks, pump_task):
                task.cancel()
            await asyncio.wait({*self._tasks, pump_task})

    async def _forward(self, data_stream: spdy.SpdyStream, error_stream: spdy.SpdyStream | None) -> None:
        port = int(data_stream.headers.get("port", "0"))
        error = ""
        # A client that has disconnected needs no response.
        with contextlib.suppress(ConnectionResetError):
            try:
                reader, writer = await _dial_localhost(self._info, self._pod, self._runtime, port)
            except OSError as exc:
                error = _describe_dial_error(port, exc)
            else:
                await _copy_both_ways(data_stream, reader, writer)
            await data_stream.close()
            if error_stream is not None:
                if error:
                    await asyncio.sleep(ERROR_DELAY_SECONDS)
                    await error_stream.write(_format_forward_error(self._pod, port, error))
                await error_stream.close()


async def _copy_both_ways(
    data_stream: spdy.SpdyStream, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    """Copy in both directions until the pod closes. A client that has half-closed its stream can still read."""

    async def copy_to_pod() -> None:
        async for chunk in data_stream.iter_chunks():
            writer.write(chunk)
            await writer.drain()
        if writer.can_write_eof():
            writer.write_eof()

    send_task = asyncio.create_task(copy_to_pod())
    try:
        while chunk := await reader.read(CHUNK_BYTES):
            await data_stream.write(chunk)
    except OSError:
        pass  # a reset by the pod counts as a close
    finally:
        writer.close()
        send_task.cancel()
        await asyncio.wait({send_task})
        if not send_task.cancelled():
            send_task.exception()  # ignore a write error: the client sees the pod's close instead
