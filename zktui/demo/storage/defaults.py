"""The default values that a real API server sets when an object is stored.

Clients rely on some of them: `kubectl rollout status` rejects a StatefulSet without an update strategy, and `kubectl
describe` prints the defaults of probes. Only the fields that a client or a demo controller reads are set.
"""

import secrets
from collections.abc import Callable

from zktui.demo.storage import schema
from zktui.demo.storage.quantity import canonicalize_quantity
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map

NODE_INFO_FIELDS = (
    *("architecture", "bootID", "containerRuntimeVersion", "kernelVersion", "kubeProxyVersion", "kubeletVersion"),
    *("machineID", "operatingSystem", "osImage", "systemUUID"),
)
DEFAULT_TOLERATED_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
"""The taints that the DefaultTolerationSeconds admission plugin makes a pod tolerate for 300 s."""


def apply_defaults(resource: Resource, obj: JsonObject) -> None:
    """Set the defaults of `obj` in place."""
    defaulter = DEFAULTERS.get(resource.key)
    if defaulter is not None:
        defaulter(obj)
    if resource.has_status:
        schema.fill_required(obj.get("status"), schema.get_resource_type(resource).fields["status"])


def _set_defaults(target: JsonObject, **values: object) -> None:
    for key, value in values.items():
        if target.get(key) is None:
            target[key] = value


