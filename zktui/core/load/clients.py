"""Measures each client's request rate from two lists of a member's connections."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from zktui.core.interfaces import MemberClient, Rejection, Success
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MemberMeter
from zktui.core.load.model import ClientLoad
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.core.zookeeper.own_sessions import is_own_session

MAX_AUTOMATIC_CONNECTIONS = 500
"""The most connections of an ensemble that are listed without the user asking. The list has no paging."""
MIN_TIMEOUT = 5.0
MAX_TIMEOUT = 60.0
_SECONDS_PER_CONNECTION = 0.005
"""The time that one entry of the AdminServer's list takes on a link of 1 Mbit/s."""

_Listing = Success[tuple[ClientConnection, ...]]


class ClientReading(NamedTuple):
    clients: list[ClientLoad] | None
    """The clients, the busiest first. None until some member has been read twice."""
    missing_sources: dict[str, str]
    """What to enable, by the name of each member that cannot list its clients."""
    errors: dict[str, str]
    """Why a read failed, by member name."""


class ClientMeter:
    """Compares each list of connections with the one before it."""

    def __init__(self, members: MemberClient) -> None:
        self._members = members
        self._listings: dict[MemberMeter, _Listing] = {}
        """The last list of each server. A server that restarts gets a new meter."""

    async def read(self, history: LoadHistory) -> ClientReading:
        """Read one member after the other, so that the polls keep their share of a slow link."""
        previous = self._listings
        self._listings = {}
        clients: list[ClientLoad] = []
        missing_sources: dict[str, str] = {}
        errors: dict[str, str] = {}
        for member, meter in history.list_serving():
            name = member.pod.name
            timeout = min(MAX_TIMEOUT, MIN_TIMEOUT + _SECONDS_PER_CONNECTION * (meter.connections or 0))
            reply = await self._members.read_connections(history.ensemble.ensemble, member.pod, timeout)
            if isinstance(reply, Success):
                self._listings[meter] = reply
                if meter in previous:
                    clients += _iter_rates(name, previous[meter], reply)
            elif isinstance(reply, Rejection):
                missing_sources[name] = reply.message
            else:
                errors[name] = reply.error

        # Whole numbers keep the clients that only ping from changing places at each reading.
        clients.sort(key=lambda client: (-int(client.request_rate), client.session))
        has_rates = bool(previous.keys() & self._listings.keys())
        return ClientReading(clients if has_rates else None, missing_sources, errors)


def count_connections(history: LoadHistory) -> int | None:
    """Return the ensemble's client connections, or None if a member's are unknown."""
    counts = [meter.connections for _, meter in history.list_serving()]
    return None if None in counts else sum(count or 0 for count in counts)


def _iter_rates(member: str, earlier: _Listing, later: _Listing) -> Iterator[ClientLoad]:
    seconds = later.at - earlier.at
    counts = {(client.session, client.address): client.received for client in earlier.value}
    for client in later.value:
        # A new connection has sent all of its requests since the earlier list. `crst` makes a count fall.
        received = client.received - counts.get((client.session, client.address), 0)
        if received >= 0 and seconds > 0 and not is_own_session(client.session):
            yield ClientLoad(client.session, client.address, member, received / seconds)
