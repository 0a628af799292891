"""Read the names and the expiry date of X.509 certificates (RFC 5280). Signatures are not verified."""

from __future__ import annotations

import base64
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime

from msgspec import Struct

_VERSION, _UTC_TIME = 0xA0, 0x17
"""These are DER tags."""


class Certificate(Struct, frozen=True):
    """The subject and the issuer are DER, and `not_after` is in seconds since the epoch."""

    subject: bytes
    issuer: bytes
    not_after: float

    @property
    def is_self_signed(self) -> bool:
        return self.subject == self.issuer


def parse_certificate(body: str) -> Certificate:
    """Parse the base64 text between a certificate's PEM markers. Raise ValueError if it is malformed."""
    [(_, signed)] = _split(base64.b64decode(body, validate=True))
    (_, content), *_ = _split(signed)
    fields = [value for tag, value in _split(content) if tag != _VERSION]
    _serial, _algorithm, issuer, validity, subject, *_ = fields
    _, (tag, not_after) = _split(validity)
    stamp = not_after.decode("ascii")
    if tag == _UTC_TIME:
        stamp = ("19" if stamp >= "50" else "20") + stamp
    return Certificate(subject, issuer, datetime.strptime(stamp, "%Y%m%d%H%M%SZ").replace(tzinfo=UTC).timestamp())


def build_chain(certificates: Sequence[Certificate]) -> list[Certificate]:
    """Return the leaf, followed by its intermediate CAs.

    A key store can list its CAs first, and can hold unrelated ones. The root is left out, because Java does not check
    the dates of a trust anchor.
    """
    issued = [certificate for certificate in certificates if not certificate.is_self_signed]
    issuers = {certificate.issuer for certificate in issued}
    chain = [next((certificate for certificate in issued if certificate.subject not in issuers), certificates[0])]
    while parents := [parent for parent in issued if parent.subject == chain[-1].issuer and parent not in chain]:
        chain.append(parents[0])
    return chain


def _split(der: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the tag and the content of each DER element."""
    while der:
        tag, length = der[:2]
        start = 2
        if length & 0x80:
            start += length & 0x7F
            length = int.from_bytes(der[2:start], "big")
        if len(der) < start + length:
            raise ValueError("truncated DER element")
        yield tag, der[start : start + length]
        der = der[start + length :]
