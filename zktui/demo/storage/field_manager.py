"""Field ownership (`metadata.managedFields`) and server-side apply.

The rules are those of Kubernetes' field managers. A manager owns the fields that it changed (operation Update) or that
its configuration specifies (Apply). Applying a different value to another manager's field is a conflict, unless forced.
A field that a manager no longer applies is removed, unless another manager owns it. The status has its own managers.
"""

import copy
import json
from collections.abc import Iterable
from typing import Any, NamedTuple

from zktui.demo.storage import schema
from zktui.demo.storage.errors import ApiError
from zktui.demo.storage.field_sets import (
    DuplicateKeyError,
    FieldPath,
    flatten_fields,
    format_field_path,
    from_fields_v1,
    merge,
    remove_paths,
    to_fields_v1,
    with_parents,
)
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.times import format_now
from zktui.demo.storage.unstructured import JsonObject, get_list, get_map, get_meta, get_name, get_namespace

UNMANAGED_PATHS = frozenset(
    {
        ("f:apiVersion",),
        ("f:kind",),
        ("f:metadata",),
        *(
            ("f:metadata", f"f:{name}")
            for name in (
                *("name", "namespace", "uid", "generation", "resourceVersion", "creationTimestamp", "managedFields"),
                *("deletionTimestamp", "deletionGracePeriodSeconds", "selfLink"),
            )
        ),
    }
)
"""The fields that no manager owns."""


class FieldManager(NamedTuple):
    """The identity of a managedFields entry. `operation` is Update or Apply."""

    name: str
    operation: str = "Update"
    subresource: str = ""


KUBECTL_MANAGER = "kubectl"
"""The only manager that takes over the fields in the annotation of a client-side apply."""
LAST_APPLIED_ANNOTATION = "kubectl.kubernetes.io/last-applied-configuration"

BEFORE_FIRST_APPLY_MANAGER = FieldManager("before-first-apply")
"""The manager that is given the existing fields of an unmanaged object on its first apply."""

type ManagedFields = dict[FieldManager, set[FieldPath]]


def decode_managed_fields(obj: JsonObject) -> ManagedFields:
    """Return the field paths that each manager owns, from the object's managedFields."""
    return {
        _parse_manager(entry): from_fields_v1(entry.get("fieldsV1") or {})
        for entry in get_list(obj, "metadata", "managedFields")
    }


def _parse_manager(entry: JsonObject) -> FieldManager:
    return FieldManager(entry.get("manager", ""), entry.get("operation", "Update"), entry.get("subresource", ""))


def track_update(resource: Resource, updated: JsonObject, current: JsonObject | None, manager: FieldManager) -> None:
    """Update the managedFields of `updated` for a write by `manager`. Do nothing if no field has changed."""
    type_def = schema.get_resource_type(resource)
    managed = decode_managed_fields(updated)
    changed, removed = _diff_fields(type_def, current or {}, updated, manager)
    if not changed and not removed:
        return
    for other in managed.keys() - {manager}:
        managed[other] = managed[other] - changed - removed
    managed[manager] = (managed.get(manager, set()) - removed) | changed
    _encode_managed_fields(resource, updated, before=current or {}, managed=managed, touched={manager})


def _diff_fields(
    type_def: schema.SchemaType, old: JsonObject, new: JsonObject, manager: FieldManager
) -> tuple[set[FieldPath], set[FieldPath]]:
    """Return the added or changed paths and the removed paths, limited to those that this manager can write."""
    before = flatten_fields(old, type_def)
    after = flatten_fields(new, type_def)
    changed = {path for path, value in after.items() if path not in before or before[path] != value}
    return _filter_writable(changed, manager), _filter_writable(before.keys() - after.keys(), manager)


def _filter_writable(paths: Iterable[FieldPath], manager: FieldManager) -> set[FieldPath]:
    """Return the paths that the manager can own: only the status for the status subresource, and otherwise the rest."""
    is_status = manager.subresource == "status"
    return {
        path
        for path in paths
        if path not in UNMANAGED_PATHS
        and path[:2] != ("f:metadata", "f:managedFields")
        and (path[0] == "f:status") == is_status
    }


