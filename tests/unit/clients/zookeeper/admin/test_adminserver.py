"""Tests that an AdminServer request closes its connection, whatever the reply."""

import socket

import pytest

from zktui.clients.zookeeper.admin import adminserver


@pytest.mark.parametrize("reply", [b"", b"HTTP/1.0 200 OK\r\n\r\n{"], ids=["no reply", "truncated reply"])
def test_connection_is_closed_after_timeout(reply):
    client, server = socket.socketpair()
    with server:
        server.sendall(reply)
        # The traceback keeps the response alive, so garbage collection cannot close the socket.
        with pytest.raises(TimeoutError) as exc_info:
            adminserver._send_request(client, "stats", 0.01)
        assert client.fileno() == -1, exc_info.value
