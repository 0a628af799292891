"""Parses a server's client connections, from `cons` and from the AdminServer's `connections`."""

import re

from zktui.clients.zookeeper.admin.parsers import UINT64_MAX, to_count
from zktui.core.kube.unstructured import get_objects, parse_object
from zktui.core.zookeeper.metrics import ClientConnection

_CONS_LINE_PATTERN = re.compile(
    r"^ ?[\w.-]*/(?P<address>\S{1,80}:\d+)\[\d+\]"
    r"\(queued=-?\d+,recved=(?P<received>\d{1,19}),sent=\d+(?:\)|,sid=0x(?P<session>[0-9a-fA-F]{1,16})\b)"
    r"(?:.*?,to=(?P<timeout>\d{1,10}))?",
    re.MULTILINE,
)


def parse_cons(text: str) -> tuple[ClientConnection, ...] | None:
    """Return the connections in a reply to `cons`, or None if it lacks its empty last line."""
    if not text.endswith("\n\n"):
        return None
    return tuple(
        ClientConnection(
            session=int(match["session"] or "0", 16) or None,
            address=match["address"],
            received=int(match["received"]),
            timeout=int(match["timeout"]) if match["timeout"] else None,
        )
        for match in _CONS_LINE_PATTERN.finditer(text)
    )


def parse_admin_connections(body: bytes) -> tuple[ClientConnection, ...] | None:
    """Return the connections in a reply to `connections`, or None if it has no list."""
    reply = parse_object(body)
    if "connections" not in reply:
        return None

    connections: list[ClientConnection] = []
    for client in (*get_objects(reply, "connections"), *get_objects(reply, "secure_connections")):
        session = client.get("session_id")
        address = client.get("remote_socket_address")
        if isinstance(session, int) and isinstance(address, str):
            received = to_count(client.get("packets_received")) or 0
            # Java's format is an optional host name, a slash, and the address with its port.
            connections.append(ClientConnection(session & UINT64_MAX or None, address.rpartition("/")[2], received))
    return tuple(connections)
