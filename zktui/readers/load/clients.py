"""Measures each client's request rate from two lists of a member's connections."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from zktui.core.interfaces import MemberClient, Rejection, Success
from zktui.core.load.history import LoadHistory
from zktui.core.load.meter import MemberMeter
from zktui.core.load.model import ClientLoad, UnlistedLoad
from zktui.core.zookeeper.metrics import ClientConnection
from zktui.core.zookeeper.own_sessions import is_own_session
from zktui.core.zookeeper.types import MemberReport
from zktui.readers.load.client_pods import get_ip, is_loopback

MAX_AUTOMATIC_CONNECTIONS = 500
"""The most connections of an ensemble that are listed without the user asking. The list has no paging."""
MIN_TIMEOUT = 5.0
MAX_TIMEOUT = 60.0
MIN_UNLISTED_RATE = 10
MIN_UNLISTED_SHARE = 0.2
"""Fewer requests than this may be those of probes and monitors, or of a client that has just disconnected."""
_SECONDS_PER_CONNECTION = 0.005
"""The time that one entry of the AdminServer's list takes on a link of 1 Mbit/s."""


class ClientReading(NamedTuple):
    clients: list[ClientLoad] | None
    """One entry for each address. None until some member has been read twice."""
    missing_sources: dict[str, str]
    """What to enable, by the name of each member that cannot list its clients."""
    errors: dict[str, str]
    """Why a read failed, by member name."""
    unlisted: UnlistedLoad | None = None
    """The requests that no listed client explains, if they are many."""
    omitted_connections: int = 0
    """The lasting connections that the servers count, but do not list."""


class _Listing(NamedTuple):
    """A member's connections, and its reply to `srvr` just before."""

    at: float
    connections: tuple[ClientConnection, ...]
    report: MemberReport

    @property
    def clients(self) -> list[ClientConnection]:
        return [connection for connection in self.connections if _is_client(connection)]

    @property
    def may_be_partial(self) -> bool:
        return len(self.clients) < (self.report.connections or 0)

    def count_omitted(self) -> int:
        """Return the fewest connections that the list lacks. One without a session may be another zktui's."""
        local_count = sum(map(_is_local_query, self.connections))
        other_queries = max(0, local_count - 1)  # One of them has asked for the list.
        return max(0, (self.report.connections or 0) - len(self.clients) - other_queries)


class _ConnectionLoad(NamedTuple):
    member: str
    connection: ClientConnection
    request_rate: float


class _Interval(NamedTuple):
    """Two lists of one member."""

    member: str
    earlier: _Listing
    later: _Listing

    def iter_loads(self) -> Iterator[_ConnectionLoad]:
        seconds = self.later.at - self.earlier.at
        counts = {_get_key(connection): connection.received for connection in self.earlier.connections}
        was_partial = self.earlier.count_omitted() > 0
        for connection in self.later.clients:
            # A new connection has sent all of its requests since the earlier list, unless that list has omitted it.
            first_count = connection.received if was_partial else 0
            received = connection.received - counts.get(_get_key(connection), first_count)
            yield _ConnectionLoad(self.member, connection, max(0, received) / seconds)  # `crst` makes a count fall.

    def measure_request_rate(self) -> float | None:
        """Return the rate of all requests that the server has counted, without zktui's own."""
        earlier = self.earlier.report.requests
        later = self.later.report.requests
        if earlier is None or later is None or earlier.own is None or later.own is None:
            return None
        if later.at <= earlier.at or later.received < earlier.received:
            return None
        return (later.received - earlier.received - (later.own - earlier.own)) / (later.at - earlier.at)

    def count_omitted(self) -> int:
        """Return the connections that both lists lack, unless those that come and go could explain them."""
        omitted = min(self.earlier.count_omitted(), self.later.count_omitted())
        changed = set(map(_get_key, self.earlier.clients)) ^ set(map(_get_key, self.later.clients))
        return omitted if omitted > len(changed) else 0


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
        ensemble = history.ensemble.ensemble
        intervals: list[_Interval] = []
        missing_sources: dict[str, str] = {}
        errors: dict[str, str] = {}
        for member, meter in history.list_serving():
            name = member.pod.name
            # The usual polls cover another interval, so a change of the load would look like unlisted requests.
            report = await self._members.poll(ensemble, member.pod, detail=False)
            timeout = min(MAX_TIMEOUT, MIN_TIMEOUT + _SECONDS_PER_CONNECTION * (meter.connections or 0))
            reply = await self._members.read_connections(ensemble, member.pod, timeout)
            if isinstance(reply, Success):
                self._listings[meter] = _Listing(reply.at, reply.value, report)
                if meter in previous and previous[meter].at < reply.at:
                    intervals.append(_Interval(name, previous[meter], self._listings[meter]))
            elif isinstance(reply, Rejection):
                missing_sources[name] = reply.message
            else:
                errors[name] = reply.error

        if not intervals:
            return ClientReading(None, missing_sources, errors)
        return ClientReading(
            clients=_sum_by_address(load for interval in intervals for load in interval.iter_loads()),
            missing_sources=missing_sources,
            errors=errors,
            unlisted=_find_unlisted_load(intervals),
            omitted_connections=sum(interval.count_omitted() for interval in intervals),
        )


