"""What zktui keeps of Kubernetes' objects: only the fields that a screen or a gate reads.

Timestamps are seconds since the epoch (float), CPU is in millicores, memory and storage in bytes. Every object is
immutable and known by its UID: a pod that comes back under its old name is another pod.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from msgspec import Struct

from zktui.core.kube.labels import NO_LABELS, Labels, Requirement, Selector
from zktui.core.kube.overrides import SILENT, Override

HOSTNAME_TOPOLOGY = "kubernetes.io/hostname"
MIRROR_ANNOTATION = "kubernetes.io/config.mirror"
NAMESPACE_NAME = "kubernetes.io/metadata.name"
"""The label that every namespace has by itself: its name."""
NODE_NAME_FIELD = "metadata.name"
"""Key of a `matchFields` requirement: it is about the node's name, not a label."""
TEMPLATE_HASHES = {"pod-template-hash": "Deployment", "rollouts-pod-template-hash": "Rollout"}
"""Labels that tell whose ReplicaSet a pod is from: its name ends with their value."""


class PodKey(NamedTuple):
    """A pod by identity. `name` is for people and for request paths; `uid` decides whether it is still the same."""

    namespace: str
    name: str
    uid: str


class Owner(Struct, frozen=True):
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
        """As the scheduler judges (core/v1 Toleration.ToleratesTaint): empty effect and empty key match all."""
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
    """A required pod (anti-)affinity term. `namespaces` empty means the pod's own namespace."""

    topology_key: str
    selector: Selector | None
    namespaces: tuple[str, ...] = ()
    every_namespace: bool = False
    namespace_selector: Selector | None = None
    """Adds the namespaces that have these labels; one that selects all of them is `every_namespace`."""

    def covers(self, namespace: str, own: str) -> bool | None:
        """Whether pods of the namespace are meant, for a pod in `own`. None: its labels would have to be known."""
        if self.every_namespace or namespace in self.namespaces:
            return True
        if self.namespace_selector is None:
            return not self.namespaces and namespace == own
        named = [r for r in self.namespace_selector.requirements if r.key == NAMESPACE_NAME]
        if not all(requirement.matches({NAMESPACE_NAME: namespace}) for requirement in named):
            return False
        return True if len(named) == len(self.namespace_selector.requirements) else None


class SpreadConstraint(Struct, frozen=True):
    """A `topologySpreadConstraints` entry with whenUnsatisfiable DoNotSchedule."""

    max_skew: int
    topology_key: str
    selector: Selector | None
    min_domains: int = 1
    """With fewer domains than these, the emptiest counts as having none of its pods."""
    honours_affinity: bool = True
    """Nodes that the pod's node selector and affinity rule out are no domains (nodeAffinityPolicy)."""
    honours_taints: bool = False
    """Nor are nodes whose taints it does not tolerate (nodeTaintsPolicy)."""


class HostPort(NamedTuple):
    """A port of the node itself that a container takes."""

    port: int
    protocol: str = "TCP"
    ip: str = "0.0.0.0"  # noqa: S104 - compared with, never bound

    def clashes(self, other: HostPort) -> bool:
        """Two on one node: the address of all interfaces clashes with each of them."""
        everywhere = HostPort(0).ip
        same = self.ip == other.ip or everywhere in (self.ip, other.ip)
        return same and (self.port, self.protocol) == (other.port, other.protocol)


class Container(Struct, frozen=True):
    name: str
    image: str = ""
    command: tuple[str, ...] = ()
    """`command` followed by `args`."""
    ports: tuple[tuple[str, int], ...] = ()
    """(name, containerPort) of each declared port."""
    env: tuple[tuple[str, str], ...] = ()
    readiness: str = ""
    """The readiness probe in one line, for people; empty when there is none."""
    mounts: tuple[tuple[str, str], ...] | None = None
    """(volume name, mountPath). None: only those of all containers together are known."""
    has_exec_probe: bool = False
    """A startup, readiness or liveness probe runs a command in the container."""


class PodSpec(Struct, frozen=True):
    """The part of a pod's specification that decides where it can run and what a drain does to its data."""

    containers: tuple[Container, ...] = ()
    tolerations: tuple[Toleration, ...] = ()
    node_selector: Labels = NO_LABELS
    node_affinity: tuple[tuple[Requirement, ...], ...] | None = None
    """Terms of required node affinity: alternatives of requirements that hold together. None: no such rule."""
    anti_affinity: tuple[AffinityTerm, ...] = ()
    affinity: tuple[AffinityTerm, ...] = ()
    spread: tuple[SpreadConstraint, ...] = ()
    cpu: int = 0
    memory: int = 0
    more: tuple[tuple[str, int], ...] = ()
    """(resource, amount) of whatever else it requests: ephemeral-storage, hugepages-2Mi, devices."""
    host_ports: tuple[HostPort, ...] = ()
    claims: tuple[str, ...] = ()
    """Names of the PersistentVolumeClaims it mounts."""
    empty_dirs: tuple[str, ...] = ()
    """Names of its emptyDir volumes."""
    host_paths: tuple[str, ...] = ()
    """Names of its hostPath volumes."""
    mounts: tuple[tuple[str, str], ...] = ()
    """(volume name, mountPath) over all containers."""
    claim_volumes: tuple[tuple[str, str], ...] = ()
    """(volume name, claim name)."""
    lasting: tuple[str, ...] | None = None
    """Names of volumes whose data does not end with the pod. None: it is not known which volumes it has."""
    grace: int = 30
    """terminationGracePeriodSeconds."""
    sidecars: tuple[Container, ...] = ()
    """Init containers that go on running beside the others (restartPolicy: Always)."""

    def mounts_in(self, container: str) -> tuple[tuple[str, str], ...]:
        """Those of the container of this name, as far as they are known."""
        found = next((c.mounts for c in (*self.containers, *self.sidecars) if c.name == container), None)
        return self.mounts if found is None else found


