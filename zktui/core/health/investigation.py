"""The results of the tests that look for the cause of a problem. Members are named by their pods."""

import enum
from collections.abc import Mapping

from msgspec import Struct


class LinkFault(enum.IntEnum):
    """Why one member does not reach another. Of several faults, the one with the lowest value is reported."""

    NO_SERVICE = enum.auto()
    ISOLATED = enum.auto()
    """Neither DNS nor the peer's IP address answers."""
    NO_DNS_ANSWER = enum.auto()
    CUT = enum.auto()
    UNPUBLISHED = enum.auto()
    """The target is not Ready, and its headless Service names only Ready pods. That may follow from another fault."""
    UNKNOWN_NAME = enum.auto()
    REFUSED = enum.auto()
    LOGGED_UNKNOWN_NAME = enum.auto()
    LOGGED_LOOKUP_FAILURE = enum.auto()
    """The source's log has a failed lookup, but does not say whether DNS answered."""


class BrokenLink(Struct, frozen=True):
    source: str
    target: str
    fault: LinkFault
    address: str
    """The Service, the host name or the port that fails."""


class Throttling(Struct, frozen=True):
    """A CPU limit that has throttled most periods between two readings."""

    share: float
    limit: int | None
    """In millicores."""


class FullHeap(Struct, frozen=True):
    """A heap that has stayed full after its collections."""

    lowest_share: float
    size: int
    """In bytes."""


class Investigation(Struct, frozen=True, kw_only=True):
    broken_links: tuple[BrokenLink, ...] = ()
    links_tested_at: float | None = None
    """In seconds since the epoch."""
    throttled: Mapping[str, Throttling] = {}
    timed_out: frozenset[str] = frozenset()
    """The slow members whose cgroup could not be read in time, as happens under a very low CPU limit."""
    full_heaps: Mapping[str, FullHeap] = {}
