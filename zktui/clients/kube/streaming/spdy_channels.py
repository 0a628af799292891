"""The channels of a port or a command as streams of SPDY, on the bare connection or within a WebSocket."""

from __future__ import annotations

import time
from collections.abc import Mapping

from zktui.clients.kube.streaming.channels import Messages
from zktui.clients.kube.streaming.websocket import BINARY, BrokenFrame, frame
from zktui.util import spdy

_PING = 1
"""A client's pings are odd."""


class Streams:
    """SPDY/3.1. `kinds` are the streams' types by channel. The exchange ends once all `required` ones are closed."""

    def __init__(self, kinds: Mapping[int, str], headers: Mapping[str, str], *required: int) -> None:
        self.replies = bytearray()
        self.ended = False
        self.closed: set[int] = set()
        self.confirmed: float | None = None
        self._framer = spdy.Framer()
        self._headers = headers
        self._kinds = kinds
        self._streams = {channel: 2 * place + 1 for place, channel in enumerate(kinds)}
        self._channels = {stream: channel for channel, stream in self._streams.items()}
        self._required = frozenset(required)

    def begin(self) -> bytes:
        return b"".join(
            self._framer.encode_syn_stream(self._streams[channel], {"streamtype": kind, **self._headers})
            for channel, kind in self._kinds.items()
        )

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        found: list[tuple[int, bytes]] = []
        try:
            frames = self._framer.feed(data)
        except spdy.MalformedFrameError as error:
            raise BrokenFrame(str(error)) from error
        for each in frames:
            if each.kind == spdy.PING:
                if each.stream == _PING:
                    self.confirmed = time.monotonic()
                else:
                    self.replies += spdy.encode_ping(each.stream)
            elif each.kind in (spdy.DATA, spdy.SYN_REPLY, spdy.RST_STREAM) and each.stream in self._channels:
                if each.data:
                    found.append((self._channels[each.stream], each.data))
                if each.fin or each.kind == spdy.RST_STREAM:
                    self.closed.add(self._channels[each.stream])
                    self.ended = self._required <= self.closed
        return found

    def pack(self, channel: int, data: bytes) -> bytes:
        return spdy.encode_data(self._streams[channel], data)

    def ask(self) -> bytes:
        return spdy.encode_ping(_PING)

    def farewell(self) -> bytes:
        return b""


class Tunnelled(Messages):
    """SPDY within a WebSocket, as kubectl forwards ports since 1.31."""

    def __init__(self, streams: Streams) -> None:
        super().__init__()
        self._streams = streams

    def begin(self) -> bytes:
        return frame(BINARY, self._streams.begin())

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        found = self._streams.feed(b"".join(payload for _, payload in self.parts(data)))
        if self._streams.replies:
            self.replies += frame(BINARY, bytes(self._streams.replies))
            self._streams.replies.clear()
        self.confirmed = self._streams.confirmed
        self.closed = self._streams.closed
        self.ended = self.ended or self._streams.ended
        return found

    def pack(self, channel: int, data: bytes) -> bytes:
        return frame(BINARY, self._streams.pack(channel, data))

    def ask(self) -> bytes:
        """SPDY's own: a WebSocket may end at the API server."""
        return frame(BINARY, self._streams.ask())
