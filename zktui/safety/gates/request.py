"""What the gates are asked, and the results that several of them share."""

from collections.abc import Mapping
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.objects import Lease, PodKey
from zktui.core.zookeeper.types import Ensemble
from zktui.safety.gates import phrases
from zktui.safety.gates.schedulable import LandingInput
from zktui.safety.model.eviction_result import NO_REJECTION, EvictionRejection
from zktui.safety.model.finding import RemedyKind
from zktui.safety.model.gate import Gate, GateName, GateStatus
from zktui.safety.model.options import StopOptions
from zktui.safety.model.placement import PlannedMember
from zktui.safety.model.ways import Rule, Way
from zktui.safety.snapshot.cluster_snapshot import Observation


class MovedMember(Struct, frozen=True):
    """A member that this run has moved, and its progress."""

    name: str
    ensemble_uid: str
    """The UID of the ensemble's StatefulSet."""
    has_rejoined: bool
    successor_uid: str = ""


class GateInput(Struct, frozen=True):
    """The member to be stopped, and the operation's state that the gates need besides the snapshot."""

    ensemble: Ensemble
    pod: PodKey
    node: str
    """The node that is being drained, which no remedy may uncordon. It is empty outside a drain."""
    options: StopOptions
    holder: str
    """This run's holder string for the Lease."""
    leases: Mapping[str, Lease]
    """The Leases that this run holds, by namespace, as the server last returned them."""
    way: Way = Way.DRAIN
    planned: PlannedMember | None = None
    moved: tuple[MovedMember, ...] = ()
    stable_since: Mapping[str, float] = {}
    """The time since which each member was continuously observed serving and caught up, by pod UID."""
    evicted: frozenset[str] = frozenset()
    """The UIDs of the pods whose eviction this run has sent."""
    last_rejection: EvictionRejection = NO_REJECTION
    landing: LandingInput = LandingInput()
    accepted_disruptions: frozenset[str] = frozenset()
    """The subjects of the disruptions by others that the user has overridden."""
    waived_nodes: frozenset[str] = frozenset()
    """The nodes of the run whose termination taint is acknowledged."""
    is_before_cordon: bool = False
    """Whether the gates decide only on the cordon. DNS caches can expire while the node's other pods leave."""


class Verdict(NamedTuple):
    """What one rule says. A gate shows the first of its rules that is not met."""

    rule: Rule | None
    """None if no way of stopping can be exempt."""
    gate: Gate


def build_unknown_gate(name: GateName, observation: Observation[object], subject: str) -> Gate:
    if observation.denied:
        remedy = "Ask for permission to read this resource"
        return Gate(
            name,
            GateStatus.BLOCKED,
            observation.reason,
            observation.at,
            remedy=remedy,
            remedy_kind=RemedyKind.PERMISSION,
        )
    reason = observation.reason or phrases.describe_stale(subject)
    return Gate(name, GateStatus.WAITING, reason, observation.at, is_unread=observation.has_failed)
