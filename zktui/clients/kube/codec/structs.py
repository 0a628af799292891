"""The msgspec structs for the parts of the Kubernetes JSON that zktui reads. Other fields are skipped.

Every field may be absent, and any field that Go can write as null may be null. Field names are camelCase on the wire.
"""

import functools
import threading
from typing import Any, cast

import msgspec

StringMap = dict[str, str]

_decoder_lock = threading.Lock()
DECODE_ERRORS = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
"""The errors that a decoder raises for malformed JSON, invalid UTF-8 and excessive nesting."""


def get_decoder[T](wire_type: type[T]) -> msgspec.json.Decoder[T]:
    """Return the cached decoder for a type. Every decoder must be created through this function.

    msgspec inspects a struct's fields when a decoder first needs them, and exposes the partial result to other threads.
    A thread that creates a decoder for the same struct at that moment causes a segmentation fault (seen with msgspec
    0.22, with two threads listing different kinds). The lock ensures that each inspection is complete before the next
    one starts.
    """
    with _decoder_lock:
        return cast("msgspec.json.Decoder[T]", _create_decoder(wire_type))


@functools.cache
def _create_decoder(wire_type: Any) -> msgspec.json.Decoder[Any]:
    return msgspec.json.Decoder(wire_type)


# Wire structs have no cycles and are freed right after conversion, so the garbage collector need not track them.
class WireStruct(msgspec.Struct, rename="camel", gc=False):
    pass


class OwnerReference(WireStruct):
    api_version: str = ""
    kind: str = ""
    name: str = ""
    uid: str = ""
    controller: bool | None = None


class ObjectMeta(WireStruct):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    deletion_grace_period_seconds: int | None = None
    labels: StringMap | None = None
    annotations: StringMap | None = None
    owner_references: list[OwnerReference] | None = None
    finalizers: list[str] | None = None


class KubeObject(WireStruct):
    """The base of all API objects. On its own it decodes only the metadata, which is all that a bookmark has."""

    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)


class Condition(WireStruct):
    type: str = ""
    status: str = ""
    reason: str | None = None
    message: str | None = None
    last_transition_time: str | None = None


class SelectorRequirement(WireStruct):
    key: str = ""
    operator: str = ""
    values: list[str] | None = None


class LabelSelector(WireStruct):
    match_labels: StringMap | None = None
    match_expressions: list[SelectorRequirement] | None = None


class NodeSelectorTerm(WireStruct):
    match_expressions: list[SelectorRequirement] | None = None
    match_fields: list[SelectorRequirement] | None = None


class NodeSelector(WireStruct):
    node_selector_terms: list[NodeSelectorTerm] | None = None


class NodeAffinity(WireStruct):
    required_during_scheduling_ignored_during_execution: NodeSelector | None = None


class PodAffinityTerm(WireStruct):
    topology_key: str = ""
    label_selector: LabelSelector | None = None
    namespaces: list[str] | None = None
    namespace_selector: LabelSelector | None = None
    match_label_keys: list[str] | None = None
    mismatch_label_keys: list[str] | None = None


class PodAffinity(WireStruct):
    required_during_scheduling_ignored_during_execution: list[PodAffinityTerm] | None = None


class Affinity(WireStruct):
    node_affinity: NodeAffinity | None = None
    pod_affinity: PodAffinity | None = None
    pod_anti_affinity: PodAffinity | None = None


class TopologySpreadConstraint(WireStruct):
    max_skew: int = 1
    topology_key: str = ""
    when_unsatisfiable: str = ""
    label_selector: LabelSelector | None = None
    match_label_keys: list[str] | None = None
    min_domains: int | None = None
    node_affinity_policy: str | None = None
    node_taints_policy: str | None = None


class ResourceRequirements(WireStruct):
    requests: StringMap | None = None
    limits: StringMap | None = None


class ContainerPort(WireStruct):
    container_port: int = 0
    name: str = ""
    host_port: int = 0
    host_ip: str = msgspec.field(default="", name="hostIP")
    protocol: str = "TCP"


class EnvVar(WireStruct):
    name: str = ""
    value: str | None = None
    value_from: dict[str, Any] | None = None


class VolumeMount(WireStruct):
    name: str = ""
    mount_path: str = ""


class ExecAction(WireStruct):
    command: list[str] | None = None


