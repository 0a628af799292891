"""Kubernetes objects, reduced to the fields that a screen or a gate reads.

Timestamps are seconds since the epoch (float), CPU is in millicores, and memory and storage are in bytes. Every object
is immutable and identified by its UID, so a pod that is recreated under the same name is a different pod.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.labels import NO_LABELS, Labels, Requirement, Selector
from zktui.core.kube.overrides import NO_OVERRIDE, Override
from zktui.core.kube.requests import PodRequests
from zktui.core.kube.required_objects import RequiredObject
from zktui.util.structs import replace

FIELD_MANAGER = "zktui"
"""The name under which the API server records zktui's writes in `managedFields`."""
HOSTNAME_TOPOLOGY = "kubernetes.io/hostname"
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"
REVISION_LABEL = "controller-revision-hash"
NAMESPACE_NAME_LABEL = "kubernetes.io/metadata.name"
"""The label that Kubernetes sets on every namespace to the namespace's name."""
NODE_NAME_FIELD = "metadata.name"
"""The `matchFields` key that selects a node by name instead of by label."""
TEMPLATE_HASH_LABELS = {"pod-template-hash": "Deployment", "rollouts-pod-template-hash": "Rollout"}
"""The labels whose value is the suffix of a pod's ReplicaSet name, each with the kind that owns the ReplicaSet."""


class PodKey(NamedTuple):
    """The identity of a pod. `name` is for display and request paths, and `uid` decides whether it is the same pod."""

    namespace: str
    name: str
    uid: str

    @property
    def qualified_name(self) -> str:
        return f"{self.namespace}/{self.name}"


class OwnerReference(Struct, frozen=True):
    """The controlling owner reference (`controller: true`)."""

    kind: str
    name: str
    uid: str
    api_version: str = ""


class Toleration(Struct, frozen=True):
    key: str = ""
    operator: str = "Equal"
    value: str = ""
    effect: str = ""

    def tolerates(self, taint: Taint) -> bool:
        """Return whether the taint is tolerated, like core/v1 ToleratesTaint. An empty effect or key matches all."""
        if self.effect and self.effect != taint.effect:
            return False
        if self.key and self.key != taint.key:
            return False
        if not self.key and self.operator != "Exists":
            return False
        return self.operator == "Exists" or (self.operator == "Equal" and self.value == taint.value)


class Taint(Struct, frozen=True):
    key: str
    effect: str
    value: str = ""


class AffinityTerm(Struct, frozen=True):
    """A required pod affinity or anti-affinity term. Empty `namespaces` means the pod's own namespace."""

    topology_key: str
    selector: Selector | None
    namespaces: tuple[str, ...] = ()
    all_namespaces: bool = False
    namespace_selector: Selector | None = None
    """Adds the namespaces with these labels. A selector that matches everything is stored as `all_namespaces`."""
    match_label_keys: tuple[str, ...] = ()
    mismatch_label_keys: tuple[str, ...] = ()
    """The API server adds a pod's values of both kinds of keys to its selector, but leaves a template as it is."""

    def with_own_labels(self, labels: Labels) -> AffinityTerm:
        """Return a template's term as a pod with these labels gets it."""
        selector = _narrow_selector(self.selector, "In", self.match_label_keys, labels)
        selector = _narrow_selector(selector, "NotIn", self.mismatch_label_keys, labels)
        return replace(self, selector=selector)

    def covers(self, namespace: str, own_namespace: str) -> bool | None:
        """Return whether the term applies to pods in `namespace`, or None if that depends on the namespace's labels."""
        if self.all_namespaces or namespace in self.namespaces:
            return True
        if self.namespace_selector is None:
            return not self.namespaces and namespace == own_namespace

        name_requirements = [r for r in self.namespace_selector.requirements if r.key == NAMESPACE_NAME_LABEL]
        if not all(requirement.matches({NAMESPACE_NAME_LABEL: namespace}) for requirement in name_requirements):
            return False
        depends_on_other_labels = len(name_requirements) < len(self.namespace_selector.requirements)
        return None if depends_on_other_labels else True


