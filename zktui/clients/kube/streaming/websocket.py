"""WebSocket (RFC 6455) for exec and port-forward: the handshake's key, and frames in both directions.

Framing comes from websocket-client, as in the official client. Its socket class is not used, because it blocks.
"""

import base64
import hashlib
import os
from typing import cast

from websocket import ABNF, WebSocketException, frame_buffer

_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
_MAX_FRAME_BYTES = 16 * 2**20
CONTINUATION = ABNF.OPCODE_CONT
TEXT = ABNF.OPCODE_TEXT
BINARY = ABNF.OPCODE_BINARY
CLOSE = ABNF.OPCODE_CLOSE
PING = ABNF.OPCODE_PING
PONG = ABNF.OPCODE_PONG


class FrameError(Exception):
    """The peer violated the negotiated protocol."""


class FrameReader:
    """Splits the bytes that a server sends into frames."""

    def __init__(self) -> None:
        data = bytearray()
        self._data = data
        self._error = ""

        def take(size: int) -> bytes:
            if len(data) < size:
                raise BlockingIOError  # the parser resumes at this point
            taken = bytes(data[:size])
            del data[:size]
            return taken

        self._parser = frame_buffer(take, skip_utf8_validation=True)

    def feed(self, data: bytes) -> list[tuple[int, bool, bytes]]:
        """Return the frames that are now complete, each as (opcode, whether it ends its message, payload).

        Raises `FrameError`, but only after returning the frames before the invalid one: a command's exit status must
        not be lost because a gateway follows it with an invalid close code.
        """
        self._data += data
        frames: list[tuple[int, bool, bytes]] = []
        try:
            while not self._error and (parsed := self._parse_next()) is not None:
                frames.append((parsed.opcode, bool(parsed.fin), cast("bytes", parsed.data)))
        except (FrameError, WebSocketException) as error:
            self._error = str(error)
        if self._error and not frames:
            raise FrameError(self._error)
        return frames

    def _parse_next(self) -> ABNF | None:
        try:
            parsed = self._parser.recv_frame()
        except BlockingIOError:
            if (size := self._parser.length or 0) > _MAX_FRAME_BYTES:
                raise FrameError(f"WebSocket frame too large ({size} bytes)") from None
            return None
        if parsed.mask_value:
            raise FrameError("masked WebSocket frame from the server")
        return parsed


def encode_frame(opcode: int, payload: bytes) -> bytes:
    """Return one whole message for the server, masked as RFC 6455 requires of a client."""
    return ABNF.create_frame(payload, opcode).format()


def generate_key() -> str:
    """Return a random value for the Sec-WebSocket-Key header."""
    return base64.b64encode(os.urandom(16)).decode()


def compute_accept(key: str) -> str:
    """Return the Sec-WebSocket-Accept value that the server must send for this key."""
    return base64.b64encode(hashlib.sha1((key + _GUID).encode()).digest()).decode()  # noqa: S324 - RFC 6455 says SHA-1
