"""Builds the TLS context for the API server from the kubeconfig's cluster and user entries."""

import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NoReturn

lazy from urllib3.util.ssl_ import create_urllib3_context

from zktui.clients.kube.auth.exec_plugin import PluginCredential
from zktui.clients.kube.kubeconfig.loader import ResolvedContext
from zktui.clients.kube.net import pem
from zktui.clients.kube.net.tls_socket import IsolatedTlsSocket
from zktui.util.bounded_read import MAX_CREDENTIAL_BYTES, read_file
from zktui.util.errors import CredentialsRejectedError, UsageError
from zktui.util.pem_files import as_temp_file


@dataclass(frozen=True, slots=True)
class TlsMaterial:
    """All inputs of a TLS context. Connections are reused for as long as these stay the same."""

    verify: bool
    """Whether the server's certificate is verified."""
    ca_bundle: bytes
    """The CA certificates in PEM format. If empty, the system's trust store is used."""
    certificate: bytes = b""
    key: bytes = field(default=b"", repr=False)


def load_tls_material(context: ResolvedContext, plugin_credential: PluginCredential | None) -> TlsMaterial:
    """Load the CA, client certificate and key. Raises `CredentialsRejectedError` if a file is missing or unreadable."""
    cluster = context.cluster
    ca_bundle = cluster.certificate_authority_data or _read_file(
        cluster.certificate_authority, f"certificate-authority of {context.cluster_label}"
    )
    if plugin_credential is not None:
        certificate = plugin_credential.certificate.encode()
        key = plugin_credential.key.encode()
    else:
        certificate, key = _read_certificate_and_key(context)
    return TlsMaterial(
        verify=not cluster.insecure_skip_tls_verify,
        ca_bundle=bytes(ca_bundle),
        certificate=bytes(certificate),
        key=bytes(key),
    )


def _read_certificate_and_key(context: ResolvedContext) -> tuple[bytes, bytes]:
    """Return the user entry's client certificate and key. Both are empty if it has no certificate."""
    user = context.user
    label = context.user_label
    certificate = user.client_certificate_data or _read_file(user.client_certificate, f"client-certificate of {label}")
    if certificate:
        key = user.client_key_data or _read_file(user.client_key, f"client-key of {label}")
        return certificate, key
    if user.client_certificate:
        reason = f"The client-certificate of {label} is empty: {user.client_certificate}."
        raise CredentialsRejectedError(reason, _LOGIN_HINT)
    return b"", b""


def create_ssl_context(material: TlsMaterial, user_label: str = "", cluster_label: str = "") -> ssl.SSLContext:
    """Create the TLS context. Raises `UsageError`, naming the given labels, if a certificate or key is unusable."""
    context = create_urllib3_context()
    context.sslsocket_class = IsolatedTlsSocket
    context.set_alpn_protocols(["http/1.1"])
    # By default, Python requires extensions that many cluster CAs lack. kubectl (Go) does not.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    # Go trusts any CA in the kubeconfig, even an intermediate one. OpenSSL would otherwise look for its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN

    if not material.verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif material.ca_bundle:
        _load_ca_bundle(context, material.ca_bundle, cluster_label)
    else:
        context.load_default_certs()
    if material.certificate:
        _load_client_certificate(context, material, user_label)
    return context


def _load_ca_bundle(context: ssl.SSLContext, ca_bundle: bytes, cluster_label: str) -> None:
    for certificate in pem.extract_certificates(ca_bundle):
        with suppress(ssl.SSLError):  # the bundle's other certificates are still used
            context.load_verify_locations(cadata=certificate.decode())
    if not context.cert_store_stats()["x509"]:
        reason = f"The certificate authority of {cluster_label} contains no PEM certificate."
        raise UsageError(reason, "Check that -----BEGIN starts its line, without spaces or a byte-order mark.")


def _load_client_certificate(context: ssl.SSLContext, material: TlsMaterial, user_label: str) -> None:
    chain = b"".join(pem.extract_certificates(material.certificate))
    try:
        with as_temp_file(chain) as certificate, as_temp_file(pem.extract_private_key(material.key)) as key:
            # Without a password callback, OpenSSL would prompt on the terminal.
            context.load_cert_chain(certificate, key, password=_refuse_password)
    except (ssl.SSLError, ValueError) as error:
        code = getattr(error, "reason", "")
        reason = _SSL_ERROR_REASONS.get(code, "invalid PEM data, or the key is encrypted")
        message = f"Cannot load the client certificate and key of {user_label}: {reason}."
        raise UsageError(message, _LOGIN_HINT) from None


_SSL_ERROR_REASONS = {
    "KEY_VALUES_MISMATCH": "the key does not match the certificate",
    "EE_KEY_TOO_SMALL": "the key is too short (RSA needs 2048 bits)",
}
_LOGIN_HINT = "Log in again, or fix the kubeconfig."


def _refuse_password() -> NoReturn:
    raise ValueError


def _read_file(path: str, label: str) -> bytes:
    if not path:
        return b""
    try:
        return read_file(path, MAX_CREDENTIAL_BYTES)
    except FileNotFoundError as error:
        reason = f"The {label} does not exist: {path}."
        raise CredentialsRejectedError(reason, "Log in again, or check the path.") from error
    except OSError as error:
        reason = f"Cannot read the {label}: {path}: {error.strerror}."
        denied = isinstance(error, PermissionError)
        hint = "Check the file's owner and permissions." if denied else "Check the path in the kubeconfig."
        raise CredentialsRejectedError(reason, hint) from error