def apply_config(
    resource: Resource, live: JsonObject | None, config: JsonObject, manager: FieldManager, *, force: bool
) -> JsonObject:
    """Return `live` with the configuration applied. `live` is None for a new object.

    Raise a 409 for a conflict, unless `force` is set.
    """
    type_def = schema.get_resource_type(resource)
    before = live or {}
    managed = decode_managed_fields(before)
    if live is not None and not managed:
        live_fields = flatten_fields(live, type_def)
        managed[BEFORE_FIRST_APPLY_MANAGER] = _filter_writable(live_fields, BEFORE_FIRST_APPLY_MANAGER)

    try:
        merged = merge(before, config, type_def)
    except DuplicateKeyError as exc:
        raise _build_typed_patch_error(resource, config, str(exc)) from exc
    previously_owned = managed.get(manager, set[FieldPath]())
    managed[manager] = _filter_writable(flatten_fields(config, type_def), manager)
    still_owned = set[FieldPath]().union(*managed.values())
    unowned = with_parents(previously_owned) - with_parents(still_owned)
    merged = remove_paths(merged, unowned, type_def)

    changed, removed = _diff_fields(type_def, before, merged, manager)
    allowed = _find_client_side_fields(resource, before) if manager.name == KUBECTL_MANAGER else set[FieldPath]()
    conflicts = _find_conflicts(managed, manager, changed - allowed)
    if conflicts and not force:
        raise _build_conflict_error(resource, conflicts)
    for other in managed.keys() - {manager}:
        managed[other] = managed[other] - changed - removed

    if manager.name == KUBECTL_MANAGER:
        _update_last_applied(merged, config)
    touched = {manager} if changed or removed or managed[manager] != previously_owned else set[FieldManager]()
    _encode_managed_fields(resource, merged, before=before, managed=managed, touched=touched)
    return merged


def _find_conflicts(managed: ManagedFields, manager: FieldManager, changed: set[FieldPath]) -> ManagedFields:
    """Return the changed paths that other managers own, by manager."""
    return {other: owned & changed for other, owned in managed.items() if other != manager and owned & changed}


def _update_last_applied(obj: JsonObject, config: JsonObject) -> None:
    """Write the configuration into the annotation of a client-side apply, if the object has it."""
    annotations = get_map(obj, "metadata", "annotations")
    if LAST_APPLIED_ANNOTATION in annotations:
        text = json.dumps(config, separators=(",", ":")) + "\n"
        obj["metadata"] = {**obj["metadata"], "annotations": {**annotations, LAST_APPLIED_ANNOTATION: text}}


def _find_client_side_fields(resource: Resource, live: JsonObject) -> set[FieldPath]:
    """Return the fields that a client-side apply set and that are unchanged since.

    `kubectl apply --server-side` takes these over without a conflict.
    """
    try:
        config = json.loads(get_map(live, "metadata", "annotations").get(LAST_APPLIED_ANNOTATION) or "{}")
        if config.get("apiVersion") != resource.api_version:
            return set()
        type_def = schema.get_resource_type(resource)
        applied = flatten_fields(config, type_def)
        current = flatten_fields(live, type_def)
    except ValueError, AttributeError, TypeError:
        return set()  # the annotation may hold anything
    return {path for path, value in applied.items() if path in current and current[path] == value}


def _build_typed_patch_error(resource: Resource, config: JsonObject, reason: str) -> ApiError:
    group_version = f"{resource.group}/{resource.version}" if resource.group else f"/{resource.version}"
    subject = f"{get_namespace(config)}/{get_name(config)}; {group_version}, Kind={resource.kind}"
    return ApiError(500, reason="", message=f"failed to create typed patch object ({subject}): {reason}")


