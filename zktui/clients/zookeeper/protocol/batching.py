"""Pipelines many requests through kazoo as one batch.

kazoo needs a dozen system calls and two wake-ups per request and reply, which limits it to 5,000 requests a second.
Here it sends a single `Batch` record and receives a single reply. The socket wrapper splits the batch, so the server
sees only ordinary requests.
"""

from __future__ import annotations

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
"""By default, a server stops reading from clients at 1,000 outstanding requests."""
_PART_HEADER = struct.Struct("!ii")
_REQUEST_HEADER = struct.Struct("!iii")
_REPLY_HEADER = struct.Struct("!iqi")
_INT = struct.Struct("!i")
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
        if (
            len(data) < 12
            or (frame := _REQUEST_HEADER.unpack_from(data))[2] != _BATCH_OPCODE
            or frame[0] != len(data) - 4
        ):
            return self._sock.send(data)
        raw, offset = bytes(data), _REQUEST_HEADER.size
        xid = frame[1]
        parts: list[bytes] = []
        while offset < len(raw):
            opcode, length = _PART_HEADER.unpack_from(raw, offset)
            offset += _PART_HEADER.size
            parts += (_REQUEST_HEADER.pack(length + 8, xid, opcode), raw[offset : offset + length])
            offset += length
        self._outstanding[xid] = len(parts) // 2
        outgoing = memoryview(b"".join(parts))
        while outgoing:
            try:
                outgoing = outgoing[self._sock.send(outgoing) :]
            except (BlockingIOError, ssl.SSLWantWriteError):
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
        if (outstanding := next(iter(self._outstanding.values()), 0)) > _COALESCE_THRESHOLD:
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
        received, offset = self._received, 0
        while len(received) - offset >= 4:
            end = offset + 4 + _INT.unpack_from(received, offset)[0]
            if end > len(received):
                break
            if end - offset >= 20 and _INT.unpack_from(received, offset + 4)[0] in self._outstanding:
                self._collect_reply(bytes(received[offset + 4 : end]))
            else:
                self._ready += received[offset:end]
            offset = end
        del received[:offset]

    def _collect_reply(self, frame: bytes) -> None:
        xid, zxid, code = _REPLY_HEADER.unpack_from(frame)
        self._replies += (_PART_HEADER.pack(code, len(frame) - _REPLY_HEADER.size), frame[_REPLY_HEADER.size :])
        self._outstanding[xid] -= 1
        if not self._outstanding[xid]:
            del self._outstanding[xid]
            body = b"".join(self._replies)
            self._replies.clear()
            self._ready += _INT.pack(_REPLY_HEADER.size + len(body)) + _REPLY_HEADER.pack(xid, zxid, 0) + body
