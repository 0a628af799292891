"""Server-side printing for `kubectl get`: converts objects to the rows of a `meta.k8s.io/v1` Table.

The names, order and contents of the columns match Kubernetes' printers.
"""

from collections.abc import Callable, Mapping
from typing import Any

from zktui.demo.apiserver.pod_printer import (
    format_pod_restarts,
    format_pod_status,
    format_readiness_gates,
    get_container_statuses,
)
from zktui.demo.storage.errors import new_bad_request
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.times import format_age
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_meta, is_terminating

CellFunc = Callable[[JsonObject], Any]
Column = tuple[str, int, CellFunc]
"""A column's name, priority and cell function."""
NONE = "<none>"
UNSET = "<unset>"
UNKNOWN = "<unknown>"
ALWAYS = 0
WIDE = 1
"""The priorities of columns. A wide column appears only with `-o wide`."""


def build_table(
    resource: Resource,
    objects: list[JsonObject],
    metadata: JsonObject,
    *,
    include_object: str = "Metadata",
    with_header: bool = True,
) -> JsonObject:
    """Build a Table of the objects.

    `metadata` is that of a list or of one object. `include_object` comes from `parse_include_object`.
    """
    columns = COLUMNS.get(resource.key, DEFAULT_COLUMNS)
    list_meta = {key: metadata[key] for key in ("resourceVersion", "continue", "remainingItemCount") if key in metadata}
    rows = [_build_row(obj, columns, include_object) for obj in objects]
    definitions = [_build_column_definition(resource, column) for column in columns] if with_header else None
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": list_meta,
        "columnDefinitions": definitions,
        "rows": rows,
    }


def parse_include_object(query: Mapping[str, str]) -> str:
    """Return the query's includeObject: None, Metadata or Object. Raise a 400 for any other value."""
    policy = query.get("includeObject") or "Metadata"
    if policy not in ("None", "Metadata", "Object"):
        message = f"includeObject: Invalid value: \"{policy}\": must be 'Metadata', 'Object', 'None', or empty"
        raise new_bad_request(f"Unable to convert to Table as requested: {message}")
    return policy


def _build_column_definition(resource: Resource, column: Column) -> JsonObject:
    name, priority, _ = column
    return {
        "name": name,
        "type": "integer" if name in INTEGER_COLUMNS.get(resource.key, ()) else "string",
        "format": "name" if name == "Name" else "",
        "description": "",
        "priority": priority,
    }


def _build_row(obj: JsonObject, columns: list[Column], include_object: str) -> JsonObject:
    cells = [get_cell(obj) for _, _, get_cell in columns]
    if include_object == "None":
        return {"cells": cells, "object": None}
    return {"cells": cells, "object": obj if include_object == "Object" else to_partial_metadata(obj)}


