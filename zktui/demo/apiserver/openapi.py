"""The parts of OpenAPI that kubectl reads: the schemas of the served kinds, and their patch support.

`kubectl apply` looks for `fieldValidation` among the parameters of a kind's PATCH operation, and `kubectl explain`
reads the schemas. Fields have no descriptions, because the type table has none. kubectl requests OpenAPI v2 when an
object is a List, a kind that no server defines. It accepts the List if the document has no definitions.
"""

from typing import Any

from zktui.demo.storage import schema
from zktui.demo.storage.patch import PATCH_TYPES
from zktui.demo.storage.resources import Resource, group_resources
from zktui.demo.storage.schema import SchemaType
from zktui.demo.storage.unstructured import JsonObject

V2_MEDIA_TYPE = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
SCHEMA_REF_PREFIX = "#/components/schemas/"
SCALAR_SCHEMAS: dict[str, JsonObject] = {
    "string": {"type": "string"},
    "time": {"type": "string", "format": "date-time"},
    "boolean": {"type": "boolean"},
    "int32": {"type": "integer", "format": "int32"},
    "int64": {"type": "integer", "format": "int64"},
    "quantity": {"oneOf": [{"type": "string"}, {"type": "number"}]},
    "intstr": {"format": "int-or-string", "oneOf": [{"type": "integer"}, {"type": "string"}]},
    "any": {"type": "object"},
}


def build_v3_index() -> JsonObject:
    """Build the response to `/openapi/v3`."""
    paths = [_format_group_path(group, version) for group, version in group_resources()]
    return {"paths": {path: {"serverRelativeURL": f"/openapi/v3/{path}?hash=demo"} for path in paths}}


def build_v2_document() -> bytes:
    """Build the response to `/openapi/v2`: gnostic's `openapi_v2.Document` in protobuf, without definitions."""
    info = _encode_field(1, b"zktui demo") + _encode_field(2, b"v1")
    return _encode_field(1, b"2.0") + _encode_field(2, info) + _encode_field(8, b"")


def _encode_field(number: int, value: bytes) -> bytes:
    """Encode a length-delimited protobuf field. The length must fit in one byte."""
    return bytes([number << 3 | 2, len(value)]) + value


def _format_group_path(group: str, version: str) -> str:
    return f"apis/{group}/{version}" if group else f"api/{version}"


def build_v3_document(path: str) -> JsonObject | None:
    """Build the response to `/openapi/v3/PATH`, or return None for a group that is not served."""
    for (group, version), resources in group_resources().items():
        if _format_group_path(group, version) == path:
            info = {"title": "zktui demo", "version": version}
            return {
                "openapi": "3.0.0",
                "info": info,
                "paths": _build_paths(path, resources),
                "components": {"schemas": _build_schemas(resources)},
            }
    return None


def _build_paths(group_path: str, resources: list[Resource]) -> JsonObject:
    paths: JsonObject = {}
    for resource in resources:
        namespace_prefix = "namespaces/{namespace}/" if resource.namespaced else ""
        collection_path = f"/{group_path}/{namespace_prefix}{resource.plural}"
        paths[collection_path] = {"get": _build_operation("list", resource)}
        paths[collection_path + "/{name}"] = {
            "get": _build_operation("get", resource),
            "patch": _build_patch_operation(resource),
        }
    return paths


def _build_gvk(resource: Resource) -> JsonObject:
    return {"group": resource.group, "version": resource.version, "kind": resource.kind}


def _build_operation(action: str, resource: Resource) -> JsonObject:
    return {
        "operationId": f"{action}{resource.kind}",
        "responses": {"200": {"description": "OK"}},
        "x-kubernetes-action": action,
        "x-kubernetes-group-version-kind": _build_gvk(resource),
    }


def _build_patch_operation(resource: Resource) -> JsonObject:
    string_schema = {"type": "string", "uniqueItems": True}
    parameters = [
        {"name": name, "in": "query", "schema": string_schema}
        for name in ("dryRun", "fieldManager", "fieldValidation", "force")
    ]
    content = {media_type: {"schema": {"type": "object"}} for media_type in PATCH_TYPES}
    return {**_build_operation("patch", resource), "parameters": parameters, "requestBody": {"content": content}}


# -- types ---------------------------------------------------------------------------------------------


def _build_schemas(resources: list[Resource]) -> JsonObject:
    """Return the schemas of the resources and of every type that they refer to."""
    schemas: JsonObject = {}
    for resource in resources:
        type_def = schema.get_resource_type(resource)
        if type_def.kind == "object":
            _add_schema(type_def, schemas)
            schemas[type_def.name]["x-kubernetes-group-version-kind"] = [_build_gvk(resource)]
    return schemas


def _add_schema(type_def: SchemaType, schemas: JsonObject) -> None:
    if type_def.name in schemas:
        return
    entry: JsonObject = {"type": "object"}
    schemas[type_def.name] = entry
    entry["properties"] = {
        name: _build_field_schema(field_type, schemas) for name, field_type in type_def.fields.items()
    }
    if required := [name for name, field_type in type_def.fields.items() if field_type.required]:
        entry["required"] = required
    if type_def.atomic:
        entry["x-kubernetes-map-type"] = "atomic"


def _build_field_schema(type_def: SchemaType, schemas: JsonObject) -> JsonObject:
    if type_def.kind == "scalar":
        return SCALAR_SCHEMAS[type_def.name]
    if type_def.kind == "object":
        _add_schema(type_def, schemas)
        strategy: JsonObject = {"x-kubernetes-patch-strategy": "replace"} if type_def.patch_replaced else {}
        return {"allOf": [{"$ref": SCHEMA_REF_PREFIX + type_def.name}], "default": {}, **strategy}

    assert type_def.item is not None
    if type_def.kind == "map":
        atomic: JsonObject = {"x-kubernetes-map-type": "atomic"} if type_def.atomic else {}
        return {"type": "object", "additionalProperties": _build_field_schema(type_def.item, schemas), **atomic}
    return {"type": "array", "items": _build_field_schema(type_def.item, schemas), **_build_list_extensions(type_def)}


def _get_list_type(type_def: SchemaType) -> str:
    if type_def.atomic:
        return "atomic"
    return "set" if type_def.is_set else "map"


def _build_list_extensions(type_def: SchemaType) -> dict[str, Any]:
    extensions: JsonObject = {"x-kubernetes-list-type": _get_list_type(type_def)}
    if type_def.keys and not type_def.atomic:
        extensions["x-kubernetes-list-map-keys"] = list(type_def.keys)
    if type_def.patch_merged:
        extensions["x-kubernetes-patch-strategy"] = "merge"
        if type_def.keys:
            extensions["x-kubernetes-patch-merge-key"] = type_def.keys[0]
    return extensions
