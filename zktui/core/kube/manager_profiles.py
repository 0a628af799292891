"""What zktui knows about each operator and GitOps controller. docs/contributing.md shows how to add one.

A setting that a profile does not mention is unknown. Advice then says what to achieve, and has no command.
"""

import enum
import json
from collections.abc import Mapping

from msgspec import Struct


class Setting(enum.Enum):
    """Something that zktui may advise changing."""

    BUDGET = enum.auto()
    CONFIG = enum.auto()
    DNS_CACHE = enum.auto()
    HEAP = enum.auto()
    LINGER = enum.auto()
    LOGGING = enum.auto()
    PLACEMENT = enum.auto()
    POD_MANAGEMENT = enum.auto()
    PROBES = enum.auto()
    PUBLISH_NOT_READY = enum.auto()
    REPLICAS = enum.auto()
    RESOURCES = enum.auto()
    RETENTION = enum.auto()
    SERVER_LIST = enum.auto()
    STARTUP_PROBE = enum.auto()
    STORAGE = enum.auto()
    UPDATE_STRATEGY = enum.auto()
    USER = enum.auto()


class Profile(Struct, frozen=True, eq=False, kw_only=True):
    """One kind of manager."""

    # How it is recognized.
    api_group: str = ""
    """A part of the API group of the resource that owns the workload."""
    pod_label: str = ""
    """The pod label that names its resource. With `api_group`, both must match."""
    kind: str = ""
    """The kind of its resource, if the workload's owner does not give it."""
    kind_label: str = ""
    """The pod label that overrides `kind`."""
    marks: tuple[str, ...] = ()
    """The labels or annotations with which a GitOps controller names its resource, before any colon."""
    namespace_mark: str = ""
    field_manager: str = ""
    """The prefix of the name under which a GitOps controller writes."""
    controller: str = ""
    """What stands for a GitOps controller if the name of its resource is unknown, instead of `kind`."""
    shared_mark: str = ""
    """A label that names the resource only if the field manager matches, because others set it too."""
    opt_outs: tuple[tuple[str, str], ...] = ()
    """The labels or annotations with which a GitOps controller leaves an existing object alone."""

    # How its servers run.
    server_label: tuple[str, str] = ("", "")
    """A pod label that is weak evidence of a ZooKeeper server."""
    pod_set_kind: str = ""
    """The custom resource that owns its pods instead of a StatefulSet."""
    local_port: tuple[str, int] = ("", 0)
    """A start script, and the plaintext port of its servers, which accepts only local connections."""
    stop_hook: str = ""
    """The preStop script that stops the server."""

    # Where each setting is changed.
    fields: Mapping[Setting, str] = {}
    resource: str = ""
    """The resource for `kubectl patch`. It is set only if the field for resources has Kubernetes' own format."""
    ruled_out: Mapping[Setting, str] = {}
    """The settings that it lacks or forbids. Each text continues "The operator of RESOURCE"."""
    direct: frozenset[Setting] = frozenset()
    """The settings whose direct change it leaves alone."""

    # How it restarts.
    restart: tuple[str, ...] = ()
    """The arguments of kubectl, with `$name` for its resource, `$workload` and `$now`."""
    restart_advice: str = "To restart through it, use its restart setting, or change a pod annotation there"
    suspend_advice: str = ""
    """How to keep a GitOps controller from taking a rollout over."""

    @property
    def is_gitops(self) -> bool:
        return bool(self.marks)


def build_patch_arguments(resource: str, name: str, field: str, value: object) -> tuple[str, ...]:
    """Return the arguments of kubectl that merge `value` into a dotted field of a custom resource."""
    for key in reversed(field.split(".")):
        value = {key: value}
    return "patch", f"{resource}/{name}", "--type=merge", "-p", json.dumps(value, separators=(",", ":"))


