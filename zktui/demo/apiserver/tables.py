"""Server-side printing for `kubectl get`: converts objects to the rows of a `meta.k8s.io/v1` Table.

A column is a tuple of name, priority and cell function. Columns of priority 1 appear with `-o wide`. Names, order and
contents match Kubernetes' printers.
"""

from __future__ import annotations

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
from zktui.demo.storage.unstructured import JsonObject, get_labels, get_list, get_map, get_meta

CellFunc = Callable[[JsonObject], Any]
Column = tuple[str, int, CellFunc]
NONE = "<none>"
UNSET = "<unset>"
UNKNOWN = "<unknown>"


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
    rows = [
        {"cells": [cell(obj) for _, _, cell in columns], **_build_row_object(obj, include_object)} for obj in objects
    ]
    definitions = [_build_column_definition(resource, *column[:2]) for column in columns] if with_header else None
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


def _build_column_definition(resource: Resource, name: str, priority: int) -> JsonObject:
    column_type = "integer" if name in INTEGER_COLUMNS.get(resource.key, ()) else "string"
    column_format = "name" if name == "Name" else ""
    return {"name": name, "type": column_type, "format": column_format, "description": "", "priority": priority}


def _build_row_object(obj: JsonObject, include_object: str) -> JsonObject:
    if include_object == "None":
        return {"object": None}
    return {"object": obj if include_object == "Object" else to_partial_metadata(obj)}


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
    return lambda obj: f"{get_map(obj, 'status').get(status_field) or 0}/{get_desired(obj)}"


_get_replicas = _make_field_cell("spec", "replicas", default=0)


def _format_pod_ready(obj: JsonObject) -> str:
    statuses = get_container_statuses(obj)
    return f"{sum(bool(entry.get('ready')) for entry in statuses)}/{len(get_list(obj, 'spec', 'containers'))}"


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
    return "Terminating" if get_meta(obj).get("deletionTimestamp") else get_map(obj, "status").get("phase", "")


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
    addresses = [
        f"{address['ip']}:{port['port']}"
        for subset in get_list(obj, "subsets")
        for port in get_list(subset, "ports")
        for address in get_list(subset, "addresses")
    ]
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


NAME_COLUMN: Column = ("Name", 0, _format_name)
AGE_COLUMN: Column = ("Age", 0, _format_creation_age)
DEFAULT_COLUMNS: list[Column] = [NAME_COLUMN, ("Created At", 0, _make_field_cell("metadata", "creationTimestamp"))]
WORKLOAD_COLUMNS: list[Column] = [("Containers", 1, _format_container_names), ("Images", 1, _format_images)]
SELECTOR_COLUMN: Column = ("Selector", 1, _format_spec_selector)

INTEGER_COLUMNS = {
    "daemonsets.apps": ("Desired", "Current", "Ready", "Up-to-date", "Available"),
    "replicasets.apps": ("Desired", "Current", "Ready"),
    "poddisruptionbudgets.policy": ("Allowed Disruptions",),
}
"""The columns that are declared as integers. Other columns may hold numbers too."""