def count_connections(history: LoadHistory) -> int | None:
    """Return the ensemble's client connections, or None if a member's are unknown."""
    counts = [meter.connections for _, meter in history.list_serving()]
    return None if None in counts else sum(count or 0 for count in counts)


def _get_key(connection: ClientConnection) -> tuple[int | None, str]:
    return connection.session, connection.address


def _is_local_query(connection: ClientConnection) -> bool:
    """Return whether this looks like a four-letter word from a probe or through a port-forward."""
    return connection.session is None and is_loopback(get_ip(connection.address))


def _is_client(connection: ClientConnection) -> bool:
    if connection.session is None:
        return not _is_local_query(connection)
    return not is_own_session(connection.session)


def _sum_by_address(loads: Iterable[_ConnectionLoad]) -> list[ClientLoad]:
    loads_by_ip = defaultdict[str, list[_ConnectionLoad]](list)
    for load in loads:
        loads_by_ip[get_ip(load.connection.address)].append(load)

    clients: list[ClientLoad] = []
    for ip, own_loads in loads_by_ip.items():
        busiest = max(own_loads, key=lambda load: (int(load.request_rate), load.connection.session or 0))
        client = ClientLoad(
            ip=ip,
            request_rate=sum(load.request_rate for load in own_loads),
            connections=len(own_loads),
            members=frozenset(load.member for load in own_loads),
            busiest_session=busiest.connection.session,
        )
        clients.append(client)
    return clients


def _find_unlisted_load(intervals: Iterable[_Interval]) -> UnlistedLoad | None:
    total_rate = 0.0
    unlisted_rates: list[tuple[float, _Interval]] = []
    for interval in intervals:
        listed_rate = sum(load.request_rate for load in interval.iter_loads())
        rate = max(listed_rate, interval.measure_request_rate() or 0)
        total_rate += rate
        unlisted_rates.append((rate - listed_rate, interval))

    unlisted_rate = sum(rate for rate, _ in unlisted_rates)
    if unlisted_rate <= max(MIN_UNLISTED_RATE, MIN_UNLISTED_SHARE * total_rate):
        return None

    # Each member also gets a few unlisted requests from its probes.
    sources = [interval for rate, interval in unlisted_rates if rate > MIN_UNLISTED_SHARE * unlisted_rate]
    sources = sources or [interval for _, interval in unlisted_rates]
    return UnlistedLoad(
        request_rate=unlisted_rate,
        members=frozenset(interval.member for interval in sources),
        may_use_tls=any(interval.earlier.may_be_partial and interval.later.may_be_partial for interval in sources),
    )