class SpreadConstraint(Struct, frozen=True):
    """A `topologySpreadConstraints` entry with whenUnsatisfiable DoNotSchedule."""

    max_skew: int
    topology_key: str
    selector: Selector | None
    min_domains: int = 1
    """With fewer domains than this, the global minimum of matching pods is taken as 0."""
    honors_affinity: bool = True
    """Whether nodes that the pod's node selector and affinity exclude are ignored (nodeAffinityPolicy)."""
    honors_taints: bool = False
    """Whether nodes with taints that the pod does not tolerate are ignored (nodeTaintsPolicy)."""
    match_label_keys: tuple[str, ...] = ()
    """In a template, the keys whose values in each pod's labels are still to be added to the selector."""

    @property
    def counted(self) -> Selector | None:
        """The selector of the pods that count. Unlike elsewhere, an empty one selects none (since Kubernetes 1.27)."""
        return self.selector if self.selector is not None and self.selector.requirements else None

    def with_own_labels(self, labels: Labels) -> SpreadConstraint:
        """Return the constraint as it applies to a pod with these labels."""
        selector = _narrow_selector(self.selector, "In", self.match_label_keys, labels)
        return replace(self, selector=selector, match_label_keys=())


def _narrow_selector(selector: Selector | None, operator: str, keys: Iterable[str], labels: Labels) -> Selector | None:
    """Add a requirement for each of the keys that the labels have. A missing selector stays missing."""
    if selector is None:
        return None
    added = [Requirement(key, operator, (labels[key],)) for key in keys if key in labels]
    return Selector(tuple(dict.fromkeys((*selector.requirements, *added)))) if added else selector


class HostPort(NamedTuple):
    """A port that a container binds on its node."""

    port: int
    protocol: str = "TCP"
    ip: str = "0.0.0.0"  # noqa: S104 - compared with, never bound

    def conflicts_with(self, other: HostPort) -> bool:
        """Return whether both ports cannot be bound on one node. The wildcard address conflicts with every address."""
        wildcard = HostPort(0).ip
        ips_overlap = self.ip == other.ip or wildcard in (self.ip, other.ip)
        return ips_overlap and (self.port, self.protocol) == (other.port, other.protocol)


class ProbeTiming(Struct, frozen=True):
    """When a probe runs, in seconds."""

    delay: int = 0
    period: int = 10
    successes: int = 1
    """The successThreshold."""


class Container(Struct, frozen=True):
    name: str
    image: str = ""
    command: tuple[str, ...] = ()
    """`command` followed by `args`."""
    ports: tuple[tuple[str, int], ...] = ()
    """(name, containerPort) of each declared port."""
    env: tuple[tuple[str, str], ...] = ()
    readiness: str = ""
    """A one-line description of the readiness probe, or "" if there is none."""
    mounts: tuple[tuple[str, str], ...] | None = None
    """The (volume name, mountPath) pairs, or None if only the combined mounts of all containers are known."""
    has_exec_probe: bool = False
    """Whether a startup, readiness or liveness probe runs a command in the container."""
    liveness_command: tuple[str, ...] = ()
    required_objects: tuple[RequiredObject, ...] = ()
    """The sources of its environment."""
    readiness_command: tuple[str, ...] = ()
    readiness_path: str | None = None
    """The path that the readiness probe requests, if it uses HTTP."""
    readiness_timing: ProbeTiming | None = None
    startup_timing: ProbeTiming | None = None
    has_stop_hook: bool = False
    """Whether a preStop hook runs before the kubelet sends SIGTERM."""


