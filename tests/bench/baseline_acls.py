"""A baseline that requests an ACL many times and decodes nothing, to measure the server's own time.

multiRead cannot request ACLs.

Usage: python -m tests.bench.baseline_acls HOST:PORT COUNT
"""

import socket
import struct
import sys
import time

BATCH_SIZE, GET_ACL = 400, 6


def frame(body):
    return struct.pack("!i", len(body)) + body


def round_trip(sock, request):
    """Send the request, and return the size of its reply in bytes."""
    sock.sendall(request)
    return 4 + len(sock.recv(int.from_bytes(sock.recv(4, socket.MSG_WAITALL)), socket.MSG_WAITALL))


if __name__ == "__main__":
    host, port = sys.argv[1].split(":")
    with socket.create_connection((host, int(port))) as sock:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        round_trip(sock, frame(struct.pack("!iqiq", 0, 0, 10_000, 0) + frame(bytes(16)) + b"\0"))
        request = frame(struct.pack("!ii", 1, GET_ACL) + frame(b"/"))
        size = round_trip(sock, request) * BATCH_SIZE
        sock.sendall(request * BATCH_SIZE)  # one batch ahead, so that the server never waits
        for _ in range(int(sys.argv[2]) // BATCH_SIZE):
            sock.sendall(request * BATCH_SIZE)
            remaining = size
            while remaining:
                time.sleep(0.002)  # waking the reader for each reply would slow the server
                chunk = sock.recv(remaining)
                assert chunk, "the server has closed the connection"
                remaining -= len(chunk)
