"""The immutable snapshot that is read for one decision. Each observation in it records when it was requested."""

import asyncio
from collections.abc import Awaitable, Coroutine, Hashable, Iterable, Mapping
from typing import Generic, TypeVar

from msgspec import Struct

from zktui.core.diagnosis.facts import Facts
from zktui.core.interfaces import Rejection, Reply, Success
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import (
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    PodSpec,
    PodTemplate,
    ReplicaCounts,
    StatefulSet,
    VolumeClaim,
)
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.kube.unstructured import Unstructured
from zktui.core.zookeeper.data_comparison import DataComparison
from zktui.core.zookeeper.declared_voters import ConfigMapVoters
from zktui.core.zookeeper.peer_paths import PathResults
from zktui.core.zookeeper.quorum import (
    QuorumHealth,
    QuorumStatus,
    assemble_members,
    evaluate_quorum,
    find_blocking_leader,
)
from zktui.core.zookeeper.quorum_reason import QuorumCause, QuorumReason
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
    MemberStorage,
    ServerMode,
)
from zktui.util.concurrency import own_coroutines
from zktui.util.structs import replace

T_co = TypeVar("T_co", covariant=True)
"""Declared, because pyright infers that a type parameter of a Struct is invariant."""


class Observation(Struct, Generic[T_co], frozen=True):  # noqa: UP046
    """The outcome of one read.

    A `value` of None means unknown, and `reason` explains why. If `absent` is set, the object is known not to exist.
    """

    at: float = float("-inf")
    """When the read was requested, in monotonic seconds."""
    value: T_co | None = None
    reason: str = "not read"
    absent: bool = False
    denied: bool = False
    """Whether the value is unknown because access was denied, so that retrying cannot help."""
    pending: bool = False
    """Whether the value is unknown because its first read is still in progress, so that it may arrive soon."""

    @property
    def has_failed(self) -> bool:
        return self.value is None and not self.absent

    def is_fresh(self, now: float) -> bool:
        """Return whether the outcome is known and recent enough to base a decision on."""
        return not self.has_failed and now - self.at <= EVIDENCE_MAX_AGE


def to_observation[T](reply: Reply[T], subject: str) -> Observation[T]:
    """Convert a reply to an observation. A 404 means absent, and any other failure means unknown."""
    match reply:
        case Success(value=value, at=at):
            return Observation(at, value, reason="")
        case Rejection(at=at, code=404):
            return Observation(at, value=None, reason=f"{subject} does not exist", absent=True)
        case Rejection(at=at, code=401, message="Unauthorized"):
            return Observation(
                at, value=None, reason=f"Cannot read {subject}: credentials rejected; log in again", denied=True
            )
        case Rejection(at=at, code=code, message=message):
            return Observation(at, value=None, reason=f"Cannot read {subject}: {message}", denied=code in (401, 403))
        case _:
            return Observation(
                reply.at, value=None, reason=f"Cannot read {subject}: {reply.error}", pending=reply.pending
            )


def observe[T](reply: Awaitable[Reply[T]], subject: str) -> Coroutine[None, None, Observation[T]]:
    async def convert() -> Observation[T]:
        return to_observation(await reply, subject)

    return own_coroutines(convert(), reply)


def gather_by_key[K: Hashable, T](reads: Mapping[K, Awaitable[T]]) -> Coroutine[None, None, dict[K, T]]:
    async def gather() -> dict[K, T]:
        values = await asyncio.gather(*reads.values())
        return dict(zip(reads.keys(), values, strict=True))

    return own_coroutines(gather(), *reads.values())


def build_unread_quorum(error: str, voters: int = 0) -> QuorumStatus:
    """Return the status of an ensemble whose members could not be listed."""
    problem = QuorumReason(QuorumCause.PODS_UNREAD, error=error)
    return QuorumStatus(QuorumHealth.UNKNOWN, voters=voters, serving=0, problem=problem)


Pods = tuple[Pod, ...]
Dependency = tuple[str, RequiredObject]
"""A namespace, and an object in it."""
ServiceKey = tuple[str, str]
"""A namespace, and the name of a Service in it."""
ConfigMapKey = tuple[str, str]
"""A namespace, and the name of a ConfigMap in it."""
ScriptKey = tuple[str, str]
"""A pod's UID, and the path of a script in its server's container."""
PodQuery = tuple[str, Selector]
"""A namespace and a label selector. An empty namespace means all namespaces."""


class OwnerKey(Struct, frozen=True):
    """The identity of a controller whose existence is checked."""

    namespace: str
    kind: str
    name: str


class RevisionKey(Struct, frozen=True):
    """The identity of a ControllerRevision."""

    namespace: str
    name: str


