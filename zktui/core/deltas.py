"""How facts travel from a source to the store: batches of small immutable changes, each with when it was seen."""

from __future__ import annotations

import enum

from msgspec import Struct

from zktui.core.kube.objects import Budget, Claim, Node, Pod, StatefulSet, Volume
from zktui.core.zookeeper.types import EnsembleConfig, EnsembleKey, MemberReport


class Kind(enum.StrEnum):
    """A source of facts. Each has its own freshness."""

    NODES = "nodes"
    PODS = "pods"
    """Those that StatefulSets have made."""
    SERVERS = "pods of other owners"
    """Of all others those that run a ZooKeeper server."""
    STATEFULSETS = "statefulsets"
    BUDGETS = "poddisruptionbudgets"
    CLAIMS = "persistentvolumeclaims"
    VOLUMES = "persistentvolumes"
    MEMBERS = "members"
    CONFIG = "configuration"


Fact = Node | Pod | StatefulSet | Budget | Claim | Volume


class Reset(Struct, frozen=True):
    """A full list: whatever is not in it is gone. Ends staleness."""

    kind: Kind
    items: tuple[Fact, ...]
    seen_at: float


class Upsert(Struct, frozen=True):
    kind: Kind
    item: Fact
    seen_at: float


class Remove(Struct, frozen=True):
    kind: Kind
    uid: str
    seen_at: float


class Alive(Struct, frozen=True):
    """A heartbeat: nothing changed, and the connection is known to live (a bookmark, or an answer)."""

    kind: Kind
    seen_at: float


class Lost(Struct, frozen=True):
    """The source does not speak any more. What it said is kept, and marked stale."""

    kind: Kind
    why: str
    seen_at: float
    permanent: bool = False
    """True when trying again can't help, such as a missing permission."""
    patience: float = 0.0
    """Seconds for which it is worth waiting until it speaks."""


class Polled(Struct, frozen=True):
    """One round of asking members of one ensemble."""

    ensemble: EnsembleKey
    reports: tuple[MemberReport, ...]
    seen_at: float


class Configured(Struct, frozen=True):
    """The ensemble's running configuration, or why it could not be read (`config` None)."""

    ensemble: EnsembleKey
    config: EnsembleConfig | None
    why: str
    seen_at: float
    pending: bool = False
    """Servers were asked for the first time, and may still answer."""


Delta = Reset | Upsert | Remove | Alive | Lost | Polled | Configured
Batch = tuple[Delta, ...]
