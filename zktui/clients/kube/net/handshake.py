"""An HTTP connection for upgrade requests, which hands over its socket after a 101 response.

http.client buffers whatever follows the headers, so those bytes are handed over with the socket.
"""

import http.client
import socket
from typing import Any, cast

from urllib3 import BaseHTTPResponse
from urllib3.connection import HTTPConnection
from urllib3.exceptions import ProtocolError

from zktui.clients.kube.net.deadline import DeadlineResponse


class NoHttpResponseError(ProtocolError):
    """The request was sent, but the peer closed the connection or did not answer in HTTP."""


def take_socket(response: BaseHTTPResponse) -> tuple[socket.socket, bytes]:
    """Return the socket of a 101 response, and the bytes of the new protocol that arrived with its headers.

    The caller still closes the response, which no longer affects the socket.
    """
    connection = cast("UpgradeConnection", response.connection)
    sock = connection.sock
    connection.sock = None
    return cast("socket.socket", sock), connection.response.read_buffered()


class UpgradeConnection(HTTPConnection):
    """Carries one request. Its read timeout applies to the whole response."""

    response: _UpgradeResponse

    def response_class(self, sock: socket.socket, *args: Any, **kwargs: Any) -> _UpgradeResponse:  # pyright: ignore[reportIncompatibleVariableOverride]  # http.client only calls it
        self.response = _UpgradeResponse(sock, cast("float", self.timeout), *args, **kwargs)
        return self.response


class _UpgradeResponse(DeadlineResponse):
    def begin(self) -> None:
        try:
            super().begin()
        except (ConnectionError, http.client.HTTPException) as error:
            raise NoHttpResponseError from error
        # A rejected connection is never reused. If it went stale, the next protocol would seem to be rejected too.
        self.will_close = self.status != http.client.SWITCHING_PROTOCOLS
