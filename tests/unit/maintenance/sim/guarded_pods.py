"""Simulated pods behind a closed PDB of their own, and the operators that release them."""

import enum
import math
from dataclasses import dataclass

from zktui.core.interfaces import Rejection, StatusCause
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import DisruptionBudget

DETACH_SECONDS = 3.0


class GuardKind(enum.StrEnum):
    STORAGE = "storage"
    """As with Longhorn, the PDB is deleted once no member is left on the node."""
    SINGLETON = "singleton"
    """A workload with one replica and `minAvailable: 1`, whose PDB never opens."""
    BROKER = "broker"
    """One of three pods, whose PDB stays closed until `opens_at`."""
    MOVED = "moved"
    """As with Strimzi's Drain Cleaner, the PDB never opens, but the eviction request makes an operator move the pod."""


@dataclass
class SimGuard:
    world: object
    pod: object
    kind: GuardKind
    opens_at: float = math.inf
    moves_at: float = math.inf

    @property
    def has_single_pod_budget(self):
        return self.kind in (GuardKind.STORAGE, GuardKind.SINGLETON)

    @property
    def is_closed(self):
        return self.world.now < self.opens_at

    @property
    def labels(self):
        return {"app": self.pod.name}

    def tick(self):
        has_member = any(pod.is_member and pod.node == self.pod.node for pod in self.world.pods.values())
        if self.kind is GuardKind.STORAGE and not has_member:
            self.opens_at = min(self.opens_at, self.world.now + DETACH_SECONDS)
        if self.world.now >= self.moves_at:
            self.world.delete_pod(self.pod)

    def check_eviction(self):
        """Return the API server's rejection, or None."""
        if self.kind is GuardKind.MOVED:
            self.moves_at = min(self.moves_at, self.world.now + 2)
        if not self.is_closed:
            return None
        causes = (StatusCause("DisruptionBudget", f"The disruption budget {self.pod.name} needs more healthy pods"),)
        return Rejection(429, "TooManyRequests", "Cannot evict pod", self.world.now, causes)

    def get_budget(self):
        pods = 3 if self.kind is GuardKind.BROKER else 1
        limit = {"max_unavailable": "0"} if self.kind is GuardKind.MOVED else {"min_available": str(pods)}
        counts = {"current_healthy": pods, "desired_healthy": pods, "expected_pods": pods}
        selector = Selector.from_labels(self.labels)
        return DisruptionBudget("default", self.pod.name, f"pdb-{self.pod.uid}", "1", selector, **limit, **counts)


def add_guarded_pod(world, node, kind, **fields):
    pod = world.add_web_pod(kind, node)
    world.guards[pod.uid] = SimGuard(world, pod, kind, **fields)
    return world.guards[pod.uid]
