"""Reads a server's certificate from the first half of a TLS handshake.

Most servers require a client certificate. If a handshake is finished without one, they log an exception that cannot be
told from that of a real client. zktui therefore hangs up once it has the certificate, which a server logs as it does a
TCP probe.
"""

import socket
import ssl
import time

_MAX_BYTES = 256 * 1024
_RECORD_HEADER_SIZE = 5
_MESSAGE_HEADER_SIZE = 4
_HANDSHAKE_RECORD = 22
_CERTIFICATE_MESSAGE = 11
_SERVER_HELLO_DONE_MESSAGE = 14


def receive_certificate(sock: socket.socket, timeout: float) -> bytes:
    """Return the server's own certificate as DER, unverified. Blocks for at most `timeout` seconds. Raises OSError."""
    deadline = time.monotonic() + timeout
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")  # Nothing secret is sent, and Python's list lacks old servers' ciphers.
    incoming = ssl.MemoryBIO()
    outgoing = ssl.MemoryBIO()
    tls = context.wrap_bio(incoming, outgoing)

    received = b""
    while len(received) <= _MAX_BYTES:
        if (certificate := _find_plaintext_certificate(received) or _advance(tls)) is not None:
            return certificate
        sock.settimeout(max(0.001, deadline - time.monotonic()))
        if outgoing.pending:
            sock.sendall(outgoing.read())
        chunk = sock.recv(65536)
        if not chunk:
            raise ConnectionError("the server closed the connection")
        received += chunk
        incoming.write(chunk)
    raise ConnectionError("the server sent no certificate")


def _advance(tls: ssl.SSLObject) -> bytes | None:
    """Return the certificate of TLS 1.3, in which the client is done before it has sent its last messages."""
    try:
        tls.do_handshake()
    except ssl.SSLWantReadError:
        return None
    return tls.getpeercert(binary_form=True)


def _find_plaintext_certificate(received: bytes) -> bytes | None:
    """Return the certificate of TLS 1.2, which `ssl` would reveal only after the server has accepted the client.

    It is returned once the server waits for the client, because unread data would turn the close into a reset.
    """
    messages = dict(_split(_join_handshake_records(received), _MESSAGE_HEADER_SIZE, length_size=3))
    if _SERVER_HELLO_DONE_MESSAGE not in messages or _CERTIFICATE_MESSAGE not in messages:
        return None
    chain = messages[_CERTIFICATE_MESSAGE][3:]  # The chain and each of its entries begin with a length of three bytes.
    return chain[3 : 3 + int.from_bytes(chain[:3])]


def _join_handshake_records(received: bytes) -> bytes:
    records = _split(received, _RECORD_HEADER_SIZE, length_size=2)
    return b"".join(body for kind, body in records if kind == _HANDSHAKE_RECORD)


def _split(data: bytes, header_size: int, length_size: int) -> list[tuple[int, bytes]]:
    """Return the type and the body of each complete item. A header begins with the type, and ends with the length."""
    items: list[tuple[int, bytes]] = []
    start = 0
    while (body_start := start + header_size) <= len(data):
        end = body_start + int.from_bytes(data[body_start - length_size : body_start])
        if end > len(data):
            break
        items.append((data[start], data[body_start:end]))
        start = end
    return items
