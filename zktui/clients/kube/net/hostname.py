"""Which host names sockets and TLS take: for others they raise errors that are no OSError."""

from __future__ import annotations


def is_host(name: str) -> bool:
    """An address, or a name without control characters and without an empty or overlong label."""
    try:
        return name.isprintable() and bool(name.encode("idna"))
    except UnicodeError:
        return False