def to_partial_metadata(obj: JsonObject) -> JsonObject:
    """Return only the object's metadata, as a `PartialObjectMetadata`."""
    return {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": obj["metadata"]}


# -- cells ---------------------------------------------------------------------------------------------


def _format_name(obj: JsonObject) -> str:
    return obj["metadata"].get("name", "")


def _format_creation_age(obj: JsonObject) -> str:
    return format_age(get_meta(obj).get("creationTimestamp"))


def _make_field_cell(*path: str, default: Any = "") -> CellFunc:
    """Return a cell function that reads the field at `path`."""

    def read_field(obj: JsonObject) -> Any:
        value = get_map(obj, *path[:-1]).get(path[-1])
        return default if value in (None, "") else value

    return read_field


def format_selector(selector: JsonObject) -> str:
    """Format a LabelSelector, or a plain map of labels, as text."""
    structured = "matchLabels" in selector or "matchExpressions" in selector
    labels = get_map(selector, "matchLabels") if structured else selector
    terms = [f"{key}={value}" for key, value in sorted(labels.items())]
    for requirement in get_list(selector, "matchExpressions"):
        values = ",".join(requirement.get("values") or [])
        by_operator = {
            "In": f"{requirement['key']} in ({values})",
            "NotIn": f"{requirement['key']} notin ({values})",
            "Exists": requirement["key"],
            "DoesNotExist": f"!{requirement['key']}",
        }
        terms.append(by_operator.get(requirement["operator"], requirement["key"]))
    return ",".join(terms) or NONE


def _format_spec_selector(obj: JsonObject) -> str:
    return format_selector(get_map(obj, "spec", "selector"))


def _get_containers(obj: JsonObject) -> list[JsonObject]:
    return get_list(obj, "spec", "template", "spec", "containers")


def _format_container_names(obj: JsonObject) -> str:
    return ",".join(container["name"] for container in _get_containers(obj))


def _format_images(obj: JsonObject) -> str:
    return ",".join(container.get("image", "") for container in _get_containers(obj))


def _make_ratio_cell(status_field: str, get_desired: CellFunc) -> CellFunc:
    def format_ratio(obj: JsonObject) -> str:
        count = get_map(obj, "status").get(status_field) or 0
        return f"{count}/{get_desired(obj)}"

    return format_ratio


_get_replicas = _make_field_cell("spec", "replicas", default=0)


def _format_pod_ready(obj: JsonObject) -> str:
    ready = sum(1 for entry in get_container_statuses(obj) if entry.get("ready"))
    containers = get_list(obj, "spec", "containers")
    return f"{ready}/{len(containers)}"


def _format_node_status(obj: JsonObject) -> str:
    ready = [entry for entry in get_list(obj, "status", "conditions") if entry.get("type") == "Ready"]
    statuses = [("Ready" if entry.get("status") == "True" else "NotReady") for entry in ready] or ["Unknown"]
    if get_map(obj, "spec").get("unschedulable"):
        statuses.append("SchedulingDisabled")
    return ",".join(statuses)


def _format_node_roles(obj: JsonObject) -> str:
    prefix = "node-role.kubernetes.io/"
    roles = sorted(key.removeprefix(prefix) for key in get_labels(obj) if key.startswith(prefix))
    return ",".join(roles) or NONE


def _make_address_cell(address_type: str) -> CellFunc:
    def find_address(obj: JsonObject) -> str:
        entries = get_list(obj, "status", "addresses")
        return next((entry["address"] for entry in entries if entry["type"] == address_type), NONE)

    return find_address


def _make_pdb_limit_cell(field: str) -> CellFunc:
    return lambda obj: str(get_map(obj, "spec").get(field, "N/A"))


def _format_service_ports(obj: JsonObject) -> str:
    ports = [f"{port['port']}/{port.get('protocol', 'TCP')}" for port in get_list(obj, "spec", "ports")]
    return ",".join(ports) or NONE


def _format_volume_phase(obj: JsonObject) -> str:
    return "Terminating" if is_terminating(obj) else get_map(obj, "status").get("phase", "")


def _format_claim_capacity(obj: JsonObject) -> str:
    return get_map(obj, "status", "capacity").get("storage", "")


_ACCESS_MODE_ABBREVIATIONS = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}


def _format_access_modes(obj: JsonObject) -> str:
    modes = get_list(obj, "status", "accessModes") or get_list(obj, "spec", "accessModes")
    return ",".join(_ACCESS_MODE_ABBREVIATIONS.get(mode, str(mode)) for mode in modes)


def _format_claim_ref(obj: JsonObject) -> str:
    claim = get_map(obj, "spec", "claimRef")
    return f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else ""


def _format_last_seen(obj: JsonObject) -> str:
    series = get_map(obj, "series")
    last = series.get("lastObservedTime") or obj.get("lastTimestamp") or obj.get("eventTime")
    return format_age(last or get_meta(obj).get("creationTimestamp"))


def _format_involved_object(obj: JsonObject) -> str:
    target = get_map(obj, "involvedObject")
    return "/".join(filter(None, [target.get("kind", "").lower(), target.get("name", "")]))


def _format_event_source(obj: JsonObject) -> str:
    source = get_map(obj, "source")
    return ", ".join(filter(None, [source.get("component", ""), source.get("host", "")]))


def _join_first_three(addresses: list[str]) -> str:
    more = f" + {len(addresses) - 3} more..." if len(addresses) > 3 else ""
    return ",".join(addresses[:3]) + more


def _format_endpoints(obj: JsonObject) -> str:
    addresses: list[str] = []
    for subset in get_list(obj, "subsets"):
        for port in get_list(subset, "ports"):
            addresses += [f"{address['ip']}:{port['port']}" for address in get_list(subset, "addresses")]
    return _join_first_three(addresses) or NONE


def _format_slice_ports(obj: JsonObject) -> str:
    return ",".join(str(port.get("port")) for port in get_list(obj, "ports")) or UNSET


def _format_slice_addresses(obj: JsonObject) -> str:
    addresses = [address for entry in get_list(obj, "endpoints") for address in get_list(entry, "addresses")]
    return _join_first_three(addresses) or UNSET


def _format_controller(obj: JsonObject) -> str:
    owners: list[JsonObject] = [ref for ref in get_list(obj, "metadata", "ownerReferences") if ref.get("controller")]
    if not owners:
        return NONE
    group, slash, _ = str(owners[0]["apiVersion"]).partition("/")
    kind = str(owners[0]["kind"]).lower() + (f".{group}" if slash else "")
    return f"{kind}/{owners[0]['name']}"


