"""Many requests on their way as one.

kazoo takes a dozen system calls and two wake-ups for each request and its answer, which is 5,000 a second. Here it
sends one record that holds many (`Many`), and gets one answer; in between each of them is a request of its own, as
every server knows them.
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

_MANY = 0x7A6B7475
"""No request of ZooKeeper's: it never leaves this process."""
MOST = 400
"""By default a server stops reading from clients at 1,000 requests under way."""
_PART = struct.Struct("!ii")
_FRAME = struct.Struct("!iii")
_ANSWER = struct.Struct("!iqi")
_INT = struct.Struct("!i")
_CHUNK = 1 << 18
_FEW = 16
_EACH = 15e-6
"""Seconds that a fast server needs for one answer."""


class Record(Protocol):
    """As kazoo sends it."""

    type: int

    def serialize(self) -> bytes: ...
    def deserialize(self, raw: bytes, at: int) -> Any: ...


class Refused(int):
    """A code in the place of an answer."""


class Many:
    """At most MOST of them. Its answer is a list of theirs, with a Refused for an error."""

    type = _MANY

    def __init__(self, records: Sequence[Record]) -> None:
        self._records = records

    def serialize(self) -> bytes:
        parts: list[bytes] = []
        for record in self._records:
            body = record.serialize()
            parts += (_PART.pack(record.type, len(body)), body)
        return b"".join(parts)

    def deserialize(self, raw: bytes, at: int) -> list[Any]:
        found: list[Any] = []
        for record in self._records:
            code, length = _PART.unpack_from(raw, at)
            at += _PART.size
            found.append(Refused(code) if code else record.deserialize(raw[at : at + length], 0))
            at += length
        return found


class Framed:
    """core.ports.Dialer over another one, with sockets that know `Many`."""

    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        return _Socket(self._dialer.dial(pod, port, timeout))  # pyright: ignore[reportReturnType]  # what kazoo uses


class _Socket:
    """A socket that does not block, as far as kazoo uses one."""

    def __init__(self, sock: socket.socket) -> None:
        self._sock = sock
        self._came = bytearray()
        self._ready = bytearray()
        self._read = 0
        """How much of what is ready was taken."""
        self._left: dict[int, int] = {}
        """Answers still to come, by the xid of each `Many` under way: threads share a session."""
        self._answers: list[bytes] = []
        """To the oldest of them. A server answers in order."""

    def fileno(self) -> int:
        return self._sock.fileno()

    def setblocking(self, flag: bool) -> None:
        self._sock.setblocking(flag)

    def shutdown(self, how: int) -> None:
        self._sock.shutdown(how)

    def close(self) -> None:
        self._sock.close()

    def pending(self) -> int:
        return len(self._ready) - self._read

    def send(self, data: memoryview) -> int:
        """A frame of many goes out whole: it is small, and its answers are read later."""
        if len(data) < 12 or (frame := _FRAME.unpack_from(data))[2] != _MANY or frame[0] != len(data) - 4:
            return self._sock.send(data)
        raw, at = bytes(data), _FRAME.size
        xid = frame[1]
        parts: list[bytes] = []
        while at < len(raw):
            kind, length = _PART.unpack_from(raw, at)
            at += _PART.size
            parts += (_FRAME.pack(length + 8, xid, kind), raw[at : at + length])
            at += length
        self._left[xid] = len(parts) // 2
        going = memoryview(b"".join(parts))
        while going:
            try:
                going = going[self._sock.send(going) :]
            except (BlockingIOError, ssl.SSLWantWriteError):
                select.select([], [self._sock], [], 5.0)
        return len(data)

    def recv(self, size: int) -> bytes:
        """Raises what TLS does when there is nothing whole to read yet: kazoo then waits for more."""
        if not self.pending():
            self._fill()
        end = min(self._read + size, len(self._ready))
        found = bytes(self._ready[self._read : end])
        self._read = end
        if self._read == len(self._ready):
            self._ready.clear()
            self._read = 0
        return found

    def _fill(self) -> None:
        if (left := next(iter(self._left.values()), 0)) > _FEW:
            time.sleep(left * _EACH)  # each answer comes by itself, and to be woken costs more than to read it
        try:
            came = self._sock.recv(_CHUNK)
        except BlockingIOError:
            came = None
        if came == b"":
            return
        self._came += came or b""
        while isinstance(self._sock, ssl.SSLSocket) and (more := self._sock.pending()):
            self._came += self._sock.recv(more)  # nobody is woken for what is decrypted already
        self._sort()
        if not self.pending():
            raise ssl.SSLWantReadError(ssl.SSL_ERROR_WANT_READ, "nothing whole yet")

    def _sort(self) -> None:
        """Whole frames go on to kazoo, those of `Many` together as one."""
        came, at = self._came, 0
        while len(came) - at >= 4:
            end = at + 4 + _INT.unpack_from(came, at)[0]
            if end > len(came):
                break
            if end - at >= 20 and _INT.unpack_from(came, at + 4)[0] in self._left:
                self._collect(bytes(came[at + 4 : end]))
            else:
                self._ready += came[at:end]
            at = end
        del came[:at]

    def _collect(self, frame: bytes) -> None:
        xid, zxid, code = _ANSWER.unpack_from(frame)
        self._answers += (_PART.pack(code, len(frame) - _ANSWER.size), frame[_ANSWER.size :])
        self._left[xid] -= 1
        if not self._left[xid]:
            del self._left[xid]
            body = b"".join(self._answers)
            self._answers.clear()
            self._ready += _INT.pack(_ANSWER.size + len(body)) + _ANSWER.pack(xid, zxid, 0) + body