class PodSpec(Struct, frozen=True):
    """The part of a pod's spec that decides where it can run and how a drain affects its data."""

    containers: tuple[Container, ...] = ()
    tolerations: tuple[Toleration, ...] = ()
    node_selector: Labels = NO_LABELS
    node_affinity: tuple[tuple[Requirement, ...], ...] | None = None
    """The required node affinity terms, or None. Terms are ORed, and the requirements within a term are ANDed."""
    anti_affinity: tuple[AffinityTerm, ...] = ()
    affinity: tuple[AffinityTerm, ...] = ()
    spread: tuple[SpreadConstraint, ...] = ()
    cpu: int = 0
    memory: int = 0
    other_requests: tuple[tuple[str, int], ...] = ()
    """The (resource, amount) of every other request, such as ephemeral-storage, hugepages-2Mi or a device."""
    host_ports: tuple[HostPort, ...] = ()
    claims: tuple[str, ...] = ()
    """The names of the PVCs that the pod mounts."""
    empty_dirs: tuple[str, ...] = ()
    """The names of the emptyDir volumes."""
    host_paths: tuple[str, ...] = ()
    """The names of the hostPath volumes."""
    mounts: tuple[tuple[str, str], ...] = ()
    """The (volume name, mountPath) pairs of all containers."""
    claim_volumes: tuple[tuple[str, str], ...] = ()
    """The (volume name, PVC name) pairs."""
    durable_volumes: tuple[str, ...] | None = None
    """The names of the volumes whose data outlives the pod, or None if the pod's volumes are unknown."""
    grace_period: int = 30
    """The terminationGracePeriodSeconds."""
    sidecars: tuple[Container, ...] = ()
    """The init containers that keep running alongside the others (restartPolicy: Always)."""
    required_objects: tuple[RequiredObject, ...] = ()
    """The sources of the mounted volumes and of every container's environment."""
    priority: int = 0
    can_preempt: bool = True
    """Whether the scheduler may delete pods of a lower priority to make room for it (preemptionPolicy)."""
    config_map_volumes: tuple[tuple[str, str], ...] = ()
    """The (volume name, ConfigMap name) pairs, without projected volumes."""
    host_network: bool = False
    requests: PodRequests = PodRequests()
    """The parts of `cpu`, `memory` and `other_requests`. During a resize, all four are what the pod holds now."""
    priority_class: str | None = None
    restart_policy: str = "Always"

    @property
    def ephemeral_claims(self) -> tuple[str, ...]:
        """The names of the PVCs of generic ephemeral volumes, which are deleted with the pod."""
        if self.durable_volumes is None:
            return ()
        return tuple(claim for volume, claim in self.claim_volumes if volume not in self.durable_volumes)

    def get_container(self, name: str) -> Container:
        """Return the container or sidecar, or an empty one if there is none of that name."""
        return next((item for item in (*self.containers, *self.sidecars) if item.name == name), Container(name))

    def get_mounts(self, container: str) -> tuple[tuple[str, str], ...]:
        """Return the mounts of the named container, or those of all containers if its own are unknown."""
        mounts = next((c.mounts for c in (*self.containers, *self.sidecars) if c.name == container), None)
        return self.mounts if mounts is None else mounts

    @property
    def tolerates_cordon(self) -> bool:
        """Whether the scheduler may place the pod on a cordoned node."""
        taint = Taint("node.kubernetes.io/unschedulable", "NoSchedule")
        return any(toleration.tolerates(taint) for toleration in self.tolerations)


class PodTemplate(Struct, frozen=True):
    labels: Labels = NO_LABELS
    spec: PodSpec = PodSpec()


class ContainerExit(Struct, frozen=True):
    """A run of a container that has ended. Its times are on the node's clock, or 0 if unreported."""

    container: str
    code: int
    started_at: float = 0.0
    finished_at: float = 0.0
    reason: str = ""
    message: str = ""
    """The container's termination message, or the runtime's if it could not start the command. It is redacted."""
    memory_limit: str | None = None
    """The limit of the container, or else of its pod, as a quantity such as `512Mi`."""
    probes: tuple[str, ...] = ()
    """The container's probes that can get it killed: `startup`, `liveness` or both."""


class ContainerWait(Struct, frozen=True):
    """Why the kubelet has not started a container, such as ImagePullBackOff."""

    container: str
    reason: str
    message: str = ""


class InitContainer(Struct, frozen=True):
    """An init container that has started, but has not succeeded."""

    name: str
    restarts: int = 0
    running_since: float | None = None
    last_exit: ContainerExit | None = None


class UnreadyContainer(Struct, frozen=True):
    name: str
    has_started: bool = True
    """False until its startup probe, if it has one, has succeeded."""


class UnmetGate(Struct, frozen=True):
    """A readiness gate whose condition is not True."""

    name: str
    has_condition: bool = False
    """Whether a controller has reported on it at all."""


