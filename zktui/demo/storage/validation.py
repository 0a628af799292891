"""Validation of objects (422), limited to the errors that users of the demo cluster can run into."""

import json
import re

from zktui.demo.storage import schema
from zktui.demo.storage.errors import ApiError, FieldCause, forbid_field, new_bad_request, new_conflict, new_invalid
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.selectors import matches_selector
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map

_DNS_SUBDOMAIN_PATTERN = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*")
_DNS_SUBDOMAIN_MESSAGE = (
    "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must "
    "start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is "
    "'[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')"
)
_DNS_LABEL_PATTERN = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?")
_DNS_LABEL_MESSAGE = (
    "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with "
    "an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is "
    "'[a-z0-9]([-a-z0-9]*[a-z0-9])?')"
)
_PERCENT_PATTERN = re.compile(r"[0-9]+%")
_PERCENT_MESSAGE = (
    "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for "
    "validation is '[0-9]+%')"
)
_IMMUTABLE_STATEFUL_SET_FIELDS = ("selector", "volumeClaimTemplates", "serviceName", "podManagementPolicy")
_POD_UPDATE_MESSAGE = (
    "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
    "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
    "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"
)
_WORKLOAD_RESOURCES = frozenset({"statefulsets", "deployments", "replicasets", "daemonsets"})


def check_shape(obj: JsonObject) -> None:
    """Raise a 400 if metadata, spec or status is not an object, as decoding into a Go type does."""
    for field in ("metadata", "spec", "status"):
        name = type(obj.get(field)).__name__
        if name not in ("dict", "NoneType"):
            json_type = {"str": "string", "bool": "bool", "list": "array"}.get(name, "number")
            kind = obj.get("kind", "Object")
            raise new_bad_request(f"json: cannot unmarshal {json_type} into Go struct field {kind}.{field}")


def check_identity(resource: Resource, metadata: JsonObject, current: JsonObject) -> None:
    """Reject a patch that changes the object's identity: a 409 for the resourceVersion, then a 422 for the UID."""
    current_meta = current["metadata"]
    version = metadata.get("resourceVersion")
    if version and version != current_meta["resourceVersion"]:
        raise new_conflict(resource.key, current_meta["name"])
    if metadata.get("uid") != current_meta["uid"]:
        uid = metadata.get("uid") or ""
        message = f'Invalid value: "{uid}": field is immutable'
        raise new_invalid(resource.group_kind, current_meta["name"], [("metadata.uid", "FieldValueInvalid", message)])


def _build_required_cause(field: str, message: str = "Required value") -> FieldCause:
    return field, "FieldValueRequired", message


def _raise_if_invalid(resource: Resource, obj: JsonObject, causes: list[FieldCause]) -> None:
    if causes:
        raise _build_invalid_error(resource, obj, causes)


def _build_invalid_error(resource: Resource, obj: JsonObject, causes: list[FieldCause]) -> ApiError:
    return new_invalid(resource.group_kind, obj["metadata"].get("name", ""), causes)


def validate_create(resource: Resource, obj: JsonObject) -> None:
    """Raise a 422 for an object that cannot be created."""
    metadata = obj["metadata"]
    name = metadata.get("name", "")
    causes: list[FieldCause] = []
    if not name:
        causes.append(_build_required_cause("metadata.name", "Required value: name or generateName is required"))
    elif not isinstance(name, str) or not _DNS_SUBDOMAIN_PATTERN.fullmatch(name) or len(name) > 253:
        causes.append(("metadata.name", "FieldValueInvalid", f'Invalid value: "{name}": {_DNS_SUBDOMAIN_MESSAGE}'))

    spec = get_map(obj, "spec")
    if resource.plural in _WORKLOAD_RESOURCES:
        causes += _validate_selector(spec)
    if resource.key == "pods" and not spec.get("containers"):
        causes.append(_build_required_cause("spec.containers"))
    if resource.key == "poddisruptionbudgets.policy":
        causes += _validate_pdb_spec(spec)
    if resource.key == "leases.coordination.k8s.io":
        causes += _validate_lease_spec(spec)
    _raise_if_invalid(resource, obj, causes + _validate_schema(resource, obj, causes))


def _validate_schema(resource: Resource, obj: JsonObject, reported: list[FieldCause]) -> list[FieldCause]:
    """Return the causes from the schema and from the pod spec. Schema causes for `reported` fields are omitted."""
    reported_fields = {field for field, _, _ in reported}
    causes = [
        cause
        for cause in schema.find_field_errors(obj, schema.get_resource_type(resource))
        if cause[0] not in reported_fields
    ]

    spec = get_map(obj, "spec")
    claims = {get_map(claim, "metadata").get("name", "") for claim in get_list(spec, "volumeClaimTemplates")}
    if resource.plural in _WORKLOAD_RESOURCES:
        causes += _validate_pod_spec(get_map(spec, "template", "spec"), "spec.template.spec", claims)
    elif resource.plural == "pods":
        causes += _validate_pod_spec(spec, "spec", claims)
    return causes


