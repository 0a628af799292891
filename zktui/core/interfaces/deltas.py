"""The small, immutable changes that sources send to the store in batches, each with the time it was observed."""

import enum

from msgspec import Struct

from zktui.core.kube.objects import DisruptionBudget, Node, PersistentVolume, Pod, StatefulSet, VolumeClaim
from zktui.core.zookeeper.types import EnsembleConfig, EnsembleKey, MemberReport


class SourceKind(enum.StrEnum):
    """A source of cluster data. The store tracks the status of each source separately."""

    NODES = "nodes"
    PODS = "pods"
    """The pods that StatefulSets own."""
    OTHER_PODS = "pods of other owners"
    """The pods of other owners that run a ZooKeeper server."""
    STATEFULSETS = "statefulsets"
    BUDGETS = "poddisruptionbudgets"
    CLAIMS = "persistentvolumeclaims"
    VOLUMES = "persistentvolumes"
    MEMBERS = "members"
    CONFIG = "configuration"

    @property
    def label(self) -> str:
        """The source's name in text for people."""
        labels = {
            SourceKind.OTHER_PODS: "non-StatefulSet pods",
            SourceKind.BUDGETS: "PDBs",
            SourceKind.CLAIMS: "PVCs",
            SourceKind.VOLUMES: "PVs",
        }
        return labels.get(self, self.value)


WatchedObject = Node | Pod | StatefulSet | DisruptionBudget | VolumeClaim | PersistentVolume


class Reset(Struct, frozen=True):
    """A complete list, which replaces all objects of its kind and makes a stale source live again."""

    kind: SourceKind
    items: tuple[WatchedObject, ...]
    seen_at: float


class Upsert(Struct, frozen=True):
    kind: SourceKind
    item: WatchedObject
    seen_at: float


class Remove(Struct, frozen=True):
    kind: SourceKind
    uid: str
    seen_at: float


class SourceHeartbeat(Struct, frozen=True):
    """Nothing changed, but a bookmark or a reply shows that the connection is alive."""

    kind: SourceKind
    seen_at: float


class SourceFailure(Struct, frozen=True):
    """The source stopped delivering. Its data is kept and marked stale."""

    kind: SourceKind
    error: str
    seen_at: float
    permanent: bool = False
    """Whether a retry cannot help, as with a missing permission."""
    grace_period: float = 0.0
    """The seconds for which it is worth waiting for the source to recover."""


class PollResult(Struct, frozen=True):
    """The reports from one round of polling an ensemble's members."""

    ensemble: EnsembleKey
    reports: tuple[MemberReport, ...]
    seen_at: float


class ConfigUpdate(Struct, frozen=True):
    """The ensemble's running configuration. If `config` is None, `error` explains why it could not be read."""

    ensemble: EnsembleKey
    config: EnsembleConfig | None
    error: str
    seen_at: float
    pending: bool = False
    """Whether the first query is still in progress."""


Delta = Reset | Upsert | Remove | SourceHeartbeat | SourceFailure | PollResult | ConfigUpdate
Batch = tuple[Delta, ...]