class Pod(Struct, frozen=True):
    namespace: str
    name: str
    uid: str
    resource_version: str = ""
    node: str = ""
    """The spec.nodeName, or "" while the pod is not scheduled."""
    phase: str = "Unknown"
    ready: bool = False
    """Whether the pod's Ready condition is True."""
    ready_since: float | None = None
    containers_ready: int = 0
    restarts: int = 0
    start_times: tuple[tuple[str, float], ...] = ()
    """The name and the start time of each running container, including sidecars."""
    exits: tuple[ContainerExit, ...] = ()
    """The previous run of each container (lastState)."""
    terminated: tuple[ContainerExit, ...] = ()
    """The containers that have exited, and are not waiting for their restart yet."""
    container_id: str = ""
    """The containerID of the first container, which changes whenever that container starts."""
    created_at: float | None = None
    deleting_since: float | None = None
    """The deletionTimestamp minus the grace period. If it is set, the pod is terminating, whatever its phase."""
    deletion_grace: int = 0
    labels: Labels = NO_LABELS
    owner: OwnerReference | None = None
    ip: str = ""
    mirror: bool = False
    reason: str = ""
    """The STATUS that kubectl shows instead of the phase, such as CrashLoopBackOff or Unschedulable."""
    message: str = ""
    disruption_target: str = ""
    """The reason of a true DisruptionTarget condition, or "" if there is none."""
    spec: PodSpec = PodSpec()
    override: Override = NO_OVERRIDE
    nominated_node: str = ""
    """The node on which the scheduler is preempting other pods for this one."""
    hostname: str = ""
    """The spec.hostname, which replaces the pod's name as the host name of its containers."""
    init_container: InitContainer | None = None
    """The init container that the other containers wait for."""
    subdomain: str = ""
    """The headless Service under which the pod has a DNS name."""
    other_ips: tuple[str, ...] = ()
    """In a dual-stack cluster, the address of the other IP family."""
    finalizers: tuple[str, ...] = ()
    waits: tuple[ContainerWait, ...] = ()
    """The containers of any kind that are waiting."""
    restart_counts: tuple[tuple[str, int], ...] = ()
    """The name and the restart count of each container, including sidecars."""
    unready_since: float | None = None
    may_be_resized: bool = False
    """Whether its requests may have changed since it was created."""
    unready_containers: tuple[UnreadyContainer, ...] = ()
    """The containers and sidecars that are not ready."""
    unmet_gates: tuple[UnmetGate, ...] = ()

    @property
    def has_log(self) -> bool:
        """Whether a container has started. Until then, the kubelet replies 400 to a request for the log."""
        return self.phase not in ("", "Pending", "Unknown") or self.restarts > 0 or self.init_container is not None

    @property
    def has_previous_log(self) -> bool:
        restarts = self.init_container.restarts if self.init_container is not None else self.restarts
        return restarts > 0 or self.reason.endswith("CrashLoopBackOff")

    def get_log_container(self, server: str) -> str:
        """Return the container whose log shows the member's state: the server, or the init container before it."""
        return self.init_container.name if self.init_container is not None else server

    @property
    def is_unschedulable(self) -> bool:
        """Whether the scheduler has found no node for the pod, not even by preemption."""
        return not self.node and self.reason == "Unschedulable" and not self.nominated_node

    @property
    def key(self) -> PodKey:
        return PodKey(self.namespace, self.name, self.uid)

    @property
    def is_terminating(self) -> bool:
        return self.deleting_since is not None

    @property
    def is_held_by_finalizer(self) -> bool:
        """Whether only finalizers delay the deletion. The kubelet sets the grace period to 0 once the pod stops."""
        return self.is_terminating and self.deletion_grace == 0 and bool(self.finalizers)

    @property
    def is_finished(self) -> bool:
        """Whether the pod is Succeeded or Failed, and not terminating.

        A terminating pod can show Failed (observed on Kubernetes 1.37).
        """
        return self.phase in ("Succeeded", "Failed") and not self.is_terminating

    def get_start_time(self, container: str) -> float | None:
        """Return when the container last started, in epoch seconds, or None if it is not running or that is unknown."""
        return next((started_at for name, started_at in self.start_times if name == container), None)

    def get_restarts(self, container: str) -> int:
        """Return the container's restart count, or that of the whole pod if its own is unknown."""
        return dict(self.restart_counts).get(container, self.restarts)

    def get_last_exit(self, container: str) -> ContainerExit | None:
        if self.init_container is not None and self.init_container.name == container:
            return self.init_container.last_exit
        return next((ended for ended in (*self.terminated, *self.exits) if ended.container == container), None)

    def list_exits(self, since: float) -> list[ContainerExit]:
        """Return the known exits from this time on, oldest first. The kubelet keeps at most two for a container."""
        distinct = dict.fromkeys((*self.exits, *self.terminated))
        recent = [ended for ended in distinct if ended.finished_at >= since]
        return sorted(recent, key=lambda ended: ended.finished_at)

    @property
    def revision(self) -> str:
        return self.labels.get(REVISION_LABEL, "")

    @property
    def workload(self) -> tuple[str, str]:
        """The kind and name of the top-level owner, such as the Deployment instead of its current ReplicaSet."""
        if self.owner is None:
            return "Pod", self.name
        if self.owner.kind == "ReplicaSet":
            for label, kind in TEMPLATE_HASH_LABELS.items():
                template_hash = self.labels.get(label)
                if template_hash and self.owner.name.endswith(f"-{template_hash}"):
                    return kind, self.owner.name.removesuffix(f"-{template_hash}")
        return self.owner.kind, self.owner.name

    @property
    def status(self) -> str:
        """The one-word status that `kubectl get pods` would show."""
        if self.is_terminating:
            return "Terminating"
        return self.reason or self.phase


