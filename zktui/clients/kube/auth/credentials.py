"""Turns a kubeconfig user entry into request headers. Error messages never include its secrets."""

import base64
import re
import time

from zktui.clients.kube.auth import exec_plugin
from zktui.clients.kube.kubeconfig.loader import ResolvedContext
from zktui.clients.kube.kubeconfig.schema import UserEntry
from zktui.util.bounded_read import MAX_CREDENTIAL_BYTES, read_file
from zktui.util.errors import CredentialsRejectedError
from zktui.util.redact import register_secrets
lazy from zktui.clients.kube.auth import oidc

TOKEN_FILE_TTL = 60.0
"""Seconds after which a token file is read again. The kubelet rotates service account tokens in place."""
_HEADER_NAME_BYTES = frozenset(b"!#$&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")


class Credentials:
    """The credentials of one kubeconfig user, loaded once with client-go's precedence.

    Credentials in the entry itself take priority over an exec plugin, which is then not run. Raises `UsageError`, or
    `CredentialsRejectedError` if no credentials can be obtained.
    """

    def __init__(self, context: ResolvedContext, *, foreground: bool, refresh_margin: float) -> None:
        """With `foreground`, a plugin may use the terminal. `refresh_margin` is how many seconds early to renew."""
        self._user_label = context.user_label
        self._user = context.user
        self._read_at = float("-inf")
        self._token = ""
        self.plugin_credential: exec_plugin.PluginCredential | None = None
        """The exec plugin's result, if it was run."""
        self.expires_at: float | None = None
        """The expiry in seconds since the epoch, or None if it is unknown."""
        register_secrets(context.user.token, context.user.password)
        self._secure = context.uses_tls
        if self._secure:
            self._log_in(context, foreground=foreground, refresh_margin=refresh_margin)
        self.build_headers()  # Fail now if the token is unusable.

    def _log_in(self, context: ResolvedContext, *, foreground: bool, refresh_margin: float) -> None:
        """Get credentials from the auth-provider or the exec plugin, unless the user entry has its own."""
        user = context.user
        has_static_login = bool(user.token or user.token_file or user.username)
        has_certificate = bool(user.client_certificate or user.client_certificate_data)
        if user.auth_provider is not None:
            oidc.validate_provider(user.auth_provider, self._user_label)
            if not has_static_login:
                self._token, self.expires_at = oidc.get_id_token(context, user.auth_provider, refresh_margin)
        elif user.exec is not None and not has_static_login and not has_certificate:
            self.plugin_credential = exec_plugin.run_plugin(context, user.exec, foreground=foreground)
            self._token = self.plugin_credential.token
            self.expires_at = self.plugin_credential.expires_at

    def build_headers(self) -> list[tuple[str, str]]:
        """Return the impersonation and Authorization headers. Certificate and anonymous users have no Authorization.

        Raises `CredentialsRejectedError` if the token cannot be renewed.
        """
        headers = _build_impersonation_headers(self._user)
        if value := self._build_authorization():
            headers.append(("Authorization", value))
        return [(name, self._encode_header(name, value)) for name, value in headers]

    def _build_authorization(self) -> str:
        user = self._user
        if not self._secure:
            return ""
        if user.token_file:
            return f"Bearer {self._read_token_file(user.token_file)}"
        if token := user.token or self._token:
            return f"Bearer {token}"
        if user.username:
            login = f"{user.username}:{user.password}".encode()
            return "Basic " + base64.b64encode(login).decode()
        return ""

    def _encode_header(self, name: str, value: str) -> str:
        """Validate a header value and encode it as UTF-8, in the form that http.client sends unchanged."""
        if re.search(r"[\x00-\x08\x0a-\x1f\x7f]", value):
            label = "token" if name == "Authorization" else name
            reason = f"The {label} of {self._user_label} contains a line break or another control character."
            raise CredentialsRejectedError(reason, "Log in again, or fix the kubeconfig.")
        return value.encode("utf-8", "surrogateescape").decode("latin-1")

    @property
    def _token_file_hint(self) -> str:
        return f"Log in again, or check the tokenFile of {self._user_label}."

    def _read_token_file(self, path: str) -> str:
        """Return the file's token. If it is unreadable or empty, return the last token and let the server reject it."""
        if time.monotonic() - self._read_at < TOKEN_FILE_TTL:
            return self._token

        last_token = self._token or self._user.token
        try:
            token = read_file(path, MAX_CREDENTIAL_BYTES).decode().strip()
        except (OSError, ValueError) as error:
            if last_token:
                return last_token
            reason = error.strerror if isinstance(error, OSError) else "not UTF-8 text"
            raise CredentialsRejectedError(
                f"Cannot read the token file {path}: {reason}.", self._token_file_hint
            ) from None
        if not token:
            if last_token:
                return last_token
            raise CredentialsRejectedError(f"The token file {path} is empty.", self._token_file_hint)

        register_secrets(token)
        self._token = token
        self._read_at = time.monotonic()
        return token


def _build_impersonation_headers(user: UserEntry) -> list[tuple[str, str]]:
    """Return the headers for kubectl's `as` settings. Without them, requests run under the user's own identity."""
    if not user.as_user:
        return []
    headers = [("Impersonate-User", user.as_user)]
    if user.as_uid:
        headers.append(("Impersonate-Uid", user.as_uid))
    headers += [("Impersonate-Group", group) for group in user.as_groups]
    for key, values in user.as_user_extra.items():
        name = _escape_header_name(key)
        headers += [(f"Impersonate-Extra-{name}", value) for value in values]
    return headers


def _escape_header_name(text: str) -> str:
    """Percent-encode the bytes that a header name cannot hold."""
    return "".join(chr(byte) if byte in _HEADER_NAME_BYTES else f"%{byte:02X}" for byte in text.encode())
