"""Parses PEM by Go's rules: a damaged block is skipped, whereas OpenSSL rejects the whole file."""

import base64
import binascii
import re
from collections.abc import Iterator

_BLOCK_PATTERN = re.compile(rb"(?m)^-----BEGIN ([A-Z0-9 ]+)-----[ \t\r]*\n([^-]*)-----END \1-----[ \t\r]*$")


def extract_certificates(data: bytes) -> list[bytes]:
    """Return each certificate as a separate PEM block, normalized so that OpenSSL accepts it."""
    return [block for label, block in _iter_blocks(data) if label == b"CERTIFICATE"]


def extract_private_key(data: bytes) -> bytes:
    """Return the first private key as a PEM block, or empty bytes if there is none."""
    return next((block for label, block in _iter_blocks(data) if label.endswith(b"PRIVATE KEY")), b"")


def _iter_blocks(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    for label, body in _BLOCK_PATTERN.findall(data):
        try:
            content = base64.b64decode(b"".join(body.split()), validate=True)
        except binascii.Error:
            continue
        yield label, b"-----BEGIN %b-----\n%b-----END %b-----\n" % (label, base64.encodebytes(content), label)
