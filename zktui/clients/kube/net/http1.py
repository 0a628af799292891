"""HTTP/1.1 request and response headers for a proxy's CONNECT, after which the connection stops speaking HTTP."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterable

LARGEST = 65536


class BrokenHead(OSError):
    """What came is no answer of HTTP/1.1."""


def left(deadline: float) -> float:
    """Seconds until then. Raises TimeoutError when there are none."""
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise TimeoutError
    return seconds


def request(first: str, fields: Iterable[tuple[str, str]]) -> bytes:
    """Raises ValueError where a line break would make one line two."""
    lines = [first, *(f"{name}: {value}" for name, value in fields)]
    if any("\r" in line or "\n" in line for line in lines):
        raise ValueError("a line break in a header")
    return ("\r\n".join(lines) + "\r\n\r\n").encode("latin-1", "replace")


def read_status(sock: socket.socket, deadline: float) -> tuple[int, str]:
    """Read a response's headers, and return its status and reason.

    Raises BrokenHead, ConnectionResetError, TimeoutError.
    """
    data = bytearray()
    while b"\r\n\r\n" not in data:
        if len(data) > LARGEST or not b"HTTP/".startswith(data[:5]):
            raise BrokenHead
        sock.settimeout(left(deadline))
        more = sock.recv(LARGEST)
        if not more:
            raise ConnectionResetError
        data += more
    first = data.partition(b"\r\n")[0].decode("latin-1")
    _, _, rest = first.partition(" ")
    code, _, reason = rest.partition(" ")
    if not (first.startswith("HTTP/") and len(code) == 3 and code.isascii() and code.isdigit()):
        raise BrokenHead
    return int(code), reason
