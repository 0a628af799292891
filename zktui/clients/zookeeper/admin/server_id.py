"""A server's id within its ensemble, as the server itself reports it."""

from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.unstructured import get_int, parse_object
from zktui.core.zookeeper.types import Server


class ServerIdentity(Struct, frozen=True):
    """The id that a server has reported since its container started, in full or in part."""

    myid: int | None = None
    low_byte: int | None = None
    """The lowest byte of the id. A server uses it as the first byte of the session ids that it creates."""

    def resolve(self, servers: Iterable[Server]) -> int | None:
        """Return the server's id, or None. The low byte is enough only if it matches exactly one of `servers`."""
        if self.myid is not None or self.low_byte is None:
            return self.myid
        candidates = {server.myid for server in servers if server.myid & 0xFF == self.low_byte}
        return candidates.pop() if len(candidates) == 1 else None

    def with_fallback(self, previous: ServerIdentity) -> ServerIdentity:
        """Return this identity with its missing parts taken from `previous`."""
        return ServerIdentity(
            myid=self.myid if self.myid is not None else previous.myid,
            low_byte=self.low_byte if self.low_byte is not None else previous.low_byte,
        )


UNKNOWN_IDENTITY = ServerIdentity()


def identity_from_session(session_id: int) -> ServerIdentity:
    """Extract a server's identity from the id, signed or unsigned, of a session that it created itself."""
    return ServerIdentity(low_byte=(session_id >> 56) & 0xFF)


def parse_configuration(body: bytes) -> ServerIdentity:
    """Parse the server id from the AdminServer's `configuration`. Any input yields an identity."""
    return ServerIdentity(get_int(parse_object(body), "server_id"))