class NodeInfo(Struct, frozen=True):
    """The parts of a node's status.nodeInfo that a reboot or an upgrade changes. Each is empty if unreported."""

    boot_id: str = ""
    kernel_version: str = ""
    kubelet_version: str = ""


class Node(Struct, frozen=True):
    name: str
    uid: str
    resource_version: str = ""
    unschedulable: bool = False
    ready: bool | None = None
    """The Ready condition: True, False, or None when its status is Unknown or it has none."""
    labels: Labels = NO_LABELS
    annotations: Labels = NO_LABELS
    taints: tuple[Taint, ...] = ()
    cpu: int = 0
    memory: int = 0
    pod_limit: int = 0
    """`cpu`, `memory` and `pod_limit` are the allocatable amounts."""
    other_allocatable: Mapping[str, int] = {}
    """The allocatable amount of every other resource, by name."""
    created_at: float | None = None
    pressures: tuple[str, ...] = ()
    """Conditions other than Ready that are True, such as DiskPressure."""
    info: NodeInfo = NodeInfo()
    address: str = ""
    """The first InternalIP, or else the first ExternalIP."""
    provider_id: str = ""
    cordon_managers: tuple[str, ...] = ()
    """The field managers that own `spec.unschedulable`."""
    volumes_in_use: tuple[str, ...] = ()
    """The attachable volumes that the kubelet has not unmounted, such as `kubernetes.io/csi/DRIVER^HANDLE`."""


class DisruptionBudget(Struct, frozen=True):
    """A PodDisruptionBudget."""

    namespace: str
    name: str
    uid: str
    resource_version: str = ""
    selector: Selector | None = None
    min_available: str = ""
    max_unavailable: str = ""
    unhealthy_policy: str = "IfHealthyBudget"
    generation: int = 0
    observed_generation: int = 0
    disruptions_allowed: int = 0
    current_healthy: int = 0
    desired_healthy: int = 0
    expected_pods: int = 0
    disrupted_pods: Mapping[str, float] = {}
    """The time at which each pod's eviction was granted, by pod name (status.disruptedPods)."""
    error: str = ""
    """Why the disruption controller cannot compute the status. The PDB then allows no disruption."""

    @property
    def is_current(self) -> bool:
        """Whether the disruption controller has observed this generation. Until then, every eviction is rejected."""
        return self.observed_generation >= self.generation

    @property
    def allows_eviction(self) -> bool:
        return self.is_current and self.disruptions_allowed > 0

    def describe_allowed(self) -> str:
        """Return the allowed disruptions as `0 disruptions` or `1 disruption`."""
        noun = "disruption" if self.disruptions_allowed == 1 else "disruptions"
        return f"{self.disruptions_allowed} {noun}"

    def covers(self, pod: Pod) -> bool:
        if pod.namespace != self.namespace or self.selector is None:
            return False
        return self.selector.matches(pod.labels)


