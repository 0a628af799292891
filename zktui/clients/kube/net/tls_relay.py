"""Exposes a TLS connection to a proxy as a plain socket.

That socket can carry a second TLS layer, and a selector can wait for it.
"""

import contextlib
import selectors
import socket
import ssl

from zktui.clients.kube.net.socket_pump import CHUNK_SIZE, SocketPump

_PUMP = SocketPump("zktui-proxy")
"""The pump shared by the whole process. Its thread starts with the first connection to an HTTPS proxy."""
_WOULD_BLOCK_ERRORS = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def to_plain_socket(tls_sock: ssl.SSLSocket) -> socket.socket:
    """Return a plain socket that is relayed to and from `tls_sock`. Closing it also closes `tls_sock`."""
    caller_end, relay_end = socket.socketpair()
    for sock in (tls_sock, relay_end):
        sock.setblocking(False)
    _PUMP.add(_TlsRelay(tls_sock, relay_end))
    return caller_end


class _TlsRelay:
    """Relays both directions. When either side closes, the other still receives the bytes that were in transit."""

    def __init__(self, tls_sock: ssl.SSLSocket, relay_end: socket.socket) -> None:
        self.finished = False
        self.deadline: float | None = None
        self._tls_sock = tls_sock
        self._relay_end = relay_end
        self._inbound = bytearray()
        self._outbound = bytearray()

    def transfer(self) -> None:
        # Always serve both directions, or closing one side could lose the other side's last bytes.
        inbound_ended = _forward(source=self._tls_sock, buffer=self._inbound, sink=self._relay_end)
        outbound_ended = _forward(source=self._relay_end, buffer=self._outbound, sink=self._tls_sock)
        self.finished = inbound_ended or outbound_ended

    def get_interests(self) -> list[tuple[socket.socket, int]]:
        return [
            (self._tls_sock, _select_events(unsent=self._inbound, to_write=self._outbound)),
            (self._relay_end, _select_events(unsent=self._outbound, to_write=self._inbound)),
        ]

    def close(self) -> None:
        for sock in (self._tls_sock, self._relay_end):
            with contextlib.suppress(OSError):
                sock.close()


def _select_events(unsent: bytearray, to_write: bytearray) -> int:
    """Return the selector events for one side. It is read again only after its previous bytes have been forwarded."""
    events = 0
    if not unsent:
        events |= selectors.EVENT_READ
    if to_write:
        events |= selectors.EVENT_WRITE
    return events


def _forward(source: socket.socket, buffer: bytearray, sink: socket.socket) -> bool:
    """Forward bytes until a socket would block. Return True if the source has ended or either socket has failed."""
    while True:
        try:
            while buffer:
                sent = sink.send(buffer)
                del buffer[:sent]
        except _WOULD_BLOCK_ERRORS:
            return False
        except OSError:
            return True

        try:
            data = source.recv(CHUNK_SIZE)
        except _WOULD_BLOCK_ERRORS:
            return False
        except OSError:
            return True
        if not data:
            return True
        buffer += data