class ClusterSnapshot(Struct, frozen=True):
    """All the evidence for one decision. A key that is missing from a mapping was not requested."""

    at: float
    """When the snapshot's first read began, in monotonic seconds."""
    timestamp: float
    pods: Mapping[EnsembleKey, Observation[Pods]] = {}
    """The pods that match the selectors of each ensemble's owners."""
    statefulsets: Mapping[str, Observation[tuple[StatefulSet, ...]]] = {}
    """The StatefulSets, by namespace."""
    budgets: Mapping[str, Observation[tuple[DisruptionBudget, ...]]] = {}
    """The PDBs, by namespace."""
    configs: Mapping[EnsembleKey, Observation[EnsembleConfig]] = {}
    reports: Mapping[str, MemberReport] = {}
    """The members' reports, by pod UID. The presumed leader is polled first, as the reference for zxids."""
    interim_reports: tuple[Mapping[str, MemberReport], ...] = ()
    """The earlier polls, oldest first, that were made during the execs for this snapshot."""
    synced: frozenset[str] = frozenset()
    """The UIDs of the pods through which a sync and a read succeeded."""
    comparisons: Mapping[EnsembleKey, DataComparison] = {}
    """The latest comparison of each ensemble's data. See `SnapshotScope.compares_data`."""
    sessions: Mapping[str, MemberSessions] = {}
    """The client sessions that members report, by pod UID. Read only for a review."""
    data_dirs: Mapping[str, DataDirs] = {}
    """The data directories that members report, by pod UID."""
    storage: Mapping[str, MemberStorage] = {}
    """The latest inspection of each member's data directories, by pod UID. See `SnapshotScope.storage_max_age`."""
    paths: PathResults = {}
    """The latest result of each election path that was tried."""
    dependencies: Mapping[Dependency, Observation[bool]] = {}
    """Whether each object exists that a member needs to start, as of its latest read."""
    services: Mapping[ServiceKey, Observation[Unstructured]] = {}
    """The Services through which the members find each other, as of their latest read."""
    probe_scripts: Mapping[ScriptKey, Observation[str]] = {}
    """The scripts of readiness probes. Read only for a member that a Service may hide until it is Ready."""
    config_maps: Mapping[ConfigMapKey, Observation[ConfigMapVoters]] = {}
    """The voter lists in the ConfigMaps of the members whose spec has none, as of their latest read."""
    target_nodes: Mapping[str, Observation[Node]] = {}
    """The nodes under maintenance, by name."""
    node_lease: Observation[Lease] = Observation()
    """The kubelet's Lease of the node that is waiting to be uncordoned."""
    pods_by_node: Mapping[str, Observation[Pods]] = {}
    """All pods bound to a node, by node name. This covers the target nodes and the candidates for placement."""
    nodes: Observation[tuple[Node, ...]] = Observation()
    claims: Mapping[str, Observation[tuple[VolumeClaim, ...]]] = {}
    """The PVCs, by namespace."""
    volumes: Observation[tuple[PersistentVolume, ...]] = Observation()
    pods_by_query: Mapping[PodQuery, Observation[Pods]] = {}
    """The pods on any node that a member's affinity or topology spread rules select."""
    attach_limits: Observation[tuple[AttachLimits, ...]] = Observation()
    """The nodes' volume attach limits. Read only if a member has a volume that must be attached."""
    leases: Mapping[str, Observation[Lease]] = {}
    """The `zktui-maintenance` Lease, by namespace."""
    owners: Mapping[OwnerKey, Observation[bool]] = {}
    daemonsets: Mapping[tuple[str, str], Observation[PodSpec]] = {}
    """The pod templates of the DaemonSets that lack a pod, by namespace and name."""
    replica_counts: Mapping[tuple[str, str, str], Observation[ReplicaCounts]] = {}
    """The replica counts of the workloads, by `Workload.key`."""
    workload_pods: Mapping[tuple[str, str, str], Observation[Pods]] = {}
    """By `Workload.key`, the pods of each workload that has no replica counts, and of one that lacks Ready pods."""
    permissions: Mapping[str, Observation[bool]] = {}
    """Whether each `verb resource[/subresource] in namespace` is allowed. Read only for a review."""
    revisions: Mapping[RevisionKey, Observation[PodTemplate]] = {}
    """The earlier templates of the StatefulSets. Read only for members that will not be recreated as they are."""

    def get_member_pods(self, ensemble: Ensemble) -> Pods:
        """Return the ensemble's known pods, including terminating ones."""
        observation = self.pods.get(ensemble.key)
        if observation is None or not observation.value:
            return ()
        return tuple(pod for pod in observation.value if ensemble.owns(pod))

    def list_member_pods(self, ensembles: Iterable[Ensemble]) -> list[Pod]:
        """Return the known pods of all these ensembles, including terminating ones."""
        return [pod for ensemble in ensembles for pod in self.get_member_pods(ensemble)]

    def get_statefulset(self, ensemble: Ensemble) -> Observation[StatefulSet]:
        """Return the StatefulSet of an ensemble that is a single owner group."""
        observation = self.statefulsets.get(ensemble.namespace, Observation[tuple[StatefulSet, ...]]())
        if observation.value is None:
            return Observation(observation.at, value=None, reason=observation.reason, denied=observation.denied)
        statefulset = next(
            (statefulset for statefulset in observation.value if statefulset.uid == ensemble.key.uid), None
        )
        if statefulset is None:
            return Observation(
                observation.at, value=None, reason=f"StatefulSet {ensemble.name} no longer exists", absent=True
            )
        return Observation(observation.at, statefulset, reason="")

    def find_mounts(self, ensemble: Ensemble, pod: Pod) -> Mapping[str, str]:
        """Return the mounts of the member's data directories, or else those of a pod from the same template."""
        candidates = [pod]
        if pod.owner:
            pods = self.get_member_pods(ensemble)
            candidates += [other for other in pods if other.owner == pod.owner and other.revision == pod.revision]

        for candidate in candidates:
            storage = self.storage.get(candidate.uid)
            if storage is not None and storage.mounts:
                return storage.mounts
        return {}

    def find_any_node(self, name: str) -> Observation[Node]:
        """Return the node from its own read, or else from the list of nodes."""
        own = self.target_nodes.get(name)
        if own is not None and own.value is not None:
            return own
        listed = next((node for node in self.nodes.value or () if node.name == name), None)
        return Observation(self.nodes.at, listed)

    def get_config(self, ensemble: Ensemble) -> EnsembleConfig | None:
        observation = self.configs.get(ensemble.key)
        return observation.value if observation is not None else None

    def list_members(self, ensemble: Ensemble) -> tuple[Member, ...]:
        return assemble_members(self.get_member_pods(ensemble), self.reports, self.get_config(ensemble))

    def evaluate_quorum(
        self, ensemble: Ensemble, now: float, *, last_config: EnsembleConfig | None = None
    ) -> QuorumStatus:
        """Return the quorum, which is unknown if the pods were not read. `last_config` replaces an unread config."""
        config = self.get_config(ensemble) or last_config
        pods = self.pods.get(ensemble.key, Observation[Pods]())
        if pods.value is None:
            return build_unread_quorum(pods.reason, voters=len(config.voters) if config is not None else 0)

        members = assemble_members(self.get_member_pods(ensemble), self.reports, config)
        return evaluate_quorum(members, config, now)

    def build_facts(self, ensemble: Ensemble) -> Facts:
        """Return what the snapshot contributes to the diagnosis of the ensemble."""
        members = self.list_members(ensemble)
        facts = Facts.from_members(ensemble, members, self.get_config(ensemble), now=self.at, timestamp=self.timestamp)
        pods = self.pods.get(ensemble.key)
        is_listed = pods is not None and pods.value is not None
        nodes = [node.value for node in self.target_nodes.values() if node.value is not None]
        view = facts.view if is_listed else replace(facts.view, quorum=self.evaluate_quorum(ensemble, self.at))
        return replace(facts, view=view, nodes=nodes, are_pods_known=is_listed, are_pods_current=is_listed)

    def find_blocking_leader(self, ensemble: Ensemble, now: float) -> Member | None:
        """Return the leader if it must be evicted first instead of last, because its voter view blocks the others."""
        return find_blocking_leader(self.list_members(ensemble), self.get_config(ensemble), now)

    def find_leader(self, ensemble: Ensemble) -> MemberReport | None:
        """Return the leader's report, or None unless exactly one member reports that it leads."""
        pods = self.get_member_pods(ensemble)
        reports = mark_standalone(pods, self.reports, self.get_config(ensemble))
        member_reports = [reports[pod.uid] for pod in pods if pod.uid in reports]
        leading_modes = (ServerMode.LEADER, ServerMode.STANDALONE)
        leaders = [report for report in member_reports if report.mode in leading_modes and not report.separate]
        return leaders[0] if len(leaders) == 1 else None

    def get_budgets(self, namespace: str) -> Observation[tuple[DisruptionBudget, ...]]:
        return self.budgets.get(namespace, Observation[tuple[DisruptionBudget, ...]]())

    def list_bound_pods(self) -> Pods:
        """Return every pod that is known to be bound to a node, without duplicates."""
        pods_by_uid: dict[str, Pod] = {}
        for lists in (self.workload_pods, self.pods_by_node, self.pods, self.pods_by_query):
            for observation in lists.values():
                pods_by_uid.update((pod.uid, pod) for pod in observation.value or () if pod.node)
        return tuple(pods_by_uid.values())
