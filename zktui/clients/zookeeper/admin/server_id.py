"""Which server of its ensemble a member is, by what it has told itself."""

from __future__ import annotations

import json
from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.unstructured import get_int
from zktui.core.zookeeper.types import Server


class Identity(Struct, frozen=True):
    """What one start of a server has told of its id."""

    myid: int | None = None
    low: int | None = None
    """The id's lowest byte: a server begins the ids of the sessions that it opens with it."""

    def among(self, servers: Iterable[Server]) -> int | None:
        """Its id. The byte alone counts only where it can mean one of these servers alone."""
        if self.myid is not None or self.low is None:
            return self.myid
        found = {server.myid for server in servers if server.myid & 0xFF == self.low}
        return found.pop() if len(found) == 1 else None

    def over(self, before: Identity) -> Identity:
        """With what it had told before, where it says less now."""
        return Identity(
            self.myid if self.myid is not None else before.myid, self.low if self.low is not None else before.low
        )


UNTOLD = Identity()


def of_session(session: int) -> Identity:
    """`session`: the id of one that was opened again through that very server, signed or not."""
    return Identity(low=session >> 56 & 0xFF)


def parse_configuration(text: bytes) -> Identity:
    """Read AdminServer's `configuration`. Whatever it is, the outcome is an Identity."""
    try:
        found: object = json.loads(text)
    except ValueError:
        return UNTOLD
    return Identity(get_int(found, "server_id"))
