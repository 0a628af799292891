"""The patch types: JSON Patch (RFC 6902), JSON Merge Patch (RFC 7386) and strategic merge patch."""

import copy
from typing import Any, cast

import jsonpatch

from zktui.demo.storage import errors
from zktui.demo.storage.resources import Resource
from zktui.demo.storage.schema import SchemaType, get_field_type, get_resource_type
from zktui.demo.storage.unstructured import JsonObject, get_list

JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
PATCH_TYPES = [JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH, APPLY_PATCH]


def apply_patch(resource: Resource, obj: JsonObject, media_type: str, body: Any) -> JsonObject:
    """Return a patched copy of `obj`. Raise a 400 or 422 for an invalid patch, or a 415 for an unknown type."""
    target = copy.deepcopy(obj)
    if media_type == JSON_PATCH:
        if not isinstance(body, list) or not all(map(_is_decodable, cast("list[Any]", body))):
            raise errors.new_bad_request(
                "error decoding patch: json: cannot unmarshal object into a list of operations"
            )
        return apply_json_patch(target, cast("list[Any]", body))

    if media_type not in PATCH_TYPES:
        raise errors.new_unsupported_patch()
    if not isinstance(body, dict):
        raise errors.new_bad_request("error decoding patch: json: cannot unmarshal array into an object")
    if media_type == MERGE_PATCH:
        return apply_merge_patch(target, body)
    return _apply_strategic_patch(target, cast("JsonObject", body), get_resource_type(resource))


def apply_merge_patch(target: Any, patch: Any) -> Any:
    """Apply an RFC 7386 patch: null removes a key, objects are merged, and anything else replaces the value."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    merged: JsonObject = cast("JsonObject", target) if isinstance(target, dict) else {}
    for key, value in cast("JsonObject", patch).items():
        if value is None:
            merged.pop(key, None)
        else:
            merged[key] = apply_merge_patch(merged.get(key), value)
    return merged


# -- strategic merge -----------------------------------------------------------------------------------


def _apply_strategic_patch(target: JsonObject, patch: JsonObject, type_def: SchemaType | None) -> JsonObject:
    if patch.get("$patch") == "replace":
        return {key: copy.deepcopy(value) for key, value in patch.items() if key != "$patch"}
    if "$retainKeys" in patch:
        retained = patch["$retainKeys"]
        target = {key: value for key, value in target.items() if key in retained}

    for key, value in patch.items():
        if key.startswith("$deleteFromPrimitiveList/"):
            field = key.partition("/")[2]
            target[field] = [entry for entry in get_list(target, field) if entry not in value]
        elif key.startswith("$"):
            continue
        elif value is None:
            target.pop(key, None)
        elif isinstance(value, dict):
            _patch_object_field(target, key, cast("JsonObject", value), get_field_type(type_def, key))
        elif isinstance(value, list):
            target[key] = _merge_list(get_list(target, key), cast("list[Any]", value), get_field_type(type_def, key))
        else:
            target[key] = value
    return target


def _patch_object_field(target: JsonObject, key: str, patch: JsonObject, field_type: SchemaType | None) -> None:
    """Delete, replace or merge the object at `target[key]`."""
    if patch.get("$patch") == "delete":
        target.pop(key, None)
        return
    current = target.get(key)
    is_replaced = field_type is not None and field_type.patch_replaced
    base = cast("JsonObject", current) if isinstance(current, dict) and not is_replaced else {}
    target[key] = _apply_strategic_patch(base, patch, field_type)


def _merge_list(current: list[Any], patch: list[Any], type_def: SchemaType | None) -> list[Any]:
    """Merge a keyed list by its first key, and a set by its values. Replace any other list."""
    if type_def is None or type_def.kind != "list" or not type_def.patch_merged:
        return copy.deepcopy(patch)
    if not type_def.is_set and not all(isinstance(entry, dict) for entry in patch):
        raise errors.new_bad_request(
            "error decoding patch: a list that is merged by a key has an item that is not an object"
        )
    if type_def.is_set:
        return [*current, *(entry for entry in patch if entry not in current)]
    key = type_def.keys[0]
    if {"$patch": "replace"} in patch:
        return [copy.deepcopy(entry) for entry in patch if entry != {"$patch": "replace"}]

    merged = list(current)
    for entry in cast("list[JsonObject]", patch):
        index = next((i for i, old in enumerate(merged) if old.get(key) == entry.get(key)), None)
        if entry.get("$patch") == "delete":
            if index is not None:
                del merged[index]
        elif index is None:
            merged.append(_apply_strategic_patch({}, entry, type_def.item))
        else:
            merged[index] = _apply_strategic_patch(merged[index], entry, type_def.item)
    return merged


# -- JSON patch ----------------------------------------------------------------------------------------


def _is_decodable(operation: Any) -> bool:
    """Return whether the API server's decoder accepts the operation's types. Like Go, it accepts null anywhere."""
    if not isinstance(operation, dict):
        return operation is None
    return all(isinstance(cast("JsonObject", operation).get(field), str | None) for field in ("op", "path", "from"))


def apply_json_patch(target: JsonObject, operations: list[Any]) -> JsonObject:
    """Apply the operations to `target` in place. The first one that fails raises a 422, as in Kubernetes.

    This follows RFC 6902 where Kubernetes is more lenient: it rejects negative indexes, an operation without its
    value, and a missing key in `replace`, `copy` or a `test` for null.
    """
    try:
        patched: Any = jsonpatch.apply_patch(target, operations, in_place=True)  # pyright: ignore[reportUnknownMemberType]
    except (jsonpatch.JsonPatchException, jsonpatch.JsonPointerException, TypeError) as error:
        message = "the server rejected our request due to an error in our request"
        raise errors.ApiError(422, "Invalid", message, {}) from error
    if not isinstance(patched, dict):
        raise errors.new_bad_request("error decoding patch: the result is not an object")
    return cast("JsonObject", patched)
