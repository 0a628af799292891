"""TLS for client sessions, on top of any `Dialer`."""

import copy
import socket
import ssl
from collections.abc import Callable
from contextlib import nullcontext
from typing import cast

from zktui.core.interfaces import Dialer, DialError
from zktui.core.interfaces.znodes import ConnectionLostError, TlsFiles
from zktui.core.kube.objects import PodKey
from zktui.util.pem_files import copy_pem_file, load_certificate


class _TlsSocket(ssl.SSLSocket):
    """A TLS socket that also closes the socket whose descriptor it took over, so that its slot is released."""

    plain: socket.socket | None = None

    def close(self) -> None:
        super().close()
        if self.plain is not None:
            self.plain.close()


class TlsDialer:
    """A `Dialer` wrapper that adds TLS.

    For a direct address, the server's certificate must match the host name. A port-forward always ends in the intended
    pod, whose certificate may name anything, so it only has to be signed by the given CA, if there is one.

    Raises `ConnectionLostError` if the client's certificate files cannot be used.
    """

    def __init__(self, dialer: Dialer, tls: TlsFiles, get_hostname: Callable[[PodKey], str] | None = None) -> None:
        self._dialer = dialer
        self._get_hostname = get_hostname
        try:
            with copy_pem_file(tls.ca) if tls.ca else nullcontext() as authority:
                self._context = ssl.create_default_context(cafile=authority)
            if tls.cert:
                load_certificate(self._context, tls.cert, tls.key, lambda: tls.password)
        except (OSError, ValueError) as error:  # The file is not PEM, or the password is wrong.
            reason = getattr(error, "reason", None) or getattr(error, "strerror", None) or error
            raise ConnectionLostError(f"cannot load the TLS certificates: {reason}") from None

        self._context.sslsocket_class = _TlsSocket
        if get_hostname is None:
            self._context.check_hostname = False
            if not tls.ca:
                self._context.verify_mode = ssl.CERT_NONE

    def over(self, dialer: Dialer) -> TlsDialer:
        """Return a dialer with the same certificates on top of another one."""
        other = copy.copy(self)
        other._dialer = dialer
        return other

    def dial(self, pod: PodKey, port: int, timeout: float) -> socket.socket:
        plain = self._dialer.dial(pod, port, timeout)
        try:
            plain.settimeout(timeout)
            hostname = self._get_hostname(pod) if self._get_hostname else None
            tls = self._context.wrap_socket(plain, server_hostname=hostname)
        except ssl.SSLCertVerificationError as error:
            plain.close()
            raise DialError(0, f"cannot verify the TLS certificate: {error.verify_message}") from error
        except (OSError, ValueError) as error:
            plain.close()
            reason = getattr(error, "reason", "") or str(error)
            raise DialError(0, f"TLS handshake failed: {reason}") from error
        cast("_TlsSocket", tls).plain = plain
        return tls
