"""Four-letter words over TLS, and whether a port speaks it at all.

The way leads through the API server into the very pod, so no certificate is looked at: it proves nothing more.
"""

from __future__ import annotations

import socket
import ssl
import time

from zktui.clients.zookeeper.admin.four_letter import MAX_REPLY, NoAnswer, is_nobody, line_of
from zktui.core.interfaces import DialError


class NoTls(Exception):
    """What answers there does not speak it, or nothing has answered so far as to tell."""


class CertificateWanted(Exception):
    """It speaks TLS, and not with us."""


def exchange(sock: socket.socket, word: str, timeout: float) -> str:
    """Put one word on a connection that stands, and close it. Blocks for `timeout` seconds at most.

    Raises NoTls, CertificateWanted, NoAnswer where the word got through and no answer came, and DialError where nobody
    listens.
    """
    deadline = time.monotonic() + timeout
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    coming, going = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(coming, going)
    spoke = False
    reply = bytearray()
    with sock:
        try:
            while True:
                try:
                    if not spoke:
                        tls.do_handshake()
                        tls.write(word.encode("ascii"))
                        spoke = True
                    while part := tls.read(65536):
                        reply += part
                    break
                except ssl.SSLWantReadError:
                    pass
                if len(reply) > MAX_REPLY:
                    break
                sock.settimeout(max(0.001, deadline - time.monotonic()))
                if going.pending:
                    sock.sendall(going.read())
                if not (came := sock.recv(65536)):
                    break
                coming.write(came)
        except ssl.SSLError as error:
            if not reply:
                raise (NoTls if _is_plain(error) else CertificateWanted)(line_of(error)) from error
        except TimeoutError as error:
            raise (NoAnswer if spoke else NoTls)(f"no answer in {timeout:g} s") from error
        except OSError as error:
            if is_nobody(line_of(error)):
                raise DialError(error.errno, "connection refused") from error
            raise (CertificateWanted if spoke else NoTls)(line_of(error)) from error
    if not reply:
        # By TLS 1.3 a server looks at the client's certificate when the client takes the handshake for done.
        raise (CertificateWanted if spoke else NoTls)("the connection was closed without an answer")
    return reply.decode("utf-8", "replace")


def _is_plain(error: ssl.SSLError) -> bool:
    return error.reason in ("WRONG_VERSION_NUMBER", "UNEXPECTED_MESSAGE", "PACKET_LENGTH_TOO_LONG", "HTTP_REQUEST")
