"""Throwaway TLS certificates for the demo cluster. kubectl sends a token only over TLS.

Keys are P-256 and are generated for each run.
"""

import base64
import ipaddress
import ssl
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs12
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

VALIDITY = timedelta(days=30)
MAX_CLOCK_SKEW = timedelta(hours=1)
CA_NAME = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "zktui demo")])
MEMBER_NAME = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "zktui demo member")])


def _generate_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP256R1())


def _build_certificate(
    key: ec.EllipticCurvePrivateKey, hosts: Sequence[str], ca_key: ec.EllipticCurvePrivateKey | None = None
) -> str:
    """Return a PEM certificate for these DNS names and IP addresses. Without `ca_key` it is a self-signed CA."""
    now = datetime.now(UTC)
    is_ca = ca_key is None
    key_usage = x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=is_ca,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    extended_key_usage = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])
    # A host can come from the user's zoo.cfg, and X.509 allows only ASCII in DNS names.
    alternative_names = x509.SubjectAlternativeName(_parse_host(host) for host in hosts if host.isascii())
    builder = (
        x509.CertificateBuilder()
        .serial_number(x509.random_serial_number())
        .issuer_name(CA_NAME)
        .subject_name(CA_NAME if is_ca else MEMBER_NAME)
        .not_valid_before(now - MAX_CLOCK_SKEW)
        .not_valid_after(now + VALIDITY)
        .public_key(key.public_key())
        .add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
        .add_extension(key_usage, critical=True)
        .add_extension(extended_key_usage, critical=False)
        .add_extension(alternative_names, critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    if ca_key is not None:
        ca_key_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key())
        builder = builder.add_extension(ca_key_id, critical=False)
    return builder.sign(ca_key or key, hashes.SHA256()).public_bytes(Encoding.PEM).decode()


def _parse_host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _encode_key(key: ec.EllipticCurvePrivateKey) -> str:
    """Return the key as PKCS #8 PEM, the only format that Java reads."""
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def read_pkcs12_certificates(store: bytes, password: bytes) -> str:
    """Return the certificates of a PKCS12 key store as PEM. Raise ValueError for another format or a wrong password."""
    _, leaf, others = pkcs12.load_key_and_certificates(store, password or None)
    return "".join(certificate.public_bytes(Encoding.PEM).decode() for certificate in (leaf, *others) if certificate)


@dataclass(frozen=True)
class KeyPair:
    """A certificate and its key, both as PEM."""

    certificate: str
    key: str

    @classmethod
    def create_self_signed(cls, address: str) -> KeyPair:
        """Create a self-signed certificate for `address` and `localhost`."""
        key = _generate_key()
        return cls(_build_certificate(key, [address, "localhost"]), _encode_key(key))

    def to_base64(self) -> str:
        """Encode the certificate for a kubeconfig's `certificate-authority-data`."""
        return base64.b64encode(self.certificate.encode()).decode()

    def create_server_context(self) -> ssl.SSLContext:
        """Create a server-side TLS context with this certificate and key."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        with tempfile.TemporaryDirectory() as temp_dir:
            # TemporaryDirectory creates a directory that only its owner can enter.
            path = Path(temp_dir, "server.pem")
            path.write_text(self.key + self.certificate)
            context.load_cert_chain(path)
        return context


class CertificateAuthority:
    """A certificate authority for mutual TLS. `certificate` is its own certificate, as PEM."""

    def __init__(self) -> None:
        self._key = _generate_key()
        self.certificate = _build_certificate(self._key, ["localhost"])

    def issue(self, hosts: Sequence[str]) -> KeyPair:
        """Issue a server and client certificate for these DNS names and IP addresses."""
        key = _generate_key()
        return KeyPair(_build_certificate(key, hosts, self._key), _encode_key(key))
