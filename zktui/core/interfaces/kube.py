"""The typed Kubernetes client protocol, and the description of the connected cluster."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from msgspec import Struct

from zktui.core.interfaces.replies import Reply
from zktui.core.kube.objects import (
    AttachLimits,
    DisruptionBudget,
    Lease,
    Node,
    PersistentVolume,
    Pod,
    PodKey,
    PodSpec,
    PodTemplate,
    ReplicaCounts,
    StatefulSet,
    Taint,
    VolumeClaim,
)
from zktui.core.kube.unstructured import Unstructured

MAX_CONCURRENT_WRITES = 16
"""The number of writes that a `KubeClient` sends at the same time, without queueing any."""
DEMO_CONTEXTS = frozenset(
    {"zktui-demo", "arn:aws:eks:eu-west-1:000000000000:cluster/zktui-demo", "gke_example_europe-west1_zktui-demo"}
)
"""The demo cluster's contexts, by their whole names: a real cluster can be called zktui-demo too."""


@dataclass(frozen=True, slots=True)
class ClusterContext:
    """The cluster that zktui is connected to, for the banner and for messages."""

    name: str
    cluster: str
    server: str
    user: str
    namespace: str
    kubeconfig: str = ""
    demo: bool = False
    contexts: tuple[str, ...] = field(default=(), compare=False)
    """The names of all contexts in the kubeconfig."""


class EvictionReceipt(Struct, frozen=True):
    """The server accepted an eviction (201). The pod is deleted only once it is absent or has another UID."""

    message: str = ""


class KubeClient(Protocol):
    """Reads and changes the cluster.

    A direct read has no resourceVersion, so it is consistent. A repeated list may instead come from a live watch, which
    can lag: those of nodes, PVCs and PVs always may, and others if `allow_cached` is set. All other reads are direct.
    """

    async def get_node(self, name: str) -> Reply[Node]: ...
    async def list_nodes(self) -> Reply[tuple[Node, ...]]: ...
    async def get_pod(self, namespace: str, name: str) -> Reply[Pod]: ...
    async def list_pods(
        self, namespace: str, selector: str = "", *, allow_cached: bool = False
    ) -> Reply[tuple[Pod, ...]]:
        """List the pods of a namespace, or of all namespaces if it is empty. `selector` has the syntax of kubectl's -l.

        `allow_cached` accepts the state of a live watch. Do not use it for the members before an eviction.
        """
        ...

    async def list_pods_on_node(self, node: str, *, allow_cached: bool = True) -> Reply[tuple[Pod, ...]]:
        """List the pods of all namespaces that are bound to a node, or to none if `node` is empty."""
        ...

    async def list_pods_by_ip(self, address: str) -> Reply[tuple[Pod, ...]]:
        """List the pods of all namespaces that have this IP address (field selector status.podIP)."""
        ...

    async def list_budgets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[DisruptionBudget, ...]]:
        """List the PDBs of a namespace. `allow_cached` works as in `list_pods`."""
        ...

    async def get_statefulset(self, namespace: str, name: str) -> Reply[StatefulSet]: ...
    async def list_statefulsets(self, namespace: str, *, allow_cached: bool = False) -> Reply[tuple[StatefulSet, ...]]:
        """List the StatefulSets of a namespace, or of all if it is empty. `allow_cached` works as in `list_pods`."""
        ...

    async def get_replica_counts(self, namespace: str, kind: str, name: str) -> Reply[ReplicaCounts]:
        """Read an apps/v1 object of the kind ReplicaSet or StatefulSet."""
        ...

    async def get_daemonset_template(self, namespace: str, name: str) -> Reply[PodSpec]: ...
    async def get_revision_template(self, namespace: str, name: str) -> Reply[PodTemplate]: ...
    def decode_template(self, template: Unstructured) -> PodTemplate | None:
        """Decode a pod template that no object has yet, without a request. Return None if it is malformed."""
        ...

    async def get_service(self, namespace: str, name: str) -> Reply[Unstructured]: ...
    async def get_config_map(self, namespace: str, name: str) -> Reply[Unstructured]: ...
    async def list_claims(self, namespace: str) -> Reply[tuple[VolumeClaim, ...]]: ...
    async def list_volumes(self) -> Reply[tuple[PersistentVolume, ...]]: ...
    async def list_attach_limits(self) -> Reply[tuple[AttachLimits, ...]]:
        """List the volume attachment limits of each node, from its CSINode."""
        ...

    async def object_exists(self, namespace: str, kind: str, api_version: str, name: str) -> Reply[bool]:
        """Return whether the object exists. Only its metadata is requested."""
        ...

    async def cordon(
        self, node: Node, unschedulable: bool, annotations: Mapping[str, str | None] | None = None
    ) -> Reply[Node]:
        """Set spec.unschedulable, with the node's UID and resourceVersion as preconditions (409 if it has changed).

        The same request atomically sets the annotations, and removes those whose value is None.
        """
        ...

    async def annotate_node(self, node: Node, annotations: Mapping[str, str | None]) -> Reply[Node]:
        """Set annotations, and remove those whose value is None. The node's UID is a precondition."""
        ...

    async def taint_node(
        self,
        node: Node,
        taint: Taint,
        *,
        present: bool = True,
        annotations: Mapping[str, str | None] | None = None,
    ) -> Reply[Node]:
        """Add or remove one taint, and leave the others unchanged. The reply is 409 if the node has changed.

        The same request atomically sets the annotations, and removes those whose value is None.
        """
        ...

    async def create_budget(self, budget: DisruptionBudget) -> Reply[DisruptionBudget]:
        """Create a PodDisruptionBudget with the name, selector and limit of `budget`."""
        ...

    async def delete_claim(self, claim: VolumeClaim) -> Reply[bool]:
        """Delete a PVC, with its UID as a precondition. The value is True, but a PVC in use may remain."""
        ...

    async def delete_pod(self, pod: PodKey) -> Reply[bool]:
        """Delete a pod with its own grace period, and its UID as a precondition. This bypasses PDBs."""
        ...

    async def evict(self, pod: PodKey, grace: int | None = None) -> Reply[EvictionReceipt]:
        """POST an Eviction with the pod's UID as a precondition. The transport never retries it."""
        ...

    async def get_lease(self, namespace: str, name: str) -> Reply[Lease]: ...
    async def create_lease(self, lease: Lease) -> Reply[Lease]: ...
    async def update_lease(self, lease: Lease) -> Reply[Lease]:
        """Replace the Lease. The reply is 409 if its resourceVersion is out of date."""
        ...

    async def check_access(
        self, verb: str, resource: str, namespace: str = "", subresource: str = "", name: str = ""
    ) -> Reply[bool]:
        """Send a SelfSubjectAccessReview. `resource` is `plural.group`, without the group for core resources."""
        ...
