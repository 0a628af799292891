"""Read the names and the dates of X.509 certificates. Signatures are not verified."""

import base64
import warnings
from collections.abc import Sequence

from msgspec import Struct
lazy from cryptography import x509


class Certificate(Struct, frozen=True):
    """An X.509 certificate. The subject and the issuer are DER, and the times are in seconds since the epoch."""

    subject: bytes
    issuer: bytes
    not_before: float
    not_after: float

    @property
    def is_self_signed(self) -> bool:
        return self.subject == self.issuer


def parse_certificate(body: str) -> Certificate:
    """Parse the base64 text between a certificate's PEM markers. Raise ValueError if it is malformed."""
    return decode_certificate(base64.b64decode(body, validate=True))


def decode_certificate(der: bytes) -> Certificate:
    """Raise ValueError if the certificate is malformed."""
    try:
        with warnings.catch_warnings(action="ignore"):  # A warning about an odd serial number would garble the screen.
            parsed = x509.load_der_x509_certificate(der)
            subject = parsed.subject.public_bytes()
            issuer = parsed.issuer.public_bytes()
    except x509.InvalidVersion as error:
        raise ValueError(str(error)) from error
    return Certificate(
        subject=subject,
        issuer=issuer,
        not_before=parsed.not_valid_before_utc.timestamp(),
        not_after=parsed.not_valid_after_utc.timestamp(),
    )


def build_chain(certificates: Sequence[Certificate]) -> list[Certificate]:
    """Return the leaf, followed by its intermediate CAs.

    A key store can list its CAs first, and can hold unrelated ones. The root is left out, because Java does not check
    the dates of a trust anchor.
    """
    issued = [certificate for certificate in certificates if not certificate.is_self_signed]
    issuers = {certificate.issuer for certificate in issued}
    leaf = next((certificate for certificate in issued if certificate.subject not in issuers), certificates[0])

    chain = [leaf]
    while parents := [parent for parent in issued if parent.subject == chain[-1].issuer and parent not in chain]:
        chain.append(parents[0])
    return chain
