"""What is known about an ensemble at one moment, which is the only input of the diagnosis."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from zktui.core.cache.view import ClusterView, EnsembleView
from zktui.core.health.model import UNMEASURED, Health
from zktui.core.interfaces.deltas import SourceKind
from zktui.core.kube.events import ObservedEvent
from zktui.core.kube.objects import Node, Pod
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.quorum import evaluate_quorum
from zktui.core.zookeeper.types import Ensemble, EnsembleConfig, Member

NamespacedName = tuple[str, str]


class Lookup(Struct, frozen=True, kw_only=True):
    """What was read about a member that fails or has no pod. A part that could not be read is empty."""

    namespace: str
    name: str
    """The pod's name, or its owner's (`deployment/zk`) if the name of a missing pod is unknown."""
    pod: Pod | None = None
    """The pod as it was when the reads began."""
    events: tuple[ObservedEvent, ...] = ()
    """The Events of the pod, or of its owner if it is missing."""
    node: Node | None = None
    quote: LogQuote | None = None


class Maintenance(Struct, frozen=True, kw_only=True):
    """A run of another process, which is in progress or unfinished."""

    run_id: str
    namespace: str
    owner: str
    is_active: bool
    is_paused: bool = False
    node: str | None = None
    state: str | None = None
    cordoned: tuple[str, ...] = ()
    ensembles: frozenset[NamespacedName] = frozenset()
    """Empty if the run's record is unreadable."""
    members_down: frozenset[NamespacedName] = frozenset()
    """The members that the run has evicted, and that it has not seen rejoin."""

    def describe_progress(self) -> str:
        place = f" of {self.node}" if self.node else ""
        state = f": {self.state}" if self.state else ""
        return f"Maintenance{place} by {self.owner}{state}"


class RolloutLease(Struct, frozen=True):
    """What a namespace's Lease says about a rollout."""

    is_readable: bool = True
    owner: str | None = None
    """Who holds the Lease for a rollout, and keeps renewing it."""


class Activity(Struct, frozen=True, kw_only=True):
    """What zktui's own processes are doing to the cluster, or have left unfinished."""

    runs: tuple[Maintenance, ...] = ()
    taken_down: frozenset[NamespacedName] = frozenset()
    """The members that this process's run has taken down."""
    restarting: NamespacedName | None = None
    """The member that this process's rollout is replacing."""
    rollouts: Mapping[str, RolloutLease] = {}
    """By namespace. A namespace is missing until its Lease has been asked for."""

    @property
    def active_runs(self) -> tuple[Maintenance, ...]:
        return tuple(run for run in self.runs if run.is_active)

    @property
    def unfinished_runs(self) -> tuple[Maintenance, ...]:
        return tuple(run for run in self.runs if not run.is_active)

    def is_changing(self, namespace: str) -> bool:
        """Return whether a run is in progress, or a rollout in this namespace."""
        lease = self.rollouts.get(namespace)
        is_rolling = lease is not None and bool(lease.owner)
        return is_rolling or bool(self.active_runs or self.taken_down or self.restarting)


NO_ACTIVITY = Activity()


class Facts(Struct, frozen=True, kw_only=True):
    view: EnsembleView
    now: float
    """Monotonic seconds."""
    timestamp: float
    nodes: Sequence[Node] = ()
    """The nodes whose state is current."""
    are_pods_known: bool = True
    are_pods_current: bool = True
    are_budgets_known: bool = False
    lookups: Sequence[Lookup] = ()
    activity: Activity = NO_ACTIVITY
    health: Health = UNMEASURED
    only_nodes: Mapping[str, str] = {}
    """By pod UID, the only node that fits a pod, where a run's plan knows that."""

    @classmethod
    def from_view(
        cls, cluster: ClusterView, view: EnsembleView, lookups: Sequence[Lookup] = (), activity: Activity = NO_ACTIVITY
    ) -> Facts:
        return cls(
            view=view,
            now=cluster.at,
            timestamp=cluster.timestamp,
            nodes=cluster.nodes if cluster.is_live(SourceKind.NODES) else (),
            are_pods_known=cluster.was_listed(SourceKind.PODS),
            are_pods_current=cluster.is_live(SourceKind.PODS),
            are_budgets_known=cluster.was_listed(SourceKind.BUDGETS),
            lookups=lookups,
            activity=activity,
        )

    @classmethod
    def from_members(
        cls,
        ensemble: Ensemble,
        members: tuple[Member, ...],
        config: EnsembleConfig | None,
        *,
        now: float,
        timestamp: float,
    ) -> Facts:
        """Return the facts for a caller that has listed the pods and polled the members itself."""
        view = EnsembleView(ensemble, members, evaluate_quorum(members, config, now), budgets=(), config=config)
        return cls(view=view, now=now, timestamp=timestamp)

    @property
    def ensemble(self) -> Ensemble:
        return self.view.ensemble

    @property
    def members(self) -> tuple[Member, ...]:
        """The newest member of each name, without those whose successor exists."""
        by_name = {member.pod.name: member for member in self.view.members if not member.replaced}
        return tuple(by_name.values())

    @property
    def cordoned_nodes(self) -> list[str]:
        return [node.name for node in self.nodes if node.unschedulable]

    def get_server_container(self, pod: Pod) -> str:
        return self.ensemble.get_owner_group(pod).container

    def get_lookup(self, pod: Pod) -> Lookup:
        """Return the pod's lookup, which is empty if none has finished."""
        for lookup in self.lookups:
            if lookup.pod is not None and lookup.pod.uid == pod.uid:
                return lookup
        return Lookup(namespace=pod.namespace, name=pod.name)

    def find_dead_node(self, pod: Pod) -> str | None:
        """Return the name of the pod's node, or of the only one that fits it, if that is known to be NotReady."""
        name = pod.node or self.only_nodes.get(pod.uid)
        node = next((node for node in self.nodes if node.name == name), self.get_lookup(pod).node)
        return node.name if node is not None and not node.ready else None
