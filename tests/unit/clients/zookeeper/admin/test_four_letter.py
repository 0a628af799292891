"""Tests that tunnel acknowledgments distinguish a slow tunnel from an unresponsive server."""

import socket
import threading
import time
from collections.abc import Iterator

import pytest

from zktui.clients.zookeeper.admin.four_letter import ClosedWithoutReplyError, NoReplyError, exchange
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import TunnelLostError

SRVR = b"Mode: follower\nNode count: 5\n"


class FakeAckingSocket(socket.socket):
    """A port-forwarded socket whose acknowledgment time and tunnel failure the test sets."""

    ack_time: float | None = None
    tunnel_error = ""

    def get_ack_time(self) -> float | None:
        return self.ack_time

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        data = super().recv(bufsize, flags)
        if not data and self.tunnel_error:
            raise TunnelLostError(self.tunnel_error)
        return data


@pytest.fixture
def socket_pair() -> Iterator[tuple[FakeAckingSocket, socket.socket]]:
    client_sock, server_sock = socket.socketpair()
    sock = FakeAckingSocket(fileno=client_sock.detach())
    with sock, server_sock:
        yield sock, server_sock


def test_no_reply_and_no_ack_raises_dial_error(socket_pair: tuple[FakeAckingSocket, socket.socket]) -> None:
    with pytest.raises(DialError, match="slow or broken"):
        exchange(socket_pair[0], "srvr", 0.05, max_wait=0.1)


def test_no_reply_after_ack_raises_no_reply_error(socket_pair: tuple[FakeAckingSocket, socket.socket]) -> None:
    socket_pair[0].ack_time = time.monotonic()
    with pytest.raises(NoReplyError, match=r"0\.05s"):
        exchange(socket_pair[0], "srvr", 0.05, max_wait=60)


def test_late_reply_is_awaited_while_request_is_unacknowledged(
    socket_pair: tuple[FakeAckingSocket, socket.socket],
) -> None:
    sock, server_sock = socket_pair

    def reply_late() -> None:
        server_sock.recv(4)
        time.sleep(0.1)  # longer than the server's timeout
        server_sock.sendall(SRVR)

    server = threading.Thread(target=reply_late)
    server.start()
    assert exchange(sock, "srvr", 0.01, max_wait=60) == SRVR.decode()
    server.join()


def test_lost_tunnel_raises_tunnel_lost_error(socket_pair: tuple[FakeAckingSocket, socket.socket]) -> None:
    socket_pair[0].tunnel_error = "the API server closed the connection without a reply"
    socket_pair[1].shutdown(socket.SHUT_WR)
    with pytest.raises(TunnelLostError, match="without a reply"):
        exchange(socket_pair[0], "srvr", 5)


def test_server_close_raises_closed_without_reply_error(socket_pair: tuple[FakeAckingSocket, socket.socket]) -> None:
    socket_pair[1].shutdown(socket.SHUT_WR)
    with pytest.raises(ClosedWithoutReplyError):
        exchange(socket_pair[0], "srvr", 5)
