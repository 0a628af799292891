"""What clients can expect when members are evicted, and the measurements behind that statement.

The figures are from evictions of the leader on a real cluster with another pod on every node. The clients had default
settings and connected to pod addresses. Those for lingering pods cover both the start script and a second container.
docs/measurements.md has the figures for whole runs.
"""

import enum

from msgspec import Struct

from zktui.util.text import format_duration, join_names

LINGERING_WORST_GAP = 3.5
NOT_LINGERING_WORST_GAP = 23.6
STALE_ADDRESS_WORST_GAP = 23.8
"""From whole runs with lingering pods. kazoo keeps the addresses of the pods that earlier evictions deleted."""

PROBE_LIMITS = (
    "Your clients may see longer gaps than zktui's probe. The probe connects through the API server, never to a "
    "deleted pod's address, and has its own back-off. The path through a ClusterIP Service is not measured."
)


class LingerCoverage(enum.StrEnum):
    """Which of the evicted members' pods linger."""

    ALL = "all"
    MIXED = "mixed"
    NONE = "none"


class ClientImpact(Struct, frozen=True):
    """The members that a plan evicts, divided by whether their pods linger."""

    lingering: tuple[str, ...] = ()
    not_lingering: tuple[tuple[str, str], ...] = ()
    """The name of each other member, and the reason."""

    @property
    def coverage(self) -> LingerCoverage:
        if not self.not_lingering:
            return LingerCoverage.ALL
        return LingerCoverage.MIXED if self.lingering else LingerCoverage.NONE

    @property
    def worst_gap(self) -> float:
        """The longest disconnection in seconds that was measured for one eviction of such a pod."""
        return NOT_LINGERING_WORST_GAP if self.not_lingering else LINGERING_WORST_GAP

    def describe_gap(self) -> str:
        """State `worst_gap`, and the clients to which it applies."""
        gap = format_duration(self.worst_gap)
        if self.not_lingering:
            return f"Clients that list pod names may be disconnected for about {gap}."
        return (
            f"Clients that use a ClusterIP Service or a short connect timeout may be disconnected for about {gap}, "
            f"and default kazoo clients that list pod names for {format_duration(STALE_ADDRESS_WORST_GAP)}."
        )

    def describe(self) -> str:
        """State which pods linger, and what clients can expect as a result."""
        if not self.not_lingering:
            return "Evicted pods linger, so their addresses refuse connections at once."
        names = join_names([name for name, _ in self.not_lingering])
        reasons = "; ".join(dict.fromkeys(reason for _, reason in self.not_lingering))
        others = f"; {join_names(self.lingering)} will" if self.lingering else ""
        return (
            f"{names} will not linger after eviction ({reasons}){others}. "
            "A client that tries a deleted pod waits for its connect timeout, and can lose its session."
        )
