"""The Kubernetes API resources that zktui reads or changes."""

from msgspec import Struct


class ApiResource(Struct, frozen=True):
    """An API collection, identified by a `root` such as /api/v1 or /apis/apps/v1 and by its plural name."""

    root: str
    plural: str
    namespaced: bool = True


CORE_API = "/api/v1"
APPS_API = "/apis/apps/v1"

CONFIG_MAPS = ApiResource(CORE_API, "configmaps")
EVENTS = ApiResource(CORE_API, "events")
NODES = ApiResource(CORE_API, "nodes", namespaced=False)
CLAIMS = ApiResource(CORE_API, "persistentvolumeclaims")
VOLUMES = ApiResource(CORE_API, "persistentvolumes", namespaced=False)
PODS = ApiResource(CORE_API, "pods")
QUOTAS = ApiResource(CORE_API, "resourcequotas")
SERVICES = ApiResource(CORE_API, "services")

CONTROLLER_REVISIONS = ApiResource(APPS_API, "controllerrevisions")
DAEMONSETS = ApiResource(APPS_API, "daemonsets")
DEPLOYMENTS = ApiResource(APPS_API, "deployments")
REPLICASETS = ApiResource(APPS_API, "replicasets")
STATEFULSETS = ApiResource(APPS_API, "statefulsets")

BUDGETS = ApiResource("/apis/policy/v1", "poddisruptionbudgets")
CSI_NODES = ApiResource("/apis/storage.k8s.io/v1", "csinodes", namespaced=False)
ENDPOINT_SLICES = ApiResource("/apis/discovery.k8s.io/v1", "endpointslices")
LEASES = ApiResource("/apis/coordination.k8s.io/v1", "leases")
