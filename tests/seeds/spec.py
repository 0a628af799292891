"""The description of a generated cluster and its operation. Sizes are in percent of a node's allocatable memory."""

import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum

HOST_LABEL = "kubernetes.io/hostname"
POOL_LABELS = {"example.com/pool": "general"}
"""Every node has these labels at first, and the members require them."""

Budget = Mapping[str, int | str]
"""The spec of a PDB, without its selector."""


class Operation(StrEnum):
    DRAIN = "drain"
    RESTART = "restart"
    ROLLOUT = "rollout"
    """A rolling restart."""
    DRILL = "drill"
    """A process drill."""


class Owner(StrEnum):
    """What owns the members' pods."""

    STATEFULSET = "statefulset"
    DEPLOYMENTS = "deployments"
    """One Deployment for each member."""

    @property
    def operations(self) -> tuple[Operation, ...]:
        """The operations that zktui offers for such members."""
        if self is Owner.STATEFULSET:
            return tuple(Operation)
        return (Operation.DRAIN, Operation.RESTART, Operation.DRILL)


class AntiAffinity(StrEnum):
    REQUIRED = "required"
    PREFERRED = "preferred"
    NONE = "no"


class Storage(StrEnum):
    NONE = "no volume"
    NETWORK = "network volume"
    LOCAL = "local volume"
    HOST_PATH = "hostPath"
    EPHEMERAL = "ephemeral volume"
    """A generic ephemeral volume on a local disk."""
    EMPTY_DIR = "emptyDir"


class Autoscaler(StrEnum):
    KARPENTER = "Karpenter"
    UNLABELED = "an autoscaler without a label"


class LateChange(StrEnum):
    """What happens to a node after its pods have started, and before the review."""

    TAINT = "tainted"
    LABEL = "without its pool label"
    CORDON = "cordoned"
    DISRUPTION = "disrupted by Karpenter"


class Work(StrEnum):
    """What happens to each drained node."""

    NONE = "no hold"
    HOLD = "hold"
    LEAVE = "leave cordoned"
    EXEC = "run a command"
    REBOOT = "reboot"
    REPLACE = "replace"

    @property
    def has_command(self) -> bool:
        return self in (Work.EXEC, Work.REBOOT, Work.REPLACE)


class Trigger(StrEnum):
    CORDON = "the first cordon"
    NEW_MEMBER_POD = "a member's new pod"


@dataclass(frozen=True)
class RoomChange:
    """Batch pods that fill some nodes, and either end or start during the run."""

    appears: bool
    nodes: tuple[str, ...]
    trigger: Trigger

    def describe(self) -> str:
        return f"room {'appears' if self.appears else 'vanishes'} on {' '.join(self.nodes)} at {self.trigger}"


@dataclass(frozen=True)
class Spread:
    """A topology spread constraint with a maxSkew of 1."""

    key: str
    when_unsatisfiable: str


@dataclass(frozen=True)
class Workload:
    name: str
    size: int
    nodes: tuple[str, ...]
    """The node on which each replica starts."""
    anti_affinity: AntiAffinity = AntiAffinity.NONE
    spread: Spread | None = None
    budget: Budget | None = None
    storage: Storage = Storage.NONE
    selects_host: bool = False
    """Whether a node selector binds the only replica to its node."""

    @property
    def is_bound(self) -> bool:
        """Whether each replica can run only on the node on which it starts."""
        return self.selects_host or self.storage is Storage.LOCAL

    def describe(self) -> str:
        parts = [f"{self.name}: {self.size}% on {' '.join(self.nodes)}"]
        if self.anti_affinity is not AntiAffinity.NONE:
            parts.append(f"{self.anti_affinity} anti-affinity")
        if self.spread:
            parts.append(f"spread by {self.spread.key} ({self.spread.when_unsatisfiable})")
        if self.budget:
            parts.append(f"PDB {self.budget}")
        if self.storage is not Storage.NONE:
            parts.append(self.storage)
        if self.selects_host:
            parts.append("selects its host")
        return ", ".join(parts)


