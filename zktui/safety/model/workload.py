"""The controller of pods that a drain evicts."""

import zlib
from collections.abc import Collection

from msgspec import Struct

from zktui.core.kube.objects import Node, Pod

CLOCK_MARGIN = 300.0
"""Seconds by which the clocks of a cluster's API servers may differ."""


class Census(Struct, frozen=True, omit_defaults=True):
    """Tells the objects that existed at one moment from later ones, without storing all of their UIDs."""

    cutoff: float = 0.0
    """Every object that was created before this time, on the API server's clock, existed."""
    recent: frozenset[int] = frozenset()
    """The checksums of the UIDs of the objects that existed, but were not created before the cutoff."""

    @classmethod
    def take(cls, objects: Collection[Node | Pod]) -> Census:
        cutoff = max((item.created_at or 0.0 for item in objects), default=0.0) - CLOCK_MARGIN
        recent = frozenset(compute_checksum(item) for item in objects if (item.created_at or 0.0) >= cutoff)
        return cls(cutoff, recent)

    def is_new(self, item: Node | Pod) -> bool:
        return (item.created_at is None or item.created_at >= self.cutoff) and compute_checksum(item) not in self.recent


class Workload(Struct, frozen=True, omit_defaults=True, rename="camel"):
    """The controller of a Ready pod that the run evicts."""

    namespace: str
    kind: str
    name: str
    is_replicated: bool = False
    """Whether it is an apps/v1 object of one of `REPLICATED_KINDS`, whose status counts its Ready pods."""
    ready: int | None = None
    """The number of its Ready pods before the drain, or None if they were not counted."""
    pods: Census | None = None
    """The workload's pods before the drain, unless it `is_replicated`."""
    error: str = ""
    """Why its pods could not be counted."""

    @property
    def key(self) -> tuple[str, str, str]:
        return self.namespace, self.kind, self.name

    @property
    def label(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"

    def owns(self, pod: Pod) -> bool:
        return pod.owner is not None and (pod.namespace, pod.owner.kind, pod.owner.name) == self.key


def compute_checksum(item: Node | Pod) -> int:
    return zlib.crc32(item.uid.encode())
