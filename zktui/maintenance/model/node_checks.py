"""What was healthy before a node's drain, and the results of the checks that require it to be healthy again.

`Baseline`, `PoolRecord` and their parts are stored in the Lease under their field names.
"""

import enum
from collections.abc import Iterable

from msgspec import Struct

from zktui.core.kube.objects import Node
from zktui.maintenance.model.options import NodeCheck
from zktui.safety.model.workload import Census, Workload, compute_checksum
from zktui.util.structs import replace

REPLICATED_KINDS = ("ReplicaSet", "StatefulSet")


class CheckStatus(enum.StrEnum):
    PASSED = "passed"
    UNMET = "unmet"
    """The run is waiting for the check, stopped while it waited, or does not wait because no node follows."""
    DEFERRED = "deferred"
    """The wait was moved from before the uncordon to after it."""
    GAVE_UP = "gave-up"
    """The run went on by itself after the check's own time limit."""
    OVERRIDDEN = "overridden"
    NOT_CHECKED = "not-checked"
    """What the check needs cannot be read, or was not recorded."""


class WaitReason(Struct, frozen=True):
    """Why a run waits. It is journaled again only when its summary changes."""

    summary: str
    state: str = ""
    """What can change with every snapshot."""

    def __str__(self) -> str:
        return f"{self.summary} ({self.state})" if self.state else self.summary


class NodeCheckResult(Struct, frozen=True):
    check: NodeCheck
    status: CheckStatus
    detail: str
    """A clause on what was found."""
    summaries: tuple[str, ...] = ()
    """The parts of `detail` that last, if others can change with every snapshot."""

    def repeats(self, other: NodeCheckResult) -> bool:
        return self.status is other.status and (self.summaries or self.detail) == (other.summaries or other.detail)

    @property
    def is_moot(self) -> bool:
        """Whether the check passed because there was nothing to check. No text output mentions it then."""
        return self.status is CheckStatus.PASSED and not self.detail

    def describe(self) -> str:
        text = f"{self.check} {_STATUS_TEXTS[self.status]}"
        return f"{text}: {self.detail}" if self.detail else text


_STATUS_TEXTS = {
    CheckStatus.PASSED: "passed",
    CheckStatus.UNMET: "not met",
    CheckStatus.DEFERRED: "deferred",
    CheckStatus.GAVE_UP: "not met, and no longer awaited",
    CheckStatus.OVERRIDDEN: "overridden",
    CheckStatus.NOT_CHECKED: "not checked",
}


class CheckWait(Struct, frozen=True):
    """The check that the run is waiting for."""

    check: NodeCheck
    node: str
    """The node that the check is about. It is the previous one for `capacity` and `workloads`."""
    subject: str
    """What is awaited, such as "agents on node-1"."""
    detail: str
    """Why the subject is not ready."""
    since: float
    is_overdue: bool = False
    """Whether the wait has lasted longer than a routine one, so that the user is told how to end it."""

    @property
    def message(self) -> str:
        return f"Waiting for {self.subject}: {self.detail}"


class Agent(Struct, frozen=True, omit_defaults=True, rename="camel"):
    """A DaemonSet's pod on a node, or a static pod. It is identified by `name`, because its pod may be recreated."""

    namespace: str
    name: str
    """The name of the DaemonSet, or of the static pod."""
    is_static: bool = False
    container_id: str = ""
    boot_id: str = ""
    """The boot in which the container was seen running."""
    started_at: float = 0.0
    """The latest start of one of its containers that was seen in that boot, on the node's clock."""
    exits_after: float = 0.0
    """An exited container that started after this time ran in that boot, and had not exited before the drain."""

    @property
    def identity(self) -> Agent:
        return Agent(self.namespace, self.name, self.is_static)


class ReadyPeriod(Struct, frozen=True):
    """The time for which an agent's pod has been observed Ready with the same containers."""

    containers: tuple[object, ...]
    """Changes whenever the node boots, a container starts, or the pod has been unready."""
    since: float


class Baseline(Struct, frozen=True, omit_defaults=True, rename="camel"):
    """What was healthy on a node, and among the owners of its pods, before the run disturbed anything."""

    agents: tuple[Agent, ...] = ()
    conditions: tuple[str, ...] = ()
    """The node's pressure and NetworkUnavailable conditions that were already true."""
    workloads: tuple[Workload, ...] = ()
    pool: str | None = None
    """The `label=value` of the node's pool, or "" if it has none. None if it needs no replacement, or was counted."""
    is_autoscaled: bool = False
    """Whether an autoscaler was removing the node when it was last seen."""
    agents_deferred: bool = False
    is_missing: bool = False
    """Whether the drain was made by a process that recorded nothing."""
    broken: tuple[Agent, ...] | None = None
    """The DaemonSets whose pod was not Ready, or was crash-looping. None if that was not recorded."""
    taints: frozenset[str] | None = None
    """The keys of the node's taints. None if they were not recorded."""


class PoolRecord(Struct, frozen=True, omit_defaults=True):
    """The nodes that existed when the run began, and the number of nodes that it has deleted from each pool."""

    nodes: Census
    deleted: dict[str, int] = {}
    taints: dict[str, frozenset[str]] = {}
    """The keys of the taints of each pool's deleted nodes. A pool is missing if those of one node are unknown."""
    accepted: frozenset[int] = frozenset()
    """The checksums of the UIDs of the replacements whose agents need no further check."""

    def has_accepted(self, node: Node) -> bool:
        return compute_checksum(node) in self.accepted

    def accept(self, nodes: Iterable[Node]) -> PoolRecord:
        return replace(self, accepted=self.accepted.union(map(compute_checksum, nodes)))

    def add_deleted(self, pool: str, taints: frozenset[str] | None) -> PoolRecord:
        deleted_before = self.deleted.get(pool, 0)
        knows_earlier_taints = pool in self.taints or not deleted_before

        taints_by_pool = {name: keys for name, keys in self.taints.items() if name != pool}
        if taints is not None and knows_earlier_taints:
            taints_by_pool[pool] = taints | self.taints.get(pool, taints)
        return replace(self, deleted={**self.deleted, pool: deleted_before + 1}, taints=taints_by_pool)
