"""The client probe, which measures the impact of a maintenance on ZooKeeper clients."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from msgspec import Struct, field

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble


class ProbeGap(Struct, frozen=True):
    """A period in which one probe session got no reply. The journal stores it under the `name` of each field."""

    timestamp: float = field(name="wall")
    """The time of the last successful operation before the gap, in seconds since the epoch."""
    seconds: float
    """The time until the next successful operation."""
    session: str
    """The pod name of the member on which the session started."""
    lost_member: str = field(name="lost")
    """The pod name of the member that the session used before the gap."""
    next_member: str = field(name="found")
    """The pod name of the member that replied after the gap, or "" if none has yet."""
    error: str = field(name="why")
    """The error of the first operation that failed."""
    namespace: str = ""
    """The ensemble's namespace. It is empty if a journal does not record it."""


class ProbeSession(Struct, frozen=True):
    """The statistics of one probe session."""

    namespace: str
    home: str
    """The pod name of the member on which the session started."""
    through: str
    """The pod name of the connected member, or "" while disconnected."""
    operations: int
    failures: int
    longest_gap: float
    expired: int
    """How often the session expired before it could be resumed."""
    writes: int = 0
    """The number of acknowledged writes."""
    lost_writes: int = 0
    """The number of acknowledged writes that were missing after a reconnect."""
    refused: str = ""
    """Why the session cannot write, or "" if it can or writes were not requested."""
    unmeasured: float = 0.0
    """The seconds for which it was disconnected because zktui was suspended or had no tunnel to any member."""


class ProbeSummary(Struct, frozen=True):
    """The client impact, measured by one session per member that continuously reads and, if requested, writes."""

    operations: int = 0
    failures: int = 0
    longest_gap: float = 0.0
    """The longest time in seconds between two successful operations of any session."""
    by_member: Mapping[str, float] = {}
    """The longest gap in seconds of each session, by pod name."""
    sessions: tuple[ProbeSession, ...] = ()
    """The sessions, sorted by namespace and pod name."""
    gaps: tuple[ProbeGap, ...] = ()
    """A bounded list of the gaps longer than 0.3 s, oldest first, including those still open."""
    off: str = ""
    """A sentence that says which members get no session because of their connection limit. Usually it is empty."""

    @property
    def unmeasured(self) -> float:
        """The most seconds that any session could not measure."""
        return max((session.unmeasured for session in self.sessions), default=0.0)


class ClientProbe(Protocol):
    """Runs client sessions during a maintenance. No method raises or blocks on the network."""

    def start(self, ensemble: Ensemble, pods: Sequence[Pod]) -> None:
        """Start probing an ensemble. A later call updates the pods and keeps the statistics."""
        ...

    def summarize(self) -> ProbeSummary: ...

    async def stop(self) -> ProbeSummary:
        """Close all sessions within one second, and return the final summary."""
        ...
