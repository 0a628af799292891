"""Encodes and decodes the SPDY/3.1 frames of port-forward and exec.

This module does no I/O. It has no flow control, because moby/spdystream, the library of kubectl, kubelets and container
runtimes, has none.
"""

import struct
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field

DATA = 0
SYN_STREAM = 1
SYN_REPLY = 2
RST_STREAM = 3
PING = 6
GOAWAY = 7
HEADERS = 8

_FIN = 1
_CANCEL = 5
_MAX_HEADER_BYTES = 65536
_CONTROL_PREFIX = 0x8003
"""The first two bytes of a control frame: the control bit and version 3."""

_DICTIONARY_WORDS = (
    "options head post put delete trace accept accept-charset accept-encoding accept-language accept-ranges age allow "
    "authorization cache-control connection content-base content-encoding content-language content-length "
    "content-location content-md5 content-range content-type date etag expect expires from host if-match "
    "if-modified-since if-none-match if-range if-unmodified-since last-modified location max-forwards pragma "
    "proxy-authenticate proxy-authorization range referer retry-after server te trailer transfer-encoding upgrade "
    "user-agent vary via warning www-authenticate method get status 200_OK version HTTP/1.1 url public set-cookie "
    "keep-alive origin"
)
_DICTIONARY_TAIL = (
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505203 Non-Authoritative "
    "Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden404 Not Found500 "
    "Internal Server Error501 Not Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec "
    "00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,"
    "application/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8"
    "charset=iso-8859-1,utf-,*,enq=0."
)


def _encode_string(text: str) -> bytes:
    return struct.pack(">I", len(text)) + text.encode()


_DICTIONARY = (
    b"".join(_encode_string(name.replace("_", " ")) for name in _DICTIONARY_WORDS.split()) + _DICTIONARY_TAIL.encode()
)
"""The zlib dictionary for header compression (SPDY draft 3, section 2.6.10.1)."""
_HEADER_OFFSETS = {SYN_STREAM: 10, SYN_REPLY: 4, HEADERS: 4}
"""The number of bytes before the header block, by frame type."""


class MalformedFrameError(Exception):
    """The peer sent data that is not valid SPDY/3.1."""


@dataclass(frozen=True, slots=True)
class Frame:
    """A received data frame or control frame."""

    kind: int
    stream: int
    """The stream id, or the ping id in a PING frame."""
    data: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict[str, str])
    """The headers, by lowercase name."""
    fin: bool = False
    """Whether this is the peer's last frame on the stream."""


class Framer:
    """Encodes and decodes the frames at one end of a connection, whose header blocks share a compression context."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflate = zlib.decompressobj(zdict=_DICTIONARY)
        self._deflate = zlib.compressobj(zdict=_DICTIONARY)

    def feed(self, data: bytes) -> list[Frame]:
        """Buffer `data`, and return the frames that are now complete. Raises `MalformedFrameError`."""
        self._buffer += data
        frames: list[Frame] = []
        while len(self._buffer) >= 8:
            # A control frame starts with its version and its type, and a data frame with its stream id.
            first, second, flags_and_size = struct.unpack(">HHI", self._buffer[:8])
            flags = flags_and_size >> 24
            size = flags_and_size & 0xFFFFFF
            if first & 0x8000 and first != _CONTROL_PREFIX:
                raise MalformedFrameError(f"unsupported SPDY version {first & 0x7FFF}")
            if len(self._buffer) < 8 + size:
                break

            body = bytes(self._buffer[8 : 8 + size])
            fin = bool(flags & _FIN)
            del self._buffer[: 8 + size]
            if first == _CONTROL_PREFIX:
                frames.append(self._decode_control(second, body, fin))
            else:
                frames.append(Frame(DATA, first << 16 | second, body, fin=fin))
        return frames

    def encode_syn_stream(self, stream: int, headers: Mapping[str, str]) -> bytes:
        """Return the frame that opens a stream."""
        return _encode_control(SYN_STREAM, struct.pack(">IIH", stream, 0, 0) + self._encode_headers(headers))

    def encode_syn_reply(self, stream: int) -> bytes:
        """Return the frame that accepts a stream that the peer opened."""
        return _encode_control(SYN_REPLY, struct.pack(">I", stream) + self._encode_headers({}))

    def _decode_control(self, kind: int, body: bytes, fin: bool) -> Frame:
        if kind not in (SYN_STREAM, SYN_REPLY, RST_STREAM, PING, GOAWAY, HEADERS):
            return Frame(kind, 0)
        if len(body) < max(4, _HEADER_OFFSETS.get(kind, 0)):
            raise MalformedFrameError("SPDY frame too short")
        # Unused headers are decoded too, because later blocks depend on the compression state.
        headers = self._decode_headers(body[_HEADER_OFFSETS[kind] :]) if kind in _HEADER_OFFSETS else {}
        number = int.from_bytes(body[:4], "big")
        return Frame(kind, number if kind == PING else number & 0x7FFFFFFF, headers=headers, fin=fin)

    def _encode_headers(self, headers: Mapping[str, str]) -> bytes:
        strings = (_encode_string(text) for pair in headers.items() for text in pair)
        block = struct.pack(">I", len(headers)) + b"".join(strings)
        return self._deflate.compress(block) + self._deflate.flush(zlib.Z_SYNC_FLUSH)

    def _decode_headers(self, block: bytes) -> dict[str, str]:
        try:
            plain = self._inflate.decompress(block, _MAX_HEADER_BYTES)
            if self._inflate.unconsumed_tail:
                raise MalformedFrameError("SPDY header block too large")

            (count,) = struct.unpack(">I", plain[:4])
            offset = 4
            strings: list[str] = []
            for _ in range(2 * count):
                size = struct.unpack(">I", plain[offset : offset + 4])[0]
                strings.append(plain[offset + 4 : offset + 4 + size].decode())
                offset += 4 + size
        except (zlib.error, struct.error, UnicodeDecodeError) as error:
            raise MalformedFrameError(f"headers: {error}") from error
        return {name.lower(): value for name, value in zip(strings[::2], strings[1::2], strict=True)}


def encode_data(stream: int, payload: bytes, *, fin: bool = False) -> bytes:
    flags = _FIN if fin else 0
    return struct.pack(">II", stream, flags << 24 | len(payload)) + payload


def encode_reset(stream: int) -> bytes:
    """Return the frame that ends a stream in both directions."""
    return _encode_control(RST_STREAM, struct.pack(">II", stream, _CANCEL))


def encode_ping(ping_id: int) -> bytes:
    """Return a PING frame, which the peer echoes."""
    return _encode_control(PING, struct.pack(">I", ping_id))


def _encode_control(kind: int, body: bytes) -> bytes:
    return struct.pack(">HHI", _CONTROL_PREFIX, kind, len(body)) + body