def build_undeclared_field_error(resource: Resource, config: JsonObject, path: str) -> ApiError:
    """Return the 500 for a configuration that sets a field which the kind does not have."""
    return _build_typed_patch_error(resource, config, f".{path}: field not declared in schema")


def _encode_managed_fields(
    resource: Resource, obj: JsonObject, before: JsonObject, managed: ManagedFields, touched: set[FieldManager]
) -> None:
    """Write managedFields into the object. The entries of the `touched` managers get the current time."""
    timestamps = {_parse_manager(entry): entry.get("time") for entry in get_list(before, "metadata", "managedFields")}
    timestamps |= {_parse_manager(entry): entry.get("time") for entry in get_list(obj, "metadata", "managedFields")}

    entries: list[JsonObject] = []
    for manager, paths in managed.items():
        if not paths:
            continue
        timestamp = format_now() if manager in touched else timestamps.get(manager)
        entry: JsonObject = {
            "manager": manager.name,
            "operation": manager.operation,
            "apiVersion": resource.api_version,
            **({"time": timestamp} if timestamp else {}),
            "fieldsType": "FieldsV1",
            "fieldsV1": to_fields_v1(paths),
        }
        if manager.subresource:
            entry["subresource"] = manager.subresource
        entries.append(entry)

    metadata = {**get_map(obj, "metadata"), "managedFields": sorted(entries, key=_rank_entry)}
    if not entries:
        del metadata["managedFields"]
    obj["metadata"] = metadata


def _rank_entry(entry: JsonObject) -> tuple[Any, ...]:
    """Return a sort key that puts Apply entries first, and then orders by time and manager."""
    return entry["operation"] != "Apply", entry.get("time") or "", entry["manager"]


def inherit_managed_fields(updated: JsonObject, current: JsonObject) -> None:
    """Give `updated` the stored managedFields, unless it has its own or clears them with `[]` or `[{}]`."""
    submitted = get_map(updated, "metadata").get("managedFields")
    stored = get_map(current, "metadata").get("managedFields")
    if submitted in ([{}], []):
        updated["metadata"].pop("managedFields")  # the client asks to reset the ownership
    elif not submitted and stored:
        updated["metadata"]["managedFields"] = copy.deepcopy(stored)


def equals_ignoring_timestamps(updated: JsonObject, current: JsonObject) -> bool:
    """Return whether the objects are equal apart from the timestamps in managedFields."""
    if {**updated, "metadata": None} != {**current, "metadata": None}:
        return False
    return _strip_timestamps(get_meta(updated)) == _strip_timestamps(get_meta(current))


def _strip_timestamps(metadata: JsonObject) -> JsonObject:
    entries = [{**entry, "time": None} for entry in metadata.get("managedFields") or ()]
    return {**metadata, "managedFields": sorted(entries, key=_rank_entry)}


def _build_conflict_error(resource: Resource, conflicts: ManagedFields) -> ApiError:
    """Return a 409 with one cause per conflicting field, and the message of a real API server."""
    lines: list[str] = []
    causes: list[JsonObject] = []
    for manager in sorted(conflicts):
        manager_label = _format_manager(manager, resource)
        lines.append(f"conflicts with {manager_label}:")
        for path in sorted(conflicts[manager]):
            field = format_field_path(path)
            message = f"conflict with {manager_label}"
            lines.append(f"- {field}")
            causes.append({"reason": "FieldManagerConflict", "message": message, "field": field})

    summary = f"{len(causes)} conflicts: " + "\n".join(lines)
    if len(causes) == 1:
        summary = f"1 conflict: {causes[0]['message']}: {causes[0]['field']}"
    return ApiError(409, "Conflict", f"Apply failed with {summary}", {"causes": causes})


def _format_manager(manager: FieldManager, resource: Resource) -> str:
    label = json.dumps(manager.name) + (f' with subresource "{manager.subresource}"' if manager.subresource else "")
    return label if manager.operation == "Apply" else f"{label} using {resource.api_version}"
