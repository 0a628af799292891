"""The frames of SPDY/3.1, as kubectl, kubelets and container runtimes speak it for ports and commands.

Nothing here reads or writes a connection. There is no flow control, as there is none in the library (moby/spdystream)
that they are built with.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field

DATA, SYN_STREAM, SYN_REPLY, RST_STREAM, PING, GOAWAY, HEADERS = 0, 1, 2, 3, 6, 7, 8
_FIN = 1
_LARGEST_HEADERS = 65536
_CONTROL = 0x8003
"""The first two bytes of a control frame: the control bit and version 3."""

_NAMES = (
    "options head post put delete trace accept accept-charset accept-encoding accept-language accept-ranges age allow "
    "authorization cache-control connection content-base content-encoding content-language content-length "
    "content-location content-md5 content-range content-type date etag expect expires from host if-match "
    "if-modified-since if-none-match if-range if-unmodified-since last-modified location max-forwards pragma "
    "proxy-authenticate proxy-authorization range referer retry-after server te trailer transfer-encoding upgrade "
    "user-agent vary via warning www-authenticate method get status 200_OK version HTTP/1.1 url public set-cookie "
    "keep-alive origin"
)
_REST = (
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505203 Non-Authoritative "
    "Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden404 Not Found500 "
    "Internal Server Error501 Not Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec "
    "00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,"
    "application/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8"
    "charset=iso-8859-1,utf-,*,enq=0."
)


def _sized(text: str) -> bytes:
    return struct.pack(">I", len(text)) + text.encode()


_DICTIONARY = b"".join(_sized(name.replace("_", " ")) for name in _NAMES.split()) + _REST.encode()
"""What headers are compressed with (SPDY draft 3, section 2.6.10.1)."""
_FIXED = {SYN_STREAM: 10, SYN_REPLY: 4, HEADERS: 4}
"""Bytes before the headers."""


class Malformed(Exception):
    """The peer does not speak SPDY/3.1."""


@dataclass(frozen=True, slots=True)
class Frame:
    """What came: data, or a control frame."""

    kind: int
    stream: int
    """Of a ping: its id."""
    data: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict[str, str])
    """By lower-case name."""
    last: bool = False
    """The peer sends nothing more on this stream."""


class Framer:
    """One side of a connection: all its headers share one compression."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflate = zlib.decompressobj(zdict=_DICTIONARY)
        self._deflate = zlib.compressobj(zdict=_DICTIONARY)

    def feed(self, data: bytes) -> list[Frame]:
        """The frames now complete. Raises Malformed."""
        self._buffer += data
        found: list[Frame] = []
        while len(self._buffer) >= 8:
            first, second, length = struct.unpack(">HHI", self._buffer[:8])
            size = length & 0xFFFFFF
            if first & 0x8000 and first != _CONTROL:
                raise Malformed(f"version {first & 0x7FFF} of SPDY")
            if len(self._buffer) < 8 + size:
                break
            body, last = bytes(self._buffer[8 : 8 + size]), bool(length >> 24 & _FIN)
            del self._buffer[: 8 + size]
            if first == _CONTROL:
                found.append(self._control(second, body, last))
            else:
                found.append(Frame(DATA, first << 16 | second, body, last=last))
        return found

    def open(self, stream: int, headers: Mapping[str, str]) -> bytes:
        """A stream of ours."""
        return _control(SYN_STREAM, struct.pack(">IIH", stream, 0, 0) + self._packed(headers))

    def accept(self, stream: int) -> bytes:
        """The answer to a stream of theirs."""
        return _control(SYN_REPLY, struct.pack(">I", stream) + self._packed({}))

    def _control(self, kind: int, body: bytes, last: bool) -> Frame:
        if kind not in (SYN_STREAM, SYN_REPLY, RST_STREAM, PING, GOAWAY, HEADERS):
            return Frame(kind, 0)
        if len(body) < max(4, _FIXED.get(kind, 0)):
            raise Malformed("a frame that is too short")
        # All headers are read, also those that nobody needs: the compression goes on from them.
        headers = self._unpacked(body[_FIXED[kind] :]) if kind in _FIXED else {}
        number = int.from_bytes(body[:4], "big")
        return Frame(kind, number if kind == PING else number & 0x7FFFFFFF, headers=headers, last=last)

    def _packed(self, headers: Mapping[str, str]) -> bytes:
        block = struct.pack(">I", len(headers)) + b"".join(_sized(text) for pair in headers.items() for text in pair)
        return self._deflate.compress(block) + self._deflate.flush(zlib.Z_SYNC_FLUSH)

    def _unpacked(self, block: bytes) -> dict[str, str]:
        try:
            plain = self._inflate.decompress(block, _LARGEST_HEADERS)
            if self._inflate.unconsumed_tail:
                raise Malformed("headers without end")
            (count,), at, words = struct.unpack(">I", plain[:4]), 4, list[str]()
            for _ in range(2 * count):
                size = struct.unpack(">I", plain[at : at + 4])[0]
                words.append(plain[at + 4 : at + 4 + size].decode())
                at += 4 + size
        except (zlib.error, struct.error, UnicodeDecodeError) as why:
            raise Malformed(f"headers: {why}") from why
        return {name.lower(): value for name, value in zip(words[::2], words[1::2], strict=True)}


def data(stream: int, payload: bytes, *, last: bool = False) -> bytes:
    return struct.pack(">II", stream, (_FIN if last else 0) << 24 | len(payload)) + payload


def ping(number: int) -> bytes:
    """The peer sends it back."""
    return _control(PING, struct.pack(">I", number))


def _control(kind: int, body: bytes) -> bytes:
    return struct.pack(">HHI", _CONTROL, kind, len(body)) + body