NAME_COLUMN: Column = ("Name", ALWAYS, _format_name)
AGE_COLUMN: Column = ("Age", ALWAYS, _format_creation_age)
DEFAULT_COLUMNS: list[Column] = [NAME_COLUMN, ("Created At", ALWAYS, _make_field_cell("metadata", "creationTimestamp"))]
WORKLOAD_COLUMNS: list[Column] = [("Containers", WIDE, _format_container_names), ("Images", WIDE, _format_images)]
SELECTOR_COLUMN: Column = ("Selector", WIDE, _format_spec_selector)

INTEGER_COLUMNS = {
    "daemonsets.apps": ("Desired", "Current", "Ready", "Up-to-date", "Available"),
    "replicasets.apps": ("Desired", "Current", "Ready"),
    "poddisruptionbudgets.policy": ("Allowed Disruptions",),
}
"""The columns that are declared as integers. Other columns may hold numbers too."""

COLUMNS: dict[str, list[Column]] = {
    "pods": [
        NAME_COLUMN,
        ("Ready", ALWAYS, _format_pod_ready),
        ("Status", ALWAYS, format_pod_status),
        ("Restarts", ALWAYS, format_pod_restarts),
        AGE_COLUMN,
        ("IP", WIDE, _make_field_cell("status", "podIP", default=NONE)),
        ("Node", WIDE, _make_field_cell("spec", "nodeName", default=NONE)),
        ("Nominated Node", WIDE, _make_field_cell("status", "nominatedNodeName", default=NONE)),
        ("Readiness Gates", WIDE, format_readiness_gates),
    ],
    "nodes": [
        NAME_COLUMN,
        ("Status", ALWAYS, _format_node_status),
        ("Roles", ALWAYS, _format_node_roles),
        AGE_COLUMN,
        ("Version", ALWAYS, _make_field_cell("status", "nodeInfo", "kubeletVersion")),
        ("Internal-IP", WIDE, _make_address_cell("InternalIP")),
        ("External-IP", WIDE, _make_address_cell("ExternalIP")),
        ("OS-Image", WIDE, _make_field_cell("status", "nodeInfo", "osImage", default=UNKNOWN)),
        ("Kernel-Version", WIDE, _make_field_cell("status", "nodeInfo", "kernelVersion", default=UNKNOWN)),
        ("Container-Runtime", WIDE, _make_field_cell("status", "nodeInfo", "containerRuntimeVersion", default=UNKNOWN)),
    ],
    "namespaces": [NAME_COLUMN, ("Status", ALWAYS, _make_field_cell("status", "phase")), AGE_COLUMN],
    "services": [
        NAME_COLUMN,
        ("Type", ALWAYS, _make_field_cell("spec", "type")),
        ("Cluster-IP", ALWAYS, _make_field_cell("spec", "clusterIP", default=NONE)),
        ("External-IP", ALWAYS, lambda obj: NONE if get_map(obj, "spec").get("type") else UNKNOWN),
        ("Port(s)", ALWAYS, _format_service_ports),
        AGE_COLUMN,
        SELECTOR_COLUMN,
    ],
    "endpoints": [NAME_COLUMN, ("Endpoints", ALWAYS, _format_endpoints), AGE_COLUMN],
    "events": [
        ("Last Seen", ALWAYS, _format_last_seen),
        ("Type", ALWAYS, _make_field_cell("type")),
        ("Reason", ALWAYS, _make_field_cell("reason")),
        ("Object", ALWAYS, _format_involved_object),
        ("Subobject", WIDE, _make_field_cell("involvedObject", "fieldPath")),
        ("Source", WIDE, _format_event_source),
        ("Message", ALWAYS, lambda obj: str(obj.get("message", "")).strip()),
        ("First Seen", WIDE, lambda obj: format_age(obj.get("firstTimestamp") or obj.get("eventTime"))),
        ("Count", WIDE, lambda obj: obj.get("count", 1)),
        ("Name", WIDE, _format_name),
    ],
    "configmaps": [
        NAME_COLUMN,
        ("Data", ALWAYS, lambda obj: len(get_map(obj, "data")) + len(get_map(obj, "binaryData"))),
        AGE_COLUMN,
    ],
    "secrets": [
        NAME_COLUMN,
        ("Type", ALWAYS, _make_field_cell("type")),
        ("Data", ALWAYS, lambda obj: len(get_map(obj, "data"))),
        AGE_COLUMN,
    ],
    "serviceaccounts": [NAME_COLUMN, AGE_COLUMN],
    "persistentvolumeclaims": [
        NAME_COLUMN,
        ("Status", ALWAYS, _format_volume_phase),
        ("Volume", ALWAYS, _make_field_cell("spec", "volumeName")),
        ("Capacity", ALWAYS, _format_claim_capacity),
        ("Access Modes", ALWAYS, _format_access_modes),
        ("StorageClass", ALWAYS, _make_field_cell("spec", "storageClassName")),
        ("VolumeAttributesClass", ALWAYS, lambda _: UNSET),
        AGE_COLUMN,
        ("VolumeMode", WIDE, _make_field_cell("spec", "volumeMode", default=UNSET)),
    ],
    "persistentvolumes": [
        NAME_COLUMN,
        ("Capacity", ALWAYS, _make_field_cell("spec", "capacity", "storage", default="0")),
        ("Access Modes", ALWAYS, _format_access_modes),
        ("Reclaim Policy", ALWAYS, _make_field_cell("spec", "persistentVolumeReclaimPolicy")),
        ("Status", ALWAYS, _format_volume_phase),
        ("Claim", ALWAYS, _format_claim_ref),
        ("StorageClass", ALWAYS, _make_field_cell("spec", "storageClassName")),
        ("VolumeAttributesClass", ALWAYS, lambda _: UNSET),
        ("Reason", ALWAYS, _make_field_cell("status", "reason")),
        AGE_COLUMN,
        ("VolumeMode", WIDE, _make_field_cell("spec", "volumeMode", default=UNSET)),
    ],
    "statefulsets.apps": [
        NAME_COLUMN,
        ("Ready", ALWAYS, _make_ratio_cell("readyReplicas", _get_replicas)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
    ],
    "deployments.apps": [
        NAME_COLUMN,
        ("Ready", ALWAYS, _make_ratio_cell("readyReplicas", _get_replicas)),
        ("Up-to-date", ALWAYS, _make_field_cell("status", "updatedReplicas", default=0)),
        ("Available", ALWAYS, _make_field_cell("status", "availableReplicas", default=0)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        ("Selector", WIDE, lambda obj: _format_spec_selector(obj) if get_map(obj, "spec").get("selector") else ""),
    ],
    "replicasets.apps": [
        NAME_COLUMN,
        ("Desired", ALWAYS, _get_replicas),
        ("Current", ALWAYS, _make_field_cell("status", "replicas", default=0)),
        ("Ready", ALWAYS, _make_field_cell("status", "readyReplicas", default=0)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        SELECTOR_COLUMN,
    ],
    "daemonsets.apps": [
        NAME_COLUMN,
        ("Desired", ALWAYS, _make_field_cell("status", "desiredNumberScheduled", default=0)),
        ("Current", ALWAYS, _make_field_cell("status", "currentNumberScheduled", default=0)),
        ("Ready", ALWAYS, _make_field_cell("status", "numberReady", default=0)),
        ("Up-to-date", ALWAYS, _make_field_cell("status", "updatedNumberScheduled", default=0)),
        ("Available", ALWAYS, _make_field_cell("status", "numberAvailable", default=0)),
        (
            "Node Selector",
            ALWAYS,
            lambda obj: format_selector(get_map(obj, "spec", "template", "spec", "nodeSelector")),
        ),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        SELECTOR_COLUMN,
    ],
    "controllerrevisions.apps": [
        NAME_COLUMN,
        ("Controller", ALWAYS, _format_controller),
        ("Revision", ALWAYS, _make_field_cell("revision", default=0)),
        AGE_COLUMN,
    ],
    "poddisruptionbudgets.policy": [
        NAME_COLUMN,
        ("Min Available", ALWAYS, _make_pdb_limit_cell("minAvailable")),
        ("Max Unavailable", ALWAYS, _make_pdb_limit_cell("maxUnavailable")),
        ("Allowed Disruptions", ALWAYS, _make_field_cell("status", "disruptionsAllowed", default=0)),
        AGE_COLUMN,
    ],
    "leases.coordination.k8s.io": [
        NAME_COLUMN,
        ("Holder", ALWAYS, _make_field_cell("spec", "holderIdentity")),
        AGE_COLUMN,
    ],
    "endpointslices.discovery.k8s.io": [
        NAME_COLUMN,
        ("AddressType", ALWAYS, _make_field_cell("addressType")),
        ("Ports", ALWAYS, _format_slice_ports),
        ("Endpoints", ALWAYS, _format_slice_addresses),
        AGE_COLUMN,
    ],
    "storageclasses.storage.k8s.io": [
        NAME_COLUMN,
        ("Provisioner", ALWAYS, _make_field_cell("provisioner")),
        ("ReclaimPolicy", ALWAYS, _make_field_cell("reclaimPolicy", default="Delete")),
        ("VolumeBindingMode", ALWAYS, _make_field_cell("volumeBindingMode", default="Immediate")),
        ("AllowVolumeExpansion", ALWAYS, lambda obj: bool(obj.get("allowVolumeExpansion"))),
        AGE_COLUMN,
    ],
}
