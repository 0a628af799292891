"""Builds the credentials of `zktui znode`.

A password is never a command-line argument, because every user of the machine can read those.
"""

import codecs
import getpass
import os
import re
import sys
from pathlib import Path

from zktui.core.interfaces.znodes import PASSWORD_ENV_VAR, ClientCredentials, Login, TlsFiles
from zktui.util.bounded_read import MAX_CREDENTIAL_BYTES, read_file
from zktui.util.errors import UsageError
from zktui.util.text import format_size

KEY_PASSWORD_VARIABLE = "ZKTUI_KEY_PASSWORD"  # noqa: S105
AUTH_SCHEMES = ("digest", "sasl")
PASSWORD_FILE_LIMIT = 64 << 10
"""The number of bytes of a password file within which its first line must end."""


def build_credentials(
    auth: str, password_file: str, tls: bool, ca: str, cert: str, key: str, port: int | None
) -> ClientCredentials:
    """Build the credentials from the flags. Raises UsageError."""
    if key and not cert:
        raise UsageError("--tls-key needs a certificate.", "Add --tls-cert.")
    for name in filter(None, (ca, cert, key)):
        if not os.access(name, os.R_OK):
            raise UsageError(f"Cannot read {name}.")

    key_password = _read_key_password(key or cert) if cert else ""
    tls_files = TlsFiles(ca, cert, key, key_password) if tls or ca or cert else None
    login = _build_login(auth, password_file) if auth else None
    return ClientCredentials(login, tls_files, port)


def _build_login(auth: str, password_file: str) -> Login:
    scheme, colon, user = auth.partition(":")
    if scheme not in AUTH_SCHEMES or not colon or not user:
        raise UsageError("--auth must be digest:USER or sasl:USER.")
    if ":" in user:
        reason = "--auth must not contain a password. Other users of this machine could read it."
        raise UsageError(reason, f"Use --password-file, {PASSWORD_ENV_VAR} or the prompt.")
    return Login(scheme, user, _read_password(password_file, user))


def _read_key_password(file: str) -> str:
    """Return the key's password from the environment, or prompt for it if the key is encrypted."""
    if (password := os.environ.get(KEY_PASSWORD_VARIABLE)) is not None:
        return password
    try:
        key = read_file(file, MAX_CREDENTIAL_BYTES)
    except OSError as error:
        raise UsageError(f"Cannot read {file}: {error.strerror}. Nothing was changed.", "Check the path.") from None
    if b"ENCRYPTED" not in key:
        return ""
    if not sys.stdin.isatty():
        raise UsageError(f"The key in {file} is encrypted.", f"Set {KEY_PASSWORD_VARIABLE}.")
    return getpass.getpass(f"Password for {file}: ")


def _read_password(file: str, user: str) -> str:
    if file:
        return _read_password_file(file)
    if (password := os.environ.get(PASSWORD_ENV_VAR)) is not None:
        return password
    if not sys.stdin.isatty():
        raise UsageError(f"No password was given for {user}.", f"Use --password-file, or set {PASSWORD_ENV_VAR}.")
    return getpass.getpass(f"Password for {user}: ")


def _read_password_file(file: str) -> str:
    """Return the first line of a file or pipe that holds UTF-8, or UTF-16 with a byte-order mark. Raises UsageError."""

    def build_error(problem: str, remedy: str) -> UsageError:
        return UsageError(f"Cannot read the password file {file}: {problem}. Nothing was changed.", remedy)

    try:
        with Path(file).open("rb") as stream:
            data = stream.read(PASSWORD_FILE_LIMIT + 1)
    except OSError as error:
        raise build_error(error.strerror or str(error), "Check the path given to --password-file.") from None

    is_complete = len(data) <= PASSWORD_FILE_LIMIT
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8"
    encoding_error = build_error("it is not UTF-8, or UTF-16 with a byte-order mark", "Save it as UTF-8.")
    try:
        text = codecs.getincrementaldecoder(encoding)().decode(data, final=is_complete)
    except UnicodeError:
        raise encoding_error from None

    password, *rest = re.split(r"[\r\n]", text.removeprefix("\ufeff"), maxsplit=1)
    if not rest and not is_complete:
        problem = f"its first line is longer than {format_size(PASSWORD_FILE_LIMIT)}"
        raise build_error(problem, "Put only the password on the first line.")
    if "\0" in password:  # UTF-32, and UTF-16 without a mark, decode without an error.
        raise encoding_error
    if not password:
        problem = "its first line is empty" if "".join(rest).strip() else "it is empty"
        alternative = f"For an empty password, omit --password-file and set {PASSWORD_ENV_VAR}=''."
        raise build_error(problem, f"Put the password on the first line. {alternative}")
    return password
