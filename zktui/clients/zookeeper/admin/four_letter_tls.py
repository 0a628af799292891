"""Sends four-letter words over TLS, and detects whether a port speaks TLS.

The tunnel leads through the API server into the pod itself. The server's certificate would prove nothing more, so it is
not verified.
"""

import socket
import ssl
import time

from zktui.clients.zookeeper.admin.four_letter import (
    MAX_REPLY_BYTES,
    NoReplyError,
    describe_error,
)
from zktui.clients.zookeeper.connection.failures import get_port_failure
from zktui.core.interfaces.zookeeper import PortFailure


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
    query = _TlsQuery(word)
    with sock:
        try:
            query.run(sock, deadline)
        except ssl.SSLError as error:
            if not query.reply:
                error_type = NoTlsError if _is_plaintext_error(error) else ClientCertRequiredError
                raise error_type(describe_error(error)) from error
        except TimeoutError as error:
            error_type = NoReplyError if query.word_sent else NoTlsError
            raise error_type(f"no response in {timeout:g}s") from error
        except OSError as error:
            if get_port_failure(error) is PortFailure.REFUSED:
                raise
            raise query.make_closed_error(describe_error(error)) from error

    if not query.reply:
        raise query.make_closed_error("connection closed without a response")
    return query.reply.decode("utf-8", "replace")


class _TlsQuery:
    """One handshake, word and reply. After an error, its attributes show how far it got."""

    def __init__(self, word: str) -> None:
        self.word_sent = False
        self.reply = bytearray()
        self._word = word

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing)

    def run(self, sock: socket.socket, deadline: float) -> None:
        """Move bytes between TLS and the socket, until the reply ends or is too large. Raises `OSError`."""
        while not self._advance() and len(self.reply) <= MAX_REPLY_BYTES:
            sock.settimeout(max(0.001, deadline - time.monotonic()))
            if self._outgoing.pending:
                sock.sendall(self._outgoing.read())
            received = sock.recv(65536)
            if not received:
                return
            self._incoming.write(received)

    def make_closed_error(self, message: str) -> Exception:
        # In TLS 1.3 the server checks the client's certificate only after the client considers the handshake complete.
        return ClientCertRequiredError(message) if self.word_sent else NoTlsError(message)

    def _advance(self) -> bool:
        """Process the bytes that have arrived, and return whether the reply has ended."""
        try:
            if not self.word_sent:
                self._tls.do_handshake()
                self._tls.write(self._word.encode("ascii"))
                self.word_sent = True
            while chunk := self._tls.read(65536):
                self.reply += chunk
        except ssl.SSLWantReadError:
            return False
        return True


def _is_plaintext_error(error: ssl.SSLError) -> bool:
    return error.reason in ("WRONG_VERSION_NUMBER", "UNEXPECTED_MESSAGE", "PACKET_LENGTH_TOO_LONG", "HTTP_REQUEST")
