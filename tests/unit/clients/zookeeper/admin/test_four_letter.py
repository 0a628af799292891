"""A slow way is told from a silent server by what the way confirms."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Iterator

import pytest

from zktui.clients.zookeeper.admin.four_letter import ClosedWithoutReplyError, NoReplyError, exchange
from zktui.core.interfaces import DialError
from zktui.core.interfaces.zookeeper import TunnelLostError

SRVR = b"Mode: follower\nNode count: 5\n"


class Confirmed(socket.socket):
    """A forwarded socket whose way confirms when it is told to."""

    at: float | None = None
    lost = ""

    def get_ack_time(self) -> float | None:
        return self.at

    def recv(self, bufsize: int, flags: int = 0, /) -> bytes:
        data = super().recv(bufsize, flags)
        if not data and self.lost:
            raise TunnelLostError(self.lost)
        return data


@pytest.fixture
def ends() -> Iterator[tuple[Confirmed, socket.socket]]:
    near, far = socket.socketpair()
    sock = Confirmed(fileno=near.detach())
    with sock, far:
        yield sock, far


def test_nothing_comes_back_and_nothing_confirms_that_the_question_came(ends: tuple[Confirmed, socket.socket]) -> None:
    with pytest.raises(DialError, match="slow or broken"):
        exchange(ends[0], "srvr", 0.05, max_wait=0.1)


def test_a_server_that_had_the_question_and_says_nothing(ends: tuple[Confirmed, socket.socket]) -> None:
    ends[0].at = time.monotonic()
    with pytest.raises(NoReplyError, match=r"no answer in 0\.05 s"):
        exchange(ends[0], "srvr", 0.05, max_wait=60)


def test_a_late_answer_is_awaited_while_the_way_is_slow(ends: tuple[Confirmed, socket.socket]) -> None:
    sock, far = ends

    def answer() -> None:
        far.recv(4)
        time.sleep(0.1)  # past the server's own time
        far.sendall(SRVR)

    server = threading.Thread(target=answer)
    server.start()
    assert exchange(sock, "srvr", 0.01, max_wait=60) == SRVR.decode()
    server.join()


def test_a_way_that_breaks_is_not_the_servers_end(ends: tuple[Confirmed, socket.socket]) -> None:
    ends[0].lost = "the API server closed the connection without a reply"
    ends[1].shutdown(socket.SHUT_WR)
    with pytest.raises(TunnelLostError, match="without a reply"):
        exchange(ends[0], "srvr", 5)


def test_a_server_that_closes_without_an_answer(ends: tuple[Confirmed, socket.socket]) -> None:
    ends[1].shutdown(socket.SHUT_WR)
    with pytest.raises(ClosedWithoutReplyError, match="closed without an answer"):
        exchange(ends[0], "srvr", 5)
