"""An HTTP connection for upgrade requests, which hands over its socket after a 101 response.

http.client applies its timeout to each read, and buffers whatever follows the headers. Here the whole response has one
deadline, and the buffered bytes are handed over with the socket.
"""

from __future__ import annotations

import http.client
import io
import socket
import time
from typing import TYPE_CHECKING, Any, cast

from urllib3 import BaseHTTPResponse
from urllib3.connection import HTTPConnection
from urllib3.exceptions import ProtocolError

from zktui.clients.kube.net.http1 import get_remaining_time

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

BUFFER_SIZE = 65536
"""Larger than a TLS record, so that no decrypted bytes stay behind in the socket, where a selector cannot see them."""


class NoHttpResponseError(ProtocolError):
    """The request was sent, but the peer closed the connection or did not answer in HTTP."""


def take_socket(response: BaseHTTPResponse) -> tuple[socket.socket, bytes]:
    """Return the socket of a 101 response, and the bytes of the new protocol that arrived with its headers.

    The caller still closes the response, which no longer affects the socket.
    """
    connection = cast("UpgradeConnection", response.connection)
    sock, connection.sock = connection.sock, None
    return cast("socket.socket", sock), connection.response.read_buffered()


class UpgradeConnection(HTTPConnection):
    """Carries one request. Its read timeout applies to the whole response."""

    response: _UpgradeResponse

    def response_class(self, sock: socket.socket, *args: Any, **kwargs: Any) -> _UpgradeResponse:  # pyright: ignore[reportIncompatibleVariableOverride]  # http.client only calls it
        self.response = _UpgradeResponse(sock, time.monotonic() + cast("float", self.timeout), *args, **kwargs)
        return self.response


class _UpgradeResponse(http.client.HTTPResponse):
    def __init__(self, sock: socket.socket, deadline: float, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        self._reader = _DeadlineReader(sock, self.fp.detach(), deadline)
        self.fp = io.BufferedReader(self._reader, BUFFER_SIZE)

    def begin(self) -> None:
        try:
            super().begin()
        except (ConnectionError, http.client.HTTPException) as error:
            raise NoHttpResponseError from error
        # A rejected connection is never reused. If it went stale, the next protocol would seem to be rejected too.
        self.will_close = self.status != http.client.SWITCHING_PROTOCOLS

    def read_buffered(self) -> bytes:
        self._reader.at_end = True
        return self.fp.read()


class _DeadlineReader(io.RawIOBase):
    """Reads a socket through its file object, which keeps it open. Raises `TimeoutError` after the deadline."""

    def __init__(self, sock: socket.socket, file: io.RawIOBase, deadline: float) -> None:
        self.at_end = False
        self._sock = sock
        self._file = file
        self._deadline = deadline

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer, /) -> int | None:
        if self.at_end:
            return 0
        self._sock.settimeout(get_remaining_time(self._deadline))
        return self._file.readinto(buffer)

    def close(self) -> None:
        self._file.close()
        super().close()
