"""The description of what one snapshot has to read."""

from collections.abc import Callable

from msgspec import Struct

from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble, EnsembleKey
from zktui.safety.model.workload import Workload
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot
from zktui.safety.snapshot.next_revision import NextRevision

UNSCHEDULED = ""
"""The node name under which the pods without a node are read."""

type EvictionTest = Callable[[Pod, ClusterSnapshot], bool]


class CheckScope(Struct, frozen=True):
    """What the node checks need besides the nodes under maintenance and their pods."""

    pods_on: frozenset[str] = frozenset()
    """Further nodes whose pods are read, and possibly `UNSCHEDULED`."""
    workloads: frozenset[Workload] = frozenset()
    daemonsets: frozenset[tuple[str, str]] = frozenset()
    """The namespace and name of each DaemonSet whose template is read."""
    claims: frozenset[str] = frozenset()
    """The namespaces whose PVCs are read. With any, the PersistentVolumes are read too."""

    def __or__(self, other: CheckScope) -> CheckScope:
        return CheckScope(*(getattr(self, name) | getattr(other, name) for name in self.__struct_fields__))

    def covers(self, other: CheckScope) -> bool:
        return all(getattr(other, name) <= getattr(self, name) for name in self.__struct_fields__)


class SnapshotScope(Struct, frozen=True):
    """The contents to read for a snapshot. The ensembles' pods, PDBs and member reports are always read."""

    ensembles: tuple[Ensemble, ...]
    nodes: tuple[str, ...] = ()
    """The nodes under maintenance, each read with its pods."""
    for_gates: bool = False
    """Whether to read what gates need: configuration, StatefulSets, Leases, candidate nodes, PVCs and volumes."""
    uncached: bool = True
    """With `for_gates`, whether pods, PDBs and StatefulSets must be listed afresh instead of coming from a watch."""
    configs: bool = True
    """With `for_gates`, whether to read the ensembles' configuration, which takes seconds without a quorum."""
    without_config: frozenset[EnsembleKey] = frozenset()
    """The ensembles that are exempt from `configs`."""
    exhaustive: bool = False
    """With `for_gates`, whether to search every node for capacity, however long it takes. Gates must be quick."""
    preferred_nodes: tuple[str, ...] = ()
    """The nodes that had capacity for a member when the plan was built. They are read first."""
    next_revision: NextRevision | None = None
    """With `for_gates`, the revision for which the members on `nodes` need capacity, if a rollout replaces them."""
    for_drain_filters: bool = False
    """Whether to read what the drain filters need: the PDBs of all the pods' namespaces, owners and other ensembles."""
    permissions_for: EvictionTest | None = None
    """With `for_drain_filters`, the pods that a drain evicts. Its permissions are then checked."""
    sessions: bool = False
    """Whether to read the members' client sessions."""
    namespaces: frozenset[str] = frozenset()
    """Additional namespaces whose PDBs are read."""
    leaders: frozenset[str] = frozenset()
    """The UIDs of the last known leaders. They are polled before the members that must prove they have caught up."""
    caught_up: frozenset[str] = frozenset()
    """The UIDs of the pods that are known to have caught up. They are polled concurrently with their leader."""
    sync_uids: frozenset[str] = frozenset()
    """The UIDs of the pods through which a sync and a read are tried."""
    count_znodes: bool = False
    """Whether to ask every member for `mntr`, which counts the ephemeral znodes."""
    compares_data: bool = False
    """Whether to compare the members' data. A comparison continues over as many snapshots as it needs."""
    node_lease: str = ""
    """The node whose kubelet Lease is read."""
    uncached_node_pods: bool = False
    """Whether the pods on `nodes` must be listed afresh instead of coming from a watch."""
    statefulsets: bool = False
    """Whether to read the ensembles' StatefulSets even without `for_gates`."""
    all_nodes: bool = False
    """Whether to list the nodes even without `for_gates`."""
    checks: CheckScope = CheckScope()
    storage_max_age: float | None = None
    """The age in seconds from which data directories are read again, or None to read no restart fact.

    The previous snapshot's facts are kept in between. Dependencies and failed checks are repeated after
    `STORAGE_MAX_AGE` at the latest. Election paths have an age of their own.
    """
    decides_eviction: bool = False
    """Whether a member's eviction follows. Its dependencies are then read again, and no exec is repeated."""
    names_since: float | None = None
    """The time before which a lookup of a member's name is too old, even if no other restart fact is read."""
    moving_nodes: frozenset[str] | None = None
    """The nodes whose members will still get a new address, so that their names are not looked up. None means all."""

    @property
    def allows_cached(self) -> bool:
        """Whether lists may come from a watch, which is safe if no disruption is decided on this snapshot."""
        return not (self.for_gates and self.uncached)