def _list_pravega_fields(spec: str, pod: str) -> dict[Setting, str]:
    return {
        Setting.CONFIG: f"{spec}.config",
        Setting.DNS_CACHE: f"SERVER_JVMFLAGS in {pod}.env, and the file in {spec}.volumes and volumeMounts",
        Setting.HEAP: f"ZK_SERVER_HEAP in {pod}.env, in MiB, or {pod}.resources",
        Setting.PLACEMENT: f"{pod}.affinity",
        Setting.REPLICAS: f"{spec}.replicas",
        Setting.RESOURCES: f"{pod}.resources",
        Setting.STORAGE: f"{spec}.persistence",
        Setting.USER: f"{pod}.securityContext",
    }


def _list_pravega_limits(spec: str) -> dict[Setting, str]:
    return {
        Setting.LINGER: "cannot make pods linger: a second container exits while the preStop hook still waits for "
        "clients. Connect the clients through the client Service",
        Setting.LOGGING: "has no field for the logging configuration",
        Setting.POD_MANAGEMENT: "forces OrderedReady, in which it adds the servers to the ensemble",
        Setting.PROBES: "has no field for a probe's command",
        Setting.PUBLISH_NOT_READY: "takes a DNS record as proof of a running ensemble, so publishNotReadyAddresses "
        "can keep a server from starting",
        Setting.STARTUP_PROBE: f"has no startup probe. Raise {spec}.probes.livenessProbe.failureThreshold instead",
        Setting.UPDATE_STRATEGY: "forces RollingUpdate",
    }


UNKNOWN = Profile()
_NO_FIELD = "controls this setting and has no field for it"
_KUBECTL_RESTART = ("rollout", "restart", "$workload")
_PRAVEGA_RESOURCE = "zookeeperclusters.zookeeper.pravega.io"
_SOLR_RESOURCE = "solrclouds.solr.apache.org"
_SOLR_SPEC = "spec.zookeeperRef.provided"
_SOLR_POD = f"{_SOLR_SPEC}.zookeeperPodPolicy"

PRAVEGA = Profile(
    api_group="pravega",
    server_label=("kind", "ZookeeperMember"),
    stop_hook="zookeeperTeardown.sh",
    fields=_list_pravega_fields("spec", "spec.pod"),
    resource=_PRAVEGA_RESOURCE,
    ruled_out=_list_pravega_limits("spec"),
    direct=frozenset({Setting.BUDGET, Setting.PUBLISH_NOT_READY, Setting.RETENTION, Setting.SERVER_LIST}),
    restart=build_patch_arguments(_PRAVEGA_RESOURCE, "$name", "spec.triggerRollingRestart", value=True),
)
"""Checked against the CRD and the source of zookeeper-operator 0.2.15, and tried on it.

It creates the PDB once. It overwrites the StatefulSet's replicas, template and update strategy at once, and only the
ports, type and annotations of a Service.
"""

SOLR = Profile(
    api_group=PRAVEGA.api_group,
    pod_label="solr-cloud",
    kind="SolrCloud",
    fields=_list_pravega_fields(_SOLR_SPEC, _SOLR_POD),
    resource=_SOLR_RESOURCE,
    ruled_out=_list_pravega_limits(_SOLR_SPEC),
    direct=PRAVEGA.direct,
    restart=build_patch_arguments(_SOLR_RESOURCE, "$name", f"{_SOLR_POD}.annotations.manualRestart", "$now"),
)
"""Checked against the CRD and the source of solr-operator v0.10.0-prerelease (commit ed5c5c7d).

It creates a ZookeeperCluster for Pravega's operator, and reverts changes to that in turn.
"""