@dataclass(frozen=True)
class SeedSpec:
    seed: int
    zones: Mapping[str, str]
    """The zone of each node."""
    ensemble: Workload
    leader: int
    """The leader's ordinal."""
    down_member: int | None
    """The ordinal of a member that crash-loops on a damaged currentEpoch."""
    apps: tuple[Workload, ...]
    late_changes: Mapping[str, LateChange]
    autoscaler: Autoscaler | None
    room_change: RoomChange | None
    drained_nodes: tuple[str, ...]
    uses_ensemble_nodes: bool
    work: Work
    round_trip: float
    operation: Operation = Operation.DRAIN
    target: int = 0
    """The ordinal of the member that a restart or a drill stops, and for which all operations are reviewed."""
    names_role: bool = False
    """Whether a restart names its target as `leader`."""
    owner: Owner = Owner.STATEFULSET
    is_ordered: bool = False
    """Whether the StatefulSet's podManagementPolicy is OrderedReady."""
    updates_on_delete: bool = False

    @property
    def nodes(self) -> tuple[str, ...]:
        return tuple(self.zones)

    @property
    def members(self) -> dict[str, str]:
        """The node of each member, by name."""
        return {f"zk-{ordinal}": node for ordinal, node in enumerate(self.ensemble.nodes)}

    @property
    def healthy_members(self) -> dict[str, str]:
        """The node of each member that serves before the run, by name."""
        return {name: node for name, node in self.members.items() if name != f"zk-{self.down_member}"}

    @property
    def target_member(self) -> str:
        return f"zk-{self.target}"

    @property
    def waits_for_down_member(self) -> bool:
        """Whether the operation restarts the damaged member, and so waits for a rejoin that cannot happen."""
        if self.operation is Operation.ROLLOUT:
            return self.down_member is not None
        return self.operation is Operation.RESTART and self.target == self.down_member

    @property
    def selection(self) -> tuple[str, ...]:
        """The arguments of `zktui maintain` that select the nodes."""
        return ("--ensemble-nodes",) if self.uses_ensemble_nodes else self.drained_nodes

    def describe(self) -> str:
        situation = [self._describe_operation(), f"zk-{self.leader} leads"]
        if self.owner is Owner.DEPLOYMENTS:
            situation.append("a Deployment for each member")
        if self.is_ordered:
            situation.append("OrderedReady")
        if self.updates_on_delete:
            situation.append("OnDelete")
        if self.down_member is not None:
            situation.append(f"zk-{self.down_member} is down")
        situation += [f"{node} is {change}" for node, change in self.late_changes.items()]
        if self.autoscaler:
            situation.append(self.autoscaler)
        if self.room_change:
            situation.append(self.room_change.describe())
        if self.round_trip:
            situation.append(f"round trip {self.round_trip:g} s")

        workloads = (self.ensemble, *self.apps)
        used = sum_sizes(workloads)
        lines = [
            "; ".join(situation),
            ", ".join(f"{node} ({zone}) {used[node]}%" for node, zone in self.zones.items()),
            *(workload.describe() for workload in workloads),
        ]
        return "\n".join(lines)

    def _describe_operation(self) -> str:
        match self.operation:
            case Operation.DRAIN:
                return f"drain {' '.join(self.selection)}; {self.work}"
            case Operation.RESTART:
                return f"restart {'leader' if self.names_role else self.target_member}"
            case Operation.ROLLOUT:
                return "rolling restart"
            case Operation.DRILL:
                return f"process drill on {self.target_member}"


def get_member_name(pod: str) -> str:
    """Return a pod's name without the suffixes that a member's Deployment adds. Any other name is unchanged."""
    match = re.match(r"zk-\d+", pod)
    return match[0] if match else pod


def sum_sizes(workloads: Iterable[Workload]) -> Counter[str]:
    """Return how full these workloads make each node."""
    used = Counter[str]()
    for workload in workloads:
        for node in workload.nodes:
            used[node] += workload.size
    return used
