"""Where a member goes once it is stopped, as a review has foreseen it."""

import enum

from msgspec import Struct

from zktui.core.kube.objects import PodKey
from zktui.core.zookeeper.types import EnsembleKey, ServerMode
from zktui.safety.model.finding import (
    Finding,
)
from zktui.safety.model.gate import Gate


class Placement(Struct, frozen=True):
    """The nodes that could take a member at its step of the plan. Without any, the member waits for the uncordon."""

    nodes: tuple[str, ...]
    rejections: tuple[tuple[str, str], ...] = ()
    """A (node, reason) pair for every node that cannot take the member."""
    pinned: bool = False
    """Whether the member's volume is bound to the drained node, so that it can be scheduled only there."""
    caveat: str = ""
    """A description of failed reads that could still rule out `nodes`, or that alone leave it empty."""
    replaced: tuple[str, ...] = ()
    """Those of `nodes` that the run will have deleted by then. Each stands for its replacement."""

    @property
    def is_known(self) -> bool:
        """Whether a node fits, or none does for a known reason. Each evaluated node is in `nodes` or `rejections`."""
        return bool(self.nodes or (self.rejections and not self.caveat))

    @property
    def needs_uncordon(self) -> bool:
        return not self.nodes

    @property
    def destinations(self) -> tuple[str, ...]:
        """The nodes as they are named to users."""
        return tuple(f"replacement of {name}" if name in self.replaced else name for name in self.nodes)


class PendingUntil(enum.StrEnum):
    """What ends the wait of a member that no other node can take. The values appear in JSON."""

    UNCORDON = "uncordon"
    """The run uncordons the member's node."""
    USER_UNCORDON = "user-uncordon"
    """The run leaves the node cordoned."""
    REPLACEMENT = "replacement"
    """The node is deleted, and its replacement joins."""
    NEW_NODE = "new-node"
    """An autoscaler adds a node for the Pending pod. The old node is kept meanwhile, and given back if none comes."""


class PlannedMember(Struct, frozen=True):
    """A member that the plan evicts, as it was at the review."""

    ensemble: EnsembleKey
    pod: PodKey
    mode: ServerMode
    """The mode at the review. The eviction order is decided again before each step."""
    voter: bool
    placement: Placement
    allowed_before: int | None = None
    """The simulated disruptionsAllowed right before the eviction, or None if no PDB covers the member."""
    findings: tuple[Finding, ...] = ()
    connections: int | None = None
    """The number of clients connected to the member itself, according to its `srvr`, or None if unreported."""
    watches: int | None = None
    """The number of watches set through the member, or None if `mntr` is disabled."""
    ephemerals: int | None = None
    """The number of ephemeral znodes of the sessions on this member, or None if `cons` or `dump` is disabled.

    They are lost only if a session does not reach another member within its timeout. `mntr` is no substitute, because
    it counts those of the whole ensemble.
    """
    gates: tuple[Gate, ...] = ()
    """The gates at the review. Most will have changed by the time the member is evicted."""
    pending_until: PendingUntil | None = None
    """What the member waits for, or None if another node can take it."""
