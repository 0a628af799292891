"""HTTP connections whose read timeout applies to a whole response.

http.client applies its timeout to each read, so a server that trickles its response could hold a request forever.
"""

import http.client
import io
import socket
import time
from collections.abc import Buffer
from typing import Any, cast

from urllib3.connection import HTTPConnection

from zktui.clients.kube.net.http1 import get_remaining_time

BUFFER_SIZE = 65536
"""Larger than a TLS record, so that no decrypted bytes stay behind in the socket, where a selector cannot see them."""


class DeadlineConnection(HTTPConnection):
    """Gives every response a deadline."""

    def response_class(self, sock: socket.socket, *args: Any, **kwargs: Any) -> http.client.HTTPResponse:  # pyright: ignore[reportIncompatibleVariableOverride]  # http.client only calls it
        return DeadlineResponse(sock, cast("float", self.timeout), *args, **kwargs)


class WriteDeadlineConnection(DeadlineConnection):
    """Gives the response to a write a deadline. The response to a GET may be a stream, such as a watch or a log."""

    def response_class(self, sock: socket.socket, *args: Any, **kwargs: Any) -> http.client.HTTPResponse:
        if kwargs["method"] == "GET":
            return http.client.HTTPResponse(sock, *args, **kwargs)
        return super().response_class(sock, *args, **kwargs)


class DeadlineResponse(http.client.HTTPResponse):
    """A response whose reads raise `TimeoutError` once `timeout` seconds have passed."""

    def __init__(self, sock: socket.socket, timeout: float, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        self._reader = _DeadlineReader(sock, self.fp.detach(), time.monotonic() + timeout)
        self.fp = io.BufferedReader(self._reader, BUFFER_SIZE)

    def read_buffered(self) -> bytes:
        """Return the bytes that have arrived but were not read, without waiting for more."""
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

    def readinto(self, buffer: Buffer, /) -> int | None:
        if self.at_end:
            return 0
        self._sock.settimeout(get_remaining_time(self._deadline))
        return self._file.readinto(buffer)

    def close(self) -> None:
        self._file.close()
        super().close()
