"""Build certificates with chosen expiry dates, and key stores that hold them."""

from dataclasses import dataclass
from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs12

DAY = 86400


@dataclass(frozen=True)
class IssuedCertificate:
    key: ec.EllipticCurvePrivateKey
    certificate: x509.Certificate

    @property
    def pem(self) -> str:
        return self.certificate.public_bytes(Encoding.PEM).decode()

    @property
    def key_pem(self) -> str:
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()

    def to_pkcs12(self, password: str, *authorities: IssuedCertificate) -> bytes:
        encryption = serialization.BestAvailableEncryption(password.encode()) if password else NoEncryption()
        chain = [authority.certificate for authority in authorities]
        return pkcs12.serialize_key_and_certificates(b"zk", self.key, self.certificate, chain, encryption)


def issue_certificate(name: str, not_after: float, issuer: IssuedCertificate | None = None) -> IssuedCertificate:
    """Return a new certificate with its key. Without an issuer, the certificate is a self-signed CA."""
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
    builder = x509.CertificateBuilder(
        issuer_name=issuer.certificate.subject if issuer else subject,
        subject_name=subject,
        public_key=key.public_key(),
        serial_number=1,
        not_valid_before=datetime(2020, 1, 1, tzinfo=UTC),
        not_valid_after=datetime.fromtimestamp(not_after, UTC),
    ).add_extension(x509.BasicConstraints(ca=issuer is None, path_length=None), critical=True)
    return IssuedCertificate(key, builder.sign(issuer.key if issuer else key, hashes.SHA256()))
