"""The channels of a port or a command within one connection, whichever protocol carries them.

Over a WebSocket each binary message begins with its channel's number. `streams` has the same over SPDY.
"""

from __future__ import annotations

import time
from typing import Protocol

from zktui.clients.kube.streaming.websocket import BINARY, CLOSE, CONTINUATION, PING, PONG, TEXT, FrameReader, frame

MARK = b"?"
"""What the far end is to send back. Never empty: golang.org/x/net/websocket takes an empty ping for the end."""


class Channels(Protocol):
    replies: bytearray
    """To be sent back; anyone who sends them takes them out."""
    ended: bool
    """The far end has closed all of them in order."""
    closed: set[int]
    """The channels that the far end has closed one by one, which only SPDY can do."""
    confirmed: float | None
    """When the answer to `ask` came."""

    def begin(self) -> bytes:
        """What is sent first."""
        ...

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        """What has come, by channel. Raises BrokenFrame."""
        ...

    def pack(self, channel: int, data: bytes) -> bytes: ...

    def ask(self) -> bytes:
        """A question that only the far end of the connection answers."""
        ...

    def farewell(self) -> bytes: ...


class Messages:
    """A WebSocket, without what its messages mean."""

    def __init__(self) -> None:
        self.replies = bytearray()
        self.ended = False
        self.closed: set[int] = set()
        self.confirmed: float | None = None
        self._reader = FrameReader()

    def parts(self, data: bytes) -> list[tuple[bool, bytes]]:
        """Pieces of messages, each with whether it begins one."""
        found: list[tuple[bool, bytes]] = []
        for opcode, _, payload in self._reader.feed(data):
            if opcode in (BINARY, TEXT, CONTINUATION):
                found.append((opcode != CONTINUATION, payload))
            elif opcode == PING:
                self.replies += frame(PONG, payload)
            elif opcode == PONG:
                self.confirmed = time.monotonic()
            elif opcode == CLOSE:
                self.ended = True
                break
        return found

    def ask(self) -> bytes:
        return frame(PING, MARK)

    def farewell(self) -> bytes:
        return frame(CLOSE, b"")


class Numbered(Messages):
    """v4.channel.k8s.io and v5. `announced`: each channel begins with its port, in two bytes."""

    def __init__(self, *, announced: bool = False) -> None:
        super().__init__()
        self._announced = announced
        self._known: set[int] = set()
        self._channel = -1

    def begin(self) -> bytes:
        return b""

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        found: list[tuple[int, bytes]] = []
        for first, payload in self.parts(data):
            text = payload
            if first:
                self._channel, text = (payload[0], payload[1:]) if payload else (-1, b"")
            if self._announced and self._channel not in self._known:
                self._known.add(self._channel)
                text = text[2:]
            found.append((self._channel, text))
        return found

    def pack(self, channel: int, data: bytes) -> bytes:
        return frame(BINARY, bytes((channel,)) + data)
