"""What was read fresh for one decision. Immutable; each reading carries when it was asked for."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Hashable, Mapping
from typing import Generic, TypeVar

from msgspec import Struct

from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import (
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    StatefulSet,
    VolumeClaim,
)
from zktui.core.zookeeper.quorum import QuorumStatus, assemble_members, evaluate_quorum, find_blocking_leader
from zktui.core.zookeeper.standalone import mark_standalone
from zktui.core.zookeeper.types import (
    EVIDENCE_MAX_AGE,
    DataDirs,
    Ensemble,
    EnsembleConfig,
    EnsembleKey,
    Member,
    MemberReport,
    MemberSessions,
    ServerMode,
)

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)


class Reading(Struct, Generic[T_co], frozen=True):
    """One question's outcome. `value` None means unknown, and `why` says why; unless `absent`: known not to exist."""

    at: float = float("-inf")
    """Monotonic seconds, when it was asked."""
    value: T_co | None = None
    why: str = "not read"
    absent: bool = False
    denied: bool = False
    """Unknown because it is not permitted: waiting can't help."""
    pending: bool = False
    """Unknown because it was asked for the first time: it may be told soon."""

    def fresh(self, now: float) -> bool:
        """Known, and young enough to decide on."""
        return (self.value is not None or self.absent) and now - self.at <= EVIDENCE_MAX_AGE


def reading_of(reply: Reply[T], what: str) -> Reading[T]:
    """A reply as a reading: whatever is not an answer is unknown, save for 404."""
    match reply:
        case Success(value=value, at=at):
            return Reading(at, value, "")
        case Rejection(at=at, code=404):
            return Reading(at, None, f"{what} does not exist", absent=True)
        case Rejection(at=at, code=401, message="Unauthorized"):
            return Reading(at, None, f"{what} can't be read: the login is not accepted, log in again", denied=True)
        case Rejection(at=at, code=code, message=message):
            return Reading(at, None, f"{what} can't be read: {message}", denied=code in (401, 403))
        case _:
            return Reading(reply.at, None, f"{what} can't be read: {reply.error}", pending=reply.pending)


async def await_reading(reply: Awaitable[Reply[T]], what: str) -> Reading[T]:
    return reading_of(await reply, what)


async def gather_by_key(reads: Mapping[K, Awaitable[T]]) -> dict[K, T]:
    values = await asyncio.gather(*reads.values())
    return dict(zip(reads.keys(), values, strict=True))


Pods = tuple[Pod, ...]
Ask = tuple[str, Selector]
"""Pods by namespace and labels; an empty namespace stands for all of them."""


class OwnerKey(Struct, frozen=True):
    """Names a controller whose existence was asked for."""

    namespace: str
    kind: str
    name: str


class Facts(Struct, frozen=True):
    """Everything one decision rests on. A key that is missing from a mapping was not asked for."""

    at: float
    """Monotonic seconds at which the reading began."""
    wall: float
    pods: Mapping[EnsembleKey, Reading[Pods]] = {}
    """By the selectors of what makes them."""
    statefulsets: Mapping[str, Reading[tuple[StatefulSet, ...]]] = {}
    """By namespace."""
    budgets: Mapping[str, Reading[tuple[DisruptionBudget, ...]]] = {}
    """By namespace."""
    configs: Mapping[EnsembleKey, Reading[EnsembleConfig]] = {}
    reports: Mapping[str, MemberReport] = {}
    """By pod UID. The presumed leader was asked before the others (see `core.zookeeper.quorum.caught_up`)."""
    synced: frozenset[str] = frozenset()
    """UIDs of the pods through which a sync and a read succeeded."""
    sessions: Mapping[str, MemberSessions] = {}
    """By pod UID, what its member tells of its clients; asked for in review only."""
    data_dirs: Mapping[str, DataDirs] = {}
    """The data directories that members report, by pod UID."""
    node: Mapping[str, Reading[Node]] = {}
    """The nodes at work, by name."""
    node_lease: Reading[Lease] = Reading()
    """The kubelet's Lease of the node that is waiting to be uncordoned."""
    on_node: Mapping[str, Reading[Pods]] = {}
    """All pods bound to a node, by its name: the nodes at work and those where a member might land."""
    nodes: Reading[tuple[Node, ...]] = Reading()
    claims: Mapping[str, Reading[tuple[VolumeClaim, ...]]] = {}
    """By namespace."""
    volumes: Reading[tuple[PersistentVolume, ...]] = Reading()
    labelled: Mapping[Ask, Reading[Pods]] = {}
    """Pods that a rule about a member's next place is about, on whatever node."""
    attach: Reading[tuple[AttachLimits, ...]] = Reading()
    """Asked for where a member's volume has to be attached."""
    leases: Mapping[str, Reading[Lease]] = {}
    """The lease `zktui-maintenance` of a namespace."""
    owners: Mapping[OwnerKey, Reading[bool]] = {}
    permissions: Mapping[str, Reading[bool]] = {}
    """`verb resource[/subresource] in namespace` to whether it is allowed; asked for in review only."""

    def members_pods(self, ensemble: Ensemble) -> Pods:
        """The ensemble's pods as far as known; terminating ones included."""
        found = self.pods.get(ensemble.key)
        return tuple(p for p in found.value if ensemble.owns(p)) if found is not None and found.value else ()

    def statefulset(self, ensemble: Ensemble) -> Reading[StatefulSet]:
        """Of one crew, where a StatefulSet makes that."""
        listed = self.statefulsets.get(ensemble.namespace, Reading[tuple[StatefulSet, ...]]())
        if listed.value is None:
            return Reading(listed.at, None, listed.why, denied=listed.denied)
        mine = next((s for s in listed.value if s.uid == ensemble.key.uid), None)
        why = "" if mine else f"StatefulSet {ensemble.name} does not exist any more"
        return Reading(listed.at, mine, why, absent=mine is None)

    def config(self, ensemble: Ensemble) -> EnsembleConfig | None:
        found = self.configs.get(ensemble.key)
        return found.value if found is not None else None

    def members(self, ensemble: Ensemble) -> tuple[Member, ...]:
        return assemble_members(self.members_pods(ensemble), self.reports, self.config(ensemble))

    def quorum(self, ensemble: Ensemble, now: float) -> QuorumStatus:
        return evaluate_quorum(self.members(ensemble), self.config(ensemble), now)

    def odd_leader(self, ensemble: Ensemble, now: float) -> Member | None:
        """A leader that has to go first, not last: see `core.zookeeper.quorum.odd_leader`."""
        return find_blocking_leader(self.members(ensemble), self.config(ensemble), now)

    def leader(self, ensemble: Ensemble) -> MemberReport | None:
        """The report of the one member that says it leads; None when there is none or more than one."""
        pods = self.members_pods(ensemble)
        reports = mark_standalone(pods, self.reports, self.config(ensemble))
        mine = [reports[p.uid] for p in pods if p.uid in reports]
        leaders = [r for r in mine if r.mode in (ServerMode.LEADER, ServerMode.STANDALONE) and not r.separate]
        return leaders[0] if len(leaders) == 1 else None

    def budgets_in(self, namespace: str) -> Reading[tuple[DisruptionBudget, ...]]:
        return self.budgets.get(namespace, Reading[tuple[DisruptionBudget, ...]]())

    def bound_pods(self) -> Pods:
        """Every pod known to be bound to a node, each once."""
        found: dict[str, Pod] = {}
        for listed in (*self.on_node.values(), *self.pods.values(), *self.labelled.values()):
            found.update((pod.uid, pod) for pod in listed.value or () if pod.node)
        return tuple(found.values())
