"""Validates host names, because the socket and ssl modules raise errors other than `OSError` for invalid ones."""


def is_valid_host(name: str) -> bool:
    """Return whether the name is an IP address, or a printable host name with no empty or overlong label."""
    try:
        return name.isprintable() and bool(name.encode("idna"))
    except UnicodeError:
        return False