class PortAction(WireStruct):
    port: int | str = 0
    path: str | None = None


class Probe(WireStruct):
    exec: ExecAction | None = None
    http_get: PortAction | None = None
    tcp_socket: PortAction | None = None
    grpc: PortAction | None = None
    period_seconds: int = 10
    initial_delay_seconds: int = 0
    success_threshold: int = 1


class Lifecycle(WireStruct):
    pre_stop: dict[str, msgspec.Raw] | None = None


class Container(WireStruct):
    name: str = ""
    image: str = ""
    command: list[str] | None = None
    args: list[str] | None = None
    ports: list[ContainerPort] | None = None
    env: list[EnvVar] | None = None
    env_from: list[dict[str, Any]] | None = None
    resources: ResourceRequirements | None = None
    readiness_probe: Probe | None = None
    liveness_probe: Probe | None = None
    startup_probe: Probe | None = None
    lifecycle: Lifecycle | None = None
    volume_mounts: list[VolumeMount] | None = None
    restart_policy: str | None = None


class PersistentVolumeClaimSource(WireStruct):
    claim_name: str = ""


class PodVolume(WireStruct):
    name: str = ""
    persistent_volume_claim: PersistentVolumeClaimSource | None = None
    empty_dir: dict[str, msgspec.Raw] | None = None
    ephemeral: dict[str, msgspec.Raw] | None = None
    host_path: dict[str, msgspec.Raw] | None = None
    config_map: dict[str, Any] | None = None
    secret: dict[str, Any] | None = None
    projected: dict[str, Any] | None = None
    downward: dict[str, msgspec.Raw] | None = msgspec.field(default=None, name="downwardAPI")
    image: dict[str, msgspec.Raw] | None = None


class Toleration(WireStruct):
    key: str = ""
    operator: str = ""
    value: str = ""
    effect: str = ""


class ReadinessGate(WireStruct):
    condition_type: str = ""


class PodSpec(WireStruct):
    node_name: str = ""
    hostname: str = ""
    subdomain: str = ""
    host_network: bool = False
    restart_policy: str | None = None
    containers: list[Container] | None = None
    init_containers: list[Container] | None = None
    tolerations: list[Toleration] | None = None
    node_selector: StringMap | None = None
    affinity: Affinity | None = None
    topology_spread_constraints: list[TopologySpreadConstraint] | None = None
    resources: ResourceRequirements | None = None
    overhead: StringMap | None = None
    volumes: list[PodVolume] | None = None
    termination_grace_period_seconds: int | None = None
    priority: int | None = None
    priority_class_name: str | None = None
    preemption_policy: str | None = None
    readiness_gates: list[ReadinessGate] | None = None


class ContainerStateWaiting(WireStruct):
    reason: str = ""
    message: str = ""


class ContainerStateTerminated(WireStruct):
    reason: str = ""
    message: str = ""
    exit_code: int = 0
    signal: int = 0
    started_at: str | None = None
    finished_at: str | None = None


class ContainerStateRunning(WireStruct):
    started_at: str | None = None


class ContainerState(WireStruct):
    waiting: ContainerStateWaiting | None = None
    terminated: ContainerStateTerminated | None = None
    running: ContainerStateRunning | None = None


class EnactedResources(WireStruct):
    requests: StringMap | None = None


class ContainerStatus(WireStruct):
    name: str = ""
    ready: bool = False
    started: bool | None = None
    restart_count: int = 0
    container_id: str = msgspec.field(default="", name="containerID")
    state: ContainerState | None = None
    last_state: ContainerState | None = None
    resources: EnactedResources | None = None
    allocated_resources: StringMap | None = None


class PodIP(WireStruct):
    ip: str = ""


class PodStatus(WireStruct):
    phase: str = ""
    reason: str = ""
    message: str = ""
    pod_ip: str = msgspec.field(default="", name="podIP")
    pod_ips: list[PodIP] | None = msgspec.field(default=None, name="podIPs")
    nominated_node_name: str = ""
    conditions: list[Condition] | None = None
    container_statuses: list[ContainerStatus] | None = None
    init_container_statuses: list[ContainerStatus] | None = None
    resources: EnactedResources | None = None
    allocated_resources: StringMap | None = None
    resize: str | None = None  # Conditions have replaced this since Kubernetes 1.33.