def _default_pod(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    default_pod_spec(spec)
    # Admission plugins add the following fields to pods only, not to templates.
    _set_defaults(
        spec,
        serviceAccountName="default",
        serviceAccount=spec.get("serviceAccountName") or "default",
        priority=0,
        enableServiceLinks=True,
        preemptionPolicy="PreemptLowerPriority",
    )
    tolerations = spec.setdefault("tolerations", [])
    for key in DEFAULT_TOLERATED_TAINTS:
        if not any(entry.get("key") in (key, None) for entry in tolerations):
            tolerations.append({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300})

    status = obj.setdefault("status", {})
    _set_defaults(status, phase="Pending", qosClass=compute_qos_class(spec))
    for entry in get_list(status, "conditions"):
        for field in ("lastProbeTime", "lastTransitionTime"):
            entry.setdefault(field, None)
    for entry in get_list(status, "containerStatuses"):
        _set_defaults(entry, lastState={}, state={})


def default_pod_spec(spec: JsonObject) -> None:
    """Set the defaults of a PodSpec, in a pod or in a template."""
    _set_defaults(
        spec,
        restartPolicy="Always",
        dnsPolicy="ClusterFirst",
        schedulerName="default-scheduler",
        securityContext={},
        terminationGracePeriodSeconds=30,
    )
    for container in [*(get_list(spec, "initContainers")), *(get_list(spec, "containers"))]:
        _default_container(container)
    for volume in get_list(spec, "volumes"):
        for kind in ("configMap", "secret"):
            if volume.get(kind) is not None:
                _set_defaults(volume[kind], defaultMode=420)


def _default_container(container: JsonObject) -> None:
    image = container.get("image", "")
    is_latest = image.endswith(":latest") or (":" not in image.rpartition("/")[2] and "@" not in image)
    _set_defaults(
        container,
        imagePullPolicy="Always" if is_latest else "IfNotPresent",
        resources={},
        terminationMessagePath="/dev/termination-log",
        terminationMessagePolicy="File",
    )

    for part in ("limits", "requests"):
        _canonicalize_quantities(get_map(container, "resources", part))
    limits = container["resources"].get("limits")
    requests = container["resources"].get("requests")
    if limits:
        container["resources"]["requests"] = {**limits, **(requests or {})}

    for port in get_list(container, "ports"):
        _set_defaults(port, protocol="TCP")
    for name in ("livenessProbe", "readinessProbe", "startupProbe"):
        if container.get(name):
            _set_defaults(container[name], timeoutSeconds=1, periodSeconds=10, successThreshold=1, failureThreshold=3)
            if container[name].get("httpGet"):
                _set_defaults(container[name]["httpGet"], path="/", scheme="HTTP")
    for variable in get_list(container, "env"):
        field_ref = get_map(variable, "valueFrom").get("fieldRef")
        if field_ref:
            _set_defaults(field_ref, apiVersion="v1")


def _canonicalize_quantities(quantities: JsonObject) -> None:
    """Rewrite quantities in place to their stored form, such as 0.5 to 500m and 1024Mi to 1Gi."""
    for name, amount in quantities.items():
        quantities[name] = canonicalize_quantity(str(amount))


def compute_qos_class(spec: JsonObject) -> str:
    """Return Guaranteed, Burstable or BestEffort, from the requests and limits of CPU and memory."""
    containers = get_list(spec, "containers")
    resources = [get_map(container, "resources") for container in containers]
    if not any(entry.get("requests") or entry.get("limits") for entry in resources):
        return "BestEffort"
    for entry in resources:
        limits = get_map(entry, "limits")
        requests = get_map(entry, "requests")
        for name in ("cpu", "memory"):
            if name not in limits or requests.get(name, limits[name]) != limits[name]:
                return "Burstable"
    return "Guaranteed"


def _default_template(spec: JsonObject) -> None:
    template = spec.setdefault("template", {})
    template.setdefault("metadata", {})
    default_pod_spec(template.setdefault("spec", {}))


def _default_stateful_set(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    _set_defaults(
        spec,
        replicas=1,
        podManagementPolicy="OrderedReady",
        revisionHistoryLimit=10,
        updateStrategy={"type": "RollingUpdate", "rollingUpdate": {}},
        persistentVolumeClaimRetentionPolicy={"whenDeleted": "Retain", "whenScaled": "Retain"},
    )
    if spec["updateStrategy"].get("rollingUpdate") is not None:
        _set_defaults(spec["updateStrategy"]["rollingUpdate"], maxUnavailable=1, partition=0)
    _default_template(spec)
    for claim in get_list(spec, "volumeClaimTemplates"):
        _set_defaults(claim, apiVersion="v1", kind="PersistentVolumeClaim")
        _set_defaults(claim.setdefault("spec", {}), volumeMode="Filesystem")
        _canonicalize_quantities(get_map(claim, "spec", "resources", "requests"))
        _set_defaults(claim.setdefault("status", {}), phase="Pending")
    _set_defaults(obj.setdefault("status", {}), replicas=0, availableReplicas=0)


def _default_deployment(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    _set_defaults(spec, replicas=1, revisionHistoryLimit=10, progressDeadlineSeconds=600, strategy={})
    _set_defaults(spec["strategy"], type="RollingUpdate")
    if spec["strategy"]["type"] == "RollingUpdate":
        _set_defaults(spec["strategy"], rollingUpdate={})
        _set_defaults(spec["strategy"]["rollingUpdate"], maxSurge="25%", maxUnavailable="25%")
    _default_template(spec)


def _default_replica_set(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    _set_defaults(spec, replicas=1)
    _default_template(spec)
    _set_defaults(obj.setdefault("status", {}), replicas=0)


def _default_daemon_set(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    _set_defaults(spec, revisionHistoryLimit=10, updateStrategy=rolling)
    _default_template(spec)
    counts = ("currentNumberScheduled", "desiredNumberScheduled", "numberMisscheduled", "numberReady")
    _set_defaults(obj.setdefault("status", {}), **dict.fromkeys(counts, 0))


def _default_service(obj: JsonObject) -> None:
    spec = obj.setdefault("spec", {})
    _set_defaults(
        spec,
        type="ClusterIP",
        sessionAffinity="None",
        internalTrafficPolicy="Cluster",
        ipFamilies=["IPv4"],
        ipFamilyPolicy="SingleStack",
    )
    if spec.get("clusterIP") is None:
        # This is the default Service range. Nothing listens on it.
        spec["clusterIP"] = f"10.96.{1 + secrets.randbelow(254)}.{1 + secrets.randbelow(254)}"
    _set_defaults(spec, clusterIPs=[spec["clusterIP"]])
    for port in get_list(spec, "ports"):
        _set_defaults(port, protocol="TCP", targetPort=port.get("port"))
    _set_defaults(obj.setdefault("status", {}), loadBalancer={})


def _default_revision(obj: JsonObject) -> None:
    _set_defaults(obj, revision=0)


def _default_secret(obj: JsonObject) -> None:
    _set_defaults(obj, type="Opaque")


def _default_namespace(obj: JsonObject) -> None:
    _set_defaults(obj.setdefault("spec", {}), finalizers=["kubernetes"])
    _set_defaults(obj.setdefault("status", {}), phase="Active")
    labels = obj["metadata"].setdefault("labels", {})
    labels["kubernetes.io/metadata.name"] = obj["metadata"].get("name", "")


def _default_node(obj: JsonObject) -> None:
    obj.setdefault("spec", {})
    status = obj.setdefault("status", {})
    _set_defaults(status, daemonEndpoints={"kubeletEndpoint": {"Port": 0}}, nodeInfo={})
    for field in NODE_INFO_FIELDS:
        status["nodeInfo"].setdefault(field, "")


def _default_claim(obj: JsonObject) -> None:
    _set_defaults(obj.setdefault("spec", {}), volumeMode="Filesystem")
    _set_defaults(obj.setdefault("status", {}), phase="Pending")


def _default_volume(obj: JsonObject) -> None:
    _set_defaults(obj.setdefault("spec", {}), volumeMode="Filesystem", persistentVolumeReclaimPolicy="Retain")
    _set_defaults(obj.setdefault("status", {}), phase="Pending")


def _default_pdb(obj: JsonObject) -> None:
    obj.setdefault("spec", {})
    counts = ("currentHealthy", "desiredHealthy", "disruptionsAllowed", "expectedPods")
    _set_defaults(obj.setdefault("status", {}), **dict.fromkeys(counts, 0))


EMPTY_PDB_STATUS = dict.fromkeys(("currentHealthy", "desiredHealthy", "disruptionsAllowed", "expectedPods"), 0)
DAEMON_SET_COUNT_FIELDS = ("currentNumberScheduled", "desiredNumberScheduled", "numberMisscheduled", "numberReady")
EMPTY_NODE_STATUS: JsonObject = {
    "daemonEndpoints": {"kubeletEndpoint": {"Port": 0}},
    "nodeInfo": dict.fromkeys(NODE_INFO_FIELDS, ""),
}
EMPTY_WORKLOAD_SPEC: JsonObject = {"selector": None, "template": {"metadata": {}, "spec": {"containers": None}}}
EMPTY_EVENT: JsonObject = {
    **dict.fromkeys(("eventTime", "firstTimestamp", "lastTimestamp")),
    "involvedObject": {},
    "source": {},
    "reportingComponent": "",
    "reportingInstance": "",
}
EMPTY_OBJECTS: dict[str, JsonObject] = {
    "nodes": {"spec": {}, "status": EMPTY_NODE_STATUS},
    "namespaces": {"spec": {}, "status": {}},
    "pods": {"spec": {"containers": None}, "status": {}},
    "services": {"spec": {}, "status": {"loadBalancer": {}}},
    "events": EMPTY_EVENT,
    "persistentvolumeclaims": {"spec": {"resources": {}}, "status": {}},
    "persistentvolumes": {"spec": {}, "status": {}},
    "statefulsets.apps": {
        "spec": {**EMPTY_WORKLOAD_SPEC, "replicas": 0, "serviceName": "", "updateStrategy": {}},
        "status": {"availableReplicas": 0, "replicas": 0},
    },
    "deployments.apps": {"spec": {**EMPTY_WORKLOAD_SPEC, "replicas": 0, "strategy": {}}, "status": {}},
    "daemonsets.apps": {
        "spec": {**EMPTY_WORKLOAD_SPEC, "updateStrategy": {}},
        "status": dict.fromkeys(DAEMON_SET_COUNT_FIELDS, 0),
    },
    "replicasets.apps": {"spec": {**EMPTY_WORKLOAD_SPEC, "replicas": 0}, "status": {"replicas": 0}},
    "controllerrevisions.apps": {"data": None, "revision": 0},
    "poddisruptionbudgets.policy": {"spec": {}, "status": EMPTY_PDB_STATUS},
    "leases.coordination.k8s.io": {"spec": {}},
    "endpointslices.discovery.k8s.io": {"addressType": "", "endpoints": None, "ports": None},
    "storageclasses.storage.k8s.io": {"provisioner": ""},
}
"""The zero value of each resource as Kubernetes serializes it, for example in a watch bookmark."""

DEFAULTERS: dict[str, Callable[[JsonObject], None]] = {
    "pods": _default_pod,
    "nodes": _default_node,
    "services": _default_service,
    "secrets": _default_secret,
    "namespaces": _default_namespace,
    "persistentvolumeclaims": _default_claim,
    "persistentvolumes": _default_volume,
    "controllerrevisions.apps": _default_revision,
    "statefulsets.apps": _default_stateful_set,
    "deployments.apps": _default_deployment,
    "replicasets.apps": _default_replica_set,
    "daemonsets.apps": _default_daemon_set,
    "poddisruptionbudgets.policy": _default_pdb,
}
