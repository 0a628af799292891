"""Exposes a TLS connection to a proxy as a plain socket.

That socket can carry a second TLS layer, and a selector can wait for it.
"""

from __future__ import annotations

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
        self._directions = ((tls_sock, bytearray(), relay_end), (relay_end, bytearray(), tls_sock))

    def transfer(self) -> None:
        # Always serve both directions, or closing one side could lose the other side's last bytes.
        ended = [_forward(*direction) for direction in self._directions]
        self.finished = any(ended)

    def get_interests(self) -> list[tuple[socket.socket, int]]:
        (tls_sock, inbound, relay_end), (_, outbound, _) = self._directions
        return [(tls_sock, _select_events(inbound, outbound)), (relay_end, _select_events(outbound, inbound))]

    def close(self) -> None:
        for source, _, _ in self._directions:
            with contextlib.suppress(OSError):
                source.close()


def _select_events(unsent: bytearray, to_write: bytearray) -> int:
    """Return the selector events for one side. It is read again only after its previous bytes have been forwarded."""
    return (0 if unsent else selectors.EVENT_READ) | (selectors.EVENT_WRITE if to_write else 0)


def _forward(source: socket.socket, buffer: bytearray, sink: socket.socket) -> bool:
    """Forward bytes until a socket would block. Return True if the source has ended or either socket has failed."""
    while True:
        try:
            while buffer:
                del buffer[: sink.send(buffer)]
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
