"""The counters that a server keeps of its work and of its clients."""

import enum
from collections.abc import Mapping

from msgspec import Struct

_OLD_VERSIONS = ("3.3.", "3.4.", "3.5.")


class CounterAccess(enum.Enum):
    """Whether a server's counters can be read, as far as zktui's requests have shown."""

    UNKNOWN = enum.auto()
    READABLE = enum.auto()
    OLD_VERSION = enum.auto()
    NO_PROVIDER = enum.auto()
    """The server answers, but its metrics provider reports nothing."""
    NO_MNTR = enum.auto()
    """`mntr` is disabled, and no AdminServer was found."""
    NO_ADMIN_SERVER = enum.auto()
    """The client port takes no four-letter word from zktui, and no AdminServer was found."""

    @property
    def is_missing(self) -> bool:
        return self not in (CounterAccess.UNKNOWN, CounterAccess.READABLE)


def predates_counters(version: str) -> bool:
    return version.startswith(_OLD_VERSIONS)


class RequestCount(Struct, frozen=True):
    """A server's `Received`, which includes pings and four-letter words. An election resets it."""

    at: float
    """When it was read. The report of an idle member repeats an earlier count."""
    received: int
    own: int | None = 0
    """How many requests zktui has sent to this pod, or None while many of them may be on their way."""
    own_sessions: int = 0
    """How many sessions zktui had asked any server for by then."""


class PollTime(Struct, frozen=True):
    """When a request was sent to a server, and the seconds that zktui waited for its reply."""

    at: float
    duration: float
    has_timed_out: bool = False

    @property
    def end(self) -> float:
        return self.at + self.duration


class Timing(Struct, frozen=True):
    """A number of finished operations, and the milliseconds that they took together."""

    count: int = 0
    total: int = 0

    @property
    def mean(self) -> float | None:
        return self.total / self.count if self.count else None

    def __add__(self, other: Timing) -> Timing:
        return Timing(self.count + other.count, self.total + other.total)

    def __sub__(self, other: Timing) -> Timing:
        return Timing(self.count - other.count, self.total - other.total)


class WorkCounters(Struct, frozen=True, kw_only=True):
    """The work that a server has finished. ZooKeeper 3.6 and later count it."""

    writes: Timing = Timing()
    """The writes of this member's own clients, including new sessions and failed writes."""
    reads: Timing = Timing()
    """The reads and pings of this member's own clients."""
    fsyncs: Timing = Timing()
    path_reads: Mapping[str, int] = {}
    """This member's reads, by top-level path."""
    path_writes: Mapping[str, int] = {}
    """The whole ensemble's writes, by top-level path."""


class ServerMetrics(Struct, frozen=True, kw_only=True):
    """A reply to `mntr`, or to the AdminServer's `monitor`. A field is None if it was not reported."""

    work: WorkCounters | None = None
    fsyncs: Timing | None = None
    """As in `work`, which the part of the reply that a poll reads does not complete."""
    refused_connections: int | None = None
    """The connections that were refused for `maxClientCnxns`, `maxCnxns` or throttling."""
    expired_sessions: int | None = None
    digest_mismatches: int | None = None
    uptime: int | None = None
    """The milliseconds since the server last joined a quorum."""
    global_sessions: int | None = None
    """The sessions that the whole ensemble knows. The leader expires them."""
    local_sessions: int | None = None
    """With `localSessionsEnabled`, the sessions that only this server knows. It expires them itself."""
    watches: int | None = None
    data_bytes: int | None = None
    open_files: int | None = None
    max_files: int | None = None


class ClientConnection(Struct, frozen=True):
    """A connection to one member's client port."""

    session: int | None
    """None for a four-letter word, and for a client that has not got a session yet."""
    address: str
    """The client's IP address and port."""
    received: int = 0
    """The requests that the member has received on this connection, including pings."""
    timeout: int | None = None
    """The session timeout in milliseconds, if `cons` reported it."""
