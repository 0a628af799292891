"""The API path and the decoder of each resource type."""

from collections.abc import Callable, Sequence

from msgspec import Struct

from zktui.clients.kube.codec import decode, structs
from zktui.clients.kube.rest.transport import join_path
from zktui.core.discovery.detect import detect_server
from zktui.core.kube import api_resources, objects
from zktui.core.kube.api_resources import ApiResource
from zktui.core.kube.overrides import NO_OVERRIDE, OverrideRule, apply_override_rules
from zktui.util.structs import replace


class Resource[W: structs.KubeObject, F](Struct, frozen=True):
    """An API resource with its wire type and its conversion to the model."""

    api: ApiResource
    wire_type: type[W]
    convert: Callable[[W], F]
    """Converts a wire object to the model. It returns None for an object that is irrelevant."""
    label_selector: str = ""
    """The label selector for lists and watches, which the server applies."""
    field_selector: str = ""
    """The field selector for lists and watches."""

    @property
    def selector_query(self) -> dict[str, str]:
        """The query parameters that apply the selectors to a list or a watch."""
        selectors = {"labelSelector": self.label_selector, "fieldSelector": self.field_selector}
        return {name: value for name, value in selectors.items() if value}

    def build_path(self, namespace: str | None = None, name: str = "") -> str:
        return build_path(self.api, namespace, name)


def build_path(resource: ApiResource, namespace: str | None = None, name: str = "") -> str:
    """Return the path of an object, or of a collection if `name` is empty. No namespace means all namespaces."""
    segments = ["namespaces", namespace] if resource.namespaced and namespace else []
    segments.append(resource.plural)
    if name:
        segments.append(name)
    return resource.root + join_path(*segments)


NODES: Resource[structs.Node, objects.Node] = Resource(api_resources.NODES, structs.Node, decode.decode_node)
PODS: Resource[structs.Pod, objects.Pod] = Resource(api_resources.PODS, structs.Pod, decode.decode_pod)
STATEFULSET_PODS = replace(PODS, label_selector="statefulset.kubernetes.io/pod-name")
"""The pods of StatefulSets. The controller sets this label on each of them, and restores it if it is removed."""
STATEFULSETS: Resource[structs.StatefulSet, objects.StatefulSet] = Resource(
    api_resources.STATEFULSETS, structs.StatefulSet, decode.decode_statefulset
)
REPLICA_COUNTS: dict[str, Resource[structs.Replicated, objects.ReplicaCounts]] = {
    "ReplicaSet": Resource(api_resources.REPLICASETS, structs.Replicated, decode.decode_replica_counts),
    "StatefulSet": Resource(api_resources.STATEFULSETS, structs.Replicated, decode.decode_replica_counts),
}
DAEMONSET_TEMPLATES: Resource[structs.DaemonSet, objects.PodSpec] = Resource(
    api_resources.DAEMONSETS, structs.DaemonSet, decode.decode_daemonset_template
)
REVISION_TEMPLATES: Resource[structs.ControllerRevision, objects.PodTemplate] = Resource(
    api_resources.CONTROLLER_REVISIONS, structs.ControllerRevision, decode.decode_revision_template
)
BUDGETS: Resource[structs.PodDisruptionBudget, objects.DisruptionBudget] = Resource(
    api_resources.BUDGETS, structs.PodDisruptionBudget, decode.decode_budget
)
CLAIMS: Resource[structs.PersistentVolumeClaim, objects.VolumeClaim] = Resource(
    api_resources.CLAIMS, structs.PersistentVolumeClaim, decode.decode_claim
)
VOLUMES: Resource[structs.PersistentVolume, objects.PersistentVolume] = Resource(
    api_resources.VOLUMES, structs.PersistentVolume, decode.decode_volume
)
CSI_NODES: Resource[structs.CsiNode, objects.AttachLimits] = Resource(
    api_resources.CSI_NODES, structs.CsiNode, decode.decode_attach_limits
)
LEASES: Resource[structs.Lease, objects.Lease] = Resource(api_resources.LEASES, structs.Lease, decode.decode_lease)


def with_node_name[W: structs.KubeObject, F](resource: Resource[W, F], node: str) -> Resource[W, F]:
    return replace(resource, field_selector=f"spec.nodeName={node}")


def with_overrides[W: structs.KubeObject, Workload: (objects.Pod, objects.StatefulSet)](
    rules: Sequence[OverrideRule], resource: Resource[W, Workload]
) -> Resource[W, Workload]:
    """Return the resource with the user's override rules applied to each object.

    Rules take priority over annotations.
    """

    def convert(item: W) -> Workload:
        converted = resource.convert(item)
        override = apply_override_rules(rules, converted.namespace, *converted.workload)
        if override is NO_OVERRIDE:
            return converted
        return replace(converted, override=override.merge_over(converted.override))  # pyright: ignore[reportArgumentType]  # it cannot solve a signature for each constraint

    return replace(resource, convert=convert) if rules else resource


def build_server_pods_resource(rules: Sequence[OverrideRule]) -> Resource[structs.Pod, objects.Pod | None]:
    """Return the resource for pods that no StatefulSet owns. Only ZooKeeper servers among them are converted."""
    all_pods = with_overrides(rules, PODS)

    def convert(item: structs.Pod) -> objects.Pod | None:
        if not rules and not decode.may_run_server(item):
            return None
        pod = all_pods.convert(item)
        return pod if detect_server(pod) is not None else None

    return Resource(api_resources.PODS, structs.Pod, convert, label_selector="!statefulset.kubernetes.io/pod-name")
