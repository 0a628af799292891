"""What the kubeconfig's entry of a user grants, as the Authorization of a request. No error tells a value of it."""

from __future__ import annotations

import base64
import re
import time
from pathlib import Path

from zktui.clients.kube.auth import exec_plugin
from zktui.clients.kube.kubeconfig.loader import Chosen
from zktui.clients.kube.kubeconfig.schema import User
from zktui.util.errors import CredentialsRejectedError
from zktui.util.redact import register_secrets

READ_AGAIN = 60.0
"""Seconds after which a token file is read again: kubelets renew a service account's token there."""
_LEGAL = frozenset(b"!#$&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")


class Credentials:
    """Those of one user, loaded once, in client-go's order: what stands in the entry goes before a plugin's, which is
    not even run then.

    Raises UsageError, or CredentialsRefused when there are none to be had.
    """

    def __init__(self, chosen: Chosen, *, foreground: bool, early: float) -> None:
        """`foreground`: a plugin may use the terminal. `early`: seconds before its end at which a login is renewed."""
        self._who = chosen.user_entry
        self._user = user = chosen.user
        self._read_at = float("-inf")
        self._token = ""
        self.plugin: exec_plugin.Credential | None = None
        """What the exec plugin gave, if it was asked."""
        self.expires_at: float | None = None
        """Seconds since the epoch; None where nothing tells."""
        register_secrets(user.token, user.password)
        self._secure = chosen.secure
        own = bool(user.token or user.token_file or user.username)
        if self._secure and user.auth_provider is not None:
            from zktui.clients.kube.auth import oidc  # noqa: PLC0415 - rare

            oidc.check(user.auth_provider, self._who)
            if not own:
                self._token, self.expires_at = oidc.login(chosen, user.auth_provider, early)
        elif (
            self._secure
            and not own
            and user.exec is not None
            and not (user.client_certificate or user.client_certificate_data)
        ):
            self.plugin = exec_plugin.run(chosen, user.exec, foreground=foreground)
            self._token, self.expires_at = self.plugin.token, self.plugin.expires_at
        self.headers()

    def headers(self) -> list[tuple[str, str]]:
        """Who asks, and as whom; nobody for whom a certificate, or nothing, speaks.

        Raises CredentialsRefused when it can't be renewed.
        """
        found = _impersonation(self._user)
        if value := self._authorization():
            found.append(("Authorization", value))
        return [(name, self._sendable(name, value)) for name, value in found]

    def _authorization(self) -> str:
        user = self._user
        if not self._secure:
            return ""
        if user.token_file:
            return f"Bearer {self._from_file(user.token_file)}"
        if token := user.token or self._token:
            return f"Bearer {token}"
        if user.username:
            return f"Basic {base64.b64encode(f'{user.username}:{user.password}'.encode()).decode()}"
        return ""

    def _sendable(self, name: str, value: str) -> str:
        """UTF-8, in the form that http.client sends unchanged."""
        if re.search(r"[\x00-\x08\x0a-\x1f\x7f]", value):
            what = "token" if name == "Authorization" else name
            why = f"The {what} of {self._who} has a line break or another control character."
            raise CredentialsRejectedError(why, "Log in again, or correct the kubeconfig.")
        return value.encode("utf-8", "surrogateescape").decode("latin-1")

    @property
    def _check_file(self) -> str:
        return f"Log in again, or check tokenFile of {self._who}."

    def _from_file(self, path: str) -> str:
        """The file's token, or while there is none, the last one: the server says when that is over."""
        if time.monotonic() - self._read_at < READ_AGAIN:
            return self._token
        last = self._token or self._user.token
        try:
            token = Path(path).read_text(encoding="utf-8").strip()
        except (OSError, ValueError) as error:
            if last:
                return last
            why = error.strerror if isinstance(error, OSError) else "it holds no text"
            raise CredentialsRejectedError(f"The token file {path} can't be read: {why}.", self._check_file) from None
        if not token:
            if last:
                return last
            raise CredentialsRejectedError(f"The token file {path} is empty.", self._check_file)
        register_secrets(token)
        self._token, self._read_at = token, time.monotonic()
        return token


def _impersonation(user: User) -> list[tuple[str, str]]:
    """kubectl's `as`: left out, the request would be the user's own."""
    if not user.as_user:
        return []
    found = [("Impersonate-User", user.as_user)]
    if user.as_uid:
        found.append(("Impersonate-Uid", user.as_uid))
    found += [("Impersonate-Group", group) for group in user.as_groups]
    for key, values in user.as_user_extra.items():
        name = "".join(chr(byte) if byte in _LEGAL else f"%{byte:02X}" for byte in key.encode())
        found += [(f"Impersonate-Extra-{name}", value) for value in values]
    return found
