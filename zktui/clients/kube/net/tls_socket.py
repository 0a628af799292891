"""A TLS socket whose failure does not break the other connections of its thread.

From OpenSSL 3.4 on, a failed system call stays in the thread's error queue, which Python does not clear. Every later
read that would block then raises that error, on any socket. See https://github.com/python/cpython/issues/148594.
"""

import ssl
from contextlib import suppress
from typing import Any


class IsolatedTlsSocket(ssl.SSLSocket):
    """For `SSLContext.sslsocket_class`. All other reads and writes call these two methods."""

    def read(self, *args: Any, **options: Any) -> bytes:
        try:
            return super().read(*args, **options)  # pyright: ignore[reportDeprecated]  # `recv` calls it
        except OSError as error:
            _clear_error_queue(error)
            raise

    def send(self, *args: Any, **options: Any) -> int:
        try:
            return super().send(*args, **options)
        except OSError as error:
            _clear_error_queue(error)
            raise


def _clear_error_queue(error: OSError) -> None:
    if isinstance(error, ssl.SSLError):
        return  # Python has cleared the queue.
    # The ssl module has no function for this, but clears the queue when it rejects a list of ciphers.
    with suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("no-such-cipher")