class Pod(KubeObject):
    spec: PodSpec = msgspec.field(default_factory=PodSpec)
    status: PodStatus = msgspec.field(default_factory=PodStatus)


class Taint(WireStruct):
    key: str = ""
    effect: str = ""
    value: str = ""


class NodeSpec(WireStruct):
    unschedulable: bool = False
    taints: list[Taint] | None = None
    provider_id: str = msgspec.field(default="", name="providerID")


class NodeAddress(WireStruct):
    type: str = ""
    address: str = ""


class NodeSystemInfo(WireStruct):
    boot_id: str = msgspec.field(default="", name="bootID")
    kernel_version: str = ""
    kubelet_version: str = ""


class NodeStatus(WireStruct):
    addresses: list[NodeAddress] | None = None
    node_info: NodeSystemInfo | None = None
    allocatable: StringMap | None = None
    conditions: list[Condition] | None = None
    volumes_in_use: list[str] | None = None


class ManagedSpecFields(WireStruct):
    unschedulable: dict[str, Any] | None = msgspec.field(default=None, name="f:unschedulable")


class ManagedNodeFields(WireStruct):
    spec: ManagedSpecFields | None = msgspec.field(default=None, name="f:spec")


class NodeManagedFieldsEntry(WireStruct):
    manager: str = ""
    fields_v1: ManagedNodeFields | None = None


class NodeMeta(ObjectMeta):
    managed_fields: list[NodeManagedFieldsEntry] | None = None


class Node(KubeObject):
    metadata: NodeMeta = msgspec.field(default_factory=NodeMeta)  # pyright: ignore[reportIncompatibleVariableOverride]
    spec: NodeSpec = msgspec.field(default_factory=NodeSpec)
    status: NodeStatus = msgspec.field(default_factory=NodeStatus)


class PodTemplateSpec(WireStruct):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: PodSpec = msgspec.field(default_factory=PodSpec)


class DaemonSetSpec(WireStruct):
    template: PodTemplateSpec = msgspec.field(default_factory=PodTemplateSpec)


class DaemonSet(KubeObject):
    spec: DaemonSetSpec = msgspec.field(default_factory=DaemonSetSpec)


class ControllerRevision(KubeObject):
    data: DaemonSet = msgspec.field(default_factory=DaemonSet)
    """A patch that has only `spec.template`, for a StatefulSet as for a DaemonSet."""


class RollingUpdate(WireStruct):
    partition: int | None = None


class UpdateStrategy(WireStruct):
    type: str = "RollingUpdate"
    rolling_update: RollingUpdate | None = None


class Ordinals(WireStruct):
    start: int = 0


class StatefulSetSpec(WireStruct):
    # The API server fills in 1 for an absent replica count.
    replicas: int | None = None
    service_name: str = ""
    selector: LabelSelector | None = None
    template: PodTemplateSpec = msgspec.field(default_factory=PodTemplateSpec)
    pod_management_policy: str = "OrderedReady"
    update_strategy: UpdateStrategy = msgspec.field(default_factory=UpdateStrategy)
    min_ready_seconds: int = 0
    ordinals: Ordinals | None = None


class StatefulSetStatus(WireStruct):
    available_replicas: int = 0
    updated_replicas: int = 0
    observed_generation: int = 0
    current_revision: str = ""
    update_revision: str = ""


class StatefulSet(KubeObject):
    spec: StatefulSetSpec = msgspec.field(default_factory=StatefulSetSpec)
    status: StatefulSetStatus = msgspec.field(default_factory=StatefulSetStatus)


class TemplateMetadata(WireStruct):
    """A pod template without its spec."""

    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)


class ReplicatedSpec(WireStruct):
    replicas: int | None = None
    selector: LabelSelector | None = None
    template: TemplateMetadata = msgspec.field(default_factory=TemplateMetadata)


class ReplicatedStatus(WireStruct):
    replicas: int = 0
    ready_replicas: int = 0


class Replicated(KubeObject):
    """The fields that a ReplicaSet and a StatefulSet have in common."""

    spec: ReplicatedSpec = msgspec.field(default_factory=ReplicatedSpec)
    status: ReplicatedStatus = msgspec.field(default_factory=ReplicatedStatus)