class StatefulSet(Struct, frozen=True):
    namespace: str
    name: str
    uid: str
    resource_version: str = ""
    labels: Labels = NO_LABELS
    replicas: int = 0
    first_ordinal: int = 0
    available_replicas: int = 0
    """The number of pods that the controller counts as Ready for at least `min_ready_seconds`."""
    updated_replicas: int = 0
    generation: int = 0
    observed_generation: int = 0
    current_revision: str = ""
    update_revision: str = ""
    pod_management: str = "OrderedReady"
    update_strategy: str = "RollingUpdate"
    partition: int = 0
    min_ready_seconds: int = 0
    service: str = ""
    selector: Selector | None = None
    template_labels: Labels = NO_LABELS
    template: PodSpec = PodSpec()
    override: Override = NO_OVERRIDE
    original_partition: int | None = None
    """The partition from before zktui raised it for a rollout, or None if zktui has not."""
    created_at: float | None = None
    owner: OwnerReference | None = None

    @property
    def held_pods(self) -> tuple[str, ...]:
        """The names of the pods that zktui's partition keeps from being updated."""
        if self.original_partition is None or self.update_strategy != "RollingUpdate":
            return ()
        indexes = range(self.original_partition, min(self.partition, self.replicas))
        return tuple(f"{self.name}-{self.first_ordinal + index}" for index in indexes)

    @property
    def workload(self) -> tuple[str, str]:
        return "StatefulSet", self.name

    @property
    def is_updating(self) -> bool:
        """Whether a rolling update is in progress. It deletes pods regardless of any PDB."""
        if self.observed_generation < self.generation:
            return True
        if self.update_strategy == "OnDelete":
            return False
        has_new_revision = bool(self.update_revision) and self.update_revision != self.current_revision
        pods_to_update = max(0, self.replicas - self.partition)
        return has_new_revision and self.updated_replicas < pods_to_update


class ReplicaCounts(Struct, frozen=True):
    """The pods that a ReplicaSet or a StatefulSet wants, and those that its controller counts."""

    desired: int
    created: int
    ready: int
    selector: Selector | None = None
    template_labels: Labels = NO_LABELS


class VolumeClaim(Struct, frozen=True):
    """A PersistentVolumeClaim."""

    namespace: str
    name: str
    uid: str
    volume: str = ""
    storage_class: str = ""
    is_terminating: bool = False
    """Whether it was deleted, and remains only for as long as a pod uses it."""
    access_modes: tuple[str, ...] = ()


class PersistentVolume(Struct, frozen=True):
    """A PersistentVolume. `node_affinity` is as in `PodSpec`, and None means that any node can mount the volume."""

    name: str
    uid: str
    node_affinity: tuple[tuple[Requirement, ...], ...] | None = None
    topology: tuple[Requirement, ...] = ()
    """The volume's zone and region labels, each with the values that it lists."""
    driver: str = ""
    """The CSI driver that attaches the volume to a node, or "" if there is none."""
    claim: tuple[str, str] = ("", "")
    """The namespace and name of the bound PVC."""
    handle: str = ""
    """The CSI volumeHandle, or "" for any other volume, including a legacy one that `driver` serves."""


class AttachLimits(Struct, frozen=True):
    """A CSINode: the number of volumes that each driver can attach to the node, for drivers that report a limit."""

    node: str
    drivers: Mapping[str, int] = {}


class Lease(Struct, frozen=True):
    """A coordination.k8s.io/v1 Lease. Times are seconds since the epoch."""

    namespace: str
    name: str
    uid: str = ""
    resource_version: str = ""
    holder: str = ""
    duration: int = 0
    acquired_at: float | None = None
    renewed_at: float | None = None
    transitions: int = 0
    annotations: Labels = NO_LABELS

    def is_expired(self, now: float) -> bool:
        """Return whether the Lease has no valid holder at `now` (epoch seconds on the caller's clock)."""
        if not self.holder:
            return True
        return self.renewed_at is None or now > self.renewed_at + self.duration
