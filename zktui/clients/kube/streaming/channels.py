"""Multiplexes the channels of a port-forward or an exec over one connection, whichever protocol carries them.

Over a WebSocket, each binary message starts with its channel number. `spdy_channels` has the SPDY equivalent.
"""

import time
from typing import Protocol

from zktui.clients.kube.streaming.websocket import (
    BINARY,
    CLOSE,
    CONTINUATION,
    PING,
    PONG,
    TEXT,
    FrameReader,
    encode_frame,
)

PING_PAYLOAD = b"?"
"""The payload that the peer echoes. It must not be empty: golang.org/x/net/websocket treats an empty ping as EOF."""
_NO_CHANNEL = -1


class ChannelCodec(Protocol):
    """Encodes and decodes the channels of one connection. It does no I/O itself."""

    outgoing: bytearray
    """Protocol replies to send to the peer. The caller clears the buffer after sending them."""
    ended: bool
    """Whether the peer has closed the exchange cleanly."""
    closed_channels: set[int]
    """The channels that the peer has closed individually, which only SPDY supports."""
    pong_at: float | None
    """The monotonic time at which the reply to `encode_ping` arrived."""

    def encode_open(self) -> bytes:
        """Return the bytes to send first."""
        ...

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        """Decode received bytes into (channel, payload) pairs. Raises `FrameError`."""
        ...

    def encode_data(self, channel: int, data: bytes) -> bytes: ...

    def encode_ping(self) -> bytes:
        """Return a ping that only the far end of the connection answers."""
        ...

    def encode_close(self) -> bytes: ...


class WebSocketCodec:
    """Handles WebSocket framing and control frames, without interpreting the messages."""

    def __init__(self) -> None:
        self.outgoing = bytearray()
        self.ended = False
        self.closed_channels: set[int] = set()
        self.pong_at: float | None = None
        self._reader = FrameReader()

    def decode_fragments(self, data: bytes) -> list[tuple[bool, bytes]]:
        """Return the message fragments in `data`, each with a flag for whether it starts a message."""
        fragments: list[tuple[bool, bytes]] = []
        for opcode, _, payload in self._reader.feed(data):
            if opcode in (BINARY, TEXT, CONTINUATION):
                fragments.append((opcode != CONTINUATION, payload))
            elif opcode == PING:
                self.outgoing += encode_frame(PONG, payload)
            elif opcode == PONG:
                self.pong_at = time.monotonic()
            elif opcode == CLOSE:
                self.ended = True
                break
        return fragments

    def encode_ping(self) -> bytes:
        return encode_frame(PING, PING_PAYLOAD)

    def encode_close(self) -> bytes:
        return encode_frame(CLOSE, b"")


class WebSocketChannels(WebSocketCodec):
    """The v4 and v5 channel.k8s.io protocols. With `port_prefix`, each channel starts with its two-byte port number."""

    def __init__(self, *, port_prefix: bool = False) -> None:
        super().__init__()
        self._port_prefix = port_prefix
        self._started_channels: set[int] = set()
        self._channel = _NO_CHANNEL

    def encode_open(self) -> bytes:
        return b""

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        chunks: list[tuple[int, bytes]] = []
        for is_first, payload in self.decode_fragments(data):
            chunk = payload
            if is_first:
                self._channel = payload[0] if payload else _NO_CHANNEL
                chunk = payload[1:]
            if self._port_prefix and self._channel not in self._started_channels:
                self._started_channels.add(self._channel)
                chunk = chunk[2:]
            chunks.append((self._channel, chunk))
        return chunks

    def encode_data(self, channel: int, data: bytes) -> bytes:
        return encode_frame(BINARY, bytes((channel,)) + data)
