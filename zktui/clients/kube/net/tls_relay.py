"""TLS to a proxy, given out as a plain socket: a second TLS can run through that, and a selector can wait for it."""

from __future__ import annotations

import contextlib
import selectors
import socket
import ssl

from zktui.clients.kube.net.socket_pump import BLOCK, Pump

_PUMP = Pump("zktui-proxy")
"""For all connections of the process: its thread starts with the first https proxy."""
_LATER = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def plain(secure: ssl.SSLSocket) -> socket.socket:
    """The other end of it. `secure` is closed with it."""
    near, far = socket.socketpair()
    for sock in (secure, far):
        sock.setblocking(False)
    _PUMP.add(_Relay(secure, far))
    return near


class _Relay:
    """Both directions. When either side ends, the other still gets what was on its way to it."""

    def __init__(self, secure: ssl.SSLSocket, far: socket.socket) -> None:
        self.dead = False
        self.deadline: float | None = None
        self._ways = ((secure, bytearray(), far), (far, bytearray(), secure))

    def serve(self) -> None:
        # All of both, or an end of one side could lose the other's last words.
        ended = [_pour(*way) for way in self._ways]
        self.dead = any(ended)

    def wants(self) -> list[tuple[socket.socket, int]]:
        (secure, inward, far), (_, outward, _) = self._ways
        return [(secure, _events(inward, outward)), (far, _events(outward, inward))]

    def close(self) -> None:
        for source, _, _ in self._ways:
            with contextlib.suppress(OSError):
                source.close()


def _events(read: bytearray, to_write: bytearray) -> int:
    """A side is read once its last bytes have gone on."""
    return (0 if read else selectors.EVENT_READ) | (selectors.EVENT_WRITE if to_write else 0)


def _pour(source: socket.socket, waiting: bytearray, sink: socket.socket) -> bool:
    """Move what can be moved. True when nothing more will come, or nobody takes it."""
    while True:
        try:
            while waiting:
                del waiting[: sink.send(waiting)]
        except _LATER:
            return False
        except OSError:
            return True
        try:
            data = source.recv(BLOCK)
        except _LATER:
            return False
        except OSError:
            return True
        if not data:
            return True
        waiting += data
