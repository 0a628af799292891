"""The size of a change on the wire. A server closes the connection of a client that sends too much."""

from __future__ import annotations

from zktui.core.interfaces.znodes import CreateOp, SetDataOp, ZnodeOp

SERVER_LIMIT = 1_048_575
"""Bytes that a server accepts in one request by default (`jute.maxbuffer`)."""
_HEADER, _INT, _LONG = 8, 4, 8


def request_size(change: ZnodeOp, chroot: str) -> int:
    """Return the size of the change as a request of its own."""
    size = _HEADER + _string_size(chroot + change.path) + _INT  # with the version, or the flags of a create
    if isinstance(change, CreateOp | SetDataOp):
        size += _INT + len(change.data or b"")
    if isinstance(change, CreateOp):
        size += _INT + sum(_INT + _string_size(entry.scheme) + _string_size(entry.id) for entry in change.acl)
        size += _LONG * change.mode.has_ttl
    return size


def _string_size(text: str) -> int:
    return _INT + len(text.encode("utf-8", "surrogatepass"))
