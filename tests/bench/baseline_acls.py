"""Asks a server for an ACL many times and decodes nothing: what the server needs. multiRead can't ask for ACLs.

python -m tests.bench.baseline_acls HOST:PORT COUNT
"""

import socket
import struct
import sys
import time

TOGETHER, GET_ACL = 400, 6


def framed(body):
    return struct.pack("!i", len(body)) + body


def ask(sock, request):
    """The size of its answer."""
    sock.sendall(request)
    return 4 + len(sock.recv(int.from_bytes(sock.recv(4, socket.MSG_WAITALL)), socket.MSG_WAITALL))


if __name__ == "__main__":
    host, port = sys.argv[1].split(":")
    with socket.create_connection((host, int(port))) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        ask(sock, framed(struct.pack("!iqiq", 0, 0, 10_000, 0) + framed(bytes(16)) + b"\0"))
        request = framed(struct.pack("!ii", 1, GET_ACL) + framed(b"/"))
        size = ask(sock, request) * TOGETHER
        sock.sendall(request * TOGETHER)  # one batch ahead, so that the server never waits
        for _ in range(int(sys.argv[2]) // TOGETHER):
            sock.sendall(request * TOGETHER)
            left = size
            while left:
                time.sleep(0.002)  # to wake a reader for each answer would slow the server
                came = sock.recv(left)
                assert came, "the server has closed the connection"
                left -= len(came)
