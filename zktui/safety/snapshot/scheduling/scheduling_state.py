"""The nodes, pods and volumes of a snapshot, arranged for deciding where a pod can be scheduled."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct

from zktui.core.kube.objects import Node, PersistentVolume, Pod, Taint
from zktui.safety.snapshot.cluster_snapshot import ClusterSnapshot, Observation, PodQuery, Pods
from zktui.safety.snapshot.scheduling.successor import Templates
from zktui.safety.snapshot.scope import UNSCHEDULED
from zktui.util.structs import replace

UNSCHEDULABLE = Taint("node.kubernetes.io/unschedulable", "NoSchedule")
NOT_READ_REASON = "its pods were not read"


class SchedulingState(Struct, frozen=True):
    nodes: Mapping[str, Node]
    read_nodes: frozenset[str]
    """The nodes whose pods were all read."""
    pods_by_node: Mapping[str, Pods] = {}
    """The bound pods that use capacity. Finished pods and those that have left the drained node are left out."""
    repelling_pods: Pods = ()
    """The pods with a required anti-affinity. A pod without affinity or spread rules is checked only against these."""
    node_errors: Mapping[str, str] = {}
    """The errors of failed reads of a node's pods, by node name."""
    completed_queries: tuple[PodQuery, ...] = ()
    """The queries whose pods were all read."""
    query_errors: Mapping[PodQuery, str] = {}
    """The errors of failed queries."""
    volumes: Mapping[tuple[str, str], PersistentVolume | None] = {}
    """The volume for each (namespace, PVC name). It is None if a new one, anywhere, is still to be bound."""
    volumes_by_claim_ref: Mapping[tuple[str, str], PersistentVolume] = {}
    """The same mapping built from the volumes' claimRef, for PVCs in namespaces that were not read."""
    attach_limits: Mapping[str, Mapping[str, int]] | None = None
    """The number of attachable volumes by node and CSI driver, or None if that is unknown."""
    attach_limits_error: str = ""
    drained_node: str = ""
    uncordoned: frozenset[str] = frozenset()
    """The nodes that are treated as uncordoned."""
    templates: Templates = Templates()
    unscheduled: Pods = ()
    """The pods without a node. They are read only if a member may fit on no node but its own."""
    unscheduled_error: str | None = None

    def build_successor(self, pod: Pod) -> Pod:
        """Return the pod that the scheduler gets to place. See `successor`."""
        return self.templates.build_successor(pod)

    def is_cordoned(self, node: Node) -> bool:
        """Return whether the node will be cordoned when the pod is scheduled."""
        return node.name == self.drained_node or (node.unschedulable and node.name not in self.uncordoned)

    def drain(self, node: str, staying: Collection[str] = ()) -> SchedulingState:
        """Return the state with this node cordoned and emptied of its pods, other than the `staying` UIDs."""
        leaving = (pod for pod in self.pods_by_node.get(node, ()) if pod.uid not in staying)
        return replace(self.remove(node, leaving), drained_node=node)

    def remove(self, node: str, pods: Iterable[Pod]) -> SchedulingState:
        """Return the state without these pods of the node."""
        uids = {pod.uid for pod in pods}
        staying = tuple(pod for pod in self.pods_by_node.get(node, ()) if pod.uid not in uids)
        repelling = tuple(pod for pod in self.repelling_pods if pod.uid not in uids)
        return replace(self, pods_by_node={**self.pods_by_node, node: staying}, repelling_pods=repelling)

    def move(self, pod: Pod, node: str) -> SchedulingState:
        """Return the state with the pod's successor on this node, instead of the pod on its own."""
        moved = replace(self.build_successor(pod), node=node)
        by_node = dict(self.pods_by_node)
        by_node[pod.node] = tuple(other for other in by_node.get(pod.node, ()) if other.uid != pod.uid)
        by_node[node] = (*by_node.get(node, ()), moved)

        repelling = self.repelling_pods
        if pod.spec.anti_affinity or moved.spec.anti_affinity:
            repelling = tuple(other for other in repelling if other.uid != pod.uid)
        if moved.spec.anti_affinity:
            repelling = (*repelling, moved)
        return replace(self, pods_by_node=by_node, repelling_pods=repelling)


def build_scheduling_state(snapshot: ClusterSnapshot, *, uncordoned: frozenset[str] = frozenset()) -> SchedulingState:
    by_name = {volume.name: volume for volume in snapshot.volumes.value or ()}
    attach_limits = snapshot.attach_limits
    limits = {node_limits.node: node_limits.drivers for node_limits in attach_limits.value or ()}
    pods = [pod for pod in snapshot.list_bound_pods() if not pod.is_finished]
    unscheduled = snapshot.pods_by_node.get(UNSCHEDULED, Observation[Pods](value=()))
    return SchedulingState(
        nodes={node.name: node for node in snapshot.nodes.value or ()},
        pods_by_node=_group_by_node(pods),
        repelling_pods=tuple(pod for pod in pods if pod.spec.anti_affinity),
        read_nodes=frozenset(name for name, pods in snapshot.pods_by_node.items() if pods.value is not None),
        node_errors={name: pods.reason for name, pods in snapshot.pods_by_node.items() if pods.value is None},
        completed_queries=tuple(query for query, pods in snapshot.pods_by_query.items() if pods.value is not None),
        query_errors={query: pods.reason for query, pods in snapshot.pods_by_query.items() if pods.value is None},
        volumes=_map_claims(snapshot, by_name),
        volumes_by_claim_ref={volume.claim: volume for volume in by_name.values() if volume.claim[1]},
        # An API server without the CSINode resource imposes no attach limits.
        attach_limits=limits if attach_limits.value is not None or attach_limits.absent else None,
        attach_limits_error=attach_limits.reason,
        uncordoned=uncordoned,
        templates=Templates.from_snapshot(snapshot),
        unscheduled=unscheduled.value or (),
        unscheduled_error=unscheduled.reason if unscheduled.value is None else None,
    )


def build_drain_state(snapshot: ClusterSnapshot, node: str, ignored: Collection[str] = ()) -> SchedulingState:
    """Build the state in which the node's next member leaves.

    The scheduler still counts the other members there, and the pods that the drain leaves alone (`ignored` UIDs).
    """
    state = build_scheduling_state(snapshot)
    staying = {pod.uid for pod in state.pods_by_node.get(node, ()) if is_tied_to_node(pod) or pod.uid in ignored}
    for members in snapshot.pods.values():
        staying.update(pod.uid for pod in members.value or ())
    return state.drain(node, staying)


def is_tied_to_node(pod: Pod) -> bool:
    """Return whether this is a DaemonSet or static pod, which no drain moves."""
    return pod.owner is not None and pod.owner.kind in ("DaemonSet", "Node")


def _group_by_node(pods: Iterable[Pod]) -> dict[str, Pods]:
    groups = defaultdict[str, list[Pod]](list)
    for pod in pods:
        groups[pod.node].append(pod)
    return {name: tuple(group) for name, group in groups.items()}


def _map_claims(
    snapshot: ClusterSnapshot, volumes: Mapping[str, PersistentVolume]
) -> dict[tuple[str, str], PersistentVolume | None]:
    """Return the value of `SchedulingState.volumes`. A PVC whose volume was not read is left out."""
    by_claim: dict[tuple[str, str], PersistentVolume | None] = {}
    for namespace, read in snapshot.claims.items():
        for claim in read.value or ():
            if claim.is_terminating or not claim.volume:
                by_claim[namespace, claim.name] = None
            elif claim.volume in volumes:
                by_claim[namespace, claim.name] = volumes[claim.volume]
    return by_claim
