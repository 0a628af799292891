"""Pipelines many requests through kazoo as one batch.

kazoo needs a dozen system calls and two wake-ups per request and reply, which limits it to 5,000 requests a second.
Here it sends a single `Batch` record and receives a single reply. The socket wrapper splits the batch, so the server
sees only ordinary requests.
"""

import select
import socket
import ssl
import struct
import time
from collections.abc import Sequence
from typing import Any, Protocol

from zktui.core.interfaces import Dialer
from zktui.core.kube.objects import PodKey

_BATCH_OPCODE = 0x7A6B7475
"""A private opcode that never leaves this process."""
MAX_BATCH_SIZE = 400
"""The most requests in one batch. By default, a server stops reading from clients at 1,000 outstanding requests."""
_PART_HEADER = struct.Struct("!ii")
"""The opcode or error code, and the length, of one part of a batch."""
_REQUEST_HEADER = struct.Struct("!iii")
"""The length of the rest of the frame, the xid and the opcode."""
_REPLY_HEADER = struct.Struct("!iqi")
"""The xid, the zxid and the error code."""
_INT = struct.Struct("!i")
_LENGTH_BYTES = _INT.size
_MIN_REPLY_BYTES = _LENGTH_BYTES + _REPLY_HEADER.size
_RECV_BYTES = 1 << 18
_COALESCE_THRESHOLD = 16
_SECONDS_PER_REPLY = 15e-6
"""The time that a fast server needs for one reply."""


class RequestRecord(Protocol):
    """A request in the form that kazoo's connection sends."""

    type: int

    def serialize(self) -> bytes: ...
    def deserialize(self, raw: bytes, offset: int) -> Any: ...


class ErrorCode(int):
    """A ZooKeeper error code in place of a result."""


class Batch:
    """Up to `MAX_BATCH_SIZE` requests. The result lists their results, with an `ErrorCode` for each failure."""

    type = _BATCH_OPCODE

    def __init__(self, records: Sequence[RequestRecord]) -> None:
        self.records = records

    def serialize(self) -> bytes:
        parts: list[bytes] = []
        for record in self.records:
            body = record.serialize()
            parts += (_PART_HEADER.pack(record.type, len(body)), body)
        return b"".join(parts)

    def deserialize(self, raw: bytes, offset: int) -> list[Any]:
        results: list[Any] = []
        for record in self.records:
            code, length = _PART_HEADER.unpack_from(raw, offset)
            offset += _PART_HEADER.size
            results.append(ErrorCode(code) if code else record.deserialize(raw[offset : offset + length], 0))
            offset += length
        return results


class BatchingDialer:
    """A `Dialer` wrapper whose sockets support `Batch` records."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        return _BatchingSocket(self._dialer.dial(pod, port, timeout))  # pyright: ignore[reportReturnType]  # enough for kazoo


class _BatchingSocket:
    """A non-blocking socket wrapper that splits batches and merges their replies. It has only what kazoo uses."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._received = bytearray()
        self._ready = bytearray()
        self._read_offset = 0
        """The number of bytes of `_ready` that kazoo has consumed."""
        self._outstanding: dict[int, int] = {}
        """The number of replies still expected, by the xid of each `Batch` in flight. Threads share a session."""
        self._replies: list[bytes] = []
        """The replies to the oldest batch. A server replies in order."""

    def fileno(self) -> int:
        return self._sock.fileno()

    def setblocking(self, flag: bool) -> None:
        self._sock.setblocking(flag)

    def shutdown(self, how: int) -> None:
        self._sock.shutdown(how)

    def close(self) -> None:
        self._sock.close()

    def pending(self) -> int:
        return len(self._ready) - self._read_offset

    def send(self, data: memoryview) -> int:
        """Send data. A batch is sent in full, because it is small and its replies are read later."""
        if len(data) < _REQUEST_HEADER.size:
            return self._sock.send(data)
        length, xid, opcode = _REQUEST_HEADER.unpack_from(data)
        if opcode != _BATCH_OPCODE or length != len(data) - _LENGTH_BYTES:
            return self._sock.send(data)

        frames = _split_batch(bytes(data), xid)
        self._outstanding[xid] = len(frames)
        outgoing = memoryview(b"".join(frames))
        while outgoing:
            try:
                sent = self._sock.send(outgoing)
                outgoing = outgoing[sent:]
            except BlockingIOError, ssl.SSLWantWriteError:
                select.select([], [self._sock], [], 5.0)
        return len(data)

    def recv(self, size: int) -> bytes:
        """Return received data. Without a complete frame, raise `SSLWantReadError`, so that kazoo waits for more."""
        if not self.pending():
            self._fill()
        end = min(self._read_offset + size, len(self._ready))
        data = bytes(self._ready[self._read_offset : end])
        self._read_offset = end
        if self._read_offset == len(self._ready):
            self._ready.clear()
            self._read_offset = 0
        return data

    def _fill(self) -> None:
        """Read from the socket. Raises `SSLWantReadError` unless a frame is ready or the connection has ended."""
        outstanding = next(iter(self._outstanding.values()), 0)
        if outstanding > _COALESCE_THRESHOLD:
            time.sleep(outstanding * _SECONDS_PER_REPLY)  # Replies arrive singly, and a wake-up costs more than a read.

        try:
            chunk = self._sock.recv(_RECV_BYTES)
        except BlockingIOError:
            chunk = None
        if chunk == b"":
            return
        self._received += chunk or b""
        while isinstance(self._sock, ssl.SSLSocket) and (buffered := self._sock.pending()):
            self._received += self._sock.recv(buffered)  # select() does not report data that is already decrypted.

        self._route_frames()
        if not self.pending():
            raise ssl.SSLWantReadError(ssl.SSL_ERROR_WANT_READ, "no complete packet yet")

    def _route_frames(self) -> None:
        """Pass complete frames on to kazoo, merging the replies to a `Batch` into one frame."""
        received = self._received
        offset = 0
        while len(received) - offset >= _LENGTH_BYTES:
            (length,) = _INT.unpack_from(received, offset)
            start = offset + _LENGTH_BYTES
            end = start + length
            if end > len(received):
                break
            xid = _INT.unpack_from(received, start)[0] if end - offset >= _MIN_REPLY_BYTES else None
            if xid in self._outstanding:
                self._collect_reply(bytes(received[start:end]))
            else:
                self._ready += received[offset:end]
            offset = end
        del received[:offset]

    def _collect_reply(self, frame: bytes) -> None:
        xid, zxid, code = _REPLY_HEADER.unpack_from(frame)
        result = frame[_REPLY_HEADER.size :]
        self._replies += (_PART_HEADER.pack(code, len(result)), result)
        self._outstanding[xid] -= 1
        if not self._outstanding[xid]:
            del self._outstanding[xid]
            body = b"".join(self._replies)
            self._replies.clear()
            self._ready += _INT.pack(_REPLY_HEADER.size + len(body)) + _REPLY_HEADER.pack(xid, zxid, 0) + body


def _split_batch(batch: bytes, xid: int) -> list[bytes]:
    """Return an ordinary request frame for each part of a batch's frame. They all have the batch's xid."""
    header_length = _REQUEST_HEADER.size - _LENGTH_BYTES
    frames: list[bytes] = []
    offset = _REQUEST_HEADER.size
    while offset < len(batch):
        opcode, length = _PART_HEADER.unpack_from(batch, offset)
        offset += _PART_HEADER.size
        frames.append(_REQUEST_HEADER.pack(header_length + length, xid, opcode) + batch[offset : offset + length])
        offset += length
    return frames
