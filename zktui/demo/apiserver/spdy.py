"""SPDY/3.1 as kubectl speaks it for ports and, before 1.30, for commands: streams over one connection of bytes.

The server's side, and as much of the protocol as such clients use: streams that they open, data, half-closing, resets
and pings. There is no flow control, as there is none in the library (moby/spdystream) that kubectl is built with.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable

from aiohttp import web

from zktui.demo.storage.errors import ApiError
from zktui.util import spdy
from zktui.util.spdy import GOAWAY, PING, RST_STREAM, SYN_STREAM, Framer, MalformedFrameError

CHUNK = 16 * 1024
Write = Callable[[bytes], Awaitable[None]]


class Stream:
    """One stream that the client has opened, with its headers by lower-case name."""

    def __init__(self, connection: Connection, number: int, headers: dict[str, str]) -> None:
        self.headers = headers
        self.number = number
        self._connection = connection
        self._incoming: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._closed = False

    def put(self, data: bytes | None) -> None:
        """Data from the client; None at its end."""
        self._incoming.put_nowait(data)

    async def chunks(self) -> AsyncIterator[bytes]:
        """What the client sends, until it closes its side."""
        while (data := await self._incoming.get()) is not None:
            yield data

    async def write(self, data: bytes) -> None:
        for start in range(0, len(data), CHUNK):
            await self._connection.send_data(self.number, data[start : start + CHUNK])

    async def close(self) -> None:
        """Nothing more comes from here."""
        if not self._closed:
            self._closed = True
            await self._connection.send_data(self.number, b"", fin=True)


class Connection:
    """The frames of one connection. Feed it bytes with :meth:`feed`; take streams from ``opened``.

    ``opened`` gives None once the connection has ended.
    """

    def __init__(self, write: Write) -> None:
        self._write = write
        self._framer = Framer()
        self._streams: dict[int, Stream] = {}
        self.opened: asyncio.Queue[Stream | None] = asyncio.Queue()

    async def feed(self, data: bytes) -> None:
        """Take in what has come. Raises :class:`Malformed`."""
        for frame in self._framer.feed(data):
            stream = self._streams.get(frame.stream)
            if frame.kind == SYN_STREAM:
                stream = self._streams[frame.stream] = Stream(self, frame.stream, dict(frame.headers))
                await self._write(self._framer.encode_syn_reply(frame.stream))
                self.opened.put_nowait(stream)
            elif frame.kind == PING:
                await self._write(spdy.encode_ping(frame.stream))
            elif frame.kind == GOAWAY:
                self.opened.put_nowait(None)
            if stream is None:
                continue
            if frame.data:
                stream.put(frame.data)
            if frame.fin or frame.kind == RST_STREAM:
                stream.put(None)
            if frame.kind == RST_STREAM:
                del self._streams[frame.stream]

    def end(self) -> None:
        """The connection is gone: so are all streams."""
        for stream in self._streams.values():
            stream.put(None)
        self.opened.put_nowait(None)

    async def send_data(self, number: int, data: bytes, *, fin: bool = False) -> None:
        """A data frame."""
        await self._write(spdy.encode_data(number, data, fin=fin))


class Taken(asyncio.Protocol):
    """A connection of HTTP that was taken over after its upgrade."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._former = transport.get_protocol()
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
        self._former.connection_lost(exc)

    def eof_received(self) -> bool:
        self._incoming.put_nowait(b"")
        return False

    async def read(self) -> bytes:
        """What has come; nothing at the end."""
        return await self._incoming.get()

    async def write(self, data: bytes) -> None:
        """Raises ConnectionResetError when the client is gone."""
        await self._writable.wait()
        if self._transport.is_closing():
            raise ConnectionResetError("the client is gone")
        self._transport.write(data)

    def close(self) -> None:
        """Send what is left, and close."""
        if not self._transport.is_closing():
            self._transport.close()


async def take_over(request: web.Request, *protocols: str) -> Taken:
    """Answer a request for SPDY with 101, and have its connection. 403 where no protocol of the client's fits."""
    offered = [
        one.strip() for line in request.headers.getall("X-Stream-Protocol-Version", []) for one in line.split(",")
    ]
    chosen = next((name for name in protocols if name in offered), "")
    if offered and not chosen:
        raise ApiError(403, "", f"unable to upgrade: unable to negotiate protocol: client supports {offered}")
    if request.transport is None:
        raise ConnectionResetError("the client is gone")
    taken = Taken(request.transport)
    lines = ["HTTP/1.1 101 Switching Protocols", "Connection: Upgrade", "Upgrade: SPDY/3.1"]
    lines += [f"X-Stream-Protocol-Version: {chosen}"] if chosen else []
    await taken.write(("\r\n".join(lines) + "\r\n\r\n").encode())
    return taken


async def pump(connection: Connection, read: Callable[[], Awaitable[bytes]]) -> None:
    """Feed a connection until its bytes end."""
    with contextlib.suppress(ConnectionResetError, MalformedFrameError):
        while data := await read():
            await connection.feed(data)
    connection.end()
