"""TLS to the API server, as the kubeconfig's entries of cluster and user ask for it."""

from __future__ import annotations

import os
import ssl
import tempfile
from collections.abc import Generator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NoReturn

from zktui.clients.kube.auth.exec_plugin import Credential
from zktui.clients.kube.kubeconfig.loader import Chosen
from zktui.clients.kube.net import pem
from zktui.util.errors import CredentialsRejectedError, UsageError


@dataclass(frozen=True, slots=True)
class Material:
    """All that a context is made of: connections last as long as this stays the same."""

    verified: bool
    """Whether the server must prove who it is."""
    authority: bytes
    """PEM. Empty for what this machine trusts."""
    certificate: bytes = b""
    key: bytes = field(default=b"", repr=False)


def material_of(chosen: Chosen, plugin: Credential | None) -> Material:
    """Raises CredentialsRefused when a file is not there or can't be read."""
    cluster, user, who = chosen.cluster, chosen.user, chosen.user_entry
    authority = cluster.certificate_authority_data or _content(
        cluster.certificate_authority, f"certificate-authority of {chosen.cluster_entry}"
    )
    if plugin is not None:
        certificate, key = plugin.certificate.encode(), plugin.key.encode()
    else:
        certificate = user.client_certificate_data or _content(user.client_certificate, f"client-certificate of {who}")
        key = user.client_key_data or _content(user.client_key, f"client-key of {who}") if certificate else b""
        if user.client_certificate and not certificate:
            raise CredentialsRejectedError(
                f"The client-certificate of {who} is empty: {user.client_certificate}.", _LOG_IN
            )
    return Material(not cluster.insecure_skip_tls_verify, bytes(authority), bytes(certificate), bytes(key))


def context_of(material: Material, user: str = "", cluster: str = "") -> ssl.SSLContext:
    """Raises UsageError when a certificate or key can't be used. The names are for its text."""
    from urllib3.util.ssl_ import create_urllib3_context  # noqa: PLC0415

    context = create_urllib3_context()
    context.set_alpn_protocols(["http/1.1"])
    # Python 3.13 demands extensions that many a cluster's own CA lacks; kubectl (Go) does not.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    # Go trusts whatever the kubeconfig names, an intermediate CA too; OpenSSL would go on to look for its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if not material.verified:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif material.authority:
        _trust(context, material.authority, cluster)
    else:
        context.load_default_certs()
    if material.certificate:
        _identify(context, material, user)
    return context


def _trust(context: ssl.SSLContext, authority: bytes, cluster: str) -> None:
    for certificate in pem.certificates(authority):
        with suppress(ssl.SSLError):  # the others of a bundle still count
            context.load_verify_locations(cadata=certificate.decode())
    if not context.cert_store_stats()["x509"]:
        why = f"The certificate authority of {cluster} can't be used: it holds no certificate in PEM."
        raise UsageError(why, "Correct it: nothing may stand before -----BEGIN on its line, not even a BOM.")


def _identify(context: ssl.SSLContext, material: Material, user: str) -> None:
    chain = b"".join(pem.certificates(material.certificate))
    try:
        with _file(chain) as certificate, _file(pem.private_key(material.key)) as key:
            # Without a password of ours OpenSSL would ask for one on the terminal.
            context.load_cert_chain(certificate, key, password=_no_password)
    except (ssl.SSLError, ValueError) as error:
        why = _REASONS.get(getattr(error, "reason", ""), "one of them is not PEM, or the key has a password")
        raise UsageError(f"The client certificate and key of {user} can't be used: {why}.", _LOG_IN) from None


@contextmanager
def _file(content: bytes) -> Generator[str]:
    """OpenSSL reads nothing but files: one in memory, or where there are none such, one that is gone at once."""
    if hasattr(os, "memfd_create") and Path("/proc/self/fd").is_dir():
        with open(os.memfd_create("zktui"), "wb", buffering=0) as file:  # noqa: PTH123
            try:
                file.write(content)
            except OSError as error:  # by `ulimit -f`
                why = f"There is no room for the client certificate: {error.strerror or error}."
                raise UsageError(why, "Look at ulimit -f.") from error
            yield f"/proc/self/fd/{file.fileno()}"
        return
    try:
        named = tempfile.NamedTemporaryFile(prefix="zktui-")  # noqa: SIM115  # the user's alone
        named.write(content)
        named.flush()
    except OSError as error:
        why = f"There is no temporary folder for the client certificate: {error.strerror or error}."
        raise UsageError(why, "Set TMPDIR to a folder that can be written.") from error
    with named:
        yield named.name


_REASONS = {
    "KEY_VALUES_MISMATCH": "they do not belong together",
    "EE_KEY_TOO_SMALL": "the key is too short, RSA needs 2048 bits",
}
_LOG_IN = "Log in again, or correct the kubeconfig."


def _no_password() -> NoReturn:
    raise ValueError


def _content(path: str, what: str) -> bytes:
    if not path:
        return b""
    try:
        return Path(path).read_bytes()
    except FileNotFoundError as error:
        why = f"The {what} is not there: {path}."
        raise CredentialsRejectedError(why, "Log in again, or check the file.") from error
    except OSError as error:
        why = f"The {what} can't be read: {path}: {error.strerror}."
        raise CredentialsRejectedError(why, "Check its owner and its mode.") from error
