"""The create, update, patch and apply verbs, which decode and check a request's body before storing it."""

import json
from dataclasses import dataclass, replace
from typing import Any, cast

from zktui.demo.apiserver.request_info import RequestInfo, decode_as, drop_nulls
from zktui.demo.apiserver.tables import format_selector
from zktui.demo.storage import errors, schema
from zktui.demo.storage.field_manager import FieldManager, build_undeclared_field_error
from zktui.demo.storage.patch import APPLY_PATCH, apply_patch
from zktui.demo.storage.resources import RESOURCES_BY_KIND
from zktui.demo.storage.store import ObjectStore, deep_copy
from zktui.demo.storage.unstructured import JsonObject, get_map, get_meta

LEASE_RESOURCE = "leases.coordination.k8s.io"
"""An update of a Lease creates it if it is missing, and must otherwise specify the resourceVersion."""

PATCH_OPTIONS_KIND = "PatchOptions.meta.k8s.io"


@dataclass(frozen=True)
class WriteResult:
    """The HTTP status of a write, the stored object, and the decoder's warnings about the body."""

    code: int
    obj: JsonObject
    warnings: list[str]


def get_field_manager(info: RequestInfo) -> FieldManager:
    """Return the request's field manager: the query's fieldManager, or else the product name in the User-Agent."""
    name = info.query.get("fieldManager") or info.user_agent.partition("/")[0]
    return FieldManager(name, subresource=info.subresource)


def parse_field_validation(info: RequestInfo) -> str:
    """Return the query's fieldValidation: Ignore, Warn (the default) or Strict. Raise a 422 for any other value."""
    directive = info.query.get("fieldValidation") or "Warn"
    if directive not in ("Ignore", "Warn", "Strict"):
        options_kind = {"create": "CreateOptions", "update": "UpdateOptions"}.get(info.verb, "PatchOptions")
        message = f'Unsupported value: "{directive}": supported values: "Ignore", "Strict", "Warn"'
        raise errors.new_invalid(
            f"{options_kind}.meta.k8s.io", name="", causes=[("fieldValidation", "FieldValueNotSupported", message)]
        )
    return directive


class ResourceWriter:
    """Implements the write verbs on one store."""

    def __init__(self, store: ObjectStore) -> None:
        self._store = store

    def create(self, info: RequestInfo, body: Any) -> WriteResult:
        decoded, warnings = _decode_body(info, body)
        if get_meta(decoded).get("resourceVersion"):
            raise errors.ApiError(500, reason="", message="resourceVersion should not be set on objects to be created")
        if info.resource.has_status:
            decoded.pop("status", None)
        get_meta(decoded).pop("managedFields", None)
        created = self._store.create(info.resource.key, decoded, dry_run=info.dry_run, manager=get_field_manager(info))
        return WriteResult(201, created, warnings)

    def update(self, info: RequestInfo, body: Any) -> WriteResult:
        key = info.resource.key
        if key == LEASE_RESOURCE and not get_map(cast("JsonObject", body), "metadata").get("resourceVersion"):
            if self._store.find(key, info.namespace, info.name) is None:
                return self.create(replace(info, name=""), body)
            message = "Invalid value: 0: must be specified for an update"
            raise errors.new_invalid(key, info.name, [("metadata.resourceVersion", "FieldValueInvalid", message)])
        decoded, warnings = _decode_body(info, body)
        write = self._store.update_status if info.subresource == "status" else self._store.update
        return WriteResult(200, write(key, decoded, dry_run=info.dry_run, manager=get_field_manager(info)), warnings)

    def patch(self, info: RequestInfo, body: Any, content_type: str) -> WriteResult:
        if content_type == APPLY_PATCH:
            return self._apply(info, body)
        if "force" in info.query:
            message = "Forbidden: may not be specified for non-apply patch"
            raise errors.new_invalid(PATCH_OPTIONS_KIND, name="", causes=[("force", "FieldValueForbidden", message)])

        warnings: list[str] = []
        stored = self._store.patch(
            info.resource.key,
            info.namespace,
            info.name,
            body,
            patch_type=content_type,
            subresource=info.subresource or None,
            dry_run=info.dry_run,
            manager=get_field_manager(info),
            decode=lambda patched: _decode_patched(info, patched, warnings),
        )
        return WriteResult(200, stored, warnings)

    def _apply(self, info: RequestInfo, body: Any) -> WriteResult:
        if not info.query.get("fieldManager"):
            message = "Required value: is required for apply patch"
            raise errors.new_invalid(
                PATCH_OPTIONS_KIND, name="", causes=[("fieldManager", "FieldValueRequired", message)]
            )

        config = _parse_apply_config(info, body)
        decoded, unknown_fields = _decode_with_schema(info, config)
        if unknown_fields:
            raise build_undeclared_field_error(info.resource, config, unknown_fields[0])
        if info.subresource == "status":
            decoded = {key: part for key, part in decoded.items() if key != "spec"}
        elif info.resource.has_status:
            decoded.pop("status", None)

        obj, created = self._store.apply(
            info.resource.key,
            decoded,
            manager=get_field_manager(info)._replace(operation="Apply"),
            force=info.get_bool_param("force"),
            dry_run=info.dry_run,
        )
        return WriteResult(201 if created else 200, obj, warnings=[])

    def scale(self, info: RequestInfo, body: Any, content_type: str) -> JsonObject:
        """Set the replicas from a Scale or a patch of a Scale, and return the scaled workload."""
        current = self._store.get(info.resource.key, info.namespace, info.name)
        current_scale = to_scale(current)
        if info.verb == "patch":
            resource = next(candidate for candidate in RESOURCES_BY_KIND.values() if candidate.key == info.resource.key)
            body = apply_patch(resource, current_scale, content_type, body)
        body = decode_as(body, "Scale")
        replicas = get_map(body, "spec").get("replicas") or 0
        version = get_map(body, "metadata").get("resourceVersion")

        if replicas < 0:
            message = f"Invalid value: {replicas}: must be greater than or equal to 0"
            raise errors.new_invalid("Scale.autoscaling", info.name, [("spec.replicas", "FieldValueInvalid", message)])

        updated = deep_copy(current)
        updated["spec"]["replicas"] = replicas
        if version:
            get_meta(updated)["resourceVersion"] = version
        return self._store.update(info.resource.key, updated, dry_run=info.dry_run, manager=get_field_manager(info))


