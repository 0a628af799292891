"""The immutable views of the cluster that panes display and commands print."""

import enum
from collections.abc import Mapping

from msgspec import Struct

from zktui.core.advice.crowding import CrowdedNode, find_crowded_nodes
from zktui.core.discovery.remote_voters import RemoteVoter
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.objects import DisruptionBudget, Node, Pod
from zktui.core.kube.pdb import find_pod_budgets
from zktui.core.zookeeper.quorum import QuorumStatus, describe_voter_conflicts
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, EnsembleKey, Member

OwnerGroupPods = tuple[tuple[Ensemble, tuple[Pod, ...]], ...]
"""Owner groups, each with its pods."""


class SourceState(enum.StrEnum):
    STARTING = "starting"
    LIVE = "live"
    STALE = "stale"
    DENIED = "denied"
    """The source failed permanently, because a permission is missing."""


class SourceStatus(Struct, frozen=True):
    state: SourceState
    since: float
    """The monotonic time at which the source entered this state."""
    last_seen_at: float
    """The monotonic time of the last message of any kind from the source."""
    error: str = ""
    grace_period: float = 0.0
    """The seconds after `since` during which a failed source is still worth waiting for."""


class EnsembleView(Struct, frozen=True):
    ensemble: Ensemble
    members: tuple[Member, ...]
    """The members in ordinal order, including terminating pods."""
    quorum: QuorumStatus
    budgets: tuple[DisruptionBudget, ...]
    """The PDBs that cover at least one member."""
    config: EnsembleConfig | None
    config_error: str = ""
    remote_voters: tuple[RemoteVoter, ...] = ()
    """The voters in other namespaces, which `quorum` takes into account."""
    config_pending: bool = False
    """Whether the first query for the configuration is still in progress."""

    @property
    def key(self) -> EnsembleKey:
        return self.ensemble.key

    @property
    def voter_conflicts(self) -> tuple[str, ...]:
        """A phrase for each voter list in use, or () if the members agree."""
        return describe_voter_conflicts(self.members, self.config)

    @property
    def crowded_nodes(self) -> tuple[CrowdedNode, ...]:
        remote = (voter.member for voter in self.remote_voters if voter.member is not None)
        return find_crowded_nodes((*self.members, *remote), self.config)

    def list_members_on(self, node: str) -> tuple[Member, ...]:
        return tuple(m for m in self.members if m.pod.node == node)


class ClusterView(Struct, frozen=True):
    """The cluster state at one revision. `at` (monotonic) and `timestamp` (epoch seconds) are when it was built."""

    revision: int
    at: float
    timestamp: float
    sources: Mapping[SourceKind, SourceStatus]
    ensembles: tuple[EnsembleView, ...]
    nodes: tuple[Node, ...]
    """The nodes, sorted by name."""
    pods: tuple[Pod, ...]
    """The pods of the ensembles only."""
    budgets: tuple[DisruptionBudget, ...]
    unresolved_groups: OwnerGroupPods = ()
    """Owner groups that are filtered out, but may still report that they belong to a selected ensemble."""
    remote_parts: tuple[EnsembleView, ...] = ()
    """The parts of selected ensembles that run in other namespaces and are filtered out. Their voters still count."""

    @property
    def polled_ensembles(self) -> tuple[EnsembleView, ...]:
        return (*self.ensembles, *self.remote_parts)

    @property
    def owner_groups(self) -> OwnerGroupPods:
        """The owner groups whose servers should be polled."""
        visible: list[tuple[Ensemble, tuple[Pod, ...]]] = []
        for view in self.polled_ensembles:
            for group in view.ensemble.parts:
                pods = tuple(member.pod for member in view.members if group.owns(member.pod))
                visible.append((group, pods))
        return (*visible, *self.unresolved_groups)

    def get_ensemble(self, key: EnsembleKey | None) -> EnsembleView | None:
        return next((e for e in self.ensembles if e.key == key), None)

    def get_node(self, name: str) -> Node | None:
        return next((n for n in self.nodes if n.name == name), None)

    def is_live(self, kind: SourceKind) -> bool:
        return kind in self.sources and self.sources[kind].state is SourceState.LIVE

    def was_listed(self, kind: SourceKind) -> bool:
        """Return whether the source has ever delivered data. Otherwise its objects are unknown, not absent."""
        source = self.sources.get(kind)
        return source is not None and source.state is not SourceState.STARTING and source.last_seen_at > float("-inf")

    def list_stale_sources(self) -> tuple[SourceKind, ...]:
        failed_states = (SourceState.STALE, SourceState.DENIED)
        return tuple(kind for kind, source in self.sources.items() if source.state in failed_states)

    @property
    def is_loaded(self) -> bool:
        """Whether every source that the first screen needs has delivered data or failed."""
        required = (SourceKind.NODES, SourceKind.PODS, SourceKind.STATEFULSETS, SourceKind.BUDGETS)
        return all(k in self.sources and self.sources[k].state is not SourceState.STARTING for k in required)

    def is_settled(self, now: float) -> bool:
        """Return whether the view is loaded, and the grace period of every failed source has passed."""
        failed = (source for source in self.sources.values() if source.state is SourceState.STALE)
        return self.is_loaded and all(now - source.since >= source.grace_period for source in failed)


def find_covering_budgets(budgets: tuple[DisruptionBudget, ...], pods: tuple[Pod, ...]) -> tuple[DisruptionBudget, ...]:
    """Return the PDBs that cover any of the pods, without duplicates and in their original order."""
    uids = {budget.uid for pod in pods for budget in find_pod_budgets(pod, budgets)}
    return tuple(budget for budget in budgets if budget.uid in uids)
