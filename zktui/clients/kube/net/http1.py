"""HTTP/1.1 request and response headers for a proxy's CONNECT, after which the connection stops speaking HTTP."""

import socket
import time
from collections.abc import Iterable

MAX_HEADER_BYTES = 65536


class InvalidResponseError(OSError):
    """The peer's reply is not a valid response in the expected protocol."""


def get_remaining_time(deadline: float) -> float:
    """Return the seconds until a monotonic deadline. Raises `TimeoutError` if it has passed."""
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise TimeoutError
    return seconds


def encode_request(request_line: str, headers: Iterable[tuple[str, str]]) -> bytes:
    """Encode a request line and its headers. Raises `ValueError` if any of them contains a line break."""
    lines = [request_line, *(f"{name}: {value}" for name, value in headers)]
    if any("\r" in line or "\n" in line for line in lines):
        raise ValueError("a header contains a line break")
    return ("\r\n".join(lines) + "\r\n\r\n").encode("latin-1", "replace")


def read_status(sock: socket.socket, deadline: float) -> tuple[int, str]:
    """Read a response's headers, and return its status and reason.

    Raises `InvalidResponseError`, `ConnectionResetError` or `TimeoutError`.
    """
    data = bytearray()
    while b"\r\n\r\n" not in data:
        may_be_http = b"HTTP/".startswith(data[:5])
        if len(data) > MAX_HEADER_BYTES or not may_be_http:
            raise InvalidResponseError
        sock.settimeout(get_remaining_time(deadline))
        chunk = sock.recv(MAX_HEADER_BYTES)
        if not chunk:
            raise ConnectionResetError
        data += chunk

    status_line = data.partition(b"\r\n")[0].decode("latin-1")
    _, _, rest = status_line.partition(" ")
    code, _, reason = rest.partition(" ")
    is_valid_code = len(code) == 3 and code.isascii() and code.isdigit()
    if not (status_line.startswith("HTTP/") and is_valid_code):
        raise InvalidResponseError
    return int(code), reason
