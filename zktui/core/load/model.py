"""The figures that describe a load. Rates are per second, times in milliseconds, and None is unknown."""

from collections.abc import Mapping
from typing import NamedTuple

from msgspec import Struct

from zktui.core.zookeeper.metrics import Timing

SLOW_MILLISECONDS = 100


class MemberLoad(Struct, frozen=True, kw_only=True):
    """What one member did in its last interval."""

    request_rate: float | None = None
    outstanding: int | None = None
    connections: int | None = None
    znodes: int | None = None
    watches: int | None = None
    writes: Timing = Timing()
    reads: Timing = Timing()
    fsyncs: Timing = Timing()
    is_stalled: bool = False
    missing_source: str = ""
    """What to enable, as a sentence, if the server reports only its lifetime average."""

    @property
    def latency(self) -> float | None:
        return _get_higher_mean(self.writes, self.reads)


NO_LOAD = MemberLoad()


class EnsembleLoad(Struct, frozen=True):
    """The load of all members at one moment."""

    at: float
    members: Mapping[str, MemberLoad]
    """Each member's load by pod name, so that a series continues when a pod is replaced."""
    write_rate: float | None = None

    def get_member(self, name: str) -> MemberLoad:
        return self.members.get(name, NO_LOAD)

    @property
    def is_stalled(self) -> bool:
        return any(member.is_stalled for member in self.members.values())

    @property
    def latency(self) -> float | None:
        writes = sum((member.writes for member in self.members.values()), Timing())
        reads = sum((member.reads for member in self.members.values()), Timing())
        return _get_higher_mean(writes, reads)


class PathLoad(NamedTuple):
    path: str
    read_rate: float
    write_rate: float


class ClientLoad(NamedTuple):
    """All connections from one address."""

    ip: str
    request_rate: float
    connections: int
    members: frozenset[str]
    busiest_session: int | None


class UnlistedLoad(NamedTuple):
    """The requests on connections that are too short to be listed, or on a port that `cons` does not list."""

    request_rate: float
    members: frozenset[str]
    may_use_tls: bool


def _get_higher_mean(writes: Timing, reads: Timing) -> float | None:
    """Keep the two kinds apart, because many fast reads would hide slow writes in a common mean."""
    return max((mean for mean in (writes.mean, reads.mean) if mean is not None), default=None)
