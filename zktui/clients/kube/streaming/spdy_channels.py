"""The channels of a port-forward or an exec as SPDY streams, either directly or inside a WebSocket."""

import time
from collections.abc import Mapping

from zktui.clients.kube.streaming.channels import WebSocketCodec
from zktui.clients.kube.streaming.websocket import BINARY, FrameError, encode_frame
from zktui.util import spdy

_PING_ID = 1
"""A client's ping IDs are odd."""


class SpdyChannels:
    """Channels over SPDY/3.1.

    `stream_types` maps each channel to its stream type. The exchange ends once all `required` channels are closed.
    """

    def __init__(self, stream_types: Mapping[int, str], headers: Mapping[str, str], *required: int) -> None:
        self.outgoing = bytearray()
        self.ended = False
        self.closed_channels: set[int] = set()
        self.pong_at: float | None = None
        self._framer = spdy.Framer()
        self._headers = headers
        self._stream_types = stream_types
        self._stream_ids = {channel: 2 * index + 1 for index, channel in enumerate(stream_types)}
        self._channels = {stream: channel for channel, stream in self._stream_ids.items()}
        self._required = frozenset(required)

    def encode_open(self) -> bytes:
        return b"".join(
            self._framer.encode_syn_stream(self._stream_ids[channel], {"streamtype": stream_type, **self._headers})
            for channel, stream_type in self._stream_types.items()
        )

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        chunks: list[tuple[int, bytes]] = []
        try:
            frames = self._framer.feed(data)
        except spdy.MalformedFrameError as error:
            raise FrameError(str(error)) from error

        for frame in frames:
            if frame.kind == spdy.PING:
                if frame.stream == _PING_ID:
                    self.pong_at = time.monotonic()
                else:
                    self.outgoing += spdy.encode_ping(frame.stream)
            elif frame.kind in (spdy.DATA, spdy.SYN_REPLY, spdy.RST_STREAM) and frame.stream in self._channels:
                channel = self._channels[frame.stream]
                if frame.data:
                    chunks.append((channel, frame.data))
                if frame.fin or frame.kind == spdy.RST_STREAM:
                    self.closed_channels.add(channel)
                    self.ended = self._required <= self.closed_channels
        return chunks

    def encode_data(self, channel: int, data: bytes) -> bytes:
        return spdy.encode_data(self._stream_ids[channel], data)

    def encode_ping(self) -> bytes:
        return spdy.encode_ping(_PING_ID)

    def encode_close(self) -> bytes:
        return b""


class TunneledSpdyChannels(WebSocketCodec):
    """SPDY inside a WebSocket, which kubectl uses for port-forward since 1.31."""

    def __init__(self, streams: SpdyChannels) -> None:
        super().__init__()
        self._streams = streams

    def encode_open(self) -> bytes:
        return encode_frame(BINARY, self._streams.encode_open())

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        chunks = self._streams.feed(b"".join(payload for _, payload in self.decode_fragments(data)))
        if self._streams.outgoing:
            self.outgoing += encode_frame(BINARY, bytes(self._streams.outgoing))
            self._streams.outgoing.clear()
        self.pong_at = self._streams.pong_at
        self.closed_channels = self._streams.closed_channels
        self.ended = self.ended or self._streams.ended
        return chunks

    def encode_data(self, channel: int, data: bytes) -> bytes:
        return encode_frame(BINARY, self._streams.encode_data(channel, data))

    def encode_ping(self) -> bytes:
        """Return a SPDY ping, because the WebSocket may be terminated at the API server."""
        return encode_frame(BINARY, self._streams.encode_ping())
