"""The table of resources that the demo API server serves."""

from dataclasses import dataclass

ALL_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


@dataclass(frozen=True)
class Subresource:
    """A subresource. `kind`, `group` and `version` describe its body, and are set only if that is not the parent's."""

    name: str
    verbs: tuple[str, ...]
    kind: str = ""
    group: str = ""
    version: str = ""


@dataclass(frozen=True)
class Resource:
    """A served resource. Its `key` (`pods`, `statefulsets.apps`) identifies it throughout the demo cluster."""

    plural: str
    kind: str
    group: str = ""
    version: str = "v1"
    namespaced: bool = True
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ALL_VERBS
    subresources: tuple[Subresource, ...] = ()

    @property
    def key(self) -> str:
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def singular(self) -> str:
        return self.kind.lower()

    @property
    def group_kind(self) -> str:
        """The kind as errors name it, such as `StatefulSet.apps` or `Pod`."""
        return f"{self.kind}.{self.group}" if self.group else self.kind

    @property
    def has_status(self) -> bool:
        return any(sub.name == "status" for sub in self.subresources)

    def find_subresource(self, name: str) -> Subresource | None:
        return next((sub for sub in self.subresources if sub.name == name), None)


STATUS_SUBRESOURCE = Subresource("status", ("get", "patch", "update"))
SCALE_SUBRESOURCE = Subresource("scale", ("get", "patch", "update"), kind="Scale", group="autoscaling", version="v1")
POD_SUBRESOURCES = (
    Subresource("binding", ("create",), "Binding"),
    Subresource("eviction", ("create",), kind="Eviction", group="policy", version="v1"),
    Subresource("exec", ("create", "get"), "PodExecOptions"),
    Subresource("log", ("get",)),
    Subresource("portforward", ("create", "get"), "PodPortForwardOptions"),
    STATUS_SUBRESOURCE,
)
CATEGORY_ALL = ("all",)

RESOURCES: tuple[Resource, ...] = (
    Resource("namespaces", "Namespace", namespaced=False, short_names=("ns",), subresources=(STATUS_SUBRESOURCE,)),
    Resource("nodes", "Node", namespaced=False, short_names=("no",), subresources=(STATUS_SUBRESOURCE,)),
    Resource("pods", "Pod", short_names=("po",), categories=CATEGORY_ALL, subresources=POD_SUBRESOURCES),
    Resource("services", "Service", short_names=("svc",), categories=CATEGORY_ALL, subresources=(STATUS_SUBRESOURCE,)),
    Resource("endpoints", "Endpoints", short_names=("ep",)),
    Resource("events", "Event", short_names=("ev",)),
    Resource("configmaps", "ConfigMap", short_names=("cm",)),
    Resource("secrets", "Secret"),
    Resource("serviceaccounts", "ServiceAccount", short_names=("sa",)),
    Resource(
        "persistentvolumeclaims", "PersistentVolumeClaim", short_names=("pvc",), subresources=(STATUS_SUBRESOURCE,)
    ),
    Resource(
        "persistentvolumes",
        "PersistentVolume",
        namespaced=False,
        short_names=("pv",),
        subresources=(STATUS_SUBRESOURCE,),
    ),
    Resource(
        "statefulsets",
        "StatefulSet",
        "apps",
        short_names=("sts",),
        categories=CATEGORY_ALL,
        subresources=(SCALE_SUBRESOURCE, STATUS_SUBRESOURCE),
    ),
    Resource(
        "daemonsets",
        "DaemonSet",
        "apps",
        short_names=("ds",),
        categories=CATEGORY_ALL,
        subresources=(STATUS_SUBRESOURCE,),
    ),
    Resource(
        "deployments",
        "Deployment",
        "apps",
        short_names=("deploy",),
        categories=CATEGORY_ALL,
        subresources=(SCALE_SUBRESOURCE, STATUS_SUBRESOURCE),
    ),
    Resource(
        "replicasets",
        "ReplicaSet",
        "apps",
        short_names=("rs",),
        categories=CATEGORY_ALL,
        subresources=(SCALE_SUBRESOURCE, STATUS_SUBRESOURCE),
    ),
    Resource("controllerrevisions", "ControllerRevision", "apps"),
    Resource(
        "poddisruptionbudgets",
        "PodDisruptionBudget",
        "policy",
        short_names=("pdb",),
        subresources=(STATUS_SUBRESOURCE,),
    ),
    Resource("leases", "Lease", "coordination.k8s.io"),
    Resource("endpointslices", "EndpointSlice", "discovery.k8s.io"),
    Resource("storageclasses", "StorageClass", "storage.k8s.io", namespaced=False, short_names=("sc",)),
    Resource(
        "selfsubjectaccessreviews",
        "SelfSubjectAccessReview",
        "authorization.k8s.io",
        namespaced=False,
        verbs=("create",),
    ),
    Resource(
        "selfsubjectrulesreviews",
        "SelfSubjectRulesReview",
        "authorization.k8s.io",
        namespaced=False,
        verbs=("create",),
    ),
    Resource(
        "selfsubjectreviews",
        "SelfSubjectReview",
        "authentication.k8s.io",
        namespaced=False,
        verbs=("create",),
    ),
)

RESOURCES_BY_KEY = {resource.key: resource for resource in RESOURCES}
RESOURCES_BY_PATH = {(resource.group, resource.version, resource.plural): resource for resource in RESOURCES}
RESOURCES_BY_KIND = {(resource.api_version, resource.kind): resource for resource in RESOURCES}


def _collect_versions() -> dict[str, frozenset[str]]:
    """Return, for each kind, the API versions in which an object may be sent."""
    by_kind: dict[str, set[str]] = {"Eviction": {"policy/v1beta1"}}
    for resource in RESOURCES:
        by_kind.setdefault(resource.kind, set()).add(resource.api_version)
        for sub in resource.subresources:
            version = f"{sub.group}/{sub.version}" if sub.group else resource.api_version
            by_kind.setdefault(sub.kind or resource.kind, set()).add(version)
    return {kind: frozenset(versions) for kind, versions in by_kind.items()}


VERSIONS_BY_KIND = _collect_versions()


def group_resources() -> dict[tuple[str, str], list[Resource]]:
    """Return the resources by group and version, in the order of the table. The core group is `("", "v1")`."""
    grouped: dict[tuple[str, str], list[Resource]] = {}
    for resource in RESOURCES:
        grouped.setdefault((resource.group, resource.version), []).append(resource)
    return grouped