class PodDisruptionBudgetSpec(WireStruct):
    selector: LabelSelector | None = None
    min_available: int | str | None = None
    max_unavailable: int | str | None = None
    unhealthy_pod_eviction_policy: str | None = None


class PodDisruptionBudgetStatus(WireStruct):
    observed_generation: int = 0
    disruptions_allowed: int = 0
    current_healthy: int = 0
    desired_healthy: int = 0
    expected_pods: int = 0
    disrupted_pods: dict[str, str | None] | None = None
    conditions: list[Condition] | None = None


class PodDisruptionBudget(KubeObject):
    spec: PodDisruptionBudgetSpec = msgspec.field(default_factory=PodDisruptionBudgetSpec)
    status: PodDisruptionBudgetStatus = msgspec.field(default_factory=PodDisruptionBudgetStatus)


class PersistentVolumeClaimSpec(WireStruct):
    access_modes: list[str] | None = None
    volume_name: str = ""
    storage_class_name: str | None = None


class PersistentVolumeClaim(KubeObject):
    spec: PersistentVolumeClaimSpec = msgspec.field(default_factory=PersistentVolumeClaimSpec)


class VolumeNodeAffinity(WireStruct):
    required: NodeSelector | None = None


class ClaimRef(WireStruct):
    namespace: str = ""
    name: str = ""


class CsiSource(WireStruct):
    driver: str = ""
    volume_handle: str = ""


class PersistentVolumeSpec(WireStruct):
    node_affinity: VolumeNodeAffinity | None = None
    claim_ref: ClaimRef | None = None
    csi: CsiSource | None = None
    aws_elastic_block_store: dict[str, msgspec.Raw] | None = None
    azure_disk: dict[str, msgspec.Raw] | None = None
    cinder: dict[str, msgspec.Raw] | None = None
    gce_persistent_disk: dict[str, msgspec.Raw] | None = None
    vsphere_volume: dict[str, msgspec.Raw] | None = None


class PersistentVolume(KubeObject):
    spec: PersistentVolumeSpec = msgspec.field(default_factory=PersistentVolumeSpec)


class VolumeNodeResources(WireStruct):
    count: int | None = None


class CsiNodeDriver(WireStruct):
    name: str = ""
    allocatable: VolumeNodeResources | None = None


class CsiNodeSpec(WireStruct):
    drivers: list[CsiNodeDriver] | None = None


class CsiNode(KubeObject):
    spec: CsiNodeSpec = msgspec.field(default_factory=CsiNodeSpec)


class LeaseSpec(WireStruct):
    holder_identity: str | None = None
    lease_duration_seconds: int | None = None
    acquire_time: str | None = None
    renew_time: str | None = None
    lease_transitions: int | None = None


class Lease(KubeObject):
    spec: LeaseSpec = msgspec.field(default_factory=LeaseSpec)


class ListMeta(msgspec.Struct):
    resource_version: str = msgspec.field(default="", name="resourceVersion")
    continue_: str = msgspec.field(default="", name="continue")


class ListPage[T](msgspec.Struct):
    """One page of a list response."""

    metadata: ListMeta = msgspec.field(default_factory=ListMeta)
    items: list[T] | None = None


class WatchEvent(msgspec.Struct):
    """One line of a watch stream. Depending on `type`, `object` is the changed object, a bookmark or a Status."""

    type: str
    object: msgspec.Raw


class StatusCause(WireStruct):
    reason: str = ""
    message: str = ""
    field: str = ""


class StatusDetails(WireStruct):
    causes: list[StatusCause] | None = None
    retry_after_seconds: float | None = None


class Status(WireStruct):
    """A meta/v1 Status, which the API server returns when it rejects a request."""

    status: str = ""
    code: int = 0
    reason: str = ""
    message: str = ""
    details: StatusDetails | None = None


class AccessReview(WireStruct):
    """The response to a SelfSubjectAccessReview."""

    class ReviewStatus(WireStruct):
        allowed: bool = False

    status: ReviewStatus = msgspec.field(default_factory=ReviewStatus)


class VersionInfo(WireStruct):
    git_version: str = ""


class ApiResource(WireStruct):
    name: str = ""
    kind: str = ""
    namespaced: bool = False


class ApiResourceList(WireStruct):
    """The discovery document of one API group and version."""

    resources: list[ApiResource] | None = None
