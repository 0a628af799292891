"""The server side of SPDY/3.1, which kubectl uses for port-forward and, before 1.30, for exec.

It implements only the features that such clients use: client-initiated streams, data, half-close, resets and pings.
Like moby/spdystream, the library in kubectl, it has no flow control.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable

from aiohttp import web

from zktui.demo.storage.errors import ApiError
from zktui.util import spdy
from zktui.util.spdy import GOAWAY, PING, RST_STREAM, SYN_STREAM, Framer, MalformedFrameError

MAX_FRAME_BYTES = 16 * 1024
WriteFunc = Callable[[bytes], Awaitable[None]]


class SpdyStream:
    """A stream that the client has opened. The keys of `headers` are in lower case."""

    def __init__(self, connection: SpdyConnection, stream_id: int, headers: dict[str, str]) -> None:
        self.headers = headers
        self.stream_id = stream_id
        self._connection = connection
        self._incoming: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._closed = False

    def put(self, data: bytes | None) -> None:
        """Queue data received from the client, or None for EOF."""
        self._incoming.put_nowait(data)

    async def iter_chunks(self) -> AsyncIterator[bytes]:
        """Yield the client's data until the client half-closes the stream."""
        while (data := await self._incoming.get()) is not None:
            yield data

    async def write(self, data: bytes) -> None:
        for start in range(0, len(data), MAX_FRAME_BYTES):
            await self._connection.send_data(self.stream_id, data[start : start + MAX_FRAME_BYTES])

    async def close(self) -> None:
        """Half-close the stream, so that the server sends no more data."""
        if not self._closed:
            self._closed = True
            await self._connection.send_data(self.stream_id, b"", fin=True)


class SpdyConnection:
    """Demultiplexes the frames of one connection into streams.

    Pass received bytes to `feed`, and take streams from `new_streams`, which yields None once the connection has ended.
    """

    def __init__(self, write: WriteFunc) -> None:
        self._write = write
        self._framer = Framer()
        self._streams: dict[int, SpdyStream] = {}
        self.new_streams: asyncio.Queue[SpdyStream | None] = asyncio.Queue()

    async def feed(self, data: bytes) -> None:
        """Process received bytes. Raise the framer's error for a malformed frame."""
        for frame in self._framer.feed(data):
            stream = self._streams.get(frame.stream)
            if frame.kind == SYN_STREAM:
                stream = self._streams[frame.stream] = SpdyStream(self, frame.stream, dict(frame.headers))
                await self._write(self._framer.encode_syn_reply(frame.stream))
                self.new_streams.put_nowait(stream)
            elif frame.kind == PING:
                await self._write(spdy.encode_ping(frame.stream))
            elif frame.kind == GOAWAY:
                self.new_streams.put_nowait(None)

            if stream is None:
                continue
            if frame.data:
                stream.put(frame.data)
            if frame.fin or frame.kind == RST_STREAM:
                stream.put(None)
            if frame.kind == RST_STREAM:
                del self._streams[frame.stream]

    def on_disconnect(self) -> None:
        """End every stream after the connection is lost."""
        for stream in self._streams.values():
            stream.put(None)
        self.new_streams.put_nowait(None)

    async def send_data(self, stream_id: int, data: bytes, *, fin: bool = False) -> None:
        await self._write(spdy.encode_data(stream_id, data, fin=fin))


class HijackedConnection(asyncio.Protocol):
    """An HTTP connection that was taken over from aiohttp after an upgrade."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._http_protocol = transport.get_protocol()
        self._incoming: asyncio.Queue[bytes] = asyncio.Queue()
        self._writable = asyncio.Event()
        self._writable.set()
        transport.set_protocol(self)

    def data_received(self, data: bytes) -> None:
        self._incoming.put_nowait(data)

    def pause_writing(self) -> None:
        self._writable.clear()

    def resume_writing(self) -> None:
        self._writable.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self._incoming.put_nowait(b"")
        self._writable.set()
        self._http_protocol.connection_lost(exc)

    def eof_received(self) -> bool:
        self._incoming.put_nowait(b"")
        return False

    async def read(self) -> bytes:
        """Return the next received bytes, or b"" at EOF."""
        return await self._incoming.get()

    async def write(self, data: bytes) -> None:
        """Write the data. Raise `ConnectionResetError` if the client has disconnected."""
        await self._writable.wait()
        if self._transport.is_closing():
            raise ConnectionResetError("the client is gone")
        self._transport.write(data)

    def close(self) -> None:
        """Flush the buffered data and close the connection."""
        if not self._transport.is_closing():
            self._transport.close()


async def upgrade_connection(request: web.Request, *protocols: str) -> HijackedConnection:
    """Accept a SPDY upgrade with a 101 and hijack the connection. Raise a 403 if no offered protocol is supported."""
    offered: list[str] = []
    for line in request.headers.getall("X-Stream-Protocol-Version", []):
        offered += [protocol.strip() for protocol in line.split(",")]
    chosen = next((name for name in protocols if name in offered), "")
    if offered and not chosen:
        raise ApiError(
            403, reason="", message=f"unable to upgrade: unable to negotiate protocol: client supports {offered}"
        )

    if request.transport is None:
        raise ConnectionResetError("the client is gone")
    hijacked = HijackedConnection(request.transport)
    lines = ["HTTP/1.1 101 Switching Protocols", "Connection: Upgrade", "Upgrade: SPDY/3.1"]
    if chosen:
        lines.append(f"X-Stream-Protocol-Version: {chosen}")
    await hijacked.write(("\r\n".join(lines) + "\r\n\r\n").encode())
    return hijacked


async def pump_frames(connection: SpdyConnection, read: Callable[[], Awaitable[bytes]]) -> None:
    """Feed bytes from `read` into the connection until EOF."""
    with contextlib.suppress(ConnectionResetError, MalformedFrameError):
        while data := await read():
            await connection.feed(data)
    connection.on_disconnect()