def to_scale(obj: JsonObject) -> JsonObject:
    """Return the Scale subresource of a workload."""
    metadata_fields = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
    status = {
        "replicas": get_map(obj, "status").get("replicas") or 0,
        "selector": format_selector(get_map(obj, "spec", "selector")),
    }
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {field: get_meta(obj)[field] for field in metadata_fields},
        "spec": {"replicas": get_map(obj, "spec").get("replicas") or 0},
        "status": status,
    }


# -- bodies --------------------------------------------------------------------------------------------


def _parse_apply_config(info: RequestInfo, body: Any) -> JsonObject:
    """Return the applied configuration, with the URL's name and namespace. Raise a 400 if it contradicts the URL."""
    if not isinstance(body, dict):
        raise errors.new_bad_request("error decoding YAML: the configuration is not an object")
    config: JsonObject = drop_nulls(cast("JsonObject", body))

    kind = config.get("kind")
    version = config.get("apiVersion")
    if not kind or not version:
        missing = "kind" if not kind else "apiVersion"
        raise errors.new_bad_request(f"Object '{missing.title()}' is missing in '{json.dumps(config)}'")
    if kind != info.resource.kind or version != info.resource.api_version:
        expected = info.resource.api_version
        message = (
            f"Incorrect version specified in apply patch. Specified patch version: {version}, expected: {expected}"
        )
        raise errors.new_bad_request(message)

    metadata = config["metadata"] = {**get_map(config, "metadata")}
    if "managedFields" in metadata:
        raise errors.new_bad_request("metadata.managedFields must be nil")
    for field, expected in (("name", info.name), ("namespace", info.namespace)):
        if expected and metadata.setdefault(field, expected) != expected:
            message = (
                f"the {field} of the object ({metadata[field]}) does not match the {field} on the URL ({expected})"
            )
            raise errors.new_bad_request(message)
    return config


def _decode_with_schema(info: RequestInfo, obj: JsonObject) -> tuple[JsonObject, list[str]]:
    """Return the decoded object and the paths of its unknown fields. Raise a 400 for a value of the wrong type."""
    try:
        return schema.decode(obj, schema.get_resource_type(info.resource))
    except schema.DecodeError as exc:
        raise errors.new_bad_request(f"{_describe_decode_failure(info)}: {exc}") from exc


def _describe_decode_failure(info: RequestInfo) -> str:
    kind = info.resource.kind
    return f'{kind} in version "{info.resource.version}" cannot be handled as a {kind}'


def _decode_body(info: RequestInfo, obj: JsonObject) -> tuple[JsonObject, list[str]]:
    """Return the object without its unknown fields, and the warnings for them that fieldValidation asks for."""
    decoded, unknown_fields = _decode_with_schema(info, obj)
    messages = [f'unknown field "{path}"' for path in unknown_fields]
    directive = parse_field_validation(info)
    if messages and directive == "Strict":
        raise errors.new_bad_request(f"{_describe_decode_failure(info)}: strict decoding error: {', '.join(messages)}")
    return decoded, messages if directive == "Warn" else []


def _decode_patched(info: RequestInfo, patched: JsonObject, warnings: list[str]) -> JsonObject:
    """Decode the patched object and append to `warnings`. Raise a 422 if the patch made the object invalid."""
    try:
        decoded, unknown_fields = schema.decode(patched, schema.get_resource_type(info.resource))
    except schema.DecodeError as exc:
        raise _build_invalid_patch_error(patched, str(exc)) from exc
    messages = [f'unknown field "{path}"' for path in unknown_fields]
    directive = parse_field_validation(info)
    if messages and directive == "Strict":
        raise _build_invalid_patch_error(patched, f"strict decoding error: {', '.join(messages)}")
    if directive == "Warn":
        warnings.extend(messages)
    return drop_nulls(decoded)


def _build_invalid_patch_error(patched: JsonObject, reason: str) -> errors.ApiError:
    metadata = {key: value for key, value in get_map(patched, "metadata").items() if key != "managedFields"}
    stripped = {**patched, "metadata": metadata}
    dump = json.dumps(json.dumps(stripped, separators=(",", ":")))
    return errors.new_invalid(
        kind="", name="", causes=[("patch", "FieldValueInvalid", f"Invalid value: {dump}: {reason}")]
    )