class Pod(Struct, frozen=True):
    namespace: str
    name: str
    uid: str
    resource_version: str = ""
    node: str = ""
    """spec.nodeName; empty while the pod is not scheduled."""
    phase: str = "Unknown"
    ready: bool = False
    """The pod's Ready condition is True."""
    ready_since: float | None = None
    containers_ready: int = 0
    restarts: int = 0
    starts: tuple[tuple[str, float], ...] = ()
    """Name of each running container, and when it was started."""
    created_at: float | None = None
    deleting_since: float | None = None
    """deletionTimestamp minus the grace period; not None means terminating, whatever the phase says."""
    deletion_grace: int = 0
    labels: Labels = NO_LABELS
    owner: Owner | None = None
    ip: str = ""
    mirror: bool = False
    reason: str = ""
    """What kubectl shows in STATUS when it says more than the phase: CrashLoopBackOff, Unschedulable, …"""
    message: str = ""
    disruption_target: str = ""
    """Reason of a true DisruptionTarget condition; empty when there is none."""
    spec: PodSpec = PodSpec()
    override: Override = SILENT

    @property
    def key(self) -> PodKey:
        return PodKey(self.namespace, self.name, self.uid)

    @property
    def terminating(self) -> bool:
        return self.deleting_since is not None

    @property
    def finished(self) -> bool:
        """Succeeded or Failed and not merely dying: a terminating pod can show Failed (seen on Kubernetes 1.37)."""
        return self.phase in ("Succeeded", "Failed") and not self.terminating

    def started(self, container: str) -> float | None:
        """When this container was started last, in wall seconds; None while it does not run, or that is not told."""
        return next((at for name, at in self.starts if name == container), None)

    @property
    def revision(self) -> str:
        return self.labels.get("controller-revision-hash", "")

    @property
    def workload(self) -> tuple[str, str]:
        """Kind and name of what people made to have it: the Deployment, not its ReplicaSet of the day."""
        if self.owner is None:
            return "Pod", self.name
        for label, kind in TEMPLATE_HASHES.items():
            ending = f"-{self.labels.get(label, '')}"
            if self.owner.kind == "ReplicaSet" and len(ending) > 1 and self.owner.name.endswith(ending):
                return kind, self.owner.name.removesuffix(ending)
        return self.owner.kind, self.owner.name

    @property
    def status(self) -> str:
        """One word for a table, as `kubectl get pods` would put it."""
        if self.terminating:
            return "Terminating"
        return self.reason or self.phase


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
    """Allocatable CPU, memory and pods."""
    more: Mapping[str, int] = {}
    """Allocatable amount of every other resource, by its name."""
    created_at: float | None = None
    pressures: tuple[str, ...] = ()
    """Conditions other than Ready that are True, such as DiskPressure."""


class Budget(Struct, frozen=True):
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
    allowed: int = 0
    current: int = 0
    desired: int = 0
    expected: int = 0
    disrupted: Mapping[str, float] = {}
    """status.disruptedPods: pod name to the time at which its eviction was granted."""
    error: str = ""
    """Why the disruption controller can't tell what it allows: then it allows nothing."""

    @property
    def is_current(self) -> bool:
        """The disruption controller has seen this generation; until then the server refuses every eviction."""
        return self.observed_generation >= self.generation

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
    ready_replicas: int = 0
    available_replicas: int = 0
    """Those that have been Ready for `min_ready_seconds`, as the controller counts them."""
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
    created_at: float | None = None
    override: Override = SILENT

    @property
    def workload(self) -> tuple[str, str]:
        return "StatefulSet", self.name

    @property
    def is_updating(self) -> bool:
        """A rolling update is under way: it deletes pods without asking any budget."""
        if self.observed_generation < self.generation:
            return True
        if self.update_strategy == "OnDelete":
            return False
        return self.updated_replicas < max(0, self.replicas - self.partition) and bool(
            self.update_revision and self.update_revision != self.current_revision
        )


class Claim(Struct, frozen=True):
    """A PersistentVolumeClaim."""

    namespace: str
    name: str
    uid: str
    phase: str = ""
    volume: str = ""
    storage_class: str = ""
    capacity: int = 0


class Volume(Struct, frozen=True):
    """A PersistentVolume; `node_affinity` as in PodSpec: None means it can be mounted on any node."""

    name: str
    uid: str
    node_affinity: tuple[tuple[Requirement, ...], ...] | None = None
    places: tuple[Requirement, ...] = ()
    """Its own zone and region labels, each with the values that it lists."""
    driver: str = ""
    """The CSI driver that attaches it to a node; empty when none does."""
    claim: tuple[str, str] = ("", "")
    """Namespace and name of the claim that it is bound to."""


class AttachLimits(Struct, frozen=True):
    """A CSINode: how many volumes of each driver can be attached to the node at once, where the driver says so."""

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

    def expired(self, now: float) -> bool:
        """True when nobody holds it at `now` (epoch seconds, by the reader's clock)."""
        if not self.holder:
            return True
        return self.renewed_at is None or now > self.renewed_at + self.duration
