"""Sends four-letter words over TLS, and detects whether a port speaks TLS.

The tunnel leads through the API server into the pod itself. The server's certificate would prove nothing more, so it is
not verified.
"""

from __future__ import annotations

import socket
import ssl
import time

from zktui.clients.zookeeper.admin.four_letter import (
    MAX_REPLY_BYTES,
    NoReplyError,
    describe_error,
)
from zktui.clients.zookeeper.connection.counted_socket import is_connection_refused
from zktui.core.interfaces import DialError


class NoTlsError(Exception):
    """The port does not speak TLS, or the handshake did not get far enough to show that it does."""


class ClientCertRequiredError(Exception):
    """The port speaks TLS, but rejects a client without a certificate."""


def exchange(sock: socket.socket, word: str, timeout: float) -> str:
    """Send one word on an open connection, return the reply, and close it. Blocks for at most `timeout` seconds.

    Raises `NoTlsError`, `ClientCertRequiredError`, `NoReplyError` if the word was delivered but not answered, and
    `DialError` if nothing listens.
    """
    deadline = time.monotonic() + timeout
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing)
    word_sent = False
    reply = bytearray()
    with sock:
        try:
            while True:
                try:
                    if not word_sent:
                        tls.do_handshake()
                        tls.write(word.encode("ascii"))
                        word_sent = True
                    while chunk := tls.read(65536):
                        reply += chunk
                    break
                except ssl.SSLWantReadError:
                    pass
                if len(reply) > MAX_REPLY_BYTES:
                    break
                sock.settimeout(max(0.001, deadline - time.monotonic()))
                if outgoing.pending:
                    sock.sendall(outgoing.read())
                if not (received := sock.recv(65536)):
                    break
                incoming.write(received)
        except ssl.SSLError as error:
            if not reply:
                error_type = NoTlsError if _is_plaintext_error(error) else ClientCertRequiredError
                raise error_type(describe_error(error)) from error
        except TimeoutError as error:
            raise (NoReplyError if word_sent else NoTlsError)(f"no response in {timeout:g}s") from error
        except OSError as error:
            if is_connection_refused(describe_error(error)):
                raise DialError(error.errno, "connection refused") from error
            raise (ClientCertRequiredError if word_sent else NoTlsError)(describe_error(error)) from error
    if not reply:
        # In TLS 1.3 the server checks the client's certificate only after the client considers the handshake complete.
        raise (ClientCertRequiredError if word_sent else NoTlsError)("connection closed without a response")
    return reply.decode("utf-8", "replace")


def _is_plaintext_error(error: ssl.SSLError) -> bool:
    return error.reason in ("WRONG_VERSION_NUMBER", "UNEXPECTED_MESSAGE", "PACKET_LENGTH_TOO_LONG", "HTTP_REQUEST")
