"""PEM by Go's rules: a damaged block is skipped, where OpenSSL gives up on the whole file."""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator

_BLOCK = re.compile(rb"(?m)^-----BEGIN ([A-Z0-9 ]+)-----[ \t\r]*\n([^-]*)-----END \1-----[ \t\r]*$")


def certificates(data: bytes) -> list[bytes]:
    """Each as a block of its own, in a form that OpenSSL reads."""
    return [block for label, block in _blocks(data) if label == b"CERTIFICATE"]


def private_key(data: bytes) -> bytes:
    """The first one; empty where there is none."""
    return next((block for label, block in _blocks(data) if label.endswith(b"PRIVATE KEY")), b"")


def _blocks(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    for label, body in _BLOCK.findall(data):
        try:
            content = base64.b64decode(b"".join(body.split()), validate=True)
        except binascii.Error:
            continue
        yield label, b"-----BEGIN %b-----\n%b-----END %b-----\n" % (label, base64.encodebytes(content), label)
