"""The size of a change on the wire. A server closes the connection of a client that sends too much."""

from zktui.core.interfaces.znodes import CreateOp, SetDataOp, ZnodeOp

MAX_REQUEST_BYTES = 1_048_575
"""Bytes that a server accepts in one request by default (`jute.maxbuffer`)."""
MAX_VALUE_BYTES = 32 << 20
"""The most that is read as a znode's value, for servers whose `jute.maxbuffer` is raised."""
_HEADER_BYTES = 8
_INT_BYTES = 4
_LONG_BYTES = 8


def compute_request_size(change: ZnodeOp, chroot: str) -> int:
    """Return the size of the change as a request of its own."""
    # The integer is the version, or the flags of a create.
    size = _HEADER_BYTES + _compute_string_size(chroot + change.path) + _INT_BYTES
    if isinstance(change, CreateOp | SetDataOp):
        size += _INT_BYTES + len(change.data or b"")
    if isinstance(change, CreateOp):
        size += _INT_BYTES  # the number of ACL entries
        for entry in change.acl:
            size += _INT_BYTES + _compute_string_size(entry.scheme) + _compute_string_size(entry.id)
        if change.mode.has_ttl:
            size += _LONG_BYTES
    return size


def _compute_string_size(text: str) -> int:
    return _INT_BYTES + len(text.encode("utf-8", "surrogatepass"))