def _validate_pod_spec(spec: JsonObject, path: str, claims: set[str]) -> list[FieldCause]:
    """Check that volume and container names are unique DNS labels, and that each mount names an existing volume."""
    causes: list[FieldCause] = []
    for field in ("volumes", "containers"):
        names = [str(part.get("name") or "") for part in get_list(spec, field)]
        for index, name in enumerate(names):
            field_path = f"{path}.{field}[{index}].name"
            if name and not (_DNS_LABEL_PATTERN.fullmatch(name) and len(name) <= 63):
                causes.append((field_path, "FieldValueInvalid", f'Invalid value: "{name}": {_DNS_LABEL_MESSAGE}'))
            elif name in names[:index]:
                causes.append((field_path, "FieldValueDuplicate", f'Duplicate value: "{name}"'))

    volumes = get_list(spec, "volumes")
    for index, volume in enumerate(volumes):
        if volume.get("configMap") is not None and not volume["configMap"].get("name"):
            causes.append(_build_required_cause(f"{path}.volumes[{index}].configMap.name"))

    volume_names = claims | {volume.get("name") for volume in volumes}
    for index, container in enumerate(get_list(spec, "containers")):
        for mount_index, mount in enumerate(get_list(container, "volumeMounts")):
            if mount.get("name") not in volume_names:
                field_path = f"{path}.containers[{index}].volumeMounts[{mount_index}].name"
                causes.append((field_path, "FieldValueNotFound", f'Not found: "{mount.get("name", "")}"'))
    return causes


def _validate_lease_spec(spec: JsonObject) -> list[FieldCause]:
    seconds = spec.get("leaseDurationSeconds")
    if seconds is None or seconds > 0:
        return []
    return [("spec.leaseDurationSeconds", "FieldValueInvalid", f"Invalid value: {seconds}: must be greater than 0")]


def _validate_selector(spec: JsonObject) -> list[FieldCause]:
    selector = spec.get("selector")
    template = get_map(spec, "template")
    if not selector:
        return [_build_required_cause("spec.selector")]
    labels = get_map(get_map(template, "metadata"), "labels")
    if not matches_selector(selector, labels):
        message = f"Invalid value: {_to_json(labels)}: `selector` does not match template `labels`"
        return [("spec.template.metadata.labels", "FieldValueInvalid", message)]
    if not get_map(template, "spec").get("containers"):
        return [_build_required_cause("spec.template.spec.containers")]
    return []


def _validate_pdb_spec(spec: JsonObject) -> list[FieldCause]:
    if spec.get("minAvailable") is not None and spec.get("maxUnavailable") is not None:
        go_struct = {
            "MinAvailable": spec["minAvailable"],
            "Selector": spec.get("selector"),
            "MaxUnavailable": spec["maxUnavailable"],
            "UnhealthyPodEvictionPolicy": spec.get("unhealthyPodEvictionPolicy"),
        }
        message = f"Invalid value: {_to_json(go_struct)}: minAvailable and maxUnavailable cannot be both set"
        return [("spec", "FieldValueInvalid", message)]

    for field in ("minAvailable", "maxUnavailable"):
        value = spec.get(field)
        if isinstance(value, str) and not _PERCENT_PATTERN.fullmatch(value):
            return [(f"spec.{field}", "FieldValueInvalid", f'Invalid value: "{value}": {_PERCENT_MESSAGE}')]

    policy = spec.get("unhealthyPodEvictionPolicy")
    if policy not in (None, "IfHealthyBudget", "AlwaysAllow"):
        message = f'Unsupported value: "{policy}": supported values: "AlwaysAllow", "IfHealthyBudget"'
        return [("spec.unhealthyPodEvictionPolicy", "FieldValueNotSupported", message)]
    return []


def validate_update(resource: Resource, obj: JsonObject, old: JsonObject) -> None:
    """Raise a 422 for an update that is invalid or changes an immutable field."""
    spec = get_map(obj, "spec")
    old_spec = get_map(old, "spec")
    causes: list[FieldCause] = []
    if resource.key == "statefulsets.apps":
        changed = [field for field in _IMMUTABLE_STATEFUL_SET_FIELDS if spec.get(field) != old_spec.get(field)]
        causes += [
            (f"spec.{field}", "FieldValueInvalid", f"Invalid value: {_to_json(spec.get(field))}: field is immutable")
            for field in changed
        ]
    if resource.key == "pods":
        bound_spec = {**old_spec, **_get_binding_change(spec, old_spec)}
        if _strip_mutable_fields(spec) != _strip_mutable_fields(bound_spec):
            causes.append(forbid_field("spec", _POD_UPDATE_MESSAGE))
    if resource.key == "poddisruptionbudgets.policy":
        causes += _validate_pdb_spec(spec)
    _raise_if_invalid(resource, obj, causes + _validate_schema(resource, obj, causes))


def _to_json(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def _get_binding_change(spec: JsonObject, old_spec: JsonObject) -> JsonObject:
    """Return the nodeName that an update assigns to an unscheduled pod, which is how the demo's scheduler binds."""
    return {} if old_spec.get("nodeName") or "nodeName" not in spec else {"nodeName": spec["nodeName"]}


def _strip_mutable_fields(spec: JsonObject) -> JsonObject:
    mutable = ("activeDeadlineSeconds", "tolerations", "terminationGracePeriodSeconds")
    immutable = {key: value for key, value in spec.items() if key not in mutable}
    for field in ("containers", "initContainers"):
        if field in immutable:
            immutable[field] = [{**container, "image": ""} for container in get_list(immutable, field)]
    return immutable
