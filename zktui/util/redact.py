"""Credentials in text that is kept or shown: an error quotes what it was given, and that may be a header or a URL."""

from __future__ import annotations

import re

HIDDEN = "[hidden]"
_SECRETS = (
    re.compile(r"(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----).*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)"),
    # The scheme stays: it shows which of the credentials was wrong.
    re.compile(r"(?i)\b(bearer |basic )[\w.~+/=-]{8,}"),
    re.compile(r"\b()eyJ[\w-]{8,}(?:\.[\w-]*){0,4}"),
    re.compile(r"(\b[a-z][a-z0-9+.-]*://)[^\s/@'\"]+(?=@)"),
    re.compile(r"""(?i)((?:password|passwd|secret|token|client-key-data|api[_-]?key)["']?\s*[:=]\s*)["'][^"']+["']"""),
)
"""Each keeps its first group. The last one asks for quotes: the lines of source in a traceback stay readable."""

SHORTEST = 6
"""Characters of a remembered secret: a shorter one may be a word of any sentence."""
DISTINCT = 16
"""Characters from which on it is hidden inside a longer word too, such as behind an escape."""
_remembered: set[str] = set()


def remember(*secrets: str) -> None:
    """From now on these are left out wherever they stand, whatever they look like."""
    for secret in secrets:
        quoted = (secret, secret.strip(" \t\r\n\ufeff"), ascii(secret)[1:-1])  # as it is, trimmed, escaped
        _remembered.update(form for form in quoted if len(form) >= SHORTEST)


def without_secrets(text: str) -> str:
    """The text with private keys, tokens and passwords replaced by HIDDEN."""
    for known in sorted(_remembered, key=len, reverse=True):
        if len(known) >= DISTINCT:
            text = text.replace(known, HIDDEN)
        elif known in text:  # as a whole word: a password may be `secret`
            text = re.sub(rf"(?<!\w){re.escape(known)}(?!\w)", HIDDEN, text)
    for secret in _SECRETS:
        text = secret.sub(rf"\g<1>{HIDDEN}", text)
    return text
