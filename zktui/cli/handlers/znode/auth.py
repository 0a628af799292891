"""How `zktui znode` makes itself known. A password is never an argument: every user of the machine can read those."""

from __future__ import annotations

import codecs
import getpass
import os
import re
import sys
from pathlib import Path

from zktui.core.interfaces.znodes import PASSWORD_ENV_VAR, ClientCredentials, Login, TlsFiles
from zktui.util.errors import UsageError

KEY_PASSWORD = "ZKTUI_KEY_PASSWORD"  # noqa: S105
SCHEMES = ("digest", "sasl")
PASSWORD_FILE_LIMIT = 64 << 10
"""The number of bytes of a password file within which its first line must end."""


def access_of(auth: str, file: str, tls: bool, ca: str, cert: str, key: str, port: int | None) -> ClientCredentials:
    """What the flags say. Raises UsageError."""
    if key and not cert:
        raise UsageError("--tls-key belongs to a certificate.", "Give --tls-cert too.")
    for name in filter(None, (ca, cert, key)):
        if not os.access(name, os.R_OK):
            raise UsageError(f"{name} can't be read.")
    word = _key_password(key or cert) if cert else ""
    secured = TlsFiles(ca, cert, key, word) if tls or ca or cert else None
    return ClientCredentials(_login(auth, file) if auth else None, secured, port)


def _login(auth: str, file: str) -> Login:
    scheme, colon, user = auth.partition(":")
    if scheme not in SCHEMES or not colon or not user:
        raise UsageError("--auth takes digest:USER or sasl:USER.")
    if ":" in user:
        why = "--auth takes no password: every user of this machine could read it."
        raise UsageError(why, f"Put it in --password-file or {PASSWORD_ENV_VAR}, or be asked for it.")
    return Login(scheme, user, _password(file, user))


def _key_password(file: str) -> str:
    """Asked for only where the key has one."""
    if (found := os.environ.get(KEY_PASSWORD)) is not None:
        return found
    if b"ENCRYPTED" not in Path(file).read_bytes():
        return ""
    if not sys.stdin.isatty():
        raise UsageError(f"The key in {file} has a password.", f"Set {KEY_PASSWORD}.")
    return getpass.getpass(f"Password of {file}: ")


def _password(file: str, user: str) -> str:
    if file:
        return _read_password_file(file)
    if (found := os.environ.get(PASSWORD_ENV_VAR)) is not None:
        return found
    if not sys.stdin.isatty():
        raise UsageError(f"There is no password for {user}.", f"Give --password-file, or set {PASSWORD_ENV_VAR}.")
    return getpass.getpass(f"Password of {user}: ")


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
    not_text = build_error("it is not UTF-8, or UTF-16 with a byte-order mark", "Save it as UTF-8.")
    try:
        text = codecs.getincrementaldecoder(encoding)().decode(data, final=is_complete)
    except UnicodeError:
        raise not_text from None
    password, *rest = re.split(r"[\r\n]", text.removeprefix("\ufeff"), maxsplit=1)
    if not rest and not is_complete:
        problem = f"its first line is longer than {PASSWORD_FILE_LIMIT >> 10} KiB"
        raise build_error(problem, "Put only the password on the first line.")
    if "\0" in password:  # UTF-32, and UTF-16 without a mark, decode without an error.
        raise not_text
    return password