STRIMZI_ROLL_ANNOTATION = "strimzi.io/manual-rolling-update=true"
STRIMZI = Profile(
    pod_label="strimzi.io/cluster",
    kind="Kafka",
    kind_label="strimzi.io/kind",
    server_label=("strimzi.io/component-type", "zookeeper"),
    pod_set_kind="StrimziPodSet",
    local_port=("/zookeeper_run.sh", 12181),
    fields={
        Setting.BUDGET: "spec.zookeeper.template.podDisruptionBudget",
        Setting.CONFIG: "spec.zookeeper.config",
        Setting.DNS_CACHE: "spec.zookeeper.jvmOptions",
        Setting.LOGGING: "spec.zookeeper.logging",
        Setting.PLACEMENT: "spec.zookeeper.template.pod.affinity",
        Setting.REPLICAS: "spec.zookeeper.replicas",
        **dict.fromkeys((Setting.RESOURCES, Setting.HEAP), "spec.zookeeper.resources"),
        **dict.fromkeys((Setting.STORAGE, Setting.RETENTION), "spec.zookeeper.storage"),
        Setting.USER: "spec.zookeeper.template.pod.securityContext",
    },
    ruled_out={
        Setting.PROBES: _NO_FIELD,
        Setting.SERVER_LIST: "writes the server list from spec.zookeeper.replicas. Check its log for a failed scaling",
        Setting.UPDATE_STRATEGY: _NO_FIELD,
    },
    restart=("annotate", "$workload", STRIMZI_ROLL_ANNOTATION, "--overwrite"),
)

STACKABLE = Profile(
    api_group="stackable",
    fields={
        Setting.BUDGET: "spec.servers.roleConfig.podDisruptionBudget",
        **dict.fromkeys((Setting.CONFIG, Setting.SERVER_LIST), "spec.servers.configOverrides"),
        Setting.DNS_CACHE: "spec.servers.configOverrides, security.properties",
        Setting.LOGGING: "spec.servers.config.logging",
        Setting.PLACEMENT: "spec.servers.config.affinity",
        Setting.REPLICAS: "the replicas of spec.servers.roleGroups",
        **dict.fromkeys((Setting.PROBES, Setting.USER), "spec.servers.podOverrides"),
        **dict.fromkeys((Setting.RESOURCES, Setting.HEAP), "spec.servers.config.resources"),
        **dict.fromkeys((Setting.STORAGE, Setting.RETENTION), "spec.servers.config.resources.storage"),
    },
    ruled_out={Setting.UPDATE_STRATEGY: _NO_FIELD},
    restart=_KUBECTL_RESTART,
)

CONFLUENT = Profile(
    api_group="confluent", server_label=("platform.confluent.io/type", "zookeeper"), restart=_KUBECTL_RESTART
)

ARGO_CD = Profile(
    kind="Argo CD application",
    marks=("argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance"),
    field_manager="argocd",
    controller="Argo CD",
    shared_mark="app.kubernetes.io/instance",
    restart_advice="To restart through Argo CD, run its restart action on the StatefulSet",
    suspend_advice="To keep the checks, turn off its automated sync until the rollout ends",
)


def _build_flux_profile(kind: str, controller: str, opt_outs: tuple[tuple[str, str], ...]) -> Profile:
    prefix = f"{controller}.toolkit.fluxcd.io/"
    return Profile(
        kind=f"Flux {kind}",
        marks=(f"{prefix}name",),
        namespace_mark=f"{prefix}namespace",
        field_manager=f"{controller}-controller",
        opt_outs=tuple((prefix + key, value) for key, value in opt_outs),
        restart_advice="To restart through Flux, change an annotation of the pod template in Git",
        suspend_advice="To keep the checks, suspend it until the rollout ends",
    )


FLUX_HELM = _build_flux_profile("HelmRelease", "helm", (("driftDetection", "disabled"),))
FLUX_KUSTOMIZE = _build_flux_profile(
    "Kustomization", "kustomize", (("reconcile", "disabled"), ("ssa", "ignore"), ("ssa", "ifnotpresent"))
)

OPERATORS = (STRIMZI, SOLR, PRAVEGA, STACKABLE, CONFLUENT)
"""The operators' profiles, in the order in which they are tried. `GITOPS_CONTROLLERS` is ordered likewise."""
GITOPS_CONTROLLERS = (ARGO_CD, FLUX_HELM, FLUX_KUSTOMIZE)