COLUMNS: dict[str, list[Column]] = {
    "pods": [
        NAME_COLUMN,
        ("Ready", 0, _format_pod_ready),
        ("Status", 0, format_pod_status),
        ("Restarts", 0, format_pod_restarts),
        AGE_COLUMN,
        ("IP", 1, _make_field_cell("status", "podIP", default=NONE)),
        ("Node", 1, _make_field_cell("spec", "nodeName", default=NONE)),
        ("Nominated Node", 1, _make_field_cell("status", "nominatedNodeName", default=NONE)),
        ("Readiness Gates", 1, format_readiness_gates),
    ],
    "nodes": [
        NAME_COLUMN,
        ("Status", 0, _format_node_status),
        ("Roles", 0, _format_node_roles),
        AGE_COLUMN,
        ("Version", 0, _make_field_cell("status", "nodeInfo", "kubeletVersion")),
        ("Internal-IP", 1, _make_address_cell("InternalIP")),
        ("External-IP", 1, _make_address_cell("ExternalIP")),
        ("OS-Image", 1, _make_field_cell("status", "nodeInfo", "osImage", default=UNKNOWN)),
        ("Kernel-Version", 1, _make_field_cell("status", "nodeInfo", "kernelVersion", default=UNKNOWN)),
        ("Container-Runtime", 1, _make_field_cell("status", "nodeInfo", "containerRuntimeVersion", default=UNKNOWN)),
    ],
    "namespaces": [NAME_COLUMN, ("Status", 0, _make_field_cell("status", "phase")), AGE_COLUMN],
    "services": [
        NAME_COLUMN,
        ("Type", 0, _make_field_cell("spec", "type")),
        ("Cluster-IP", 0, _make_field_cell("spec", "clusterIP", default=NONE)),
        ("External-IP", 0, lambda obj: NONE if get_map(obj, "spec").get("type") else UNKNOWN),
        ("Port(s)", 0, _format_service_ports),
        AGE_COLUMN,
        SELECTOR_COLUMN,
    ],
    "endpoints": [NAME_COLUMN, ("Endpoints", 0, _format_endpoints), AGE_COLUMN],
    "events": [
        ("Last Seen", 0, _format_last_seen),
        ("Type", 0, _make_field_cell("type")),
        ("Reason", 0, _make_field_cell("reason")),
        ("Object", 0, _format_involved_object),
        ("Subobject", 1, _make_field_cell("involvedObject", "fieldPath")),
        ("Source", 1, _format_event_source),
        ("Message", 0, lambda obj: str(obj.get("message", "")).strip()),
        ("First Seen", 1, lambda obj: format_age(obj.get("firstTimestamp") or obj.get("eventTime"))),
        ("Count", 1, lambda obj: obj.get("count", 1)),
        ("Name", 1, _format_name),
    ],
    "configmaps": [
        NAME_COLUMN,
        ("Data", 0, lambda obj: len(get_map(obj, "data")) + len(get_map(obj, "binaryData"))),
        AGE_COLUMN,
    ],
    "secrets": [
        NAME_COLUMN,
        ("Type", 0, _make_field_cell("type")),
        ("Data", 0, lambda obj: len(get_map(obj, "data"))),
        AGE_COLUMN,
    ],
    "serviceaccounts": [NAME_COLUMN, AGE_COLUMN],
    "persistentvolumeclaims": [
        NAME_COLUMN,
        ("Status", 0, _format_volume_phase),
        ("Volume", 0, _make_field_cell("spec", "volumeName")),
        ("Capacity", 0, _format_claim_capacity),
        ("Access Modes", 0, _format_access_modes),
        ("StorageClass", 0, _make_field_cell("spec", "storageClassName")),
        ("VolumeAttributesClass", 0, lambda _: UNSET),
        AGE_COLUMN,
        ("VolumeMode", 1, _make_field_cell("spec", "volumeMode", default=UNSET)),
    ],
    "persistentvolumes": [
        NAME_COLUMN,
        ("Capacity", 0, _make_field_cell("spec", "capacity", "storage", default="0")),
        ("Access Modes", 0, _format_access_modes),
        ("Reclaim Policy", 0, _make_field_cell("spec", "persistentVolumeReclaimPolicy")),
        ("Status", 0, _format_volume_phase),
        ("Claim", 0, _format_claim_ref),
        ("StorageClass", 0, _make_field_cell("spec", "storageClassName")),
        ("VolumeAttributesClass", 0, lambda _: UNSET),
        ("Reason", 0, _make_field_cell("status", "reason")),
        AGE_COLUMN,
        ("VolumeMode", 1, _make_field_cell("spec", "volumeMode", default=UNSET)),
    ],
    "statefulsets.apps": [
        NAME_COLUMN,
        ("Ready", 0, _make_ratio_cell("readyReplicas", _get_replicas)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
    ],
    "deployments.apps": [
        NAME_COLUMN,
        ("Ready", 0, _make_ratio_cell("readyReplicas", _get_replicas)),
        ("Up-to-date", 0, _make_field_cell("status", "updatedReplicas", default=0)),
        ("Available", 0, _make_field_cell("status", "availableReplicas", default=0)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        ("Selector", 1, lambda obj: _format_spec_selector(obj) if get_map(obj, "spec").get("selector") else ""),
    ],
    "replicasets.apps": [
        NAME_COLUMN,
        ("Desired", 0, _get_replicas),
        ("Current", 0, _make_field_cell("status", "replicas", default=0)),
        ("Ready", 0, _make_field_cell("status", "readyReplicas", default=0)),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        SELECTOR_COLUMN,
    ],
    "daemonsets.apps": [
        NAME_COLUMN,
        ("Desired", 0, _make_field_cell("status", "desiredNumberScheduled", default=0)),
        ("Current", 0, _make_field_cell("status", "currentNumberScheduled", default=0)),
        ("Ready", 0, _make_field_cell("status", "numberReady", default=0)),
        ("Up-to-date", 0, _make_field_cell("status", "updatedNumberScheduled", default=0)),
        ("Available", 0, _make_field_cell("status", "numberAvailable", default=0)),
        ("Node Selector", 0, lambda obj: format_selector(get_map(obj, "spec", "template", "spec", "nodeSelector"))),
        AGE_COLUMN,
        *WORKLOAD_COLUMNS,
        SELECTOR_COLUMN,
    ],
    "controllerrevisions.apps": [
        NAME_COLUMN,
        ("Controller", 0, _format_controller),
        ("Revision", 0, _make_field_cell("revision", default=0)),
        AGE_COLUMN,
    ],
    "poddisruptionbudgets.policy": [
        NAME_COLUMN,
        ("Min Available", 0, _make_pdb_limit_cell("minAvailable")),
        ("Max Unavailable", 0, _make_pdb_limit_cell("maxUnavailable")),
        ("Allowed Disruptions", 0, _make_field_cell("status", "disruptionsAllowed", default=0)),
        AGE_COLUMN,
    ],
    "leases.coordination.k8s.io": [NAME_COLUMN, ("Holder", 0, _make_field_cell("spec", "holderIdentity")), AGE_COLUMN],
    "endpointslices.discovery.k8s.io": [
        NAME_COLUMN,
        ("AddressType", 0, _make_field_cell("addressType")),
        ("Ports", 0, _format_slice_ports),
        ("Endpoints", 0, _format_slice_addresses),
        AGE_COLUMN,
    ],
    "storageclasses.storage.k8s.io": [
        NAME_COLUMN,
        ("Provisioner", 0, _make_field_cell("provisioner")),
        ("ReclaimPolicy", 0, _make_field_cell("reclaimPolicy", default="Delete")),
        ("VolumeBindingMode", 0, _make_field_cell("volumeBindingMode", default="Immediate")),
        ("AllowVolumeExpansion", 0, lambda obj: bool(obj.get("allowVolumeExpansion"))),
        AGE_COLUMN,
    ],
}
